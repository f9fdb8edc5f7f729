//! The `reshard` action, and the slots that a scenario's steps move.

use rebound_engine::Duration;
use rebound_server::valkey::{Command, HashSlot, NodeId, SetSlot, SlotRange};

use super::{Action, Plan};

/// A run of `valkey-cli --cluster reshard`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resharding {
    /// The primary that has the slots.
    pub source: NodeId,
    /// The primary that gets them.
    pub target: NodeId,
    /// The slots, in the order in which they move. There is at least one.
    pub slots: Vec<SlotRange>,
    /// The time from a reply to the next command, once the first check of the cluster is over.
    pub delay: Duration,
    /// The further time for which each slot stays open once its keys have moved.
    pub hold: Duration,
    /// `true` if slots may be open, or may have moved already.
    pub resume: bool,
}

impl Resharding {
    /// A round trip on the loopback interface, as if the tool ran on each node's own machine.
    pub const DEFAULT_DELAY: Duration = Duration::micros(50);

    /// Returns the slots, in the order in which they move.
    pub fn each_slot(&self) -> impl Iterator<Item = HashSlot> {
        let ranges = self.slots.iter();
        ranges.flat_map(|range| (range.first.0..=range.last.0).map(HashSlot))
    }
}

/// Names slots, as in `slot 7` or `slots 0-9, 12`. A long list is cut short.
pub fn describe_slot_ranges(ranges: &[SlotRange]) -> String {
    const MAX_LISTED: usize = 6;
    let text = |range: &SlotRange| match range.count() {
        1 => range.first.0.to_string(),
        _ => range.to_string(),
    };
    let listed: Vec<String> = ranges.iter().take(MAX_LISTED).map(text).collect();
    let listed = listed.join(", ");

    let unlisted: u32 = ranges
        .iter()
        .skip(MAX_LISTED)
        .map(|range| range.count())
        .sum();
    match ranges {
        [only] if only.count() == 1 => format!("slot {listed}"),
        _ if unlisted > 0 => format!("slots {listed} and {unlisted} more"),
        _ => format!("slots {listed}"),
    }
}

impl Action {
    /// Returns the arguments of a `reshard` action.
    pub fn resharding(&self) -> Option<&Resharding> {
        if let Action::Reshard(resharding) = self {
            Some(resharding)
        } else {
            None
        }
    }

    /// Returns the slots that the action opens or assigns.
    pub fn moved_slots(&self) -> Vec<SlotRange> {
        if let Some(resharding) = self.resharding() {
            return resharding.slots.clone();
        }
        let slots_of = |command: &Command| {
            if let Command::ClusterMigrateSlots(slots, _) = *command {
                Some(slots)
            } else if let Command::ClusterSetSlot(slot, subcommand) = *command {
                (subcommand != SetSlot::Stable).then_some(slot.into())
            } else {
                None
            }
        };
        self.commands().iter().filter_map(slots_of).collect()
    }
}

impl Plan {
    /// Returns the `reshard` actions of the timeline and of faults.
    pub fn reshardings(&self) -> impl Iterator<Item = &Resharding> {
        self.actions().filter_map(Action::resharding)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_are_named_briefly() {
        let range = |first, last| SlotRange {
            first: HashSlot(first),
            last: HashSlot(last),
        };
        assert_eq!(describe_slot_ranges(&[range(7, 7)]), "slot 7");
        assert_eq!(
            describe_slot_ranges(&[range(0, 9), range(12, 12)]),
            "slots 0-9, 12"
        );
        let many: Vec<_> = (0..8).map(|n| range(10 * n, 10 * n + 1)).collect();
        assert!(describe_slot_ranges(&many).ends_with("50-51 and 4 more"));
    }
}
