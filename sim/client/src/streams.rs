//! The streams of chance that are a client's own.

use rebound_engine::{Chooser, StreamId, StreamName, Time};

/// A client's streams.
#[derive(Copy, Clone, Debug)]
pub struct ClientStreams {
    /// When its application issues what.
    pub workload: StreamId,
    /// Its library's jitter.
    pub policy: StreamId,
    arrival: StreamId,
}

impl ClientStreams {
    /// The streams of the client of that name.
    pub fn new(name: &str, chooser: &mut Chooser) -> ClientStreams {
        let mut stream = |what| chooser.stream(StreamName::new("client", name, what));
        ClientStreams {
            workload: stream("workload"),
            policy: stream("policy"),
            arrival: stream("arrival"),
        }
    }

    /// When it begins, between these two.
    pub fn arrival(&self, (earliest, latest): (Time, Time), chooser: &mut Chooser) -> Time {
        chooser.time(self.arrival, "arrival", earliest, latest)
    }
}
