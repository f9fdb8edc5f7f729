//! The interface through which the optional parts plug into the core.
//!
//! The core knows the names of the parts and of their commands, so that every build lists all
//! commands, and says how to get one that it lacks.

mod command;
mod real;

use std::sync::OnceLock;

use clap::{Arg, Command};
use schemars::Schema;

pub use self::command::PartCommand;
pub use self::real::{RealProcesses, SavedTestResult, recognize_hazard};
use crate::commands::schema::SchemaName;
use crate::exit::Failure;

static BUILD: OnceLock<Build> = OnceLock::new();

/// The contents of a binary beside the core.
pub struct Build {
    /// The commit that it was built from, if that is known.
    pub commit: Option<&'static str>,
    pub parts: &'static [&'static dyn Part],
}

/// An optional part of the program.
pub trait Part: Sync {
    fn name(&self) -> PartName;

    fn commands(&self) -> Vec<PartCommand>;

    /// Returns the schema of a format, if this part reads or writes it.
    fn schema(&self, format: SchemaName) -> Option<Schema>;

    /// Returns the means to run real servers and programs in the core's commands.
    fn real_processes(&self) -> Option<&dyn RealProcesses> {
        None
    }

    /// Returns whether `text` is an input of this part's importers, which no output may replace.
    fn is_deployment_file(&self, _text: &str) -> bool {
        false
    }
}

/// The name of a part, which displays as that of its Cargo feature.
#[derive(Copy, Clone, Debug, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub enum PartName {
    Real,
    Deployments,
    Specialists,
}

impl PartName {
    /// Returns the part that has `command`, or `None` for a command of the core.
    pub fn of_command(command: &str) -> Option<PartName> {
        match command {
            "audit" | "conform" | "serve" | "test" => Some(PartName::Real),
            "drill" | "init" => Some(PartName::Deployments),
            "check-history" | "explore" | "mutate" | "tui" => Some(PartName::Specialists),
            _ => None,
        }
    }

    fn find(self) -> Option<&'static dyn Part> {
        let mut parts = BUILD.get()?.parts.iter().copied();
        parts.find(|part| part.name() == self)
    }

    /// Returns the part, or an error that says why `user` cannot have it.
    pub fn require(self, user: &str) -> Result<&'static dyn Part, Failure> {
        self.find()
            .ok_or_else(|| Failure::usage(format!("{user} {}", self.absence())))
    }

    /// Returns the rest of a sentence about something that needs this part in a build without it.
    pub fn absence(self) -> String {
        format!(
            "needs the feature `{self}`, which this build lacks: build without \
             --no-default-features, as in `cargo install --path . --locked`"
        )
    }
}

/// Makes the parts of `build` known to the core. A later call has no effect.
pub fn install(build: Build) {
    BUILD.get_or_init(|| build);
}

pub fn built_commit() -> Option<&'static str> {
    BUILD.get()?.commit
}

pub fn deployments() -> Option<&'static dyn Part> {
    PartName::Deployments.find()
}

pub fn real_processes() -> Option<&'static dyn RealProcesses> {
    PartName::Real.find()?.real_processes()
}

/// Like [`real_processes`], with an error that names `user`.
pub fn require_real_processes(user: &str) -> Result<&'static dyn RealProcesses, Failure> {
    let part = PartName::Real.require(user)?;
    Ok(part
        .real_processes()
        .expect("this part runs real processes"))
}

/// Returns the schema of a format that belongs to `part`.
pub fn schema(part: PartName, format: SchemaName) -> Result<Schema, Failure> {
    let schema = part.require("this schema")?.schema(format);
    Ok(schema.expect("the part has the format"))
}

/// Returns the subcommand `name`, if a part of this build has it.
pub fn command(name: &str) -> Option<PartCommand> {
    let commands = PartName::of_command(name)?.find()?.commands();
    commands.into_iter().find(|command| command.name == name)
}

/// Gives a subcommand the arguments of its part. Without that part it takes any, because each use
/// ends with the same error.
pub fn add_arguments(subcommand: Command) -> Command {
    if let Some(of_part) = command(subcommand.get_name()) {
        return of_part.add_arguments(subcommand);
    }
    if PartName::of_command(subcommand.get_name()).is_none() {
        return subcommand;
    }

    let anything = Arg::new("arguments")
        .num_args(0..)
        .allow_hyphen_values(true)
        .trailing_var_arg(true)
        .hide(true);
    subcommand.disable_help_flag(true).arg(anything)
}
