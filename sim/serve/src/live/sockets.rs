//! The real connections: their bytes become actions, and nothing that a client does or leaves undone
//! makes anything here wait or grow without a bound.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::{self, ErrorKind, Read, Write};
use std::time::Duration;

use mio::net::TcpStream;
use mio::{Events, Interest, Poll, Token};
use rebound_net::Closing;
use rebound_sim::valkey::ErrorKind::MaxClients;
use socket2::SockRef;

use super::doors::Door;
use crate::resp::Reader;
use crate::step::Action;

/// Bytes that all connections may hold together, unsent or of unfinished requests. Above that, the one
/// that holds the most is closed, as by `maxmemory-clients`.
const MOST_BUFFERED: usize = 128 << 20;
/// `PROTO_IOBUF_LEN`: bytes that are read from one connection before the next has its turn.
const READ_AT_ONCE: usize = 16 << 10;
/// Connections that one port accepts before all else has its turn.
const ACCEPTED_AT_ONCE: usize = 100;

/// An accepted connection.
#[derive(Debug)]
struct Peer {
    stream: TcpStream,
    /// None once nothing more is read.
    reader: Option<Reader>,
    output: VecDeque<u8>,
    /// How the server's end has gone, which follows the output.
    closing: Option<Closing>,
}

impl Peer {
    fn size(&self) -> usize {
        self.output.capacity() + self.reader.as_ref().map_or(0, Reader::size)
    }

    /// Writes what the kernel takes. Returns whether that was all.
    fn flush(&mut self) -> io::Result<bool> {
        while !self.output.is_empty() {
            match self.stream.write(self.output.as_slices().0) {
                Ok(written) => drop(self.output.drain(..written)),
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
                Err(error) => return Err(error),
            }
        }
        self.output.shrink_to(READ_AT_ONCE);
        Ok(true)
    }
}

/// All ports and connections. A token is a port's place or, after those, a connection's number.
#[derive(Debug)]
pub(super) struct Sockets {
    poll: Poll,
    events: Events,
    doors: Vec<Door>,
    peers: BTreeMap<u32, Peer>,
    opened: u32,
    most: usize,
    /// Connections that were turned away, since there were as many as there may be.
    pub turned_away: u64,
    /// Ports and connections that may have more to read; the kernel says so only once.
    knocking: BTreeSet<usize>,
    readable: BTreeSet<u32>,
    writable: BTreeSet<u32>,
    /// Bytes that have come into buffers since all were last counted.
    uncounted: usize,
    /// What clients have done.
    pub actions: VecDeque<Action>,
    /// Connections whose clients will send no more.
    pub finished: Vec<u32>,
}

impl Sockets {
    /// Listens at these ports, for `most` connections at once.
    pub(super) fn new(ports: &[u16], most: usize) -> io::Result<Sockets> {
        let poll = Poll::new()?;
        let doors = (0..)
            .zip(ports)
            .map(|(place, port)| Door::new(*port, Token(place), poll.registry()));
        Ok(Sockets {
            doors: doors.collect::<io::Result<_>>()?,
            poll,
            events: Events::with_capacity(1_024),
            peers: BTreeMap::new(),
            opened: 0,
            most,
            turned_away: 0,
            knocking: BTreeSet::new(),
            readable: BTreeSet::new(),
            writable: BTreeSet::new(),
            uncounted: 0,
            actions: VecDeque::new(),
            finished: Vec::new(),
        })
    }

    pub(super) fn ports(&self) -> Vec<u16> {
        self.doors.iter().map(|door| door.port).collect()
    }

    pub(super) fn set_open(&mut self, door: usize, open: bool) -> io::Result<()> {
        self.doors[door].set_open(open, self.poll.registry())
    }

    /// Writes, waits at most this long for something to read, and reads.
    pub(super) fn turn(&mut self, longest: Duration) -> io::Result<()> {
        self.flush();
        let is_idle = self.readable.is_empty() && self.actions.is_empty();
        let longest = if is_idle { longest } else { Duration::ZERO };
        // Polls count in milliseconds and round up, but a simulated round trip is shorter than one.
        let whole = Duration::from_millis(longest.as_millis() as u64);
        match self.poll.poll(&mut self.events, Some(whole)) {
            Err(error) if error.kind() != ErrorKind::Interrupted => return Err(error),
            Ok(()) | Err(_) => {}
        }
        if whole.is_zero() && self.events.is_empty() {
            std::thread::sleep(longest.min(Duration::from_micros(200)));
        }
        for event in &self.events {
            if let Some(on) = event.token().0.checked_sub(self.doors.len()) {
                self.readable.insert(on as u32);
                self.writable.insert(on as u32);
            } else {
                self.knocking.insert(event.token().0);
            }
        }
        for on in std::mem::take(&mut self.readable) {
            self.read(on);
        }
        for door in std::mem::take(&mut self.knocking) {
            self.accept(door);
        }
        Ok(())
    }

    fn accept(&mut self, door: usize) {
        for _ in 0..ACCEPTED_AT_ONCE {
            let (mut stream, from) = match self.doors[door].accept() {
                Ok(accepted) => accepted,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return,
                // Such as too many open files: whoever knocks waits until there is room.
                Err(_) => break,
            };
            let token = Token(self.doors.len() + self.opened as usize);
            let both = Interest::READABLE | Interest::WRITABLE;
            if self.peers.len() >= self.most
                || self
                    .poll
                    .registry()
                    .register(&mut stream, token, both)
                    .is_err()
            {
                self.turned_away += 1;
                let _ = stream.write(format!("{}\r\n", MaxClients.text()).as_bytes());
                continue;
            }
            // It fails only if the client is gone already, which the first read shows.
            let _ = stream.set_nodelay(true);
            let peer = Peer {
                stream,
                reader: Some(Reader::default()),
                output: VecDeque::new(),
                closing: None,
            };
            self.peers.insert(self.opened, peer);
            self.opened += 1;
            self.actions.push_back(Action::Open {
                to: door as u16,
                port: from.port(),
            });
        }
        self.knocking.insert(door);
    }

    fn read(&mut self, on: u32) {
        let Some(peer) = self.peers.get_mut(&on) else {
            return;
        };
        let Some(reader) = &mut peer.reader else {
            return;
        };
        let (mut bytes, before) = ([0; READ_AT_ONCE], reader.size());
        match peer.stream.read(&mut bytes) {
            Ok(0) => {
                peer.reader = None;
                return self.finished.push(on);
            }
            Ok(read) => reader.feed(&bytes[..read]),
            Err(error) if error.kind() == ErrorKind::WouldBlock => return,
            Err(_) => return self.close(on),
        }
        loop {
            match reader.request() {
                Ok(Some(words)) => self.actions.push_back(Action::Send { on, words }),
                Ok(None) => break,
                Err(error) => {
                    peer.reader = None;
                    return self.actions.push_back(Action::Garble { on, error });
                }
            }
        }
        self.readable.insert(on);
        let grown = reader.size().saturating_sub(before);
        self.count(grown);
    }

    /// Buffers have grown. Now and then they are counted, and the largest go if they are too much.
    fn count(&mut self, grown: usize) {
        self.uncounted += grown;
        if self.uncounted < MOST_BUFFERED / 16 {
            return;
        }
        self.uncounted = 0;
        while self.peers.values().map(Peer::size).sum::<usize>() > MOST_BUFFERED
            && let Some((&largest, _)) = self.peers.iter().max_by_key(|(_, peer)| peer.size())
        {
            self.close(largest);
        }
    }

    pub(super) fn flush(&mut self) {
        for on in std::mem::take(&mut self.writable) {
            let Some(peer) = self.peers.get_mut(&on) else {
                continue;
            };
            match (peer.flush(), peer.closing) {
                (Err(_), _) | (Ok(true), Some(Closing::Fin)) => self.close(on),
                (Ok(_), Some(Closing::Reset | Closing::TimedOut)) => {
                    // It fails only if the client is gone already.
                    let _ = SockRef::from(&peer.stream).set_linger(Some(Duration::ZERO));
                    self.close(on);
                }
                (Ok(_), Some(Closing::Fin) | None) => {}
            }
        }
    }

    /// Closes a connection, and tells its server unless that has closed it.
    pub(super) fn close(&mut self, on: u32) {
        if self
            .peers
            .remove(&on)
            .is_some_and(|peer| peer.closing.is_none())
        {
            self.actions.push_back(Action::Close { on });
        }
    }

    pub(super) fn send(&mut self, on: u32, bytes: &[u8]) {
        if let Some(peer) = self.peers.get_mut(&on) {
            peer.output.extend(bytes);
            self.writable.insert(on);
            self.count(bytes.len());
        }
    }

    pub(super) fn hang_up(&mut self, on: u32, how: Closing) {
        if let Some(peer) = self.peers.get_mut(&on) {
            peer.closing = Some(how);
            self.writable.insert(on);
        }
    }
}
