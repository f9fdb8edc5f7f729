//! The ways in which a run can be worse than another, as an audit and its kept seeds name them.

use rebound_engine::Time;
use rebound_sim::results::{
    Cause, CheckClass, CheckId, Finding, Margin, ReadOrWrite, RunReport, StepOutcome,
};
use rebound_sim::scenario::{Action, Plan};
use rebound_sim::valkey::{ClusterFailover, Command};
use strum::IntoStaticStr;

use crate::finding_name::FindingName;

/// Something that is worse in one run than in another. The most serious symptoms sort first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Symptom {
    /// A finding that a correct server never has, whatever the faults and commands.
    BrokenGuarantee {
        /// Sorts the checks that explain a run's other findings first.
        is_consequence: bool,
        /// The identifier of the known hazard that it looks like.
        hazard: Option<&'static str>,
        check: CheckId,
        cause: String,
    },
    /// The run has no result, for example because a replica never synchronized.
    RunError,
    /// The user's own suite fails.
    FailedTest,
    /// A command of a step or of `exercise` never gets its reply.
    MissingReply,
    /// Such a command fails with an error that blames the server, and succeeds on the other build.
    ServerError,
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
    pub const MEASURED: [Symptom; 8] = [
        Symptom::RunError,
        Symptom::MissingReply,
        Symptom::ServerError,
        Symptom::LostWrites,
        Symptom::FailedStep,
        Symptom::FullResyncs,
        Symptom::WriteOutage,
        Symptom::ReadOutage,
    ];

    /// Returns whether the amount `own` is worse than `other` by more than timing explains.
    pub fn exceeds(&self, own: u64, other: u64) -> bool {
        let margin = match self {
            Symptom::LostWrites => Margin::LOSS_OF_BUILDS,
            Symptom::WriteOutage | Symptom::ReadOutage => Margin::OUTAGE_OF_BUILDS,
            Symptom::BrokenGuarantee { .. }
            | Symptom::NoRecovery(_)
            | Symptom::ServerFinding(_)
            | Symptom::ClientFinding(..)
            | Symptom::RunError
            | Symptom::FailedTest
            | Symptom::MissingReply
            | Symptom::ServerError
            | Symptom::FailedStep
            | Symptom::FullResyncs => Margin::ANY,
        };
        margin.is_worse(own, other)
    }

    /// Returns the symptoms of a finding of `report`. `find_hazard` is asked about a broken guarantee.
    pub fn of(
        finding: &Finding,
        plan: &Plan,
        report: &RunReport,
        find_hazard: impl Fn() -> Option<&'static str>,
    ) -> Vec<Symptom> {
        let end = Time(report.virtual_ns);
        let check = finding.check;
        let period = finding.data.as_ref().and_then(|data| data.period);
        let cause = finding.data.as_ref().map(|data| data.cause);
        // A guarantee is a rule that a correct server keeps under any fault. `is_consequence` sorts
        // a finding after those that may explain it.
        let guarantee = |is_consequence| Symptom::BrokenGuarantee {
            is_consequence,
            hazard: find_hazard(),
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
            // No fault makes a node contradict itself.
            (CheckId::InconsistentSlots, _)
                if matches!(
                    cause,
                    Some(Cause::StrayKeys | Cause::UnsavedSlots | Cause::SlotsOnReplica)
                ) =>
            {
                vec![guarantee(true)]
            }
            // The outages of two builds are compared by their lengths.
            (CheckId::LongOutage, _) => Vec::new(),
            (CheckId::ErrorSurfaced, _) => {
                vec![Symptom::ClientFinding(check, Some(finding.cause.clone()))]
            }
            (_, CheckClass::Guarantee) => vec![guarantee(false)],
            (_, CheckClass::DependentGuarantee) => vec![guarantee(true)],
            (_, CheckClass::Servers) => vec![Symptom::ServerFinding(check)],
            (_, CheckClass::Clients) => vec![Symptom::ClientFinding(check, None)],
        }
    }

    pub fn is_guarantee(&self) -> bool {
        matches!(self, Symptom::BrokenGuarantee { .. })
    }

    /// Returns whether a single run with the symptom is worth reporting.
    pub fn is_severe(&self) -> bool {
        self.is_guarantee() || *self == Symptom::RunError
    }

    /// Returns whether the symptom is worth confirming even if most seeds lack it. A deployment
    /// that never recovers needs an operator, and the usual cause is a race, such as a split vote.
    pub fn matters_if_rare(&self) -> bool {
        self.is_severe() || matches!(self, Symptom::NoRecovery(_))
    }

    pub fn is_consequence(&self) -> bool {
        matches!(
            self,
            Symptom::BrokenGuarantee {
                is_consequence: true,
                ..
            }
        )
    }

    pub fn check(&self) -> Option<CheckId> {
        self.finding_name().map(|name| name.check)
    }

    /// Returns the identifier of the known hazard that the symptom looks like.
    pub fn hazard(&self) -> Option<&'static str> {
        if let Symptom::BrokenGuarantee { hazard, .. } = self {
            *hazard
        } else {
            None
        }
    }

    /// Returns the parts of the name, if the symptom is a finding.
    pub fn finding_name(&self) -> Option<FindingName<'_>> {
        match self {
            Symptom::BrokenGuarantee { check, cause, .. } => {
                Some(FindingName::new(*check, Some(cause)))
            }
            Symptom::ClientFinding(check, cause) => {
                Some(FindingName::new(*check, cause.as_deref()))
            }
            Symptom::ServerFinding(check) => Some(FindingName::new(*check, None)),
            Symptom::NoRecovery(check) => Some(FindingName::lasting(*check)),
            Symptom::RunError
            | Symptom::FailedTest
            | Symptom::MissingReply
            | Symptom::ServerError
            | Symptom::LostWrites
            | Symptom::FailedStep
            | Symptom::FullResyncs
            | Symptom::WriteOutage
            | Symptom::ReadOutage => None,
        }
    }

    /// Returns the name in reports.
    pub fn name(&self) -> String {
        match self.finding_name() {
            Some(name) => name.to_string(),
            None => <&str>::from(self).to_owned(),
        }
    }

    /// Returns a text that identifies the symptom in checkpoints. The most serious kinds of symptom
    /// have the smallest keys.
    pub fn checkpoint_key(&self) -> String {
        let rank = match self {
            Symptom::BrokenGuarantee { is_consequence, .. } => u8::from(*is_consequence),
            Symptom::RunError
            | Symptom::FailedTest
            | Symptom::MissingReply
            | Symptom::ServerError
            | Symptom::NoRecovery(_) => 2,
            Symptom::ServerFinding(_) => 3,
            Symptom::LostWrites => 4,
            Symptom::FailedStep => 5,
            Symptom::FullResyncs => 6,
            Symptom::WriteOutage => 7,
            Symptom::ReadOutage => 8,
            Symptom::ClientFinding(..) => 9,
        };
        let hazard = self.hazard().unwrap_or_default();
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
    let is_harmless = |action: &Action| {
        matches!(action, Action::Exercise(..))
            || matches!(action, Action::Operator(_, run) if run.iter().all(is_graceful))
    };
    // A Sentinel undoes a failover that it has not asked for.
    plan.sentinel.is_none()
        && plan.faults.specs.is_empty()
        && plan.nodes.iter().all(|node| node.config.replica_read_only)
        && plan.timeline.iter().all(|step| is_harmless(&step.action))
}

/// Returns the figure that `symptom` compares, or zero if it has none.
pub fn compared_amount(symptom: &Symptom, report: &RunReport) -> u64 {
    match symptom {
        Symptom::LostWrites => report.writes.lost,
        Symptom::FullResyncs => report.resyncs.values().map(|counts| counts.full()).sum(),
        Symptom::WriteOutage => report.longest_outage_ns(ReadOrWrite::Write),
        Symptom::ReadOutage => report.longest_outage_ns(ReadOrWrite::Read),
        Symptom::BrokenGuarantee { .. }
        | Symptom::NoRecovery(_)
        | Symptom::ServerFinding(_)
        | Symptom::ClientFinding(..)
        | Symptom::RunError
        | Symptom::FailedTest => 0,
        Symptom::MissingReply => report.steps.iter().filter(|step| step.lacks_reply).count() as u64,
        Symptom::FailedStep | Symptom::ServerError => report
            .steps
            .iter()
            .filter(|step| step.outcome != StepOutcome::Applied)
            .count() as u64,
    }
}
