//! Non-blocking I/O on real connections, whose bytes become client actions. No client can make it
//! block or use unbounded memory.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::{self, ErrorKind, Read, Write};
use std::time::Duration;

use mio::net::TcpStream;
use mio::{Events, Interest, Poll, Token};
use rebound_net::CloseReason;
use rebound_sim::valkey::Behaviour;
use rebound_sim::valkey::ErrorKind::MaxClients;
use socket2::SockRef;

use super::listener::PortHoldingListener;
use super::peers::PeerProcessFinder;
use crate::resp::RequestReader;
use crate::step::ClientAction;

/// The limit on unsent output and incomplete requests of all connections together, in bytes. Above
/// it the largest connection is closed, as with `maxmemory-clients`.
const MAX_BUFFERED_BYTES: usize = 128 << 20;
/// `PROTO_IOBUF_LEN`: the bytes read from one connection per poll.
const READ_CHUNK_BYTES: usize = 16 << 10;
/// The connections accepted on one port per poll.
const MAX_ACCEPTS_PER_POLL: usize = 100;

/// An accepted connection.
#[derive(Debug)]
struct AcceptedConnection {
    stream: TcpStream,
    /// `None` once reading has ended.
    reader: Option<RequestReader>,
    output: VecDeque<u8>,
    /// The server's close, which is passed on after the output.
    closing: Option<CloseReason>,
}

impl AcceptedConnection {
    fn size(&self) -> usize {
        self.output.capacity() + self.reader.as_ref().map_or(0, RequestReader::size)
    }

    /// Writes as much as the kernel accepts. Returns true if no output remains.
    fn flush(&mut self) -> io::Result<bool> {
        while !self.output.is_empty() {
            match self.stream.write(self.output.as_slices().0) {
                Ok(written) => drop(self.output.drain(..written)),
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
                Err(error) => return Err(error),
            }
        }
        self.output.shrink_to(READ_CHUNK_BYTES);
        Ok(true)
    }
}

/// All ports and connections. Poll tokens number the ports first, then the connections.
#[derive(Debug)]
pub(super) struct SocketTable {
    poll: Poll,
    events: Events,
    listeners: Vec<PortHoldingListener>,
    peers: BTreeMap<u32, AcceptedConnection>,
    opened_count: u32,
    finder: PeerProcessFinder,
    /// The number of the process of each connection, where it is known.
    pub processes: Vec<Option<u32>>,
    max_connections: usize,
    version: &'static Behaviour,
    /// The number of connections rejected because of the connection limit.
    pub turned_away: u64,
    /// Ports that may have connections to accept. Readiness is edge-triggered, so it is remembered
    /// here and in the next two sets.
    acceptable: BTreeSet<usize>,
    readable: BTreeSet<u32>,
    writable: BTreeSet<u32>,
    /// Bytes added to buffers since their total was last checked.
    uncounted_bytes: usize,
    /// Client actions that are not yet steps.
    pub actions: VecDeque<ClientAction>,
    /// Connections whose clients have sent a FIN.
    pub half_closed: Vec<u32>,
}

impl SocketTable {
    /// Listens on these ports, with a limit of `most` simultaneous connections.
    pub(super) fn new(
        ports: &[u16],
        most: usize,
        version: &'static Behaviour,
    ) -> io::Result<SocketTable> {
        let poll = Poll::new()?;
        let listeners = (0..)
            .zip(ports)
            .map(|(place, port)| PortHoldingListener::new(*port, Token(place), poll.registry()));
        Ok(SocketTable {
            listeners: listeners.collect::<io::Result<_>>()?,
            poll,
            events: Events::with_capacity(1_024),
            peers: BTreeMap::new(),
            opened_count: 0,
            finder: PeerProcessFinder::new(),
            processes: Vec::new(),
            max_connections: most,
            version,
            turned_away: 0,
            acceptable: BTreeSet::new(),
            readable: BTreeSet::new(),
            writable: BTreeSet::new(),
            uncounted_bytes: 0,
            actions: VecDeque::new(),
            half_closed: Vec::new(),
        })
    }

    pub(super) fn ports(&self) -> Vec<u16> {
        self.listeners
            .iter()
            .map(|listener| listener.port)
            .collect()
    }

    pub(super) fn set_open(&mut self, listener: usize, open: bool) -> io::Result<()> {
        self.listeners[listener].set_open(open, self.poll.registry())
    }

    /// Writes pending output, waits up to `longest` for input, then reads and accepts.
    pub(super) fn poll(&mut self, longest: Duration) -> io::Result<()> {
        self.flush();

        let is_idle = self.readable.is_empty() && self.actions.is_empty();
        let longest = if is_idle { longest } else { Duration::ZERO };
        // The poll's timeout rounds up to milliseconds, but a simulated round trip is shorter than
        // that.
        let timeout = Duration::from_millis(longest.as_millis() as u64);
        match self.poll.poll(&mut self.events, Some(timeout)) {
            Err(error) if error.kind() != ErrorKind::Interrupted => return Err(error),
            Ok(()) | Err(_) => {}
        }
        if timeout.is_zero() && self.events.is_empty() {
            std::thread::sleep(longest.min(Duration::from_micros(200)));
        }

        for event in &self.events {
            if let Some(conn) = event.token().0.checked_sub(self.listeners.len()) {
                self.readable.insert(conn as u32);
                self.writable.insert(conn as u32);
            } else {
                self.acceptable.insert(event.token().0);
            }
        }

        for conn in std::mem::take(&mut self.readable) {
            self.read(conn);
        }
        for listener in std::mem::take(&mut self.acceptable) {
            self.accept(listener);
        }
        Ok(())
    }

    /// Accepts a listener's pending connections, and turns away those beyond the limit.
    fn accept(&mut self, listener: usize) {
        for _ in 0..MAX_ACCEPTS_PER_POLL {
            let (mut stream, from) = match self.listeners[listener].accept() {
                Ok(accepted) => accepted,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return,
                // For example, too many open files. The connection stays in the backlog for a later
                // poll.
                Err(_) => break,
            };

            let token = Token(self.listeners.len() + self.opened_count as usize);
            let interest = Interest::READABLE | Interest::WRITABLE;
            let is_full = self.peers.len() >= self.max_connections;
            let registry = self.poll.registry();
            if is_full || registry.register(&mut stream, token, interest).is_err() {
                self.turned_away += 1;
                let _ = stream.write(format!("{}\r\n", MaxClients.text()).as_bytes());
                continue;
            }

            // This fails only if the client has already gone, which the first read detects.
            let _ = stream.set_nodelay(true);
            let peer = AcceptedConnection {
                stream,
                reader: Some(RequestReader::new(self.version)),
                output: VecDeque::new(),
                closing: None,
            };
            self.peers.insert(self.opened_count, peer);
            self.opened_count += 1;
            self.processes
                .push(self.finder.find(from, self.listeners[listener].port));
            self.actions.push_back(ClientAction::Open {
                to: listener as u16,
                port: from.port(),
            });
        }

        // The backlog may hold more connections, so the next poll tries again.
        self.acceptable.insert(listener);
    }

    /// Reads one chunk from a connection, and queues an action for each whole request.
    fn read(&mut self, conn: u32) {
        let Some(peer) = self.peers.get_mut(&conn) else {
            return;
        };
        let Some(reader) = &mut peer.reader else {
            return;
        };

        let mut bytes = [0; READ_CHUNK_BYTES];
        let size_before = reader.size();
        match peer.stream.read(&mut bytes) {
            Ok(0) => {
                peer.reader = None;
                self.half_closed.push(conn);
                return;
            }
            Ok(read) => reader.feed(&bytes[..read]),
            Err(error) if error.kind() == ErrorKind::WouldBlock => return,
            Err(_) => return self.close(conn),
        }

        loop {
            match reader.request() {
                Ok(Some(args)) => self.actions.push_back(ClientAction::Send {
                    on: conn,
                    words: args,
                }),
                Ok(None) => break,
                Err(error) => {
                    peer.reader = None;
                    self.actions
                        .push_back(ClientAction::Garble { on: conn, error });
                    return;
                }
            }
        }

        // The socket may hold more, so it stays readable until a read would block.
        self.readable.insert(conn);
        let grown = reader.size().saturating_sub(size_before);
        self.count(grown);
    }

    /// Accounts for buffer growth. Periodically closes the largest connections while the total
    /// exceeds the limit.
    fn count(&mut self, grown: usize) {
        self.uncounted_bytes += grown;
        if self.uncounted_bytes < MAX_BUFFERED_BYTES / 16 {
            return;
        }
        self.uncounted_bytes = 0;
        while self
            .peers
            .values()
            .map(AcceptedConnection::size)
            .sum::<usize>()
            > MAX_BUFFERED_BYTES
            && let Some((&largest, _)) = self.peers.iter().max_by_key(|(_, peer)| peer.size())
        {
            self.close(largest);
        }
    }

    pub(super) fn flush(&mut self) {
        for conn in std::mem::take(&mut self.writable) {
            let Some(peer) = self.peers.get_mut(&conn) else {
                continue;
            };
            match (peer.flush(), peer.closing) {
                (Err(_), _) | (Ok(true), Some(CloseReason::Fin)) => self.close(conn),
                (Ok(_), Some(CloseReason::Reset | CloseReason::TimedOut)) => {
                    // This fails only if the client has already gone.
                    let _ = SockRef::from(&peer.stream).set_linger(Some(Duration::ZERO));
                    self.close(conn);
                }
                (Ok(_), Some(CloseReason::Fin) | None) => {}
            }
        }
    }

    /// Closes a connection, and reports that to the model unless the server closed it.
    pub(super) fn close(&mut self, conn: u32) {
        if self
            .peers
            .remove(&conn)
            .is_some_and(|peer| peer.closing.is_none())
        {
            self.actions.push_back(ClientAction::Close { on: conn });
        }
    }

    pub(super) fn send(&mut self, conn: u32, bytes: &[u8]) {
        if let Some(peer) = self.peers.get_mut(&conn) {
            peer.output.extend(bytes);
            self.writable.insert(conn);
            self.count(bytes.len());
        }
    }

    pub(super) fn hang_up(&mut self, conn: u32, how: CloseReason) {
        if let Some(peer) = self.peers.get_mut(&conn) {
            peer.closing = Some(how);
            self.writable.insert(conn);
        }
    }
}
