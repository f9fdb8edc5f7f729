//! The harm that a search is to end, and its comparison in runs that are paired by their seed.

use rebound_engine::Duration;
use rebound_sim::results::{CheckId, JudgedExtent, ReadOrWrite, RunReport};
use rebound_trial::figures::{FailoverFigures, OutageLength};

use super::reruns::Rerun;
use crate::advice::change::{CandidateChange, ChangeBasis};
use crate::advice::rule::{
    ChangeAssessment, ChangeEffect, ChangedFigures, HarmAmounts, OUTAGE_NOISE,
};
use crate::paired::{EvidenceGap, PairedVerdicts, evidence_gaps};

/// A quantity that a change should lower.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum HarmMeasure {
    LostWrites,
    DuplicateWrites,
    /// The longest outage of any client.
    Outage,
    FailedCommands,
    /// The redirects of each command after its first.
    Redirects,
    Findings(CheckId),
}

impl HarmMeasure {
    /// Returns the measure of a check's findings. One finding can stand for any number of errors, or
    /// for an outage of any length.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "the findings of any other check are counted"
    )]
    pub fn of(check: CheckId) -> HarmMeasure {
        match check {
            CheckId::LostWrite => Self::LostWrites,
            CheckId::DuplicateWrite => Self::DuplicateWrites,
            CheckId::NoPrimary | CheckId::StuckClient => Self::Outage,
            CheckId::ErrorSurfaced => Self::FailedCommands,
            CheckId::Bounce => Self::Redirects,
            _ => Self::Findings(check),
        }
    }

    pub fn amount(self, report: &RunReport) -> u64 {
        match self {
            Self::LostWrites => report.writes.lost,
            Self::DuplicateWrites => report.writes.duplicated,
            Self::Outage => {
                let outages = ReadOrWrite::ALL.map(|kind| longest_outage_ns(report, kind));
                outages.into_iter().max().unwrap_or(0)
            }
            Self::FailedCommands => report.commands.failed,
            Self::Redirects => {
                let redirected: u64 = report.hops.histogram.iter().skip(1).sum();
                report.hops.total.saturating_sub(redirected)
            }
            Self::Findings(check) => count_findings(report, check),
        }
    }
}

pub(super) fn count_findings(report: &RunReport, check: CheckId) -> u64 {
    let total = report.findings_total.get(check.name());
    total.copied().unwrap_or(0)
}

pub(super) fn longest_outage_ns(report: &RunReport, kind: ReadOrWrite) -> u64 {
    let outages = report.groups.iter().map(|group| match kind {
        ReadOrWrite::Read => group.reads.longest_outage_ns,
        ReadOrWrite::Write => group.writes.longest_outage_ns,
    });
    outages.max().unwrap_or(0)
}

/// Returns the longest time for which one of the reported commands was bounced.
pub(super) fn longest_bounce(report: &RunReport) -> Duration {
    let lengths = report.findings.iter().filter_map(|finding| {
        let (first, last) = finding.chain.first().zip(finding.chain.last())?;
        Some(last.at_ns - first.at_ns)
    });
    Duration(lengths.max().unwrap_or(0))
}

/// The harm that one search is to end.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) struct TargetHarm {
    pub measure: HarmMeasure,
    /// The check without whose findings a run is harmless, whatever the measure says.
    pub check: Option<CheckId>,
    /// The amount up to which a run is harmless.
    pub tolerated: u64,
}

impl TargetHarm {
    /// Returns the harm of all findings of a check. A change that only gives them another cause has
    /// not ended it.
    pub fn of_check(check: CheckId) -> TargetHarm {
        TargetHarm {
            measure: HarmMeasure::of(check),
            check: Some(check),
            tolerated: 0,
        }
    }

    /// Returns the harm of any amount of `measure`, whether or not a check flags it.
    pub const fn of_measure(measure: HarmMeasure) -> TargetHarm {
        TargetHarm {
            measure,
            check: None,
            tolerated: 0,
        }
    }

    pub fn amount(self, report: &RunReport) -> u64 {
        let amount = self.measure.amount(report);
        match self.check {
            Some(check) if count_findings(report, check) == 0 => 0,
            Some(_) => amount.max(1),
            None if amount <= self.tolerated => 0,
            None => amount,
        }
    }

    /// Returns whether the phases of an outage can explain it. A bounce and a loss have causes of
    /// their own.
    pub fn follows_outages(self) -> bool {
        !matches!(
            self.measure,
            HarmMeasure::Redirects | HarmMeasure::LostWrites
        )
    }

    fn noise(self) -> u64 {
        if self.measure == HarmMeasure::Outage {
            OUTAGE_NOISE.0
        } else {
            0
        }
    }
}

/// The runs of one seed without and with a change.
#[derive(Clone)]
pub(crate) struct RunPair {
    pub before: Rerun,
    pub after: Rerun,
}

impl RunPair {
    /// Returns the reason why less harm in the changed run proves nothing: a run does less harm if it
    /// is cut short, has no failover, or serves few commands.
    pub fn why_incomparable(&self, harm: TargetHarm) -> Option<String> {
        let before = &self.before.report;
        let after = &self.after.report;

        // A comparison needs conclusive runs, since it claims that a finding is absent. A fix claims
        // only a gain, so a gap that both runs have, such as a step that always fails, does no harm.
        let old_gaps = evidence_gaps(before);
        let mut gaps = evidence_gaps(after).into_iter();

        if let Some(stop) = &after.stopped {
            Some(format!("the run exceeded {}", stop.setting))
        } else if let Some(gap) = gaps.find(|gap| !old_gaps.contains(gap)) {
            Some(match gap {
                EvidenceGap::FailedStep(action) => format!("\"{action}\" did not take effect"),
                EvidenceGap::Finding(check) => format!("the run has a {} finding", check.name()),
            })
        } else if self.before.has_promotion && !self.after.has_promotion {
            Some("no replica was promoted".to_owned())
        } else if kept_commands(after) < kept_commands(before) / 4 {
            Some("most commands were not served".to_owned())
        } else if harm.measure != HarmMeasure::LostWrites && self.only_adds_errors() {
            // To refuse writes is a way to keep them safe, but ends no other harm.
            Some("commands failed instead, and no more were served".to_owned())
        } else {
            None
        }
    }

    /// Returns whether a further twentieth of the commands fails, without a tenth more being served.
    fn only_adds_errors(&self) -> bool {
        let before = &self.before.report.commands;
        let after = &self.after.report.commands;

        let added = after
            .failed
            .saturating_sub(before.failed + before.unfinished);
        added > before.issued / 20 && after.served <= before.served + before.served / 10
    }

    /// Returns whether the change adds an outage that never ends, or fails a further twentieth of the
    /// commands. It compares shares, because a limit on events can stop the runs at different times.
    pub fn denies_service(&self) -> bool {
        let failed_percent = |run: &Rerun| {
            let commands = &run.report.commands;
            100 * commands.failed / commands.issued.max(1)
        };
        let adds_errors = failed_percent(&self.after) > failed_percent(&self.before) + 5;
        let adds_outage = !(self.after.endless_outages).is_subset(&self.before.endless_outages);
        adds_errors || adds_outage
    }

    fn amounts(&self, harm: TargetHarm) -> HarmAmounts {
        let before = harm.amount(&self.before.report);
        let mut after = harm.amount(&self.after.report);
        if self.why_incomparable(harm).is_some() {
            after = after.max(before);
        }

        HarmAmounts {
            before,
            after,
            noise: harm.noise(),
        }
    }
}

/// Returns the commands that were served, apart from writes that were then lost.
fn kept_commands(report: &RunReport) -> u64 {
    report.commands.served.saturating_sub(report.writes.lost)
}

/// The runs of some seeds without and with a change.
#[derive(Clone, Default)]
pub(crate) struct PairedRuns(pub Vec<RunPair>);

impl PairedRuns {
    /// Returns the sums of a figure, without and with the change.
    pub fn totals(&self, figure: impl Fn(&Rerun) -> u64) -> [u64; 2] {
        let before = self.0.iter().map(|pair| figure(&pair.before));
        let after = self.0.iter().map(|pair| figure(&pair.after));
        [before.sum(), after.sum()]
    }

    /// Returns the highest values of a figure, without and with the change.
    pub fn maxima(&self, figure: impl Fn(&Rerun) -> u64) -> [u64; 2] {
        let before = self.0.iter().map(|pair| figure(&pair.before));
        let after = self.0.iter().map(|pair| figure(&pair.after));
        [before.max().unwrap_or(0), after.max().unwrap_or(0)]
    }

    /// Counts the seeds in which the harm has clearly fallen, and those in which it has clearly risen.
    fn verdicts(&self, harm: TargetHarm) -> PairedVerdicts {
        let mut verdicts = PairedVerdicts::default();
        for pair in &self.0 {
            let forward = pair.amounts(harm);
            let backward = HarmAmounts {
                before: forward.after,
                after: forward.before,
                ..forward
            };
            verdicts.gone += u64::from(forward.effect() >= ChangeEffect::Partial);
            verdicts.new += u64::from(backward.effect() >= ChangeEffect::Partial);
        }
        verdicts
    }

    /// Returns whether a shift of the timing alone would rarely improve so many more seeds than it
    /// worsens.
    pub fn shows_gain(&self, harm: TargetHarm) -> bool {
        self.verdicts(harm).is_significant_gain()
    }

    /// Returns whether an outage that never ends is new, or occurs in over twice as many seeds. A
    /// shift of the timing only moves it to other seeds.
    fn stops_service(&self) -> bool {
        let mut unserved = self.0.iter().flat_map(|pair| &pair.after.endless_outages);
        unserved.any(|commands| {
            let [before, after] = self.totals(|run| run.endless_outages.contains(commands).into());
            after > 2 * before
        })
    }

    /// Applies the rule to the totals of the runs.
    pub fn assess(&self, harm: TargetHarm, change: &CandidateChange) -> ChangeAssessment {
        let mut amounts = HarmAmounts::default();
        for pair in &self.0 {
            let of_pair = pair.amounts(harm);
            amounts.before += of_pair.before;
            amounts.after += of_pair.after;
            // Each outage has its own noise.
            amounts.noise += of_pair.noise.min(of_pair.before);
        }

        let figures = ChangedFigures {
            before: figures(self.0.iter().map(|pair| &*pair.before.report)),
            after: figures(self.0.iter().map(|pair| &*pair.after.report)),
            enables_failover: change.enables_failover,
        };
        let mut assessment = figures.assess(amounts);

        // The figures have only the longest outage, which hides one of other clients or commands.
        if self.stops_service() {
            assessment.effect = assessment.effect.min(ChangeEffect::StopsService);
        }

        // The totals tolerate the noise of one run. Many seeds can show a smaller loss.
        let of_losses = self.verdicts(TargetHarm::of_check(CheckId::LostWrite));
        let loses_more = of_losses.reversed().is_significant_gain();
        if loses_more && !figures.is_price_of_failover() {
            assessment.effect = ChangeEffect::LosesMore;
        }
        assessment
    }

    /// Assesses a change on these runs, which had no part in choosing it, and on the `screened` ones.
    /// Only the former can rule out luck.
    pub fn confirm(
        &self,
        screened: &PairedRuns,
        harm: TargetHarm,
        change: &CandidateChange,
    ) -> ChangeAssessment {
        let all = PairedRuns([&self.0[..], &screened.0].concat());
        let mut assessment = all.assess(harm, change);
        if !assessment.is_accepted() {
            return assessment;
        }
        if self.shows_gain(harm) {
            // The screened runs can speak against a change, but their gain may be luck.
            let of_fresh = self.assess(harm, change);
            return std::cmp::min_by_key(assessment, of_fresh, |found| found.effect);
        }

        // A rare harm cannot pass the test. The diagnosis then vouches for the change, as long as no
        // seed contradicts it.
        if change.basis == ChangeBasis::Guess || self.verdicts(harm).new > 0 {
            return ChangeAssessment::NO_GAIN;
        }
        assessment.may_be_luck = true;
        assessment
    }
}

/// Returns the sums of the counts of some runs, and their longest outages.
fn figures<'r>(reports: impl Iterator<Item = &'r RunReport> + Clone) -> FailoverFigures {
    let sum = |measure: HarmMeasure| reports.clone().map(|run| measure.amount(run)).sum();
    let longest = |kind| {
        let outages = reports.clone().map(|run| longest_outage_ns(run, kind));
        OutageLength::Ns(outages.max().unwrap_or(0))
    };
    let lost_writes = reports
        .clone()
        .map(|run| JudgedExtent::of_run(CheckId::LostWrite, run).known(run.writes.lost));
    let unfinished: u64 = reports.clone().map(|run| run.commands.unfinished).sum();

    FailoverFigures {
        lost_writes: lost_writes.sum(),
        duplicates: Some(sum(HarmMeasure::DuplicateWrites)),
        failed_calls: Some(sum(HarmMeasure::FailedCommands) + unfinished),
        write_outage: Some(longest(ReadOrWrite::Write)),
        read_outage: Some(longest(ReadOrWrite::Read)),
        ..FailoverFigures::default()
    }
}
