//! Tracks which of the clients' writes each real node has.
//!
//! A key shows only its last value, so reading keys would miss most lost writes. The tracker instead
//! records each write in the history of the primary that executed it, with a lower bound of its
//! replication offset. A node's replication ID and offset then say which prefix of which history it
//! has. Where that is uncertain, the node is presumed to have the write, so the tracker can miss a
//! loss but does not invent one.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rebound_engine::Time;
use rebound_kernel::DiskChangeId;
use rebound_sim::valkey::{
    AddressBook, Dataset, DroppedWrites, HashSlot, LinkState, NodeId, ReplOp, Role,
    WriteDuplicateStatus, WriteId, WriteLossCause,
};

use crate::hosted::observe::status::{ClusterMember, NodeStatus};

/// Returns the operation of a write that has no modelled effect. Deleting a key that no client has
/// changes nothing but the set of applied writes.
pub(super) fn opaque_op(write: WriteId) -> ReplOp {
    ReplOp::Del(u32::MAX, write)
}

#[derive(Copy, Clone, Debug)]
struct WriteAtReplOffset {
    /// A node in this history has the write if its offset is at least this.
    offset: u64,
    op: ReplOp,
}

/// A prefix of a history.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
struct ReplHistoryPosition {
    history: usize,
    len: usize,
}

#[derive(Debug, Default)]
struct NodeReplPosition {
    position: ReplHistoryPosition,
    /// The data at `position`, if the node is the one that appends to that history.
    own_data: Option<Dataset>,
    /// The writes that the node has executed as a writable replica, which are in no history.
    local_writes: Vec<ReplOp>,
    /// True if its last status showed a full resync.
    is_syncing: bool,
    replid: String,
    /// A lower bound of the node's offset.
    offset: u64,
    /// True if the process has died and has not reported a status since.
    restarting: bool,
    /// True if the files of the process that died last have survived it.
    keeps_files: bool,
    /// Its appends to the AOF that may be unsynced, each with the most that the file held before.
    appends: VecDeque<(DiskChangeId, ReplHistoryPosition)>,
    /// The most that its AOF holds, if a power loss has shortened it.
    aof_end: Option<ReplHistoryPosition>,
    /// Its own line of `CLUSTER NODES` in the last status.
    myself: ClusterMember,
    dropped: Vec<DroppedWrites>,
    /// The slots in which a resharding has found no keys left, each with the node's position then.
    emptied_slots: BTreeMap<HashSlot, ReplHistoryPosition>,
}

/// The replication histories of a run, and each node's position in them.
#[derive(Debug, Default)]
pub(super) struct ReplicatedWriteTracker {
    /// The first history is empty and stays so.
    histories: Vec<Vec<WriteAtReplOffset>>,
    by_replid: BTreeMap<String, usize>,
    nodes: Vec<NodeReplPosition>,
    /// The keys that the operator may have removed before their slot was lost.
    removed_keys: BTreeSet<u32>,
}

impl ReplicatedWriteTracker {
    pub(super) fn new(node_count: usize, removed_keys: BTreeSet<u32>) -> ReplicatedWriteTracker {
        ReplicatedWriteTracker {
            histories: vec![Vec::new()],
            by_replid: BTreeMap::new(),
            nodes: std::iter::repeat_with(NodeReplPosition::default)
                .take(node_count)
                .collect(),
            removed_keys,
        }
    }

    fn node_mut(&mut self, node: NodeId) -> &mut NodeReplPosition {
        &mut self.nodes[usize::from(node.0)]
    }

    fn locate(&self, replid: &str, offset: u64) -> Option<ReplHistoryPosition> {
        let history = *self.by_replid.get(replid)?;
        let len = self.histories[history].partition_point(|entry| entry.offset <= offset);
        Some(ReplHistoryPosition { history, len })
    }

    /// Replays a node's position and its local writes, leaving out those that `keep` rejects.
    fn data_of(&self, node: NodeId, keep: impl Fn(ReplOp) -> bool) -> Dataset {
        let state = &self.nodes[usize::from(node.0)];
        let prefix = &self.histories[state.position.history][..state.position.len];
        // As in the model, a `DEL` that is no client's write deletes a key with its slot.
        let mut deleted_at = BTreeMap::new();
        for (index, entry) in prefix.iter().enumerate() {
            if let ReplOp::Del(key, WriteId::NONE) = entry.op {
                deleted_at.insert(key, index);
            }
        }
        let replicated = prefix.iter().enumerate().filter_map(|(index, entry)| {
            let deleted = entry.op.key().and_then(|key| deleted_at.get(&key));
            deleted.is_none_or(|at| index > *at).then_some(entry.op)
        });
        let mut data = Dataset::default();
        for op in replicated.chain(state.local_writes.iter().copied()) {
            if keep(op) {
                // The clients use each key with one type only.
                let _ = data.apply(op);
            }
        }
        data
    }

    /// Starts a new history from a node's position. Unless its offsets `continue` those of the old
    /// one, any replica of the new history has received all earlier writes in a snapshot. Every
    /// replica is presumed to have the node's local writes.
    fn start_history(&mut self, node: NodeId, continues: bool) {
        let history = self.histories.len();
        let data = self.data_of(node, |_| true);
        let state = &mut self.nodes[usize::from(node.0)];

        let local = state.local_writes.drain(..);
        let mut entries: Vec<_> = local
            .map(|op| WriteAtReplOffset { offset: 0, op })
            .collect();
        entries.extend(&self.histories[state.position.history][..state.position.len]);
        if !continues {
            for entry in &mut entries {
                entry.offset = 0;
            }
        }

        let len = entries.len();
        state.position = ReplHistoryPosition { history, len };
        state.own_data = Some(data);
        self.histories.push(entries);
    }

    /// Records a primary's offset, measured before the writes that are recorded next.
    pub(super) fn record_primary_offset(&mut self, node: NodeId, offset: u64) {
        self.node_mut(node).offset = offset;
    }

    /// Records a write that a node has executed, and returns whether its data already had it.
    pub(super) fn execute(&mut self, node: NodeId, op: ReplOp) -> WriteDuplicateStatus {
        if self.node_mut(node).own_data.is_none() {
            // A writable replica.
            let local = &mut self.node_mut(node).local_writes;
            let earlier = local.contains(&op).then(|| self.data_of(node, |_| true));
            self.node_mut(node).local_writes.push(op);
            let applied = earlier.and_then(|mut data| data.apply(op).ok());
            return applied.unwrap_or(WriteDuplicateStatus::First);
        }
        let state = &mut self.nodes[usize::from(node.0)];
        let history = &mut self.histories[state.position.history];
        let offset = history
            .last()
            .map_or(0, |last| last.offset)
            .max(state.offset + 1);
        history.push(WriteAtReplOffset { offset, op });
        state.position.len += 1;
        let applied = state.own_data.as_mut().and_then(|data| data.apply(op).ok());
        applied.unwrap_or(WriteDuplicateStatus::First)
    }

    /// Records a primary's write that has no modelled effect and lies between two of its `offsets`.
    /// Returns `false` if the write has no certain place in the node's present history.
    pub(super) fn execute_opaque(
        &mut self,
        node: NodeId,
        replid: &str,
        [before, after]: [u64; 2],
        write: WriteId,
    ) -> bool {
        let state = &self.nodes[usize::from(node.0)];
        let last = self.histories[state.position.history].last();
        let fits = state.own_data.is_some()
            && state.replid == replid
            && last.is_none_or(|last| last.offset <= after);
        if fits {
            let known = std::mem::replace(&mut self.node_mut(node).offset, before);
            self.execute(node, opaque_op(write));
            self.node_mut(node).offset = known.max(before);
        }
        fits
    }

    /// Returns the operations with which a node has written these keys since they last left it.
    fn ops_on(&self, node: NodeId, keys: &[u32]) -> Vec<ReplOp> {
        let position = self.nodes[usize::from(node.0)].position;
        let prefix = &self.histories[position.history][..position.len];
        let is_selected = |op: &ReplOp| op.key().is_some_and(|key| keys.contains(&key));

        let mut ops: Vec<ReplOp> = Vec::new();
        for op in prefix.iter().map(|entry| entry.op).filter(is_selected) {
            if let ReplOp::Del(key, WriteId::NONE) = op {
                ops.retain(|earlier| earlier.key() != Some(key));
            } else {
                ops.push(op);
            }
        }
        ops
    }

    /// Records that a primary has reached `offset`, even if no client has written to it.
    pub(super) fn raise_offset(&mut self, node: NodeId, offset: u64) {
        let state = self.node_mut(node);
        if state.own_data.is_some() {
            state.offset = state.offset.max(offset);
        }
    }

    /// Gives the target of a `MIGRATE` the source's writes to these keys, unless it has them.
    pub(super) fn copy_keys(&mut self, source: NodeId, target: NodeId, keys: &[u32]) {
        // A replica refuses the keys.
        if self.node_mut(target).own_data.is_none() {
            return;
        }
        let present: BTreeSet<WriteId> = self
            .ops_on(target, keys)
            .into_iter()
            .filter_map(ReplOp::write)
            .collect();
        for op in self.ops_on(source, keys) {
            if op.write().is_some_and(|write| !present.contains(&write)) {
                self.execute(target, op);
            }
        }
    }

    /// Removes the writes to keys that a primary has migrated. Its offset after that is `offset`.
    pub(super) fn delete_keys(&mut self, node: NodeId, keys: &[u32], offset: u64) {
        let state = &mut self.nodes[usize::from(node.0)];
        if state.own_data.is_none() || keys.is_empty() {
            return;
        }

        let history = &mut self.histories[state.position.history];
        let offset = offset.max(history.last().map_or(0, |last| last.offset));
        history.extend(keys.iter().map(|key| WriteAtReplOffset {
            offset,
            op: ReplOp::Del(*key, WriteId::NONE),
        }));
        state.position.len = history.len();
        self.node_mut(node).own_data = Some(self.data_of(node, |_| true));
    }

    /// Records that a migrating slot of a node has no keys left.
    pub(super) fn mark_emptied(&mut self, node: NodeId, slot: HashSlot) {
        let state = self.node_mut(node);
        state.emptied_slots.insert(slot, state.position);
    }

    /// Returns the writes that a node still had in slots without keys: clients had deleted those
    /// keys, or they had expired, so no `MIGRATE` carried them.
    pub(super) fn settled_writes(&self, node: NodeId, keys_per_tag: u32) -> BTreeSet<WriteId> {
        let emptied = &self.nodes[usize::from(node.0)].emptied_slots;
        let histories: BTreeSet<usize> =
            emptied.values().map(|position| position.history).collect();

        let mut by_key: BTreeMap<u32, Vec<WriteId>> = BTreeMap::new();
        for history in histories {
            for (index, entry) in self.histories[history].iter().enumerate() {
                let (Some(key), Some(write)) = (entry.op.key(), entry.op.write()) else {
                    continue;
                };
                let position = emptied.get(&HashSlot::of_key(key, keys_per_tag));
                if !position.is_some_and(|end| end.history == history && index < end.len) {
                    continue;
                }
                if entry.op == ReplOp::Del(key, WriteId::NONE) {
                    by_key.remove(&key);
                } else {
                    by_key.entry(key).or_default().push(write);
                }
            }
        }
        by_key.into_values().flatten().collect()
    }

    /// Moves a replica forward by bytes that it has read from its primary since its last status.
    pub(super) fn add_streamed(&mut self, node: NodeId, bytes: u64) {
        let state = &self.nodes[usize::from(node.0)];
        let offset = state.offset + bytes;
        if let Some(position) = self.locate(&state.replid, offset)
            && position.history == state.position.history
        {
            let state = self.node_mut(node);
            state.offset = offset;
            state.position.len = position.len.max(state.position.len);
        }
    }

    /// Records that a node appends to its AOF, before the replies to the writes in that append. A
    /// replica has read `streamed` bytes from its primary since its last status.
    pub(super) fn mark_append(
        &mut self,
        node: NodeId,
        change: DiskChangeId,
        streamed: u64,
        is_durable: impl Fn(DiskChangeId) -> bool,
    ) {
        let state = &self.nodes[usize::from(node.0)];
        let mut position = state.position;
        if state.own_data.is_none() {
            let read = self.locate(&state.replid, state.offset + streamed);
            position = read
                .filter(|read| read.len >= position.len)
                .unwrap_or(position);
        }
        let appends = &mut self.node_mut(node).appends;
        while appends.front().is_some_and(|(old, _)| is_durable(*old)) {
            appends.pop_front();
        }
        appends.push_back((change, position));
    }

    /// Records that a power loss has destroyed the changes `lost`, which are sorted. A torn append
    /// is presumed to be whole.
    pub(super) fn lose_appends(&mut self, node: NodeId, lost: &[DiskChangeId]) {
        let state = self.node_mut(node);
        let newest_first = state.appends.drain(..).rev();
        let destroyed = newest_first.take_while(|(change, _)| lost.binary_search(change).is_ok());
        state.aof_end = destroyed.last().map(|(_, before)| before).or(state.aof_end);
    }

    /// Records that a node's process has died. Its next status shows what the disk has kept.
    pub(super) fn on_process_killed(&mut self, node: NodeId, keeps_files: bool) {
        let state = self.node_mut(node);
        state.restarting = true;
        state.keeps_files = keeps_files;
    }

    /// Deletes a primary's keys in the slots that another node has taken over since its last status
    /// (`clusterUpdateSlotsConfigWith`, 8.0.1, cluster_legacy.c:2693). Call this before `observe`.
    pub(super) fn observe_slots(
        &mut self,
        at: Time,
        node: NodeId,
        status: &NodeStatus,
        keys_per_tag: u32,
    ) {
        let Some(view) = &status.cluster else { return };
        let Some(myself) = view.members.get(&node) else {
            return;
        };

        let state = &mut self.nodes[usize::from(node.0)];
        let earlier = std::mem::replace(&mut state.myself, myself.clone());
        // A primary of 8.0 that loses its last slots keeps their keys, so its key count decides.
        let deletes = status.replication.role == Role::Primary
            && !state.restarting
            && earlier.slots != myself.slots
            && (!myself.slots.is_empty() || status.keys == 0);
        if !deletes {
            return;
        }
        let Some(old) = state.own_data.take() else {
            return;
        };

        let is_lost = |key: &u32| {
            let slot = HashSlot::of_key(*key, keys_per_tag);
            earlier.has_slot(slot)
                && !self.removed_keys.contains(key)
                && !myself.has_slot(slot)
                && view.members.values().any(|member| member.has_slot(slot))
        };
        let index = state.position.history;
        let history = &mut self.histories[index];
        // The status follows the deletions, so no replica is presumed to have them too early.
        let offset = history.last().map_or(0, |last| last.offset);
        let offset = offset.max(status.offset);
        history.extend(old.keys().filter(is_lost).map(|key| WriteAtReplOffset {
            offset,
            op: ReplOp::Del(key, WriteId::NONE),
        }));
        let len = history.len();
        self.node_mut(node).position.len = len;

        // Record the writes that went with the slots.
        let new = self.data_of(node, |_| true);
        let how = WriteLossCause::WithSlots;
        let dropped = DroppedWrites::between(at, how, (offset, &old), (offset, &new));
        let state = self.node_mut(node);
        state.dropped.extend(dropped);
        state.own_data = Some(new);
    }

    /// Places a node by a status, which must not be of a loading server.
    pub(super) fn observe(&mut self, at: Time, node: NodeId, status: &NodeStatus) {
        let state = &self.nodes[usize::from(node.0)];
        let before = state.position;
        let old_offset = state.offset;
        let restarting = state.restarting;
        let is_primary = status.replication.role == Role::Primary;
        let same_id = state.replid == status.replid && !restarting;
        let appends = state.own_data.is_some() && !restarting;
        // A primary that continues its own history is advanced by its writes, not by statuses.
        if same_id && appends {
            return;
        }

        // Find its position by its current replication ID, or else by its previous one.
        let current = self.locate(&status.replid, status.offset);
        let previous =
            (status.previous.as_ref()).and_then(|(replid, offset)| self.locate(replid, *offset));
        // An append-only file, or a snapshot without replication fields, gives no position.
        let emptied = restarting && (!state.keeps_files || (!status.has_aof && status.keys == 0));
        let position = match current.or(previous) {
            // A node that has been appending still has all of its own writes.
            Some(found) if appends && found.history == before.history => before,
            Some(found) => found,
            None if emptied => ReplHistoryPosition::default(),
            None => state.aof_end.unwrap_or(before),
        };

        // If it may have dropped writes, keep its old data to compare them with the new.
        let link = status.replication.link;
        let is_replaced = emptied || (state.is_syncing && link == LinkState::Up);
        let may_drop =
            is_replaced || position.history != before.history || position.len < before.len;
        let old = may_drop.then(|| self.data_of(node, |_| true));

        let state = self.node_mut(node);
        if is_replaced {
            state.local_writes.clear();
        }
        state.is_syncing = link == LinkState::Sync;
        state.replid.clone_from(&status.replid);
        state.position = position;
        state.offset = status.offset;
        state.own_data = None;
        state.restarting = false;
        state.aof_end = None;

        if let Some(old) = old {
            let of = status.primary.unwrap_or(AddressBook::of(node));
            let how = if restarting {
                WriteLossCause::ByRestart
            } else {
                WriteLossCause::BySnapshot { of }
            };
            let new = self.data_of(node, |_| true);
            let dropped =
                DroppedWrites::between(at, how, (old_offset, &old), (status.offset, &new));
            self.node_mut(node).dropped.extend(dropped);
        }

        if is_primary {
            // The status may come after the first writes of the new history.
            self.node_mut(node).offset = match &status.previous {
                Some((_, start)) if previous.is_some() => *start,
                Some(_) | None => 0,
            };
            self.start_history(node, previous.is_some());
            self.by_replid
                .insert(status.replid.clone(), self.histories.len() - 1);
        }
    }

    /// Returns a node's data without the operations that `keep` rejects, and what it has dropped.
    pub(super) fn take_final_data(
        &mut self,
        node: NodeId,
        keep: impl Fn(ReplOp) -> bool,
    ) -> (Dataset, Vec<DroppedWrites>) {
        let dropped = std::mem::take(&mut self.node_mut(node).dropped);
        (self.data_of(node, keep), dropped)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosted::observe::status::ClusterView;

    const OLD: NodeId = NodeId(0);
    const NEW: NodeId = NodeId(1);

    fn status(role: Role, replid: &str, offset: u64, previous: Option<(&str, u64)>) -> NodeStatus {
        let mut status = NodeStatus {
            replid: replid.to_owned(),
            offset,
            keys: 1,
            ..NodeStatus::default()
        };
        status.replication.role = role;
        status.previous = previous.map(|(replid, offset)| (replid.to_owned(), offset));
        status
    }

    /// A primary with three writes, at offsets 100, 200 and 300, and its replica.
    fn replicating() -> ReplicatedWriteTracker {
        let mut tracker = ReplicatedWriteTracker::new(2, BTreeSet::new());
        tracker.observe(Time::ZERO, OLD, &status(Role::Primary, "a", 100, None));
        tracker.observe(Time::ZERO, NEW, &status(Role::Replica, "a", 100, None));
        for write in 1..=3 {
            tracker.record_primary_offset(OLD, 100 * u64::from(write));
            assert_eq!(
                tracker.execute(OLD, ReplOp::Incr(0, WriteId(write))),
                WriteDuplicateStatus::First
            );
        }
        tracker
    }

    fn writes(
        tracker: &mut ReplicatedWriteTracker,
        node: NodeId,
    ) -> (Vec<u32>, Vec<DroppedWrites>) {
        let (data, dropped) = tracker.take_final_data(node, |_| true);
        (
            (1..=3).filter(|write| data.has(WriteId(*write))).collect(),
            dropped,
        )
    }

    #[test]
    fn a_promotion_keeps_only_what_was_replicated() {
        let mut tracker = replicating();
        tracker.observe(
            Time(1),
            NEW,
            &status(Role::Primary, "b", 300, Some(("a", 300))),
        );
        assert_eq!(writes(&mut tracker, NEW).0, [1, 2]);
        tracker.observe(Time(2), OLD, &status(Role::Replica, "b", 300, None));
        let (kept, dropped) = writes(&mut tracker, OLD);
        assert_eq!(kept, [1, 2]);
        assert!(
            dropped[0].has(WriteId(3))
                && matches!(dropped[0].how, WriteLossCause::BySnapshot { .. })
        );
    }

    #[test]
    fn a_retry_is_a_duplicate_only_if_the_first_attempt_was_replicated() {
        let mut tracker = replicating();
        tracker.observe(
            Time(1),
            NEW,
            &status(Role::Primary, "b", 300, Some(("a", 300))),
        );
        let mut retry = |write| tracker.execute(NEW, ReplOp::Incr(0, WriteId(write)));
        assert_eq!(retry(2), WriteDuplicateStatus::Again { changed: true });
        assert_eq!(retry(3), WriteDuplicateStatus::First);
    }

    #[test]
    fn a_restart_keeps_what_the_disk_has() {
        let empty = NodeStatus {
            keys: 0,
            ..status(Role::Primary, "c", 0, None)
        };
        for (restarted, kept) in [
            (status(Role::Primary, "c", 200, Some(("a", 200))), vec![1]),
            (
                NodeStatus {
                    has_aof: true,
                    ..empty.clone()
                },
                vec![1, 2, 3],
            ),
            (empty, vec![]),
        ] {
            let mut tracker = replicating();
            tracker.on_process_killed(OLD, true);
            tracker.observe(Time(1), OLD, &restarted);
            tracker.observe(
                Time(2),
                NEW,
                &status(Role::Replica, "c", restarted.offset, None),
            );
            assert_eq!(writes(&mut tracker, OLD).0, kept);
            assert_eq!(writes(&mut tracker, NEW).0, kept);
        }
    }

    #[test]
    fn a_power_loss_takes_the_writes_of_the_lost_appends() {
        for (lost, kept) in [(3..3, 3), (2..3, 2), (0..3, 0)] {
            let mut tracker = ReplicatedWriteTracker::new(1, BTreeSet::new());
            tracker.observe(Time::ZERO, OLD, &status(Role::Primary, "a", 0, None));
            for write in 1..=3 {
                tracker.mark_append(OLD, DiskChangeId(u64::from(write) - 1), 0, |_| false);
                tracker.execute(OLD, ReplOp::Incr(0, WriteId(write)));
            }
            tracker.on_process_killed(OLD, true);
            tracker.lose_appends(OLD, &Vec::from_iter(lost.map(DiskChangeId)));
            let restarted = NodeStatus {
                has_aof: true,
                ..status(Role::Primary, "c", 0, None)
            };
            tracker.observe(Time(1), OLD, &restarted);
            assert_eq!(writes(&mut tracker, OLD).0, Vec::from_iter(1..=kept));
        }
    }

    #[test]
    fn a_node_whose_files_are_deleted_loses_its_append_only_file() {
        let mut tracker = replicating();
        tracker.on_process_killed(OLD, false);
        let restarted = NodeStatus {
            has_aof: true,
            ..status(Role::Primary, "c", 0, None)
        };
        tracker.observe(Time(1), OLD, &restarted);
        assert!(writes(&mut tracker, OLD).0.is_empty());
    }

    #[test]
    fn a_writable_replica_keeps_its_own_writes_until_a_full_resync() {
        let has_own_write = |links: &[LinkState]| {
            let mut tracker = replicating();
            tracker.execute(NEW, ReplOp::Incr(1, WriteId(9)));
            for link in links {
                let mut status = status(Role::Replica, "a", 400, None);
                status.replication.link = *link;
                tracker.observe(Time(1), NEW, &status);
            }
            let promoted = status(Role::Primary, "b", 400, Some(("a", 400)));
            tracker.observe(Time(2), NEW, &promoted);
            assert_eq!(writes(&mut tracker, NEW).0, [1, 2, 3]);
            tracker.take_final_data(NEW, |_| true).0.has(WriteId(9))
        };
        assert!(has_own_write(&[]));
        assert!(has_own_write(&[
            LinkState::Sync,
            LinkState::Down,
            LinkState::Up
        ]));
        assert!(!has_own_write(&[LinkState::Sync, LinkState::Up]));
    }

    /// The slot of key 0 and another one.
    fn two_slots() -> [u32; 2] {
        [0, 1].map(|key| HashSlot::of_key(key, 1).0.into())
    }

    /// Returns the tracker after `OLD`, which had `two_slots`, reports these slots for itself and for
    /// another shard.
    fn resharded(role: Role, own: &[u32], other: &[u32]) -> ReplicatedWriteTracker {
        let mut tracker = replicating();
        let line = |slots: &[u32]| ClusterMember {
            slots: slots.iter().map(|slot| (*slot, *slot)).collect(),
            ..ClusterMember::default()
        };
        for (own, other) in [(line(&two_slots()), line(&[])), (line(own), line(other))] {
            let mut status = status(role, "a", 400, None);
            status.cluster = Some(ClusterView {
                members: [(OLD, own), (NodeId(2), other)].into(),
                ..ClusterView::default()
            });
            tracker.observe_slots(Time(1), OLD, &status, 1);
        }
        tracker
    }

    #[test]
    fn a_lost_slot_takes_its_writes_with_it() {
        let [written, unused] = two_slots();
        let mut tracker = resharded(Role::Primary, &[unused], &[written]);
        let (kept, dropped) = writes(&mut tracker, OLD);
        assert!(kept.is_empty() && dropped[0].has(WriteId(1)));
        assert_eq!(dropped[0].how, WriteLossCause::WithSlots);
        for (offset, kept) in [(399, vec![1, 2, 3]), (400, vec![])] {
            tracker.observe(Time(2), NEW, &status(Role::Replica, "a", offset, None));
            assert_eq!(writes(&mut tracker, NEW).0, kept);
        }
        // The slot may come back.
        tracker.execute(OLD, ReplOp::Incr(0, WriteId(3)));
        assert_eq!(writes(&mut tracker, OLD).0, [3]);
    }

    #[test]
    fn writes_stay_unless_a_primary_deletes_their_keys() {
        let [written, unused] = two_slots();
        for mut tracker in [
            resharded(Role::Primary, &[written], &[unused]),
            resharded(Role::Primary, &[unused], &[]),
            resharded(Role::Primary, &[], &[written, unused]),
            resharded(Role::Replica, &[], &[written, unused]),
        ] {
            assert_eq!(writes(&mut tracker, OLD).0, [1, 2, 3]);
        }
    }

    #[test]
    fn a_dead_replica_had_what_it_had_read() {
        let mut tracker = replicating();
        tracker.add_streamed(NEW, 200);
        assert_eq!(writes(&mut tracker, NEW).0, [1, 2]);
    }
}
