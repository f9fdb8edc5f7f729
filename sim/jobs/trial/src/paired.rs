//! The exact test of whether a change ends a finding, from runs that are paired by their seed.
//!
//! A finding is usually rare and its counts are skewed, so a t test of their means misses even a
//! complete fix. McNemar's exact test needs only each run's verdict.

use rebound_scenario::results::{CheckId, JudgedExtent, RunReport, Verdict};
use rebound_scenario::scenario::Plan;

/// The probability with which the test may report a difference between equal versions.
const LEVEL: f64 = 0.05;

/// The seeds whose two runs disagree about a finding. Seeds whose runs agree say nothing about the
/// direction of a change, so the test does not need them.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct PairedVerdicts {
    /// The seeds with the finding only before the change.
    pub gone: u64,
    /// The seeds with the finding only after the change.
    pub new: u64,
}

impl PairedVerdicts {
    /// Returns the two-sided p-value of the sign test: the probability of so uneven a split, if
    /// each of these seeds were equally likely to go either way.
    pub fn p_value(&self) -> f64 {
        let seeds = self.gone.saturating_add(self.new);
        let fewer = self.gone.min(self.new);

        // This sums the binomial coefficients up to `fewer`, and divides by 2^seeds. Halving along
        // the way avoids overflow, and without `exp` every machine gets the same digits.
        let mut halvings_left = seeds;
        let mut coefficient = 1.0;
        let mut tail = 1.0;
        for taken in 0..fewer {
            coefficient = coefficient * (seeds - taken) as f64 / (taken + 1) as f64;
            tail += coefficient;
            while tail > 1.0 && halvings_left > 0 {
                coefficient /= 2.0;
                tail /= 2.0;
                halvings_left -= 1;
            }
        }
        while tail > 0.0 && halvings_left > 0 {
            tail /= 2.0;
            halvings_left -= 1;
        }

        f64::min(2.0 * tail, 1.0)
    }

    /// Returns whether the split is significant at 5%, in either direction. That takes at least six
    /// seeds.
    pub fn is_significant(&self) -> bool {
        self.p_value() <= LEVEL
    }

    /// Returns whether the finding is significantly rarer after the change. That takes five seeds.
    ///
    /// A comparison reports either direction, and so needs [`Self::is_significant`]. A search for a
    /// fix has chosen its direction before these seeds ran, so its test is one-sided.
    pub fn is_significant_gain(&self) -> bool {
        self.gone > self.new && self.p_value() / 2.0 <= LEVEL
    }
}

/// A reason why a run can miss a finding.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum EvidenceGap<'r> {
    /// The action of a step that did not take effect.
    FailedStep(&'r str),
    /// A finding which says that the run was cut short, or escaped its checks.
    Finding(CheckId),
}

/// Returns the gaps of a run, those of its steps first.
pub fn evidence_gaps(run: &RunReport) -> Vec<EvidenceGap<'_>> {
    let failed = run.steps.iter().filter(|step| step.failed());
    let checks = run.found().filter_map(CheckId::named);
    let inconclusive = checks.filter(|check| check.is_inconclusive());

    failed
        .map(|step| EvidenceGap::FailedStep(&step.action))
        .chain(inconclusive.map(EvidenceGap::Finding))
        .collect()
}

/// Returns whether every step of a run took effect, and nothing stopped it or escaped its checks.
/// A flagged run's verdict does not tell.
pub fn is_conclusive(run: &RunReport) -> bool {
    run.verdict != Verdict::Inconclusive && evidence_gaps(run).is_empty()
}

/// Returns whether a run of `plan` shows that `check` has nothing to find. A run whose failover
/// never happened, or whose check was off, has no finding either, but shows nothing.
pub fn rules_out(check: CheckId, plan: &Plan, run: &RunReport) -> bool {
    let can_find =
        plan.is_check_enabled(check) && (run.real_servers.is_some() || !check.needs_real_servers());
    can_find
        && is_conclusive(run)
        && JudgedExtent::of_run(check, run) == JudgedExtent::Whole
        && !run.found().any(|name| name == check.name())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn p_value(gone: u64, new: u64) -> f64 {
        PairedVerdicts { gone, new }.p_value()
    }

    #[test]
    fn p_values_match_a_count_of_all_outcomes() {
        for seeds in 0..=12_u32 {
            for gone in 0..=seeds {
                let fewer = gone.min(seeds - gone);
                let is_as_uneven = |outcome: &u32| {
                    let heads = outcome.count_ones();
                    heads.min(seeds - heads) <= fewer
                };
                let outcomes = 1_u32 << seeds;
                let expected = (0..outcomes).filter(is_as_uneven).count() as f64;

                let found = p_value(gone.into(), (seeds - gone).into()) * f64::from(outcomes);
                assert!((found - expected).abs() < 1e-9, "{gone} of {seeds}");
            }
        }
    }

    #[test]
    fn six_seeds_are_the_fewest_that_are_significant() {
        for (gone, new, expected) in [
            (0, 0, false),
            (5, 0, false),
            (6, 0, true),
            (0, 6, true),
            (7, 1, false),
            (8, 1, true),
        ] {
            let verdicts = PairedVerdicts { gone, new };
            assert_eq!(verdicts.is_significant(), expected, "{verdicts:?}");
        }
    }

    #[test]
    fn five_seeds_are_the_fewest_that_show_a_gain() {
        for (gone, new, expected) in [(4, 0, false), (5, 0, true), (0, 5, false)] {
            let verdicts = PairedVerdicts { gone, new };
            assert_eq!(verdicts.is_significant_gain(), expected, "{verdicts:?}");
        }
    }

    #[test]
    fn a_million_seeds_agree_with_the_normal_approximation() {
        // The standard deviation is 500, and 980 is 1.96 of them.
        assert!((p_value(500_980, 499_020) - 0.05).abs() < 0.001);
        assert!(p_value(500_000, 500_000) > 0.999);
        assert!(p_value(u64::MAX, 0) < f64::MIN_POSITIVE);
    }
}
