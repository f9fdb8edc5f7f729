//! The one comparison of the same seeds before and after a change.
//!
//! [`HarmChange`] says whether two figures differ clearly, and `chance` whether enough seeds agree.
//! `check`, its retest, `bisect` and `compare` decide here whether a result is better or worse.

use std::collections::BTreeMap;

use rebound_diagnosis::harm_change::{HarmChange, HarmTrend};
use rebound_scenario::results::{Harm, Margin, RunHarm};
use serde::{Deserialize, Serialize};

use crate::chance::PairedVerdicts;

/// A run is like the one that showed a change if it had at least this part of its harm.
const ALIKE_DIVISOR: u64 = 4;

/// The figure by which a run is compared in each kind of harm. One that is zero may be missing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HarmFigures(pub BTreeMap<Harm, u64>);

impl HarmFigures {
    pub fn of(record: &RunHarm) -> HarmFigures {
        let figures = Harm::OF_CLIENTS.map(|harm| (harm, HarmChange::figure(record, harm)));
        HarmFigures(figures.into())
    }

    pub fn get(&self, harm: Harm) -> u64 {
        self.0.get(&harm).copied().unwrap_or(0)
    }

    /// Returns the clear differences in a `later` run, the worst kind of harm first.
    pub fn changes_in(&self, later: &HarmFigures) -> Vec<HarmChange> {
        HarmChange::of_all(|harm| [self.get(harm), later.get(harm)])
    }
}

/// One run before and after a change.
#[derive(Clone, Debug)]
pub struct FigurePair {
    pub before: HarmFigures,
    pub after: HarmFigures,
    /// True if both runs follow the choices that a finding needs, instead of a seed.
    pub is_schedule: bool,
}

impl FigurePair {
    pub fn of_seed(before: HarmFigures, after: HarmFigures) -> FigurePair {
        FigurePair {
            before,
            after,
            is_schedule: false,
        }
    }

    fn change_of(&self, harm: Harm) -> Option<HarmChange> {
        HarmChange::of_figures(harm, self.before.get(harm), self.after.get(harm))
    }
}

/// The runs that could be judged both before and after a change.
#[derive(Clone, Debug, Default)]
pub struct PairedHarm(pub Vec<FigurePair>);

impl PairedHarm {
    pub fn tally(&self) -> PairedHarmTally {
        let mut tally = PairedHarmTally::default();
        for pair in &self.0 {
            tally.add(pair);
        }
        tally
    }

    /// Returns the clear changes in the totals. A growth is among them only if it is confirmed.
    pub fn changes(&self) -> Vec<HarmChange> {
        let mut changes = self.tally().changes();
        changes.retain(|change| !change.is_regression() || self.confirms(change));
        changes
    }

    /// Returns whether chance cannot explain a change.
    pub fn confirms(&self, change: &HarmChange) -> bool {
        let moves = self.moves(change);
        if change.trend == HarmTrend::New {
            // One seed may be the only one that reaches a bug, so the others' silence is no excuse.
            let had_as_much = self.0.iter().any(|pair| {
                let before = pair.before.get(change.harm);
                let difference = HarmChange::of_figures(change.harm, before, change.after);
                difference.is_none_or(|difference| !difference.is_regression())
            });
            return !had_as_much || moves.has_spread();
        }

        // Too few seeds have a rare harm for the sign test, so most of those must agree.
        let mut alike = 0;
        let mut agreeing = 0;
        for pair in &self.0 {
            let before = pair.before.get(change.harm);
            if before > 0 && (pair.is_schedule || before >= change.before / ALIKE_DIVISOR) {
                let own = pair.change_of(change.harm);
                alike += 1;
                agreeing += u64::from(own.is_some_and(|own| agrees(&own, change)));
            }
        }
        moves.is_rise() || (moves.gone == 0 && 2 * agreeing > alike)
    }

    /// Counts the runs whose harm has clearly moved as in `change` as `new`, and those whose harm has
    /// moved the other way as `gone`.
    pub fn moves(&self, change: &HarmChange) -> PairedVerdicts {
        self.tally().moves(change)
    }
}

/// The totals of paired runs. Unlike the runs themselves, they have a fixed size.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct PairedHarmTally(BTreeMap<Harm, FigureTally>);

#[derive(Copy, Clone, Debug, Default, Serialize, Deserialize)]
struct FigureTally {
    /// The sums before and after the change, or for outages the longest ones.
    totals: [u64; 2],
    /// The runs in which the figure has clearly risen.
    risen: u64,
    fallen: u64,
}

impl PairedHarmTally {
    pub fn add(&mut self, pair: &FigurePair) {
        for harm in Harm::OF_CLIENTS {
            let has_risen = pair.change_of(harm).map(|change| change.is_regression());
            let of_pair = FigureTally {
                totals: [pair.before.get(harm), pair.after.get(harm)],
                risen: u64::from(has_risen == Some(true)),
                fallen: u64::from(has_risen == Some(false)),
            };
            self.insert(harm, of_pair);
        }
    }

    /// Adds the runs of other seeds.
    pub fn append(&mut self, other: &PairedHarmTally) {
        for (harm, more) in &other.0 {
            self.insert(*harm, *more);
        }
    }

    fn insert(&mut self, harm: Harm, more: FigureTally) {
        let tally = self.0.entry(harm).or_default();
        tally.risen += more.risen;
        tally.fallen += more.fallen;

        for (total, figure) in tally.totals.iter_mut().zip(more.totals) {
            *total = if harm == Harm::LongOutage {
                figure.max(*total)
            } else {
                figure.saturating_add(*total)
            };
        }
    }

    fn of(&self, harm: Harm) -> FigureTally {
        self.0.get(&harm).copied().unwrap_or_default()
    }

    /// Returns whether the total of `harm` is notably lower after the change, even if chance can
    /// explain that.
    pub fn has_lower_total(&self, harm: Harm) -> bool {
        let [before, after] = self.of(harm).totals;
        let margin = if harm == Harm::LongOutage {
            Margin::NOTABLE_WAIT
        } else {
            Margin::TOTAL_OF_SEEDS
        };
        margin.is_worse(before, after)
    }

    /// Returns whether `harm` has clearly fallen in more runs than chance explains.
    pub fn has_fallen(&self, harm: Harm) -> bool {
        let FigureTally { risen, fallen, .. } = self.of(harm);
        let moves = PairedVerdicts {
            gone: fallen,
            new: risen,
        };
        moves.is_fall()
    }

    fn changes(&self) -> Vec<HarmChange> {
        HarmChange::of_all(|harm| self.of(harm).totals)
    }

    fn moves(&self, change: &HarmChange) -> PairedVerdicts {
        let FigureTally { risen, fallen, .. } = self.of(change.harm);
        let (new, gone) = if change.is_regression() {
            (risen, fallen)
        } else {
            (fallen, risen)
        };
        PairedVerdicts { gone, new }
    }

    /// Returns the growths that the runs show on their own, when no single run has pointed to one.
    pub fn growths(&self) -> Vec<HarmChange> {
        let has_moved = |tally: &&FigureTally| tally.risen + tally.fallen > 0;
        let tries = self.0.values().filter(has_moved).count();

        let mut changes = self.changes();
        changes.retain(|change| change.is_regression() && self.moves(change).is_rise_among(tries));
        changes
    }
}

fn agrees(one: &HarmChange, other: &HarmChange) -> bool {
    one.is_regression() == other.is_regression()
}

/// Returns the first of `changes` that replaces `harm` with more of it, or with a worse kind. A
/// finding that is behind `harm` is then neither "fixed" nor "gone".
pub fn replacement(changes: &[HarmChange], harm: Harm) -> Option<HarmChange> {
    // A server that holds commands instead of bouncing them makes its clients wait a moment longer.
    let is_brief_wait = |change: &HarmChange| {
        change.harm == Harm::LongOutage
            && harm != Harm::LongOutage
            && !Margin::OUTAGE_OF_CHANGE.is_worse(change.after, change.before)
    };

    let mut changes = changes.iter().copied();
    changes.find(|change| change.is_regression() && change.harm <= harm && !is_brief_wait(change))
}

#[cfg(test)]
mod tests {
    use rebound_engine::Duration;

    use super::*;

    /// Returns seeds with these figures of one harm before and after.
    fn seeds(harm: Harm, before: &[u64], after: &[u64]) -> PairedHarm {
        let figures = |figure: &u64| HarmFigures([(harm, *figure)].into());
        let pairs = before.iter().zip(after);
        let pairs = pairs.map(|(old, new)| FigurePair::of_seed(figures(old), figures(new)));
        PairedHarm(pairs.collect())
    }

    fn losses(before: &[u64], after: &[u64]) -> PairedHarm {
        seeds(Harm::LostData, before, after)
    }

    fn loss(before: u64, after: u64) -> HarmChange {
        HarmChange::of_figures(Harm::LostData, before, after).unwrap()
    }

    #[test]
    fn a_growth_is_confirmed_if_the_seeds_rise_together_but_not_if_they_are_shuffled() {
        let before = [3, 9, 1, 20, 4, 8, 2, 6, 5, 7, 3];
        let one_falls = [15, 45, 5, 4, 20, 40, 10, 30, 25, 35, 15];
        let shuffled = [9, 3, 20, 1, 8, 4, 6, 2, 7, 5, 3];

        assert!(losses(&before, &one_falls).confirms(&loss(3, 15)));
        assert!(!losses(&before, &shuffled).confirms(&loss(3, 15)));
        assert!(!losses(&before, &before).confirms(&loss(3, 15)));

        assert!(losses(&one_falls, &before).confirms(&loss(15, 3)));
        assert!(!losses(&before, &one_falls).confirms(&loss(15, 3)));
        assert!(!losses(&before, &shuffled).confirms(&loss(15, 3)));

        assert_eq!(
            losses(&before, &one_falls).tally().growths(),
            [loss(68, 244)]
        );
        assert_eq!(losses(&before, &shuffled).tally().growths(), []);
    }

    #[test]
    fn a_rare_growth_is_confirmed_by_the_few_runs_that_are_like_the_kept_one() {
        let before = [0, 0, 90, 1, 0, 1];
        let growth = loss(100, 500);
        assert!(losses(&before, &[0, 0, 450, 1, 0, 1]).confirms(&growth));
        assert!(!losses(&before, &[0, 450, 90, 1, 0, 1]).confirms(&growth));
        assert!(!losses(&[0, 0], &[0, 0]).confirms(&growth));

        let mut by_schedule = losses(&[0, 0, 5], &[0, 0, 25]);
        assert!(!by_schedule.confirms(&growth));
        by_schedule.0[2].is_schedule = true;
        assert!(by_schedule.confirms(&growth));
    }

    #[test]
    fn a_new_harm_counts_unless_other_seeds_already_had_as_much() {
        assert!(losses(&[0, 0, 0], &[0, 0, 0]).confirms(&loss(0, 1)));
        assert!(!losses(&[0, 2, 0], &[2, 0, 0]).confirms(&loss(0, 2)));
        assert!(losses(&[0, 2, 0], &[2, 0, 0]).confirms(&loss(0, 200)));
        assert!(losses(&[0, 2, 0], &[2, 2, 2]).confirms(&loss(0, 2)));
    }

    #[test]
    fn only_a_worse_harm_replaces_a_finding_and_a_brief_wait_is_none() {
        let wait = |millis| {
            let [before, after] = [86, millis].map(|millis| Duration::millis(millis).0);
            seeds(Harm::LongOutage, &[before], &[after]).changes()
        };
        assert!(replacement(&wait(8_000), Harm::Bounces).is_some());
        assert!(replacement(&wait(3_000), Harm::Bounces).is_some());
        assert!(replacement(&wait(900), Harm::Bounces).is_none());
        assert!(replacement(&wait(8_000), Harm::LostData).is_none());
    }
}
