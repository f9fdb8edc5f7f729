//! The checks that the model checker supports. They depend on the order of events, not on timing.

use rebound_sim::results::CheckId;

/// The supported checks.
pub(crate) const CHECKS: [CheckId; 6] = [
    CheckId::Bounce,
    CheckId::TwoPrimaries,
    CheckId::LostWrite,
    CheckId::StuckClient,
    CheckId::ErrorSurfaced,
    CheckId::StaleRead,
];

/// The set of checks that a state violates. A violation is permanent.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct ViolatedChecks(u8);

impl ViolatedChecks {
    pub(crate) fn bit(check: CheckId) -> u8 {
        let index = CHECKS.iter().position(|other| *other == check);
        index.map_or(0, |index| 1 << index)
    }

    pub(crate) fn add(&mut self, check: CheckId) {
        self.0 |= ViolatedChecks::bit(check);
    }

    pub(crate) fn has(self, check: CheckId) -> bool {
        self.0 & ViolatedChecks::bit(check) != 0
    }
}
