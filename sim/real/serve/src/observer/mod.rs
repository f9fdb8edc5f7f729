//! The passive observer of real clients' traffic.
//!
//! It records facts and draws no conclusions, which are left to [`traffic`](crate::traffic). The bridge
//! reports the client's end of each connection as the run proceeds, and the trace supplies the
//! server's end afterwards (`servers`). The model and real servers look the same from here.

mod admission;
mod attempt;
mod caller;
mod connection;
mod executions;
mod key_writes;
mod loops;
mod pubsub;
mod replies;
mod requests;
mod servers;
mod session;
mod slot_maps;
mod stalls;
mod texts;

pub(crate) use admission::ObservedTls;
pub(crate) use attempt::{AttemptId, AttemptOutcome, RequestAttempt};
pub(crate) use caller::{CallerLog, InvalidCallLine, ReportedCall};
pub(crate) use connection::{
    ConnectionCloseCause, ConnectionMark, ConnectionSetback, ObservedConnection,
};
pub(crate) use executions::{AttemptExecution, ExecutedReply, ReplyValueType};
pub(crate) use key_writes::{KeyWrite, KeyWriteKind};
pub(crate) use loops::RefusalStreak;
pub(crate) use pubsub::{ObservedSubscription, SubscriptionKind};
pub(crate) use replies::is_usage_error;
pub(crate) use requests::SentRequest;
pub(crate) use servers::ServerHistory;
pub(crate) use session::ConnectionSettings;
pub(crate) use slot_maps::{ObservedSlotMap, slot_map_command};
pub(crate) use texts::RequestTexts;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rebound_engine::{Duration, Time};
use rebound_sim::observed::FailureKind;
use rebound_sim::scenario::programs::CertificateScope;
use rebound_sim::valkey::{ExternalRequestId, Redirect, WriteId};

use self::connection::OpenConnectionState;
use self::loops::{LoopDetector, LoopLimits};
use self::pubsub::PubSubFacts;
use self::slot_maps::ObservedSlotMaps;
use crate::config::SessionConfig;
use crate::resp::Arg;
use crate::step::ServeEndReason;

/// The round trips that a healthy request may take, as for modelled clients.
const HEALTHY_ROUND_TRIPS: u64 = 4;

/// A `WAIT` or `WAITAOF`.
#[derive(Copy, Clone, Debug)]
pub(crate) struct ObservedWait {
    pub connection: u32,
    /// The number of attempts that all clients had begun before it.
    pub attempts_before: u32,
    /// Whether its reply counted the copies that it asked for, or `None` if it got no count.
    pub is_satisfied: Option<bool>,
}

/// The facts about the real clients of one run.
#[derive(Debug, Default)]
pub(crate) struct TrafficObserver {
    /// The time of the latest fact.
    pub now: Time,
    pub connections: Vec<ObservedConnection>,
    open: BTreeMap<u32, OpenConnectionState>,
    /// In the order in which they began.
    pub attempts: Vec<RequestAttempt>,
    pub texts: RequestTexts,
    /// The redirects that [`AttemptOutcome::Redirected`] refers to.
    pub redirects: Vec<Redirect>,
    /// The attempts whose reply was late, each with the time from which the client waited in vain.
    pub delays: BTreeMap<AttemptId, Time>,
    pub setbacks: Vec<ConnectionSetback>,
    /// In order, each after the ID of the next request, its time and its connection.
    pub marks: Vec<(ExternalRequestId, Time, u32, ConnectionMark)>,
    /// The requests whose reply was an array, of which `texts` has only the first failure.
    pub nested_errors: BTreeSet<ExternalRequestId>,
    /// By connection.
    pub tls: BTreeMap<u32, ObservedTls>,
    /// True with `--tls names`.
    certifies_only_names: bool,
    /// The user of each login that names one.
    pub login_users: BTreeMap<ExternalRequestId, Arg>,
    /// The keys or channels of each request that consumes from them, by fingerprint.
    consumed_keys: BTreeMap<u64, Vec<Arg>>,
    pub waits: BTreeMap<ExternalRequestId, ObservedWait>,
    /// The connection and the time of each `SENTINEL` command, and of each request for the slot map.
    pub topology_queries: Vec<(u32, Time)>,
    pub slot_maps: ObservedSlotMaps,
    /// The results of the attempts that can write, whether or not their replies arrived.
    pub executions: BTreeMap<AttemptId, AttemptExecution>,
    pub pubsub: PubSubFacts,
    pub servers: ServerHistory,
    /// Only programs have any.
    pub loops: LoopDetector,
    /// The number of error replies other than redirects, by connection and code.
    pub error_replies: BTreeMap<(u32, String), u64>,
    /// For each plain `GET`, `SET`, `DEL` or `INCR` on the model, its key and the key's latest write.
    pub subjects: BTreeMap<AttemptId, (u32, Option<WriteId>)>,
    /// The index and the time of each exit of a program.
    pub program_exits: Vec<(usize, Time)>,
    /// The first attempt after each `RESET` of the control address.
    pub test_starts: BTreeSet<AttemptId>,
    /// The programs that have had a connection with another program.
    pub programs_with_peers: BTreeSet<usize>,
    pub end: Option<ServeEndReason>,
    /// By program. Empty under `serve`.
    pub callers: Vec<CallerLog>,
    /// By program: the highest latency of a healthy deployment.
    healthy_latencies: Vec<Duration>,
}

impl TrafficObserver {
    pub(crate) fn new(config: &SessionConfig) -> TrafficObserver {
        let groups = config.group..config.group + config.program_count().max(1);
        let latency = |group| {
            config
                .plan
                .longest_round_trip(group)
                .times(HEALTHY_ROUND_TRIPS)
        };
        TrafficObserver {
            certifies_only_names: config.plan.tls() == Some(CertificateScope::Names),
            healthy_latencies: groups.map(latency).collect(),
            loops: LoopDetector::new(LoopLimits::of(&config.plan)),
            ..TrafficObserver::default()
        }
    }

    pub(crate) fn connection(&self, number: u32) -> &ObservedConnection {
        &self.connections[number as usize]
    }

    pub(crate) fn attempt(&self, id: AttemptId) -> &RequestAttempt {
        &self.attempts[id as usize]
    }

    /// Tells the detector of loops that something has arrived on a connection.
    fn note_input(&mut self, connection: u32) {
        if let Some(program) = self.connection(connection).program {
            self.loops.on_input(program, self.now);
        }
    }

    /// Tells the detector of loops that a connection has been dialled, or has carried a request.
    fn note_output(&mut self, connection: u32) {
        if let Some(program) = self.connection(connection).program {
            self.loops.on_output(program, self.now);
        }
    }

    /// Returns the time at which a connection closed, or else the end of the run.
    pub(crate) fn end_of(&self, connection: &ObservedConnection) -> Time {
        connection.closed.map_or(self.now, |(at, _)| at)
    }

    /// Returns the highest latency that a connection has in a healthy deployment.
    pub(crate) fn healthy_latency(&self, connection: u32) -> Duration {
        self.healthy_latencies[self.connection(connection).program.unwrap_or(0)]
    }

    /// Returns the keys that an attempt pops or reads from, or the channels that it subscribes to.
    pub(crate) fn consumed_keys(&self, attempt: &RequestAttempt) -> &[Arg] {
        self.consumed_keys
            .get(&attempt.fingerprint)
            .map_or(&[], Vec::as_slice)
    }

    /// Returns the way in which an attempt has failed, if it has.
    pub(crate) fn failure_of(&self, attempt: &RequestAttempt) -> Option<FailureKind> {
        FailureKind::of(attempt.outcome.for_command()?, self.error_of(attempt))
    }

    /// Returns the error with which an attempt was answered, without its dash.
    pub(crate) fn error_of(&self, attempt: &RequestAttempt) -> Option<&str> {
        self.texts
            .reply(attempt.deciding_request)?
            .strip_prefix('-')
    }

    /// Returns the first exit of a connection's program at or after `since`.
    pub(crate) fn next_exit(&self, connection: &ObservedConnection, since: Time) -> Option<Time> {
        let mut exits = self.program_exits.iter();
        let exit = exits.find(|(program, at)| Some(*program) == connection.program && *at >= since);
        exit.map(|(_, at)| *at)
    }

    /// Records that a request has changed a server's data, with these write IDs.
    pub(crate) fn on_write(&mut self, request: ExternalRequestId, writes: Range<u32>) {
        if let Some(id) = self.texts.attempt_of(request)
            && !writes.is_empty()
        {
            let recorded = &mut self.attempts[id as usize].writes;
            let start = if Range::is_empty(recorded) {
                writes.start
            } else {
                recorded.start
            };
            *recorded = start..writes.end;
        }
    }
}
