//! A node's cluster state and the failure flags that other nodes hold for it.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::format;
use rebound_sim::scenario::DisplayNames;
use rebound_sim::valkey::{
    AdvertisedSlotsAndEpoch, ClusterEvent, ClusterHealth, ManualFailoverOutcome, NodeId,
};

/// A node's cluster state, reconstructed from the trace.
#[derive(Clone, Debug, Default)]
pub(crate) struct TrackedClusterState {
    /// Its slots and epoch. `None` outside cluster mode.
    claim: Option<AdvertisedSlotsAndEpoch>,
    /// Its view of `cluster_state`.
    health: ClusterHealth,
    /// `true` while a manual failover pauses writes on this node.
    pub manual_failover: bool,
    election: Option<ElectionPhase>,
    /// The nodes that mark it `PFAIL` or `FAIL`, sorted by ID.
    flagged_by: Vec<(NodeId, FailureFlag)>,
}

/// The phase of a replica's election.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum ElectionPhase {
    /// The replica waits for its election delay.
    Planned,
    /// The replica has requested votes. `votes` counts those granted so far.
    Asks { epoch: u64, votes: u64 },
}

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum FailureFlag {
    PossiblyFailing,
    Failed,
}

/// One node's decision about another.
#[derive(Copy, Clone, Debug)]
pub(super) enum PeerFailureOrVoteEvent {
    /// The node timeout has passed without contact (`PFAIL`).
    PossiblyFailing,
    /// The peer is marked `FAIL`.
    Failed,
    /// The flags are cleared: the peer is reachable or forgotten, or the deciding node has died.
    None,
    /// A vote for the peer in this epoch.
    Vote(u64),
}

impl PeerFailureOrVoteEvent {
    /// Returns the peer that an event is about and the decision, if the event is one.
    pub(super) fn of(what: ClusterEvent) -> Option<(NodeId, PeerFailureOrVoteEvent)> {
        if let ClusterEvent::PossiblyFailing { peer } = what {
            Some((peer, PeerFailureOrVoteEvent::PossiblyFailing))
        } else if let ClusterEvent::Failed { peer } = what {
            Some((peer, PeerFailureOrVoteEvent::Failed))
        } else if let ClusterEvent::Reachable { peer } | ClusterEvent::NodeForgotten { peer } = what
        {
            Some((peer, PeerFailureOrVoteEvent::None))
        } else if let ClusterEvent::Voted { to, epoch } = what {
            Some((to, PeerFailureOrVoteEvent::Vote(epoch)))
        } else {
            None
        }
    }
}

impl TrackedClusterState {
    /// Applies a cluster event of node `own`. Returns `true` if the printed state may have changed.
    pub(super) fn on_event(&mut self, own: NodeId, what: ClusterEvent) -> bool {
        match what {
            ClusterEvent::State { state } => self.health = state,
            ClusterEvent::ElectionPlanned { .. } => self.election = Some(ElectionPhase::Planned),
            ClusterEvent::ElectionStarted { epoch } => {
                self.election = Some(ElectionPhase::Asks { epoch, votes: 0 });
            }
            ClusterEvent::ElectionWon { .. }
            | ClusterEvent::ElectionReset { .. }
            | ClusterEvent::CannotFailOver { .. } => self.election = None,
            ClusterEvent::ManualFailoverStarted { replica } => {
                self.manual_failover = replica != own;
            }
            ClusterEvent::ManualFailoverEnded { how } => {
                self.manual_failover = false;
                match how {
                    ManualFailoverOutcome::Over => {}
                    ManualFailoverOutcome::TimedOut => self.election = None,
                }
            }
            ClusterEvent::EpochTaken { epoch, claim } => {
                // The log of a real server names the epoch, but not the slots.
                let logged = self.claim.map(|before| AdvertisedSlotsAndEpoch {
                    epoch: epoch as u32,
                    ..before
                });
                return self.update_claim(claim.or(logged));
            }
            ClusterEvent::SlotsMoved { claim, .. } => return self.update_claim(claim),
            ClusterEvent::PossiblyFailing { .. }
            | ClusterEvent::Failed { .. }
            | ClusterEvent::Reachable { .. }
            | ClusterEvent::ElectionMoved { .. }
            | ClusterEvent::Voted { .. }
            | ClusterEvent::VoteRefused { .. }
            | ClusterEvent::ShardJoined { .. }
            | ClusterEvent::NodeMet { .. }
            | ClusterEvent::NodeForgotten { .. }
            | ClusterEvent::SlotMigration { .. } => return false,
        }
        true
    }

    /// Updates the slots and epoch if `claim` has them. Returns `true` if they changed.
    pub(super) fn update_claim(&mut self, claim: Option<AdvertisedSlotsAndEpoch>) -> bool {
        let before = self.claim;
        self.claim = claim.or(before);
        self.claim != before
    }

    /// Ends the election, as any change of role or primary does.
    pub(super) fn on_role_change(&mut self) {
        self.election = None;
    }

    /// Applies node `by`'s decision about this node. Returns `true` if the state changed.
    pub(super) fn on_peer_decision(
        &mut self,
        by: NodeId,
        decision: PeerFailureOrVoteEvent,
    ) -> bool {
        let flag = match decision {
            PeerFailureOrVoteEvent::PossiblyFailing => Some(FailureFlag::PossiblyFailing),
            PeerFailureOrVoteEvent::Failed => Some(FailureFlag::Failed),
            PeerFailureOrVoteEvent::None => None,
            PeerFailureOrVoteEvent::Vote(under) => {
                if let Some(ElectionPhase::Asks { epoch, votes }) = &mut self.election {
                    *votes += u64::from(*epoch == under);
                }
                return true;
            }
        };
        let place = self.flagged_by.binary_search_by_key(&by, |(node, _)| *node);
        match (place, flag) {
            (Ok(index), Some(flag)) => {
                return std::mem::replace(&mut self.flagged_by[index].1, flag) != flag;
            }
            (Ok(index), None) => _ = self.flagged_by.remove(index),
            (Err(index), Some(flag)) => self.flagged_by.insert(index, (by, flag)),
            (Err(_), None) => return false,
        }
        true
    }

    /// Resets the state after the process dies. The other nodes' flags survive.
    pub(super) fn on_death(&mut self) {
        *self = TrackedClusterState {
            flagged_by: std::mem::take(&mut self.flagged_by),
            ..TrackedClusterState::default()
        };
    }

    pub(super) fn state(&self, names: DisplayNames<'_>) -> Option<ClusterStateReport> {
        let claim = self.claim?;
        let by = |wanted| {
            let those = self.flagged_by.iter();
            let those = those.filter(|(_, flag)| *flag == wanted);
            those
                .map(|(node, _)| names.node(*node).to_owned())
                .collect()
        };
        Some(ClusterStateReport {
            slots: claim.slots,
            epoch: claim.epoch,
            down: match self.health {
                ClusterHealth::Ok => None,
                ClusterHealth::Starting => Some("it had just started".to_owned()),
                ClusterHealth::NotCovered => Some("not every slot was served".to_owned()),
                ClusterHealth::InMinority => {
                    Some("it could not reach a majority of the primaries".to_owned())
                }
            },
            election: self.election.map(|election| match election {
                ElectionPhase::Planned => "waits to ask for votes".to_owned(),
                ElectionPhase::Asks { epoch, votes: 0 } => {
                    format!("asks for votes in epoch {epoch}")
                }
                ElectionPhase::Asks { epoch, votes } => {
                    format!("asks for votes in epoch {epoch}: {votes} given")
                }
            }),
            possibly_failing_for: by(FailureFlag::PossiblyFailing),
            failed_for: by(FailureFlag::Failed),
        })
    }
}

/// A node's cluster state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[serde(rename = "MemberState")]
pub struct ClusterStateReport {
    /// The number of slots that it claims.
    pub slots: u16,
    /// Its `configEpoch`.
    pub epoch: u32,
    /// The reason that it considers the cluster down and answers `-CLUSTERDOWN`. Absent while the
    /// cluster is up.
    pub down: Option<String>,
    /// The progress of its election. Absent if it has none.
    pub election: Option<String>,
    /// The nodes that have not heard from it within the node timeout (`PFAIL`).
    pub possibly_failing_for: Vec<String>,
    /// The nodes that have marked it as failed (`FAIL`).
    pub failed_for: Vec<String>,
}

impl ClusterStateReport {
    /// Describes the failure flags, if there are any: `b cannot reach it (PFAIL); c and c2 mark it
    /// as failed (FAIL)`.
    pub(crate) fn describe_flags(&self) -> Option<String> {
        let clause = |nodes: &[String], verb: &str| {
            (!nodes.is_empty()).then(|| format!("{} {verb}", format::join_names(nodes)))
        };
        let possibly = clause(&self.possibly_failing_for, "cannot reach it (PFAIL)");
        let marks = if self.failed_for.len() == 1 {
            "marks"
        } else {
            "mark"
        };
        let failed = clause(&self.failed_for, &format!("{marks} it as failed (FAIL)"));
        let parts: Vec<String> = possibly.into_iter().chain(failed).collect();
        (!parts.is_empty()).then(|| parts.join("; "))
    }
}

impl fmt::Display for ClusterStateReport {
    /// `5,461 slots, epoch 1, b marks it as failed (FAIL)`
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        if self.slots > 0 {
            parts.push(format::count(self.slots.into(), "slot"));
            parts.push(format!("epoch {}", self.epoch));
        }
        parts.extend(self.election.clone());
        let down = self.down.as_ref();
        parts
            .extend(down.map(|why| format!("considers the cluster down, initially because {why}")));
        parts.extend(self.describe_flags());
        f.write_str(&parts.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_epoch_from_a_log_replaces_the_advertised_one() {
        let claim = |epoch| Some(AdvertisedSlotsAndEpoch { slots: 100, epoch });
        let mut state = TrackedClusterState::default();
        state.update_claim(claim(8));
        let taken = ClusterEvent::EpochTaken {
            epoch: 9,
            claim: None,
        };
        assert!(state.on_event(NodeId(0), taken));
        assert_eq!(state.claim, claim(9));
    }
}
