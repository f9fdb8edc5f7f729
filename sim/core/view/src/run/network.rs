//! Tracking of connections and in-flight messages. Each direction of a connection is FIFO.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rebound_engine::{CompactSort, Time};
use rebound_net::{ConnId, HostId, LostPacket, PacketLoss};
use rebound_sim::trace::OutgoingMessage;
use rebound_sim::valkey::Message;

/// A message's sequence number among all messages of the run.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SentMessageId(pub u32);

/// A connection attempt's sequence number among all attempts of the run.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ConnectAttemptId(pub u32);

/// An established or pending connection.
#[derive(Copy, Clone, Debug)]
pub(crate) struct TrackedConnection {
    pub dial: ConnectAttemptId,
    pub to: HostId,
    pub established: bool,
}

/// A message that has been sent.
#[derive(Copy, Clone, Debug)]
pub(crate) struct SentMessage {
    pub id: SentMessageId,
    pub sending: OutgoingMessage,
}

/// One direction of a connection, identified by its sender.
type OneWayConnection = (ConnId, HostId);

/// All connections and undelivered messages.
#[derive(Clone, Debug, Default)]
pub(crate) struct TrackedNetworkState {
    dials: u32,
    sendings: u32,
    connections: BTreeMap<ConnId, TrackedConnection>,
    /// Pending connection attempts, oldest first.
    dialling: BTreeMap<(HostId, HostId), VecDeque<ConnId>>,
    in_flight: BTreeMap<OneWayConnection, VecDeque<SentMessage>>,
    /// Directions whose receiver has seen the connection close, or has died.
    closed_directions: BTreeSet<OneWayConnection>,
    lost: Vec<SentMessage>,
    /// The connections whose handshake waits for a retransmission.
    lost_handshakes: BTreeSet<ConnId>,
    /// The segments that wait for one, each with its send time.
    lost_segments: BTreeSet<(OneWayConnection, Time)>,
}

impl TrackedNetworkState {
    pub(super) fn dial(&mut self, conn: ConnId, from: HostId, to: HostId) -> ConnectAttemptId {
        let dial = ConnectAttemptId(self.dials);
        self.dials += 1;
        let connection = TrackedConnection {
            dial,
            to,
            established: false,
        };
        self.connections.insert(conn, connection);
        self.dialling.entry((from, to)).or_default().push_back(conn);
        dial
    }

    /// Marks an attempt as established. Returns `None` if it is unknown or already established.
    pub(super) fn connect(&mut self, conn: ConnId, from: HostId) -> Option<TrackedConnection> {
        let connection = self.connections.get_mut(&conn)?;
        if connection.established {
            return None;
        }
        connection.established = true;
        let connection = *connection;
        self.remove_pending(conn, from, connection.to);
        Some(connection)
    }

    /// Fails the oldest pending attempt between two hosts. The trace does not say which one failed.
    pub(super) fn fail(&mut self, from: HostId, to: HostId) -> Option<TrackedConnection> {
        let conn = self.dialling.get_mut(&(from, to))?.pop_front()?;
        self.connections.remove(&conn)
    }

    fn remove_pending(&mut self, conn: ConnId, from: HostId, to: HostId) {
        if let Some(dialling) = self.dialling.get_mut(&(from, to)) {
            dialling.retain(|each| *each != conn);
        }
    }

    /// Closes a connection at the end `learner`. Returns the connection if this is the first end to
    /// close, and the number of messages to `learner` that are lost.
    pub(super) fn close(
        &mut self,
        conn: ConnId,
        (sender, learner): (HostId, HostId),
    ) -> (Option<TrackedConnection>, usize) {
        let connection = self.connections.remove(&conn);
        if connection.is_some_and(|connection| !connection.established) {
            self.remove_pending(conn, sender, learner);
            self.remove_pending(conn, learner, sender);
        }
        let direction = (conn, sender);
        self.closed_directions.insert(direction);
        let lost = self.in_flight.remove(&direction).unwrap_or_default();
        let count = lost.len();
        self.lost.extend(lost);
        (connection, count)
    }

    /// Marks all messages in flight to a dead process as lost, and returns their number.
    pub(super) fn lose_all_to(&mut self, host: HostId) -> usize {
        let to_host = |flights: &VecDeque<SentMessage>| {
            flights
                .front()
                .is_some_and(|flight| flight.sending.to == host)
        };
        let before = self.lost.len();
        for (direction, flights) in self.in_flight.extract_if(.., |_, flights| to_host(flights)) {
            self.closed_directions.insert(direction);
            self.lost.extend(flights);
        }
        self.lost.len() - before
    }

    /// Tracks a sent message. Returns its ID, and `false` if its connection is already closed.
    pub(super) fn send(&mut self, sending: &OutgoingMessage) -> (SentMessageId, bool) {
        let id = SentMessageId(self.sendings);
        self.sendings += 1;
        let flight = SentMessage {
            id,
            sending: *sending,
        };
        let direction = (sending.conn, sending.from);
        let is_closed = self.closed_directions.contains(&direction);
        if is_closed {
            self.lost.push(flight);
        } else {
            self.in_flight
                .entry(direction)
                .or_default()
                .push_back(flight);
        }
        (id, !is_closed)
    }

    /// Removes and returns the oldest in-flight message of one direction.
    pub(super) fn take_oldest_in_flight(
        &mut self,
        conn: ConnId,
        from: HostId,
    ) -> Option<SentMessage> {
        let flights = self.in_flight.get_mut(&(conn, from))?;
        let flight = flights.pop_front()?;
        // A cluster has too many links to keep a queue for each.
        if flights.is_empty() && matches!(flight.sending.message, Message::Bus(_)) {
            self.in_flight.remove(&(conn, from));
        }
        Some(flight)
    }

    /// Remembers a lost packet until its retransmission arrives.
    pub(crate) fn on_loss(&mut self, loss: &PacketLoss<Message>) {
        match loss.packet {
            LostPacket::Syn(_) | LostPacket::SynAck(_) => {
                self.lost_handshakes.insert(loss.conn);
            }
            LostPacket::Message(_) => {
                self.lost_segments
                    .insert(((loss.conn, loss.from), loss.sent_at));
            }
            LostPacket::Fin | LostPacket::Reset => {}
        }
    }

    /// Returns whether a connection that is now established has lost a packet of its handshake.
    pub(super) fn take_lost_handshake(&mut self, conn: ConnId) -> bool {
        self.lost_handshakes.remove(&conn)
    }

    /// Returns whether a message that has now arrived begins a segment that was lost.
    pub(super) fn take_lost_segment(&mut self, conn: ConnId, from: HostId, sent_at: Time) -> bool {
        self.lost_segments.remove(&((conn, from), sent_at))
    }

    /// Returns the `count` most recently lost messages.
    pub(crate) fn recently_lost(&self, count: usize) -> &[SentMessage] {
        &self.lost[self.lost.len() - count..]
    }

    /// Returns the undelivered messages in send order, with `true` for those that are lost.
    pub(crate) fn undelivered_messages(&self) -> Vec<(OutgoingMessage, bool)> {
        let lost = self.lost.iter().map(|flight| (flight.sending, true));
        let in_flight = self.in_flight.values().flatten();
        let in_flight = in_flight.map(|flight| (flight.sending, false));
        let mut all: Vec<_> = lost.chain(in_flight).collect();
        all.compact_sort_by_key(|(sending, _)| (sending.at, sending.from, sending.to));
        all
    }
}
