//! The released names of renamed items.

use rebound_server::valkey::NodeId;

use crate::{ClientHandle, Harness};

pub mod root {
    pub use crate::{ClientHandle as Client, Harness as Bench, TimedServerLinkEvent as Passed};
}

impl Harness {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `partition_bus`")]
    pub fn part(&mut self, one: NodeId, other: NodeId) {
        self.partition_bus(one, other);
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `heal_bus`")]
    pub fn join(&mut self) {
        self.heal_bus();
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `take_readable`")]
    pub fn news(&mut self) -> Vec<ClientHandle> {
        self.take_readable()
    }
}
