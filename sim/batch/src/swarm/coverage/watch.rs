//! The trace sink that records a run's coverage.

use rebound_engine::Time;
use rebound_net::{ConnId, Note as NetNote};
use rebound_sim::scenario::{HostRole, Plan, Trigger, TriggerMessage};
use rebound_sim::trace::{Event, Record, Sending, Sink, Wants};
use rebound_sim::valkey::{
    BusKind, Command, CommandKind, Flags, GateVerdict, Message, Note, Reply, Request, Role,
};

use super::point::{Carried, InFlight, Outcome, Purpose, Receiver, Seen};
use super::situation::Servers;
use super::{Coverage, Point, Visited};

pub(crate) struct Watch<'p> {
    plan: &'p Plan,
    servers: Servers<'p>,
    on_their_way: Vec<(ConnId, InFlight)>,
    points: Coverage,
    /// The time of the latest record. A message counts as in flight from the turn that sends it,
    /// although it leaves slightly later.
    now: Time,
}

impl<'p> Watch<'p> {
    pub(crate) fn new(plan: &'p Plan) -> Watch<'p> {
        Watch {
            plan,
            servers: Servers::new(plan),
            on_their_way: Vec::new(),
            points: Coverage::default(),
            now: Time::ZERO,
        }
    }

    pub(crate) fn visited(self) -> Visited {
        Visited {
            points: self.points,
            route: self.servers.route,
        }
    }

    #[inline]
    fn sees(&mut self, seen: Seen) {
        let point = Point::new(seen, self.servers.phase, self.servers.in_flight);
        self.points.insert(point);
    }

    /// Updates the abstract state after the set of messages in flight has changed.
    fn changed(&mut self, at: Time, trigger: Option<Trigger>) {
        let most = self.on_their_way.iter().map(|(_, what)| *what).max();
        self.servers.in_flight = most.unwrap_or_default();
        self.servers.changed(at, trigger);
        self.sees(Seen::Changed);
    }

    fn net(&mut self, at: Time, note: &NetNote<Message>) {
        match note {
            NetNote::Delivered {
                conn, to, message, ..
            } => {
                let receiver = match self.plan.names().role(*to) {
                    HostRole::Node(node) => match self.servers.role(node) {
                        Role::Primary => Receiver::Primary,
                        Role::Replica => Receiver::Replica,
                    },
                    HostRole::Client(_) | HostRole::Operator => Receiver::Client,
                    HostRole::Sentinel(_) => Receiver::Sentinel,
                };
                // The message still counts as in flight, because a fault at this instant would hit
                // it.
                self.sees(Seen::Arrived(receiver, carried(message)));
                let mut ways = self.on_their_way.iter();
                let is_it = |(way, what): &(_, _)| way == conn && Some(*what) == delicate(message);
                if let Some(index) = ways.position(is_it) {
                    self.on_their_way.remove(index);
                    self.changed(at, None);
                }
            }
            NetNote::Closed { conn, .. } => {
                if self.on_their_way.iter().any(|(way, _)| way == conn) {
                    self.on_their_way.retain(|(way, _)| way != conn);
                    self.changed(at, None);
                }
            }
            NetNote::Dialled { .. } | NetNote::Connected { .. } | NetNote::ConnectFailed { .. } => {
            }
        }
    }
}

impl Sink for Watch<'_> {
    fn wants(&self) -> Wants {
        Wants::Sendings
    }

    fn record(&mut self, record: &Record) {
        let at = record.at;
        self.now = at;
        match &record.event {
            Event::Client(..) => return,
            Event::Net(note) => return self.net(at, note),
            Event::Node(
                _,
                Note::Gate {
                    command,
                    verdict,
                    belief,
                    ..
                },
            ) => {
                let end = match verdict {
                    GateVerdict::Passed => None,
                    GateVerdict::Redirected(gate, _) => Some((*gate, Outcome::Redirects)),
                    GateVerdict::Postponed(gate) => Some((*gate, Outcome::Postpones)),
                    GateVerdict::Rejected(gate, _) => Some((*gate, Outcome::Rejects)),
                };
                return self.sees(Seen::Decided(belief.role, end, purpose(*command)));
            }
            Event::Node(node, note) => self.servers.node(at, *node, note),
            Event::Sentinel {
                by, what, about, ..
            } => self.servers.sentinel(at, *by, *what, *about),
            Event::Fault { kind, from, to, .. } => {
                self.sees(Seen::Began(*kind));
                if let [Some(from), Some(to)] = [*from, *to].map(|host| self.plan.node_at(host)) {
                    self.servers.fault(at, *kind, [from, to]);
                }
            }
        }
        self.sees(Seen::Changed);
    }

    fn sent(&mut self, sending: &Sending) {
        if let Some(what) = delicate(&sending.message) {
            self.on_their_way.push((sending.conn, what));
            let asks = (self.plan.node_at(sending.from)).filter(|_| what == InFlight::HandOver);
            let trigger = asks.map(|node| Trigger::Sends(node, TriggerMessage::PsyncFailover));
            self.changed(self.now, trigger);
        }
    }
}

fn purpose(command: CommandKind) -> Purpose {
    if command.flags().any(Flags::WRITE) {
        Purpose::Writes
    } else if command.flags().any(Flags::READ) {
        Purpose::Reads
    } else {
        Purpose::Otherwise
    }
}

/// Classifies a message that is critical to a failover while it is in flight.
fn delicate(message: &Message) -> Option<InFlight> {
    match carried(message) {
        Carried::HandOver => Some(InFlight::HandOver),
        Carried::SyncReply => Some(InFlight::SyncReply),
        Carried::Vote => Some(InFlight::Vote),
        Carried::Snapshot => Some(InFlight::Snapshot),
        Carried::Command
        | Carried::Request
        | Carried::ReplConf
        | Carried::Psync
        | Carried::Answer
        | Carried::Redirect
        | Carried::Error
        | Carried::Stream
        | Carried::Gossip
        | Carried::Failed
        | Carried::Update => None,
    }
}

fn carried(message: &Message) -> Carried {
    match message {
        Message::Request(request) => asked(request),
        Message::Reply { reply, .. } => answered(reply),
        Message::Stream(_) | Message::Bytes { .. } => Carried::Stream,
        Message::Snapshot(_) => Carried::Snapshot,
        Message::Bus(message) => match message.kind {
            BusKind::Ping | BusKind::Pong | BusKind::Meet => Carried::Gossip,
            BusKind::FailoverAuthRequest
            | BusKind::FailoverAuthAck
            | BusKind::FailoverAuthNack
            | BusKind::MfStart => Carried::Vote,
            BusKind::Fail => Carried::Failed,
            BusKind::Update => Carried::Update,
        },
    }
}

fn asked(request: &Request) -> Carried {
    if let Command::Psync { failover, .. } = request.command {
        if failover {
            Carried::HandOver
        } else {
            Carried::Psync
        }
    } else if request.tag.number().is_some() {
        Carried::Command
    } else if request.command.kind() == CommandKind::ReplConf {
        Carried::ReplConf
    } else {
        Carried::Request
    }
}

fn answered(reply: &Reply) -> Carried {
    if matches!(reply, Reply::Continue { .. } | Reply::FullResync { .. }) {
        Carried::SyncReply
    } else if reply.is_redirect() {
        Carried::Redirect
    } else if matches!(reply, Reply::Error(_)) {
        Carried::Error
    } else {
        Carried::Answer
    }
}
