//! The rule that accepts a change, for `run`, `sweep`, `compare --suggest` and the drills.
//!
//! A change is offered if it removes a fifth of a harm or more, and adds no worse harm. A lesser harm
//! that it adds is its price. One that adds a worse harm is a trade-off, which only stored results
//! keep. A change that loses more data, or adds an outage that never ends, is not even that.

use std::cmp::Ordering;

use rebound_sim::results::Margin;
use rebound_trial::figures::{FailoverFigures, OutageLength};
use schemars::JsonSchema;
use serde::Serialize;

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

/// Returns whether under half of a figure remains.
pub fn removes_most(before: u64, after: u64) -> bool {
    after < before.div_ceil(2)
}

/// The effect of a change on one harm, the worst first.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ChangeEffect {
    /// It loses more data, so no gain counts.
    LosesMore,
    /// It adds an outage that never ends, so no gain counts unless a further change ends that.
    StopsService,
    NoGain,
    /// It removes a fifth of the harm or more.
    Partial,
    /// It removes over half.
    Most,
    /// No harm remains.
    Complete,
}

impl ChangeEffect {
    /// Returns the reason why no gain counts, as a clause.
    pub fn veto(self) -> Option<&'static str> {
        match self {
            Self::LosesMore => Some("it loses more writes"),
            Self::StopsService => Some("it adds an outage that never ends"),
            Self::NoGain | Self::Partial | Self::Most | Self::Complete => None,
        }
    }
}

/// One harm without and with a change, in any unit.
#[derive(Copy, Clone, Debug, Default)]
pub struct HarmAmounts {
    pub before: u64,
    pub after: u64,
    /// The difference that timing alone can make.
    pub noise: u64,
}

impl HarmAmounts {
    /// Returns the effect on this harm alone.
    pub fn effect(self) -> ChangeEffect {
        let gain = self.before.saturating_sub(self.after);

        if gain == 0 {
            ChangeEffect::NoGain
        } else if self.after == 0 {
            ChangeEffect::Complete
        } else if removes_most(self.before, self.after) {
            ChangeEffect::Most
        } else if gain > self.noise && gain >= self.before / 5 {
            ChangeEffect::Partial
        } else {
            ChangeEffect::NoGain
        }
    }

    /// Returns the part of an outage that a client added, which was `part_ns`. No client can shorten
    /// the rest, in which the servers are down or out of reach.
    pub fn of_client(before: OutageLength, after: OutageLength, part_ns: u64) -> HarmAmounts {
        let gain = match (before, after) {
            (OutageLength::Ns(old), OutageLength::Ns(new))
                if old > new + Margin::OUTAGE_NOISE.0 =>
            {
                old - new
            }
            _ => 0,
        };

        HarmAmounts {
            before: part_ns,
            after: part_ns.saturating_sub(gain),
            noise: Margin::OUTAGE_NOISE.0,
        }
    }
}

/// The figures of the same runs without and with a change.
#[derive(Copy, Clone)]
pub struct ChangedFigures<'a> {
    pub before: &'a FailoverFigures,
    pub after: &'a FailoverFigures,
    /// True if there is no automatic failover without the change.
    pub enables_failover: bool,
}

impl ChangedFigures<'_> {
    /// Returns whether a worse result is what any automatic failover costs: recent writes, and a
    /// limited outage. A deployment that cannot fail over would otherwise never be told so.
    pub fn is_price_of_failover(self) -> bool {
        let keeps_old_data = self.before.loses_old_data || !self.after.loses_old_data;
        let recovers = self.after.outage().ends() || !self.before.outage().ends();
        self.enables_failover && keeps_old_data && recovers
    }

    /// Returns whether the change must not be offered, whatever it gains.
    pub fn withholds(self) -> bool {
        self.loses_more() || self.stops_service()
    }

    fn loses_more(self) -> bool {
        loses_more(self.before, self.after) && !self.is_price_of_failover()
    }

    /// A server that refuses every write loses none, so no saved write excuses such an outage.
    fn stops_service(self) -> bool {
        let never_ends = |figures: &FailoverFigures| figures.outage() == OutageLength::NeverEnds;
        never_ends(self.after) && !never_ends(self.before)
    }

    fn has_price(self) -> bool {
        let ChangedFigures { before, after, .. } = self;
        let grows = |old: Option<u64>, new: Option<u64>| {
            old.zip(new)
                .is_some_and(|(old, new)| Margin::COUNT_OF_CHANGE.is_worse(new, old))
        };

        let is_worse = worsens(before, after)
            || grows(before.failed_calls, after.failed_calls)
            || grows(before.duplicates, after.duplicates);
        is_worse && !self.is_price_of_failover()
    }

    /// Applies the rule to a change that has these figures, and these `amounts` of one harm.
    pub fn assess(self, amounts: HarmAmounts) -> ChangeAssessment {
        let effect = if self.loses_more() {
            ChangeEffect::LosesMore
        } else if self.stops_service() {
            ChangeEffect::StopsService
        } else {
            amounts.effect()
        };

        // An outage within the noise is as good as none.
        let remaining = if amounts.after > amounts.noise {
            amounts.after as f64 / amounts.before.max(1) as f64
        } else {
            0.0
        };

        ChangeAssessment {
            effect,
            remaining,
            has_price: self.has_price(),
            adds_worse_harm: false,
            may_be_luck: false,
        }
    }
}

/// The rule's conclusion about a change.
#[derive(Copy, Clone, Debug)]
pub struct ChangeAssessment {
    pub effect: ChangeEffect,
    /// The share of the harm that remains.
    remaining: f64,
    /// True if another harm grows.
    pub has_price: bool,
    /// True if a harm grows that is worse than the one which the change reduces.
    pub adds_worse_harm: bool,
    /// True if too few seeds had the harm to tell the gain from a shift of the timing.
    pub may_be_luck: bool,
}

impl ChangeAssessment {
    pub const NO_GAIN: ChangeAssessment = ChangeAssessment {
        effect: ChangeEffect::NoGain,
        remaining: 1.0,
        has_price: false,
        adds_worse_harm: false,
        may_be_luck: false,
    };

    /// Returns whether the change reduces the harm, as a fix or as a trade-off.
    pub fn is_accepted(self) -> bool {
        self.effect >= ChangeEffect::Partial
    }

    /// Returns whether a report may offer the change.
    pub fn is_offered(self) -> bool {
        self.reaches(ChangeEffect::Partial)
    }

    /// Returns whether the change has this effect or a better one, and is no trade-off.
    pub(crate) fn reaches(self, effect: ChangeEffect) -> bool {
        self.effect >= effect && !self.adds_worse_harm
    }

    /// Returns whether it is clearly better than `other`, and so justifies a larger change.
    pub fn beats(self, other: ChangeAssessment) -> bool {
        if !self.is_accepted() || !other.is_accepted() {
            return self.is_accepted();
        }

        let class = |assessment: ChangeAssessment| {
            let is_cure = assessment.effect >= ChangeEffect::Most;
            (
                assessment.is_offered(),
                !assessment.may_be_luck,
                is_cure,
                !assessment.has_price,
            )
        };
        match class(self).cmp(&class(other)) {
            Ordering::Greater => true,
            Ordering::Less => false,
            Ordering::Equal => self.remaining < other.remaining / 2.0,
        }
    }
}

impl HarmKind {
    /// Returns whether there is enough of this harm to look for a remedy.
    pub fn shows_in(self, figures: &FailoverFigures) -> bool {
        match self {
            HarmKind::Loss => figures.loss() > Some(0),
            HarmKind::Outage => figures.outage().severity().0 > Margin::OUTAGE_NOISE.0,
        }
    }

    /// Returns whether this harm is so grave that a longer outage which ends is no real price.
    pub fn is_disaster(self, figures: &FailoverFigures) -> bool {
        match self {
            HarmKind::Loss => figures.loses_old_data,
            HarmKind::Outage => figures.outage().needs_repair(),
        }
    }

    /// Returns the amounts of this harm. An unknown amount is no gain.
    pub fn amounts(self, before: &FailoverFigures, after: &FailoverFigures) -> HarmAmounts {
        match self {
            HarmKind::Loss => {
                let old = before.loss().unwrap_or(0);
                let new = match after.loss() {
                    None => old,
                    Some(_) if after.loses_old_data => old,
                    // To keep the old data is a gain, however many recent writes are lost.
                    Some(new) if before.loses_old_data => new.min(old.div_ceil(2)),
                    Some(new) => new,
                };
                HarmAmounts {
                    before: old,
                    after: new,
                    noise: 0,
                }
            }
            HarmKind::Outage => {
                let (old, _) = before.outage().severity();
                let (new, _) = after.outage().severity();
                HarmAmounts {
                    before: old,
                    after: if after.outage().ends() { new } else { old },
                    noise: Margin::OUTAGE_NOISE.0,
                }
            }
        }
    }

    /// Returns whether most of this harm is known to be gone.
    pub fn is_cured(self, before: &FailoverFigures, after: &FailoverFigures) -> bool {
        self.amounts(before, after).effect() >= ChangeEffect::Most
    }
}

/// Returns whether a change makes a drill worse.
pub fn worsens(before: &FailoverFigures, after: &FailoverFigures) -> bool {
    // A primary can keep writes safe only by delaying or refusing them, in a partition until that
    // heals. The reverse trade is never made, so later advice cannot undo this one.
    let is_bounded = after.outage().ends() || after.outage() == OutageLength::UntilHealed;
    if is_bounded && HarmKind::Loss.is_cured(before, after) {
        return false;
    }

    loses_more(before, after) || lasts_longer(before.outage(), after.outage())
}

/// Returns whether a worse result loses no more writes, and still recovers by itself.
pub fn only_delays(before: &FailoverFigures, after: &FailoverFigures) -> bool {
    after.outage().ends() && !loses_more(before, after)
}

fn loses_more(before: &FailoverFigures, after: &FailoverFigures) -> bool {
    // The count of a lost dataset only measures how long the drill had been writing.
    if before.loses_old_data || after.loses_old_data {
        return !before.loses_old_data;
    }

    match (before.loss(), after.loss()) {
        (Some(old), Some(new)) => Margin::COUNT_OF_CHANGE.is_worse(new, old),
        (Some(_), None) => true,
        (None, new) => new > Some(1),
    }
}

fn lasts_longer(before: OutageLength, after: OutageLength) -> bool {
    match (before.known_ns(), after.known_ns()) {
        (Some(old), Some(new)) => Margin::OUTAGE_OF_CHANGE.is_worse(new, old),
        (Some(_), None) => true,
        (None, _) => before.ends_with_fault() && after == OutageLength::NeverEnds,
    }
}

#[cfg(test)]
mod tests {
    use rebound_engine::Duration;

    use super::HarmKind::{Loss, Outage};
    use super::OutageLength::{AtLeastNs, NeverEnds, UntilHealed, UntilRestarted};
    use super::*;

    fn secs(seconds: u64) -> OutageLength {
        OutageLength::Ns(Duration::secs(seconds).0)
    }

    fn harm(lost: impl Into<Option<u64>>, outage: OutageLength) -> FailoverFigures {
        FailoverFigures::new(lost.into(), outage)
    }

    fn wiped(lost: u64) -> FailoverFigures {
        FailoverFigures {
            loses_old_data: true,
            ..harm(lost, secs(1))
        }
    }

    #[test]
    fn a_client_is_cured_of_its_own_part_of_an_outage() {
        let cures_client = |before, after, part| {
            HarmAmounts::of_client(before, after, part).effect() >= ChangeEffect::Most
        };
        let part = Duration::secs(21).0;
        assert!(cures_client(secs(51), secs(31), part));
        assert!(!cures_client(secs(51), secs(45), part));
        assert!(!cures_client(secs(51), AtLeastNs(1), part));
        assert!(!cures_client(secs(12), secs(10), Duration::secs(3).0));
    }

    #[test]
    fn only_a_disaster_justifies_a_delay() {
        assert!(Loss.is_disaster(&wiped(1)));
        assert!(!Loss.is_disaster(&harm(500, secs(1))));
        assert!(Outage.is_disaster(&harm(0, NeverEnds)));
        assert!(!Outage.is_disaster(&harm(0, secs(60))));

        let before = harm(0, secs(1));
        assert!(only_delays(&before, &harm(0, secs(9))));
        assert!(!only_delays(&before, &harm(50, secs(9))));
        assert!(!only_delays(&before, &harm(0, NeverEnds)));
    }

    #[test]
    fn a_cure_is_known_to_remove_over_half_of_the_harm() {
        assert!(Loss.is_cured(&wiped(503), &harm(0, secs(1))));
        assert!(!Loss.is_cured(&wiped(503), &harm(386, secs(1))));
        assert!(!Loss.is_cured(&wiped(503), &wiped(5)));
        assert!(!Loss.is_cured(&wiped(503), &harm(None, secs(1))));

        assert!(Outage.is_cured(&harm(0, NeverEnds), &harm(0, secs(40))));
        assert!(!Outage.is_cured(&harm(0, secs(12)), &harm(0, secs(6))));
        assert!(!Outage.is_cured(&harm(0, NeverEnds), &harm(0, AtLeastNs(1))));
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
            assert_eq!(worsens(&before, &after), is_worse, "{before:?} {after:?}");
        }
    }

    #[test]
    fn a_first_failover_may_cost_recent_writes_but_not_the_data_or_the_service() {
        let is_price = |after: &FailoverFigures| {
            let figures = ChangedFigures {
                before: &harm(0, secs(0)),
                after,
                enables_failover: true,
            };
            figures.is_price_of_failover()
        };
        assert!(is_price(&harm(90, secs(5))));
        assert!(!is_price(&wiped(90)));
        assert!(!is_price(&harm(0, NeverEnds)));
    }

    fn assess(
        kind: HarmKind,
        before: &FailoverFigures,
        after: &FailoverFigures,
    ) -> ChangeAssessment {
        let figures = ChangedFigures {
            before,
            after,
            enables_failover: false,
        };
        figures.assess(kind.amounts(before, after))
    }

    #[test]
    fn a_partial_gain_is_offered_with_its_price_and_a_loss_or_an_endless_outage_is_withheld() {
        use ChangeEffect::*;
        for (kind, after, effect, has_price) in [
            (Loss, harm(0, secs(10)), Complete, false),
            (Loss, harm(213, secs(10)), Partial, false),
            (Loss, harm(213, secs(30)), Partial, true),
            (Loss, harm(0, UntilRestarted), Complete, true),
            (Loss, harm(0, NeverEnds), StopsService, true),
            (Loss, harm(300, secs(10)), NoGain, false),
            (Outage, harm(353, secs(7)), Partial, false),
            (Outage, harm(353, secs(8)), NoGain, false),
            (Outage, harm(600, secs(1)), LosesMore, true),
            (Outage, harm(None, secs(1)), LosesMore, true),
        ] {
            let found = assess(kind, &harm(353, secs(10)), &after);
            assert_eq!(
                (found.effect, found.has_price),
                (effect, has_price),
                "{after:?}"
            );
        }
    }

    #[test]
    fn an_outage_that_never_ended_anyway_withholds_nothing() {
        assert!(assess(Loss, &harm(100, NeverEnds), &harm(0, NeverEnds)).is_accepted());
    }

    #[test]
    fn a_report_states_every_growth_that_is_a_price() {
        for old in 0..50 {
            let price = (old..)
                .find(|new| Margin::COUNT_OF_CHANGE.is_worse(*new, old))
                .unwrap();
            assert!(Margin::TOTAL_OF_SEEDS.is_worse(price, old), "{old}");
        }
    }

    #[test]
    fn a_larger_change_must_be_clearly_better() {
        let leaves = |lost| assess(Loss, &harm(100, secs(1)), &harm(lost, secs(1)));
        assert!(leaves(10).beats(leaves(40)));
        assert!(!leaves(30).beats(leaves(40)));
        assert!(leaves(45).beats(leaves(55)));
        assert!(!leaves(100).beats(leaves(100)));

        let costly = assess(Loss, &harm(100, secs(1)), &harm(0, UntilRestarted));
        assert!(leaves(10).beats(costly) && costly.beats(leaves(70)));

        let lucky = ChangeAssessment {
            may_be_luck: true,
            ..leaves(0)
        };
        assert!(leaves(70).beats(lucky));

        let trade_off = ChangeAssessment {
            adds_worse_harm: true,
            ..leaves(0)
        };
        assert!(lucky.beats(trade_off) && trade_off.beats(leaves(100)));
    }
}
