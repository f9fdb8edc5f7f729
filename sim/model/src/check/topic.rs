//! What checks listen to.

use crate::trace::Event;
use rebound_client::Note as ClientNote;
use rebound_net::Note as NetNote;
use rebound_server::valkey::{Message, Note as NodeNote};

/// Kinds of records, as far as checks tell them apart. Most records are of the first two, and few
/// checks want those.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Topic {
    /// A message arrived.
    Delivered,
    /// A node looked at a request.
    Gate,
    /// A connection is being opened.
    Dialled,
    /// A node's role or failover, what it knows of its cluster, or a fault: what decides who is a
    /// primary.
    Nodes,
    /// A command was issued.
    Issued,
    /// One of the values that an `MGET` has read.
    Element,
    /// A command has ended.
    Ended,
    /// A client follows a redirect.
    Hop,
    /// A node carried out a write again.
    Repeated,
    /// A published message, or a subscription that is over.
    PubSub,
    /// A reply to the operator, or an event of a Sentinel.
    Control,
    /// All else. No check wants it so far.
    Other,
}

impl Topic {
    /// What a record is about.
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

/// Several topics.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct Topics(u16);

impl Topics {
    /// These.
    pub(super) const fn of(topics: &[Topic]) -> Topics {
        let mut bits = 0;
        let mut index = 0;
        while index < topics.len() {
            bits |= 1 << topics[index] as u16;
            index += 1;
        }
        Topics(bits)
    }

    /// These and those.
    pub(super) const fn and(self, others: Topics) -> Topics {
        Topics(self.0 | others.0)
    }

    /// Whether a topic is among them.
    #[inline(always)]
    pub(super) const fn has(self, topic: Topic) -> bool {
        self.0 & 1 << topic as u16 != 0
    }
}
