//! The connections of all programs in a run, and the queue of steps for the bridge.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddrV4;

use rebound_host::programs::ProgramSocket;
use rebound_net::TcpKeepalive;
use rebound_sim::client::ConnSlot;
use rebound_sim::scenario::programs::ProgramEvent;

use crate::config::SessionConfig;
use crate::step::{BridgeStep, ClientAction, ProgramConnection};

/// Linux's default `ip_local_port_range`, as its first port and its length.
const EPHEMERAL_PORTS: (u16, u32) = (32_768, 28_232);

/// A socket, with the index of its program.
pub(super) type SocketOfProgram = (usize, ProgramSocket);

/// Turns the output of programs' sockets into steps.
#[derive(Default)]
pub(super) struct ProgramConnectionTable {
    /// The steps that the bridge has yet to take.
    pub steps: VecDeque<BridgeStep>,
    /// The number of each connection that its program has not closed.
    open: BTreeMap<SocketOfProgram, u32>,
    /// The socket of each open connection, by its number.
    sockets: BTreeMap<u32, SocketOfProgram>,
    /// The number of connections so far.
    opened: u32,
    /// The first connection of each process of a running program. Unlike a process ID, it is unique
    /// in the run.
    processes: BTreeMap<(usize, u32), u32>,
}

impl ProgramConnectionTable {
    pub(super) fn push_event(&mut self, program: usize, event: ProgramEvent) {
        self.steps.push_back(BridgeStep::Event(program, event));
    }

    /// Returns the socket of a connection, unless it is closed.
    pub(super) fn socket(&self, connection: u32) -> Option<SocketOfProgram> {
        self.sockets.get(&connection).copied()
    }

    /// Opens a connection. Returns false if the scenario has no such address.
    pub(super) fn connect(
        &mut self,
        config: &SessionConfig,
        socket: SocketOfProgram,
        to: SocketAddrV4,
        process: u32,
    ) -> bool {
        let Some(address) = config.address_at(to) else {
            return false;
        };
        let (number, (index, _)) = (self.opened, socket);
        self.opened += 1;
        let origin = ProgramConnection {
            index,
            process: *self.processes.entry((index, process)).or_insert(number),
            port: EPHEMERAL_PORTS.0 + (number % EPHEMERAL_PORTS.1) as u16,
            is_direct: !to.ip().is_loopback(),
        };
        self.steps.push_back(BridgeStep::Open(address, origin));
        self.open.insert(socket, number);
        self.sockets.insert(number, socket);
        true
    }

    /// Queues the step that `build` makes from the number of a socket's connection, if it has one.
    pub(super) fn push_step(
        &mut self,
        socket: SocketOfProgram,
        build: impl FnOnce(u32) -> BridgeStep,
    ) {
        self.steps
            .extend(self.open.get(&socket).copied().map(build));
    }

    pub(super) fn set_keepalive(&mut self, socket: SocketOfProgram, options: Option<TcpKeepalive>) {
        if let Some(connection) = self.open.get(&socket) {
            let slot = ConnSlot(*connection);
            self.push_event(socket.0, ProgramEvent::Keepalive(slot, options));
        }
    }

    /// Closes a connection on behalf of its program.
    pub(super) fn close(&mut self, socket: SocketOfProgram, reset: bool) {
        if let Some(on) = self.forget(socket) {
            if reset {
                self.push_event(socket.0, ProgramEvent::Abort(ConnSlot(on)));
            }
            self.steps
                .push_back(BridgeStep::Client(ClientAction::Close { on }));
        }
    }

    /// Removes a connection without a step, and returns its number.
    pub(super) fn forget(&mut self, socket: SocketOfProgram) -> Option<u32> {
        let number = self.open.remove(&socket)?;
        self.sockets.remove(&number);
        Some(number)
    }

    /// Closes a connection of a program that is being stopped.
    pub(super) fn abandon_socket(&mut self, socket: SocketOfProgram) {
        let number = self.forget(socket);
        self.steps.extend(number.map(BridgeStep::Abandon));
    }

    /// Closes the connections of a program that has ended.
    pub(super) fn abandon(&mut self, program: usize) {
        let own = self
            .sockets
            .iter()
            .filter(|(_, (owner, _))| *owner == program);
        self.steps
            .extend(own.map(|(number, _)| BridgeStep::Abandon(*number)));
        self.sockets.retain(|_, (owner, _)| *owner != program);
        self.open.retain(|(owner, _), _| *owner != program);
        self.processes.retain(|(owner, _), _| *owner != program);
    }
}
