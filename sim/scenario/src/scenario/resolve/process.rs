//! The target of a process or machine fault: a node or a Sentinel.

use super::Result;
use super::names::NameTable;
use crate::scenario::plan::{Action, SentinelAction, SentinelTarget};
use rebound_engine::Duration;
use rebound_server::valkey::NodeId;

/// The name of the most recently elected Sentinel.
const LEADER: &str = "sentinel/leader";

#[derive(Copy, Clone)]
pub(super) enum ProcessTarget {
    Node(NodeId),
    Sentinel(SentinelTarget),
}

impl ProcessTarget {
    pub(super) fn named(path: String, name: &str, names: &NameTable<'_>) -> Result<ProcessTarget> {
        let which = if names.has_sentinels() && name == LEADER {
            Some(SentinelTarget::Leader)
        } else {
            names.sentinel(name).map(SentinelTarget::This)
        };
        match which {
            Some(sentinel) => Ok(ProcessTarget::Sentinel(sentinel)),
            None => names.node(path, name).map(ProcessTarget::Node),
        }
    }

    pub(super) fn pause(self, lasts: Duration) -> Action {
        match self {
            ProcessTarget::Node(node) => Action::Pause(node, lasts),
            ProcessTarget::Sentinel(sentinel) => {
                Action::Sentinel(sentinel, SentinelAction::Pause(lasts))
            }
        }
    }

    pub(super) fn crash(self, restart_after: Option<Duration>) -> Action {
        match self {
            ProcessTarget::Node(node) => Action::Crash(node, restart_after),
            ProcessTarget::Sentinel(sentinel) => {
                Action::Sentinel(sentinel, SentinelAction::Crash(restart_after))
            }
        }
    }

    pub(super) fn host_down(self, lasts: Duration) -> Action {
        match self {
            ProcessTarget::Node(node) => Action::HostDown(node, lasts),
            ProcessTarget::Sentinel(sentinel) => {
                Action::Sentinel(sentinel, SentinelAction::HostDown(lasts))
            }
        }
    }

    pub(super) fn restart(self) -> Action {
        match self {
            ProcessTarget::Node(node) => Action::Restart(node),
            ProcessTarget::Sentinel(sentinel) => {
                Action::Sentinel(sentinel, SentinelAction::Restart)
            }
        }
    }
}
