//! The comparison of runs without and with a change, paired by their seed.

use rebound_sim::results::{
    CheckId, ClientGroupHarm, Harm, JudgedExtent, Margin, ReadOrWrite, RunHarm, RunReport,
};
use rebound_sim::valkey::Behaviour;
use rebound_trial::figures::{FailoverFigures, OutageLength};

use super::harm::TargetHarm;
use super::reruns::Rerun;
use crate::change::{Change, ChangeBasis};
use crate::rule::{ChangeAssessment, ChangeEffect, ChangedFigures, HarmAmounts};
use rebound_trial::chance::PairedVerdicts;
use rebound_trial::paired::{EvidenceGap, added_gap, evidence_gaps};

const LOSS: TargetHarm = TargetHarm::of(Harm::LostData);

/// The runs of one seed without and with a change.
#[derive(Clone)]
pub struct RunPair {
    pub before: Rerun,
    pub after: Rerun,
}

impl RunPair {
    /// Returns the reason why less harm in the changed run proves nothing: a run does less harm if it
    /// is cut short, has no failover, or serves few commands.
    pub(crate) fn why_incomparable(&self, harm: TargetHarm) -> Option<String> {
        let before = &self.before.report;
        let after = &self.after.report;

        if let Some(stop) = &after.stopped {
            Some(format!("its run exceeds {}", stop.setting))
        } else if let Some(gap) = added_gap(&evidence_gaps(before), &evidence_gaps(after)) {
            Some(match gap {
                EvidenceGap::FailedStep(action) => {
                    format!("the step \"{action}\" then does not take effect")
                }
                EvidenceGap::Finding(check) => format!("its run has a {} finding", check.name()),
            })
        } else if self.before.has_promotion && !self.after.has_promotion && !self.is_upgrade() {
            Some("it prevents the failover".to_owned())
        } else if self.after.kept_commands() < self.before.kept_commands() / 4 {
            Some("it leaves most commands unserved".to_owned())
        } else if !harm.is(Harm::LostData) && self.only_adds_errors() {
            // To refuse writes is a way to keep them safe, but ends no other harm.
            Some("it turns waits into errors".to_owned())
        } else if harm.is(Harm::LongOutage)
            && self.after.harm.unrecovered_clients > self.before.harm.unrecovered_clients
        {
            Some("fewer clients then recover".to_owned())
        } else {
            None
        }
    }

    /// Returns whether the runs are of different releases. A later one can rightly omit a failover, in
    /// which the earlier one has replaced a healthy primary.
    fn is_upgrade(&self) -> bool {
        let release = |run: &Rerun| Some(Behaviour::named(&run.report.version)?.release);
        release(&self.before) != release(&self.after)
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
    pub(crate) fn denies_service(&self) -> bool {
        let failed_percent = |run: &Rerun| {
            let commands = &run.report.commands;
            100 * commands.failed / commands.issued.max(1)
        };
        let adds_errors = failed_percent(&self.after) > failed_percent(&self.before) + 5;
        adds_errors || PairedRuns(vec![self.clone()]).stops_service()
    }

    fn amounts(&self, harm: TargetHarm) -> HarmAmounts {
        let mut amounts = harm.amounts(self.before.figure(harm), self.after.figure(harm));
        if self.why_incomparable(harm).is_some() {
            amounts.after = amounts.after.max(amounts.before);
        }
        amounts
    }
}

/// A count that a change has raised notably.
pub(super) struct GrownCount {
    /// The harm that it is a part of.
    harm: Harm,
    pub name: &'static str,
    /// Its sums without and with the change.
    pub totals: [u64; 2],
}

/// The runs of some seeds without and with a change.
#[derive(Clone, Default)]
pub struct PairedRuns(pub Vec<RunPair>);

impl PairedRuns {
    /// Returns the sums of a figure, without and with the change.
    pub fn totals(&self, figure: impl Fn(&Rerun) -> u64) -> [u64; 2] {
        let before = self.0.iter().map(|pair| figure(&pair.before));
        let after = self.0.iter().map(|pair| figure(&pair.after));
        [before.sum(), after.sum()]
    }

    /// Returns the highest values of a figure, without and with the change.
    pub(crate) fn maxima(&self, figure: impl Fn(&Rerun) -> u64) -> [u64; 2] {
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
    pub(crate) fn shows_gain(&self, harm: TargetHarm) -> bool {
        self.verdicts(harm).is_fall()
    }

    /// Returns whether the reads or the writes of some group never recover in more seeds than
    /// before. A server that refuses every write loses none, so no saved write excuses that.
    fn stops_service(&self) -> bool {
        let Some(first) = self.0.first() else {
            return false;
        };

        let failures: [fn(&ClientGroupHarm) -> bool; 3] = [
            |group| group.is_unrecovered[ReadOrWrite::Read as usize],
            |group| group.is_unrecovered[ReadOrWrite::Write as usize],
            |group| !group.has_recovered(),
        ];
        (0..first.after.harm.groups.len()).any(|index| {
            failures.into_iter().any(|fails| {
                let [before, after] =
                    self.totals(|run| run.harm.groups.get(index).is_some_and(fails).into());
                after > before
            })
        })
    }

    fn amounts(&self, harm: TargetHarm) -> HarmAmounts {
        let mut amounts = HarmAmounts::default();
        for pair in &self.0 {
            let of_pair = pair.amounts(harm);
            amounts.before += of_pair.before;
            amounts.after += of_pair.after;
            // Each outage has its own noise.
            amounts.noise += of_pair.noise.min(of_pair.before);
        }
        amounts
    }

    /// Returns whether the clients gain something that no check has to see. A client that waits
    /// issues fewer commands, so only a fall of most errors shows more than that.
    fn has_tangible_gain(&self) -> bool {
        let effect = |harm| self.amounts(harm).effect();
        let [outage_before, outage_after] = self.maxima(|run| run.harm.outage_ns);
        let shortens_outage = effect(TargetHarm::ANY_OUTAGE) >= ChangeEffect::Partial
            && Margin::NOTABLE_WAIT.is_worse(outage_before, outage_after);

        let [served_before, served_after] = self.totals(|run| run.report.commands.served);
        let ends_errors = effect(TargetHarm::of(Harm::FailedCommands)) >= ChangeEffect::Most
            && !Margin::TOTAL_OF_SEEDS.is_worse(served_before, served_after)
            && self.totals(|run| run.harm.unrecovered_clients)[1] == 0;

        effect(LOSS) >= ChangeEffect::Partial
            || effect(TargetHarm::of(Harm::NoRecovery)) >= ChangeEffect::Partial
            || shortens_outage
            || ends_errors
    }

    /// Returns the counts that a report names as the price of a change. Any further lost write is one.
    pub(super) fn grown_counts(&self) -> Vec<GrownCount> {
        type Count = fn(&Rerun) -> u64;
        let counts: [(Harm, &str, Count); 5] = [
            (Harm::LostData, "the writes lost or at risk", |run| {
                run.figure(LOSS)
            }),
            (Harm::WrongData, "repeated writes", |run| {
                run.report.writes.duplicated
            }),
            (Harm::WrongData, "stale reads", |run| run.stale_reads),
            (Harm::FailedCommands, "failed commands", |run| {
                run.report.commands.failed
            }),
            (Harm::NoRecovery, "unfinished commands", |run| {
                run.report.commands.unfinished
            }),
        ];

        let mut grown = Vec::new();
        for (harm, name, figure) in counts {
            let margin = if harm == Harm::LostData {
                Margin::ANY
            } else {
                Margin::TOTAL_OF_SEEDS
            };
            let totals @ [before, after] = self.totals(figure);
            if margin.is_worse(after, before) {
                grown.push(GrownCount { harm, name, totals });
            }
        }
        grown
    }

    pub(super) fn adds_errors(&self) -> bool {
        let mut grown = self.grown_counts().into_iter();
        grown.any(|count| count.harm == Harm::FailedCommands)
    }

    /// Returns whether a harm that is worse than `harm` grows by `margin`. A report would otherwise
    /// offer a change after which its own headline is worse.
    fn adds_worse_harm(&self, harm: TargetHarm, margin: Margin) -> bool {
        harm.worse_harms().into_iter().any(|worse| {
            let amounts = self.amounts(TargetHarm::of(worse));
            margin.is_worse(amounts.after, amounts.before)
        })
    }

    /// Applies the rule to the totals of the runs.
    pub(crate) fn assess(&self, harm: TargetHarm, changes: &[Change]) -> ChangeAssessment {
        let figures = ChangedFigures {
            before: &figures(self.0.iter().map(|pair| &pair.before)),
            after: &figures(self.0.iter().map(|pair| &pair.after)),
            // Writes that a missing failover strands on a dead node count as at risk already.
            enables_failover: false,
        };
        let mut assessment = figures.assess(self.amounts(harm));
        assessment.adds_worse_harm = self.adds_worse_harm(harm, Margin::COUNT_OF_CHANGE);

        // Without redirects, or with less load, a check is silent although nothing is better.
        if changes.iter().any(|change| change.hides_harm) && !self.has_tangible_gain() {
            assessment.effect = assessment.effect.min(ChangeEffect::NoGain);
        }

        // The figures have only the longest outage, which hides one of other clients or commands.
        if self.stops_service() {
            assessment.effect = assessment.effect.min(ChangeEffect::StopsService);
        }
        assessment
    }

    /// Assesses a change on these runs, which had no part in choosing it, and on the `screened` ones.
    /// Only the former can rule out luck.
    pub fn confirm(
        &self,
        screened: &PairedRuns,
        harm: TargetHarm,
        changes: &[Change],
    ) -> ChangeAssessment {
        let all = PairedRuns([&self.0[..], &screened.0].concat());
        let mut assessment = all.assess(harm, changes);

        // A screening tolerates the noise of one run. Many seeds can show a smaller growth.
        let is_worse = |count: &GrownCount| harm.worse_harms().contains(&count.harm);
        assessment.adds_worse_harm |= all.adds_worse_harm(harm, Margin::TOTAL_OF_SEEDS)
            || all.grown_counts().iter().any(is_worse);

        let [loss_before, loss_after] = all.totals(|run| run.figure(LOSS));
        if Margin::TOTAL_OF_SEEDS.is_worse(loss_after, loss_before) {
            assessment.effect = ChangeEffect::LosesMore;
        }
        if !assessment.is_accepted() {
            return assessment;
        }

        if self.shows_gain(harm) {
            // The screened runs can speak against a change, but their gain may be luck.
            let mut of_fresh = self.assess(harm, changes);
            of_fresh.adds_worse_harm |= assessment.adds_worse_harm;
            return std::cmp::min_by_key(assessment, of_fresh, |found| found.effect);
        }

        // A rare harm cannot pass the test. The diagnosis then vouches for the change, as long as no
        // seed contradicts it.
        let verdicts = self.verdicts(harm);
        let harmed = self.0.iter().filter(|pair| pair.before.has(harm));
        let is_contradicted = verdicts.new > 0 || verdicts.gone < harmed.count() as u64;
        let is_guess = changes
            .iter()
            .any(|change| change.basis == ChangeBasis::Guess);
        if is_guess || is_contradicted {
            return ChangeAssessment::NO_GAIN;
        }
        assessment.may_be_luck = true;
        assessment
    }
}

/// Returns the sums of the counts of some runs, and their longest outages.
fn figures<'r>(runs: impl Iterator<Item = &'r Rerun> + Clone) -> FailoverFigures {
    let reports = || runs.clone().map(|run| &*run.report);
    let sum = |count: fn(&RunReport) -> u64| reports().map(count).sum();
    let longest = |kind| {
        let outages = runs.clone().map(|run| run.harm.outage_ns_of(kind));
        OutageLength::Ns(outages.max().unwrap_or(0))
    };
    let losses = runs
        .clone()
        .map(|run| JudgedExtent::of_run(CheckId::LostWrite, &run.report).known(run.figure(LOSS)));

    FailoverFigures {
        harm: RunHarm {
            lost_writes: losses.sum(),
            ..RunHarm::default()
        },
        duplicates: Some(sum(|report| report.writes.duplicated)),
        failed_calls: Some(sum(|report| {
            report.commands.failed + report.commands.unfinished
        })),
        write_outage: Some(longest(ReadOrWrite::Write)),
        read_outage: Some(longest(ReadOrWrite::Read)),
        ..FailoverFigures::default()
    }
}
