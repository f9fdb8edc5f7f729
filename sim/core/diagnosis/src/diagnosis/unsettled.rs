//! The shards whose primary may still change without any further fault, and its possible successors.

use std::collections::BTreeMap;

use rebound_server::valkey::{FailoverState, LinkState, NodeId};

use crate::state::service::ServiceHistory;
use crate::state::{DeploymentState, ElectionState, FailoverAttempt};

/// The reason why the primary of a shard may still change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnsettledRoles {
    /// These running primaries have been replaced by another, and do not know it yet.
    Replaced(Vec<NodeId>),
    /// These are running primaries, and nothing shows which one will remain.
    SeveralPrimaries(Vec<NodeId>),
    NoPrimary,
    /// A failover of this primary is under way, or a Sentinel names another node.
    Contested(NodeId),
}

/// A node that may become the only primary of its shard.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Successor {
    pub node: NodeId,
    /// True if it will still receive the writes that are on their way to it.
    pub is_catching_up: bool,
}

/// A shard whose roles have not settled.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnsettledShard {
    pub roles: UnsettledRoles,
    pub members: Vec<NodeId>,
    /// Empty if no node of the shard runs.
    pub successors: Vec<Successor>,
}

impl ServiceHistory {
    /// Returns the shards that have not settled by the latest record.
    pub fn unsettled_shards(&self) -> Vec<UnsettledShard> {
        let mut shards = BTreeMap::<usize, Vec<NodeId>>::new();
        for (id, node) in self.state.nodes() {
            shards.entry(node.shard).or_default().push(id);
        }

        let all = shards.into_values();
        all.filter_map(|members| self.state.unsettled(members))
            .collect()
    }
}

impl DeploymentState {
    fn unsettled(&self, members: Vec<NodeId>) -> Option<UnsettledShard> {
        let running = members.iter().copied().filter(|id| self.node(*id).up);
        let (primaries, replicas): (Vec<NodeId>, Vec<NodeId>) =
            running.partition(|id| self.node(*id).is.primary.is_none());

        let (roles, mut successors) = match primaries[..] {
            [] => (UnsettledRoles::NoPrimary, replicas),
            [primary] if self.is_contested(primary, &replicas) => {
                (UnsettledRoles::Contested(primary), replicas)
            }
            [_] => return None,
            _ => match self.acknowledged_primary(&primaries) {
                Some(winner) => {
                    let mut replaced = primaries;
                    replaced.retain(|id| *id != winner);
                    (UnsettledRoles::Replaced(replaced), vec![winner])
                }
                None => (
                    UnsettledRoles::SeveralPrimaries(primaries.clone()),
                    primaries,
                ),
            },
        };
        // A failover never promotes a replica that has opted out, as long as there is a primary.
        if matches!(roles, UnsettledRoles::Contested(_)) {
            successors.retain(|id| self.may_be_promoted(*id));
            if successors.is_empty() {
                return None;
            }
        }

        let successors = successors.into_iter().map(|node| Successor {
            node,
            is_catching_up: self.is_catching_up(node),
        });
        Some(UnsettledShard {
            roles,
            successors: successors.collect(),
            members,
        })
    }

    /// Returns the one of several primaries that the Sentinels or the epochs have chosen.
    fn acknowledged_primary(&self, primaries: &[NodeId]) -> Option<NodeId> {
        if self.plan.cluster.is_some() {
            let epoch = |id: &NodeId| self.node(*id).membership.claim.map(|claim| claim.epoch);
            let highest = primaries.iter().filter_map(epoch).max()?;
            let mut newest = primaries.iter().filter(|id| epoch(id) == Some(highest));
            let winner = newest.next()?;
            return newest.next().is_none().then_some(*winner);
        }

        self.running_sentinels().next()?;
        let mut candidates = primaries.iter().copied();
        candidates.find(|primary| !self.do_sentinels_doubt(*primary))
    }

    /// Returns whether something has begun that can replace the only primary of a shard.
    fn is_contested(&self, primary: NodeId, replicas: &[NodeId]) -> bool {
        let node = self.node(primary);
        let has_candidate = replicas.iter().any(|id| {
            let election = self.node(*id).membership.election;
            matches!(
                election,
                ElectionState::Planned | ElectionState::Asks { .. }
            )
        });

        node.failover != FailoverState::NoFailover
            || !node.membership.flagged_by.is_empty()
            || has_candidate
            || self.do_sentinels_doubt(primary)
    }

    /// Returns whether a Sentinel names another node, considers this one down, or is replacing it.
    fn do_sentinels_doubt(&self, primary: NodeId) -> bool {
        self.running_sentinels().any(|(_, sentinel)| {
            let Some(named) = sentinel.primary else {
                return false;
            };
            let is_replacing = match sentinel.attempt {
                Some(FailoverAttempt::Electing | FailoverAttempt::Selecting) => true,
                Some(FailoverAttempt::Promoting(node)) => node != primary,
                Some(FailoverAttempt::Aborted(..)) | None => false,
            };

            // Sentinel identifies a node that has moved by the index of its new address.
            let moved_to = self.node(primary).moved_to;
            let names_primary = named == primary || moved_to.is_some_and(|to| to.0 == named.0);
            !names_primary || sentinel.sdown_nodes.contains(&named) || is_replacing
        })
    }

    fn may_be_promoted(&self, replica: NodeId) -> bool {
        let config = &self.plan.nodes[usize::from(replica.0)].config;
        let is_barred = self.plan.sentinel.is_some() && config.replica_priority == 0;
        !is_barred
    }

    /// Returns whether a replica is connected, and is not about to be promoted.
    fn is_catching_up(&self, id: NodeId) -> bool {
        let node = self.node(id);
        let is_elected = matches!(node.membership.election, ElectionState::Asks { .. });
        let is_selected = self
            .running_sentinels()
            .any(|(_, sentinel)| sentinel.attempt == Some(FailoverAttempt::Promoting(id)));
        let upstream = node.is.primary.and_then(|address| self.resolve(address));

        node.is.link == LinkState::Up
            && upstream.is_some_and(|upstream| self.is_running(upstream))
            && !is_elected
            && !is_selected
    }
}
