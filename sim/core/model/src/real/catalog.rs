//! The settings and commands that a server build reports about itself.

use std::collections::{BTreeMap, BTreeSet};

/// The inputs that one build accepts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BuildCatalog {
    /// The settings of `CONFIG GET *` that a scenario may change.
    pub settings: BTreeMap<String, ProbedSetting>,
    /// The commands of a node. A name is in upper case, with a subcommand after a space.
    pub node_commands: BTreeMap<String, DocumentedCommand>,
    /// The commands of a Sentinel.
    pub sentinel_commands: BTreeMap<String, DocumentedCommand>,
}

/// A setting, with values that the build has not rejected.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ProbedSetting {
    /// The value of a server without a configuration file.
    pub default: String,
    /// Other values.
    pub values: Vec<String>,
    /// True if `CONFIG SET` can change it.
    pub is_mutable: bool,
}

/// A command or subcommand in `COMMAND DOCS`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DocumentedCommand {
    /// The group, such as `sorted-set`.
    pub group: String,
    /// Its flags and its ACL categories, such as `write` and `@dangerous`.
    pub flags: BTreeSet<String>,
    /// The arguments after its name.
    pub arguments: Vec<DocumentedArgument>,
}

/// An argument in `COMMAND DOCS`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DocumentedArgument {
    /// The name, such as `numkeys`.
    pub name: String,
    /// The type, such as `key`, `integer`, `oneof` or `block`.
    pub kind: String,
    /// The keyword that precedes the value.
    pub token: Option<String>,
    /// True if it can be left out.
    pub is_optional: bool,
    /// The alternatives of a `oneof`, or the parts of a `block`.
    pub children: Vec<DocumentedArgument>,
}
