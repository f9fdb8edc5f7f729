//! Low-level control of the model's servers in the test harness: starting single nodes, advancing
//! time and collecting replies asynchronously.

use rebound_engine::{Duration, Time};
use rebound_net::{CloseReason, HostId};
use rebound_server::valkey::{
    Addr, AddressBook, Behaviour, Command, Config, HostClock, Input, NodeId, Reply, Request,
    RequestTag, ServerStartMode,
};

use super::{ClientHandle, Harness, HarnessConnection};

impl Harness {
    /// Creates a harness with one node for each node address. No node is started, and each has its
    /// own replication ID.
    pub fn empty(version: &'static Behaviour, config: Config, addresses: AddressBook) -> Harness {
        let mut harness = Harness::with_addresses(version, config, addresses);
        for n in 0..harness.nodes.len() {
            harness.nodes[n].server.reset(NodeId(n as u16));
        }
        harness
    }

    /// Starts a node with `serverCron` at `phase` within its second. A real cron starts with the
    /// process, but a recording shows only its later ticks.
    pub fn launch(&mut self, node: NodeId, phase: Duration, clock: HostClock) {
        self.nodes[usize::from(node.0)].running = true;
        let start = ServerStartMode::Earlier {
            phase,
            clock,
            in_turn: false,
        };
        self.boot(node, start);
    }

    /// Returns whether the node's process exists.
    pub fn is_running(&self, node: NodeId) -> bool {
        self.nodes[usize::from(node.0)].running
    }

    /// Returns the node's primary, if the node is a running replica.
    pub fn primary_of(&self, node: NodeId) -> Option<NodeId> {
        if !self.is_running(node) {
            return None;
        }
        self.addresses.node(self.server(node).primary()?)
    }

    /// Changes a node's configuration.
    pub fn tune(&mut self, node: NodeId, tune: impl FnOnce(&mut Config)) {
        tune(&mut self.nodes[usize::from(node.0)].config);
    }

    /// Returns the number of nodes, started or not.
    pub fn len(&self) -> u16 {
        self.nodes.len() as u16
    }

    /// Returns whether the harness has no nodes.
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// Returns the time of the next timer or message arrival.
    pub fn next_instant(&self) -> Time {
        let up = self
            .nodes
            .iter()
            .filter(|node| node.running && !node.stopped);
        let timers = up.map(|node| node.server.next_wake()).min();
        let timers = timers.unwrap_or(Time::NEVER);
        timers.min(self.next_on_bus()).min(self.next_on_wire())
    }

    /// Sets the clock to `at` and runs everything that is due. `at` must not be later than
    /// [`Harness::next_instant`].
    pub fn advance_to(&mut self, at: Time) {
        self.now = self.now.max(at);
        self.settle();
    }

    /// Runs one event loop iteration of every process, as a read-only request would.
    pub fn run_idle_turns(&mut self) {
        for n in 0..self.nodes.len() {
            if self.nodes[n].running && !self.nodes[n].stopped {
                self.with_turn(NodeId(n as u16), |server, turn, _| {
                    server.turn(turn);
                });
            }
        }
        self.settle();
    }

    /// Connects a client. Returns `None` if the process is dead or has no free connection. A
    /// stopped process accepts, because its kernel does.
    pub fn try_connect(&mut self, node: NodeId) -> Option<ClientHandle> {
        let entry = &mut self.nodes[usize::from(node.0)];
        if !entry.running {
            return None;
        }
        let slot = entry.server.accept(HostId(100), &entry.config)?;
        let client = ClientHandle(self.connections.len());
        self.connections.push(HarnessConnection {
            node,
            slot,
            replies: std::collections::VecDeque::new(),
            open: true,
        });
        self.by_slot.insert((node.0, slot.0), client);
        Some(client)
    }

    /// Queues a command at the server, which handles it in the next [`Harness::settle`].
    pub fn submit(&mut self, client: ClientHandle, command: Command) {
        let HarnessConnection {
            node, slot, open, ..
        } = self.connections[client.0];
        if open {
            let request = Request {
                tag: RequestTag::own(0),
                command,
            };
            self.server_mut(node).deliver(Input::Request(slot, request));
        }
    }

    /// Closes a client's connection.
    pub fn hang_up(&mut self, client: ClientHandle) {
        let HarnessConnection {
            node, slot, open, ..
        } = self.connections[client.0];
        if open {
            self.connections[client.0].open = false;
            self.by_slot.remove(&(node.0, slot.0));
            self.server_mut(node)
                .deliver(Input::Closed(slot, CloseReason::Fin));
        }
    }

    /// Returns the connections that have received a reply, or were closed by the server, since the
    /// last call.
    pub fn take_readable(&mut self) -> Vec<ClientHandle> {
        let mut readable = std::mem::take(&mut self.readable);
        readable.sort_unstable();
        readable.dedup();
        readable
    }

    /// Takes all replies that a connection has received.
    pub fn replies(&mut self, client: ClientHandle) -> Vec<Reply> {
        self.connections[client.0].replies.drain(..).collect()
    }

    /// Returns the client's ID, as `CLIENT UNBLOCK` takes it.
    pub fn id(&self, client: ClientHandle) -> u32 {
        self.connections[client.0].slot.0
    }

    /// Interns an address. Nothing listens there unless it is a node's address.
    ///
    /// # Panics
    /// Panics if 65,535 addresses exist already.
    pub fn address(&mut self, host: &str, port: u16) -> Addr {
        let address = self.addresses.intern(host, port);
        address.expect("room for an address")
    }

    /// Formats an address as it appears in a redirect.
    pub fn text(&self, address: Addr) -> String {
        self.addresses.text(address)
    }
}
