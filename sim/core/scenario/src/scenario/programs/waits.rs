//! The waits on a program's connections, which show the timeouts that it has and can afford.

use std::ops::Range;

use rebound_engine::{Duration, Time};

/// The longest waits on one connection.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConnectionWaits {
    /// The highest limit of its blocking commands.
    pub longest_block: Duration,
    /// True if a blocking pop had no limit.
    pub blocks_endlessly: bool,
    pub longest_stall: Option<ConnectionStall>,
}

/// A period in which a program waited for a server, and heard nothing from it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConnectionStall {
    pub kind: StallKind,
    pub period: Range<Time>,
    /// True if the program ended it by closing the connection.
    pub is_abandoned: bool,
}

/// The answer for which a program waited.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum StallKind {
    /// A node's acceptance of a connection.
    Dial,
    Reply,
    /// A reply, while it sent further requests on the same connection.
    QueuedReplies,
    /// The reply to a blocking command without a limit, which a healthy server may hold too.
    EndlessBlock,
    /// Any answer of a Sentinel.
    Sentinel,
}

impl ConnectionStall {
    pub fn length(&self) -> Duration {
        self.period.end.since(self.period.start)
    }
}
