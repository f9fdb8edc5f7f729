//! A test harness in which the caller advances the model's servers step by step.
//!
//! There is no event queue and no network model: a message arrives at once unless its link is held
//! or delayed. A test therefore observes only the servers' own rules.

mod bus;
mod driver;
mod links;

use std::collections::{BTreeMap, VecDeque};

use rebound_engine::{DefaultChoice, Duration, Time};
use rebound_server::valkey::{
    Addr, AddressBook, Behaviour, ClusterSlotsReplies, Command, Config, ConnSlot, Effect,
    EventLoopTurn, FailoverState, HostClock, Input, Message, MessagePayloadStore, NodeId,
    RandomSource, Reply, Request, RequestTag, Server, ServerEvent, ServerStartMode,
};

use links::HarnessServerLink;

pub use links::{TimedServerLinkEvent, WireEvent};

/// The initial primary.
pub const A: NodeId = NodeId(0);
/// The first replica, and the target of failovers.
pub const B: NodeId = NodeId(1);
/// A second replica.
pub const C: NodeId = NodeId(2);

struct HarnessConnection {
    node: NodeId,
    slot: ConnSlot,
    replies: VecDeque<Reply>,
    open: bool,
}

/// A handle to a client's connection in a [`Harness`].
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClientHandle(usize);

struct HarnessNode {
    server: Server,
    version: &'static Behaviour,
    config: Config,
    primary: Option<Addr>,
    running: bool,
    stopped: bool,
}

/// A set of model servers, with their links and clients, that the caller steps by hand.
pub struct Harness {
    /// The current virtual time.
    pub now: Time,
    nodes: Vec<HarnessNode>,
    links: Vec<HarnessServerLink>,
    connections: Vec<HarnessConnection>,
    /// Clients' open connections, by node and slot.
    by_slot: BTreeMap<(u16, u32), ClientHandle>,
    /// Connections that have received a reply or were closed since the last
    /// [`Harness::take_readable`].
    readable: Vec<ClientHandle>,
    addresses: AddressBook,
    payloads: MessagePayloadStore,
    /// The nodes' replies to `CLUSTER SLOTS`.
    pub topologies: ClusterSlotsReplies,
    random: FixedSeedRng,
    bus: bus::HarnessClusterBus,
    /// Held directions, as (opener, accepter, forward).
    held_directions: Vec<(NodeId, NodeId, bool)>,
    /// Latency of each direction that has one, keyed like `held_directions`.
    delays: BTreeMap<(NodeId, NodeId, bool), Duration>,
    refusing_nodes: Vec<NodeId>,
    /// Nodes whose incoming server connections are reset as soon as they are established.
    resetting_nodes: Vec<NodeId>,
    /// (opener, accepter) pairs whose handshake is acknowledged early
    /// ([`Harness::acknowledge_early`]).
    early: Vec<(NodeId, NodeId)>,
    writes: u32,
    /// The commands that nodes have sent to other nodes, except `REPLCONF ACK`.
    pub handshake: Vec<(NodeId, String)>,
    /// The events on connections between nodes, except the replication stream and snapshots.
    pub wire: Vec<TimedServerLinkEvent>,
    /// The servers' trace events.
    pub events: Vec<(NodeId, ServerEvent)>,
}

/// A linear congruential generator, so that every test sees the same random choices.
struct FixedSeedRng(u64);

impl RandomSource for FixedSeedRng {
    fn below(&mut self, _: &'static str, n: u64, _: DefaultChoice) -> u64 {
        self.0 = self.0.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(1);
        (self.0 >> 33) % n
    }
}

/// Returns the behaviour called `name`.
///
/// # Panics
/// Panics if there is no such behaviour.
pub fn behaviour(name: &str) -> &'static Behaviour {
    Behaviour::named(name).unwrap_or_else(|| panic!("no version {name}"))
}

impl Harness {
    /// Starts primary [`A`] and `nodes - 1` replicas, and runs until they are in sync.
    pub fn new(version: &str, nodes: u16) -> Harness {
        Harness::with(version, nodes, |_| {})
    }

    /// Like [`Harness::new`], with `tune` applied to every node's configuration.
    pub fn with(version: &str, nodes: u16, tune: impl Fn(&mut Config)) -> Harness {
        let mut harness = Harness::unstarted(version, nodes, tune);
        for n in 0..nodes {
            harness.nodes[usize::from(n)].server.reset(A);
        }
        harness.begin();
        harness
    }

    /// Starts every node and lets replicas connect.
    fn begin(&mut self) {
        for n in 0..self.nodes.len() as u16 {
            let phase = Duration::millis(100 + 137 * u64::from(n));
            self.launch(NodeId(n), phase, HostClock::default());
        }
        self.settle();
        self.advance(Duration::millis(2_500));
    }

    fn unstarted(version: &str, nodes: u16, tune: impl Fn(&mut Config)) -> Harness {
        let mut config = Config::default();
        tune(&mut config);
        let addresses = AddressBook::new((0..nodes).map(|n| (format!("n{n}"), 6379)));
        let mut harness = Harness::with_addresses(behaviour(version), config, addresses);
        for (n, node) in harness.nodes.iter_mut().enumerate() {
            node.running = true;
            node.primary = (n > 0).then_some(AddressBook::of(A));
        }
        harness
    }

    /// Creates one node for each node address, without starting any.
    fn with_addresses(
        version: &'static Behaviour,
        config: Config,
        addresses: AddressBook,
    ) -> Harness {
        let nodes = addresses.nodes().map(|(id, _)| HarnessNode {
            server: Server::new(id),
            version,
            config: config.clone(),
            primary: None,
            running: false,
            stopped: false,
        });

        Harness {
            now: Time::ZERO,
            nodes: nodes.collect(),
            links: Vec::new(),
            connections: Vec::new(),
            by_slot: BTreeMap::new(),
            readable: Vec::new(),
            addresses,
            payloads: MessagePayloadStore::default(),
            topologies: ClusterSlotsReplies::default(),
            random: FixedSeedRng(1),
            bus: bus::HarnessClusterBus::default(),
            held_directions: Vec::new(),
            delays: BTreeMap::new(),
            refusing_nodes: Vec::new(),
            resetting_nodes: Vec::new(),
            early: Vec::new(),
            writes: 0,
            handshake: Vec::new(),
            wire: Vec::new(),
            events: Vec::new(),
        }
    }

    /// Returns a node's server.
    pub fn server(&self, node: NodeId) -> &Server {
        &self.nodes[usize::from(node.0)].server
    }

    /// Returns a node's `master_failover_state`.
    pub fn state(&self, node: NodeId) -> FailoverState {
        self.server(node).failover_state()
    }

    /// Returns whether a node is a primary.
    pub fn is_primary(&self, node: NodeId) -> bool {
        self.server(node).primary().is_none()
    }

    fn boot(&mut self, node: NodeId, start: ServerStartMode) {
        self.with_turn(node, |server, turn, primary| {
            server.boot(primary, start, turn)
        });
    }

    /// Kills a node's process and discards the writes that have not reached its disk.
    pub fn lose_power(&mut self, node: NodeId) {
        self.kill(node);
        self.nodes[usize::from(node.0)]
            .server
            .lose_page_cache(self.now);
    }

    /// Makes a node follow the rules of another version.
    pub fn install(&mut self, node: NodeId, version: &str) {
        self.nodes[usize::from(node.0)].version = behaviour(version);
    }

    /// Kills a node's process, which closes its connections.
    pub fn kill(&mut self, node: NodeId) {
        let index = usize::from(node.0);
        let config = self.nodes[index].config.clone();
        self.nodes[index].server.crash(&config);
        self.nodes[index].running = false;
        self.close_bus_links(node);
        for link in 0..self.links.len() {
            if self.links[link].from == node || self.links[link].to == node {
                self.cut_link(link);
            }
        }
        self.links
            .retain(|link| link.from != node && link.to != node);
        self.by_slot.retain(|(of, _), _| *of != node.0);
        for (index, connection) in self.connections.iter_mut().enumerate() {
            if connection.node == node && connection.open {
                connection.open = false;
                self.readable.push(ClientHandle(index));
            }
        }
    }

    /// Restarts a dead process.
    pub fn start(&mut self, node: NodeId) {
        self.nodes[usize::from(node.0)].running = true;
        self.boot(node, ServerStartMode::Now);
        self.settle();
    }

    /// Sets `replicaof` in the node's configuration file, for its next start.
    pub fn configure(&mut self, node: NodeId, primary: Option<NodeId>) {
        self.nodes[usize::from(node.0)].primary = primary.map(AddressBook::of);
    }

    fn with_turn(
        &mut self,
        node: NodeId,
        act: impl FnOnce(&mut Server, &mut EventLoopTurn<'_>, Option<Addr>),
    ) {
        let mut effects = Vec::new();
        let entry = &mut self.nodes[usize::from(node.0)];
        let mut turn = self.payloads.turn(
            self.now,
            &mut entry.config,
            entry.version,
            &self.addresses,
            &mut self.random,
            &mut effects,
        );
        // This table is a public field of the harness.
        turn.topologies = &mut self.topologies;
        act(&mut entry.server, &mut turn, entry.primary);
        for effect in effects {
            self.apply(node, effect);
        }
    }

    /// Carries out one effect of a node's turn. A slot belongs to a test's client or to a link.
    fn apply(&mut self, node: NodeId, effect: Effect) {
        match effect {
            Effect::Send(slot, message) => match self.by_slot.get(&(node.0, slot.0)) {
                Some(client) => {
                    if let Message::Reply { reply, .. } = message {
                        self.connections[client.0].replies.push_back(reply);
                        self.readable.push(*client);
                    }
                }
                None => self.send_from_accepter(node, slot, message),
            },
            Effect::Close(slot) => match self.by_slot.remove(&(node.0, slot.0)) {
                Some(client) => {
                    self.connections[client.0].open = false;
                    self.readable.push(client);
                }
                None => self.link_closed_by_accepter(node, slot),
            },
            Effect::Dial(number, to) => self.dial(node, number, to),
            Effect::LinkSend(number, message) => self.send_from_opener(node, number, message),
            Effect::LinkClose(number) => self.link_closed_by_opener(node, number),
            Effect::BusDial(peer) => self.dial_bus(node, peer),
            Effect::BusSend(peer, way, message) => self.send_on_bus(node, peer, way, message),
            Effect::BusClose(peer, way) => self.close_bus_link(node, peer, way),
            Effect::Note(event) => self.events.push((node, event)),
            Effect::Panic => self.kill(node),
            Effect::Exit => {
                // Unlike a crash, a clean exit first sends the replicas their pending output.
                for peer in (0..self.nodes.len() as u16).map(NodeId) {
                    self.flush(peer, node);
                }
                self.kill(node);
            }
        }
    }

    fn server_mut(&mut self, node: NodeId) -> &mut Server {
        &mut self.nodes[usize::from(node.0)].server
    }

    /// Runs until nothing more happens at the current time.
    pub fn settle(&mut self) {
        for _ in 0..10_000 {
            let mut busy = self.deliver_bus();
            for index in 0..self.links.len() {
                let from = self.links[index].from;
                let to = self.links[index].to;
                for forward in [true, false] {
                    if !self.is_held(from, to, forward) {
                        busy |= self.deliver(index, forward);
                    }
                }
            }
            self.links.retain(|link| !link.is_over());

            // Give a turn to each running node that has input or a due timer.
            for index in 0..self.nodes.len() {
                let node = &self.nodes[index];
                if !node.running || node.stopped {
                    continue;
                }
                if node.server.has_input() || node.server.next_wake() <= self.now {
                    busy = true;
                    self.with_turn(NodeId(index as u16), |server, turn, _| {
                        server.turn(turn);
                    });
                }
            }

            if !busy {
                return;
            }
        }
        panic!("the servers are still busy after 10,000 rounds at one instant");
    }

    /// Advances virtual time by `span`, running every timer and delivery on the way.
    pub fn advance(&mut self, span: Duration) {
        let end = self.now + span;
        loop {
            self.settle();
            let next = self.next_instant();
            if next > end {
                break;
            }
            self.now = next;
        }
        self.now = end;
        self.settle();
    }

    /// Sets whether other servers' connections to `node` are refused.
    pub fn refuse(&mut self, node: NodeId, yes: bool) {
        self.refusing_nodes.retain(|refused| *refused != node);
        if yes {
            self.refusing_nodes.push(node);
        }
    }

    /// Sets whether other servers' connections to `node` are reset as soon as they are established,
    /// as by a proxy in front of it. The node never sees them.
    pub fn reject(&mut self, node: NodeId, yes: bool) {
        self.resetting_nodes.retain(|rejected| *rejected != node);
        if yes {
            self.resetting_nodes.push(node);
        }
    }

    /// Stops (SIGSTOP) or continues a process.
    pub fn stop(&mut self, node: NodeId, yes: bool) {
        let entry = &mut self.nodes[usize::from(node.0)];
        let resumes = std::mem::replace(&mut entry.stopped, yes) && !yes && entry.running;
        if resumes {
            self.with_turn(node, |server, turn, _| {
                server.turn_without_input(turn);
            });
        }
        self.settle();
    }

    /// Connects a client.
    pub fn connect(&mut self, node: NodeId) -> ClientHandle {
        self.try_connect(node).expect("room for a client")
    }

    /// Connects a client and sends `CLIENT CAPA redirect`.
    pub fn capa(&mut self, node: NodeId) -> ClientHandle {
        let client = self.connect(node);
        assert_eq!(self.ask(client, Command::ClientCapa), Some(Reply::Ok));
        client
    }

    /// Sends a command, then runs [`Harness::settle`].
    pub fn send(&mut self, client: ClientHandle, command: Command) {
        let HarnessConnection { node, slot, .. } = self.connections[client.0];
        let request = Request {
            tag: RequestTag::own(0),
            command,
        };
        self.server_mut(node).deliver(Input::Request(slot, request));
        self.settle();
    }

    /// Takes the oldest unread reply, if there is one.
    pub fn reply(&mut self, client: ClientHandle) -> Option<Reply> {
        self.connections[client.0].replies.pop_front()
    }

    /// Sends a command and takes the oldest unread reply, if there is one.
    pub fn ask(&mut self, client: ClientHandle, command: Command) -> Option<Reply> {
        self.send(client, command);
        self.reply(client)
    }

    /// Returns whether the connection is still open.
    pub fn is_open(&self, client: ClientHandle) -> bool {
        self.connections[client.0].open
    }

    /// Returns a `SET` of key 1 with a fresh value.
    pub fn set(&mut self) -> Command {
        self.set_key(1)
    }

    /// Sends `FAILOVER TO` [`B`] to [`A`] on a new connection, and returns the reply.
    pub fn failover(&mut self, force: bool, timeout_ms: Option<u32>) -> Option<Reply> {
        let admin = self.connect(A);
        let to = Some(AddressBook::of(B));
        self.ask(
            admin,
            Command::Failover {
                to,
                force,
                timeout_ms,
            },
        )
    }

    /// Returns a pair in which [`A`] is in `failover-in-progress`, with its connection to [`B`]
    /// held.
    pub fn in_progress(version: &str) -> Harness {
        Harness::in_progress_with(version, 2, |_| {})
    }

    /// Like [`Harness::in_progress`], with `nodes` nodes and `tune` applied to their configuration.
    pub fn in_progress_with(version: &str, nodes: u16, tune: impl Fn(&mut Config)) -> Harness {
        let mut harness = Harness::with(version, nodes, tune);
        harness.hold(A, B, true);
        assert_eq!(harness.failover(false, None), Some(Reply::Ok));
        assert_eq!(harness.state(A), FailoverState::InProgress);
        harness
    }

    /// Releases the held hand-over and asserts that it succeeds.
    pub fn complete(&mut self) {
        self.release(A, B, true);
        assert_eq!(self.state(A), FailoverState::NoFailover);
        assert!(self.is_primary(B) && !self.is_primary(A));
    }

    /// Returns a pair in which [`A`] is in `waiting-for-sync`, because [`B`] has not acknowledged a
    /// write.
    pub fn waiting(version: &str, timeout_ms: Option<u32>) -> Harness {
        let mut harness = Harness::new(version, 2);
        harness.hold(B, A, false);
        let client = harness.connect(A);
        let set = harness.set();
        assert_eq!(harness.ask(client, set), Some(Reply::Ok));
        assert_eq!(harness.failover(false, timeout_ms), Some(Reply::Ok));
        assert_eq!(harness.state(A), FailoverState::WaitForSync);
        harness
    }
}
