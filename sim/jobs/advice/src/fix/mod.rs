//! The fix for a run's worst harm: a change that its symptoms call for, and that reruns confirm.
//!
//! This is the [search] on one scenario. `compare --suggest` uses the same
//! experiment for each of a scenario's harms, without a budget.

mod command;
mod diagnosis;
mod experiment;
mod harm;
mod pairs;
mod reruns;
#[cfg(test)]
mod tests;
mod words;

use rebound_diagnosis::report::ExplainedOutage;
use rebound_sim::results::{Finding, Harm, RunHarm, RunReport};

pub use experiment::{ChangeScreening, ScenarioExperiment};
pub use harm::TargetHarm;
pub use pairs::{PairedRuns, RunPair};
pub use reruns::{PlannedRun, Rerun, Reruns, RunExecutor};

use crate::change::ChangeSet;
use crate::remedy::Situation;
use crate::report::{FindingFix, FixReruns, FixStatus};
use crate::rule::{ChangeAssessment, ChangeEffect};
use crate::search;
use crate::symptom::HarmSymptoms;
use diagnosis::DiagnosedRun;

/// The [work](rebound_sim::scenario::Plan::work_of) of all reruns of one search, which takes about
/// two processor seconds.
pub const EVENT_BUDGET: u64 = 4_400_000;

/// The fewest runs that a search needs. Half of its budget is for the screening, which runs a seed
/// without and with a change.
const MIN_RUNS: u64 = 4;

const OVER_BUDGET: &str = "Its reruns would exceed their budget.";

/// A flagged run whose worst harm needs a fix.
pub struct FlaggedRun<'a> {
    /// The run, with the recording of any programs.
    pub case: PlannedRun,
    pub report: &'a RunReport,
    pub harm: &'a RunHarm,
    /// Its explained outages, the longest first.
    pub outages: &'a [ExplainedOutage],
}

/// A harm, with the finding that is behind it.
#[derive(Copy, Clone)]
struct FixTarget<'a> {
    harm: TargetHarm,
    finding: &'a Finding,
}

impl<'a> FlaggedRun<'a> {
    /// Returns the fix for the worst harm, if the run has a finding. The reruns have at most `budget`
    /// events.
    ///
    /// # Errors
    /// If a run fails.
    pub fn fix<X: RunExecutor>(
        &self,
        executor: &X,
        budget: u64,
    ) -> Result<Option<FindingFix>, X::Error> {
        let targets = self.targets();
        let Some((&worst, lesser)) = targets.split_first() else {
            return Ok(None);
        };

        if self.case.version.binaries().is_some() || self.case.plan.has_external_clients() {
            let reason = "Reruns of real processes take too long.";
            return Ok(Some(none_found(worst, reason.to_owned())));
        }
        if MIN_RUNS * self.case.plan.work_of(self.report.effective_events()) > budget {
            return Ok(Some(self.beyond_budget(worst)));
        }

        let mut reruns = Reruns::new(executor, self.case.clone());
        reruns.limit(budget, self.report, self.outages);
        let mut fix = self.search(worst, &mut reruns)?;
        if fix.offered_change().is_none() {
            fix.lesser_fix = self.search_lesser(lesser, &mut reruns)?.map(Box::new);
        }
        Ok(Some(fix))
    }

    /// Returns the harms of the run, the worst first.
    fn targets(&self) -> Vec<FixTarget<'a>> {
        let Some(main) = self.report.main_finding() else {
            return Vec::new();
        };
        let findings = self.report.worst_first();

        let mut targets: Vec<FixTarget<'a>> = Vec::new();
        for harm in TargetHarm::all_in(self.report, self.harm) {
            let reports_harm = |finding: &&Finding| harm.is_reported_by(finding.check);
            let own = findings.iter().copied().find(reports_harm);
            let finding = if targets.is_empty() {
                main
            } else {
                own.unwrap_or(main)
            };
            targets.push(FixTarget { harm, finding });
        }
        targets
    }

    fn search<X: RunExecutor>(
        &self,
        target: FixTarget<'_>,
        reruns: &mut Reruns<'_, X>,
    ) -> Result<FindingFix, X::Error> {
        let mut experiment = ScenarioExperiment::new(reruns, target.harm, vec![self.case.seed]);
        if let Some(found) = search::find(&mut experiment)?
            && let Some((changes, pairs)) = experiment.confirmation_of(&found.changes)
        {
            return Ok(self.measured(target, changes, pairs, found.assessment));
        }

        let mut fix = none_found(target, String::new());
        fix.rejected = words::rejection(&experiment.screened);
        if reruns.is_exhausted {
            fix.outcome = "The search ran out of budget.".to_owned();
            fix.command = command::to_search(&self.case);
        }
        Ok(fix)
    }

    /// Returns a change that removes most of a `lesser` harm, for a run whose worst harm has no fix.
    /// The result is a trade-off only if no lesser harm has a fix either.
    fn search_lesser<X: RunExecutor>(
        &self,
        lesser: &[FixTarget<'_>],
        reruns: &mut Reruns<'_, X>,
    ) -> Result<Option<FindingFix>, X::Error> {
        let mut trade_off = None;
        for &target in lesser {
            let mut experiment = ScenarioExperiment::new(reruns, target.harm, vec![self.case.seed]);
            if let Some(found) = search::find(&mut experiment)?
                && found.assessment.effect >= ChangeEffect::Most
                && !found.assessment.may_be_luck
                && let Some((changes, pairs)) = experiment.confirmation_of(&found.changes)
            {
                // While no client recovers, fewer errors or redirects are of no use to anybody.
                let is_symptom = target.harm.kind() >= Some(Harm::FailedCommands);
                if is_symptom && pairs.0.iter().all(|pair| pair.after.serves_nobody()) {
                    continue;
                }

                let mut fix = self.measured(target, changes, pairs, found.assessment);
                if found.assessment.is_offered() {
                    let harm = words::name(target.harm);
                    fix.caveat = Some(format!("This helps only against {harm}."));
                    return Ok(Some(fix));
                }
                trade_off.get_or_insert(fix);
            }
        }
        Ok(trade_off)
    }

    fn beyond_budget(&self, target: FixTarget<'_>) -> FindingFix {
        let mut fix = none_found(target, OVER_BUDGET.to_owned());

        let symptoms = self.symptoms(target.harm);
        let guesses = self.situation(&symptoms).candidates();
        if guesses
            .iter()
            .any(|guess| guess.is_simulated(&self.case.plan))
        {
            fix.command = command::to_search(&self.case);
        }
        fix
    }

    fn symptoms(&self, harm: TargetHarm) -> HarmSymptoms {
        let run = DiagnosedRun {
            plan: &self.case.plan,
            report: self.report,
            record: self.harm,
            outages: self.outages,
            harm,
        };
        run.symptoms()
    }

    fn situation<'s>(&'s self, symptoms: &'s HarmSymptoms) -> Situation<'s> {
        Situation {
            plan: &self.case.plan,
            version: self.case.version,
            symptoms,
        }
    }

    /// Returns the fix for `changes`, which have the `assessment` in these runs.
    fn measured(
        &self,
        target: FixTarget<'_>,
        changes: &ChangeSet,
        pairs: &PairedRuns,
        assessment: ChangeAssessment,
    ) -> FindingFix {
        let check = target.finding.check;
        let counts = FixReruns::of(pairs, target.harm, check);

        let status = if assessment.adds_worse_harm {
            FixStatus::TradeOff
        } else if assessment.may_be_luck {
            FixStatus::Unconfirmed
        } else {
            FixStatus::Confirmed
        };
        let is_partial = !assessment.adds_worse_harm && counts.harmed_after > Some(0);
        let caveat = is_partial.then(|| words::partial_gain(target.harm));

        let mut change = changes.describe(&self.case.plan);
        change.recommended = status == FixStatus::Confirmed;
        change.is_trade_off = status == FixStatus::TradeOff;

        // More seeds can settle what these could not.
        let seeds = if assessment.may_be_luck {
            counts.seeds * 10
        } else {
            counts.seeds
        };
        let outcome = words::outcome(
            &self.case.plan,
            pairs,
            target.harm,
            check,
            assessment.may_be_luck,
        );
        FindingFix {
            status,
            caveat,
            command: command::to_try(&self.case, &change, seeds),
            change: Some(change),
            reruns: Some(counts),
            ..none_found(target, outcome)
        }
    }
}

fn none_found(target: FixTarget<'_>, outcome: String) -> FindingFix {
    FindingFix {
        check: target.finding.check,
        cause: target.finding.cause.clone(),
        harm: target.harm.kind(),
        status: FixStatus::NoneFound,
        caveat: None,
        change: None,
        outcome,
        rejected: None,
        reruns: None,
        command: None,
        lesser_fix: None,
    }
}
