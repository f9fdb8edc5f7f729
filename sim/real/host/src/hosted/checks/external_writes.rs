//! Decides which requests of external clients have changed a real node's data.
//!
//! A script, a transaction or an `HSET` can give the same reply whether or not it wrote. The node's
//! change count (`rdb_changes_since_last_save`) is therefore read before and after the event-loop
//! iteration that executes one. Unlike the replication offset, it ignores pings and published
//! messages, and advances without a replica.

use std::collections::BTreeSet;

use rebound_sim::scenario::wire_evidence::{PossibleWrite, WriteEvidence};
use rebound_sim::valkey::{ExternalRequestId, HashSlot, NodeId, WriteId};

/// A node's last change count, and the requests that it has answered since.
#[derive(Clone, Debug, Default)]
pub(super) struct ChangeCountInterval {
    pub(super) count: Option<u64>,
    certain_changes: u64,
    pub(super) undecided: Vec<(PossibleWrite, ExternalRequestId, WriteId)>,
}

impl ChangeCountInterval {
    pub(super) fn add_certain(&mut self, changes: u64) {
        self.certain_changes += changes;
    }

    pub(super) fn add_undecided(
        &mut self,
        request: PossibleWrite,
        call: ExternalRequestId,
        write: WriteId,
    ) {
        self.undecided.push((request, call, write));
    }

    /// Returns the changes up to `count` that the undecided requests have made together.
    pub(super) fn undecided_changes(&self, count: Option<u64>) -> u64 {
        // A finished snapshot lowers the count, and then nothing is known.
        self.count.zip(count).map_or(0, |(before, after)| {
            after.saturating_sub(before + self.certain_changes)
        })
    }

    /// Starts the next interval at `count`, and returns the undecided requests that wrote. If there
    /// are several, the changes go to those with the best evidence, and never to more requests than
    /// there were changes.
    pub(super) fn advance(&mut self, count: Option<u64>) -> Vec<(ExternalRequestId, WriteId)> {
        let mut unexplained = self.undecided_changes(count);
        let mut ended = std::mem::take(self);
        self.count = count;
        let rank = |(request, ..): &(PossibleWrite, _, _)| {
            (
                request.max_changes.is_none(),
                request.evidence != WriteEvidence::Likely,
            )
        };
        ended.undecided.sort_by_key(rank);
        let mut written = Vec::new();
        for alike in ended
            .undecided
            .chunk_by(|left, right| rank(left) == rank(right))
        {
            let possible = alike
                .iter()
                .filter(|(request, ..)| request.max_changes != Some(0));
            for (request, call, write) in possible.take(unexplained as usize) {
                written.push((*call, *write));
                // Weaker evidence counts only for the changes that these requests cannot have made.
                unexplained = unexplained.saturating_sub(request.max_changes.unwrap_or(u64::MAX));
            }
        }
        written
    }
}

/// The slots of external clients' writes in a cluster. A shard is named by its first primary.
#[derive(Debug, Default)]
pub(super) struct WrittenSlots {
    writes: Vec<(NodeId, HashSlot, WriteId)>,
    /// Every range of slots that a shard has claimed.
    claims: BTreeSet<(NodeId, (u32, u32))>,
}

impl WrittenSlots {
    pub(super) fn add_write(&mut self, shard: NodeId, slot: HashSlot, write: WriteId) {
        self.writes.push((shard, slot, write));
    }

    pub(super) fn add_claims(&mut self, shard: NodeId, ranges: &[(u32, u32)]) {
        self.claims
            .extend(ranges.iter().map(|range| (shard, *range)));
    }

    /// Returns the writes whose slot another shard has owned too. They may live on in a replication
    /// history where they have no offset.
    pub(super) fn moved_writes(&self) -> impl Iterator<Item = WriteId> {
        self.writes.iter().filter_map(|(shard, slot, write)| {
            let mut foreign = self.claims.iter().filter(|(owner, _)| owner != shard);
            let has_moved =
                foreign.any(|(_, (first, last))| (*first..=*last).contains(&slot.0.into()));
            has_moved.then_some(*write)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use WriteEvidence::{Certain, Likely, Unlikely};

    #[test]
    fn a_request_wrote_only_if_no_better_candidate_explains_the_change() {
        for (requests, after, written) in [
            (&[Likely][..], 10, &[][..]),
            (&[Unlikely], 11, &[0]),
            (&[Certain, Likely], 11, &[]),
            (&[Certain, Unlikely], 12, &[1]),
            (&[Unlikely, Likely], 15, &[1]),
            (&[Likely, Likely, Likely], 12, &[0, 1]),
            (&[Likely], 1, &[]),
        ] {
            let mut interval = ChangeCountInterval::default();
            interval.advance(Some(10));
            for (number, evidence) in (0..).zip(requests) {
                if *evidence == Certain {
                    interval.add_certain(1);
                } else {
                    interval.add_undecided(
                        PossibleWrite::new(*evidence, None),
                        ExternalRequestId(number),
                        WriteId(number),
                    );
                }
            }
            let found =
                Vec::from_iter(interval.advance(Some(after)).iter().map(|(call, _)| call.0));
            assert_eq!(found, written, "{requests:?} {after}");
        }
    }

    #[test]
    fn a_write_has_moved_if_another_shard_has_claimed_its_slot() {
        let mut slots = WrittenSlots::default();
        slots.add_claims(NodeId(0), &[(0, 9)]);
        slots.add_write(NodeId(0), HashSlot(4), WriteId(0));
        slots.add_write(NodeId(0), HashSlot(5), WriteId(1));
        slots.add_claims(NodeId(1), &[(5, 20)]);
        assert_eq!(Vec::from_iter(slots.moved_writes()), [WriteId(1)]);
    }
}
