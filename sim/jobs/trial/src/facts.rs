//! The facts that one failover showed, which are all that the judge reads.
//!
//! `whole_run` collects them from the runs of a trial, `on_request` from the period of one test, and
//! `benchmark` from a run without a diagnosis. No fact depends on the command or on a user's limits.

use std::sync::Arc;

use rebound_diagnosis::state::service::REACTION_TIME;
use rebound_engine::{Duration, Time};
use rebound_scenario::results::{CheckId, Finding, Owner, RunReport, StepOutcome};
use rebound_scenario::scenario::Plan;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::churn::ProgramChurn;
use crate::figures::{FailoverFigures, OutageLength};
use crate::lasting::LastingChange;
use crate::output::NewOutput;
use crate::rhythm::RequestSilence;
use crate::stall::StallTimeouts;
use crate::tally::MeasuredOutage;

/// The facts of one failover.
#[derive(Clone, Debug, Default)]
pub struct TrialFacts {
    pub figures: FailoverFigures,
    /// The failover's own run or period, and then any run with a longer fault.
    pub runs: Vec<RunFacts>,
    /// The findings of all runs, the most important first.
    pub findings: Vec<FindingFact>,
    pub checks_off: Vec<CheckId>,
    /// Present if the clients are programs.
    pub churn: Option<ProgramChurn>,
    /// The clause that says what kept a failed test from being served when it ended.
    pub final_obstacle: Option<String>,
    /// The reason why the failover did not meet the clients.
    pub miss: Option<TrialMiss>,
    /// True if a replica should have been promoted.
    pub moves_primary: bool,
    /// True if a drill should have promoted a replica, and ran to its end without doing so.
    pub lacks_promotion: bool,
    /// The reason why a planned failover that was accepted did not move the primary.
    pub failed_hand_over: Option<String>,
    pub unavoidable: UnavoidableHarm,
    pub servers: ServerOutcome,
    pub program: ProgramOutcome,
    /// The time after its load at which a program was stopped that ends by itself without a fault.
    pub stopped_after: Option<Duration>,
    /// True if the failover met a request that the program sends only while it starts.
    pub is_at_start: bool,
    /// The kinds of request that the program sends regularly, but neglected after the fault.
    pub silences: Vec<(String, RequestSilence)>,
    /// The outages of those of them that never resumed.
    pub stopped_work_outages: Vec<MeasuredOutage>,
    /// The signs that a client was unserved for longer than the figures show.
    pub hidden_outages: Vec<HiddenOutage>,
    /// The messages that the fault has added to a program's output, if it also ran without one.
    pub output: Option<NewOutput>,
    /// The client's part of a test's outage until the end of a fault that the outage outlasted.
    pub wait_until_fault_end: Duration,
    /// The commands that a program gave up during a brief stall.
    pub stall_timeouts: Option<StallTimeouts>,
    /// The time that a client may take to follow the servers, unless `stuck-client` is off.
    pub patience: Option<Duration>,
    /// The time for which the failover itself rules out any service. `--max-outage` does not count it.
    pub imposed_outage: Duration,
    /// The ways in which a program's traffic stays different from that without the fault.
    pub lasting_changes: Vec<LastingChange>,
}

/// The harms of a drill that no setting of the deployment prevents. Each is false without that harm.
#[derive(Copy, Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct UnavoidableHarm {
    /// True for a loss of recent writes that the settings bound as tightly as is safe.
    pub loss: bool,
    /// True for an outage that is the price of that bound, and that ends with the partition.
    pub outage: bool,
}

/// The facts that differ between the runs of a trial.
#[derive(Clone, Debug, Default)]
pub struct RunFacts {
    pub outages: Vec<MeasuredOutage>,
    pub lost_writes: Option<u64>,
}

/// The finding of a check, with its circumstances.
#[derive(Clone, Debug)]
pub struct FindingFact {
    pub finding: Arc<Finding>,
    /// The index of the run that has it.
    pub run: usize,
    /// The affected request of a program.
    pub request: Option<String>,
    /// The keys whose data it has harmed. An empty one is unknown.
    pub keys: Vec<String>,
    /// True for a duplicate write that may as well be two equal calls.
    pub may_be_two_calls: bool,
    /// Present if the finding is the failure of a program.
    pub exit: Option<FailedExit>,
}

/// The circumstances of a program's failure.
#[derive(Clone, Debug)]
pub struct FailedExit {
    pub last_message: Option<String>,
    pub excuse: Option<ExitExcuse>,
}

/// A circumstance in which even a correct program can fail.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ExitExcuse {
    /// The servers lost its writes and then served it again, so its assertions may have noticed.
    LostWrites,
    /// It was starting, and a supervisor restarts a program that cannot start.
    Starting,
    /// The servers stayed down.
    NoPrimary,
}

/// The state in which a failover left the servers.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub enum ServerOutcome {
    /// Each shard has one primary, which is a new one if the failover should promote one.
    #[default]
    Recovered,
    /// A replica should have been promoted, but none was.
    NotPromoted,
    NoPrimary,
    TwoPrimaries,
    /// The user's own timeline had no effect on them.
    Undisturbed,
}

/// The way in which a program's work ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ProgramOutcome {
    /// It stayed for as long as it does without a fault. Modelled clients always do.
    #[default]
    Stayed,
    /// A short job or a test suite met the fault, and succeeded before the fault ended.
    PassedEarly,
    /// A service gave up its last connection at this time, without an error.
    Left(Time),
    /// It failed at its work, and not in a check after it.
    FailedAtWork,
    /// A budget stopped the run.
    Interrupted,
    /// Its loop without a pause ended the run.
    EndedInLoop,
    /// The test that asked for the failover ended, with its message if it failed.
    TestEnded { failure: Option<String> },
}

/// A sign of an outage that no request shows in full.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum HiddenOutage {
    /// The program last subscribed at a host that is down.
    SubscribedAtDeadHost,
    /// The program did nothing after the failover but dial the replaced primary.
    DialsOldPrimary,
    /// The outage ended only after the fault did, and no run had a longer fault.
    OutlastedFault,
}

/// The reason why a failover did not test the clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TrialMiss {
    /// The run exceeded the budget of this setting.
    BudgetExhausted(String),
    StepFailed {
        action: Arc<str>,
        reason: Option<String>,
    },
    /// The request at which the failover was placed did not occur.
    RequestNotRepeated,
    /// No request concerned the affected shard.
    Untouched,
    /// No command was served, even before the fault.
    NeverServed,
    RunEndedFirst,
    ProgramEndedFirst,
    FailedAtStart,
    NoDisturbance,
    /// The run ended while the servers were recovering from a requested failover.
    StillRecovering,
    /// A requested failover did not complete, for this reason.
    Incomplete(String),
    /// The test had to use the servers, and did not.
    NoDataRequest,
    OtherShards,
    /// Each request got an error that needs no failover.
    UnrelatedErrors,
    /// No request followed a migrating slot.
    SlotNotFollowed,
    TestEndedFirst,
    /// The failover strikes a replica, and the program uses none.
    NoReplicaRead,
    /// The program found the new primary without the frozen Sentinel.
    SentinelNotUsed,
}

impl TrialMiss {
    /// Returns the reason why a run did not carry out all steps of its failover.
    pub(crate) fn of_steps(report: &RunReport, plan: &Plan) -> Option<TrialMiss> {
        if let Some(stop) = &report.stopped {
            return Some(TrialMiss::BudgetExhausted(stop.setting.clone()));
        }

        let step = report.steps.iter().find(|step| step.failed())?;
        let awaits_request = step.index == 0 && !plan.awaited_requests.is_empty();
        if awaits_request && step.outcome == StepOutcome::NeverTriggered {
            return Some(TrialMiss::RequestNotRepeated);
        }

        Some(TrialMiss::StepFailed {
            action: Arc::clone(&step.action),
            reason: step.reason.clone(),
        })
    }
}

impl FindingFact {
    /// Returns a finding of the first run, without circumstances.
    pub(crate) fn new(finding: &Finding) -> FindingFact {
        FindingFact {
            finding: Arc::new(finding.clone()),
            run: 0,
            request: None,
            keys: Vec::new(),
            may_be_two_calls: false,
            exit: None,
        }
    }

    fn is_clients(&self) -> bool {
        self.finding.owner() == Owner::Client
    }

    pub(crate) fn is_stuck_client(&self) -> bool {
        self.is_clients() && self.finding.check == CheckId::StuckClient
    }
}

/// The conclusions that several rules share.
impl TrialFacts {
    /// Withdraws the certainty of each duplicate whose request the program may have made twice.
    pub fn doubt_duplicates(&mut self, may_be_two_calls: impl Fn(&str) -> bool) {
        for fact in &mut self.findings {
            let is_duplicate = fact.finding.check == CheckId::DuplicateWrite && fact.is_clients();
            if is_duplicate && fact.request.as_deref().is_some_and(&may_be_two_calls) {
                fact.may_be_two_calls = true;
                self.figures.duplicates = None;
            }
        }
    }

    /// Returns whether a test ended before its client had to have followed the servers.
    pub(crate) fn has_passed_before_recovery(&self) -> bool {
        let mut outages = self.own_outages().iter();
        self.program == ProgramOutcome::TestEnded { failure: None }
            && !self.may_hide(HiddenOutage::OutlastedFault)
            && outages.all(|outage| outage.has_ended || outage.client_ns <= REACTION_TIME.0)
    }

    /// Returns the outages of the failover's own run or period.
    pub(crate) fn own_outages(&self) -> &[MeasuredOutage] {
        self.runs.first().map_or(&[], |run| &run.outages)
    }

    pub(crate) fn may_hide(&self, outage: HiddenOutage) -> bool {
        self.hidden_outages.contains(&outage)
    }

    /// Returns whether a client may not take this many nanoseconds to follow the servers.
    pub(crate) fn is_too_slow(&self, nanos: u64) -> bool {
        self.patience.is_some_and(|patience| nanos > patience.0)
    }

    fn has_slow_client(&self) -> bool {
        let mut outages = self.runs.iter().flat_map(|run| &run.outages);
        outages.any(|outage| self.is_too_slow(outage.client_ns))
    }

    /// Returns whether a client stayed unserved for too long while the servers could serve it.
    pub(crate) fn has_stuck_client(&self) -> bool {
        self.has_slow_client() || self.findings.iter().any(FindingFact::is_stuck_client)
    }

    /// Returns the excuse for a program's failure. A client with another fault has none, because it
    /// may have caused the loss, or failed for that other reason.
    pub(crate) fn excuse_for(&self, fact: &FindingFact) -> Option<ExitExcuse> {
        let excuse = fact.exit.as_ref()?.excuse?;
        let is_other_fault = |other: &FindingFact| other.is_clients() && other.exit.is_none();
        let has_other_fault = self.has_slow_client() || self.findings.iter().any(is_other_fault);

        (fact.is_clients() && !has_other_fault).then_some(excuse)
    }

    pub(crate) fn has_unexcused_exit(&self) -> bool {
        let mut exits = self.findings.iter().filter(|fact| fact.exit.is_some());
        exits.any(|exit| exit.is_clients() && self.excuse_for(exit).is_none())
    }

    pub(crate) fn has_failed_to_start(&self) -> bool {
        let mut excuses = self
            .findings
            .iter()
            .filter_map(|fact| self.excuse_for(fact));
        excuses.any(|excuse| excuse == ExitExcuse::Starting)
    }

    /// Returns whether a client stayed stuck or died, by its own fault.
    pub(crate) fn is_stuck_or_dead(&self) -> bool {
        let is_unserved = !self.figures.recovered;
        let has_exited = is_unserved || self.program == ProgramOutcome::FailedAtWork;

        let is_stuck = is_unserved && self.has_stuck_client();
        let is_dead = has_exited && self.has_unexcused_exit();
        is_stuck || is_dead || self.program == ProgramOutcome::EndedInLoop
    }

    /// Returns the time at which a service stopped, if no error or wait explains that.
    pub(crate) fn stopped_silently_at(&self) -> Option<Time> {
        let ProgramOutcome::Left(time) = self.program else {
            return None;
        };
        (!self.is_stuck_or_dead()).then_some(time)
    }

    /// Returns the requests that a program neglected, unless it was unserved until the end.
    pub(crate) fn neglected_work(&self) -> &[(String, RequestSilence)] {
        if self.program == ProgramOutcome::Stayed && !self.figures.is_unserved_at_end() {
            &self.silences
        } else {
            &[]
        }
    }

    /// Returns whether a worker waits where it gets no element, although its pop seems served.
    pub(crate) fn waits_in_other_database(&self) -> bool {
        let mut changes = self.churn.iter().flat_map(|churn| &churn.database_changes);
        changes.any(|change| change.is_blocking)
    }

    /// Returns the figures that a row shows. A regular request that never resumes has an outage to
    /// the end, although the program's other requests are served again.
    pub fn reported_figures(&self) -> FailoverFigures {
        let mut figures = self.figures.clone();

        if self.waits_in_other_database() {
            let [writes, _] = figures.outages();
            figures.write_outage = Some(writes.worst(OutageLength::AtLeastNs(0)));
        }

        // A supervisor restarts a program that cannot start.
        if self.is_at_start || self.neglected_work().is_empty() {
            return figures;
        }

        for outage in &self.stopped_work_outages {
            figures.include(outage);
            figures.client_outage_ns = None;
        }
        figures
    }

    /// Returns whether the program was free to end before the recovery, as a test is.
    pub(crate) fn may_end_early(&self) -> bool {
        matches!(
            self.program,
            ProgramOutcome::PassedEarly | ProgramOutcome::TestEnded { .. }
        )
    }

    /// Returns whether the fault struck the clients at their work.
    pub(crate) fn has_met_fault(&self) -> bool {
        self.miss.is_none() && !self.has_failed_to_start()
    }

    /// Returns whether the program succeeded without ever needing the new primary.
    pub(crate) fn has_ended_before_failover(&self) -> bool {
        let has_followed = self.servers != ServerOutcome::NotPromoted && self.figures.recovered;
        self.program == ProgramOutcome::PassedEarly && self.moves_primary && !has_followed
    }

    /// Returns whether the clients went through the whole failover.
    pub(crate) fn is_tested(&self) -> bool {
        let has_failed_over = matches!(
            self.servers,
            ServerOutcome::Recovered | ServerOutcome::TwoPrimaries
        );
        self.has_met_fault() && has_failed_over && !self.has_ended_before_failover()
    }
}
