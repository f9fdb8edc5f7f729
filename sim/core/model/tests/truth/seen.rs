//! The oracle's view of a trace, which shares no code with the checks.

use std::ops::RangeInclusive;
use std::sync::Arc;

use rebound_engine::Time;
use rebound_net::{HostId, TcpEvent};
use rebound_sim::client::{ClientEvent, ClientId, CommandOutcome};
use rebound_sim::scenario::{DisplayNames, Plan};
use rebound_sim::trace::{Event, FaultKind, Record, Sink};
use rebound_sim::valkey::{
    ClusterEvent, ClusterHealth, ErrorKind, FailoverEnd, GateVerdict, Message, NodeId, ReplOp,
    Reply, Role, ServerEvent,
};

/// The records of a run that findings refer to.
pub struct Seen {
    pub plan: Arc<Plan>,
    records: Vec<(Time, Event)>,
    /// The errors that clients have received: the send time, the sender, the client and the error.
    pub errors: Vec<(Time, HostId, HostId, ErrorKind)>,
    /// The PINGs of replication streams: the send time and the sender.
    pub pings: Vec<(Time, HostId)>,
    /// The senders and receivers of the empty replies to `EXEC`, with the command's number.
    pub empty_arrays: Vec<(HostId, HostId, Option<u32>)>,
    /// The time at which the run ended.
    pub end: Time,
}

impl Sink for Seen {
    fn record(&mut self, record: &Record) {
        self.end = record.at;
        let tells = match record.event {
            Event::Net(TcpEvent::Delivered {
                from,
                to,
                message,
                sent_at,
                ..
            }) => {
                if let Message::Reply { reply, .. } = message {
                    if let Reply::Error(error) = reply {
                        self.errors.push((sent_at, from, to, error));
                    } else if reply == Reply::Array(0) {
                        self.empty_arrays.push((from, to, message.number()));
                    }
                } else if matches!(message, Message::Stream(entry) if entry.op == ReplOp::Ping) {
                    self.pings.push((sent_at, from));
                }
                matches!(message, Message::Snapshot(_))
            }
            Event::Net(TcpEvent::Dialled { .. }) => true,
            Event::Net(_) => false,
            Event::Node(_, ServerEvent::Gate { verdict, .. }) => {
                matches!(verdict, GateVerdict::Forwarded { .. })
            }
            Event::Node(_, ServerEvent::Released { .. }) => false,
            Event::Node(..) | Event::Client(..) | Event::Fault { .. } | Event::Sentinel { .. } => {
                true
            }
        };
        if tells {
            self.records.push((record.at, record.event));
        }
    }
}

/// The issue time of a command, and the time and event of its end.
pub type Life<'a> = (Option<Time>, Option<(Time, &'a ClientEvent)>);

/// The state of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Standing {
    pub role: Option<Role>,
    pub is_up: bool,
    /// In a cluster: it considers the cluster down.
    pub is_down: bool,
    /// In a cluster: writes are paused for a manual failover.
    pub is_paused: bool,
}

impl Standing {
    pub fn is_primary(self) -> bool {
        self.is_up && self.role == Some(Role::Primary)
    }
}

impl Seen {
    pub fn new(plan: Arc<Plan>) -> Seen {
        Seen {
            plan,
            records: Vec::new(),
            errors: Vec::new(),
            pings: Vec::new(),
            empty_arrays: Vec::new(),
            end: Time::ZERO,
        }
    }

    pub fn node(&self, name: &str) -> Option<NodeId> {
        let mut nodes = (0..self.plan.nodes.len() as u16).map(NodeId);
        nodes.find(|node| self.plan.node_name(*node) == name)
    }

    /// Returns whether a matching event occurs at the printed `time`.
    pub fn at(&self, time: &str, is: impl Fn(&Event) -> bool) -> bool {
        self.printed(time).iter().any(|(_, event)| is(event))
    }

    pub fn events(&self) -> impl DoubleEndedIterator<Item = &(Time, Event)> {
        self.records.iter()
    }

    /// Returns the node and the role that an event reports. A dead node has no role.
    pub fn becomes(event: &Event) -> Option<(NodeId, Option<Role>)> {
        match *event {
            Event::Node(node, ServerEvent::Role { role, .. }) => Some((node, Some(role))),
            Event::Fault {
                kind: FaultKind::Crash | FaultKind::HostDown,
                from: HostId(host),
                ..
            } => Some((NodeId(host as u16), None)),
            Event::Fault { .. }
            | Event::Net(_)
            | Event::Node(..)
            | Event::Client(..)
            | Event::Sentinel { .. } => None,
        }
    }

    /// Returns the state of a node just after `at` or, without `after`, just before it.
    pub fn standing(&self, node: NodeId, time: Time, after: bool) -> Standing {
        let mut now = Standing {
            role: None,
            is_up: false,
            is_down: false,
            is_paused: false,
        };
        let until = |at: &Time| *at < time || after && *at == time;
        for (_, event) in self.records.iter().take_while(|(at, _)| until(at)) {
            if let Some((of, role)) = Seen::becomes(event)
                && of == node
            {
                match role {
                    Some(role) => (now.role, now.is_up) = (Some(role), true),
                    None => {
                        now = Standing {
                            role: now.role,
                            is_up: false,
                            is_down: false,
                            is_paused: false,
                        }
                    }
                }
            }
            if let Event::Node(of, ServerEvent::Cluster(what)) = *event
                && of == node
            {
                if let ClusterEvent::State { state } = what {
                    now.is_down = state != ClusterHealth::Ok;
                }
                if let ClusterEvent::ManualFailoverStarted { replica } = what {
                    now.is_paused |= replica != node;
                }
                if let ClusterEvent::ManualFailoverEnded { .. } = what {
                    now.is_paused = false;
                }
            }
        }
        now
    }

    /// Returns the time and the role of a node's last change up to the given time.
    pub fn since(&self, node: NodeId, until: Time) -> Option<(Time, Option<Role>)> {
        let mut last = None;
        for (at, event) in self.records.iter().take_while(|(at, _)| *at <= until) {
            if let Some((of, role)) = Seen::becomes(event)
                && of == node
                && last.is_none_or(|(_, before)| before != role)
            {
                last = Some((*at, role));
            }
        }
        last
    }

    /// Returns the record times, and the run's end, whose distance from `since` prints as given.
    pub fn after(&self, since: Time, lasted: &str) -> Vec<Time> {
        let times = self.records.iter().map(|(at, _)| *at).chain([self.end]);
        let mut ends: Vec<Time> = times
            .filter(|at| *at >= since && at.since(since).to_string() == lasted)
            .collect();
        ends.dedup();
        ends
    }

    /// Returns the range for the number of writes that a node acknowledged in a period. Writes at
    /// its very ends may or may not count.
    pub fn acknowledged(
        &self,
        by: NodeId,
        (since, ends): &(Time, Vec<Time>),
    ) -> RangeInclusive<u64> {
        let first = ends.first().copied().unwrap_or(*since);
        let last = ends.last().copied().unwrap_or(*since);
        let (mut least, mut most) = (0, 0);
        for (at, event) in &self.records {
            if let Event::Client(
                _,
                ClientEvent::Ended {
                    outcome: CommandOutcome::Served,
                    writes,
                    from,
                    ..
                },
            ) = event
                && self.plan.addresses.node(*from) == Some(by)
                && since <= at
                && *at <= last
            {
                most += u64::from(writes.count);
                if since < at && *at < first {
                    least += u64::from(writes.count);
                }
            }
        }
        least..=most
    }

    /// Returns whether a node restarted at the printed time.
    pub fn restarted(&self, node: NodeId, time: &str) -> bool {
        let host = self.plan.node_host(node);
        self.at(time, |event| {
            matches!(event, Event::Fault { kind: FaultKind::Restart, from, .. } if *from == host)
        })
    }

    /// Returns whether a node forced a failover between these times.
    pub fn forced(&self, node: NodeId, since: Time, until: Time) -> bool {
        self.records.iter().any(|(at, event)| {
            let forced = matches!(event, Event::Node(of, ServerEvent::Failover { how: FailoverEnd::Forced, .. }) if *of == node);
            forced && since <= *at && *at <= until
        })
    }

    /// Returns whether the last snapshot that a node received by the printed time came `from` that
    /// node.
    pub fn snapshot(&self, from: NodeId, to: NodeId, until: &str) -> bool {
        let hosts = (self.plan.node_host(from), self.plan.node_host(to));
        let Some((until, _)) = self.printed(until).last() else {
            return false;
        };
        let before = self.records.iter().take_while(|(at, _)| at <= until);
        let to_it = before.filter_map(|(_, event)| match event {
            Event::Net(TcpEvent::Delivered { from, to, .. }) if *to == hosts.1 => Some(*from),
            Event::Net(_)
            | Event::Node(..)
            | Event::Client(..)
            | Event::Sentinel { .. }
            | Event::Fault { .. } => None,
        });
        to_it.last() == Some(hosts.0)
    }

    /// Returns the last event time that prints as given, since a sentence describes the end of its
    /// microsecond.
    pub fn time(&self, printed: &str) -> Option<Time> {
        if printed == Time::ZERO.to_string() {
            return Some(Time::ZERO);
        }
        self.printed(printed).last().map(|(at, _)| *at)
    }

    /// Returns the shard of a node at a time, as the shard's first primary.
    pub fn shard(&self, node: NodeId, until: Time) -> NodeId {
        let before = self.records.iter().take_while(|(at, _)| *at < until);
        let joined = before.filter_map(|(_, event)| match event {
            Event::Node(of, ServerEvent::Cluster(ClusterEvent::ShardJoined { formed_by })) => {
                (*of == node).then_some(*formed_by)
            }
            Event::Node(..)
            | Event::Net(_)
            | Event::Client(..)
            | Event::Sentinel { .. }
            | Event::Fault { .. } => None,
        });
        joined.last().unwrap_or_else(|| self.plan.root_of(node))
    }

    /// Returns the records from the printed time on.
    pub fn later(&self, printed: &str) -> &[(Time, Event)] {
        match self.printed(printed).first() {
            Some((from, _)) => &self.records[self.records.partition_point(|(at, _)| at < from)..],
            None => &[],
        }
    }

    /// Returns the records of the printed microsecond.
    fn printed(&self, time: &str) -> &[(Time, Event)] {
        let digits: Option<u64> = (time.strip_suffix('s'))
            .and_then(|seconds| seconds.split_once('.'))
            .filter(|(_, decimals)| decimals.len() == 6)
            .and_then(|(whole, decimals)| format!("{whole}{decimals}").parse().ok());
        let Some(micros) = digits else { return &[] };
        let before = |limit: u64| self.records.partition_point(|(at, _)| at.0 / 1_000 < limit);
        &self.records[before(micros)..before(micros + 1)]
    }

    pub fn client(&self, name: &str) -> Option<ClientId> {
        let mut clients = (0..self.plan.clients()).map(ClientId);
        clients.find(|client| self.plan.client_name(*client) == name)
    }

    /// A command's issue and its end.
    pub fn command(&self, client: ClientId, number: u32) -> Life<'_> {
        let mut issued = None;
        let mut ended = None;
        for (at, event) in &self.records {
            let Event::Client(of, client_event) = event else {
                continue;
            };
            if *of != client {
                continue;
            }
            if let ClientEvent::Issued { command, .. } = client_event
                && *command == number
            {
                issued = Some(*at);
            }
            if let ClientEvent::Ended { command, .. } = client_event
                && *command == number
            {
                ended = Some((*at, client_event));
            }
        }
        (issued, ended)
    }

    pub fn names(&self) -> DisplayNames<'_> {
        self.plan.names()
    }
}
