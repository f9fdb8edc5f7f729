//! The workload that every library runs: a storm of redirects.
//!
//! Clients think, send a request to the server that they believe is the primary, and wait for the
//! reply. A replica redirects them to the other server. For half a second both servers are
//! replicas, and the clients bounce between them.

use rebound_engine::{Duration, Time};

/// The end of the run.
pub const END: Time = at(Duration::secs(5));
/// The time at which the first server stops being the primary.
pub const STEPS_DOWN: Time = at(Duration::secs(1));
/// The time at which the second server becomes the primary.
pub const TAKES_OVER: Time = at(Duration::millis(1_500));

/// The mean of the exponentially distributed think time.
pub const MEAN_THOUGHT: Duration = Duration::millis(1);
/// The service time of a request. A server handles one request at a time.
pub const SERVICE: Duration = Duration::micros(5);
/// The shortest one-way latency of a message. Latencies are uniformly distributed.
pub const SHORTEST_LATENCY: Duration = Duration::micros(50);
/// The longest one-way latency of a message.
pub const LONGEST_LATENCY: Duration = Duration::micros(150);
/// One message in this many is lost.
pub const ONE_LOST_IN: u64 = 100;
/// The extra delay of a lost message.
pub const RETRANSMISSION: Duration = Duration::millis(200);

const fn at(since_start: Duration) -> Time {
    Time(since_start.as_nanos())
}

/// One run of the workload.
#[derive(Copy, Clone, Debug)]
pub struct Storm {
    /// The number of clients.
    pub clients: u32,
    /// The seed of all random draws.
    pub seed: u64,
}

/// One of the two servers.
#[derive(Copy, Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Node {
    /// The initial primary.
    First,
    /// The final primary.
    Second,
}

impl Node {
    /// Both servers, in the order of their numbers.
    pub const BOTH: [Node; 2] = [Node::First, Node::Second];

    /// Returns the server to which this one redirects.
    pub fn other(self) -> Node {
        match self {
            Node::First => Node::Second,
            Node::Second => Node::First,
        }
    }

    /// Returns the server's reply at `now`. Its role is a function of time, so that no library
    /// needs events for role changes.
    pub fn answer(self, now: Time) -> Answer {
        let is_primary = match self {
            Node::First => now < STEPS_DOWN,
            Node::Second => now >= TAKES_OVER,
        };
        if is_primary {
            Answer::Served
        } else {
            Answer::Redirected
        }
    }
}

/// A server's reply.
#[derive(Copy, Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Answer {
    /// The command was executed.
    Served,
    /// The client should ask the other server.
    Redirected,
}

/// A server's queue, for libraries in which a model computes its completion times. In the other
/// libraries, a server sleeps for the service time.
#[derive(Copy, Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct Server {
    node: Node,
    /// The time at which all queued requests are done, in nanoseconds.
    free_at: u64,
}

impl Server {
    /// Creates an idle server.
    pub fn new(node: Node) -> Server {
        Server { node, free_at: 0 }
    }

    /// Queues a request that arrives at `now`. Returns the reply and the time at which it is sent.
    pub fn take(&mut self, now: Time) -> (Answer, Time) {
        let done = Time(self.free_at).max(now) + SERVICE;
        self.free_at = done.nanos();
        (self.node.answer(done), done)
    }
}
