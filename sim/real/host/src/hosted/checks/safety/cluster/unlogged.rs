//! The events of a cluster node that its bus connections and `nodes.conf` show, and its log does not.
//!
//! The log is earlier and has more detail, so the trace takes an event from there if it can.

use std::collections::BTreeSet;

use rebound_sim::valkey::{ClusterEvent, ManualFailoverOutcome};

use super::bus::ClusterNodeName;
use crate::hosted::cluster_ids::ClusterIds;
use crate::server_log::ClusterLogEvent;

/// An action of the node that Rebound has seen from outside.
#[derive(Copy, Clone, Debug)]
pub(super) enum WitnessedAction {
    Vote(ClusterNodeName, u64),
    Victory(u64),
    Pause(ClusterNodeName),
    PauseTimeout,
}

/// The events that the trace has of one process, and those that it still needs.
#[derive(Debug, Default)]
pub(in crate::hosted::checks::safety) struct UnloggedClusterEvents {
    vote_epochs: BTreeSet<u64>,
    victory_epochs: BTreeSet<u64>,
    /// True once it has logged a pause, which shows that it has the usual message.
    logs_pauses: bool,
    is_paused: bool,
    missing: Vec<WitnessedAction>,
}

impl UnloggedClusterEvents {
    pub(super) fn on_log_event(&mut self, event: ClusterLogEvent<'_>) {
        if let ClusterLogEvent::Voted(_, epoch) = event {
            self.vote_epochs.insert(epoch);
        } else if let ClusterLogEvent::EpochSet {
            epoch,
            by_election: true,
        } = event
        {
            self.victory_epochs.insert(epoch);
        } else if let ClusterLogEvent::ManualFailoverRequested(_) = event {
            self.logs_pauses = true;
            self.is_paused = true;
        } else if event == ClusterLogEvent::ManualFailoverTimedOut {
            self.end_pause();
        }
    }

    pub(super) fn end_pause(&mut self) {
        self.is_paused = false;
    }

    pub(super) fn witness(&mut self, action: WitnessedAction) {
        let is_new = match action {
            WitnessedAction::Vote(_, epoch) => self.vote_epochs.insert(epoch),
            WitnessedAction::Victory(epoch) => self.victory_epochs.insert(epoch),
            WitnessedAction::Pause(_) => {
                !self.logs_pauses && !std::mem::replace(&mut self.is_paused, true)
            }
            WitnessedAction::PauseTimeout => std::mem::take(&mut self.is_paused),
        };
        if is_new {
            self.missing.push(action);
        }
    }

    pub(in crate::hosted::checks::safety) fn take(
        &mut self,
        ids: &ClusterIds,
    ) -> impl Iterator<Item = ClusterEvent> {
        let node = |name: ClusterNodeName| ids.node(&name.to_string());
        self.missing.drain(..).filter_map(move |action| {
            Some(match action {
                WitnessedAction::Vote(to, epoch) => ClusterEvent::Voted {
                    to: node(to)?,
                    epoch,
                },
                WitnessedAction::Victory(epoch) => ClusterEvent::ElectionWon { epoch },
                WitnessedAction::Pause(replica) => ClusterEvent::ManualFailoverStarted {
                    replica: node(replica)?,
                },
                WitnessedAction::PauseTimeout => ClusterEvent::ManualFailoverEnded {
                    how: ManualFailoverOutcome::TimedOut,
                },
            })
        })
    }
}
