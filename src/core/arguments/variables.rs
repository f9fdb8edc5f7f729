//! The environment variables that the command line passes to programs and scripts.

use std::ffi::OsString;

use clap::{ArgMatches, Args, Command, FromArgMatches};

/// The ID of the group of options that run scripts.
pub(super) const SCRIPT_OPTIONS: &str = "script_options";

/// The values of `--env` and `--plain-env`, if there are scripts to receive them.
///
/// It declares no option. `ProgramArguments` does, and consumes the values, so a command lists its servers
/// before its programs.
#[derive(Clone, Default)]
pub struct ScriptVariableArguments {
    pub(super) has_scripts: bool,
    pub secret: Vec<OsString>,
    pub plain: Vec<OsString>,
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
