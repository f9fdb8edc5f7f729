//! The simulated world: servers, clients, network, timeline and checks, built from a scenario.
//!
//! Servers and clients are state machines that know neither the scheduler nor each other. This
//! module hands them their inputs and carries out their effects. `process` defines the interface
//! that modelled servers, modelled Sentinels and real processes share.
//!
//! With hundreds of clients, a run is limited by instructions; with thousands, by cache misses. The
//! design keeps both low:
//!
//! - Events are two words, queued in a hierarchical timing wheel.
//! - Messages and records are small `Copy` values, and lists share arenas.
//! - A world reuses its memory between seeds, so events do not allocate.
//! - From 1,000 clients, the world prefetches the memory of upcoming events.

mod blocking_pops;
mod budget;
mod bus;
mod client_metrics;
mod clients;
mod conclusion;
pub mod control;
mod counters;
mod coverage;
mod dispatch;
mod event;
mod external_clients;
mod failover_phases;
mod faults;
mod hand_overs;
mod harm;
mod inspection;
mod lifecycle;
mod memory;
mod name_monitor;
mod names;
mod nodes;
mod outages;
mod playback;
mod prefetch;
mod process;
mod process_faults;
mod program_sockets;
mod program_tls;
mod programs;
mod progress;
mod proxies;
mod real;
mod recorder;
mod request_triggers;
mod reshard;
mod rule_usage;
mod runner;
mod sentinel;
mod sentinel_hosts;
mod sequence;
mod server;
mod setup;
mod slowdown;
mod steps;
mod timeline;
mod unused_slots;
mod verdict;
mod warm_up;

pub use faults::{SampledFault, random_faults};
pub use progress::RunProgress;
pub use runner::ScenarioRunner;
pub use setup::client_specs;

use std::sync::Arc;

use self::budget::EventBudgetBucket;
use self::clients::{ClientHandle, SimulatedClient};
use self::event::{PackedEvent, ScheduledEvent};
use self::external_clients::ExternalClientConnections;
use self::faults::InjectedFault;
use self::nodes::NodeHost;
use self::process::HostOwner;
use self::real::RealServerDriver;
use self::recorder::TraceRecorder;
use self::sentinel::ModelledSentinel;
use self::sentinel_hosts::SentinelHost;
use self::server::ModelledServer;
use self::timeline::PendingTimelineStep;
use crate::dns::DnsResolver;
use crate::trace::{Event as TraceEvent, OutgoingMessage, SinkWithTraceLevel};
use rebound_client::{self as client, ClientId, ClientSpec};
use rebound_engine::prefetch::Stage;
use rebound_engine::{PostFaultPhase, RandomChooser, StreamId, Time};
use rebound_net::{ConnId, ConnectionSide, HostId, NetEvent, Network, TcpEvent};
use rebound_scenario::scenario::Plan;
use rebound_server::sentinel::{self as sentinel_model, SentinelHelloInterner, SentinelId};
use rebound_server::valkey::{self, Behaviour, Message, MessagePayloadStore, WriteId};

/// The scheduler of a run.
pub(crate) type Scheduler = rebound_engine::Scheduler<PackedEvent>;

/// All state of a run except its scheduler. It is reset and reused for the next seed.
pub(crate) struct WorldState {
    plan: Arc<Plan>,
    version: &'static Behaviour,
    net: Network<Message>,
    /// The owners of the hosts that accept connections. Client hosts are numbered after them.
    host_owners: Vec<HostOwner>,
    nodes: Vec<NodeHost>,
    /// One for each node, unless the servers are real.
    modelled_servers: Vec<ModelledServer>,
    /// The plan's address book, with the moves of this run.
    addresses: valkey::AddressBook,
    /// The addresses that nodes have left, and that refuse connections.
    refusing_addresses: Vec<valkey::Addr>,
    /// The processes that have received `SIGTERM`, each with its generation.
    terminated: Vec<(sentinel_model::InstanceId, u32)>,
    proxy_backends: Vec<proxies::ProxyBackend>,
    /// The connection attempts of real servers by path, if the scenario limits them.
    server_dials: std::collections::BTreeMap<(rebound_net::HostId, rebound_net::HostId), u32>,
    /// The steps that wait for a state, each with the start of its wait.
    waiting_steps: Vec<(u16, Time)>,
    /// The reshardings that have begun, including those that have ended.
    reshardings: Vec<reshard::RunningResharding>,
    /// The targets of the scenario's DNS names.
    dns_targets: Vec<names::DnsTargets>,
    resolver: DnsResolver,
    /// The modelled clients. External ones are numbered after them.
    clients: Vec<SimulatedClient>,
    client_specs: Vec<ClientSpec>,
    programs: Vec<programs::ProgramHost>,
    sentinels: Vec<SentinelHost>,
    /// One for each Sentinel, unless the servers are real.
    modelled_sentinels: Vec<ModelledSentinel>,
    hellos: SentinelHelloInterner,
    /// The Sentinel that was elected last.
    leader: Option<SentinelId>,
    payloads: MessagePayloadStore,
    next_write: WriteId,
    pending_steps: Vec<PendingTimelineStep>,
    injected_faults: Vec<InjectedFault>,
    /// The number of path changes by faults. It counts towards the event budget.
    paths_changed: u64,
    /// `None` if the plan has a fixed event budget.
    load_budget: Option<EventBudgetBucket>,
    /// This seed's draws for each of the plan's random faults.
    sampled_faults: Vec<SampledFault>,
    fault_streams: Vec<StreamId>,
    healed: bool,
    recorder: TraceRecorder,
    node_effects: Vec<valkey::Effect>,
    client_effects: Vec<client::Effect>,
    sentinel_effects: Vec<sentinel_model::Effect>,
    /// The slots for which the current client dialled an address that does not resolve.
    unresolved_slots: Vec<client::ConnSlot>,
    /// The real processes of all nodes and Sentinels, unless the servers are modelled.
    real: Option<Box<RealServerDriver>>,
}

/// A run in progress: the world's state, the trace sink and any external clients.
pub(crate) struct ActiveRun<'a> {
    state: &'a mut WorldState,
    sink: SinkWithTraceLevel<'a>,
    external: Option<ExternalClientConnections<'a>>,
    progress: Option<&'a RunProgress>,
    /// The connection of the request whose trigger is firing.
    request_connection: Option<ConnId>,
}

/// [`ActiveRun::transmit`] with split borrows, for a message that is stored in the world's state.
#[inline(always)]
fn transmit(
    net: &mut Network<Message>,
    sink: &mut SinkWithTraceLevel<'_>,
    at: Time,
    (conn, side): (ConnId, ConnectionSide),
    message: &Message,
    sched: &mut Scheduler,
) {
    if sink.wants_sendings() && net.can_send(conn, side) {
        let (from, to, _) = net.receiver(conn, side.other());
        sink.inner.sent(&OutgoingMessage {
            at: at.max(sched.now()),
            conn,
            from,
            to,
            message: *message,
        });
    }
    net.send(sched, at, conn, side, message);
}

/// Stores `conn` at `index` of a slot table, which grows as needed.
fn set_slot(slots: &mut Vec<Option<ConnId>>, index: u32, conn: ConnId) {
    let index = index as usize;
    slots.resize(slots.len().max(index + 1), None);
    slots[index] = Some(conn);
}

impl ActiveRun<'_> {
    /// Records a trace event.
    fn emit(&mut self, now: Time, event: &TraceEvent) {
        self.state.recorder.record(&mut self.sink, now, event);
    }

    /// Records a network event at the current time.
    fn emit_tcp(&mut self, event: TcpEvent<Message>, sched: &Scheduler) {
        self.emit(sched.now(), &TraceEvent::Net(event));
    }

    /// Sends a message from one end of a connection, and reports it to a sink that wants sends.
    #[inline(never)]
    fn transmit(
        &mut self,
        at: Time,
        end: (ConnId, ConnectionSide),
        message: Message,
        sched: &mut Scheduler,
    ) {
        transmit(
            &mut self.state.net,
            &mut self.sink,
            at,
            end,
            &message,
            sched,
        );
    }
}

impl WorldState {
    /// Returns the commands and path changes so far. One event can cause any number of them.
    #[inline]
    fn work_done(&self) -> u64 {
        self.recorder.counters.commands.issued + self.paths_changed
    }

    /// Returns the program behind a host's sockets.
    #[inline]
    fn owner_of(&self, host: HostId) -> HostOwner {
        match self.host_owners.get(host.0 as usize) {
            Some(owner) => *owner,
            None => {
                let client = host.0 - self.host_owners.len() as u32;
                HostOwner::Client(ClientHandle(ClientId(client)))
            }
        }
    }
}

impl rebound_engine::SimulatedSystem for ActiveRun<'_> {
    type Event = PackedEvent;

    #[inline]
    fn handle(&mut self, event: PackedEvent, sched: &mut Scheduler) {
        match event.unpack() {
            ScheduledEvent::Net(NetEvent::Arrives(conn, ConnectionSide::Acceptor)) => {
                self.deliver_arrivals_fast::<true>(conn, sched)
            }
            ScheduledEvent::Net(NetEvent::Arrives(conn, ConnectionSide::Initiator)) => {
                self.deliver_arrivals_fast::<false>(conn, sched)
            }
            ScheduledEvent::Net(event) => self.handle_net_event(event, sched),
            ScheduledEvent::NodeWake(node) => self.wake_node(node, sched),
            ScheduledEvent::ClientWake(client) => self.wake_client(client, sched),
            ScheduledEvent::ClientStart(client) => self.start_client(client, sched),
            ScheduledEvent::ClientLookup(client) => self.monitor_name(client, sched),
            ScheduledEvent::SentinelWake(sentinel, generation) => {
                self.wake_sentinel(sentinel, generation, sched)
            }
            ScheduledEvent::SentinelReady(sentinel, generation) => {
                self.drain_sentinel_inbox(sentinel, generation, sched)
            }
            ScheduledEvent::SentinelBoot(sentinel) => self.restart_sentinel(sentinel, sched),
            ScheduledEvent::Timeline(item) => self.run_timeline_step(item, sched),
            ScheduledEvent::Fault(fault) => self.begin_random_fault(fault, sched),
            ScheduledEvent::FaultOver(index) => self.end_fault(index, sched),
            ScheduledEvent::RealWake(host) => self.wake_real_process(host, sched),
            ScheduledEvent::Probe(item) => self.probe_step(item, sched),
            ScheduledEvent::GraceOver(index) => self.end_grace_period(index, sched),
            ScheduledEvent::HealthCheck(index) => self.check_health(index, sched),
            ScheduledEvent::ControlTick => self.tick_controller(sched),
            ScheduledEvent::Reshard(id) => self.send_reshard_request(id, sched),
            ScheduledEvent::MigrateDue(id) => self.report_blocked_source(id, sched.now()),
            ScheduledEvent::HandshakesOver => self.set_replication_paths_instant(false),
            ScheduledEvent::Boot(node) => self.boot(node, true, sched),
        }
        self.report_losses();
    }

    fn enter(&mut self, phase: PostFaultPhase, sched: &mut Scheduler) {
        match phase {
            PostFaultPhase::Healing => self.heal_all_faults(sched),
            PostFaultPhase::Draining => {
                for client in 0..self.state.clients.len() as u32 {
                    self.deliver_client_input(ClientId(client), client::Input::Drain, sched);
                }
            }
        }
        self.report_losses();
    }

    fn settled(&self) -> bool {
        match &self.external {
            None => self.state.recorder.counters.open_commands() == 0,
            Some(clients) => {
                let mut modelled = self.state.clients.iter();
                clients.external.are_gone()
                    && modelled.all(|simulated| simulated.client.open_commands() == 0)
            }
        }
    }

    fn is_large(&self) -> bool {
        self.state.clients.len() >= prefetch::MANY_CLIENTS
    }

    #[inline]
    fn prefetch(&self, event: PackedEvent, stage: Stage, chooser: &RandomChooser) {
        self.state.prefetch(event.unpack(), stage, chooser);
    }

    fn is_open(&self) -> bool {
        (self.external.as_ref()).is_some_and(|clients| !clients.external.are_gone())
    }

    /// A grace period that no program has used must not lengthen the outages of modelled clients.
    fn deadline_once_closed(&self) -> Time {
        self.state.plan.program_deadline()
    }

    fn next_input(&mut self, now: Time, until: Time) -> Option<Time> {
        if now < until && (self.due_handshake().is_some() || self.due_half_close().is_some()) {
            return Some(now);
        }
        self.acknowledge_program_writes(until);
        let clients = self.external.as_mut()?;
        if self.state.plan.may_end_at_loop() && self.state.recorder.steps.have_all_run() {
            clients.external.note_last_step(now);
        }
        (clients.external).next_step(now, until, self.state.net.listening())
    }

    fn take_input(&mut self, sched: &mut Scheduler) {
        if let Some((conn, at)) = self.due_handshake() {
            self.answer_handshake(conn, at, sched);
        } else if let Some((conn, at)) = self.due_half_close() {
            self.answer_half_close(conn, at, sched);
        } else {
            self.run_external_turn(None, sched);
        }
        self.report_losses();
    }

    fn backlog(&self) -> u64 {
        let servers = self.state.modelled_servers.iter();
        let waiting: usize = servers.map(|model| model.server.waiting()).sum();
        self.state.net.in_flight() + self.state.net.open_connections() + waiting as u64
    }

    fn work(&self) -> u64 {
        self.state.work_done()
    }

    fn budget_check_stride(&self) -> u64 {
        // `backlog` and `memory` visit every node.
        (self.state.nodes.len() as u64 / 16).max(1)
    }

    #[inline(never)]
    fn on_interval(&mut self, sched: &mut Scheduler) {
        self.check_load_budget(sched);
        if let Some(progress) = self.progress {
            progress.advance(sched.now());
        }
    }

    fn memory(&self) -> u64 {
        self.state.memory() + self.sink.inner.memory()
    }
}
