//! The further runs of a kept seed, which tell a real change of its findings from chance.

use rebound_sim::results::{CheckId, FindingIdentity};
use rebound_trial::chance::PairedVerdicts;
use rebound_trial::comparison::{FigurePair, PairedHarm};

use super::record::KeptRunRecord;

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
    pub(crate) fn harm(&self) -> PairedHarm {
        let figures = self.0.iter().map(|pair| FigurePair {
            before: pair.before.figures.clone(),
            after: pair.after.figures.clone(),
            is_schedule: pair.seed.is_none(),
        });
        PairedHarm(figures.collect())
    }

    /// Returns each check whose findings have become clearly more frequent, with the runs that had
    /// and that have one.
    pub(crate) fn more_frequent_checks(&self) -> Vec<(CheckId, [usize; 2])> {
        let has_risen = |check: &CheckId| {
            let moves = self.moves(|run| run.has_check(*check));
            moves.is_rise_among(CheckId::ALL.len())
        };

        let with_runs = CheckId::ALL.into_iter().filter(has_risen).map(|check| {
            let before = self.0.iter().filter(|pair| pair.before.has_check(check));
            let after = self.0.iter().filter(|pair| pair.after.has_check(check));
            (check, [before.count(), after.count()])
        });
        with_runs.collect()
    }

    /// Returns whether chance cannot explain a finding that the kept seed did not have.
    pub(crate) fn confirms_finding(&self, finding: &FindingIdentity) -> bool {
        let was_known = self.0.iter().any(|pair| pair.before.shows(finding));
        let had_check = |pair: &FurtherRunPair| pair.before.has_check(finding.signature.check);
        let has_it = |pair: &FurtherRunPair| pair.after.shows(finding);

        self.moves(|run| run.shows(finding)).is_rise()
            || (!was_known && self.holds_for_most(had_check, has_it))
    }

    /// Returns whether further runs already had a check that the kept seed has gained, and do not
    /// have it more often.
    pub(crate) fn excuses_new_check(&self, check: CheckId) -> bool {
        let was_known = self.0.iter().any(|pair| pair.before.has_check(check));
        was_known && !self.moves(|run| run.has_check(check)).has_spread()
    }

    /// Returns a seed that still has a check which the kept seed has lost, unless that has become rarer.
    pub(crate) fn seed_that_still_has(&self, check: CheckId) -> Option<u64> {
        if self.moves(|run| run.has_check(check)).is_fall() {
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

#[cfg(test)]
mod tests {
    use super::*;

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
