//! External clients: real client programs, live or recorded, that replace a scenario's clients.
//!
//! They exchange the same inputs and effects with the simulated network as the model's clients, so
//! the same checks apply. The clients of `serve` share one machine, and so do those of each
//! program: assigning a connection to another of them changes only the names in the trace.

use std::any::Any;
use std::fmt::Debug;
use std::sync::Arc;

use super::budget::EXTERNAL_CLIENT_EVENTS;
use super::intervention::Intervention;
use super::plan::number_clients;
use super::programs::busy_loop::BusyLoop;
use super::programs::requests::{DroppedJob, ProgramRequest, RequestNames};
use super::programs::sockets::{DeliveryQuery, SynResponse};
use super::programs::wire_state::{LostSetting, SlotMapAnswer};
use super::programs::{ProgramEvent, ProgramInput};
use super::wire_evidence::{
    ClientStall, CommandCatalog, ObservedHop, OvertakenCommand, PossibleWrite, SubscriberSilence,
};
use super::wire_log::WireLog;
use crate::scenario::{Action, ClientGroup, HostSelector, Plan};
use rebound_client::{self as client, ClientId, ConnSlot, PendingCommandInfo, Workload};
use rebound_engine::{Duration, Time};
use rebound_net::HostId;
use rebound_server::sentinel::SentinelInfo;
use rebound_server::valkey::{
    Addr, ExternalCommandHandler, ExternalRequestId, HashSlot, Message, NodeId, Reply, Request,
    WriteId,
};

/// The effects of external clients, each with the client that caused it. Connection slots are
/// numbered across all clients in dial order and are never reused. The first external client has
/// the ID zero here, even if modelled clients precede it in the plan.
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

    /// Announces that every step of the timeline has run by `now`. Its faults may still last.
    fn note_last_step(&mut self, now: Time);

    /// Hands an input to the program with this index.
    fn control_program(&mut self, now: Time, program: usize, input: ProgramInput);

    /// Takes the event of the last [`step`](Self::step), with its program's index, if it had one.
    fn take_program_event(&mut self) -> Option<(usize, ProgramEvent)>;

    /// Leaves the write IDs below `next` to modelled clients. Returns the first ID that neither
    /// they nor the external clients have used.
    fn skip_write_ids(&mut self, next: WriteId) -> WriteId;

    /// Takes the next message that the last step or input has sent, after its effects.
    fn take_message(&mut self) -> Option<(ConnSlot, Message)>;

    /// Describes an unanswered request, unless it is housekeeping or leaves a transaction open.
    fn open_request(&self, call: ExternalRequestId) -> Option<ProgramRequest>;

    /// Asks for the run to be discarded and repeated with these names. Returns whether it will be.
    fn start_over(&mut self, names: RequestNames) -> bool;

    /// Receives the command table of the real servers, before the first step.
    fn set_command_catalog(&mut self, catalog: Arc<dyn CommandCatalog>);

    /// Returns the bytes of a [`Message::Bytes`] that has reached a real server.
    fn opaque_bytes(&mut self, on: ConnSlot) -> Vec<u8>;

    /// Returns the interventions that the replies in [`server_wrote`](Self::server_wrote) have proven.
    fn take_interventions(&mut self, on: ConnSlot) -> Vec<Intervention>;

    /// Returns a message for the bytes that [`server_wrote`](Self::server_wrote) has left over.
    fn take_partial_reply(&mut self, on: ConnSlot) -> Option<Message>;

    /// Handles the arrival of such a message at the client.
    fn deliver_partial_reply(&mut self, now: Time, on: ConnSlot);

    /// Returns the message with which a server continues a TLS handshake. It arrives as a partial reply.
    fn answer_handshake(&mut self, on: ConnSlot) -> Option<Message>;

    /// Announces that the FIN which arrives next comes from a running server, and not from its death.
    fn announce_orderly_close(&mut self, on: ConnSlot);

    /// Frees the programs' send buffers, ahead of a [`next_step`](Self::next_step) with this `until`.
    fn collect_acknowledgements(&mut self, until: Time, progress: DeliveryQuery<'_>);

    /// Returns whether a client opens a real server's window by reading. Any other takes all output.
    fn has_receive_window(&self, on: ConnSlot) -> bool;

    /// Returns the reaction to the SYN of the connection between programs with this number.
    fn answer_syn(&self, number: u32) -> SynResponse;

    /// Returns the bytes of a request that has reached a real server.
    fn request_bytes(&mut self, request: Request) -> Vec<u8>;

    /// Takes bytes that a real server has written to a connection, and returns the replies that
    /// they complete. The implementation keeps the bytes until the network delivers each reply.
    fn server_wrote(
        &mut self,
        on: ConnSlot,
        bytes: &[u8],
        server: &ReplyingRealServer<'_>,
    ) -> Vec<RealReply>;

    /// Describes a request that [`server_wrote`](Self::server_wrote) has just returned, if it may
    /// have changed data.
    fn possible_write(&self, call: ExternalRequestId) -> Option<PossibleWrite>;

    /// Records that a request has changed a real server's data, under this ID.
    fn record_write(&mut self, call: ExternalRequestId, write: WriteId);

    /// Records the most by which a request can have raised a real server's change count.
    fn record_change_count(&mut self, call: ExternalRequestId, changes: u64);

    /// Ends the turn of a real server, with the bytes that it has sent to one of its replicas.
    fn end_server_turn(&mut self, replicated: &[u8]);

    /// Returns the clients' wall clock at the start of the run, as the time since 1970.
    fn wall_clock(&self) -> Option<Duration>;
}

/// A reply of a real server, with the request that it answers unless it was pushed.
pub type RealReply = (Option<Request>, Reply);

/// A real server that has written to an external client.
pub struct ReplyingRealServer<'a> {
    /// The node, or `None` for a Sentinel.
    pub node: Option<NodeId>,
    /// Translates the text of an error reply, if it is a redirect or an error that the model has.
    pub read_error: &'a dyn Fn(&str) -> Option<Reply>,
}

/// A recording of external clients, from which a run can be replayed and described.
pub trait RecordedClients: Debug + Send + Sync {
    /// Returns clients that replay the recording.
    fn guests(&self) -> Box<dyn ExternalClients + '_>;

    /// Returns the simulator's `ObservedRun`, a type that this crate cannot name. If there is one,
    /// a run plays it instead of simulating the [`guests`](Self::guests).
    fn observed_run(&self) -> Option<&dyn Any> {
        None
    }

    /// Returns the path of the recording.
    fn file(&self) -> &str;

    /// Returns a hash of everything that programs sent, received and printed, or `None` for the
    /// clients of `serve`.
    fn program_digest(&self) -> Option<&str> {
        None
    }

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

    /// Returns the name of a client's command as it was sent, unless it is a transaction.
    fn command_name(&self, _client: ClientId, _command: u32) -> Option<&str> {
        None
    }

    /// Returns the end of the connection to `peer` that was dialled last by this time.
    fn connection_end(&self, _peer: HostId, _dialled_at: Time) -> Option<Time> {
        None
    }

    /// Returns the times at which a client's process asked a Sentinel, or asked for the slot map.
    fn topology_queries(&self, _client: ClientId) -> Vec<Time> {
        Vec::new()
    }

    /// Returns the requests that got a redirect which their client could have followed, and did not.
    fn ignored_redirects(&self) -> Vec<ProgramRequest> {
        Vec::new()
    }

    /// Returns the slot maps that a client's process has received, in order. Each answers for the
    /// slot of the client's last request `until` a time in the shard that first had this primary.
    fn slot_maps(&self, _client: ClientId, _shard: NodeId, _until: Time) -> Vec<SlotMapAnswer> {
        Vec::new()
    }

    /// Returns the settings that clients did not repeat after a reconnect, in order of time.
    fn lost_settings(&self) -> &[LostSetting] {
        &[]
    }

    /// Returns the popped jobs that their workers appear to have dropped.
    fn dropped_jobs(&self) -> Vec<DroppedJob> {
        Vec::new()
    }

    /// Returns the requests in the order in which they were sent.
    fn program_requests(&self) -> Vec<ProgramRequest> {
        Vec::new()
    }

    /// Returns the traffic of a client's process, or of all clients. `command` is its subject.
    fn wire_log(&self, _client: Option<ClientId>, _command: Option<u32>) -> WireLog {
        WireLog::default()
    }

    /// Returns the last request of a client's command.
    fn command_request(&self, _client: ClientId, _command: u32) -> Option<ProgramRequest> {
        None
    }

    /// Returns the first key of a client's command.
    fn command_key(&self, _client: ClientId, _command: u32) -> Option<&str> {
        None
    }

    /// Returns the first key or channel of each write in a client's command, which may be a transaction.
    fn written_keys(&self, _client: ClientId, _command: u32) -> Vec<String> {
        Vec::new()
    }

    /// Returns the text of the error reply that ended a client's command.
    fn command_error(&self, _client: ClientId, _command: u32) -> Option<&str> {
        None
    }

    /// Returns the hops of a client's command, in order.
    fn command_hops(&self, _client: ClientId, _command: u32) -> &[ObservedHop] {
        &[]
    }

    /// Returns whether a client's command is one shard's part of a broadcast, such as `FLUSHALL`.
    fn is_broadcast_part(&self, _client: ClientId, _command: u32) -> bool {
        false
    }

    /// Returns whether a client sent the same bytes after a command, as what seems a new one.
    fn is_followed_by_identical(&self, _client: ClientId, _command: u32) -> bool {
        false
    }

    /// Returns the slot of a client's command, which its trace events do not show. A part of a
    /// broadcast has the first slot of its shard.
    fn command_slot(&self, _client: ClientId, _command: u32) -> Option<HashSlot> {
        None
    }

    /// Returns how many connections a client opens in ordinary work, within the interval of
    /// `connection-storm`.
    fn ordinary_dial_count(&self, _client: ClientId) -> u32 {
        0
    }

    /// Returns the outages in which clients had no open command.
    fn stalls(&self) -> &[ClientStall] {
        &[]
    }

    /// Returns the commands that outlasted their outages, sorted by client and number.
    fn overtaken_commands(&self) -> &[OvertakenCommand] {
        &[]
    }

    /// Returns the time at which a client was served again while this command was still waiting.
    fn overtaken_at(&self, client: ClientId, number: u32) -> Option<Time> {
        let commands = self.overtaken_commands();
        let index = commands
            .binary_search_by_key(&(client, number), |command| {
                (command.client, command.number)
            })
            .ok()?;
        Some(commands[index].overtaken_at)
    }

    /// Returns the outages that only undelivered messages show.
    fn subscriber_silences(&self) -> &[SubscriberSilence] {
        &[]
    }

    /// Returns the times at which nodes refused a request as they would have refused any client's.
    fn refusals(&self) -> &[(NodeId, Time)] {
        &[]
    }

    /// Returns the programs' loops without a pause.
    fn busy_loops(&self) -> &[BusyLoop] {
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

/// Returns a group of one external client. Its policy and its workload are placeholders.
pub(super) fn external_group(name: &str, start: Addr) -> ClientGroup {
    ClientGroup {
        name: name.to_owned(),
        first_client: 0,
        count: 1,
        start: vec![start],
        arrive: (Time::ZERO, Time::ZERO),
        policy: client::PRESETS[0].policy(),
        workload: Workload::default(),
    }
}

impl Plan {
    /// Returns the groups whose clients Rebound models. They precede those of external clients.
    pub fn modelled_groups(&self) -> &[ClientGroup] {
        match (self.programs(), &self.visit) {
            (Some(programs), _) => &self.groups[..programs.first_group],
            (None, Some(_)) => &[],
            (None, None) => &self.groups,
        }
    }

    /// Returns the number of modelled clients, which is the ID of the first external one.
    pub fn modelled_clients(&self) -> u32 {
        self.modelled_groups().last().map_or(0, ClientGroup::end)
    }

    /// Returns `true` if a client belongs to a program or to a session of `serve`.
    pub fn is_external(&self, client: ClientId) -> bool {
        client.0 >= self.modelled_clients()
    }

    /// Returns `true` if an observer has judged the contents of a client's requests.
    pub fn is_observed(&self, client: ClientId) -> bool {
        self.visit
            .as_ref()
            .is_some_and(|visit| visit.observed_run().is_some())
            && self.is_external(client)
    }

    /// Returns the hops of a command as the wire shows them. A modelled client has none.
    pub fn observed_hops(&self, client: ClientId, command: u32) -> &[ObservedHop] {
        match &self.visit {
            Some(clients) => clients.command_hops(client, command),
            None => &[],
        }
    }

    /// Returns `true` if any client is [external](Self::is_external).
    pub fn has_external_clients(&self) -> bool {
        self.visit.is_some() || self.programs().is_some()
    }

    /// Returns the recording, if the plan replays a session of `serve`.
    pub fn session(&self) -> Option<&dyn RecordedClients> {
        if self.programs().is_some() {
            return None;
        }
        self.visit.as_deref()
    }

    /// Returns this plan with external clients in place of its own. They inherit the paths and
    /// faults of the client group at index `group`, and connect to `start` first.
    pub fn with_external_clients(
        &self,
        (group, start): (usize, Addr),
        clients: &[ExternalClientIdentity],
        recording: Arc<dyn RecordedClients>,
    ) -> Plan {
        let own_group = |external: &ExternalClientIdentity| {
            let mut group = external_group(&external.name, start);
            group.policy.readonly = external.readonly;
            group
        };
        let mut plan = Plan {
            groups: clients.iter().map(own_group).collect(),
            ..self.clone()
        };
        number_clients(&mut plan.groups);
        plan.zones.groups = vec![self.zones.of_group(group); clients.len()];
        plan.redirect_group_paths(|other| (other == group).then_some(HostSelector::Clients));
        plan.attach_recording(recording);
        plan
    }

    /// Replaces each group in the network's paths and in faults. A path is removed if `replacement`
    /// has none for its group.
    pub(super) fn redirect_group_paths(
        &mut self,
        replacement: impl Fn(usize) -> Option<HostSelector>,
    ) {
        let stays = |end: &mut HostSelector| {
            let HostSelector::Group(group) = *end else {
                return true;
            };
            replacement(group).inspect(|new| *end = *new).is_some()
        };
        self.network.paths.retain_mut(|path| stays(&mut path.from));
        for paths in self.actions_mut().filter_map(Action::paths_mut) {
            paths.ends.retain_mut(|(from, to)| stays(from) && stays(to));
        }
    }

    pub(super) fn actions_mut(&mut self) -> impl Iterator<Item = &mut Action> {
        let timeline = self.timeline.iter_mut().map(|item| &mut item.action);
        timeline.chain(self.faults.specs.iter_mut().map(|spec| &mut spec.action))
    }

    pub(super) fn attach_recording(&mut self, recording: Arc<dyn RecordedClients>) {
        self.visit = Some(recording);
        if self.limits.max_events != Plan::DEFAULT_MAX_EVENTS {
            self.limits.max_events += EXTERNAL_CLIENT_EVENTS;
        }
        // The end of a run must not depend on how connections are assigned to clients.
        self.limits.max_memory = u64::MAX;
    }
}
