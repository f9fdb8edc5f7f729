//! The kinds of trace events to which checks subscribe.

use crate::trace::Event;
use rebound_client::ClientEvent;
use rebound_net::TcpEvent;
use rebound_server::valkey::{CommandKind, Gate, GateVerdict, Message, ProcessEvent, ServerEvent};

/// A class of trace events. Most events are `Delivered`, `ReadGate` or `Gate`, and few checks need those.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum EventKind {
    /// A message arrived.
    Delivered,
    /// A node admitted a `GET` or an `MGET`.
    ReadGate,
    /// A node admitted another request, or postponed one.
    Gate,
    /// A node redirected a request.
    RedirectGate,
    /// A node forwarded a request.
    ForwardGate,
    /// A node rejected a request, except with `READONLY`.
    ErrorGate,
    /// A replica rejected a request with `READONLY`.
    ReadOnlyGate,
    /// A connection attempt began.
    Dialled,
    /// A role, failover, cluster or fault event: anything that can change the set of primaries.
    Nodes,
    /// A command that writes was issued.
    IssuedWrite,
    /// An `MGET` returned one of its values.
    Element,
    /// A command ended.
    Ended,
    /// A command received a redirect.
    Hop,
    /// A node executed a write again.
    Repeated,
    /// A message was published or received, or a subscription was lost.
    PubSub,
    /// A reply to the operator, or an event of a Sentinel.
    Control,
    /// Any other event of a process, such as the start of loading or a new host name.
    Process,
    /// A primary decided on a `PSYNC`.
    Resync,
    /// Any other event. No check subscribes to it.
    Other,
}

impl EventKind {
    #[inline]
    pub(super) fn of(event: &Event) -> EventKind {
        match event {
            Event::Net(event) => EventKind::of_net(event),
            Event::Node(_, event) => EventKind::of_node(event),
            Event::Client(_, event) => EventKind::of_client(event),
            Event::Fault { .. } => EventKind::Nodes,
            Event::Sentinel { .. } => EventKind::Control,
        }
    }

    #[inline(always)]
    pub(crate) fn of_net(event: &TcpEvent<Message>) -> EventKind {
        match event {
            TcpEvent::Delivered { .. } => EventKind::Delivered,
            TcpEvent::Dialled { .. } => EventKind::Dialled,
            TcpEvent::Connected { .. }
            | TcpEvent::ConnectFailed { .. }
            | TcpEvent::Closed { .. } => EventKind::Other,
        }
    }

    #[inline(always)]
    pub(crate) fn of_node(event: &ServerEvent) -> EventKind {
        match event {
            ServerEvent::Gate {
                command: CommandKind::Get | CommandKind::MGet,
                verdict: GateVerdict::Passed,
                ..
            } => EventKind::ReadGate,
            ServerEvent::Gate { verdict, .. } => match verdict {
                GateVerdict::Passed | GateVerdict::Postponed(_) => EventKind::Gate,
                GateVerdict::Redirected(..) => EventKind::RedirectGate,
                GateVerdict::Rejected(Gate::ReadOnlyReplica, _) => EventKind::ReadOnlyGate,
                GateVerdict::Rejected(..) => EventKind::ErrorGate,
                GateVerdict::Forwarded { .. } => EventKind::ForwardGate,
            },
            ServerEvent::Role { .. } | ServerEvent::Failover { .. } | ServerEvent::Cluster(_) => {
                EventKind::Nodes
            }
            ServerEvent::Process(
                ProcessEvent::SnapshotRejected { .. } | ProcessEvent::Moves { .. },
            ) => EventKind::Nodes,
            ServerEvent::Repeated { .. } => EventKind::Repeated,
            ServerEvent::Published { .. } => EventKind::PubSub,
            ServerEvent::Operator { .. } => EventKind::Control,
            ServerEvent::Process(_) => EventKind::Process,
            ServerEvent::Resync { .. } => EventKind::Resync,
            ServerEvent::Released { .. } => EventKind::Other,
        }
    }

    #[inline(always)]
    pub(crate) fn of_client(event: &ClientEvent) -> EventKind {
        match event {
            ClientEvent::Issued { writes, .. } if writes.count > 0 => EventKind::IssuedWrite,
            ClientEvent::Element { .. } => EventKind::Element,
            ClientEvent::Ended { .. } => EventKind::Ended,
            ClientEvent::Hop { .. } => EventKind::Hop,
            ClientEvent::Heard { .. } | ClientEvent::SubscriptionLost { .. } => EventKind::PubSub,
            ClientEvent::Issued { .. } | ClientEvent::Ignored { .. } => EventKind::Other,
        }
    }
}

/// A bit set of [`EventKind`]s.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct EventKinds(u32);

impl EventKinds {
    pub(super) const fn of(kinds: &[EventKind]) -> EventKinds {
        let mut bits = 0;
        let mut index = 0;
        while index < kinds.len() {
            bits |= 1 << kinds[index] as u32;
            index += 1;
        }
        EventKinds(bits)
    }

    pub(super) const fn union(self, others: EventKinds) -> EventKinds {
        EventKinds(self.0 | others.0)
    }

    #[inline]
    pub(super) const fn has(self, kind: EventKind) -> bool {
        self.0 & 1 << kind as u32 != 0
    }
}
