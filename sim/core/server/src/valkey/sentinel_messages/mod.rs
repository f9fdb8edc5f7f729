//! Sentinel's wire types: queries, replies, events and hello messages.
//!
//! Commands and replies embed these types, so they are defined beside them. The `sentinel` module
//! exports them.

mod event;

pub use event::SentinelEvent;

use crate::valkey::NodeId;
use rebound_engine::{hashed, memory};

/// The channel `__sentinel__:hello`. A scenario cannot name it.
pub const HELLO: u32 = u32::MAX;

/// All channels on which Sentinels publish their events (`PSUBSCRIBE *`).
pub const EVENTS: u32 = u32::MAX - 1;

/// The index of a Sentinel in the scenario (`myid`).
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SentinelId(pub u8);

hashed!(struct SentinelId(number));

/// The identity of an instance that Sentinel monitors: a node or a Sentinel.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum InstanceId {
    /// A primary or a replica.
    Node(NodeId),
    /// Another Sentinel, or itself.
    Sentinel(SentinelId),
}

hashed!(
    enum InstanceId {
        Node(node),
        Sentinel(sentinel),
    }
);

/// A `SENTINEL` subcommand from another Sentinel or a client.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum SentinelQuery {
    /// `IS-MASTER-DOWN-BY-ADDR host port epoch id`
    IsPrimaryDown {
        /// The node that the sender considers the primary.
        primary: NodeId,
        /// The sender's `current_epoch`.
        epoch: u32,
        /// The Sentinel that requests a vote, or `None` (`*`) to query only the state.
        candidate: Option<SentinelId>,
    },
    /// `GET-MASTER-ADDR-BY-NAME name`
    PrimaryAddress,
    /// `MASTERS`: the address, and whether the primary is down.
    Primaries,
}

hashed!(enum SentinelQuery {
    IsPrimaryDown { primary, epoch, candidate },
    PrimaryAddress,
    Primaries,
});

/// A Sentinel's vote for the leader of a failover.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct Vote {
    /// `leader`
    pub leader: SentinelId,
    /// `leader_epoch`. A Sentinel has one vote in each epoch.
    pub epoch: u32,
}

hashed!(struct Vote { leader, epoch });

/// A reply or published event from Sentinel.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum SentinelReply {
    /// The reply to `IS-MASTER-DOWN-BY-ADDR`.
    PrimaryDown {
        /// The Sentinel considers the node down.
        down: bool,
        /// The Sentinel's vote, or `None` (`*`) if none was requested.
        vote: Option<Vote>,
    },
    /// The reply to `GET-MASTER-ADDR-BY-NAME` or `MASTERS`.
    Primary {
        /// The node that the Sentinel considers the primary.
        node: NodeId,
        /// `MASTERS` reports `s_down` or `o_down`.
        down: bool,
        /// `MASTERS` reports `failover_in_progress`. The trace hash omits this, because it covers
        /// the Sentinel's own events.
        failing_over: bool,
    },
    /// An event, published on the channel of the same name.
    Event {
        /// The kind of event.
        what: SentinelEvent,
        /// The primary. For `+switch-master` this is the new one.
        primary: NodeId,
        /// The instance that the event concerns. For `+switch-master` this is the old primary. The
        /// trace hash omits this, because it covers the Sentinel's own event.
        about: InstanceId,
        /// The Sentinel's `current_epoch` or, for `+odown`, the number of Sentinels that consider
        /// the primary down. The trace hash omits this too.
        number: u32,
    },
}

hashed!(
    enum SentinelReply {
        PrimaryDown { down, vote },
        Primary { node, down; not failing_over = false },
        Event { what, primary; not about = InstanceId::Node(NodeId(0)), not number = 0 },
    }
);

/// A hello message (`sentinelSendHello`). It omits the primary's name, which all Sentinels share.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct SentinelHello {
    /// The sender.
    pub from: SentinelId,
    /// The sender's `current_epoch`.
    pub epoch: u32,
    /// The node that the sender considers the primary.
    pub primary: NodeId,
    /// The primary's `config_epoch`. Of two primaries, the one with the higher epoch wins.
    pub config_epoch: u32,
}

/// An index into the [`SentinelHelloInterner`].
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub struct SentinelHelloId(pub u32);

hashed!(struct SentinelHelloId(number));

/// The interned hello messages of a run, which do not fit into a message. Equal ones have the same
/// ID.
#[derive(Debug, Default)]
pub struct SentinelHelloInterner {
    messages: Vec<SentinelHello>,
}

impl SentinelHelloInterner {
    /// Removes all messages.
    pub fn clear(&mut self) {
        self.messages.clear();
    }

    /// Interns a message.
    pub(crate) fn intern(&mut self, hello: SentinelHello) -> SentinelHelloId {
        let known = self.messages.iter().rposition(|known| *known == hello);
        let index = known.unwrap_or_else(|| {
            self.messages.push(hello);
            self.messages.len() - 1
        });
        SentinelHelloId(index as u32)
    }

    /// Returns the message stored under `id`.
    ///
    /// # Panics
    /// Panics if `id` is not from this run.
    pub fn get(&self, id: SentinelHelloId) -> SentinelHello {
        self.messages[id.0 as usize]
    }

    /// Returns the memory in use, in bytes.
    pub fn memory(&self) -> u64 {
        memory::of_list::<SentinelHello>(self.messages.len())
    }
}
