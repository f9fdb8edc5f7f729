//! The connections of all programs in a run, and the queue of steps for the bridge.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rebound_engine::Time;
use rebound_host::programs::ProgramSocket;
use rebound_sim::client::ConnSlot;
use rebound_sim::scenario::programs::ProgramEvent;
use rebound_sim::scenario::programs::sockets::{
    DeliveryQuery, EndpointAction, HALF_CLOSE, ProgramEndpoint,
};

use super::routes::ProgramRoute;
use super::send_window::SendWindow;
use crate::bridge::opaque_message;
use crate::step::{BridgeStep, ClientAction, ProgramConnection};

/// Linux's default `ip_local_port_range`, as its first port and its length.
const EPHEMERAL_PORTS: (u16, u32) = (32_768, 28_232);

/// A server learns of a program's reads in steps of this size, a small part of its window.
const WINDOW_UPDATE_BYTES: usize = 64 << 10;

/// A socket, with the index of its program.
pub(super) type SocketOfProgram = (usize, ProgramSocket);

/// An end of a connection that its program has not closed.
struct OpenEndpoint {
    socket: SocketOfProgram,
    window: SendWindow,
    /// The bytes that it has read since its last window update.
    newly_read: usize,
    /// The segments on their way from another program. An empty one is a half-close.
    arriving: VecDeque<Vec<u8>>,
}

/// A connection from one program to a port of another.
#[derive(Copy, Clone)]
pub(super) struct PeerDial {
    pub from: usize,
    pub to: usize,
    pub port: u16,
}

/// Turns the output of programs' sockets into steps.
#[derive(Default)]
pub(super) struct ProgramConnectionTable {
    /// The steps that the bridge has yet to take.
    pub steps: VecDeque<BridgeStep>,
    /// All connections between programs, by their number.
    pub peer_dials: Vec<PeerDial>,
    /// The ends whose send buffers are not empty.
    pub sending: BTreeSet<ProgramEndpoint>,
    open: BTreeMap<ProgramEndpoint, OpenEndpoint>,
    endpoints: BTreeMap<SocketOfProgram, ProgramEndpoint>,
    /// The number of connections to servers so far.
    opened: u32,
    /// The first connection of each process of a running program. Unlike a process ID, it is unique
    /// in the run.
    processes: BTreeMap<(usize, u32), u32>,
}

impl ProgramConnectionTable {
    pub(super) fn push_event(&mut self, program: usize, event: ProgramEvent) {
        self.steps.push_back(BridgeStep::Event(program, event));
    }

    /// Queues an action on a socket's connection, if it has one.
    pub(super) fn push_action(&mut self, socket: SocketOfProgram, action: EndpointAction) {
        if let Some(endpoint) = self.endpoints.get(&socket) {
            self.push_event(socket.0, ProgramEvent::Socket(*endpoint, action));
        }
    }

    /// Returns the socket of an end, unless it is closed.
    pub(super) fn socket(&self, endpoint: ProgramEndpoint) -> Option<SocketOfProgram> {
        Some(self.open.get(&endpoint)?.socket)
    }

    fn end_of(&mut self, socket: SocketOfProgram) -> Option<(ProgramEndpoint, &mut OpenEndpoint)> {
        let endpoint = *self.endpoints.get(&socket)?;
        Some((endpoint, self.open.get_mut(&endpoint)?))
    }

    /// Returns the other end of a connection between programs, unless it is closed.
    fn peer_of(&mut self, endpoint: ProgramEndpoint) -> Option<&mut OpenEndpoint> {
        self.open.get_mut(&endpoint.peer()?)
    }

    pub(super) fn insert(&mut self, socket: SocketOfProgram, endpoint: ProgramEndpoint) {
        let end = OpenEndpoint {
            socket,
            window: SendWindow::default(),
            newly_read: 0,
            arriving: VecDeque::new(),
        };
        self.open.insert(endpoint, end);
        self.endpoints.insert(socket, endpoint);
    }

    pub(super) fn connect(&mut self, socket: SocketOfProgram, route: ProgramRoute, process: u32) {
        let (index, _) = socket;
        match route {
            ProgramRoute::Server { address, is_direct } => {
                let number = self.opened;
                self.opened += 1;
                let origin = ProgramConnection {
                    index,
                    process: *self.processes.entry((index, process)).or_insert(number),
                    port: EPHEMERAL_PORTS.0 + (number % EPHEMERAL_PORTS.1) as u16,
                    is_direct,
                };
                self.insert(socket, ProgramEndpoint::ToServer(number));
                self.steps.push_back(BridgeStep::Open(address, origin));
            }
            ProgramRoute::Program { index: to, port } => {
                self.insert(
                    socket,
                    ProgramEndpoint::ToPeer(self.peer_dials.len() as u32),
                );
                self.peer_dials.push(PeerDial {
                    from: index,
                    to,
                    port,
                });
                self.push_event(index, ProgramEvent::DialPeer(to));
            }
        }
    }

    /// Counts bytes that have entered a socket's send buffer, and returns its end.
    fn count_sent(
        &mut self,
        now: Time,
        socket: SocketOfProgram,
        count: usize,
    ) -> Option<ProgramEndpoint> {
        if count == 0 {
            return None;
        }

        let (endpoint, end) = self.end_of(socket)?;
        end.window.on_write(now, count);
        self.sending.insert(endpoint);
        Some(endpoint)
    }

    pub(super) fn write(
        &mut self,
        now: Time,
        socket: SocketOfProgram,
        thread: u32,
        bytes: Vec<u8>,
    ) {
        let Some(endpoint) = self.count_sent(now, socket, bytes.len()) else {
            return;
        };
        if let Some(ConnSlot(conn)) = endpoint.slot() {
            return self.steps.push_back(BridgeStep::Write {
                conn,
                thread,
                bytes,
            });
        }
        self.push_action(socket, EndpointAction::Send(opaque_message(&bytes)));
        if let Some(peer) = self.peer_of(endpoint) {
            peer.arriving.push_back(bytes);
        }
    }

    /// Ends a socket's output. `is_stopping` is as for [`close`](Self::close).
    pub(super) fn half_close(&mut self, now: Time, socket: SocketOfProgram, is_stopping: bool) {
        let Some(endpoint) = self.count_sent(now, socket, 1) else {
            return;
        };
        if let Some(ConnSlot(conn)) = endpoint.slot() {
            self.steps
                .push_back(BridgeStep::HalfClose { conn, is_stopping });
        } else if let Some(peer) = self.peer_of(endpoint) {
            peer.arriving.push_back(Vec::new());
        }
        self.push_action(socket, EndpointAction::Send(HALF_CLOSE));
    }

    /// Takes the bytes of the next segment from another program.
    pub(super) fn take_segment(&mut self, endpoint: ProgramEndpoint) -> Option<Vec<u8>> {
        self.open.get_mut(&endpoint)?.arriving.pop_front()
    }

    pub(super) fn read(&mut self, socket: SocketOfProgram, count: usize) {
        let Some((endpoint, end)) = self.end_of(socket) else {
            return;
        };
        if let Some(ConnSlot(conn)) = endpoint.slot() {
            end.newly_read += count;
            if end.newly_read >= WINDOW_UPDATE_BYTES {
                let update = EndpointAction::OpenWindow(std::mem::take(&mut end.newly_read));
                self.push_action(socket, update);
            }
            self.steps.push_back(BridgeStep::Read { conn, count });
        } else if let Some(peer) = self.peer_of(endpoint) {
            peer.window.on_peer_read(count);
        }
    }

    /// Returns the socket of an end, with the number of its newly acknowledged bytes.
    pub(super) fn take_acknowledged(
        &mut self,
        endpoint: ProgramEndpoint,
        progress: DeliveryQuery<'_>,
    ) -> Option<(SocketOfProgram, usize)> {
        let end = self.open.get_mut(&endpoint)?;
        let count = end.window.advance(progress(endpoint));
        if end.window.is_drained() {
            self.sending.remove(&endpoint);
        }
        (count > 0).then_some((end.socket, count))
    }

    /// Closes a connection. If its program `is_stopping`, a request without a reply has not timed out.
    pub(super) fn close(&mut self, socket: SocketOfProgram, reset: bool, is_stopping: bool) {
        if reset {
            self.push_action(socket, EndpointAction::Abort);
        }
        let Some(endpoint) = self.forget(socket) else {
            return;
        };
        self.steps.push_back(match endpoint.slot() {
            Some(ConnSlot(conn)) if is_stopping => BridgeStep::Abandon(conn),
            Some(ConnSlot(on)) => BridgeStep::Client(ClientAction::Close { on }),
            None => BridgeStep::Event(
                socket.0,
                ProgramEvent::Socket(endpoint, EndpointAction::Close),
            ),
        });
    }

    /// Removes a connection without a step, and returns its end.
    pub(super) fn forget(&mut self, socket: SocketOfProgram) -> Option<ProgramEndpoint> {
        let endpoint = self.endpoints.remove(&socket)?;
        self.open.remove(&endpoint);
        self.sending.remove(&endpoint);
        Some(endpoint)
    }

    /// Closes the connections of a program that has ended.
    pub(super) fn abandon(&mut self, program: usize, resets: impl Fn(ProgramSocket) -> bool) {
        let sockets: Vec<_> = self
            .endpoints
            .keys()
            .filter(|(owner, _)| *owner == program)
            .copied()
            .collect();
        for socket in sockets {
            self.close(socket, resets(socket.1), true);
        }
        self.processes.retain(|(owner, _), _| *owner != program);
    }
}
