//! The reasons why a trial is not "ok", and the names under which reports store them.

use rebound_engine::{Duration, Time};
use rebound_scenario::results::{CheckId, Harm};
use rebound_scenario::scenario::programs::busy_loop::BusyLoop;
use rebound_scenario::scenario::programs::requests::DroppedJob;
use serde::de::{self, Unexpected};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use strum::{IntoStaticStr, VariantArray};

use super::recovery::RecoveryDoubt;
use crate::database_change::DatabaseChange;
use crate::facts::{ExitExcuse, FindingFact, TrialMiss};
use crate::figures::OutageLength;
use crate::lasting::LastingChange;
use crate::limits::{LimitEvidence, LimitKind, UnmetLimit};
use crate::output::{MessageHarm, NewMessage};
use crate::stall::StallTimeouts;
use crate::tally::MeasuredOutage;

/// A reason why a trial is not "ok", with the facts that its explanation needs.
#[derive(Clone, Debug)]
pub enum TrialReason {
    /// A check has a finding.
    Finding(FindingFact),
    /// The program failed, but so could a correct one.
    ExcusedExit(FindingFact, ExitExcuse),
    /// A write was executed twice, as a resend or as two equal calls.
    EqualCalls(FindingFact),
    /// A client stayed unserved long after the servers had recovered.
    SlowRecovery {
        run: usize,
        outage: MeasuredOutage,
        /// The outage of the whole trial.
        length: OutageLength,
    },
    /// A test's client needlessly waited for this long, and only the end of the fault released it.
    WaitedForFault(Duration),
    /// A test does not show whether its client would have followed the servers.
    UnshownRecovery(RecoveryDoubt),
    /// A client would be slow if the unexplained part of its outage were its own.
    UnexplainedOutage,
    /// A service stopped at this time, without an error.
    ProgramStopped(Time),
    /// A program that ends by itself without a fault was stopped this long after its load.
    Unfinished(Duration),
    /// A regular request never resumed.
    WorkStopped {
        request: String,
        at: Time,
        is_at_start: bool,
    },
    /// A regular request resumed only after a long pause.
    WorkPaused { request: String, length: Duration },
    /// A kind of request ran in another database after a reconnect.
    ChangedDatabase(DatabaseChange),
    /// Commands returned to a node that had redirected them. The finding has the first of them.
    Bounced {
        count: u64,
        example: Option<FindingFact>,
    },
    /// A replica kept redirecting the reads of a connection without `READONLY`.
    RedirectedReads { request: String, count: u64 },
    /// The client neither followed these redirects nor sent their requests elsewhere.
    IgnoredRedirects {
        count: u64,
        /// The first one's request.
        request: String,
        /// The text of that redirect.
        redirect: String,
    },
    /// The program tried to connect this often in one second of an outage.
    DialStorm(u64),
    /// The program repeated a refused request without a pause, but that did not end the run.
    BusyLoop(BusyLoop),
    /// The program's traffic did not return to that without the fault.
    LastingChange(LastingChange),
    /// A worker popped a job, and did not send its usual requests for it.
    DroppedJob(DroppedJob),
    /// The program gave up commands that a briefly stalled node was about to answer.
    GaveUpInStall(StallTimeouts),
    /// A failed test ended while this obstacle kept its client from being served.
    EndedUnserved(String),
    /// A limit was exceeded, or may have been.
    Limit(UnmetLimit),
    /// The test that asked for the failover failed, with this message.
    TestFailed(String),
    /// No request matched an armed failover. The text is the predicate of the program's error.
    NeverFired(String),
    /// The failover did not meet the clients.
    Missed(TrialMiss),
    /// No replica took over.
    NotPromoted {
        /// True if the figures have the consequence, which is an outage until a repair.
        stays_down: bool,
    },
    /// The servers stayed down.
    NoPrimary { stays_down: bool },
    /// Writes from around the fault were lost.
    RecentWritesLost { is_unavoidable: bool },
    /// Older writes were lost too. Nobody who accepts the last seconds has accepted that.
    OldDataLost,
    /// The outage lasts until a repair.
    NoRecovery { is_unavoidable: bool },
    /// The run does not show a figure.
    Unknown(UnknownFigure),
    /// The trial could not run, or not to its end.
    NotMeasured { check: CheckId, why: String },
    /// The scenario turns these checks off. There is at least one.
    ChecksOff(Vec<CheckId>),
    /// The outage ended only after the fault did, and no run had a longer fault.
    OutlastedFault,
    /// The figures show harm.
    MeasuredHarm {
        longest: Option<MeasuredOutage>,
        /// True if a test ended during its outage.
        is_cut_short: bool,
    },
    /// The program printed errors that the failover does not excuse.
    NewErrors {
        /// The most serious of them.
        example: NewMessage,
        harm: MessageHarm,
        /// The number of their occurrences.
        count: u64,
        /// True if an outage, a timeout or a server that stays down accounts for all of them.
        is_explained: bool,
    },
    /// A run on request has a problem that belongs to none of its failovers.
    Session(SessionProblem),
}

/// A figure that "ok" would make a claim about, and that the run does not show.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum UnknownFigure {
    Outage,
    /// The outage of a subscriber for which nothing was published.
    SubscriberOutage,
    /// The writes that will be lost when one of two primaries is demoted.
    PendingLoss,
    LostWrites,
}

/// A problem of a whole run in which the program asks for its failovers.
#[derive(Clone, Debug)]
pub enum SessionProblem {
    /// The command failed, or a test without a failover did.
    Failure {
        test: Option<String>,
        message: String,
        /// True if the model rejected a command that real servers have.
        lacks_command: bool,
    },
    /// The command reached the limit of virtual time.
    StillRunning {
        test: Option<String>,
        limit: Time,
    },
    /// The deployment was not healthy again after a test.
    NotRepaired {
        test: String,
        why: String,
    },
    NoFailover,
    /// A control command got this error.
    Refusal(String),
}

/// The kind of a reason. Reports, regression files and `--accept` have its [name](Self::name).
#[derive(Copy, Clone, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum ReasonKind {
    #[strum(transparent)]
    Check(CheckId),
    StoppedEarly,
    Unfinished,
    Paused,
    #[strum(transparent)]
    Limit(LimitKind),
    Missed,
    NoFailover,
    Outage,
    NewErrors,
    BusyLoop,
    LastingChange,
    DroppedJob,
    ChangedDatabase,
    RedirectedReads,
    OldDataLost,
    NoRecovery,
    /// The result of a drill depends on a library that no input names.
    Library,
}

impl Serialize for ReasonKind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl<'de> Deserialize<'de> for ReasonKind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = String::deserialize(deserializer)?;
        let unknown = || de::Error::invalid_value(Unexpected::Str(&name), &"the name of a check");
        ReasonKind::named(&name).ok_or_else(unknown)
    }
}

impl ReasonKind {
    pub const LOST_WRITE: ReasonKind = Self::Check(CheckId::LostWrite);
    pub(super) const NOT_JUDGED: ReasonKind = Self::Check(CheckId::NotJudged);

    pub fn all() -> impl Iterator<Item = ReasonKind> {
        let checks = CheckId::VARIANTS.iter().copied().map(Self::Check);
        let limits = LimitKind::VARIANTS.iter().copied().map(Self::Limit);

        checks
            .chain([Self::StoppedEarly, Self::Unfinished, Self::Paused])
            .chain(limits)
            .chain([
                Self::Missed,
                Self::NoFailover,
                Self::Outage,
                Self::NewErrors,
                Self::BusyLoop,
                Self::LastingChange,
                Self::DroppedJob,
                Self::ChangedDatabase,
                Self::RedirectedReads,
                Self::OldDataLost,
                Self::NoRecovery,
                Self::Library,
            ])
    }

    pub fn name(self) -> &'static str {
        self.into()
    }

    pub fn named(name: &str) -> Option<ReasonKind> {
        Self::all().find(|kind| kind.name() == name)
    }

    /// Returns whether the figure of `harm` says how bad a reason of this kind is.
    pub fn is_measured_by(self, harm: Harm) -> bool {
        let is_time = matches!(harm, Harm::LongOutage | Harm::NoRecovery);
        match self {
            Self::Check(CheckId::StuckClient | CheckId::NoPrimary)
            | Self::Limit(LimitKind::Outage)
            | Self::NoFailover
            | Self::NoRecovery
            | Self::Outage => is_time,
            Self::Check(CheckId::ProgramFailed) => false,
            Self::Check(check) => check.description().harm == harm,
            Self::Limit(LimitKind::LostWrites) | Self::OldDataLost => harm == Harm::LostData,
            Self::Limit(LimitKind::FailedCalls) => harm == Harm::FailedCommands,
            Self::Limit(LimitKind::Errors)
            | Self::StoppedEarly
            | Self::Unfinished
            | Self::Paused
            | Self::Missed
            | Self::NewErrors
            | Self::BusyLoop
            | Self::LastingChange
            | Self::DroppedJob
            | Self::ChangedDatabase
            | Self::RedirectedReads
            | Self::Library => false,
        }
    }

    /// Returns whether its name says more than "not tested" or "inconclusive" does.
    pub(super) fn is_specific(self) -> bool {
        let is_doubt = matches!(self, Self::Check(check) if check.is_inconclusive());
        !is_doubt && self != Self::Missed
    }
}

impl TrialReason {
    pub fn kind(&self) -> ReasonKind {
        use SessionProblem::{Failure, StillRunning};

        match self {
            Self::Finding(fact) | Self::ExcusedExit(fact, _) | Self::EqualCalls(fact) => {
                ReasonKind::Check(fact.finding.check)
            }
            Self::SlowRecovery { .. } | Self::WaitedForFault(_) | Self::UnshownRecovery(_) => {
                ReasonKind::Check(CheckId::StuckClient)
            }
            Self::ProgramStopped(_) | Self::WorkStopped { .. } => ReasonKind::StoppedEarly,
            Self::Unfinished(_) => ReasonKind::Unfinished,
            Self::WorkPaused { .. } => ReasonKind::Paused,
            Self::Bounced { .. } => ReasonKind::Check(CheckId::Bounce),
            Self::IgnoredRedirects { .. } | Self::GaveUpInStall(_) => {
                ReasonKind::Check(CheckId::ErrorSurfaced)
            }
            Self::DialStorm(_) => ReasonKind::Check(CheckId::ConnectionStorm),
            Self::BusyLoop(_) => ReasonKind::BusyLoop,
            Self::LastingChange(_) => ReasonKind::LastingChange,
            Self::DroppedJob(_) => ReasonKind::DroppedJob,
            Self::ChangedDatabase(_) => ReasonKind::ChangedDatabase,
            Self::RedirectedReads { .. } => ReasonKind::RedirectedReads,
            Self::EndedUnserved(_) => ReasonKind::Outage,
            Self::Limit(limit) => ReasonKind::Limit(limit.kind),
            Self::TestFailed(_) | Self::Session(Failure { .. } | StillRunning { .. }) => {
                ReasonKind::Check(CheckId::ProgramFailed)
            }
            Self::Missed(_) | Self::NeverFired(_) => ReasonKind::Missed,
            Self::NotPromoted { .. } | Self::NoPrimary { .. } => ReasonKind::NoFailover,
            Self::RecentWritesLost { .. } => ReasonKind::LOST_WRITE,
            Self::OldDataLost => ReasonKind::OldDataLost,
            Self::NoRecovery { .. } => ReasonKind::NoRecovery,
            Self::UnexplainedOutage | Self::Unknown(_) | Self::Session(_) => {
                ReasonKind::Check(CheckId::NotJudged)
            }
            Self::NotMeasured { check, .. } => ReasonKind::Check(*check),
            Self::ChecksOff(checks) => ReasonKind::Check(checks[0]),
            Self::OutlastedFault | Self::MeasuredHarm { .. } => ReasonKind::Outage,
            Self::NewErrors { .. } => ReasonKind::NewErrors,
        }
    }

    /// Returns whether it only weighs a figure, which the other reasons explain.
    pub fn is_grave_harm(&self) -> bool {
        matches!(
            self,
            Self::RecentWritesLost { .. } | Self::OldDataLost | Self::NoRecovery { .. }
        )
    }

    /// Returns the finding behind it, if a check has given the reason.
    pub fn fact(&self) -> Option<&FindingFact> {
        if let Self::Bounced { example, .. } = self {
            return example.as_ref();
        }
        let (Self::Finding(fact) | Self::ExcusedExit(fact, _) | Self::EqualCalls(fact)) = self
        else {
            return None;
        };
        Some(fact)
    }

    /// Returns the name of its finding's cause, which is empty without a finding.
    pub fn cause(&self) -> &str {
        self.fact().map_or("", |fact| &fact.finding.cause)
    }

    /// Returns the affected request of a program.
    pub fn request(&self) -> Option<&str> {
        if let Self::WorkStopped { request, .. }
        | Self::WorkPaused { request, .. }
        | Self::ChangedDatabase(DatabaseChange { request, .. })
        | Self::RedirectedReads { request, .. }
        | Self::IgnoredRedirects { request, .. } = self
        {
            return Some(request);
        }
        if let Self::BusyLoop(found) = self {
            return found.request();
        }
        self.fact()?.request.as_deref()
    }

    /// Returns the index of the run that shows it.
    pub fn run(&self) -> usize {
        if let Self::SlowRecovery { run, .. } = self {
            return *run;
        }
        if let Self::Limit(unmet) = self
            && let LimitEvidence::HighCountInLongerRun { run, .. } = unmet.evidence
        {
            return run;
        }
        self.fact().map_or(0, |fact| fact.run)
    }
}
