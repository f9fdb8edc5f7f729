//! The model checker's bounds on clients, commands and faults.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Upper bounds on clients and faults. Within them, every interleaving is explored.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExplorationBounds {
    /// The number of clients.
    pub clients: u8,
    /// The number of commands per client.
    pub commands: u8,
    /// The number of connections that may break, losing their data in flight.
    pub losses: u8,
    /// The number of processes that may crash. Each restarts at some later point.
    pub crashes: u8,
    /// The number of times that a timer may fire while a message is still in flight.
    pub waits: u8,
}

/// The requested bounds. If `clients` or `commands` is `None`, increasing values are tried.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct RequestedSearchBounds {
    /// [`ExplorationBounds::clients`].
    pub clients: Option<u8>,
    /// [`ExplorationBounds::commands`].
    pub commands: Option<u8>,
    /// [`ExplorationBounds::losses`].
    pub losses: u8,
    /// [`ExplorationBounds::crashes`].
    pub crashes: u8,
    /// [`ExplorationBounds::waits`].
    pub waits: u8,
}

/// The default `(clients, commands)` pairs, in order of cost.
const DEFAULT_BOUNDS: [(u8, u8); 5] = [(1, 1), (1, 2), (2, 1), (2, 2), (3, 2)];

impl RequestedSearchBounds {
    /// Returns the bounds to explore in turn, until one exceeds the limits.
    pub(crate) fn bounds_in_order(self) -> Vec<ExplorationBounds> {
        let RequestedSearchBounds {
            clients, commands, ..
        } = self;
        let fits = |(default_clients, default_commands): &(u8, u8)| {
            clients.is_none_or(|clients| clients == *default_clients)
                && commands.is_none_or(|commands| commands == *default_commands)
        };
        let mut sizes: Vec<(u8, u8)> = DEFAULT_BOUNDS.into_iter().filter(fits).collect();
        if sizes.is_empty() {
            sizes = vec![(clients.unwrap_or(2), commands.unwrap_or(1))];
        }

        let bounds = |(clients, commands)| ExplorationBounds {
            clients,
            commands,
            losses: self.losses,
            crashes: self.crashes,
            waits: self.waits,
        };
        sizes.into_iter().map(bounds).collect()
    }
}
