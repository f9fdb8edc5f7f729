//! The periods in which a primary held back `CLUSTER SETSLOT` until its replicas acknowledged it.

use std::collections::{BTreeMap, VecDeque};

use rebound_engine::Time;
use rebound_server::valkey::{ErrorKind, HashSlot, NodeId, Reply};

/// One `CLUSTER SETSLOT` of the operator or of a resharding.
#[derive(Clone, Debug)]
pub struct SetSlotWait {
    pub node: NodeId,
    pub since: Time,
    /// The time of the reply, or `Time::NEVER` before it.
    pub until: Time,
    /// Empty if the command did not wait for any.
    pub replicas: Vec<NodeId>,
    /// `true` if the reply was `-NOREPLICAS`.
    pub has_timed_out: bool,
}

#[derive(Default)]
pub struct SetSlotWaits {
    by_slot: BTreeMap<(NodeId, HashSlot), Vec<SetSlotWait>>,
    /// By node: the slot and the index of each unanswered command, in the order of sending.
    unanswered: BTreeMap<NodeId, VecDeque<(HashSlot, usize)>>,
}

impl SetSlotWaits {
    pub(super) fn on_sent(
        &mut self,
        now: Time,
        node: NodeId,
        slot: HashSlot,
        replicas: Vec<NodeId>,
    ) {
        let waits = self.by_slot.entry((node, slot)).or_default();
        let unanswered = self.unanswered.entry(node).or_default();
        unanswered.push_back((slot, waits.len()));
        waits.push(SetSlotWait {
            node,
            since: now,
            until: Time::NEVER,
            replicas,
            has_timed_out: false,
        });
    }

    pub(super) fn on_reply(&mut self, now: Time, node: NodeId, reply: Reply) {
        if let Some(wait) = self.pop_unanswered(node) {
            wait.until = now;
            wait.has_timed_out = reply == Reply::Error(ErrorKind::NoReplicas);
        }
    }

    pub(super) fn on_process_ended(&mut self, now: Time, node: NodeId) {
        while let Some(wait) = self.pop_unanswered(node) {
            wait.until = now;
        }
    }

    fn pop_unanswered(&mut self, node: NodeId) -> Option<&mut SetSlotWait> {
        let (slot, index) = self.unanswered.get_mut(&node)?.pop_front()?;
        self.by_slot.get_mut(&(node, slot))?.get_mut(index)
    }

    /// Returns the last command for `slot` that `node` had received by `time`, if its replicas had
    /// kept that command from taking effect until then.
    pub fn unapplied(&self, node: NodeId, slot: HashSlot, time: Time) -> Option<&SetSlotWait> {
        let mut waits = self.by_slot.get(&(node, slot))?.iter();
        let last = waits.rfind(|wait| wait.since <= time)?;
        (!last.replicas.is_empty() && (time < last.until || last.has_timed_out)).then_some(last)
    }
}
