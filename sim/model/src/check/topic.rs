//! The kinds of trace events to which checks subscribe.

use crate::trace::Event;
use rebound_client::Note as ClientNote;
use rebound_net::Note as NetNote;
use rebound_server::valkey::{Message, Note as NodeNote};

/// A class of trace events. Most events are `Delivered` or `Gate`, and few checks need those.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Topic {
    /// A message arrived.
    Delivered,
    /// A node admitted, postponed, redirected or rejected a request.
    Gate,
    /// A connection attempt began.
    Dialled,
    /// A role, failover, cluster or fault event: anything that can change the set of primaries.
    Nodes,
    /// A command was issued.
    Issued,
    /// An `MGET` returned one of its values.
    Element,
    /// A command ended.
    Ended,
    /// A client followed a redirect.
    Hop,
    /// A node executed a write again.
    Repeated,
    /// A message was published or received, or a subscription was lost.
    PubSub,
    /// A reply to the operator, or an event of a Sentinel.
    Control,
    /// Any other event. No check subscribes to it.
    Other,
}

impl Topic {
    #[inline(always)]
    pub(super) fn of(event: &Event) -> Topic {
        match event {
            Event::Net(note) => Topic::of_net(note),
            Event::Node(_, note) => Topic::of_node(note),
            Event::Client(_, note) => Topic::of_client(note),
            Event::Fault { .. } => Topic::Nodes,
            Event::Sentinel { .. } => Topic::Control,
        }
    }

    #[inline(always)]
    pub(crate) fn of_net(note: &NetNote<Message>) -> Topic {
        match note {
            NetNote::Delivered { .. } => Topic::Delivered,
            NetNote::Dialled { .. } => Topic::Dialled,
            NetNote::Connected { .. } | NetNote::ConnectFailed { .. } | NetNote::Closed { .. } => {
                Topic::Other
            }
        }
    }

    #[inline(always)]
    pub(crate) fn of_node(note: &NodeNote) -> Topic {
        match note {
            NodeNote::Gate { .. } => Topic::Gate,
            NodeNote::Role { .. } | NodeNote::Failover { .. } | NodeNote::Cluster(_) => {
                Topic::Nodes
            }
            NodeNote::Repeated { .. } => Topic::Repeated,
            NodeNote::Published { .. } => Topic::PubSub,
            NodeNote::Operator { .. } => Topic::Control,
            NodeNote::Released { .. } | NodeNote::Process(_) | NodeNote::Resync { .. } => {
                Topic::Other
            }
        }
    }

    #[inline(always)]
    pub(crate) fn of_client(note: &ClientNote) -> Topic {
        match note {
            ClientNote::Issued { .. } => Topic::Issued,
            ClientNote::Element { .. } => Topic::Element,
            ClientNote::Ended { .. } => Topic::Ended,
            ClientNote::Hop { .. } => Topic::Hop,
            ClientNote::Heard { .. } | ClientNote::SubscriptionLost { .. } => Topic::PubSub,
            ClientNote::Ignored { .. } => Topic::Other,
        }
    }
}

/// A bit set of [`EventKind`]s.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct Topics(u16);

impl Topics {
    pub(super) const fn of(topics: &[Topic]) -> Topics {
        let mut bits = 0;
        let mut index = 0;
        while index < topics.len() {
            bits |= 1 << topics[index] as u16;
            index += 1;
        }
        Topics(bits)
    }

    pub(super) const fn and(self, others: Topics) -> Topics {
        Topics(self.0 | others.0)
    }

    #[inline(always)]
    pub(super) const fn has(self, topic: Topic) -> bool {
        self.0 & 1 << topic as u16 != 0
    }
}
