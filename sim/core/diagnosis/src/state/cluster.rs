//! A node's cluster state and the failure flags that other nodes hold for it.

use std::collections::BTreeMap;

use rebound_server::valkey::{
    AdvertisedSlotsAndEpoch, CannotFailOver, ClusterEvent, ClusterHealth, ManualFailoverOutcome,
    NodeId, VoteRefusal,
};

/// A node's cluster state, reconstructed from the trace.
#[derive(Clone, Debug, Default)]
pub struct TrackedClusterState {
    /// Its slots and epoch. `None` outside cluster mode.
    pub claim: Option<AdvertisedSlotsAndEpoch>,
    /// Its view of `cluster_state`.
    pub health: ClusterHealth,
    /// `true` if its last process claimed no slots.
    pub(crate) is_empty: bool,
    /// The replica for whose manual failover it pauses writes.
    pub(crate) paused_for: Option<NodeId>,
    /// Its progress towards replacing its primary.
    pub election: ElectionState,
    /// The first voter that has refused it in its latest election.
    pub(crate) refusal: Option<(NodeId, VoteRefusal)>,
    /// The votes that it got in each epoch in which it stood.
    pub(crate) votes_by_epoch: BTreeMap<u64, usize>,
    pub(crate) forgotten: Vec<NodeId>,
    /// The nodes that mark it `PFAIL` or `FAIL`, sorted by ID.
    pub flagged_by: Vec<(NodeId, FailureFlag)>,
}

/// The phase of a replica's election, from the least to the most promising.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub enum ElectionState {
    #[default]
    Idle,
    Barred(CannotFailOver),
    /// Its election has expired or was reset.
    Lost,
    /// The replica waits for its election delay.
    Planned,
    /// The replica has requested votes. `votes` counts those granted so far.
    Asks {
        epoch: u64,
        votes: u64,
    },
}

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum FailureFlag {
    PossiblyFailing,
    Failed,
}

impl TrackedClusterState {
    /// Applies a cluster event of node `id`. Returns `true` if the printed state may have changed.
    pub(super) fn on_event(&mut self, id: NodeId, what: ClusterEvent) -> bool {
        match what {
            ClusterEvent::State { state } => self.health = state,
            ClusterEvent::ElectionPlanned { .. } => {
                self.election = ElectionState::Planned;
                self.refusal = None;
            }
            ClusterEvent::ElectionStarted { epoch } => {
                self.votes_by_epoch.insert(epoch, 0);
                self.election = ElectionState::Asks { epoch, votes: 0 };
                self.refusal = None;
            }
            ClusterEvent::ElectionWon { .. } => self.election = ElectionState::Idle,
            ClusterEvent::ElectionReset { .. }
            | ClusterEvent::CannotFailOver {
                why: CannotFailOver::Expired,
            } => self.election = ElectionState::Lost,
            ClusterEvent::CannotFailOver { why } => self.election = ElectionState::Barred(why),
            // The replica and its primary both have this event, and the primary pauses.
            ClusterEvent::ManualFailoverStarted { replica } => {
                self.paused_for = (replica != id).then_some(replica)
            }
            ClusterEvent::ManualFailoverEnded { how } => {
                self.paused_for = None;
                if how == ManualFailoverOutcome::TimedOut {
                    self.election = ElectionState::Idle;
                }
            }
            ClusterEvent::NodeForgotten { peer } => self.forgotten.push(peer),
            ClusterEvent::NodeMet { peer } => self.forgotten.retain(|other| *other != peer),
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
            | ClusterEvent::SlotMigration { .. } => return false,
        }
        true
    }

    /// Updates the slots and epoch if `claim` has them. Returns `true` if they changed.
    pub(super) fn update_claim(&mut self, claim: Option<AdvertisedSlotsAndEpoch>) -> bool {
        let before = self.claim;
        self.claim = claim.or(before);
        self.is_empty = claim.map_or(self.is_empty, |claim| claim.slots == 0);
        self.claim != before
    }

    pub(super) fn count_vote(&mut self, vote_epoch: u64) {
        *self.votes_by_epoch.entry(vote_epoch).or_default() += 1;
        if let ElectionState::Asks { epoch, votes } = &mut self.election
            && *epoch == vote_epoch
        {
            *votes += 1;
        }
    }

    /// Sets or clears the flag that node `by` holds for this one. Returns `true` if that changed it.
    pub(super) fn set_flag(&mut self, by: NodeId, flag: Option<FailureFlag>) -> bool {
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

    /// Resets the state after the process dies. The other nodes' flags and its `nodes.conf` survive.
    pub(super) fn on_death(&mut self) {
        *self = TrackedClusterState {
            flagged_by: std::mem::take(&mut self.flagged_by),
            forgotten: std::mem::take(&mut self.forgotten),
            is_empty: self.is_empty,
            ..TrackedClusterState::default()
        };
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
