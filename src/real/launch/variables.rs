//! The environment of programs and scripts, and the secrets in it.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::path::Path;

use itertools::Itertools;
use rebound_cli::exit::Failure;
use rebound_host::programs::ProgramCommand;
use rebound_sim::scenario::programs::ALL_VARIABLES;
use rebound_sim::text::{
    SecretReach, WORD_SEPARATOR, is_switch, names_password, passwords_in, possible_url_passwords,
    register_guessed_secret, register_secret, url_passwords,
};

/// The variable that stands for the password in a URL. Further ones get a number.
const URL_PASSWORD_VARIABLE: &str = "REBOUND_URL_PASSWORD";
/// The same for any other password in a command.
const COMMAND_PASSWORD_VARIABLE: &str = "REBOUND_COMMAND_PASSWORD";

/// The words that mark a secret anywhere in a variable's name, as in `SECRET_KEY_BASE`.
const SECRET_NAME_PARTS: [&str; 4] = ["CREDENTIAL", "PASSWORD", "SECRET", "TOKEN"];

/// The variables of `--env` and of `--plain-env`.
#[derive(Default)]
pub(super) struct ProgramVariables {
    pub(super) secret: BTreeMap<String, OsString>,
    pub(super) plain: BTreeMap<String, String>,
    /// True with `--env '*'`, which concerns only programs.
    pub(super) inherits_all: bool,
    /// The inherited variables whose names say that they are secrets.
    inherited_secrets: Vec<(String, String)>,
}

impl ProgramVariables {
    /// Parses the values of both options. The secrets are masked from now on, also in errors.
    pub(super) fn parse(
        secret: &[OsString],
        plain: &[OsString],
    ) -> Result<ProgramVariables, Failure> {
        let mut variables = ProgramVariables::default();
        for argument in secret {
            if argument == ALL_VARIABLES {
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
        if variables.inherits_all {
            variables.register_inherited();
        }
        Ok(variables)
    }

    /// Makes a secret of each password in the `command` of a program or a script.
    pub(super) fn add_passwords(&mut self, command: &str) {
        for (name, value) in self.inherited_secrets.clone() {
            if SecretReach::of_guess(&value) == SecretReach::Anywhere && command.contains(&value) {
                self.secret.entry(name).or_insert(value.into());
            }
        }

        for password in passwords_of(command) {
            // A URL that is itself a secret needs no second variable for its password. A password
            // that only contains another secret does.
            let is_part_of_secret = self
                .secret
                .values()
                .any(|value| value.to_string_lossy().contains(&password));
            let is_secret =
                is_part_of_secret && !passwords_of(&self.conceal(command)).contains(&password);
            // With `--plain-env`, the user has said that the value may be shown.
            let is_plain = self.plain.values().any(|value| {
                *value == password || passwords_in(value).contains(&password.as_str())
            });
            if is_secret || is_plain {
                continue;
            }

            let mut in_urls = command.split_whitespace().flat_map(url_passwords);
            let name = self.unused_variable(if in_urls.contains(&password.as_str()) {
                URL_PASSWORD_VARIABLE
            } else {
                COMMAND_PASSWORD_VARIABLE
            });
            register_secret(&name, password.as_bytes());
            self.secret.insert(name, password.into());
        }
    }

    /// Masks the passwords in the environment that programs inherit.
    fn register_inherited(&mut self) {
        for (name, value) in ProgramCommand::current_environment() {
            let (Ok(name), Ok(value)) = (name.into_string(), value.into_string()) else {
                continue;
            };
            if self.secret.contains_key(&name) || self.plain.contains_key(&name) {
                continue;
            }

            for password in passwords_in(&value) {
                register_guessed_secret(&name, password);
            }
            let is_named =
                names_password(&name) || SECRET_NAME_PARTS.iter().any(|part| name.contains(part));
            if is_named && !is_switch(&value) && !Path::new(&value).exists() {
                register_guessed_secret(&name, &value);
                self.inherited_secrets.push((name, value));
            }
        }
    }

    fn unused_variable(&self, base: &str) -> String {
        let mut name = base.to_owned();
        let mut number = 1;
        while self.secret.contains_key(&name) || self.plain.contains_key(&name) {
            number += 1;
            name = format!("{base}_{number}");
        }
        name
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
            .fold(command.to_owned(), |mut text, (name, value)| {
                let reach = SecretReach::of(&value);
                let places = text
                    .rmatch_indices(&value)
                    .map(|(at, _)| at..at + value.len());
                let places = places.filter(|place| {
                    !place.is_empty() && reach.covers(text.as_bytes(), place.clone())
                });
                for place in places.collect_vec() {
                    text.replace_range(place, &name);
                }
                text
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

/// Masks the passwords of a child process that has this `command` and the whole environment.
pub fn register_secrets_of_child(command: &[OsString]) {
    let mut variables = ProgramVariables::default();
    variables.register_inherited();
    variables.add_passwords(&shell_words::join(
        command.iter().map(|word| word.to_string_lossy()),
    ));
}

/// Returns the passwords in a command of the shell's syntax.
fn passwords_of(command: &str) -> Vec<String> {
    let text = match shell_words::split(command) {
        Ok(words) if shell_words::join(&words) == command => words.join(WORD_SEPARATOR),
        Ok(_) | Err(_) => command.to_owned(),
    };

    // An option such as `--ask-pass` may be a flag, with the program's script after it.
    let passwords = passwords_in(&text).into_iter();
    passwords
        .filter(|password| !Path::new(password).is_file())
        .map(str::to_owned)
        .collect()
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
