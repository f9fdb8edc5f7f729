//! The model checker's atomic steps, such as delivering a message or crashing a process.

use rebound_sim::valkey::NodeId;

use crate::wire::ConnectionDirection;

/// An atomic step.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum SearchStep {
    /// A client starts.
    Begin {
        /// The client's index.
        client: u8,
        /// The index of its start address.
        start: u8,
        /// Its command sequence, with one digit for each command.
        program: u32,
    },
    /// The next segment of a connection arrives.
    Deliver(u8, ConnectionDirection),
    /// The next step of the scenario's timeline.
    Scripted,
    /// A connection breaks.
    Break(u8),
    /// A process crashes.
    Crash(NodeId),
    /// A crashed process restarts.
    Restart(NodeId),
    /// Time advances until a timer has an effect.
    Wait,
}
