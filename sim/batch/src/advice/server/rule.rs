//! The rule for recommending a change: it removes most of one harm, and makes nothing worse.

use rebound_engine::Duration;
use rebound_trial::figures::{FailoverFigures, OutageLength};
use schemars::JsonSchema;
use serde::Serialize;

/// The most changes in one report. Each is work and risk for the reader.
pub const MAX_CHANGES: usize = 3;

/// The phases of periodic timers, such as an election's and a client's, move an outage by this much.
pub const OUTAGE_NOISE: Duration = Duration::secs(2);

/// A kind of harm.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, JsonSchema, strum::Display)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum HarmKind {
    /// Lost writes.
    Loss,
    /// Time without service.
    Outage,
}

/// Returns the lost writes, unless they are unknown. A probe's loss counts as one.
pub fn loss(figures: FailoverFigures) -> Option<u64> {
    let of_probes = figures.probe_lost_writes.then_some(1);
    figures.lost_writes.max(of_probes)
}

/// Returns whether under half of a figure remains.
pub fn removes_most(before: u64, after: u64) -> bool {
    after < before.div_ceil(2)
}

impl HarmKind {
    /// Returns whether there is enough of this harm to look for a remedy.
    pub fn shows_in(self, figures: FailoverFigures) -> bool {
        match self {
            HarmKind::Loss => loss(figures) > Some(0),
            HarmKind::Outage => figures.outage().severity().0 > OUTAGE_NOISE.0,
        }
    }

    /// Returns whether this harm is so grave that its remedy may lengthen an outage that ends.
    pub fn is_disaster(self, figures: FailoverFigures) -> bool {
        match self {
            HarmKind::Loss => figures.loses_old_data,
            HarmKind::Outage => figures.outage().needs_repair(),
        }
    }

    /// Returns whether most of this harm is known to be gone.
    pub fn is_cured(self, before: FailoverFigures, after: FailoverFigures) -> bool {
        match self {
            HarmKind::Loss => {
                let counts = loss(before).zip(loss(after));
                !after.loses_old_data && counts.is_some_and(|(old, new)| removes_most(old, new))
            }
            HarmKind::Outage => {
                after.outage().ends()
                    && removes_most(before.outage().severity().0, after.outage().severity().0)
            }
        }
    }
}

/// Returns whether an outage has lost most of the `part_ns` that a client added to it. No client
/// can shorten the rest, in which the servers are down or out of reach.
pub fn cures_client(before: OutageLength, after: OutageLength, part_ns: u64) -> bool {
    match (before, after) {
        (OutageLength::Ns(old), OutageLength::Ns(new)) => {
            let gain = old.saturating_sub(new);
            gain > OUTAGE_NOISE.0 && removes_most(part_ns, part_ns.saturating_sub(gain))
        }
        _ => false,
    }
}

/// Returns whether a change makes a drill worse.
pub fn worsens(before: FailoverFigures, after: FailoverFigures) -> bool {
    // A primary can keep writes safe only by delaying or refusing them, in a partition until that
    // heals. The reverse trade is never made, so later advice cannot undo this one.
    let is_bounded = after.outage().ends() || after.outage() == OutageLength::UntilHealed;
    if is_bounded && HarmKind::Loss.is_cured(before, after) {
        return false;
    }

    loses_more(before, after) || lasts_longer(before.outage(), after.outage())
}

/// Returns whether a worse result is what any automatic failover costs: recent writes, and a limited
/// outage. A deployment that cannot fail over would otherwise never be told so.
pub fn is_price_of_failover(before: FailoverFigures, after: FailoverFigures) -> bool {
    let keeps_old_data = before.loses_old_data || !after.loses_old_data;
    let recovers = after.outage().ends() || !before.outage().ends();
    keeps_old_data && recovers
}

/// Returns whether a worse result loses no more writes, and still recovers by itself.
pub fn only_delays(before: FailoverFigures, after: FailoverFigures) -> bool {
    after.outage().ends() && !loses_more(before, after)
}

fn loses_more(before: FailoverFigures, after: FailoverFigures) -> bool {
    // The count of a lost dataset only measures how long the drill had been writing.
    if before.loses_old_data || after.loses_old_data {
        return !before.loses_old_data;
    }

    match (loss(before), loss(after)) {
        // Replication is asynchronous, so any run can lose the write that is in flight.
        (Some(old), Some(new)) => new > old + old / 2 + 1,
        (Some(_), None) => true,
        (None, new) => new > Some(1),
    }
}

fn lasts_longer(before: OutageLength, after: OutageLength) -> bool {
    match (before.known_ns(), after.known_ns()) {
        (Some(old), Some(new)) => new > old + OUTAGE_NOISE.0.max(old / 5),
        (Some(_), None) => true,
        (None, _) => before.ends_with_fault() && after == OutageLength::NeverEnds,
    }
}

#[cfg(test)]
mod tests {
    use super::HarmKind::{Loss, Outage};
    use super::OutageLength::{AtLeastNs, NeverEnds, UntilHealed, UntilRestarted};
    use super::*;

    fn secs(seconds: u64) -> OutageLength {
        OutageLength::Ns(Duration::secs(seconds).0)
    }

    fn harm(lost: impl Into<Option<u64>>, outage: OutageLength) -> FailoverFigures {
        FailoverFigures {
            lost_writes: lost.into(),
            write_outage: Some(outage),
            read_outage: Some(outage),
            ..FailoverFigures::default()
        }
    }

    fn wiped(lost: u64) -> FailoverFigures {
        FailoverFigures {
            loses_old_data: true,
            ..harm(lost, secs(1))
        }
    }

    #[test]
    fn a_client_is_cured_of_its_own_part_of_an_outage() {
        let part = Duration::secs(21).0;
        assert!(cures_client(secs(51), secs(31), part));
        assert!(!cures_client(secs(51), secs(45), part));
        assert!(!cures_client(secs(51), AtLeastNs(1), part));
        assert!(!cures_client(secs(12), secs(10), Duration::secs(3).0));
    }

    #[test]
    fn only_a_disaster_justifies_a_delay() {
        assert!(Loss.is_disaster(wiped(1)));
        assert!(!Loss.is_disaster(harm(500, secs(1))));
        assert!(Outage.is_disaster(harm(0, NeverEnds)));
        assert!(!Outage.is_disaster(harm(0, secs(60))));

        let before = harm(0, secs(1));
        assert!(only_delays(before, harm(0, secs(9))));
        assert!(!only_delays(before, harm(50, secs(9))));
        assert!(!only_delays(before, harm(0, NeverEnds)));
    }

    #[test]
    fn a_cure_is_known_to_remove_over_half_of_the_harm() {
        assert!(Loss.is_cured(wiped(503), harm(0, secs(1))));
        assert!(!Loss.is_cured(wiped(503), harm(386, secs(1))));
        assert!(!Loss.is_cured(wiped(503), wiped(5)));
        assert!(!Loss.is_cured(wiped(503), harm(None, secs(1))));

        assert!(Outage.is_cured(harm(0, NeverEnds), harm(0, secs(40))));
        assert!(!Outage.is_cured(harm(0, secs(12)), harm(0, secs(6))));
        assert!(!Outage.is_cured(harm(0, NeverEnds), harm(0, AtLeastNs(1))));
    }

    #[test]
    fn only_saved_writes_excuse_a_longer_outage() {
        for (before, after, is_worse) in [
            (harm(0, secs(5)), harm(1, secs(7)), false),
            (harm(0, secs(5)), harm(0, secs(8)), true),
            (harm(0, secs(60)), harm(2, secs(1)), true),
            (harm(0, secs(5)), harm(None, secs(5)), true),
            (harm(90, secs(1)), wiped(9), true),
            (harm(90, secs(0)), harm(9, UntilHealed), false),
            (harm(90, secs(0)), harm(0, NeverEnds), true),
            (harm(0, UntilRestarted), harm(0, NeverEnds), true),
        ] {
            assert_eq!(worsens(before, after), is_worse, "{before:?} {after:?}");
        }
    }

    #[test]
    fn a_first_failover_may_cost_recent_writes_but_not_the_data_or_the_service() {
        let before = harm(0, secs(0));
        assert!(is_price_of_failover(before, harm(90, secs(5))));
        assert!(!is_price_of_failover(before, wiped(90)));
        assert!(!is_price_of_failover(before, harm(0, NeverEnds)));
    }
}
