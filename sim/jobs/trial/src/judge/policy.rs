//! The severity of each reason, and the intended differences between the commands.

use rebound_scenario::results::{CheckId, Owner};

use super::TrialResult::{self, Failed, Harm, Inconclusive, NotTested};
use super::{SessionProblem, TrialReason, TrialRemark};
use crate::facts::FindingFact;
use crate::limits::HarmLimits;

/// The standard by which a command judges its trials.
#[derive(Copy, Clone, Debug)]
pub struct TrialPolicy {
    pub limits: HarmLimits,
    /// The result of a client's mistake.
    pub client_fault: TrialResult,
    /// The result of harm that may or may not be a client's mistake.
    pub unknown_owner: TrialResult,
    /// The result of a check that could not decide.
    pub undecided_check: TrialResult,
    /// The result of an outage or a loss that could not be measured.
    pub unknown_figure: TrialResult,
    /// The result of servers that did not fail over.
    pub no_failover: TrialResult,
    /// The same if the service then stays down, which is an answer in itself.
    pub outage_without_failover: TrialResult,
    /// The result of losing writes from around the fault. It is "ok" if that counts as no more than
    /// any other figure.
    pub recent_loss: TrialResult,
    /// The same for a service that stays down.
    pub no_recovery: TrialResult,
    /// The result of a bounce that the servers own.
    pub server_bounce: TrialResult,
    /// The result of losing writes from long before the fault. No limit changes it.
    pub old_data_loss: TrialResult,
    /// The result of a test that does not show whether its client is stuck.
    pub unshown_recovery: TrialResult,
}

impl TrialPolicy {
    /// `test` and `check` judge a program, so its mistakes fail it, and no doubt passes.
    pub fn test(limits: HarmLimits) -> TrialPolicy {
        TrialPolicy {
            limits,
            client_fault: Failed,
            unknown_owner: Inconclusive,
            undecided_check: Inconclusive,
            unknown_figure: Inconclusive,
            no_failover: NotTested,
            outage_without_failover: NotTested,
            recent_loss: TrialResult::Ok,
            no_recovery: TrialResult::Ok,
            server_bounce: Harm,
            old_data_loss: Failed,
            unshown_recovery: Inconclusive,
        }
    }

    /// An operator asks `drill` about harm, whoever is to blame. A limit replaces the default for its
    /// own harm only.
    pub fn drill(limits: HarmLimits) -> TrialPolicy {
        TrialPolicy {
            client_fault: Harm,
            unknown_owner: Harm,
            // A missing failover is a risk, but its figures say nothing about a limit.
            no_failover: Inconclusive,
            outage_without_failover: Harm,
            recent_loss: if limits.lost_writes.is_some() {
                Harm
            } else {
                Failed
            },
            no_recovery: if limits.outage.is_some() {
                Harm
            } else {
                Failed
            },
            server_bounce: Failed,
            ..TrialPolicy::test(limits)
        }
    }

    /// With `--on-request`, a test's client is judged as in `test`. Only its assertions can tell
    /// what a check could not, such as whether a repeated write was a resend.
    pub fn on_request(limits: HarmLimits) -> TrialPolicy {
        TrialPolicy {
            undecided_check: Harm,
            ..TrialPolicy::test(limits)
        }
    }

    /// The benchmark compares servers, so whatever they do after the fault is a measurement.
    pub(crate) fn benchmark() -> TrialPolicy {
        TrialPolicy {
            client_fault: Harm,
            unknown_owner: Harm,
            undecided_check: Harm,
            unknown_figure: Harm,
            no_failover: Harm,
            outage_without_failover: Harm,
            old_data_loss: TrialResult::Ok,
            unshown_recovery: Harm,
            ..TrialPolicy::test(HarmLimits::default())
        }
    }

    /// Pairs a reason with its severity.
    pub fn weigh(&self, reason: TrialReason) -> TrialRemark {
        let result = self.severity(&reason);
        TrialRemark { reason, result }
    }

    /// Returns the result of a trial that has no worse reason than this one.
    /// The results in the policy's fields are those in which the commands differ.
    pub(crate) fn severity(&self, reason: &TrialReason) -> TrialResult {
        use TrialReason::*;

        match reason {
            Finding(fact) => self.severity_of_finding(fact),
            SlowRecovery { .. } | ProgramStopped(_) => self.client_fault,
            WaitedForFault(_) | ChangedDatabase(_) | DroppedJob(_) => self.client_fault,
            UnshownRecovery(_) => self.unshown_recovery,
            UnexplainedOutage | EqualCalls(_) => self.unknown_owner,

            // A supervisor restarts a program that cannot start.
            WorkStopped { is_at_start, .. } if *is_at_start => Harm,
            WorkStopped { .. } => self.client_fault,

            // A pause may be a back-off in which nobody waited, or an outage without requests.
            WorkPaused { length, .. } if self.limits.is_too_long(*length) => Inconclusive,
            WorkPaused { .. } => Harm,

            // A correct client can meet these too, if the nodes disagree or its attempts run out.
            Bounced { .. } | IgnoredRedirects { .. } | DialStorm(_) => Harm,
            EndedUnserved(_) | BusyLoop(_) | RedirectedReads { .. } | LastingChange(_) => Harm,

            // A program may prefer a failed call to a slow one.
            GaveUpInStall(_) => Harm,

            Limit(limit) if limit.is_exceeded() => Failed,
            Limit(_) => Inconclusive,
            TestFailed(_) | NeverFired(_) => Failed,

            Missed(_) => NotTested,
            NotPromoted { stays_down } | NoPrimary { stays_down } if *stays_down => {
                self.outage_without_failover
            }
            NotPromoted { .. } | NoPrimary { .. } => self.no_failover,

            OldDataLost => self.old_data_loss,
            RecentWritesLost { is_unavoidable } | NoRecovery { is_unavoidable }
                if *is_unavoidable =>
            {
                Harm
            }
            RecentWritesLost { .. } => self.recent_loss,
            NoRecovery { .. } => self.no_recovery,

            Unknown(_) => self.unknown_figure,
            NotMeasured { .. } | Unfinished(_) => Inconclusive,

            // The user has accepted what those checks would find, which is not the same as "ok".
            ChecksOff(_) => Harm,
            ExcusedExit(..) | OutlastedFault | MeasuredHarm { .. } => Harm,

            // The wording of a message is weaker evidence than the traffic, so only a limit fails it.
            NewErrors { is_explained, .. } if *is_explained || self.limits.errors.is_some() => Harm,
            NewErrors { .. } => self.unknown_owner,

            Session(problem) => severity_of_session(problem),
        }
    }

    fn severity_of_finding(&self, fact: &FindingFact) -> TrialResult {
        use CheckId::{
            Linearizability, LostMessage, LostWrite, NotSimulated, ServerCrash, StaleRead,
        };

        match (fact.finding.owner(), fact.finding.check) {
            // The clients met another failover than the one in the table.
            (_, ServerCrash | NotSimulated) => Inconclusive,

            (Owner::Client, _) => self.client_fault,
            (Owner::Unknown, check) if check.is_inconclusive() => self.undecided_check,
            (Owner::Unknown, _) => self.unknown_owner,
            (Owner::Servers, CheckId::Bounce) => self.server_bounce,
            (Owner::Servers, _) => Harm,

            // Wrong data are harm even if nobody could have avoided them.
            (Owner::Scenario, LostWrite | LostMessage | StaleRead | Linearizability) => Harm,

            // Errors and waits during the fault are its outage, which the figures measure.
            (Owner::Scenario, _) => TrialResult::Ok,
        }
    }
}

fn severity_of_session(problem: &SessionProblem) -> TrialResult {
    use SessionProblem::*;

    match problem {
        // The model rejects a command that it lacks, which fails a correct program too.
        Failure { lacks_command, .. } if *lacks_command => Inconclusive,
        Failure { .. } | StillRunning { .. } => Failed,
        NotRepaired { .. } => Inconclusive,
        NoFailover => NotTested,

        // A test may have expected it.
        Refusal(_) => TrialResult::Ok,
    }
}
