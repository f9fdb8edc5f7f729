//! The acknowledged writes that are not lost yet, but may be once the roles settle.

use rebound_diagnosis::diagnosis::unsettled::{Successor, UnsettledRoles, UnsettledShard};
use rebound_diagnosis::words::Wording;
use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{NodeId, WriteId};

use super::{CheckState, RunEnd};

/// A connected replica receives a write within this time, even from another continent.
const REPLICATION_DELAY: Duration = Duration::millis(500);

/// The writes that a run leaves at risk.
#[derive(Clone, Debug, Default)]
pub(crate) struct WritesAtRisk {
    /// The number of their commands.
    pub count: u64,
    /// The state that threatens the first one, as a clause.
    pub reason: Option<String>,
}

/// The shards of a finished run in which a write can be at risk.
pub(super) struct RiskAssessment<'a> {
    plan: &'a Plan,
    ending: &'a RunEnd<'a>,
    shards: Vec<UnsettledShard>,
    /// The running primaries of the other shards, to which a key may have migrated.
    settled_primaries: Vec<NodeId>,
}

impl<'a> RiskAssessment<'a> {
    /// Returns the assessment, unless every shard has settled.
    pub fn new(ending: &'a RunEnd<'a>, state: &'a CheckState) -> Option<RiskAssessment<'a>> {
        let shards = state.service.unsettled_shards();
        if shards.is_empty() || ending.nodes.is_empty() {
            return None;
        }

        let mut settled_primaries = Vec::new();
        for (id, node) in (0..).map(NodeId).zip(&ending.nodes) {
            let is_settled = !shards.iter().any(|shard| shard.members.contains(&id));
            if is_settled && node.is_primary && node.is_alive {
                settled_primaries.push(id);
            }
        }
        Some(RiskAssessment {
            plan: &state.plan,
            ending,
            shards,
            settled_primaries,
        })
    }

    /// Adds a command that was acknowledged `at` a time to `total`, if one of its writes is at risk.
    pub fn add(&self, writes: impl Iterator<Item = WriteId>, at: Time, total: &mut WritesAtRisk) {
        let mut threats = writes.filter_map(|write| self.threat(write, at));
        let Some((roles, lacking)) = threats.next() else {
            return;
        };

        total.count += 1;
        if total.reason.is_none() {
            total.reason = Some(Wording(self.plan).risk(roles, lacking));
        }
    }

    /// Returns the state that threatens a write, and the successor that lacks it if any node runs.
    fn threat(&self, write: WriteId, at: Time) -> Option<(&UnsettledRoles, Option<NodeId>)> {
        let has_write = |id: &NodeId| self.ending.nodes[usize::from(id.0)].data.has(write);
        if self.settled_primaries.iter().any(has_write) {
            return None;
        }

        let is_in_flight = at + REPLICATION_DELAY > self.ending.at;
        let lacks_write = |successor: &&Successor| {
            let will_receive = is_in_flight && successor.is_catching_up;
            !has_write(&successor.node) && !will_receive
        };

        let mut shards = self.shards.iter();
        let shard = shards.find(|shard| shard.members.iter().any(has_write))?;
        match shard.successors.iter().find(lacks_write) {
            Some(successor) => Some((&shard.roles, Some(successor.node))),
            None if shard.successors.is_empty() => Some((&shard.roles, None)),
            None => None,
        }
    }
}
