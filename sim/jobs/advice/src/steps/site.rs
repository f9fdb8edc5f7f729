//! The facts about a deployment's own configuration on which the steps of a change depend.

use std::collections::BTreeMap;

use rebound_sim::scenario::Plan;

use super::runbook::{RunbookAction, manual};
use super::topology::lacks_volume;

/// The processes that must be replaced before an edit of the configuration lasts.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum RestartNeed {
    /// Each process reads the edited file whenever it starts.
    Nothing,
    Nodes,
    Sentinels,
    /// No input shows how the nodes get their settings.
    Unknown,
}

/// Whether the nodes get `--loadmodule` as an argument. `CONFIG REWRITE` copies it into the file
/// (`rewriteConfigLoadmoduleOption`, 9.1, config.c), and a server exits if it loads a module twice.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ModuleArguments {
    Absent,
    Unknown,
    Present,
}

/// The effect of `rename-command` on a command. Of several nodes, the greatest applies.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CommandRename {
    Renamed,
    Disabled,
}

/// The way in which a platform brings edits to one process at a time, as sentences.
#[derive(Clone, Debug, Default)]
pub struct PlatformSteps {
    /// The reason why no steps replace one process at a time. The other fields are then empty.
    pub obstacle: Option<String>,
    /// The actions that deploy the edits without replacing a process.
    pub deployment: Vec<String>,
    /// The way to replace one process and no other.
    pub replacement: Vec<String>,
    /// The actions that return control to the platform.
    pub restoration: Vec<String>,
    /// The node that must be replaced before any other, whatever its role.
    pub first_node: Option<String>,
    /// Whether a replaced node has a new IP address, as a pod does.
    pub changes_addresses: bool,
}

/// The place of one change in a deployment.
#[derive(Clone, Debug)]
pub struct ChangeSite {
    /// The edit of the owner's files, as sentences. `None` if no input shows its place.
    pub edit: Option<String>,
    /// The reason why no tested steps can make the change here, as sentences.
    pub obstacle: Option<String>,
    pub restarts: RestartNeed,
    pub platform: PlatformSteps,
    /// False if no node has a file that `CONFIG REWRITE` can change for good.
    pub can_rewrite: bool,
    pub modules: ModuleArguments,
    /// The name of the node that is the primary after a restart of all, if the roles are not saved.
    pub configured_primary: Option<String>,
    /// Whether a replaced node finds its data directory again.
    pub keeps_data: bool,
    /// Whether the replacement of a node also replaces a Sentinel, if an input shows that.
    pub has_sidecar_sentinels: Option<bool>,
    /// The command with which a container reaches its own server.
    pub cli: String,
    /// The commands that some node lacks under their usual names, which are in upper case.
    pub renamed_commands: BTreeMap<String, CommandRename>,
}

impl ChangeSite {
    /// Returns the facts that a scenario shows.
    pub fn of(plan: &Plan) -> ChangeSite {
        let mut roles = plan.restart_roles.iter();
        let configured = roles.next().map(|(node, primary)| primary.unwrap_or(*node));
        let replacement = "Your platform replaces a process only when you stop it.";

        ChangeSite {
            edit: None,
            obstacle: None,
            restarts: RestartNeed::Nothing,
            platform: PlatformSteps {
                replacement: vec![replacement.to_owned()],
                ..PlatformSteps::default()
            },
            can_rewrite: true,
            modules: ModuleArguments::Unknown,
            configured_primary: configured.map(|node| plan.node_name(node).to_owned()),
            keeps_data: !lacks_volume(plan),
            has_sidecar_sentinels: None,
            cli: "valkey-cli".to_owned(),
            renamed_commands: BTreeMap::new(),
        }
    }

    /// Returns the edit of the owner's files, or else the `general` instruction.
    pub(super) fn edit_or(&self, general: impl Into<String>) -> RunbookAction {
        manual(self.edit.clone().unwrap_or_else(|| general.into()))
    }

    /// Returns the `general` instruction, followed by the places to which it applies.
    pub(super) fn edit_after(&self, general: &str) -> RunbookAction {
        match &self.edit {
            Some(places) => manual(format!("{general} {places}")),
            None => manual(general),
        }
    }
}
