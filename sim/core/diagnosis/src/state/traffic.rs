//! The network traffic of a watched client. Modelled clients and programs give the same events.

use std::collections::BTreeMap;

use super::service::Demand;
use rebound_client::CommandOutcome;
use rebound_engine::Time;
use rebound_net::{ConnId, ConnectFailure, HostId, TcpEvent};
use rebound_scenario::results::ReadOrWrite;
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::programs::sockets::is_handshake_message;
use rebound_server::valkey::{CommandKind, ErrorKind, Message, NodeId, Reply, Request, RequestTag};

/// A command of the application. Resends keep its number.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) struct IssuedCommand {
    pub(crate) number: u32,
    pub(crate) kind: ReadOrWrite,
    /// The first owner of its slot, by which outages tell commands apart.
    pub(crate) shard: NodeId,
    /// In a cluster, the shard that had its slot when it was issued.
    pub(crate) current_shard: Option<usize>,
    pub(crate) is_blocking: bool,
    pub(crate) demand: Demand,
    pub(crate) issued_at: Time,
}

/// A connection of the client.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) struct PeerConnection {
    pub(crate) id: ConnId,
    pub(crate) peer: HostId,
    pub(crate) dialled_at: Time,
    /// Its last request is `ASKING`, or directly follows one.
    pub(crate) is_asking: bool,
}

impl PeerConnection {
    /// Returns the time at which it ends, if it is a real client's. The trace lacks the client's
    /// own close.
    pub(crate) fn end(self, plan: &Plan) -> Option<Time> {
        let clients = plan.visit.as_ref()?;
        clients.connection_end(self.peer, self.dialled_at)
    }

    pub(crate) fn is_open_at(self, plan: &Plan, now: Time) -> bool {
        self.end(plan).is_none_or(|end| now < end)
    }
}

/// An event at the client's end. A message without a command is the library's own, such as a
/// handshake or a query for the primary.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum TrafficEvent {
    Dialled(PeerConnection),
    Connected(PeerConnection),
    ConnectFailed(HostId, ConnectFailure),
    Closed(PeerConnection),
    Sent(PeerConnection, Option<IssuedCommand>),
    Replied {
        over: PeerConnection,
        command: Option<IssuedCommand>,
        reply: Reply,
        sent_at: Time,
    },
    Ended(IssuedCommand, CommandOutcome),
}

/// The commands and connections of a client, by which trace records become [`TrafficEvent`]s.
#[derive(Default)]
pub(crate) struct TrafficDecoder {
    /// The open commands, by number.
    pub(crate) commands: BTreeMap<u32, IssuedCommand>,
    /// By slot of the connection table, so that a new connection replaces a closed one.
    connections: BTreeMap<u32, ConnectionHistory>,
}

/// The past of one connection.
#[derive(Copy, Clone, Default)]
struct ConnectionHistory {
    dialled_at: Time,
    /// The kinds of its last two requests.
    requests: [Option<CommandKind>; 2],
}

/// Returns the host that observes `event`.
pub(crate) fn observing_host(event: &TcpEvent<Message>) -> HostId {
    match *event {
        TcpEvent::Dialled { from, .. }
        | TcpEvent::Connected { from, .. }
        | TcpEvent::ConnectFailed { from, .. } => from,
        TcpEvent::Delivered { to, .. } | TcpEvent::Closed { to, .. } => to,
    }
}

/// Returns whether a reply is the error that a node sends unasked, beyond `maxclients`.
pub(crate) fn is_refusal(reply: Reply) -> bool {
    reply == Reply::Error(ErrorKind::MaxClients)
}

impl TrafficDecoder {
    fn connection(&self, id: ConnId, peer: HostId) -> PeerConnection {
        let ConnectionHistory {
            dialled_at,
            requests,
        } = self.connections.get(&id.index).copied().unwrap_or_default();
        PeerConnection {
            id,
            peer,
            dialled_at,
            is_asking: requests.contains(&Some(CommandKind::Asking)),
        }
    }

    fn command(&self, tag: RequestTag) -> Option<IssuedCommand> {
        self.commands.get(&tag.number()?).copied()
    }

    pub(crate) fn decode_request(
        &mut self,
        conn: ConnId,
        to: HostId,
        request: Request,
    ) -> TrafficEvent {
        let history = self.connections.entry(conn.index).or_default();
        history.requests = [history.requests[1], Some(request.command.kind())];
        TrafficEvent::Sent(self.connection(conn, to), self.command(request.tag))
    }

    /// Returns the event for a part of a TLS handshake, which counts as a request of the library.
    pub(crate) fn decode_handshake(&self, conn: ConnId, to: HostId) -> TrafficEvent {
        TrafficEvent::Sent(self.connection(conn, to), None)
    }

    pub(crate) fn decode(&mut self, at: Time, event: &TcpEvent<Message>) -> Option<TrafficEvent> {
        Some(match *event {
            TcpEvent::Dialled { conn, to, .. } => {
                self.connections.insert(
                    conn.index,
                    ConnectionHistory {
                        dialled_at: at,
                        ..ConnectionHistory::default()
                    },
                );
                TrafficEvent::Dialled(self.connection(conn, to))
            }
            TcpEvent::Connected { conn, to, .. } => {
                TrafficEvent::Connected(self.connection(conn, to))
            }
            TcpEvent::ConnectFailed { to, why, .. } => TrafficEvent::ConnectFailed(to, why),
            TcpEvent::Closed { conn, from, .. } => {
                TrafficEvent::Closed(self.connection(conn, from))
            }
            TcpEvent::Delivered {
                conn,
                from,
                message: Message::Reply { tag, reply },
                sent_at,
                ..
            } if tag != RequestTag::PUSHED || is_refusal(reply) => TrafficEvent::Replied {
                over: self.connection(conn, from),
                command: self.command(tag),
                reply,
                sent_at,
            },
            TcpEvent::Delivered {
                conn,
                from,
                message,
                sent_at,
                ..
            } if is_handshake_message(message) => TrafficEvent::Replied {
                over: self.connection(conn, from),
                command: None,
                reply: Reply::Ok,
                sent_at,
            },
            TcpEvent::Delivered { .. } => return None,
        })
    }
}
