//! Decides from a key's value whether a client's `SET` is gone.
//!
//! [`replicated_writes`](super::replicated_writes) trusts replication offsets. A server with a bug
//! can report the right offset and hold the wrong data, so keys are also read and compared with what
//! the clients wrote.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::Time;
use rebound_sim::real::waivers::WaivableGuarantee;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{CommandKind, ReplOp, WriteId};

use crate::reply::{Resp, write_of};

#[derive(Copy, Clone, Debug, Default)]
struct SetCommandDeliveries {
    /// The number of times that the write has reached a server.
    deliveries: u32,
    /// The time of its first observed execution.
    executed_at: Option<Time>,
}

/// The clients' `SET`s. Each stores its own number, so a key's value identifies the last.
#[derive(Debug, Default)]
pub(super) struct ClientSetCommandTracker {
    sets: BTreeMap<WriteId, SetCommandDeliveries>,
    /// For each key, whether nothing but `SET` has been sent for it.
    keys: BTreeMap<u32, bool>,
}

impl ClientSetCommandTracker {
    pub(super) fn on_delivered(&mut self, op: ReplOp) {
        if let ReplOp::Set(key, write) = op {
            self.sets.entry(write).or_default().deliveries += 1;
            self.keys.entry(key).or_insert(true);
        } else if let Some(key) = op.key() {
            self.keys.insert(key, false);
        }
    }

    pub(super) fn on_executed(&mut self, now: Time, op: ReplOp) {
        if let ReplOp::Set(_, write) = op {
            self.sets
                .entry(write)
                .or_default()
                .executed_at
                .get_or_insert(now);
        }
    }

    /// Returns the keys for which the clients have sent nothing but `SET`, in ascending order.
    pub(super) fn keys_only_set(&self) -> impl Iterator<Item = u32> {
        (self.keys.iter()).filter_map(|(key, only_set)| only_set.then_some(*key))
    }

    /// Like [`proves_write_lost`](Self::proves_write_lost), for a key that the clients may also
    /// have deleted.
    pub(super) fn proves_loss(&self, key: u32, value: &Resp, write: WriteId) -> bool {
        self.keys.get(&key) == Some(&true) && self.proves_write_lost(value, write)
    }

    /// Returns whether a key's `value` proves that `write` to it is gone: the key is missing, or it
    /// has a value that the write would have replaced.
    pub(super) fn proves_write_lost(&self, value: &Resp, write: WriteId) -> bool {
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
            found.executed_at.is_some() && found.executed_at < wanted.executed_at
        })
    }
}

/// Returns whether the operator or eviction may overwrite or remove keys, which no tracker sees.
pub(super) fn operator_changes_keys(plan: &Plan) -> bool {
    let changes = [CommandKind::Del, CommandKind::PExpire, CommandKind::Set];
    any_key_may_vanish(plan)
        || (plan.operators_commands()).any(|command| changes.contains(&command.kind()))
}

/// Returns whether the operator or eviction may remove keys that the scenario does not name.
pub(super) fn any_key_may_vanish(plan: &Plan) -> bool {
    // A program may migrate or delete the keys of the modelled clients beside it.
    let shares_keys = plan.programs().is_some() && plan.modelled_clients() > 0;
    shares_keys
        || !plan.real.commands.is_empty()
        || WaivableGuarantee::KeysStay.is_waived_in(plan)
        || (plan.operators_commands()).any(|command| command.kind() == CommandKind::FlushAll)
}

/// Returns the keys that the operator deletes or lets expire by name.
pub(super) fn keys_removed_by_operator(plan: &Plan) -> BTreeSet<u32> {
    plan.operators_commands()
        .filter(|command| matches!(command.kind(), CommandKind::Del | CommandKind::PExpire))
        .filter_map(|command| command.key())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_value_proves_that_a_write_is_gone() {
        let mut writes = ClientSetCommandTracker::default();
        for (write, at) in [(1, 10), (2, 20), (3, 20)] {
            writes.on_delivered(ReplOp::Set(7, WriteId(write)));
            writes.on_executed(Time(at), ReplOp::Set(7, WriteId(write)));
        }
        let gone = |writes: &ClientSetCommandTracker, value: Resp| -> Vec<u32> {
            (1..=3)
                .filter(|write| writes.proves_write_lost(&value, WriteId(*write)))
                .collect()
        };
        let text = |text: &str| Resp::Bulk(text.into());
        assert_eq!(gone(&writes, Resp::Nil), [1, 2, 3]);
        assert_eq!(gone(&writes, text("1")), [2, 3]);
        // The order within one turn is not known.
        assert!(gone(&writes, text("2")).is_empty());
        writes.on_delivered(ReplOp::Set(7, WriteId(1)));
        assert!(gone(&writes, text("1")).is_empty());
    }
}
