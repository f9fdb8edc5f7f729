//! Carries TCP connections of real servers and their scripts over the simulated network.
//!
//! The simulated network carries a small [`Message`] for each segment. The bytes wait at the
//! receiving end and are released as the messages arrive, which TCP keeps in order.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddrV4;
use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_kernel::FileId;
use rebound_net::HostId;
use rebound_sim::real::{ConnectDestination, Effect};
use rebound_sim::results::Cause;
use rebound_sim::scenario::programs::sockets::HALF_CLOSE;
use rebound_sim::scenario::{Plan, Trigger, TriggerMessage};
use rebound_sim::sentinel::InstanceId;
use rebound_sim::trace::Annotation;
use rebound_sim::valkey::{
    AddressBook, Command, FailoverState, LinkState, Message, NodeId, Reply, Request, RequestTag,
};
use rustix::io::Errno;
use xxhash_rust::xxh3::xxh3_64;

use super::atomicity::TransactionFraming;
use super::failover_pings::FailoverPings;
use super::sentinel_refusals::first_refusal;
use super::stream_arrivals::StreamArrivals;
use super::translation::begins_with_refusal;

use crate::hosted::launch::{RealServers, is_script_socket, owning_server};
use crate::hosted::observe::{Observers, ReplIdAndShardMap};
use crate::reply::{Resp, answer};

/// A long write arrives in pieces of this size, one byte per nanosecond.
const SEGMENT_BYTES: usize = 16 << 10;

/// One end of a connection between servers.
#[derive(Debug, Default)]
struct PeerConnectionEnd {
    /// The other end, once the connection has been accepted.
    peer: Option<FileId>,
    /// On the initiator's end: the host that dials.
    origin: Option<HostId>,
    /// On the initiator's end: the host that has accepted.
    target: Option<HostId>,
    /// The payloads of the messages on their way to this end.
    arriving_payloads: VecDeque<Vec<u8>>,
    /// While the world has no connection for this end: the effects that wait for it.
    held_effects: Option<Vec<Effect>>,
    /// True if the world has been told that this end lacks `TCP_NODELAY`.
    nagle: bool,
    /// True if both ends are the client ports of nodes, and `PSYNC` has not been answered yet.
    in_handshake: bool,
    /// True if `PSYNC` has been answered.
    replicates: bool,
    /// True if the `PSYNC` carried `FAILOVER`.
    fails_over: bool,
    /// On a replica's end: the stream that has arrived during the run while its link was up.
    stream: StreamArrivals,
    /// On a primary's end: the transactions in the stream that it has sent.
    framing: TransactionFraming,
    /// On a primary's end: the PINGs that it has sent while `FAILOVER` waits.
    pings: FailoverPings,
    /// On the end that has accepted a Sentinel's connection: the last refusal that was noted.
    last_refusal: Option<String>,
}

/// Describes bytes of a replication handshake as the model's message, for stories and triggers.
fn handshake_message(bytes: &[u8], sender: NodeId, ids: &mut ReplIdAndShardMap) -> Option<Message> {
    // Pipelined replies, and a backlog behind `+CONTINUE`, count as the first part.
    let head = String::from_utf8_lossy(&bytes[..bytes.len().min(200)]);
    let lines: Vec<&str> = head.trim_start().split("\r\n").collect();
    let tag = RequestTag::own(0);

    // A request is an array, in which each word follows the line with its length.
    if lines[0].starts_with('*') {
        let count = lines[0][1..].parse().ok()?;
        let words: Vec<&str> = lines.into_iter().skip(2).step_by(2).take(count).collect();
        let command = match words[..] {
            ["PING"] => Command::Ping,
            ["AUTH", ..] => Command::Auth,
            ["REPLCONF", "listening-port", _] => Command::ReplConfAddress(AddressBook::of(sender)),
            ["REPLCONF", option, ..] if option != "ACK" => Command::ReplConfCapa,
            ["PSYNC", replid, offset, ref rest @ ..] => Command::Psync {
                replid: (replid != "?").then(|| ids.intern_replid(replid, sender)),
                offset: offset.parse::<u64>().unwrap_or(0).into(),
                failover: rest == ["FAILOVER"],
                epoch: None,
            },
            _ => return None,
        };
        return Some(Message::Request(Request { tag, command }));
    }

    let reply = match lines[0].split(' ').collect::<Vec<_>>()[..] {
        ["+PONG"] => Reply::Pong,
        ["+OK"] => Reply::Ok,
        ["+DUALCHANNELSYNC"] => Reply::DualChannelSync,
        ["+CONTINUE", replid] => Reply::Continue {
            replid: ids.intern_replid(replid, sender),
            epoch: None,
        },
        ["+FULLRESYNC", replid, offset] => Reply::FullResync {
            replid: ids.intern_replid(replid, sender),
            offset: offset.parse::<u64>().ok()?.into(),
            epoch: None,
        },
        _ => {
            let error = Resp::Error(lines[0].strip_prefix('-')?.to_owned());
            // An error has the same translation for every command, so any will do.
            answer(Command::Ping.kind(), &error, Default::default(), |_, _| {
                None
            })
            .ok()?
        }
    };
    Some(Message::Reply { tag, reply })
}

impl PeerConnectionEnd {
    /// Advances the handshake by a message in either direction. Returns the message's name if a
    /// step can wait for it.
    fn advance_handshake(&mut self, message: Message) -> Option<TriggerMessage> {
        if let Message::Request(Request {
            command: Command::Psync { failover, .. },
            ..
        }) = message
        {
            self.fails_over = failover;
            return failover.then_some(TriggerMessage::PsyncFailover);
        }
        let Message::Reply { reply, .. } = message else {
            return None;
        };
        if let Reply::Continue { .. } | Reply::FullResync { .. } = reply {
            self.in_handshake = false;
            self.replicates = true;
        }
        std::mem::take(&mut self.fails_over).then_some(TriggerMessage::PsyncFailoverReply)
    }
}

/// The connections between servers in one run.
pub(crate) struct PeerLinks {
    plan: Arc<Plan>,
    ends: BTreeMap<FileId, PeerConnectionEnd>,
}

impl PeerLinks {
    pub(super) fn new(plan: &Arc<Plan>) -> PeerLinks {
        PeerLinks {
            plan: Arc::clone(plan),
            ends: BTreeMap::new(),
        }
    }

    pub(crate) fn contains(&self, socket: FileId) -> bool {
        self.ends.contains_key(&socket)
    }

    /// Returns the other end of a connection, once it has been accepted.
    pub(super) fn peer_of(&self, socket: FileId) -> Option<FileId> {
        self.ends.get(&socket)?.peer
    }

    /// Returns whether a socket is a primary's end of a replication link.
    pub(super) fn feeds_replica(&self, socket: FileId) -> bool {
        self.ends
            .get(&socket)
            .is_some_and(|link| link.replicates && link.origin.is_none())
    }

    /// Handles a server's `connect`.
    pub(crate) fn dial(
        &mut self,
        servers: &mut RealServers,
        socket: FileId,
        to: SocketAddrV4,
        effects: &mut Vec<Effect>,
    ) {
        let id = servers[owning_server(socket)].id;
        let Some((to, on_bus)) = servers.destination_of(to) else {
            return servers.with_files(socket, |files| files.fail(socket, Errno::CONNREFUSED));
        };
        let from = match id {
            InstanceId::Node(node) if on_bus => self.plan.bus_host(node),
            InstanceId::Node(_) | InstanceId::Sentinel(_) => self.plan.names().party_host(id),
        };
        let link = PeerConnectionEnd {
            origin: Some(from),
            in_handshake: !on_bus && !is_script_socket(socket) && matches!(id, InstanceId::Node(_)),
            ..PeerConnectionEnd::default()
        };
        self.ends.insert(socket, link);
        effects.push(Effect::Dial {
            socket: socket.0.into(),
            from,
            to,
        });
    }

    /// Pairs an initiator with an accepting socket at `host`, which `open` creates if the two are
    /// not connected from the warm-up.
    pub(super) fn accept(
        &mut self,
        initiator: FileId,
        host: HostId,
        open: impl FnOnce() -> Option<FileId>,
    ) -> Option<FileId> {
        let PeerConnectionEnd {
            peer, in_handshake, ..
        } = *self.ends.get(&initiator)?;
        if let Some(socket) = peer {
            return self.ends.contains_key(&socket).then_some(socket);
        }
        let socket = open()?;
        let link = self.ends.get_mut(&initiator)?;
        link.peer = Some(socket);
        link.target = Some(host);
        let accepted = PeerConnectionEnd {
            peer: Some(initiator),
            in_handshake,
            ..PeerConnectionEnd::default()
        };
        self.ends.insert(socket, accepted);
        Some(socket)
    }

    /// Holds back the output of all connections until the world has made them again.
    pub(super) fn detach_all(&mut self) {
        for link in self.ends.values_mut() {
            link.held_effects = Some(Vec::new());
            link.nagle = false;
            link.last_refusal = None;
        }
    }

    /// Asks the world for the connections that a server opened during the warm-up.
    pub(crate) fn redial(&self, server: usize, effects: &mut Vec<Effect>) {
        for (socket, link) in self
            .ends
            .iter()
            .filter(|(socket, _)| owning_server(**socket) == server)
        {
            if let Some(from) = link.origin
                && let Some(target) = link.target
            {
                let socket = socket.0.into();
                let to = ConnectDestination::Host(target);
                effects.push(Effect::Dial { socket, from, to });
            }
        }
    }

    /// Releases what an end has held back, now that the world has its connection.
    pub(super) fn attach(&mut self, socket: FileId, effects: &mut Vec<Effect>) {
        let held = self
            .ends
            .get_mut(&socket)
            .and_then(|link| link.held_effects.take());
        effects.extend(held.into_iter().flatten());
    }

    /// Returns an annotation if `bytes` refuse a Sentinel's command in a new way.
    fn note_refusal(
        &mut self,
        servers: &RealServers,
        socket: FileId,
        bytes: &[u8],
    ) -> Option<Effect> {
        let link = self
            .ends
            .get_mut(&socket)
            .filter(|link| link.origin.is_none())?;
        let peer = link.peer.filter(|peer| !is_script_socket(*peer))?;
        let InstanceId::Sentinel(sentinel) = servers[owning_server(peer)].id else {
            return None;
        };
        let refusal = first_refusal(bytes).filter(|new| link.last_refusal.as_ref() != Some(new))?;
        link.last_refusal = Some(refusal.clone());
        Some(Effect::Annotate(Annotation::RefusedSentinel(
            sentinel, refusal,
        )))
    }

    /// Returns an annotation if `bytes` refuse another server's connection for `maxclients`.
    fn note_refused_connection(&self, socket: FileId, bytes: &[u8]) -> Option<Effect> {
        if !begins_with_refusal(bytes) {
            return None;
        }
        let origin = self.ends.get(&self.peer_of(socket)?)?.origin?;
        Some(Effect::Annotate(Annotation::RefusedConnection(origin)))
    }

    /// Sends what a server has written, with or without `TCP_NODELAY`.
    pub(crate) fn send(
        &mut self,
        servers: &RealServers,
        observers: &mut Observers,
        socket: FileId,
        bytes: &[u8],
        nodelay: bool,
        effects: &mut Vec<Effect>,
    ) {
        let server = &servers[owning_server(socket)];
        let failing_over = observers[owning_server(socket)]
            .replication_status()
            .failover
            != FailoverState::NoFailover;
        if let Some(refusal) = self.note_refusal(servers, socket, bytes) {
            effects.push(refusal);
        }
        if let Some(refusal) = self.note_refused_connection(socket, bytes) {
            effects.push(refusal);
        }
        if let Some(paused_at) = observers[owning_server(socket)].state.paused_offset
            && self.feeds_replica(socket)
            && let Some(link) = self.ends.get_mut(&socket)
        {
            link.pings.on_sent(paused_at, bytes);
        }

        for (index, segment) in bytes.chunks(SEGMENT_BYTES).enumerate() {
            let Some(link) = self.ends.get_mut(&socket) else {
                return;
            };
            // The network carries a digest of the segment, or the model's message for a handshake.
            let mut message = Message::Bytes {
                len: segment.len() as u32,
                sum: xxh3_64(segment) as u32,
            };
            if let Some(node) = server.node()
                && link.in_handshake
                && let Some(described) = handshake_message(segment, node, &mut observers.ids)
            {
                message = described;
                let is_ping = matches!(
                    message,
                    Message::Request(Request {
                        command: Command::Ping,
                        ..
                    })
                );
                let awaited = link
                    .advance_handshake(message)
                    .or((is_ping && failing_over).then_some(TriggerMessage::HandshakePing));
                if let Some(name) = awaited {
                    effects.push(Effect::Trigger(Trigger::Sends(node, name)));
                }
            }

            if link.replicates
                && link.origin.is_none()
                && !self.plan.real.exercises.is_empty()
                && link.framing.finds_split(segment)
            {
                let why = format!(
                    "{} replicated the writes of one transaction or script without MULTI and \
                     EXEC, so a replica can keep only a part of them.",
                    server.quoted_name
                );
                effects.push(Effect::Violation(Cause::SplitTransaction, why));
            }

            let after = Duration((index * SEGMENT_BYTES) as u64);
            let outbox = link.held_effects.as_mut().unwrap_or(effects);
            // `nagle` is the opposite of the option, so equality means that the option has changed.
            if link.nagle == nodelay {
                link.nagle = !nodelay;
                outbox.push(Effect::NoDelay(socket.0.into(), nodelay));
            }
            outbox.push(Effect::Send(socket.0.into(), message, after));
            if let Some(peer) = link.peer.and_then(|peer| self.ends.get_mut(&peer)) {
                peer.arriving_payloads.push_back(segment.to_vec());
            }
        }
    }

    /// Ends one direction of a connection.
    pub(crate) fn half_close(&mut self, socket: FileId, effects: &mut Vec<Effect>) {
        let Some(link) = self.ends.get_mut(&socket) else {
            return;
        };
        let outbox = link.held_effects.as_mut().unwrap_or(effects);
        outbox.push(Effect::Send(socket.0.into(), HALF_CLOSE, Duration::ZERO));
        if let Some(peer) = link.peer.and_then(|peer| self.ends.get_mut(&peer)) {
            peer.arriving_payloads.push_back(Vec::new());
        }
    }

    /// Returns the bytes of a message that has arrived at an end.
    pub(crate) fn on_message_arrived(
        &mut self,
        servers: &mut RealServers,
        observers: &Observers,
        socket: FileId,
        message: Message,
        now: Time,
        effects: &mut Vec<Effect>,
    ) -> Option<Vec<u8>> {
        let link = self.ends.get_mut(&socket)?;
        let awaited = link.advance_handshake(message);
        if let Some(node) = servers[owning_server(socket)].node()
            && let Some(name) = awaited
        {
            effects.push(Effect::Trigger(Trigger::Receives(node, name)));
        }

        let bytes = link.arriving_payloads.pop_front()?;
        // An empty segment stands for the FIN of a half-close.
        if bytes.is_empty() {
            servers.with_files(socket, |files| files.end_input(socket));
            return None;
        }

        if let Some(paused_at) = observers[owning_server(socket)].state.paused_offset
            && link.pings.is_outdated_ack(paused_at, &bytes)
            && let Some(replica) = link
                .peer
                .and_then(|peer| servers[owning_server(peer)].node())
        {
            effects.push(Effect::Annotate(Annotation::OutdatedAck(replica)));
        }

        // Note when a linked replica receives each part of its replication stream.
        if servers.clock.in_scenario()
            && link.replicates
            && link.origin.is_some()
            && let Some(status) = observers[owning_server(socket)].status()
            && status.replication.link == LinkState::Up
        {
            let next = link.arriving_payloads.front();
            let ends_command = next.is_none_or(|next| next.starts_with(b"*"));
            link.stream
                .add(now, status.offset, bytes.len(), ends_command);
        }
        Some(bytes)
    }

    /// Returns the server from which the one at `index` replicates, if neither has closed the link.
    pub(crate) fn replication_source(&self, index: usize) -> Option<usize> {
        let ends = self.ends.iter().filter(|(socket, link)| {
            owning_server(**socket) == index && link.replicates && link.origin.is_some()
        });
        ends.filter_map(|(_, link)| link.peer)
            .find(|peer| self.ends.contains_key(peer))
            .map(owning_server)
    }

    /// Returns a time by which a command beyond `offset` had reached the replica at `index`.
    pub(crate) fn stream_arrived_beyond(&self, index: usize, offset: u64) -> Option<Time> {
        let mut ends = (self.ends.iter()).filter(|(socket, _)| owning_server(**socket) == index);
        ends.find_map(|(_, link)| link.stream.first_beyond(offset))
    }

    /// Opens the peer's window by what a server has read. The acknowledgement takes no time.
    pub(crate) fn acknowledge(
        &self,
        servers: &mut RealServers,
        observers: &mut Observers,
        socket: FileId,
        count: usize,
        effects: &mut Vec<Effect>,
    ) {
        let Some(link) = self.ends.get(&socket) else {
            return;
        };
        if link.replicates && link.origin.is_some() {
            observers[owning_server(socket)].streamed += count as u64;
        }
        if let Some(peer) = link.peer
            && servers.with_files(peer, |files| files.acknowledge(peer, count))
        {
            effects.push(Effect::Wake(servers[owning_server(peer)].id));
        }
    }

    /// Forgets an end that its server has closed or lost.
    pub(crate) fn remove(&mut self, servers: &mut RealServers, socket: FileId) {
        let peer = self.ends.remove(&socket).and_then(|link| link.peer);
        // The network cannot tell a peer that it has no connection for.
        if let Some(peer) = peer.filter(|peer| {
            self.ends
                .get(peer)
                .is_some_and(|link| link.held_effects.is_some())
        }) {
            servers.with_files(peer, |files| files.fail(peer, Errno::CONNRESET));
        }
    }

    /// Forgets all ends of the server at `index`.
    pub(super) fn remove_all(&mut self, servers: &mut RealServers, index: usize) {
        let sockets = self
            .ends
            .keys()
            .filter(|socket| owning_server(**socket) == index);
        for socket in sockets.copied().collect::<Vec<_>>() {
            self.remove(servers, socket);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resp::encode;

    #[test]
    fn the_failover_handshake_fires_its_triggers() {
        let (mut ids, mut link) = (
            ReplIdAndShardMap::default(),
            PeerConnectionEnd {
                in_handshake: true,
                ..PeerConnectionEnd::default()
            },
        );
        let mut pass = |bytes: &[u8]| {
            link.advance_handshake(handshake_message(bytes, NodeId(0), &mut ids).unwrap())
        };
        assert_eq!(pass(&encode(&["PING"])), None);
        assert_eq!(pass(b"+PONG\r\n"), None);
        assert_eq!(
            pass(&encode(&["PSYNC", "abc", "15", "FAILOVER"])),
            Some(TriggerMessage::PsyncFailover)
        );
        assert_eq!(
            pass(b"+CONTINUE def\r\n*1\r\n$4\r\nping\r\n"),
            Some(TriggerMessage::PsyncFailoverReply)
        );
        assert!(link.replicates && !link.in_handshake);
        assert_eq!(handshake_message(b"\n", NodeId(0), &mut ids), None);
    }
}
