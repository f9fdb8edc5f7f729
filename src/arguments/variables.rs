//! The environment variables that the command line passes to programs and scripts.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::sync::Once;

use clap::{ArgMatches, Args, Command, FromArgMatches};
use itertools::Itertools;
use rebound_host::programs::ProgramCommand;
use rebound_sim::text::{MIN_SECRET_BYTES, possible_url_passwords, register_secret};

use super::url_passwords;
use crate::exit::Failure;
use crate::output::print_warning;

/// The ID of the group of options that run scripts.
pub(super) const SCRIPT_OPTIONS: &str = "script_options";

/// The variable that stands for the password in a URL. Further ones get a number.
const URL_PASSWORD_VARIABLE: &str = "REBOUND_URL_PASSWORD";

/// The values of `--env` and `--plain-env`, if there are scripts to receive them.
///
/// It declares no option. `ProgramArguments` does, and consumes the values, so a command lists its servers
/// before its programs.
#[derive(Clone, Default)]
pub(super) struct ScriptVariableArguments {
    pub(super) has_scripts: bool,
    secret: Vec<OsString>,
    plain: Vec<OsString>,
}

impl ScriptVariableArguments {
    pub(super) fn parse(&self) -> Result<ProgramVariables, Failure> {
        ProgramVariables::parse(&self.secret, &self.plain)
    }
}

impl FromArgMatches for ScriptVariableArguments {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        // A command may lack either set of options.
        let has_scripts = matches.try_contains_id(SCRIPT_OPTIONS).unwrap_or(false);
        let values_of = |id: &str| match matches.try_get_many::<OsString>(id) {
            Ok(Some(values)) if has_scripts => values.cloned().collect(),
            _ => Vec::new(),
        };
        Ok(ScriptVariableArguments {
            has_scripts,
            secret: values_of("variables"),
            plain: values_of("plain_variables"),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for ScriptVariableArguments {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

/// The variables of `--env` and of `--plain-env`.
#[derive(Default)]
pub(super) struct ProgramVariables {
    pub(super) secret: BTreeMap<String, OsString>,
    pub(super) plain: BTreeMap<String, String>,
    /// True with `--env '*'`, which concerns only programs.
    pub(super) inherits_all: bool,
}

impl ProgramVariables {
    /// Parses the values of both options. The secrets are masked from now on, also in errors.
    pub(super) fn parse(
        secret: &[OsString],
        plain: &[OsString],
    ) -> Result<ProgramVariables, Failure> {
        let mut variables = ProgramVariables::default();
        for argument in secret {
            if argument == ProgramCommand::ALL_VARIABLES {
                variables.inherits_all = true;
                continue;
            }

            let (name, value) = parse_variable("--env", argument)?;
            register_secret(&name, value.as_encoded_bytes());
            variables.secret.insert(name, value);
        }
        for argument in plain {
            let (name, value) = parse_variable("--plain-env", argument)?;
            let refuse = |why| {
                Failure::usage(format!(
                    "--plain-env {name}: {why}; pass it with --env only"
                ))
            };
            let value = value
                .into_string()
                .map_err(|_| refuse("the value is not UTF-8"))?;
            if variables.secret.contains_key(&name) {
                return Err(refuse("the variable is also a secret"));
            }
            if variables.conceal(&value) != value {
                return Err(refuse("the value contains a secret"));
            }
            variables.plain.insert(name, value);
        }
        variables.warn_of_short_secrets();
        Ok(variables)
    }

    /// Makes a secret of the password of each URL in a program's `command`, or warns if it cannot.
    pub(super) fn add_url_passwords(&mut self, command: &str) {
        static WARNING: Once = Once::new();

        for password in url_passwords::find(command) {
            // A URL that is itself a secret needs no second variable for its password. A password
            // that only contains another secret does.
            let is_part_of_secret = self
                .secret
                .values()
                .any(|value| value.to_string_lossy().contains(&password));
            let is_secret = is_part_of_secret
                && !url_passwords::find(&self.conceal(command)).contains(&password);
            // With `--plain-env`, the user has said that the value may be shown.
            let is_plain = self.plain.values().any(|value| value.contains(&password));
            if is_secret || is_plain {
                continue;
            }

            if password.len() < MIN_SECRET_BYTES {
                WARNING.call_once(|| {
                    print_warning(&format!(
                        "reports show the password in the program's URL, because a value of \
                         fewer than {MIN_SECRET_BYTES} bytes is not masked; use a longer one, or pass \
                         the whole URL with --env"
                    ));
                });
                continue;
            }

            let name = self.unused_url_variable();
            register_secret(&name, password.as_bytes());
            self.secret.insert(name, password.into());
        }
    }

    fn unused_url_variable(&self) -> String {
        let mut name = URL_PASSWORD_VARIABLE.to_owned();
        let mut number = 1;
        while self.secret.contains_key(&name) || self.plain.contains_key(&name) {
            number += 1;
            name = format!("{URL_PASSWORD_VARIABLE}_{number}");
        }
        name
    }

    fn warn_of_short_secrets(&self) {
        // The options are parsed again for each scenario and each build.
        static WARNING: Once = Once::new();
        let names = (self.secret.iter())
            .filter(|(_, value)| (1..MIN_SECRET_BYTES).contains(&value.len()))
            .map(|(name, _)| name)
            .join(", ");
        if !names.is_empty() {
            WARNING.call_once(|| {
                print_warning(&format!(
                    "--env {names}: a value of fewer than {MIN_SECRET_BYTES} bytes is not \
                     masked; use a longer value, or --plain-env if it is no secret"
                ));
            });
        }
    }

    /// Returns the placeholder and the value of each secret, longest first because one may contain
    /// another.
    fn placeholders(&self) -> impl Iterator<Item = (String, String)> {
        let mut pairs = Vec::new();
        for (name, value) in &self.secret {
            let value = value.to_string_lossy().into_owned();
            // A command that was given as separate words is recorded in single quotes.
            if value.contains('\'') {
                pairs.push((
                    format!("${{env:{name}:quoted}}"),
                    value.replace('\'', r"'\''"),
                ));
            }
            pairs.push((format!("${{env:{name}}}"), value));
        }
        pairs
            .into_iter()
            .sorted_by_key(|(_, value)| Reverse(value.len()))
    }

    /// Replaces each secret in a program's command by `${env:NAME}`. Unlike masking, this can be
    /// undone, so a printed command still replays the run.
    pub(super) fn conceal(&self, command: &str) -> String {
        self.placeholders()
            .filter(|(_, value)| value.len() >= MIN_SECRET_BYTES)
            .fold(command.to_owned(), |text, (name, value)| {
                text.replace(&value, &name)
            })
    }

    /// Undoes [`conceal`](Self::conceal).
    pub(super) fn reveal(&self, command: &str) -> String {
        self.placeholders()
            .fold(command.to_owned(), |text, (name, value)| {
                text.replace(&name, &value)
            })
    }
}

/// Parses `NAME=VALUE`, or looks up `NAME`. No error quotes a value, which may be a secret.
fn parse_variable(option: &str, argument: &OsStr) -> Result<(String, OsString), Failure> {
    let Some(text) = argument.to_str() else {
        return Err(Failure::usage(format!(
            "{option}: expected UTF-8; export the variable, and give only its name to --env"
        )));
    };
    let (name, value) = match text.split_once('=') {
        Some((name, value)) => (name, Some(value.into())),
        None => (text, std::env::var_os(text)),
    };

    // Reports show a variable's name, and the text before the `=` of a query has the URL's password.
    if name.contains("://") || !possible_url_passwords(name).is_empty() {
        return Err(Failure::usage(format!(
            "{option}: found a URL in place of a variable's name: expected NAME=URL"
        )));
    }

    match value {
        _ if name.is_empty() => Err(Failure::usage(format!(
            "{option} has no name: expected NAME or NAME=VALUE"
        ))),
        Some(value) => Ok((name.into(), value)),
        None => Err(Failure::usage(format!(
            "{option} {name}: the variable is not set; export it, or write {option} {name}=VALUE"
        ))),
    }
}
