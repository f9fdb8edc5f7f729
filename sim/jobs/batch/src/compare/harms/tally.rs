//! Sums the harm of runs over their seeds, and pairs each run's findings with the baseline's.

use std::collections::{BTreeMap, BTreeSet};

use derive_more::AddAssign;
use rebound_pool::sinks::metrics::{Metric, RunMetrics};
use rebound_sim::harm_change::HarmChange;
use rebound_sim::results::{CheckId, ClientGroupReport, LatencyAndOutageReport, RunReport};
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{Behaviour, RuleAccess, RuleAction, RuleCase, RuleClients, RuleMoment};
use serde::{Deserialize, Serialize};

use super::report::{FindingChange, FindingTrend, GroupHarm, HarmRow};
use crate::compare::report::VersionResults;
use rebound_trial::chance::{DECIDING_SEEDS, PairedVerdicts};
use rebound_trial::comparison::{FigurePair, HarmFigures, PairedHarmTally, replacement};
use rebound_trial::paired::is_conclusive;

/// The harm in one row of a comparison.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(in crate::compare) struct HarmTally {
    /// The runs that were added. Those of an earlier release's checkpoint are not among them.
    runs: u64,
    groups: Vec<GroupHarmTally>,
    /// By the name of the check.
    findings: BTreeMap<String, PairedFindingTally>,
    #[serde(default)]
    pub(super) figures: PairedHarmTally,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct GroupHarmTally {
    bounced_clients: PartlyKnownSum,
    lost_writes: PartlyKnownSum,
    stale_reads: PartlyKnownSum,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    endless: BTreeSet<String>,
}

/// A sum over runs, some of which may not know their count.
#[derive(Copy, Clone, Debug, Default, Serialize, Deserialize, AddAssign)]
#[serde(deny_unknown_fields)]
struct PartlyKnownSum {
    sum: u64,
    unknown_runs: u64,
}

/// The seeds with a finding of one check in this row or in the baseline. See [`FindingChange`].
#[derive(Copy, Clone, Debug, Default, Serialize, Deserialize, AddAssign)]
#[serde(deny_unknown_fields)]
struct PairedFindingTally {
    before: u64,
    after: u64,
    gone: u64,
    new: u64,
    not_judged: u64,
}

impl HarmTally {
    /// Returns whether no run was added.
    pub fn is_empty(&self) -> bool {
        self.runs == 0
    }

    /// Returns whether the metric with this name is an outage that some client never recovered from.
    pub fn is_endless(&self, name: &str) -> bool {
        self.groups.iter().any(|group| group.endless.contains(name))
    }

    /// Adds a run, with the baseline's run of the same seed.
    pub fn add(&mut self, run: &(RunReport, RunMetrics), baseline: &(RunReport, RunMetrics)) {
        self.runs += 1;

        let groups = &run.1.harm.groups;
        self.grow_to(groups.len());
        for (tally, counts) in self.groups.iter_mut().zip(groups) {
            tally.bounced_clients.add(counts.bounced_clients);
            tally.lost_writes.add(counts.lost_writes);
            tally.stale_reads.add(counts.stale_reads);
        }
        for (tally, harm) in self.groups.iter_mut().zip(&run.1.traced.record.groups) {
            let outages = [Metric::ReadOutage, Metric::WriteOutage];
            for (outage, is_unrecovered) in outages.into_iter().zip(harm.is_unrecovered) {
                if is_unrecovered {
                    tally.endless.insert(outage.name().to_owned());
                }
            }
        }

        let figures_of = |report: &RunReport| {
            if !is_conclusive(report) {
                return None;
            }
            report.harm.as_ref().map(HarmFigures::of)
        };
        if let Some((before, after)) = figures_of(&baseline.0).zip(figures_of(&run.0)) {
            self.figures.add(&FigurePair::of_seed(before, after));
        }

        let names: BTreeSet<&str> = baseline.0.found().chain(run.0.found()).collect();
        let checks = names.into_iter().filter_map(CheckId::named);
        for check in checks.filter(|check| !check.is_inconclusive()) {
            let tally = self.findings.entry(check.name().to_owned()).or_default();
            tally.add(has_finding(check, baseline), has_finding(check, run));
        }
    }

    /// Adds the runs of other seeds.
    pub(crate) fn append(&mut self, other: &HarmTally) {
        self.runs += other.runs;
        self.figures.append(&other.figures);

        self.grow_to(other.groups.len());
        for (tally, more) in self.groups.iter_mut().zip(&other.groups) {
            tally.bounced_clients += more.bounced_clients;
            tally.lost_writes += more.lost_writes;
            tally.stale_reads += more.stale_reads;
            tally.endless.extend(more.endless.iter().cloned());
        }

        for (check, more) in &other.findings {
            *self.findings.entry(check.clone()).or_default() += *more;
        }
    }

    /// Returns each check that has findings here or in the baseline, with its trend.
    pub(super) fn trends(&self) -> impl Iterator<Item = (CheckId, FindingTrend)> {
        let findings = self.findings.iter();
        findings.filter_map(|(check, tally)| Some((CheckId::named(check)?, tally.trend())))
    }

    /// Returns whether the baseline has no finding, in enough runs to rank it.
    pub(super) fn has_clean_baseline(&self) -> bool {
        self.runs >= DECIDING_SEEDS && self.findings.values().all(|tally| tally.before == 0)
    }

    fn grow_to(&mut self, groups: usize) {
        if self.groups.len() < groups {
            self.groups.resize(groups, GroupHarmTally::default());
        }
    }

    /// Returns the row for `results`, which are those of the same runs of `plan` under `version`.
    pub fn report(
        &self,
        label: &str,
        version: &Behaviour,
        plan: Option<&Plan>,
        results: &VersionResults,
        is_baseline: bool,
    ) -> HarmRow {
        let runs = results.verdicts.total();
        let is_complete = self.runs == runs;

        let groups = results.groups.iter().enumerate().map(|(index, group)| {
            let tally = if is_complete {
                self.groups.get(index)
            } else {
                None
            };
            group_harm(group, tally)
        });
        let growths = self.figures.growths();
        let changes = self.findings.iter();
        let changes = changes.map(|(check, tally)| tally.report(check, &growths));

        let hand_overs = results.figures.get(Metric::HandOver.name());
        let had_hand_over = hand_overs.is_some_and(|hand_overs| hand_overs.max > 0);
        let is_exposed = |(index, group): (usize, &ClientGroupReport)| {
            group.reads.latency.count > 0 && answers_reads_when_demoted(version, plan, index)
        };
        let at_risk = results.figures.get(Metric::WritesAtRisk.name());
        let at_risk = at_risk.map(|writes| (writes.mean * runs as f64).round() as u64);

        HarmRow {
            writes_at_risk: at_risk.filter(|writes| *writes > 0),
            label: label.to_owned(),
            runs,
            flagged: results.verdicts.flagged,
            inconclusive: results.verdicts.inconclusive,
            groups: groups.collect(),
            allows_stale_reads: had_hand_over && results.groups.iter().enumerate().any(is_exposed),
            against_first: (is_complete && !is_baseline).then(|| changes.collect()),
            standing: None,
        }
    }
}

/// Returns whether a run has a finding of `check`, or `None` if it could not have shown one.
fn has_finding(check: CheckId, (report, metrics): &(RunReport, RunMetrics)) -> Option<bool> {
    if report.found().any(|name| name == check.name()) {
        Some(true)
    } else if metrics.harm.ruled_out.contains(&check) {
        Some(false)
    } else {
        None
    }
}

/// Returns whether the old primary answers the reads of a client group during a hand-over, in which
/// the target may already accept writes. A group whose policy is unknown counts as capable.
fn answers_reads_when_demoted(version: &Behaviour, plan: Option<&Plan>, group: usize) -> bool {
    let group = plan.and_then(|plan| plan.modelled_groups().get(group));
    let case = RuleCase {
        moment: RuleMoment::HandOver,
        access: RuleAccess::Reads,
        clients: if version.capa && group.is_none_or(|group| group.policy.capa) {
            RuleClients::Capable
        } else {
            RuleClients::Plain
        },
    };
    let stated = plan.and_then(|plan| plan.stated_rule()?.response(case));
    let response = stated.or(version.hand_over_rule().response(case));
    response.is_some_and(|response| response.action == RuleAction::Serve)
}

fn group_harm(group: &ClientGroupReport, tally: Option<&GroupHarmTally>) -> GroupHarm {
    // A blocking pop has no latency, but it can have an outage.
    let wait = |service: &LatencyAndOutageReport| {
        let is_measured = service.latency.count > 0 || service.longest_outage_ns > 0;
        is_measured.then_some(service.longest_outage_ns)
    };
    GroupHarm {
        group: group.group.clone(),
        bounced_clients: tally.and_then(|tally| tally.bounced_clients.known()),
        errors: group.errors.clone(),
        unfinished_commands: group.commands.unfinished,
        read_wait_ns: wait(&group.reads),
        write_wait_ns: wait(&group.writes),
        endless: tally.map(|tally| tally.endless.clone()).unwrap_or_default(),
        lost_writes: tally.and_then(|tally| tally.lost_writes.known()),
        stale_reads: tally.and_then(|tally| tally.stale_reads.known()),
    }
}

impl PartlyKnownSum {
    fn add(&mut self, count: Option<u64>) {
        match count {
            Some(count) => self.sum += count,
            None => self.unknown_runs += 1,
        }
    }

    /// Returns the sum, unless it is a zero that some run could not establish.
    fn known(self) -> Option<u64> {
        (self.sum > 0 || self.unknown_runs == 0).then_some(self.sum)
    }
}

impl PairedFindingTally {
    /// Adds a seed. Each argument is a result of [`has_finding`].
    fn add(&mut self, before: Option<bool>, after: Option<bool>) {
        self.before += u64::from(before == Some(true));
        self.after += u64::from(after == Some(true));
        match (before, after) {
            (Some(true), Some(false)) => self.gone += 1,
            (Some(false), Some(true)) => self.new += 1,
            (None, _) | (_, None) => self.not_judged += 1,
            (Some(true), Some(true)) | (Some(false), Some(false)) => {}
        }
    }

    fn verdicts(&self) -> PairedVerdicts {
        PairedVerdicts {
            gone: self.gone,
            new: self.new,
        }
    }

    /// A finding is gone only if every seed that had it was judged again. A change that makes the
    /// failover fail must not look like a fix.
    fn trend(&self) -> FindingTrend {
        let is_significant = self.verdicts().is_significant();
        let is_all_gone = self.after == 0 && self.not_judged == 0;
        let is_all_new = self.before == 0 && self.not_judged == 0;

        match (is_significant, is_all_gone, is_all_new) {
            (true, true, _) => FindingTrend::Gone,
            (true, _, true) => FindingTrend::New,
            (true, ..) if self.gone > self.new => FindingTrend::Rarer,
            (true, ..) => FindingTrend::MoreFrequent,
            (false, true, _) => FindingTrend::PerhapsGone,
            (false, _, true) => FindingTrend::PerhapsNew,
            (false, ..) if self.before > 0 && self.after > 0 => FindingTrend::Remains,
            (false, ..) => FindingTrend::NotJudged,
        }
    }

    fn report(&self, check: &str, growths: &[HarmChange]) -> FindingChange {
        let trend = self.trend();
        let is_gain = trend <= FindingTrend::PerhapsGone;
        let replaced_by = match CheckId::named(check) {
            Some(check) if is_gain => replacement(growths, check.description().harm),
            Some(_) | None => None,
        };

        FindingChange {
            check: check.to_owned(),
            before: self.before,
            after: self.after,
            gone: self.gone,
            new: self.new,
            not_judged: self.not_judged,
            p_value: self.verdicts().p_value(),
            trend: replaced_by.map_or(trend, |_| FindingTrend::Replaced),
            replaced_by,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_trend_needs_enough_seeds_that_were_judged_twice() {
        const GONE: (Option<bool>, Option<bool>) = (Some(true), Some(false));
        const NEW: (Option<bool>, Option<bool>) = (Some(false), Some(true));
        const BOTH: (Option<bool>, Option<bool>) = (Some(true), Some(true));
        const UNJUDGED: (Option<bool>, Option<bool>) = (Some(true), None);

        for (seeds, expected) in [
            (vec![(6, GONE)], FindingTrend::Gone),
            (vec![(5, GONE)], FindingTrend::PerhapsGone),
            (vec![(6, GONE), (1, BOTH)], FindingTrend::Rarer),
            (vec![(6, GONE), (1, UNJUDGED)], FindingTrend::Rarer),
            (vec![(40, UNJUDGED)], FindingTrend::NotJudged),
            (vec![(4, GONE), (3, NEW)], FindingTrend::Remains),
            (vec![(9, BOTH)], FindingTrend::Remains),
            (vec![(1, NEW)], FindingTrend::PerhapsNew),
            (vec![(6, NEW), (1, BOTH)], FindingTrend::MoreFrequent),
            (vec![(6, NEW)], FindingTrend::New),
        ] {
            let mut tally = PairedFindingTally::default();
            for &(count, (before, after)) in &seeds {
                for _ in 0..count {
                    tally.add(before, after);
                }
            }
            assert_eq!(tally.trend(), expected, "{seeds:?}");
        }
    }

    #[test]
    fn one_unjudged_run_makes_a_zero_unknown() {
        let mut sum = PartlyKnownSum::default();
        sum.add(Some(0));
        assert_eq!(sum.known(), Some(0));
        sum.add(None);
        assert_eq!(sum.known(), None);
        sum.add(Some(3));
        assert_eq!(sum.known(), Some(3));
    }
}
