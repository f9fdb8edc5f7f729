//! Checks at the end of a run which of the clients' writes the real nodes still hold.
//!
//! The ledger trusts replication offsets. A server with a bug can report the right offset and hold
//! the wrong data, so the primaries' keys are also read and compared with what the clients wrote.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::Time;
use rebound_sim::real::{Context, FinalNodeState, ServerError};
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::request::key;
use rebound_sim::valkey::{CommandKind, LinkState, NodeId, ReplOp, WriteId};

use super::deployment::RealServerDeployment;
use super::keyspace::{Query, query};
use crate::reply::{Resp, write_of};

#[derive(Copy, Clone, Debug, Default)]
struct SetCommandDeliveries {
    /// The number of times that the write has reached a server.
    deliveries: u32,
    /// The time of its first observed execution.
    executed: Option<Time>,
}

/// The clients' `SET`s. Each stores its own number, so a key's value identifies the last.
#[derive(Debug, Default)]
pub(super) struct ClientSetCommandTracker {
    sets: BTreeMap<WriteId, SetCommandDeliveries>,
    /// For each key, whether nothing but `SET` has been sent for it.
    keys: BTreeMap<u32, bool>,
}

impl ClientSetCommandTracker {
    pub(super) fn delivered(&mut self, op: ReplOp) {
        if let ReplOp::Set(key, write) = op {
            self.sets.entry(write).or_default().deliveries += 1;
            self.keys.entry(key).or_insert(true);
        } else if let Some(key) = op.key() {
            self.keys.insert(key, false);
        }
    }

    pub(super) fn executed(&mut self, now: Time, op: ReplOp) {
        if let ReplOp::Set(_, write) = op {
            self.sets
                .entry(write)
                .or_default()
                .executed
                .get_or_insert(now);
        }
    }

    /// Like [`refutes`](Self::refutes), for a key that the clients may also have deleted.
    pub(super) fn proves_loss(&self, key: u32, value: &Resp, write: WriteId) -> bool {
        self.keys.get(&key) == Some(&true) && self.refutes(value, write)
    }

    /// Returns whether a key's `value` proves that `write` to it is gone: the key is missing, or it
    /// has a value that the write would have replaced.
    fn refutes(&self, value: &Resp, write: WriteId) -> bool {
        let Resp::Bulk(bytes) = value else {
            return *value == Resp::Nil;
        };
        // A write that was sent again may have been executed later without a visible reply.
        let found = self
            .sets
            .get(&write_of(bytes))
            .filter(|set| set.deliveries == 1);
        let times = found.zip(self.sets.get(&write));
        times.is_some_and(|(found, wanted)| {
            found.executed.is_some() && found.executed < wanted.executed
        })
    }
}

/// Returns whether the operator may overwrite or remove keys, which the ledger does not see.
pub(super) fn operator_changes_keys(plan: &Plan) -> bool {
    let removes = [
        CommandKind::Del,
        CommandKind::FlushAll,
        CommandKind::PExpire,
        CommandKind::Set,
    ];
    !plan.real.commands.is_empty()
        || (plan.operators_commands()).any(|command| removes.contains(&command.kind()))
}

impl RealServerDeployment {
    /// Returns each node's final state.
    pub(super) fn inspect(
        &mut self,
        context: &mut Context<'_>,
    ) -> Result<Vec<FinalNodeState>, ServerError> {
        let readable = self.plan.checks.lost_write.enabled && !operator_changes_keys(&self.plan);
        let keys: BTreeSet<u32> = (self.writes.keys.iter())
            .filter_map(|(key, only_set)| (readable && *only_set).then_some(*key))
            .collect();
        // For each key, the answers of the primaries that serve it.
        let mut values: BTreeMap<u32, Vec<Resp>> = BTreeMap::new();
        // For each node, whether it is a primary, and whether it is a replica whose link is up.
        let mut roles = Vec::new();
        for index in 0..self.plan.nodes.len() {
            let Some(process) = &mut self.servers[index].process else {
                roles.push((false, false));
                continue;
            };
            let is_linked = process.monitor.belief().link == LinkState::Up;
            roles.push((process.monitor.is_primary(), is_linked));
            process.status_is_stale = true;
            let reads: Vec<Query> = (keys.iter().filter(|_| process.monitor.is_primary()))
                .map(|number| query(&["GET", &key(*number, self.plan.cluster.as_ref())]))
                .collect();
            // A paused server does not answer, and then nothing is known to be lost.
            let replies = self.ask(index, &reads, context)?.unwrap_or_default();
            for (key, reply) in keys
                .iter()
                .zip(replies)
                .filter(|(_, reply)| !matches!(reply, Resp::Error(_)))
            {
                values.entry(*key).or_default().push(reply);
            }
        }
        let writes = &self.writes;
        let survives = |op| {
            let ReplOp::Set(key, write) = op else {
                return true;
            };
            (values.get(&key))
                .is_none_or(|found| !found.iter().all(|value| writes.refutes(value, write)))
        };
        let finals = (0..)
            .map(NodeId)
            .zip(roles)
            .map(|(node, (is_primary, is_linked))| {
                let mut state = FinalNodeState::default();
                // A linked replica is credited only with what the primaries return.
                let holds = |op| !(is_primary || is_linked) || survives(op);
                (state.data, state.dropped) = self.ledger.close(node, holds);
                state.is_primary = is_primary;
                state
            });
        Ok(finals.collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_value_proves_that_a_write_is_gone() {
        let mut writes = ClientSetCommandTracker::default();
        for (write, at) in [(1, 10), (2, 20), (3, 20)] {
            writes.delivered(ReplOp::Set(7, WriteId(write)));
            writes.executed(Time(at), ReplOp::Set(7, WriteId(write)));
        }
        let gone = |writes: &ClientSetCommandTracker, value: Resp| -> Vec<u32> {
            (1..=3)
                .filter(|write| writes.refutes(&value, WriteId(*write)))
                .collect()
        };
        let text = |text: &str| Resp::Bulk(text.into());
        assert_eq!(gone(&writes, Resp::Nil), [1, 2, 3]);
        assert_eq!(gone(&writes, text("1")), [2, 3]);
        // The order within one turn is not known.
        assert!(gone(&writes, text("2")).is_empty());
        writes.delivered(ReplOp::Set(7, WriteId(1)));
        assert!(gone(&writes, text("1")).is_empty());
    }
}
