//! The result of each drill: a row of the table, and a part of the exit code.

use std::collections::BTreeMap;

use itertools::Itertools;
use rebound_batch::explain::caveats::run_caveats;
use rebound_batch::row_changes::FailureChange;
use rebound_batch::{Error, trials};
use rebound_import::defect::DefectKind;
use rebound_import::drill::START;
use rebound_sim::results::{Cause, CheckId, Owner, RunHarm, RunReport, Verdict};
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::facts::{TrialFacts, UnavoidableHarm};
use rebound_trial::figures::FailoverFigures;
use rebound_trial::growth::RowHarmChange;
use rebound_trial::judge::{
    AcceptedFailure, ReasonKind, RowJudgement, TrialJudgement, TrialReason, TrialResult,
    UnknownFigure, judge,
};
use rebound_trial::limits::{LimitEvidence, LimitKind};
use rebound_trial::measure::{MeasuredTrial, Trial};
use rebound_trial::whole_run::ProgramHabits;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::acceptance::Acceptance;
use crate::avoidance;
use crate::cause::{DrillCauses, lacks_failover};
use crate::evidence::DrillEvidence;
use crate::exceeded_limit::ExceededLimit;
use crate::sample::DrillSample;
use crate::settings::{RehearsalSettings, SECOND};

/// The result of one drill, with the fields that follow from its judgement.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "DrillOutcome")]
pub struct PrintedDrillOutcome<'a> {
    #[serde(flatten)]
    outcome: &'a DrillOutcome,
    /// The result. Null if the drill does not fit.
    result: Option<TrialResult>,
    /// The result with its checks and its harm.
    summary: String,
    /// The same with only its first check, and without the harm that has a column.
    short_summary: String,
    /// The record of the first run in `evidence`, as `rebound run` gives it, but without the lost
    /// writes of the probes. Null if it did not run.
    harm: Option<&'a RunHarm>,
}

impl<'a> From<&'a DrillOutcome> for PrintedDrillOutcome<'a> {
    fn from(outcome: &'a DrillOutcome) -> Self {
        PrintedDrillOutcome {
            outcome,
            result: outcome.result(),
            summary: outcome.summary(),
            short_summary: outcome.summarize(RowJudgement::short_summary),
            harm: outcome.evidence.first().and_then(|run| run.harm.as_ref()),
        }
    }
}

/// The result of one drill.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct DrillOutcome {
    /// The value of `--drill` that selects it.
    pub drill: String,
    /// The same, as a failover of the catalogue.
    pub failover: FailoverKind,
    /// The fault, in a sentence or two. Null if it did not run.
    pub description: Option<String>,
    /// The verdict of `rebound run` on its scenario. Null if the drill does not fit the deployment.
    verdict: Option<Verdict>,
    /// The reasons for its result. Null if the drill does not fit.
    #[serde(default)]
    pub judgement: Option<RowJudgement>,
    /// The reason why it did not run, or has no firm answer.
    pub reason: Option<String>,
    /// Null if it did not run.
    pub figures: Option<DrillFigures>,
    /// The causes of its harm.
    #[serde(default)]
    pub causes: DrillCauses,
    /// The harms that no setting prevents, and that fail it only by a limit.
    #[serde(default)]
    pub unavoidable: UnavoidableHarm,
    /// The runs, of which the other fields describe the worst.
    pub sample: DrillSample,
    /// The frequency of that worst case, and the choice of servers, as sentences.
    pub notes: Vec<String>,
    /// The runs that decide the row, the most important first.
    #[serde(default)]
    pub evidence: Vec<DrillEvidence>,
    /// Present if the drill passes, but fails with a common library.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub library_dependence: Option<LibraryDependence>,
    /// Present if it does clearly more harm at an end of a fact that is only assumed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worse_case: Option<WorseCase>,
    /// True if it has run, but no result of `--since` has whole figures to compare it with.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_baseline: bool,
    /// Its failures, compared with the results of `--since`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<FailureChange>,
    /// The clear changes in its harm since the latest of those results.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub harm_changes: Vec<RowHarmChange>,
}

/// The effect of a client library that no input names.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct LibraryDependence {
    /// A library with which the drill has another answer.
    pub library: String,
    /// That answer, in the words of `summary`.
    pub summary: String,
}

/// The effect of a drill on the application.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct DrillFigures {
    /// The nanoseconds from the drill's start until its longest outage ended. Null if it never did.
    recovery_ns: Option<u64>,
    /// The worst value of each figure in any run.
    pub measured: FailoverFigures,
    /// The checks that have findings.
    findings: Vec<String>,
    /// The same by the findings' owners. Those of `client` can concern a guessed library.
    owners: BTreeMap<String, Vec<String>>,
    /// False if the run stopped early or missed a step. The figures are then lower bounds.
    pub is_complete: bool,
    /// False if its scenario has unknowns.
    pub is_understood: bool,
    /// True if only those unknowns keep it from a firm answer, so that its figures are whole for the
    /// simulated deployment.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_firm_as_simulated: bool,
    /// False if the drill has unknowns, or did not finish.
    is_conclusive: bool,
    /// The limits that it exceeds, as options.
    #[schemars(with = "Vec<String>")]
    pub exceeds: Vec<ExceededLimit>,
}

impl DrillFigures {
    pub(crate) fn exceeds(&self, kind: LimitKind) -> bool {
        self.exceeds.iter().any(|limit| limit.kind == kind)
    }

    /// Returns the checks whose findings the clients own.
    pub fn client_findings(&self) -> &[String] {
        self.owners
            .get(Owner::Client.name())
            .map_or(&[], Vec::as_slice)
    }

    fn new(measured: &MeasuredTrial, judgement: &TrialJudgement) -> DrillFigures {
        // The first run is the drill itself. Any others repeat it with a longer fault.
        let run = &measured.runs[0];
        let figures = &measured.figures;

        let mut owners = BTreeMap::<String, Vec<String>>::new();
        let owned_checks = run
            .report
            .findings
            .iter()
            .filter(|finding| !finding.check.is_inconclusive())
            .map(|finding| (finding.owner().name(), finding.check.name()))
            .unique();
        for (owner, check) in owned_checks {
            owners.entry(owner.into()).or_default().push(check.into());
        }

        // Recovery is counted from the start of the drill to the end of the longest outage.
        let recovery_ns = figures.recovered.then(|| {
            let mut outages = measured.runs.iter().flat_map(|run| &run.outages);
            let longest = outages.find(|outage| outage.length_ns() == figures.harm.outage_ns);
            longest.map_or(0, |outage| outage.until_ns.saturating_sub(START * SECOND))
        });

        let mut exceeds = Vec::new();
        for reason in judgement.reasons(TrialResult::Failed) {
            if let TrialReason::Limit(unmet) = reason {
                exceeds.push(ExceededLimit {
                    kind: unmet.kind,
                    value: unmet.limit.clone(),
                });
            }
        }

        // That a deployment stays down for want of a failover is a firm answer.
        let stays_down = figures.outage().needs_repair();
        let is_conclusive =
            doubts(judgement).all(|doubt| stays_down && doubt.kind() == ReasonKind::NoFailover);

        let mut causes = run.report.causes.values();
        let is_understood = !causes.any(|causes| causes.contains_key(Cause::UnknownInput.name()));

        DrillFigures {
            recovery_ns,
            measured: figures.clone(),
            findings: run.report.found().map(str::to_owned).collect(),
            owners,
            is_complete: run.is_complete(),
            is_understood,
            is_firm_as_simulated: !is_understood
                && run.is_complete()
                && doubts(judgement).all(|doubt| follows_from_unknown(doubt, &run.report)),
            is_conclusive,
            exceeds,
        }
    }
}

/// Returns the reasons why a drill has no firm answer.
fn doubts(judgement: &TrialJudgement) -> impl Iterator<Item = &TrialReason> {
    judgement
        .remarks
        .iter()
        .filter(|remark| remark.result.verdict() == Verdict::Inconclusive)
        .map(|remark| &remark.reason)
}

/// Returns whether `doubt` is an unknown of the inputs, or the count of lost writes that only this
/// unknown withholds.
fn follows_from_unknown(doubt: &TrialReason, report: &RunReport) -> bool {
    let mut real = report.real_servers.iter();
    let has_counted_losses = !report.checks_off.contains(&CheckId::LostWrite)
        && !real.any(|real| real.not_judged.contains(&CheckId::LostWrite));

    let lacks_count = matches!(doubt, TrialReason::Unknown(UnknownFigure::LostWrites))
        || matches!(doubt, TrialReason::Limit(unmet) if unmet.evidence == LimitEvidence::UnknownCount);
    doubt.cause() == Cause::UnknownInput.name() || (lacks_count && has_counted_losses)
}

/// The result of a drill if an assumed fact is at an end of its plausible range.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct WorseCase {
    /// The harm that grows and its condition, such as "loss if servers return in 1s".
    pub condition: String,
    /// The options or inputs that state the facts.
    pub options: String,
    /// The worse value of each figure, from the drill as assumed and one run under a light load.
    pub figures: FailoverFigures,
    /// The reasons for the result of that run.
    pub(crate) judgement: RowJudgement,
    /// The result as assumed, as a sentence.
    pub(crate) as_assumed: String,
}

impl DrillOutcome {
    /// Returns the row of a drill without a run. It has no result if it does not fit.
    pub(crate) fn not_run(
        drill: FailoverKind,
        result: Option<TrialResult>,
        reason: &str,
    ) -> DrillOutcome {
        DrillOutcome {
            drill: drill.name().to_owned(),
            failover: drill,
            description: None,
            verdict: result.map(TrialResult::verdict),
            judgement: result.map(RowJudgement::without_run),
            reason: Some(reason.to_owned()),
            figures: None,
            causes: DrillCauses::default(),
            unavoidable: UnavoidableHarm::default(),
            sample: DrillSample::default(),
            notes: Vec::new(),
            evidence: Vec::new(),
            library_dependence: None,
            worse_case: None,
            lacks_baseline: false,
            changes: Vec::new(),
            harm_changes: Vec::new(),
        }
    }

    /// Runs a drill. Its row has the worst result, and the worst value of each figure.
    ///
    /// A position is one variant of the drill, such as which pod is the primary. `positions` pairs
    /// each value of `--position` with its trial.
    pub fn measure(
        drill: FailoverKind,
        positions: &[(usize, Trial)],
        settings: &RehearsalSettings,
    ) -> Result<DrillOutcome, Error> {
        if let Some(why) = positions.iter().find_map(|(_, trial)| trial.obstacle()) {
            return Ok(Self::not_run(drill, Some(TrialResult::Inconclusive), &why));
        }

        let mut all = Vec::new();
        let keep = |measured| all.push(measured);
        let sample = DrillSample::take(drill, positions, settings, trials::measure, keep)?;
        Ok(Self::of_sample(drill, sample, all, settings))
    }

    /// Returns the row with the figures of `sample`, and the causes that some of its trials show.
    pub(crate) fn of_sample(
        drill: FailoverKind,
        sample: DrillSample,
        explained: Vec<MeasuredTrial>,
        settings: &RehearsalSettings,
    ) -> DrillOutcome {
        let mut runs = Vec::new();
        for measured in explained {
            let unavoidable = avoidance::find(drill, &[&measured]);
            runs.push((
                Self::of_run(drill, &measured, unavoidable, settings),
                measured,
            ));
        }

        let trials = runs
            .iter()
            .map(|(row, run)| (&row.evidence[..], &run.figures));
        let evidence = DrillEvidence::decisive(&trials.collect_vec());
        let trials = runs.iter().map(|(_, run)| run).collect_vec();
        let causes = DrillCauses::find(drill, &trials);
        let unavoidable = avoidance::find(drill, &trials);

        // The worst run represents the drill. `rev` makes that the first among equals.
        let worst = runs.iter_mut().rev().max_by_key(|(row, run)| {
            (
                row.result(),
                run.figures.loss(),
                run.figures.outage().severity(),
            )
        });
        let ((_, worst), harm) = worst
            .zip(sample.worst())
            .expect("a drill that fits has a position");
        worst.figures = harm;
        let mut row = Self::of_run(drill, worst, unavoidable, settings);

        // The row is flagged, incomplete or inconclusive if any run is.
        for (other, _) in runs {
            if other.verdict == Some(Verdict::Flagged) {
                row.verdict = other.verdict;
            }
            if let Some((merged, judgement)) = row.judgement.as_mut().zip(other.judgement) {
                merged.add_failures_of(&judgement);
            }
            row.reason = row.reason.or(other.reason);
            if let Some(merged) = &mut row.figures
                && let Some(figures) = other.figures
            {
                merged.is_complete &= figures.is_complete;
                merged.is_conclusive &= figures.is_conclusive;
                merged.is_firm_as_simulated &= figures.is_firm_as_simulated;
                if figures.measured.harm.outage_ns == merged.measured.harm.outage_ns {
                    merged.recovery_ns = merged.recovery_ns.and(figures.recovery_ns);
                }
            }
        }

        row.notes = sample.describe();
        row.causes = causes;
        row.sample = sample;
        row.evidence = evidence;
        row
    }

    fn of_run(
        drill: FailoverKind,
        measured: &MeasuredTrial,
        unavoidable: UnavoidableHarm,
        settings: &RehearsalSettings,
    ) -> DrillOutcome {
        let inconclusive = |why: &str| Self::not_run(drill, Some(TrialResult::Inconclusive), why);
        let report = &measured.runs[0].report;
        let caveat = run_caveats(report).into_iter().next();
        // A drill begins at `START` seconds, once clients, replicas and Sentinels have connected.
        if report.stopped.is_some() && report.virtual_ns < START * SECOND {
            let row = inconclusive(&format!(
                "The drill never began. {}",
                caveat.unwrap_or_default()
            ));
            return DrillOutcome {
                verdict: Some(report.verdict),
                ..row
            };
        }

        let facts = TrialFacts {
            lacks_promotion: lacks_failover(drill, measured),
            failed_hand_over: measured.runs[0].describe_failed_hand_over(drill),
            unavoidable,
            ..measured.facts(ProgramHabits::default())
        };
        let judgement = judge(&facts, &settings.policy(drill));

        let description = measured.runs[0].plan.document.description.as_deref();
        DrillOutcome {
            description: description.map(Into::into),
            verdict: Some(report.verdict),
            judgement: Some(RowJudgement::from(&judgement)),
            reason: caveat.or(doubts(&judgement).next().map(TrialReason::why)),
            figures: Some(DrillFigures::new(measured, &judgement)),
            unavoidable,
            evidence: DrillEvidence::of_trial(measured, &judgement),
            ..Self::not_run(drill, None, "")
        }
    }

    /// Returns its result, unless the drill does not fit.
    pub fn result(&self) -> Option<TrialResult> {
        self.judgement.as_ref().map(RowJudgement::result)
    }

    /// Returns the kinds of its reasons that have this result.
    pub fn reasons(&self, result: TrialResult) -> impl Iterator<Item = ReasonKind> {
        self.judgement
            .iter()
            .flat_map(move |judgement| judgement.kinds(result))
    }

    /// Returns the result with its checks and its harm.
    pub fn summary(&self) -> String {
        self.summarize(RowJudgement::summary)
    }

    fn summarize(&self, describe: fn(&RowJudgement, &FailoverFigures) -> String) -> String {
        match (&self.judgement, self.harm()) {
            (Some(judgement), Some(harm)) => describe(judgement, harm),
            (Some(judgement), None) => judgement.result().word().to_owned(),
            (None, _) => "skipped".to_owned(),
        }
    }

    /// Accepts the failures that `values` cover. A defect covers the loss of old data that it causes.
    /// Any other failure of the row's worse case takes away its firm answer.
    pub fn accept(&mut self, values: &[Acceptance], cause_of_loss: Option<DefectKind>) {
        let loss = AcceptedFailure {
            failover: self.failover,
            check: Some(ReasonKind::OldDataLost),
            request: None,
        };
        let own = values.iter().filter_map(|value| match value {
            Acceptance::Failure(failure) if failure.failover == self.failover => Some(failure),
            Acceptance::Defect(defect) if Some(*defect) == cause_of_loss => Some(&loss),
            Acceptance::Failure(_) | Acceptance::Defect(_) => None,
        });
        let own = own.collect_vec();

        if let Some(mut case) = self.worse_case.clone() {
            case.judgement.accept(&own, true);
            if case.judgement.result() == TrialResult::Failed && !self.is_open() {
                self.doubt(&case.as_assumed);
            } else {
                self.notes.push(case.as_assumed);
            }
        }

        let has_firm_figures = !self.is_open();
        if let Some(judgement) = &mut self.judgement {
            judgement.accept(&own, has_firm_figures);
        }
    }

    /// Judges an outage again that no setting prevents, but a change of the clients does.
    pub(crate) fn find_outage_avoidable(&mut self, settings: &RehearsalSettings) {
        self.unavoidable.outage = false;
        let reason = TrialReason::NoRecovery {
            is_unavoidable: false,
        };
        let remarks = vec![settings.policy(self.failover).weigh(reason)];
        if let Some(judgement) = &mut self.judgement {
            judgement.add_failures_of(&RowJudgement::from(&TrialJudgement { remarks }));
        }
    }

    /// Takes away the row's firm answer. A failure stays one.
    pub(crate) fn doubt(&mut self, reason: &str) {
        self.reason = Some(reason.to_owned());
        if let Some(figures) = &mut self.figures {
            figures.is_conclusive = false;
            figures.is_firm_as_simulated = false;
        }

        if let Some(judgement) = &mut self.judgement {
            judgement.doubt();
        }
    }

    /// Notes that the row fails with another library. If that `is_decisive`, it has no firm answer.
    pub(crate) fn depend_on_library(&mut self, dependence: LibraryDependence, is_decisive: bool) {
        let LibraryDependence { library, summary } = &dependence;
        self.notes.push(format!(
            "If your library is {library}, the row is \"{summary}\"."
        ));
        self.library_dependence = Some(dependence);
        if !is_decisive {
            return;
        }

        if let Some(judgement) = &mut self.judgement {
            judgement.depend_on_library();
        }
        self.reason.get_or_insert_with(|| {
            "The result depends on the client library (--client).".to_owned()
        });
        if let Some(figures) = &mut self.figures {
            figures.is_conclusive = false;
            figures.is_firm_as_simulated = false;
        }
    }

    pub fn harm(&self) -> Option<&FailoverFigures> {
        self.figures.as_ref().map(|figures| &figures.measured)
    }

    /// Returns the harm that its row shows.
    pub fn worst_harm(&self) -> Option<&FailoverFigures> {
        let conditional = self.worse_case.as_ref().map(|case| &case.figures);
        conditional.or(self.harm())
    }

    /// Returns the harm of a drill that ran to its end, as a basis for advice.
    pub(crate) fn whole_harm(&self) -> Option<&FailoverFigures> {
        let figures = self.figures.as_ref()?;
        figures.is_complete.then_some(&figures.measured)
    }

    /// Returns whether the drill fits, but has no firm answer. That no replica takes over is one.
    pub fn is_open(&self) -> bool {
        match &self.figures {
            Some(figures) if self.causes.lacks_failover => !figures.is_understood,
            Some(figures) => !figures.is_conclusive,
            None => self.verdict.is_some(),
        }
    }
}

#[cfg(test)]
mod tests {
    use rebound_engine::Duration;
    use rebound_sim::scenario::parse;
    use rebound_trial::catalogue::FailoverIntent;
    use rebound_trial::figures::OutageLength;
    use rebound_trial::limits::HarmLimits;
    use serde_json::{Value, json};

    use super::*;

    /// Crashes a lone server for 10 s.
    fn crash(load_until: &str, budget: Value) -> (DrillOutcome, Verdict) {
        let scenario = json!({
            "name": "drill", "nodes": [{"name": "a"}], "config": {"persistence": "everything"}, "budget": budget,
            "clients": [{"name": "app-writer", "library": "ioredis", "workload": {"mix": {"set": 1}, "pace": {"closed": {"workers": 1, "think": "1s"}}}}],
            "timeline": [{"at": "20s", "do": {"crash": {"node": "a", "restart_after": "10s"}}}],
            "phases": {"faults_until": "31s", "load_until": load_until, "settle_within": "5s"},
        });
        let plan = parse(&scenario.to_string(), "drill").unwrap();
        let run = Trial {
            version: plan.version,
            plan: plan.into(),
            intent: FailoverIntent {
                needs_used_sentinel: false,
                moves_primary: false,
                is_custom: false,
                arbitrary_length: Some(Duration::secs(10)),
            },
        };
        let limits = HarmLimits {
            outage: Some(Duration::secs(60)),
            ..HarmLimits::default()
        };
        let settings = RehearsalSettings {
            writes_scenario: false,
            limits,
            excuses_imposed_outage: false,
            seeds: Some(1),
            varies_assumptions: true,
            threads: 1,
            servers: None,
            pinned: None,
            find_server: || None,
            is_interrupted: || false,
        };
        let outcome = DrillOutcome::measure(FailoverKind::Crash, &[(0, run)], &settings).unwrap();
        let verdict = outcome.result().unwrap().verdict();
        (outcome, verdict)
    }

    #[test]
    fn only_a_longer_run_shows_that_an_outage_needs_the_restart() {
        let (outcome, verdict) = crash("40s", json!({}));
        assert_eq!(
            outcome.harm().unwrap().outage(),
            OutageLength::UntilRestarted
        );
        assert_eq!(verdict, Verdict::Flagged);

        // No scenario may last over an hour.
        let (outcome, verdict) = crash("3590s", json!({}));
        assert!(matches!(
            outcome.harm().unwrap().outage(),
            OutageLength::AtLeastNs(_)
        ));
        assert_eq!(verdict, Verdict::Inconclusive);
    }

    #[test]
    fn a_drill_that_stops_early_has_no_zero_and_gets_no_advice() {
        let (outcome, verdict) = crash("3000s", json!({"max_events": 2000}));

        assert_eq!(outcome.summary(), "not tested; down for at least 11.9s");
        assert_eq!(
            outcome.harm().unwrap().read_outage,
            Some(OutageLength::AtLeastNs(0))
        );
        assert!(outcome.whole_harm().is_none());
        assert_eq!(verdict, Verdict::Inconclusive);
    }
}
