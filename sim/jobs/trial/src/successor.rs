//! Finds the promoted nodes that were not replicating when their primary stopped.

use std::collections::BTreeMap;

use rebound_diagnosis::state::DeploymentState;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{LinkState, NodeId};

/// A promoted node that received no writes from its predecessor when that one stopped.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct DetachedSuccessor {
    pub node: NodeId,
    /// The other node that it was a replica of, if any.
    pub followed: Option<NodeId>,
}

/// The nodes that were detached when the primary of their shard stopped, until it has a successor.
#[derive(Default)]
pub(crate) struct SuccessorWatch {
    detached: BTreeMap<NodeId, DetachedSuccessor>,
}

impl SuccessorWatch {
    /// Notes that `stopped` stops. Call this before `state` observes the fault.
    pub(crate) fn note_stop(&mut self, state: &DeploymentState, stopped: NodeId) {
        let node = state.node(stopped);
        if !node.up || node.is.primary.is_some() {
            return;
        }

        let shard = state.plan.shard_of(stopped);
        for (id, other) in state.nodes() {
            if id == stopped || state.plan.shard_of(id) != shard {
                continue;
            }
            if replicates(state, id, stopped) {
                self.detached.remove(&id);
                continue;
            }

            let followed = other.is.primary.and_then(|primary| state.resolve(primary));
            let followed = followed.filter(|primary| other.up && *primary != stopped);
            let found = DetachedSuccessor { node: id, followed };
            self.detached.insert(id, found);
        }
    }

    /// Notes a promotion, and returns the node if it was detached.
    pub(crate) fn note_promotion(
        &mut self,
        plan: &Plan,
        promoted: NodeId,
    ) -> Option<DetachedSuccessor> {
        let found = self.detached.get(&promoted).copied();
        let shard = plan.shard_of(promoted);
        self.detached.retain(|id, _| plan.shard_of(*id) != shard);
        found
    }
}

/// Returns whether working links lead from `replica` to `primary`, perhaps through other replicas.
fn replicates(state: &DeploymentState, replica: NodeId, primary: NodeId) -> bool {
    let upstream = |id: &NodeId| {
        let node = state.node(*id);
        if !node.up || node.is.link != LinkState::Up {
            return None;
        }
        state.resolve(node.is.primary?)
    };

    // The limit ends a cycle of replicas.
    let chain = std::iter::successors(upstream(&replica), upstream);
    chain.take(state.plan.nodes.len()).any(|id| id == primary)
}
