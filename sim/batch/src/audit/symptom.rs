//! The ways in which a run can be bad, and the comparison of two builds' runs of one seed.

use std::collections::BTreeMap;

use rebound_engine::{Duration, Time};
use rebound_sim::results::{CheckClass, CheckId, Finding, RunReport, StepOutcome, StepReport};
use rebound_sim::scenario::{Plan, TimelineAction};
use rebound_sim::valkey::{ClusterFailover, Command};
use rebound_view::count;

use super::hazards::KnownHazard;

/// An outage is longer than another only by at least this much, and by a quarter of the other.
const OUTAGE_MARGIN: Duration = Duration::millis(250);

/// A run loses more writes than another only by at least this many, and by as many as the other.
const LOST_WRITES_MARGIN: u64 = 4;

/// Something that is worse in one run than in another. The most serious symptoms sort first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Symptom {
    /// A finding that a correct server never has, whatever the faults and commands.
    BrokenGuarantee {
        /// Sorts the checks that explain a run's other findings first.
        is_consequence: bool,
        hazard: Option<&'static KnownHazard>,
        check: CheckId,
        cause: String,
    },
    /// The run has no result, for example because a replica never synchronized.
    RunError,
    /// A `ServerFinding` about a state that lasts until the end of the run.
    NoRecovery(CheckId),
    /// A finding that faults can cause, about the safety or the liveness of the servers.
    ServerFinding(CheckId),
    LostWrites,
    /// A failover or another step does not take effect.
    FailedStep,
    FullResyncs,
    WriteOutage,
    ReadOutage,
    /// A finding that faults can cause, about the clients. `error-surfaced` has the error's code.
    ClientFinding(CheckId, Option<String>),
}

impl Symptom {
    /// The symptoms that are not findings.
    pub(super) const MEASURED: [Symptom; 6] = [
        Symptom::RunError,
        Symptom::LostWrites,
        Symptom::FailedStep,
        Symptom::FullResyncs,
        Symptom::WriteOutage,
        Symptom::ReadOutage,
    ];

    /// Returns whether the amount `own` is worse than `other` by more than timing explains.
    pub(super) fn exceeds(&self, own: u64, other: u64) -> bool {
        let margin = match self {
            Symptom::LostWrites => other.saturating_add(LOST_WRITES_MARGIN),
            Symptom::WriteOutage | Symptom::ReadOutage => OUTAGE_MARGIN.as_nanos().max(other / 4),
            Symptom::BrokenGuarantee { .. }
            | Symptom::NoRecovery(_)
            | Symptom::ServerFinding(_)
            | Symptom::ClientFinding(..)
            | Symptom::RunError
            | Symptom::FailedStep
            | Symptom::FullResyncs => 1,
        };
        own.saturating_sub(other) >= margin
    }

    /// Returns the symptoms of a finding in a run of `plan` that has ended at `end`.
    fn of(finding: &Finding, plan: &Plan, end: Time) -> Vec<Symptom> {
        let check = finding.check;
        let period = finding.data.as_ref().and_then(|data| data.period);
        let guarantee = |is_consequence| Symptom::BrokenGuarantee {
            is_consequence,
            hazard: KnownHazard::of(finding, plan),
            check,
            cause: finding.cause.clone(),
        };
        let lasts_to_the_end = period.is_some_and(|(_, until)| until >= end);
        match (check, check.description().class) {
            (CheckId::LostWrite, _) if has_only_planned_failovers(plan) => {
                vec![guarantee(true), Symptom::ServerFinding(check)]
            }
            // Both builds have these states during a fault, so the recovery is a symptom of its own.
            (CheckId::TwoPrimaries | CheckId::NoPrimary, _) if lasts_to_the_end => {
                vec![Symptom::NoRecovery(check), Symptom::ServerFinding(check)]
            }
            (CheckId::ErrorSurfaced, _) => {
                vec![Symptom::ClientFinding(check, Some(finding.cause.clone()))]
            }
            (_, CheckClass::Guarantee) => vec![guarantee(false)],
            (_, CheckClass::DependentGuarantee) => vec![guarantee(true)],
            (_, CheckClass::Servers) => vec![Symptom::ServerFinding(check)],
            (_, CheckClass::Clients) => vec![Symptom::ClientFinding(check, None)],
        }
    }

    pub(super) fn is_guarantee(&self) -> bool {
        matches!(self, Symptom::BrokenGuarantee { .. })
    }

    pub(super) fn check(&self) -> Option<CheckId> {
        match self {
            Symptom::BrokenGuarantee { check, .. }
            | Symptom::NoRecovery(check)
            | Symptom::ServerFinding(check)
            | Symptom::ClientFinding(check, _) => Some(*check),
            Symptom::RunError
            | Symptom::LostWrites
            | Symptom::FailedStep
            | Symptom::FullResyncs
            | Symptom::WriteOutage
            | Symptom::ReadOutage => None,
        }
    }

    pub(super) fn known_hazard(&self) -> Option<&'static KnownHazard> {
        if let Symptom::BrokenGuarantee { hazard, .. } = self {
            *hazard
        } else {
            None
        }
    }

    /// Returns the name in reports.
    pub(super) fn name(&self) -> String {
        match self {
            Symptom::BrokenGuarantee { check, cause, .. }
            | Symptom::ClientFinding(check, Some(cause)) => {
                format!("{} by {cause}", check.name())
            }
            Symptom::ServerFinding(check) | Symptom::ClientFinding(check, None) => {
                check.name().to_owned()
            }
            Symptom::NoRecovery(check) => format!("lasting {}", check.name()),
            Symptom::RunError => "run-error".to_owned(),
            Symptom::LostWrites => "lost-writes".to_owned(),
            Symptom::FailedStep => "failed-step".to_owned(),
            Symptom::FullResyncs => "full-resyncs".to_owned(),
            Symptom::WriteOutage => "write-outage".to_owned(),
            Symptom::ReadOutage => "read-outage".to_owned(),
        }
    }

    /// Returns a text that identifies the symptom in checkpoints. The most serious kinds of symptom
    /// have the smallest keys.
    pub(super) fn checkpoint_key(&self) -> String {
        let rank = match self {
            Symptom::BrokenGuarantee { is_consequence, .. } => u8::from(*is_consequence),
            Symptom::RunError | Symptom::NoRecovery(_) => 2,
            Symptom::ServerFinding(_) => 3,
            Symptom::LostWrites => 4,
            Symptom::FailedStep => 5,
            Symptom::FullResyncs => 6,
            Symptom::WriteOutage => 7,
            Symptom::ReadOutage => 8,
            Symptom::ClientFinding(..) => 9,
        };
        let hazard = self.known_hazard().map_or("", |hazard| hazard.id);
        format!("{rank} {} {hazard}", self.name())
    }
}

/// Returns whether nothing but graceful failovers happens in `plan`. Those promise to lose no write.
fn has_only_planned_failovers(plan: &Plan) -> bool {
    let is_graceful = |command: &Command| {
        matches!(
            command,
            Command::Failover { force: false, .. }
                | Command::ClusterFailover(ClusterFailover::Agreed)
        )
    };
    let is_harmless = |action: &TimelineAction| {
        matches!(action, TimelineAction::Exercise(..))
            || matches!(action, TimelineAction::Operator(_, run) if run.iter().all(is_graceful))
    };
    // A Sentinel undoes a failover that it has not asked for.
    plan.sentinel.is_none()
        && plan.faults.specs.is_empty()
        && plan.nodes.iter().all(|node| node.config.replica_read_only)
        && plan.timeline.iter().all(|step| is_harmless(&step.action))
}

/// The result of a run on one build.
pub(super) struct RunOutcome {
    /// The report, or the error that ended the run.
    report: Result<RunReport, String>,
    /// The index of the first finding with each symptom.
    findings: BTreeMap<Symptom, usize>,
}

impl RunOutcome {
    pub(super) fn new(plan: &Plan, report: Result<RunReport, String>) -> RunOutcome {
        let mut findings = BTreeMap::new();
        let all = report.iter().flat_map(|report| &report.findings);
        let end = Time(report.as_ref().map_or(0, |report| report.virtual_ns));
        for (index, finding) in all.enumerate() {
            for symptom in Symptom::of(finding, plan, end) {
                findings.entry(symptom).or_insert(index);
            }
        }
        RunOutcome { report, findings }
    }

    pub(super) fn error(&self) -> Option<&str> {
        self.report.as_ref().err().map(String::as_str)
    }

    /// Returns the symptoms of the run's findings.
    pub(super) fn finding_symptoms(&self) -> impl Iterator<Item = &Symptom> {
        self.findings.keys()
    }

    pub(super) fn finding_with_symptom(&self, symptom: &Symptom) -> Option<&Finding> {
        let index = *self.findings.get(symptom)?;
        self.report.as_ref().ok()?.findings.get(index)
    }

    /// Returns the most serious way in which this run is worse than `other`.
    pub(super) fn worst_symptom(&self, other: &RunOutcome) -> Option<Symptom> {
        let candidates = self.finding_symptoms().cloned().chain(Symptom::MEASURED);
        candidates.filter(|it| self.is_worse(it, other)).min()
    }

    /// Returns whether the run can be worse than any other in `symptom`. If not, the other build
    /// need not run.
    pub(super) fn may_be_worse(&self, symptom: &Symptom) -> bool {
        symptom.check().is_none() || self.findings.contains_key(symptom)
    }

    /// Returns whether this run is worse than `other` in `symptom`.
    pub(super) fn is_worse(&self, symptom: &Symptom, other: &RunOutcome) -> bool {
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
                self.findings.contains_key(symptom) && !other.findings.contains_key(symptom)
            }
            Symptom::RunError => false,
            Symptom::FailedStep => {
                // If each build fails a step that the other completes, neither is worse.
                failed_step(ours, theirs).is_some() && failed_step(theirs, ours).is_none()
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
    pub(super) fn describe(&self, symptom: &Symptom, other: Option<&RunOutcome>) -> String {
        if let Some(finding) = self.finding_with_symptom(symptom) {
            let subject = [&finding.client, &finding.command].into_iter().flatten();
            let subject: String = subject.map(|part| format!("{part}: ")).collect();
            return subject + &finding.why;
        }
        let (Ok(ours), Some(Ok(theirs))) = (&self.report, other.map(|other| &other.report)) else {
            return self.error().unwrap_or_default().to_owned();
        };
        let (own, other) = (
            compared_amount(symptom, ours),
            compared_amount(symptom, theirs),
        );
        let outage = |commands| {
            let [own, other] = [own, other].map(|nanos| Duration::millis(nanos / 1_000_000));
            format!("{commands} were unavailable for {own} instead of {other}.")
        };
        match symptom {
            Symptom::LostWrites => {
                let own = count(own, "acknowledged write");
                format!("The servers lost {own} instead of {other}.")
            }
            Symptom::FullResyncs => {
                let own = count(own, "full resync");
                format!("The replicas needed {own} instead of {other}.")
            }
            Symptom::WriteOutage => outage("Writes"),
            Symptom::ReadOutage => outage("Reads"),
            Symptom::FailedStep => failed_step(ours, theirs).map_or(String::new(), |step| {
                let reason = step.reason.as_deref().unwrap_or_default();
                format!("{} did not take effect. {reason}", step.action)
            }),
            Symptom::BrokenGuarantee { .. }
            | Symptom::NoRecovery(_)
            | Symptom::ServerFinding(_)
            | Symptom::ClientFinding(..)
            | Symptom::RunError => String::new(),
        }
    }
}

/// Returns the figure that `symptom` compares, or zero if it has none.
pub(super) fn compared_amount(symptom: &Symptom, report: &RunReport) -> u64 {
    let groups = report.groups.iter();
    match symptom {
        Symptom::LostWrites => report.writes.lost,
        Symptom::FullResyncs => report.resyncs.values().map(|counts| counts.full()).sum(),
        Symptom::WriteOutage => groups.fold(0, |most, it| most.max(it.writes.longest_outage_ns)),
        Symptom::ReadOutage => groups.fold(0, |most, it| most.max(it.reads.longest_outage_ns)),
        Symptom::BrokenGuarantee { .. }
        | Symptom::NoRecovery(_)
        | Symptom::ServerFinding(_)
        | Symptom::ClientFinding(..)
        | Symptom::RunError => 0,
        Symptom::FailedStep => report
            .steps
            .iter()
            .filter(|step| step.outcome != StepOutcome::Applied)
            .count() as u64,
    }
}

/// Returns the first step that failed in `ours` and took effect in `theirs`.
fn failed_step<'r>(ours: &'r RunReport, theirs: &RunReport) -> Option<&'r StepReport> {
    let mut pairs = ours.steps.iter().zip(&theirs.steps);
    let (step, _) = pairs.find(|(own, other)| {
        // A trigger may wait for a log line that one build words differently.
        !matches!(
            own.outcome,
            StepOutcome::Applied | StepOutcome::NeverTriggered
        ) && other.outcome == StepOutcome::Applied
    })?;
    Some(step)
}

#[cfg(test)]
mod tests {
    use rebound_sim::scenario::behaviour_named;
    use rebound_sim::trace::NoTrace;
    use serde_json::{Value, json};

    use super::*;
    use crate::audit::setups::load;
    use crate::verify::RunSpec;

    /// Runs a failover on the model, whose defects stand in for a patch.
    fn outcome(behaviour: &str, steps: &Value) -> RunOutcome {
        let scenario = json!({
            "name": "failover",
            "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
            "network": {"paths": [{"from": "b", "to": "a", "latency": "100ms"}]},
            "clients": [{"name": "app"}],
            "timeline": steps,
        });
        let plan = load(&scenario, "failover.json").unwrap();
        let run = RunSpec::new(plan.clone(), behaviour_named(behaviour).unwrap(), 0);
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
        let text = long.describe(&Symptom::WriteOutage, Some(&short));
        assert!(text.starts_with("Writes were unavailable for 1."), "{text}");
        let failed = RunOutcome {
            report: Err("it did not start".to_owned()),
            findings: BTreeMap::new(),
        };
        assert_eq!(failed.worst_symptom(&long), Some(Symptom::RunError));
        assert_eq!(long.worst_symptom(&failed), None);
    }
}
