//! The symptoms of one run, and the comparison of two builds' runs of one seed.

use std::collections::{BTreeMap, BTreeSet};

use derive_more::Display;
use rebound_batch::symptom::{Symptom, compared_amount};
use rebound_engine::{Duration, Time};
use rebound_sim::results::{CheckId, Finding, FindingIdentity, RunReport, StepOutcome, StepReport};
use rebound_sim::scenario::{Action, Plan, RealServerTrigger, StepTiming, Trigger};
use rebound_view::count;

use super::hazards::KnownHazard;
use super::history::RunHistory;
use super::replies::ReplyComparison;

fn waits_for_log(plan: &Plan, step: usize) -> bool {
    let StepTiming::When { trigger, .. } = plan.timeline[step].occasion else {
        return false;
    };
    let is_log = |number| {
        matches!(
            plan.real.conditions[usize::from(number)].1,
            RealServerTrigger::Logs(_)
        )
    };
    matches!(trigger, Trigger::Says(..))
        || matches!(trigger, Trigger::Real(number) if is_log(number))
}

/// The result of a run on one build.
pub(super) struct RunOutcome {
    /// The report, or the error that ended the run.
    report: Result<RunReport, String>,
    /// The indices of the findings with each symptom.
    findings: BTreeMap<Symptom, Vec<usize>>,
    /// The indices of the steps that have run because of a log line.
    log_triggered_steps: BTreeSet<usize>,
    /// The indices of the `send` steps that may fail.
    optional_sends: BTreeSet<usize>,
    pub(super) history: RunHistory,
}

/// A failure that keeps a build from code that it would otherwise have run.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Display)]
pub(super) enum BlockingFailure {
    #[display("crashed")]
    Crash,
    #[display("failed a full resync")]
    FailedResync,
}

impl RunOutcome {
    /// Returns the outcome of a run that was not traced, which suffices to name its symptoms.
    pub(super) fn new(plan: &Plan, report: Result<RunReport, String>) -> RunOutcome {
        RunOutcome::with_history(plan, report, RunHistory::default())
    }

    pub(super) fn with_history(
        plan: &Plan,
        report: Result<RunReport, String>,
        history: RunHistory,
    ) -> RunOutcome {
        let mut findings = BTreeMap::new();
        if let Ok(report) = &report {
            for (index, finding) in report.findings.iter().enumerate() {
                let find_hazard =
                    || KnownHazard::of(finding, plan, report, &history).map(|hazard| hazard.id);
                for symptom in Symptom::of(finding, plan, report, find_hazard) {
                    findings.entry(symptom).or_insert_with(Vec::new).push(index);
                }
            }
        }
        let is_optional_send = |index: &usize| {
            let step = &plan.timeline[*index];
            step.may_fail && matches!(step.action, Action::Send(..))
        };
        let steps = history.steps.iter().map(|(_, index)| *index);
        RunOutcome {
            report,
            findings,
            log_triggered_steps: steps.filter(|index| waits_for_log(plan, *index)).collect(),
            optional_sends: (0..plan.timeline.len()).filter(is_optional_send).collect(),
            history,
        }
    }

    /// Adds the history of a repetition of this run.
    pub(super) fn traced(self, plan: &Plan, history: RunHistory) -> RunOutcome {
        RunOutcome::with_history(plan, self.report, history)
    }

    pub(super) fn error(&self) -> Option<&str> {
        self.report.as_ref().err().map(String::as_str)
    }

    pub(super) fn report(&self) -> Option<&RunReport> {
        self.report.as_ref().ok()
    }

    /// Returns the time at which the run ended, if it has a result.
    pub(super) fn end(&self) -> Option<Time> {
        Some(Time(self.report()?.virtual_ns))
    }

    pub(super) fn compare_replies<'a>(&'a self, other: &'a RunOutcome) -> ReplyComparison<'a> {
        ReplyComparison::of(
            &self.history.exchanges,
            &other.history.exchanges,
            self.end().unwrap_or_default(),
        )
    }

    /// Returns the symptoms of the run's findings.
    pub(super) fn finding_symptoms(&self) -> impl Iterator<Item = &Symptom> {
        self.findings.keys()
    }

    pub(super) fn finding_with_symptom(&self, symptom: &Symptom) -> Option<&Finding> {
        let index = self.findings.get(symptom)?[0];
        self.report.as_ref().ok()?.findings.get(index)
    }

    /// Returns a crash with `symptom` that `other` lacks. One crash must not hide another.
    fn own_crash(&self, symptom: &Symptom, other: &RunOutcome) -> Option<&Finding> {
        let ours = self.report.as_ref().ok()?;
        let theirs = other.report.as_ref().ok()?;
        let mut findings = self
            .findings
            .get(symptom)?
            .iter()
            .map(|index| &ours.findings[*index]);
        findings.find(|finding| {
            finding.check == CheckId::ServerCrash
                && FindingIdentity::of_mechanism(finding)
                    .find(theirs)
                    .is_none()
        })
    }

    /// Returns the most serious way in which this run is worse than `other`.
    pub(super) fn worst_symptom(&self, other: &RunOutcome) -> Option<Symptom> {
        let candidates = self.finding_symptoms().cloned().chain(Symptom::MEASURED);
        candidates
            .filter(|symptom| self.is_worse(symptom, other))
            .min()
    }

    /// Returns whether the runs differ in any symptom.
    pub(super) fn differs_from(&self, other: &RunOutcome) -> bool {
        let findings = self.finding_symptoms().chain(other.finding_symptoms());
        let mut symptoms = findings.cloned().chain(Symptom::MEASURED);
        symptoms.any(|symptom| self.has_more(&symptom, other) || other.has_more(&symptom, self))
    }

    /// Returns the first known hazard of the run, and its most serious broken guarantee that no known
    /// hazard explains.
    pub(super) fn broken_guarantees(&self) -> impl Iterator<Item = &Symptom> {
        let broken = self
            .finding_symptoms()
            .filter(|symptom| symptom.is_guarantee());
        let (known, unknown): (Vec<_>, Vec<_>) =
            broken.partition(|symptom| symptom.hazard().is_some());
        let mut hazards = known
            .iter()
            .filter_map(|symptom| KnownHazard::of_symptom(symptom));
        let is_damaged = hazards.any(|hazard| hazard.damages_data);
        let unexplained = unknown
            .into_iter()
            .find(|symptom| !(is_damaged && symptom.is_consequence()));
        known.into_iter().take(1).chain(unexplained)
    }

    /// Returns whether a server, a client or a command gets stuck in this run and not in `other`.
    /// What never ends also never fails, so such a run has fewer of the other symptoms.
    pub(super) fn hangs_unlike(&self, other: &RunOutcome) -> bool {
        let hangs = self.finding_symptoms().filter(|symptom| {
            matches!(
                symptom.check(),
                Some(CheckId::StuckClient | CheckId::StillBlocked | CheckId::ServerCrash)
            )
        });
        let mut hangs = hangs.chain([&Symptom::MissingReply]);
        hangs.any(|symptom| self.is_worse(symptom, other))
    }

    /// Returns the first blocking failure that `other` does not have too.
    fn first_own_failure(&self, other: &RunOutcome) -> Option<(Time, BlockingFailure)> {
        let crash_time = |run: &RunOutcome| {
            let mut findings = run.report.as_ref().ok()?.findings.iter();
            let crash = findings.find(|finding| finding.check == CheckId::ServerCrash)?;
            Some(Time(crash.at_ns))
        };

        let crash = if crash_time(other).is_none() {
            crash_time(self)
        } else {
            None
        };

        let resyncs = self.history.failed_resyncs().filter(|failure| {
            // If the other build never tried, or failed too, it has got no further.
            let mut theirs = other.history.full_resyncs.iter();
            let mut failed = other.history.failed_resyncs();
            theirs.any(|resync| resync.replica == failure.replica)
                && !failed.any(|resync| resync.replica == failure.replica)
        });
        let resyncs = resyncs.map(|resync| (resync.at, BlockingFailure::FailedResync));

        resyncs
            .chain(crash.map(|at| (at, BlockingFailure::Crash)))
            .min()
    }

    /// Returns the failure that may have kept `other` from reaching this run's `symptom`.
    fn masking_failure(&self, symptom: &Symptom, other: &RunOutcome) -> Option<BlockingFailure> {
        // A run without a result is worse than any other, and so is a crash in the very resync
        // that the other build only fails.
        if *symptom == Symptom::RunError || symptom.check() == Some(CheckId::ServerCrash) {
            return None;
        }
        let (failed_at, failure) = other.first_own_failure(self)?;
        let shown_at = self
            .finding_with_symptom(symptom)
            .map(|finding| Time(finding.at_ns));
        let own_failure = self.first_own_failure(other).map(|(at, _)| at);
        let mut own_times = shown_at.into_iter().chain(own_failure);
        own_times.all(|at| failed_at < at).then_some(failure)
    }

    /// Returns the guarantees that only this run breaks, but after `other` has failed in another way.
    pub(super) fn masked_guarantees(&self, other: &RunOutcome) -> Vec<(&Symptom, BlockingFailure)> {
        self.finding_symptoms()
            .filter(|symptom| symptom.is_guarantee() && self.has_more(symptom, other))
            .filter_map(|symptom| Some((symptom, self.masking_failure(symptom, other)?)))
            .collect()
    }

    /// Returns whether the run can be worse than any other in `symptom`. If not, the other build
    /// need not run.
    pub(super) fn may_be_worse(&self, symptom: &Symptom) -> bool {
        symptom.check().is_none() || self.findings.contains_key(symptom)
    }

    /// Returns whether this run is worse than `other` in `symptom`.
    pub(super) fn is_worse(&self, symptom: &Symptom, other: &RunOutcome) -> bool {
        // A build that rewords a line misses the step that waits for it, and runs another scenario.
        let our_steps = &self.log_triggered_steps;
        let their_steps = &other.log_triggered_steps;
        let is_comparable =
            our_steps == their_steps || (symptom.is_severe() && our_steps.is_subset(their_steps));
        is_comparable
            && self.has_more(symptom, other)
            && self.masking_failure(symptom, other).is_none()
    }

    /// Returns whether the run has a finding with `symptom`, whichever hazard that looks like. The
    /// label depends on the release, so it must not tell two builds apart.
    fn has_finding(&self, symptom: &Symptom) -> bool {
        let name = symptom.name();
        self.finding_symptoms().any(|own| own.name() == name)
    }

    /// Returns whether this run has more of `symptom` than `other`, for whatever reason.
    fn has_more(&self, symptom: &Symptom, other: &RunOutcome) -> bool {
        let (ours, theirs) = match (&self.report, &other.report) {
            (Ok(ours), Ok(theirs)) => (ours, theirs),
            (Err(_), Ok(_)) => return *symptom == Symptom::RunError,
            (_, Err(_)) => return false,
        };

        // A run that a budget has stopped lacks its later findings and its final checks.
        let needs_whole_run =
            !symptom.is_guarantee() && symptom.check() != Some(CheckId::BudgetExceeded);
        if theirs.stopped.is_some() || (ours.stopped.is_some() && needs_whole_run) {
            return false;
        }

        match symptom {
            Symptom::BrokenGuarantee { .. }
            | Symptom::NoRecovery(_)
            | Symptom::ServerFinding(_)
            | Symptom::ClientFinding(..) => {
                // A known hazard stays the same if a release renames its function.
                let is_shared_hazard =
                    symptom.hazard().is_some() && other.findings.contains_key(symptom);
                let is_new = self.has_finding(symptom) && !other.has_finding(symptom);
                is_new || (!is_shared_hazard && self.own_crash(symptom, other).is_some())
            }
            Symptom::RunError | Symptom::FailedTest => false,
            Symptom::ServerError => self.compare_replies(other).server_error.is_some(),
            Symptom::MissingReply => {
                let lacks_reply = unanswered_step(ours, theirs).is_some()
                    || self.compare_replies(other).missing.is_some();
                // If each build lacks a reply that the other sends, neither is worse.
                lacks_reply
                    && unanswered_step(theirs, ours).is_none()
                    && other.compare_replies(self).missing.is_none()
            }
            Symptom::FailedStep => {
                // If each build fails a step that the other completes, neither is worse.
                failed_step(ours, theirs, &self.optional_sends).is_some()
                    && failed_step(theirs, ours, &self.optional_sends).is_none()
            }
            Symptom::LostWrites
            | Symptom::FullResyncs
            | Symptom::WriteOutage
            | Symptom::ReadOutage => symptom.exceeds(
                compared_amount(symptom, ours),
                compared_amount(symptom, theirs),
            ),
        }
    }

    /// Describes `symptom` in this run, which is worse than `other`.
    pub(super) fn describe(
        &self,
        plan: &Plan,
        symptom: &Symptom,
        other: Option<&RunOutcome>,
    ) -> String {
        if *symptom == Symptom::MissingReply
            && let Some(missing) = other.and_then(|other| self.compare_replies(other).missing)
        {
            return missing.describe(plan);
        }
        if *symptom == Symptom::ServerError
            && let Some(failed) = other.and_then(|other| self.compare_replies(other).server_error)
        {
            return failed.describe(plan);
        }

        // A finding has its own explanation. A crash that the other build lacks is preferred.
        let crash = other.and_then(|other| self.own_crash(symptom, other));
        if let Some(finding) = crash.or(self.finding_with_symptom(symptom)) {
            let subject = [&finding.client, &finding.command].into_iter().flatten();
            let subject: String = subject.map(|part| format!("{part}: ")).collect();
            return subject + &finding.why;
        }

        let (Ok(ours), Some(Ok(theirs))) = (&self.report, other.map(|other| &other.report)) else {
            return self.error().unwrap_or_default().to_owned();
        };

        let amount = compared_amount(symptom, ours);
        let other = compared_amount(symptom, theirs);
        let outage = |commands| {
            let [amount, other] = [amount, other].map(|nanos| Duration::millis(nanos / 1_000_000));
            format!("{commands} were unavailable for {amount} instead of {other}.")
        };

        match symptom {
            Symptom::LostWrites => {
                let amount = count(amount, "acknowledged write");
                format!("The servers lost {amount} instead of {other}.")
            }
            Symptom::FullResyncs => {
                let amount = count(amount, "full resync");
                format!("The replicas needed {amount} instead of {other}.")
            }
            Symptom::MissingReply => unanswered_step(ours, theirs).map_or(String::new(), |step| {
                format!(
                    "{} never got a reply that the other build sent.",
                    step.action
                )
            }),
            Symptom::WriteOutage => outage("Writes"),
            Symptom::ReadOutage => outage("Reads"),
            Symptom::FailedStep => {
                failed_step(ours, theirs, &self.optional_sends).map_or(String::new(), |step| {
                    let reason = step.reason.as_deref().unwrap_or_default();
                    format!("{} did not take effect. {reason}", step.action)
                })
            }
            Symptom::BrokenGuarantee { .. }
            | Symptom::NoRecovery(_)
            | Symptom::ServerFinding(_)
            | Symptom::ClientFinding(..)
            | Symptom::RunError
            | Symptom::FailedTest
            | Symptom::ServerError => String::new(),
        }
    }
}

/// Returns the first step that lacks a reply in `ours` and got all of them in `theirs`.
fn unanswered_step<'r>(ours: &'r RunReport, theirs: &RunReport) -> Option<&'r StepReport> {
    let mut pairs = ours.steps.iter().zip(&theirs.steps);
    let (step, _) = pairs.find(|(own, other)| {
        let has_run = matches!(other.outcome, StepOutcome::Applied | StepOutcome::Rejected);
        own.lacks_reply && has_run && !other.lacks_reply
    })?;
    Some(step)
}

/// Returns the first step that failed in `ours` and took effect in `theirs`.
fn failed_step<'r>(
    ours: &'r RunReport,
    theirs: &RunReport,
    optional_sends: &BTreeSet<usize>,
) -> Option<&'r StepReport> {
    let mut pairs = ours.steps.iter().zip(&theirs.steps).enumerate();
    let (_, (step, _)) = pairs.find(|(index, (own, other))| {
        // Many fixes refuse a command, so that is only changed behaviour.
        if own.outcome == StepOutcome::Rejected && optional_sends.contains(index) {
            return false;
        }
        // A trigger may wait for a log line that one build words differently.
        !matches!(
            own.outcome,
            StepOutcome::Applied | StepOutcome::NeverTriggered
        ) && other.outcome == StepOutcome::Applied
            && !other.lacks_reply
    })?;
    Some(step)
}

#[cfg(test)]
mod tests {
    use rebound_sim::scenario::version_named;
    use rebound_sim::trace::NoTrace;
    use rebound_sim::valkey::NodeId;
    use serde_json::{Value, json};

    use super::*;
    use crate::audit::history::FullResyncAttempt;
    use crate::audit::setups::load;
    use rebound_pool::run_spec::RunSpec;

    /// Runs a failover on the model, whose defects stand in for a patch.
    fn outcome(version: &str, steps: &Value) -> RunOutcome {
        let scenario = json!({
            "name": "failover",
            "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
            "network": {"paths": [{"from": "b", "to": "a", "latency": "100ms"}]},
            "clients": [{"name": "app"}],
            "timeline": steps,
            "phases": {"load_until": "8s"},
        });
        let plan = load(&scenario, "failover.json").unwrap();
        let run = RunSpec::new(plan.clone(), version_named(version).unwrap(), 0);
        RunOutcome::new(&plan, Ok(run.run(&mut NoTrace).unwrap()))
    }

    fn step(command: &str) -> Value {
        json!([{"at": "1s", "do": {"command": {"node": "a", "run": [command]}}}])
    }

    #[test]
    fn a_run_is_not_worse_than_itself() {
        let forced = step("FAILOVER TO b 6379 FORCE TIMEOUT 1");
        let [one, other] = [(); 2].map(|()| outcome("9.1", &forced));
        assert!(one.finding_symptoms().count() > 0);
        assert_eq!(one.worst_symptom(&other), None);
    }

    #[test]
    fn lost_writes_break_a_guarantee_only_in_a_planned_failover() {
        let forced = outcome("9.1", &step("FAILOVER TO b 6379 FORCE TIMEOUT 1"));
        let planned = outcome("9.1", &step("FAILOVER"));
        let lost = Symptom::ServerFinding(CheckId::LostWrite);
        assert_eq!(forced.worst_symptom(&planned), Some(lost));
        let scenario = json!({"name": "a", "nodes": [{"name": "a"}], "timeline": step("FAILOVER")});
        let report = forced.report.clone();
        let unexcused = RunOutcome::new(&load(&scenario, "a.json").unwrap(), report);
        assert!(unexcused.worst_symptom(&planned).unwrap().is_guarantee());
    }

    #[test]
    fn only_an_earlier_failure_of_the_other_build_alone_masks_a_symptom() {
        let mut ours = outcome("9.1", &step("FAILOVER TO b 6379 FORCE TIMEOUT 1"));
        let mut theirs = outcome("9.1", &step("FAILOVER"));
        let lost = Symptom::ServerFinding(CheckId::LostWrite);
        for (at, successes, is_worse) in [
            (Time::ZERO, [true, false], false),
            (Time::ZERO, [true, true], true),
            (Time::ZERO, [false, false], true),
            (Time::ZERO + Duration::secs(3), [true, false], true),
        ] {
            for (run, succeeded) in [&mut ours, &mut theirs].into_iter().zip(successes) {
                let (source, replica) = (NodeId(0), NodeId(1));
                run.history.full_resyncs = vec![FullResyncAttempt {
                    at,
                    source,
                    replica,
                    is_chained: false,
                    succeeded,
                }];
            }
            assert_eq!(
                ours.is_worse(&lost, &theirs),
                is_worse,
                "{at} {successes:?}"
            );
        }
    }

    #[test]
    fn runs_in_which_a_log_line_has_started_different_steps_are_not_compared() {
        let [mut short, long] =
            ["100", "1500"].map(|ms| outcome("9.1", &step(&format!("CLIENT PAUSE {ms} WRITE"))));
        assert!(long.worst_symptom(&short).is_some());
        short.log_triggered_steps.insert(0);
        assert_eq!(long.worst_symptom(&short), None);
    }

    #[test]
    fn two_primaries_that_stay_are_worse_than_two_that_resolve() {
        let command = |at, run| json!({"at": at, "do": {"command": {"node": "b", "run": [run]}}});
        let promotion = command("500ms", "REPLICAOF NO ONE");
        let lasting = outcome("9.1", &json!([promotion]));
        let resolved = outcome(
            "9.1",
            &json!([promotion, command("2s", "REPLICAOF a 6379")]),
        );
        let symptom = Symptom::NoRecovery(CheckId::TwoPrimaries);
        assert_eq!(lasting.worst_symptom(&resolved), Some(symptom));
    }

    #[test]
    fn a_longer_outage_and_an_error_are_symptoms() {
        let [short, long] =
            ["100", "1500"].map(|ms| outcome("9.1", &step(&format!("CLIENT PAUSE {ms} WRITE"))));
        assert_eq!(long.worst_symptom(&short), Some(Symptom::WriteOutage));
        assert_eq!(short.worst_symptom(&long), None);
        let plan = load(&json!({"name": "a", "nodes": [{"name": "a"}]}), "a.json").unwrap();
        let text = long.describe(&plan, &Symptom::WriteOutage, Some(&short));
        assert!(text.starts_with("Writes were unavailable for 1."), "{text}");
        let failed = RunOutcome::new(&plan, Err("it did not start".to_owned()));
        assert_eq!(failed.worst_symptom(&long), Some(Symptom::RunError));
        assert_eq!(long.worst_symptom(&failed), None);
    }
}
