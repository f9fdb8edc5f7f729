//! The rules by which further runs tell a real change of a kept seed from chance.
//!
//! A harmless edit gives each seed another trace, and so moves its harm up as often as down. A real
//! change moves the same seeds in one direction.

use rebound_sim::harm_change::{HarmChange, HarmTrend};
use rebound_sim::results::{CheckId, FindingIdentity};

use super::record::KeptRunRecord;
use rebound_trial::chance::PairedVerdicts;

/// The two-sided p-value of the sign test up to which a change is real. Each edit of a scenario
/// repeats this test for every kept seed, so it is stricter than that of a single comparison.
const LEVEL: f64 = 0.02;

/// A further run is like the kept one if it had at least this part of its harm.
const ALIKE_DIVISOR: u64 = 4;

/// One further run, when the seed was kept and now.
#[derive(Clone, Debug)]
pub(super) struct FurtherRunPair {
    /// `None` for the entry's schedule.
    pub seed: Option<u64>,
    pub before: KeptRunRecord,
    pub after: KeptRunRecord,
}

/// The further runs that could be judged both times.
#[derive(Clone, Debug)]
pub(super) struct FurtherEvidence(pub Vec<FurtherRunPair>);

impl FurtherEvidence {
    /// Returns whether chance cannot explain a change of the kept seed's harm.
    pub fn confirms_harm(&self, change: &HarmChange) -> bool {
        let moves = self.moves_of_harm(change);
        if change.trend == HarmTrend::New {
            // A kept seed may be the only one that reaches a bug, so silence does not excuse it.
            let had_as_much = self.0.iter().any(|pair| {
                let before = pair.before.figure(change.harm);
                let difference = HarmChange::of_figures(change.harm, before, change.after);
                difference.is_none_or(|difference| !difference.is_regression())
            });
            return !had_as_much || has_spread(moves);
        }

        // Too few seeds have a rare harm for the sign test, so most of those must agree.
        let is_alike = |pair: &FurtherRunPair| {
            let before = pair.before.figure(change.harm);
            before > 0 && (pair.seed.is_none() || before >= change.before / ALIKE_DIVISOR)
        };
        let agrees = |pair: &FurtherRunPair| {
            compare(pair, change).is_some_and(|own| own.is_regression() == change.is_regression())
        };
        is_rise(moves) || (moves.gone == 0 && self.holds_for_most(is_alike, agrees))
    }

    /// Counts the runs whose harm has clearly moved as in `change` as `new`, and those whose harm has
    /// moved the other way as `gone`.
    pub fn moves_of_harm(&self, change: &HarmChange) -> PairedVerdicts {
        let mut moves = PairedVerdicts::default();
        for own in self.0.iter().filter_map(|pair| compare(pair, change)) {
            if own.is_regression() == change.is_regression() {
                moves.new += 1;
            } else {
                moves.gone += 1;
            }
        }
        moves
    }

    /// Returns whether chance cannot explain a finding that the kept seed did not have.
    pub fn confirms_finding(&self, finding: &FindingIdentity) -> bool {
        let was_known = self.0.iter().any(|pair| pair.before.shows(finding));
        let had_check = |pair: &FurtherRunPair| pair.before.has_check(finding.signature.check);
        let has_it = |pair: &FurtherRunPair| pair.after.shows(finding);

        is_rise(self.moves(|run| run.shows(finding)))
            || (!was_known && self.holds_for_most(had_check, has_it))
    }

    /// Returns whether further runs already had a check that the kept seed has gained, and do not
    /// have it more often.
    pub fn excuses_new_check(&self, check: CheckId) -> bool {
        let was_known = self.0.iter().any(|pair| pair.before.has_check(check));
        was_known && !has_spread(self.moves(|run| run.has_check(check)))
    }

    /// Returns a seed that still has a check which the kept seed has lost, unless that has become rarer.
    pub fn seed_that_still_has(&self, check: CheckId) -> Option<u64> {
        if is_rise(self.moves(|run| !run.has_check(check))) {
            return None;
        }
        let mut having = self.0.iter().filter(|pair| pair.after.has_check(check));
        having.find_map(|pair| pair.seed)
    }

    fn moves(&self, has: impl Fn(&KeptRunRecord) -> bool) -> PairedVerdicts {
        let mut moves = PairedVerdicts::default();
        for pair in &self.0 {
            let before = has(&pair.before);
            let after = has(&pair.after);
            moves.new += u64::from(after && !before);
            moves.gone += u64::from(before && !after);
        }
        moves
    }

    /// Returns whether over half of the selected runs have a property.
    fn holds_for_most(
        &self,
        is_selected: impl Fn(&FurtherRunPair) -> bool,
        holds: impl Fn(&FurtherRunPair) -> bool,
    ) -> bool {
        let selected = || self.0.iter().filter(|pair| is_selected(pair));
        2 * selected().filter(|pair| holds(pair)).count() > selected().count()
    }
}

/// Compares one further run in the harm of `change`.
fn compare(pair: &FurtherRunPair, change: &HarmChange) -> Option<HarmChange> {
    let harm = change.harm;
    HarmChange::of_figures(harm, pair.before.figure(harm), pair.after.figure(harm))
}

fn is_rise(moves: PairedVerdicts) -> bool {
    moves.new > moves.gone && moves.p_value() <= LEVEL
}

/// Like [`is_rise`], for something that the kept seed did not have at all. That needs less evidence.
fn has_spread(moves: PairedVerdicts) -> bool {
    is_rise(moves) || (moves.gone == 0 && moves.new >= 2)
}

#[cfg(test)]
mod tests {
    use rebound_sim::results::Harm;

    use super::*;

    /// Returns seeds with these lost writes before and after.
    fn losses(before: &[u64], after: &[u64]) -> FurtherEvidence {
        let record = |lost: u64| KeptRunRecord {
            figures: [(Harm::LostData, lost)].into(),
            ..KeptRunRecord::default()
        };
        let pairs = (0..).zip(before.iter().zip(after));
        let pairs = pairs.map(|(seed, (before, after))| FurtherRunPair {
            seed: Some(seed),
            before: record(*before),
            after: record(*after),
        });
        FurtherEvidence(pairs.collect())
    }

    /// Returns seeds that crash at the sites of these letters. A `.` does not crash.
    fn crashes(before: &str, after: &str) -> FurtherEvidence {
        let record = |site: char| KeptRunRecord {
            findings: (site != '.').then(|| crash(site)).into_iter().collect(),
            ..KeptRunRecord::default()
        };
        let pairs = (0..).zip(before.chars().zip(after.chars()));
        let pairs = pairs.map(|(seed, (before, after))| FurtherRunPair {
            seed: Some(seed),
            before: record(before),
            after: record(after),
        });
        FurtherEvidence(pairs.collect())
    }

    fn crash(site: char) -> FindingIdentity {
        FindingIdentity::of_crash(&site.to_string())
    }

    fn loss(before: u64, after: u64) -> HarmChange {
        HarmChange::of_figures(Harm::LostData, before, after).unwrap()
    }

    #[test]
    fn a_growth_is_confirmed_if_the_seeds_rise_together_but_not_if_they_are_shuffled() {
        let before = [3, 9, 1, 20, 4, 8, 2, 6, 5, 7, 3];
        let one_falls = [15, 45, 5, 4, 20, 40, 10, 30, 25, 35, 15];
        let shuffled = [9, 3, 20, 1, 8, 4, 6, 2, 7, 5, 3];

        assert!(losses(&before, &one_falls).confirms_harm(&loss(3, 15)));
        assert!(!losses(&before, &shuffled).confirms_harm(&loss(3, 15)));
        assert!(!losses(&before, &before).confirms_harm(&loss(3, 15)));

        assert!(losses(&one_falls, &before).confirms_harm(&loss(15, 3)));
        assert!(!losses(&before, &one_falls).confirms_harm(&loss(15, 3)));
        assert!(!losses(&before, &shuffled).confirms_harm(&loss(15, 3)));
    }

    #[test]
    fn a_rare_growth_is_confirmed_by_the_few_runs_that_are_like_the_kept_one() {
        let before = [0, 0, 90, 1, 0, 1];
        let growth = loss(100, 500);
        assert!(losses(&before, &[0, 0, 450, 1, 0, 1]).confirms_harm(&growth));
        assert!(!losses(&before, &[0, 450, 90, 1, 0, 1]).confirms_harm(&growth));
        assert!(!losses(&[0, 0], &[0, 0]).confirms_harm(&growth));

        let mut by_schedule = losses(&[0, 0, 5], &[0, 0, 25]);
        assert!(!by_schedule.confirms_harm(&growth));
        by_schedule.0[2].seed = None;
        assert!(by_schedule.confirms_harm(&growth));
    }

    #[test]
    fn a_new_harm_counts_unless_other_seeds_already_had_as_much() {
        assert!(losses(&[0, 0, 0], &[0, 0, 0]).confirms_harm(&loss(0, 1)));
        assert!(!losses(&[0, 2, 0], &[2, 0, 0]).confirms_harm(&loss(0, 2)));
        assert!(losses(&[0, 2, 0], &[2, 0, 0]).confirms_harm(&loss(0, 200)));
        assert!(losses(&[0, 2, 0], &[2, 2, 2]).confirms_harm(&loss(0, 2)));
    }

    #[test]
    fn another_cause_counts_only_if_the_other_seeds_move_to_it_too() {
        for (before, after, expected) in [
            ("aaaaaaaab", "bbbbbbbbb", true),
            ("..a..", "..b..", true),
            ("aaaaaaaa", "aaaaaaab", false),
            ("abab", "baba", false),
            ("....", "....", false),
        ] {
            let is_confirmed = crashes(before, after).confirms_finding(&crash('b'));
            assert_eq!(is_confirmed, expected, "{before} to {after}");
        }
    }

    #[test]
    fn a_check_may_come_or_go_by_chance_only_if_other_seeds_show_that() {
        let check = CheckId::ServerCrash;
        assert!(crashes("a...", "..a.").excuses_new_check(check));
        assert!(!crashes("....", "....").excuses_new_check(check));
        assert!(!crashes("a...", "aaa.").excuses_new_check(check));

        let survivor = |before, after| crashes(before, after).seed_that_still_has(check);
        assert_eq!(survivor("a...", "..a."), Some(2));
        assert_eq!(survivor("a...", "...."), None);
        assert_eq!(survivor("aaaaaaaa", "a......."), None);
    }
}
