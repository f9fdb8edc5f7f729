//! The interface through which the optional parts plug into the core.
//!
//! The core knows the names of the parts and of their commands, so that every build lists all
//! commands, and says how to get one that it lacks.

mod command;

use std::sync::OnceLock;

use clap::{Arg, Command};
use schemars::Schema;

pub use self::command::PartCommand;
use crate::commands::schema::SchemaName;
use crate::hook::PartName;
use crate::release;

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

    /// Fills in the [hooks](crate::hook) through which the core's commands use this part.
    fn provide_hooks(&self) {}
}

/// Makes the parts of `build` known to the core. A later call has no effect.
pub fn install(build: Build) {
    if let Some(commit) = build.commit {
        release::record_commit(commit);
    }

    for part in BUILD.get_or_init(|| build).parts {
        part.provide_hooks();
    }
}

fn built_parts() -> impl Iterator<Item = &'static dyn Part> {
    BUILD
        .get()
        .into_iter()
        .flat_map(|build| build.parts.iter().copied())
}

/// Returns the schema of a format, if a part of this build has it.
pub fn schema(format: SchemaName) -> Option<Schema> {
    built_parts().find_map(|part| part.schema(format))
}

/// Returns the subcommand `name`, if a part of this build has it.
pub fn command(name: &str) -> Option<PartCommand> {
    let mut commands = built_parts().flat_map(Part::commands);
    commands.find(|command| command.name == name)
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
