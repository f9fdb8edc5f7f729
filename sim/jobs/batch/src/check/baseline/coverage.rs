//! The parts of a kept seed's coverage that an edit has removed.
//!
//! One run can miss a short window by chance. A part is therefore lost only if several runs had it
//! when the seed was kept, and so many runs lack it now that chance cannot explain that.

use std::collections::BTreeMap;

use itertools::{Itertools, izip};
use rebound_sim::results::{
    FailoverPhase, GroupCoverage, RequestsByPhase, RuleLineCoverage, RunCoverage,
};

use super::further_seeds;
use crate::check::file::RegressionEntry;
use crate::check::tasks::RegressionTask;

/// The fewest runs that must have had a part, unless all had it.
const MIN_RUNS: u64 = 4;

/// The probability with which a part that is as frequent as before may be reported as lost.
const FALSE_ALARM: f64 = 1e-4;

/// A part that some of the kept runs had, and that none of the current ones has.
struct MissingPart {
    name: String,
    kept_runs: u64,
}

impl RegressionTask {
    /// Counts the runs that have each part, among `seed` and the `further` seeds after it.
    pub(in crate::check) fn count_covering_runs(&self, seed: u64, further: u64) -> RunCoverage {
        let mut runs = RunCoverage::default();
        for seed in [seed].into_iter().chain(further_seeds(seed, further)) {
            if let Some(coverage) = self.coverage_of(seed) {
                runs.add(&coverage.presence());
            }
        }
        runs
    }

    /// Names each part that `entry` has tested and no longer tests. `now` is its run's coverage.
    pub(in crate::check) fn lost_coverage(
        &self,
        entry: &RegressionEntry,
        seed: u64,
        now: &RunCoverage,
    ) -> Vec<String> {
        let Some(kept) = &entry.coverage else {
            return Vec::new();
        };

        let mut lost = Vec::new();
        let is_same_run = RunCoverage {
            checks: kept.checks.clone(),
            ..now.clone()
        } == *kept;
        if !is_same_run && let Some(covering) = &entry.covering_runs {
            lost = self.search_for_parts(covering, seed, now);
        }
        lost.extend(kept.checks.losses_in(&now.checks));
        lost
    }

    /// Runs the seeds after `seed` until they have shown each kept part, or have ruled out chance.
    fn search_for_parts(&self, kept: &RunCoverage, seed: u64, now: &RunCoverage) -> Vec<String> {
        let mut seen = now.presence();
        let mut tried = 0;
        loop {
            let missing = missing_parts(kept, &seen);
            let needed = missing
                .iter()
                .map(|part| seeds_to_rule_out(part.kept_runs, kept.runs));

            // A scenario with its own choices has the same run for every seed.
            if self.plan.choices.is_some() || needed.max().is_none_or(|needed| tried >= needed) {
                return missing.into_iter().map(|part| part.name).dedup().collect();
            }

            tried += 1;
            if let Some(coverage) = self.coverage_of(seed.wrapping_add(tried)) {
                seen.add(&coverage.presence());
            }
        }
    }
}

/// Returns the new runs that must all lack a part which `had` of `runs` earlier ones had. If nothing
/// has changed, each of those is among the earlier runs with probability `runs / (runs + new)`.
fn seeds_to_rule_out(had: u64, runs: u64) -> u64 {
    let factor = FALSE_ALARM.powf(-1.0 / had as f64) - 1.0;
    (runs as f64 * factor).ceil() as u64
}

/// Compares two counts of runs, and collects the parts that only the kept ones had.
struct PartComparison {
    min_runs: u64,
    missing: Vec<MissingPart>,
}

impl PartComparison {
    /// Returns whether the part is missing.
    fn add(&mut self, kept_runs: u64, runs: u64, name: impl FnOnce() -> String) -> bool {
        let is_missing = kept_runs >= self.min_runs && runs == 0;
        if is_missing {
            let name = name();
            self.missing.push(MissingPart { name, kept_runs });
        }
        is_missing
    }

    /// Steps may be added, moved and edited, so only the number of each kind counts.
    fn add_steps(&mut self, kept: &RunCoverage, now: &RunCoverage) {
        let mut available: BTreeMap<&str, u64> = BTreeMap::new();
        for step in now.steps.iter().filter(|step| step.runs > 0) {
            *available.entry(&step.action).or_default() += 1;
        }

        let min_runs = self.min_runs;
        for step in kept.steps.iter().filter(|step| step.runs >= min_runs) {
            let left = available.entry(&step.action).or_default();
            self.add(step.runs, *left, || format!("a {} step", step.action));
            *left = left.saturating_sub(1);
        }
    }

    /// `phases` are those to compare, each with its words.
    fn add_group(
        &mut self,
        kept: &GroupCoverage,
        now: &GroupCoverage,
        phases: &[(FailoverPhase, &str)],
    ) {
        let group = &kept.group;
        let most = |runs: &RequestsByPhase| runs.values().copied().max().unwrap_or(0);

        for (kind, kept, now) in izip!(GroupCoverage::KIND_NAMES, kept.kinds(), now.kinds()) {
            if self.add(most(kept), most(now), || format!("the {kind} of `{group}`")) {
                continue;
            }
            for (phase, words) in phases {
                let [kept, now] = [kept, now].map(|runs| runs.get(phase).copied().unwrap_or(0));
                if self.add(kept, now, || format!("the {kind} of `{group}` {words}")) {
                    break;
                }
            }
        }
    }

    /// A group that has lost its name is taken for the new one that best replaces it.
    fn add_groups(
        &mut self,
        kept: &[GroupCoverage],
        now: &[GroupCoverage],
        phases: &[(FailoverPhase, &str)],
    ) {
        let is_new = |group: &&GroupCoverage| kept.iter().all(|old| old.group != group.group);
        let mut new_groups: Vec<&GroupCoverage> = now.iter().filter(is_new).collect();
        let no_group = GroupCoverage::default();

        for group in kept {
            let losses = |index: &usize| {
                let mut trial = PartComparison {
                    min_runs: self.min_runs,
                    missing: Vec::new(),
                };
                trial.add_group(group, new_groups[*index], phases);
                trial.missing.len()
            };
            let successor = match now.iter().find(|own| own.group == group.group) {
                Some(own) => own,
                None => match (0..new_groups.len()).min_by_key(losses) {
                    Some(index) => new_groups.remove(index),
                    None => &no_group,
                },
            };
            self.add_group(group, successor, phases);
        }
    }

    /// A line may be split, joined or given another action, so any line about its cases replaces it.
    fn add_rule(&mut self, kept: &[RuleLineCoverage], now: &[RuleLineCoverage]) {
        let is_part_of = |narrow: &RuleLineCoverage, wide: &RuleLineCoverage| {
            let mut words = wide.case.split(' ');
            words.all(|word| narrow.case.split(' ').any(|own| own == word))
        };

        for line in kept {
            let related = now
                .iter()
                .filter(|other| is_part_of(line, other) || is_part_of(other, line));
            let runs = related.map(|other| other.requests).sum();
            if self.add(line.requests, runs, || format!("the line {}", line.name())) {
                continue;
            }

            let same_case = now.iter().find(|other| other.case == line.case);
            if let Some(kept_runs) = line.then
                && let Some(runs) = same_case.and_then(|other| other.then)
            {
                self.add(kept_runs, runs, || line.name_of_branch());
            }
        }
    }
}

/// Compares two sums of [`RunCoverage::presence`]. A part is left out if another explains its loss.
fn missing_parts(kept: &RunCoverage, now: &RunCoverage) -> Vec<MissingPart> {
    let mut parts = PartComparison {
        min_runs: MIN_RUNS.min(kept.runs).max(1),
        missing: Vec::new(),
    };

    let lacks_failover = parts.add(kept.failovers, now.failovers, || "a failover".to_owned());
    parts.add_steps(kept, now);

    let kept_redirects = kept.migration_redirects.unwrap_or(0);
    let redirects = now.migration_redirects.unwrap_or(0);
    parts.add(kept_redirects, redirects, || {
        "a request that meets the migration".to_owned()
    });

    let phases = [
        (FailoverPhase::During, "during a failover"),
        (FailoverPhase::HandOver, "in the hand-over"),
        (FailoverPhase::After, "after a failover"),
        (FailoverPhase::Before, "before a failover"),
    ];
    let phases = if lacks_failover { &[][..] } else { &phases };
    parts.add_groups(&kept.groups, &now.groups, phases);

    parts.add_rule(&kept.rule, &now.rule);
    parts.missing
}

/// Returns whether a run has tested about as much as the `kept` one, so that less harm is a gain.
pub(super) fn is_comparable(kept: &RunCoverage, now: &RunCoverage) -> bool {
    now.failovers >= kept.failovers
        && 2 * now.all_requests() >= kept.all_requests()
        && (now.could_bounce() || !kept.could_bounce())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(name: &str, runs_in_hand_over: u64) -> GroupCoverage {
        let reads = [
            (FailoverPhase::Before, 20),
            (FailoverPhase::HandOver, runs_in_hand_over),
        ];
        GroupCoverage {
            group: name.to_owned(),
            reads: reads.into(),
            ..GroupCoverage::default()
        }
    }

    fn missing(kept: Vec<GroupCoverage>, now: Vec<GroupCoverage>) -> Vec<String> {
        let [kept, now] = [kept, now].map(|groups| RunCoverage {
            runs: 20,
            groups,
            ..RunCoverage::default()
        });
        let parts = missing_parts(&kept, &now).into_iter();
        parts.map(|part| part.name).collect()
    }

    #[test]
    fn a_renamed_group_replaces_only_one_kept_group() {
        let kept = || vec![group("a", 20), group("b", 0)];
        assert_eq!(missing(kept(), vec![group("y", 0), group("x", 1)]), [""; 0]);
        assert_eq!(missing(kept(), vec![group("x", 1)]), ["the reads of `b`"]);
    }

    #[test]
    fn a_part_that_few_runs_had_may_be_missing_by_chance() {
        assert_eq!(missing(vec![group("a", 3)], vec![group("a", 0)]), [""; 0]);
        assert_eq!(
            missing(vec![group("a", 4)], vec![group("a", 0)]),
            ["the reads of `a` in the hand-over"]
        );
        assert!(seeds_to_rule_out(4, 33) >= 8 * 33);
        assert!(seeds_to_rule_out(33, 33) < 33);
    }
}
