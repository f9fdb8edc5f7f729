//! Whose process, or machine, something happens to: a node's or a Sentinel's.

use super::Result;
use super::names::Names;
use crate::scenario::plan::{Action, SentinelAction, WhichSentinel};
use rebound_engine::Duration;
use rebound_server::valkey::NodeId;

/// What the Sentinel is called that was elected last.
const LEADER: &str = "sentinel/leader";

/// A process.
#[derive(Copy, Clone)]
pub(super) enum Process {
    Node(NodeId),
    Sentinel(WhichSentinel),
}

impl Process {
    /// That of this name.
    pub(super) fn named(path: String, name: &str, names: &Names<'_>) -> Result<Process> {
        let which = if names.has_sentinels() && name == LEADER {
            Some(WhichSentinel::Leader)
        } else {
            names.sentinel(name).map(WhichSentinel::This)
        };
        match which {
            Some(sentinel) => Ok(Process::Sentinel(sentinel)),
            None => names.node(path, name).map(Process::Node),
        }
    }

    pub(super) fn pause(self, lasts: Duration) -> Action {
        match self {
            Process::Node(node) => Action::Pause(node, lasts),
            Process::Sentinel(sentinel) => Action::Sentinel(sentinel, SentinelAction::Pause(lasts)),
        }
    }

    pub(super) fn crash(self, restart_after: Option<Duration>) -> Action {
        match self {
            Process::Node(node) => Action::Crash(node, restart_after),
            Process::Sentinel(sentinel) => {
                Action::Sentinel(sentinel, SentinelAction::Crash(restart_after))
            }
        }
    }

    pub(super) fn host_down(self, lasts: Duration) -> Action {
        match self {
            Process::Node(node) => Action::HostDown(node, lasts),
            Process::Sentinel(sentinel) => {
                Action::Sentinel(sentinel, SentinelAction::HostDown(lasts))
            }
        }
    }

    pub(super) fn restart(self) -> Action {
        match self {
            Process::Node(node) => Action::Restart(node),
            Process::Sentinel(sentinel) => Action::Sentinel(sentinel, SentinelAction::Restart),
        }
    }
}
