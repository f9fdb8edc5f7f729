//! The public types of the simulated network: host and connection IDs, events and TCP settings.

use std::num::NonZeroU8;

use rebound_engine::{Distribution, Duration, Probability, Time, hashed};

/// A machine that opens or accepts connections. Servers come first, then one host per client.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HostId(pub u32);

hashed!(struct HostId(number));

/// The ID of a connection. The generation distinguishes it from earlier ones in the same slot.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConnId {
    /// Its slot in the connection table.
    pub index: u32,
    /// The number of earlier connections in that slot.
    pub generation: u32,
}

hashed!(struct ConnId { index, generation });

impl ConnId {
    /// Returns a number that is unique within the run.
    #[inline]
    pub(super) const fn number(self) -> u64 {
        (self.generation as u64) << 32 | self.index as u64
    }
}

/// An end of a connection.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ConnectionSide {
    /// The end that opened it.
    Initiator,
    /// The end that accepted it.
    Acceptor,
}

impl ConnectionSide {
    /// Returns the other end.
    pub const fn other(self) -> ConnectionSide {
        match self {
            ConnectionSide::Initiator => ConnectionSide::Acceptor,
            ConnectionSide::Acceptor => ConnectionSide::Initiator,
        }
    }

    /// Returns the direction in which this end sends.
    #[inline]
    pub const fn sends(self) -> Direction {
        match self {
            ConnectionSide::Initiator => Direction::Forward,
            ConnectionSide::Acceptor => Direction::Backward,
        }
    }

    /// Returns the index into an array of two ends.
    #[inline]
    pub(super) const fn index(self) -> usize {
        match self {
            ConnectionSide::Initiator => 0,
            ConnectionSide::Acceptor => 1,
        }
    }
}

/// A direction of a path.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Direction {
    /// From the host that opens connections to the one that accepts them.
    Forward,
    /// From the accepting host back to the opening one.
    Backward,
}

impl Direction {
    /// Both directions.
    pub const BOTH: [Direction; 2] = [Direction::Forward, Direction::Backward];

    /// Returns the opposite direction.
    #[inline]
    pub const fn other(self) -> Direction {
        match self {
            Direction::Forward => Direction::Backward,
            Direction::Backward => Direction::Forward,
        }
    }

    /// Returns the end that sends in this direction.
    #[inline]
    pub(crate) const fn sender(self) -> ConnectionSide {
        match self {
            Direction::Forward => ConnectionSide::Initiator,
            Direction::Backward => ConnectionSide::Acceptor,
        }
    }

    /// Returns the index into an array of two directions.
    #[inline]
    pub(super) const fn index(self) -> usize {
        match self {
            Direction::Forward => 0,
            Direction::Backward => 1,
        }
    }
}

/// The reason why a connection ended, as one end sees it.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum CloseReason {
    /// The other end closed normally (FIN), after all its data.
    Fin,
    /// A reset (RST): data in flight may be lost.
    Reset,
    /// Retransmissions or keepalive probes ran out.
    TimedOut,
}

hashed!(
    enum CloseReason {
        Fin,
        Reset,
        TimedOut,
    }
);

/// The reason why a connection attempt failed.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum ConnectFailure {
    /// No process listens, so a reset came back after one round trip.
    Refused,
    /// No SYN was answered.
    TimedOut,
}

hashed!(
    enum ConnectFailure {
        Refused,
        TimedOut,
    }
);

/// An event that the network has scheduled.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum NetEvent {
    /// The SYN reaches the acceptor's host.
    SynArrives(ConnId),
    /// The answer to the SYN (SYN-ACK or RST) reaches the initiator.
    SynAnswered(ConnId),
    /// The initiator gives up, because no SYN was answered.
    SynGivenUp(ConnId),
    /// A segment reaches this end.
    Arrives(ConnId, ConnectionSide),
    /// This end's retransmissions may have run out, or its keepalive timer fires.
    RetriesOver(ConnId, ConnectionSide),
}

/// The network's report to the world after an event.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum NetworkNotification {
    /// The acceptor's kernel has completed the handshake: the process may accept.
    Accepted(ConnId),
    /// The initiator's connect succeeded.
    Connected(ConnId),
    /// The initiator's connect failed; the connection is gone.
    ConnectFailed(ConnId, ConnectFailure),
    /// This end has data or a close to [receive](crate::Network::receive).
    Arrivals(ConnId, ConnectionSide),
}

/// An arrival at one end of a connection: a message with its send time, or the connection's end.
pub type Received<M> = Result<(Time, M), CloseReason>;

/// A hint whether another arrival is due at the same instant.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum MoreArrivalsHint {
    /// Nothing more is due.
    No,
    /// The caller must receive again.
    Perhaps,
}

/// The properties of a path in one direction, apart from faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LatencyLossProfile {
    /// One-way delay of a segment.
    pub latency: Distribution,
    /// The probability that a segment is lost, on each transmission.
    pub loss: Probability,
}

/// The keepalive options of a socket: `TCP_KEEPIDLE`, `TCP_KEEPINTVL` and `TCP_KEEPCNT`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct TcpKeepalive {
    idle_secs: u16,
    interval_secs: u16,
    count: NonZeroU8,
}

impl TcpKeepalive {
    /// The longest idle time and interval that Linux accepts, in seconds.
    pub const MAX_SECS: u16 = 32_767;
    /// The most probes that Linux accepts.
    pub const MAX_COUNT: u8 = 127;

    /// Returns the options, or `None` if a value is zero or above its limit.
    pub fn from_secs(idle: u64, interval: u64, count: u32) -> Option<TcpKeepalive> {
        let seconds = |value| {
            let value = u16::try_from(value).ok()?;
            (1..=Self::MAX_SECS).contains(&value).then_some(value)
        };
        let count = u8::try_from(count).ok().filter(|n| *n <= Self::MAX_COUNT)?;
        Some(TcpKeepalive {
            idle_secs: seconds(idle)?,
            interval_secs: seconds(interval)?,
            count: NonZeroU8::new(count)?,
        })
    }

    /// Returns the silence before the first probe.
    pub fn idle(self) -> Duration {
        Duration::secs(self.idle_secs.into())
    }

    /// Returns the time between unanswered probes.
    pub fn interval(self) -> Duration {
        Duration::secs(self.interval_secs.into())
    }

    /// Returns the number of unanswered probes after which the connection fails.
    pub fn count(self) -> u8 {
        self.count.get()
    }
}

/// The options of one socket. `None` leaves the decision to the host's [`TcpTimers`].
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct TcpTimeLimits {
    /// `TCP_USER_TIMEOUT`: the longest wait for the answer to a SYN, to data or to keepalive probes.
    pub user_timeout: Option<Duration>,
    /// `TCP_SYNCNT`, which replaces `tcp_syn_retries`.
    pub syn_retries: Option<u32>,
}

/// The kernel's TCP timers. Defaults are Linux's, as measured on 6.18.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct TcpTimers {
    /// Minimum retransmission timeout (`tcp_rto_min_us`); the timeout of a lost segment is this
    /// plus one round trip: 200 ms.
    pub rto_min: Duration,
    /// Timeout of the first SYN (`TCP_TIMEOUT_INIT`): 1 s.
    pub syn_timeout: Duration,
    /// SYN retransmissions before a connect fails (`tcp_syn_retries`): 6, and
    /// `syn_linear_timeouts` more.
    pub syn_retries: u32,
    /// SYN timeouts before they begin to double (`tcp_syn_linear_timeouts`): 4.
    pub syn_linear_timeouts: u32,
    /// The time for which unacknowledged data is retransmitted before the connection is aborted
    /// (`tcp_retries2` 15): 924.6 s.
    pub retries_limit: Duration,
    /// The longest time that the ACK of a small segment waits to be piggybacked (`TCP_DELACK_MIN`).
    /// Use zero for messages of several segments, where every second one is acknowledged at once.
    pub delayed_ack: Duration,
    /// `true` if a proxy beside the sender acknowledges its segments, however far the receiver is.
    pub proxied: bool,
}

impl TcpTimers {
    /// The [`delayed_ack`](Self::delayed_ack) for messages that fit in one segment: 40 ms.
    pub const DELAYED_ACK: Duration = Duration::millis(40);
}

impl Default for TcpTimers {
    fn default() -> Self {
        TcpTimers {
            rto_min: Duration::millis(200),
            syn_timeout: Duration::secs(1),
            syn_retries: 6,
            syn_linear_timeouts: 4,
            retries_limit: Duration::millis(924_600),
            delayed_ack: Duration::ZERO,
            proxied: false,
        }
    }
}
