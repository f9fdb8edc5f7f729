//! The simulated world: servers, clients, network, timeline and checks, assembled from a plan.
//!
//! Servers and clients are state machines that know neither the scheduler nor each other. This
//! module hands them their inputs and carries out their effects.

mod applications;
mod bus;
mod clients;
mod dispatch;
mod event;
mod faults;
mod guests;
mod memory;
mod names;
mod nodes;
mod outages;
mod pops;
mod prefetch;
mod real;
mod recorder;
mod runner;
mod sentinel;
mod setup;
mod steps;
mod tally;
mod timeline;
mod warm_up;

pub use faults::{DrawnFault, drawn_faults};
pub use runner::Runner;
pub use setup::client_specs;

use std::sync::Arc;

use self::clients::ClientPort;
use self::event::{Event, Packed};
use self::faults::Active;
use self::guests::GuestPort;
use self::nodes::Node;
use self::real::RealServers;
use self::recorder::Recorder;
use self::sentinel::SentinelPort;
use self::timeline::Waiting;
use crate::trace::{Event as TraceEvent, Listener, Sending};
use rebound_client::{self as client, ClientId, ClientSpec};
use rebound_engine::prefetch::Stage;
use rebound_engine::{Agenda, Chooser, Phase, StreamId, Time};
use rebound_net::{ConnId, HostId, NetEvent, Network, Side};
use rebound_scenario::scenario::Plan;
use rebound_server::sentinel::{self as sentinel_model, Hellos, SentinelId};
use rebound_server::valkey::{self, Behaviour, Message, NodeId, Payloads, WriteId};

/// The scheduler of a run.
pub(crate) type Pending = Agenda<Packed>;

/// All state of a run except its scheduler. It is reset and reused for the next seed.
pub(crate) struct State {
    plan: Arc<Plan>,
    behaviour: &'static Behaviour,
    net: Network<Message>,
    /// The number of hosts that accept connections. Client hosts are numbered after them.
    servers: u32,
    nodes: Vec<Node>,
    /// The targets of the scenario's DNS names.
    names: Vec<names::Led>,
    /// Empty if the clients are external.
    clients: Vec<ClientPort>,
    specs: Vec<ClientSpec>,
    sentinels: Vec<SentinelPort>,
    hellos: Hellos,
    /// The Sentinel that was elected last.
    leader: Option<SentinelId>,
    payloads: Payloads,
    next_write: WriteId,
    waiting: Vec<Waiting>,
    active: Vec<Active>,
    /// The number of path changes by faults. It counts towards the event budget.
    paths_changed: u64,
    /// This seed's draws for each of the plan's random faults.
    drawn: Vec<DrawnFault>,
    fault_streams: Vec<StreamId>,
    healed: bool,
    recorder: Recorder,
    node_effects: Vec<valkey::Effect>,
    client_effects: Vec<client::Effect>,
    sentinel_effects: Vec<sentinel_model::Effect>,
    /// The slots for which the current client dialled an address that does not resolve.
    unresolved: Vec<client::ConnSlot>,
    /// The processes that run in place of `Node::server` and the modelled Sentinels, if any.
    real: Option<Box<RealServers>>,
}

/// A run in progress: the world's state, the trace sink and any external clients.
pub(crate) struct Session<'a> {
    state: &'a mut State,
    sink: Listener<'a>,
    guests: Option<GuestPort<'a>>,
}

/// [`ActiveRun::transmit`] with split borrows, for a message that is stored in the world's state.
#[inline(always)]
fn transmit(
    net: &mut Network<Message>,
    sink: &mut Listener<'_>,
    at: Time,
    (conn, side): (ConnId, Side),
    message: &Message,
    agenda: &mut Pending,
) {
    if sink.wants_sendings() && net.can_send(conn, side) {
        let (from, to, _) = net.receiver(conn, side.other());
        sink.sent(&Sending {
            at: at.max(agenda.now()),
            conn,
            from,
            to,
            message: *message,
        });
    }
    net.send(agenda, at, conn, side, message);
}

impl Session<'_> {
    /// Records a trace event.
    fn emit(&mut self, now: Time, event: &TraceEvent) {
        self.state.recorder.note(&mut self.sink, now, event);
    }

    /// Sends a message from one end of a connection, and reports it to a sink that wants sends.
    #[inline(never)]
    fn transmit(&mut self, at: Time, end: (ConnId, Side), message: Message, agenda: &mut Pending) {
        let (net, sink) = (&mut self.state.net, &mut self.sink);
        transmit(net, sink, at, end, &message, agenda);
    }

    #[inline(always)]
    fn party(&self, host: HostId) -> Party {
        self.state.party(host)
    }
}

impl State {
    /// Maps a host to its owner. Hosts are numbered as nodes, bus ports, Sentinels, then clients.
    #[inline(always)]
    fn party(&self, host: HostId) -> Party {
        let nodes = self.nodes.len() as u32;
        if host.0 < nodes {
            return Party::Node(NodeId(host.0 as u16));
        }
        if let Some(client) = host.0.checked_sub(self.servers) {
            return Party::Client(ClientId(client));
        }
        let sentinels = self.sentinels.len() as u32;
        match host.0.checked_sub(self.servers - sentinels) {
            Some(sentinel) => Party::Sentinel(SentinelId(sentinel as u8)),
            None => Party::Bus(NodeId((host.0 - nodes) as u16)),
        }
    }
}

/// The process behind a network host.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
#[repr(u64)] // A smaller one is packed into a register, only to be unpacked again.
enum Party {
    Node(NodeId),
    /// A node's cluster bus port.
    Bus(NodeId),
    Client(ClientId),
    Sentinel(SentinelId),
}

impl rebound_engine::World for Session<'_> {
    type Event = Packed;

    #[inline]
    fn handle(&mut self, event: Packed, agenda: &mut Pending) {
        match event.unpack() {
            Event::Net(event) if self.is_real() => self.real_net_event(event, agenda),
            Event::Net(NetEvent::Arrives(conn, Side::Acceptor)) => {
                self.arrives::<true>(conn, agenda)
            }
            Event::Net(NetEvent::Arrives(conn, Side::Initiator)) => {
                self.arrives::<false>(conn, agenda)
            }
            Event::Net(event) => self.net_event(event, agenda),
            Event::NodeWake(node) => self.node_wake(node, agenda),
            Event::ClientWake(client) => self.client_wake(client, agenda),
            Event::ClientStart(client) => self.start_client(client, agenda),
            Event::SentinelWake(sentinel, process) => self.sentinel_wake(sentinel, process, agenda),
            Event::SentinelReady(sentinel, process) => {
                self.sentinel_ready(sentinel, process, agenda)
            }
            Event::SentinelBoot(sentinel) => self.restart_sentinel(sentinel, agenda),
            Event::Timeline(item) => self.timeline_item(item, agenda),
            Event::Fault(fault) => self.drawn_fault(fault, agenda),
            Event::FaultOver(index) => self.end_fault(index, agenda),
            Event::RealWake(host) => self.real_wake(host, agenda),
            Event::Boot(node) => self.boot(node, true, agenda),
        }
    }

    fn enter(&mut self, phase: Phase, agenda: &mut Pending) {
        match phase {
            Phase::Healing => self.heal(agenda),
            Phase::Draining => {
                for client in 0..self.state.clients.len() as u32 {
                    self.client_input(ClientId(client), client::Input::Drain, agenda);
                }
            }
        }
    }

    fn settled(&self) -> bool {
        match &self.guests {
            None => self.state.recorder.tally.open_commands() == 0,
            Some(port) => port.guests.are_gone(),
        }
    }

    fn is_large(&self) -> bool {
        self.state.clients.len() >= prefetch::MANY_CLIENTS
    }

    #[inline(always)]
    fn prefetch(&self, event: Packed, stage: Stage, chooser: &Chooser) {
        self.state.prefetch(event.unpack(), stage, chooser);
    }

    fn is_open(&self) -> bool {
        (self.guests.as_ref()).is_some_and(|port| !port.guests.are_gone())
    }

    fn next_input(&mut self, now: Time, until: Time) -> Option<Time> {
        let port = self.guests.as_mut()?;
        (port.guests).next_step(now, until, self.state.net.listening())
    }

    fn take_input(&mut self, agenda: &mut Pending) {
        self.guests_turn(None, agenda);
    }

    fn backlog(&self) -> u64 {
        let waiting: usize = self
            .state
            .nodes
            .iter()
            .map(|node| node.server.waiting())
            .sum();
        self.state.net.in_flight() + self.state.net.open_connections() + waiting as u64
    }

    fn work(&self) -> u64 {
        self.state.recorder.tally.commands.issued + self.state.paths_changed
    }

    fn memory(&self) -> u64 {
        self.state.memory()
    }
}
