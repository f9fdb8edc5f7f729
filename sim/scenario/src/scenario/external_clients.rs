//! External clients: real client programs, live or recorded, that replace a scenario's clients.
//!
//! They exchange the same inputs and effects with the simulated network as the model's clients, so
//! the same checks apply. They all share one machine: assigning a connection to another client
//! changes only the names in the trace.

use std::fmt::Debug;
use std::sync::Arc;

use super::budget::EXTERNAL_CLIENT_EVENTS;
use super::wire_evidence::{PossibleWrite, StalledConsumer};
use crate::scenario::{ClientGroup, HostSelector, Plan};
use rebound_client::{self as client, ClientId, ConnSlot, PendingCommandInfo, Policy, Workload};
use rebound_engine::{Duration, Time};
use rebound_server::sentinel::SentinelInfo;
use rebound_server::valkey::{
    Addr, ExternalCommandHandler, ExternalRequestId, NodeId, Reply, Request, WriteId,
};

/// The effects of external clients, each with the client that caused it. Connection slots are
/// numbered across all clients in dial order and are never reused.
pub type Effects = Vec<(ClientId, client::Effect)>;

/// The external clients of one run.
pub trait ExternalClients: ExternalCommandHandler {
    /// Returns the time of the clients' next spontaneous action, if it is before `until`.
    /// `listening` holds, for each server host, whether it accepts connections.
    fn next_step(&mut self, now: Time, until: Time, listening: &[bool]) -> Option<Time>;

    /// Performs the action that [`next_step`](Self::next_step) announced.
    fn step(&mut self, now: Time, effects: &mut Effects);

    /// Handles an event from the network.
    fn handle(&mut self, now: Time, input: client::Input, effects: &mut Effects);

    /// Executes a request on a Sentinel. Returns `true` if the connection is subscribed afterwards.
    fn call_sentinel(&mut self, call: ExternalRequestId, sentinel: &SentinelInfo<'_>) -> bool;

    /// Returns `true` once every client has left and none will connect again.
    fn are_gone(&self) -> bool;

    /// Returns the bytes of a request that has reached a real server.
    fn request_bytes(&mut self, _request: Request) -> Vec<u8> {
        Vec::new()
    }

    /// Takes bytes that a real server has written to a connection, and returns the replies that
    /// they complete. The implementation keeps the bytes until the network delivers each reply.
    fn server_wrote(
        &mut self,
        _on: ConnSlot,
        _bytes: &[u8],
        _server: &ReplyingRealServer<'_>,
    ) -> Vec<RealReply> {
        Vec::new()
    }

    /// Describes a request that [`server_wrote`](Self::server_wrote) has just returned, if it may
    /// have changed data.
    fn possible_write(&self, _call: ExternalRequestId) -> Option<PossibleWrite> {
        None
    }

    /// Records that a request has changed a real server's data, under this ID.
    fn record_write(&mut self, _call: ExternalRequestId, _write: WriteId) {}

    /// Returns the clients' wall clock at the start of the run, as the time since 1970.
    fn wall_clock(&self) -> Option<Duration> {
        None
    }
}

/// A reply of a real server, with the request that it answers unless it was pushed.
pub type RealReply = (Option<Request>, Reply);

/// A real server that has written to an external client.
#[non_exhaustive]
pub struct ReplyingRealServer<'a> {
    /// The node, or `None` for a Sentinel.
    pub node: Option<NodeId>,
    /// Translates the text of an error reply, if it is a redirect or an error that the model has.
    pub read_error: &'a dyn Fn(&str) -> Option<Reply>,
}

impl<'a> ReplyingRealServer<'a> {
    /// Describes a server.
    pub fn new(node: Option<NodeId>, read_error: &'a dyn Fn(&str) -> Option<Reply>) -> Self {
        ReplyingRealServer { node, read_error }
    }
}

/// A recording of external clients, from which a run can be replayed and described.
pub trait RecordedClients: Debug + Send + Sync {
    /// Returns clients that replay the recording.
    fn guests(&self) -> Box<dyn ExternalClients + '_>;

    /// Returns the path of the recording.
    fn file(&self) -> &str;

    /// Returns the text of a request, shortened for a story.
    fn request(&self, call: ExternalRequestId) -> Option<&str>;

    /// Returns the text of the reply to a request, shortened for a story.
    fn reply(&self, call: ExternalRequestId) -> Option<&str>;

    /// Maps a write ID of the clients' trace events, which count writes as they are issued, to that
    /// of the servers, which count them as they are executed. Returns `None` if the write changed
    /// nothing.
    fn stored(&self, write: WriteId) -> Option<WriteId>;

    /// Returns whether `WAIT` or `WAITAOF` confirmed the writes of a client's command, or `None` if
    /// neither followed it.
    fn is_confirmed_by_wait(&self, _client: ClientId, _command: u32) -> Option<bool> {
        None
    }

    /// Returns the name of a client's command, if its kind stands for many commands.
    fn command_name(&self, _client: ClientId, _command: u32) -> Option<&str> {
        None
    }

    /// Returns the consumers that never resumed after a failure.
    fn stalled_consumers(&self) -> &[StalledConsumer] {
        &[]
    }

    /// Describes the data commands that the model rejected and a real server would have executed.
    fn unmodelled_commands(&self) -> Option<&str> {
        None
    }

    /// Returns the real name of a key number.
    fn key(&self, key: u32) -> Option<&str>;

    /// Returns the real name of a channel number.
    fn channel(&self, channel: u32) -> Option<&str>;

    /// Returns the exit of each client, in client order.
    fn departures(&self) -> &[ClientExitState];

    /// Returns the reason why a run without findings is inconclusive, if there is one.
    fn cut_short(&self) -> Option<&str>;
}

/// The identity of an external client.
#[derive(Clone, Debug)]
pub struct ExternalClientIdentity {
    /// The name in reports.
    pub name: String,
    /// `true` if the client has sent `READONLY`, and so accepts stale reads.
    pub readonly: bool,
}

/// The state of an external client when it left.
#[derive(Clone, Debug, Default)]
pub struct ClientExitState {
    /// The last time at which the client was present. Later time does not count as an outage.
    pub at: Time,
    /// The unfinished commands, oldest first.
    pub unfinished: Vec<PendingCommandInfo>,
}

impl Plan {
    /// Returns this plan with external clients in place of its own. They inherit the paths and
    /// faults of the client group at index `group`, and connect to `start` first.
    pub fn with_external_clients(
        &self,
        (group, start): (usize, Addr),
        clients: &[ExternalClientIdentity],
        recording: Arc<dyn RecordedClients>,
    ) -> Plan {
        let own_group = |external: &ExternalClientIdentity| ClientGroup {
            name: external.name.clone(),
            count: 1,
            start: vec![start],
            arrive: (Time::ZERO, Time::ZERO),
            // Placeholders: external clients follow no policy and no workload.
            policy: Policy {
                readonly: external.readonly,
                ..client::PRESETS[0].policy()
            },
            workload: Workload::default(),
        };
        let mut plan = Plan {
            groups: clients.iter().map(own_group).collect(),
            visit: Some(recording),
            ..self.clone()
        };
        plan.zones.groups = vec![self.zones.of_group(group); clients.len()];
        let stays = |end: &mut HostSelector| {
            if *end == HostSelector::Group(group) {
                *end = HostSelector::Clients;
            }
            !matches!(end, HostSelector::Group(_))
        };
        plan.network.paths.retain_mut(|path| stays(&mut path.from));
        let timeline = plan.timeline.iter_mut().map(|item| &mut item.action);
        for action in timeline.chain(plan.faults.specs.iter_mut().map(|spec| &mut spec.action)) {
            if let Some(paths) = action.paths_mut() {
                paths.ends.retain_mut(|(from, to)| stays(from) && stays(to));
            }
        }
        if plan.limits.max_events != Plan::DEFAULT_MAX_EVENTS {
            plan.limits.max_events += EXTERNAL_CLIENT_EVENTS;
        }
        // The end of a run must not depend on how connections are assigned to clients.
        plan.limits.max_memory = u64::MAX;
        plan
    }
}
