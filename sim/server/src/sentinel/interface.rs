//! What goes into Sentinel and what comes out.

use super::failover::Way;
use super::note::Note;
use super::talk::{Hellos, Party, SentinelId};
use crate::valkey::{NodeId, ParticularsLog, Reply, Request, Tag};
use rebound_engine::{Chooser, Duration, StreamId, Time};

/// One of the connections that Sentinel opens: two to each node (`instanceLink`), one for commands
/// and one for the subscription, and one to each other Sentinel.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct ConnSlot(pub u32);

impl ConnSlot {
    /// The first of those to Sentinels; there are 16 nodes at most.
    const SENTINELS: u32 = 32;

    /// The connection for commands.
    pub const fn commands(who: Party) -> ConnSlot {
        match who {
            Party::Node(node) => ConnSlot(node.0 as u32 * 2),
            Party::Sentinel(sentinel) => ConnSlot(ConnSlot::SENTINELS + sentinel.0 as u32 * 2),
        }
    }

    /// The connection on which it hears hello messages.
    pub(crate) const fn subscription(who: Party) -> ConnSlot {
        ConnSlot(ConnSlot::commands(who).0 + 1)
    }

    /// To whom it leads.
    pub const fn who(self) -> Party {
        match self.0.checked_sub(ConnSlot::SENTINELS) {
            None => Party::Node(NodeId((self.0 / 2) as u16)),
            Some(place) => Party::Sentinel(SentinelId((place / 2) as u8)),
        }
    }

    /// Whether it is a subscription's.
    pub(crate) const fn is_subscription(self) -> bool {
        self.0 % 2 == 1
    }
}

/// One of the connections that others have opened to Sentinel, by the driver's numbering.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct PeerSlot(pub u32);

/// What an operator says to Sentinel.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum SentinelCommand {
    /// `SENTINEL FAILOVER name [COORDINATED]`
    Failover(Way),
    /// `SENTINEL RESET pattern`
    Reset,
}

/// What reaches Sentinel.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The process starts.
    Start,
    /// The time that it asked for last has come.
    Wake,
    /// An operator's command, on its own machine.
    Command(SentinelCommand),
    /// A connection attempt succeeded.
    Connected(ConnSlot),
    /// A connection attempt failed, or a connection is over; the slot is free.
    Disconnected(ConnSlot),
    /// A reply, with its request's mark, or a message of the subscription.
    Reply(ConnSlot, Tag, Reply),
    /// Another Sentinel or a client asks something.
    Request(PeerSlot, Request),
    /// It has closed the connection on which it asked; the slot is free.
    Left(PeerSlot),
}

/// What Sentinel wants done.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Open this connection.
    Dial(ConnSlot),
    /// Send a request on an open connection.
    Send(ConnSlot, Request),
    /// Close a connection, whether it is open or still being opened.
    Close(ConnSlot),
    /// Answer on a connection that another has opened.
    Answer(PeerSlot, Tag, Reply),
    /// Wake me then. There is one wish at a time.
    WakeAt(Time),
    /// Write the configuration file, which takes so long. Whatever else it wants is done afterwards.
    Write(Duration),
    /// Note this down.
    Note {
        /// What.
        what: Note,
        /// About whom.
        about: Party,
        /// Its `current_epoch`.
        epoch: u32,
    },
    /// The process dies of a defect.
    Die,
}

/// What Sentinel may use while it handles an input.
pub struct Context<'a> {
    /// The present.
    pub now: Time,
    /// Answers questions of chance, on Sentinel's own streams.
    pub chooser: &'a mut Chooser,
    /// When it ticks.
    pub tick_stream: StreamId,
    /// How far the beginnings of failovers are shifted.
    pub desync_stream: StreamId,
    /// How long its disk takes.
    pub disk_stream: StreamId,
    /// What nodes have said of themselves in `INFO`.
    pub particulars: &'a ParticularsLog,
    /// Hello messages in transit.
    pub hellos: &'a mut Hellos,
    /// What Sentinel wants done, in order.
    pub effects: &'a mut Vec<Effect>,
}
