//! The input events, output actions and context of the client state machine. A client does no I/O,
//! reads no clock and owns no random generator.

use crate::event::ClientEvent;
use rebound_engine::{RandomChooser, RandomStreamName, StreamId, Time, hashed};
use rebound_net::{CloseReason, ConnectFailure};
use rebound_server::valkey::{
    Addr, AddressBook, ClusterSlotsReplies, Reply, Request, RequestTag, WriteId,
};

/// A client's index in its scenario.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClientId(pub u32);

hashed!(struct ClientId(number));

/// An index into a client's own connection table.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnSlot(pub u32);

/// An input to a client.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
#[repr(u8)] // An explicit tag is faster to read than a niche.
pub enum Input {
    /// The application starts.
    Start,
    /// A requested wake-up is due. It may no longer be needed.
    Wake,
    /// A connection attempt succeeded.
    Connected(ConnSlot),
    /// A connection attempt failed; the slot is free.
    ConnectFailed(ConnSlot, ConnectFailure),
    /// A reply, with the tag of its request.
    Reply(ConnSlot, RequestTag, Reply),
    /// A connection has closed; the slot is free.
    Closed(ConnSlot, CloseReason),
    /// The client must issue no new commands. Open commands continue.
    Drain,
}

/// An action that a client asks its driver to perform.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
#[repr(u8)] // An explicit tag is faster to read than a niche.
pub enum Effect {
    /// Opens a connection in this slot.
    Dial(ConnSlot, Addr),
    /// Sends a request on an open connection.
    Send(ConnSlot, Request),
    /// Closes a connection or cancels an attempt. The slot is free, and gets no further input.
    Close(ConnSlot),
    /// Requests an [`Input::Wake`] at this time. Earlier requests remain in force.
    WakeAt(Time),
    /// Records a trace event.
    Note(ClientEvent),
}

/// The environment that a client borrows while it handles an input.
pub struct Context<'a> {
    /// The current virtual time.
    pub now: Time,
    /// The source of random choices.
    pub chooser: &'a mut RandomChooser,
    /// The random stream for the application's commands and think times.
    pub workload_stream: StreamId,
    /// The random stream for the library's jitter.
    pub policy_stream: StreamId,
    /// The ID of the run's next write.
    pub next_write: &'a mut WriteId,
    /// The addresses of all nodes.
    pub addresses: &'a AddressBook,
    /// The interned replies to `CLUSTER SLOTS`.
    pub topologies: &'a ClusterSlotsReplies,
    /// The output: effects in the order in which they must be performed.
    pub effects: &'a mut Vec<Effect>,
}

/// A client's own random streams.
#[derive(Copy, Clone, Debug)]
pub struct ClientRandomStreams {
    /// The stream for the application's commands and think times.
    pub workload: StreamId,
    /// The stream for the library's jitter.
    pub policy: StreamId,
    arrival: StreamId,
}

impl ClientRandomStreams {
    /// Registers the streams of the client called `name`.
    pub fn new(name: &str, chooser: &mut RandomChooser) -> ClientRandomStreams {
        let mut stream = |what| chooser.stream(RandomStreamName::new("client", name, what));
        ClientRandomStreams {
            workload: stream("workload"),
            policy: stream("policy"),
            arrival: stream("arrival"),
        }
    }

    /// Draws the client's start time from the given interval.
    pub fn arrival(&self, (earliest, latest): (Time, Time), chooser: &mut RandomChooser) -> Time {
        chooser.time(self.arrival, "arrival", earliest, latest)
    }
}
