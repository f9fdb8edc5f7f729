//! Resolves the target of a process or machine fault to a node, a Sentinel or a program.

use super::Result;
use super::names::ScenarioNameTable;
use crate::scenario::action::{Action, ProgramAction, SentinelAction, SentinelTarget};

use rebound_server::valkey::NodeId;

/// The name of the most recently elected Sentinel.
const LEADER: &str = "sentinel/leader";

#[derive(Copy, Clone)]
pub(super) enum FaultTargetProcess {
    Node(NodeId),
    Sentinel(SentinelTarget),
    /// The program of the client group at this index.
    Program(usize),
}

impl FaultTargetProcess {
    pub(super) fn from_name(
        path: String,
        name: &str,
        names: &ScenarioNameTable<'_>,
    ) -> Result<FaultTargetProcess> {
        if let Some(group) = names.group(name) {
            return Ok(FaultTargetProcess::Program(group));
        }
        let which = if names.has_sentinels() && name == LEADER {
            Some(SentinelTarget::Leader)
        } else {
            names.sentinel(name).map(SentinelTarget::This)
        };
        match which {
            Some(sentinel) => Ok(FaultTargetProcess::Sentinel(sentinel)),
            None => names.node(path, name).map(FaultTargetProcess::Node),
        }
    }

    /// Returns the form of a fault that applies to this process.
    pub(super) fn select_action(
        self,
        on_node: impl Fn(NodeId) -> Action,
        on_sentinel: SentinelAction,
        on_program: ProgramAction,
    ) -> Action {
        match self {
            FaultTargetProcess::Node(node) => on_node(node),
            FaultTargetProcess::Program(group) => Action::Program(group, on_program),
            FaultTargetProcess::Sentinel(sentinel) => Action::Sentinel(sentinel, on_sentinel),
        }
    }
}
