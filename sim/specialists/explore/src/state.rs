//! The model checker's state: all processes, the data in flight, and the remaining fault budget.

use std::fmt;
use std::hash::{Hash, Hasher};

use rebound_engine::Time;
use rebound_sim::client::{Client, ConnSlot};
use rebound_sim::valkey::{Config, RdbSnapshotStore, Server, WriteId};
use xxhash_rust::xxh3::Xxh3Default;

use crate::interned::{InternTable, Interned};
use crate::violations::ViolatedChecks;
use crate::wire::{ExploredConnection, ExploredConnectionState};

/// Some values of the key.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct ValueSet {
    /// A bit for the value of each write.
    pub writes: u64,
    /// True if it has the absence with which the key starts.
    pub has_absence: bool,
}

/// The intern tables for all components of a state.
#[derive(Default)]
pub(crate) struct InternTables {
    processes: InternTable<ServerWithConfig>,
    clients: InternTable<Client>,
    wires: InternTable<ExploredConnectionState>,
    snapshots: InternTable<RdbSnapshotStore>,
}

#[derive(Clone, Debug, Hash)]
pub(crate) struct ServerWithConfig {
    pub server: Server,
    pub config: Config,
}

#[derive(Clone, Debug)]
pub(crate) struct ExploredNodeState {
    pub process: Interned<ServerWithConfig>,
    pub up: bool,
}

impl ExploredNodeState {
    /// Returns whether the node is a running primary.
    pub(crate) fn is_primary(&self) -> bool {
        self.up && self.process.get().server.primary().is_none()
    }
}

/// The mutable state of one client.
#[derive(Clone, Debug)]
pub(crate) struct ExploredClientState {
    pub client: Interned<Client>,
    pub begun: bool,
    /// Set once the client has been removed from the exploration.
    pub is_removed: bool,
    /// The kinds of its remaining commands, as digits of a number. The lowest digit is next.
    pub program: u32,
    pub next_write: WriteId,
    /// For an open `SET`, the values that it overwrites. For a `GET`, those that would be stale.
    pub outdated: ValueSet,
    /// True if a node has redirected, postponed or refused its open command.
    pub has_met_failover: bool,
}

/// The remaining number of faults of each kind.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct FaultBudget {
    pub losses: u8,
    pub crashes: u8,
    pub waits: u8,
    /// The further waits that may only let a stated rule's hold reach its limit.
    pub hold_waits: u8,
}

impl FaultBudget {
    pub(crate) fn is_spent(self) -> bool {
        self == FaultBudget::default()
    }
}

/// One state of the whole system.
#[derive(Clone, Default)]
pub(crate) struct ModelCheckerState {
    pub(crate) now: Time,
    pub(crate) nodes: Vec<ExploredNodeState>,
    pub(crate) clients: Vec<ExploredClientState>,
    pub(crate) wires: Vec<ExploredConnection>,
    /// The connection attempts that will fail: the time, the client and its slot.
    pub(crate) failing_attempts: Vec<(Time, u8, ConnSlot)>,
    pub(crate) snapshots: Interned<RdbSnapshotStore>,
    /// The number of scripted steps taken.
    pub(crate) steps: u8,
    pub(crate) remaining_faults: FaultBudget,
    /// The time at which the interleaving ends if no further step is taken.
    pub(crate) until: Time,
    /// The time since which there have been several primaries.
    pub(crate) several_since: Option<Time>,
    /// A bit for each acknowledged write.
    pub(crate) acknowledged_writes: u64,
    pub(crate) overwritten: ValueSet,
    pub(crate) broken: ViolatedChecks,
    /// The hash of all fields above.
    pub(crate) fingerprint: u64,
    /// The number of steps that led here. It is not part of the state's identity.
    pub(crate) depth: u32,
}

impl ModelCheckerState {
    /// Sorts the connections into canonical order and computes the state's hash.
    pub(crate) fn sort_and_hash(&mut self, interned: &mut InternTables) {
        self.wires.retain(|wire| !wire.is_over());
        self.wires.sort_by_key(|wire| (wire.opener, wire.to));

        // The patterns are exhaustive, so that no new field is left out of the hash by accident.
        let ModelCheckerState {
            depth: _,
            now,
            nodes,
            clients,
            wires,
            failing_attempts,
            snapshots,
            steps,
            remaining_faults,
            until,
            several_since,
            acknowledged_writes,
            overwritten,
            broken,
            fingerprint,
        } = self;

        let mut hasher = Xxh3Default::new();
        for node in nodes {
            let process = node.process.hash_and_deduplicate(&mut interned.processes);
            (process, node.up).hash(&mut hasher);
        }
        for snapshot in clients {
            let client = snapshot.client.hash_and_deduplicate(&mut interned.clients);
            let ExploredClientState {
                client: _,
                begun,
                is_removed,
                program,
                next_write,
                outdated,
                has_met_failover,
            } = snapshot;
            (client, begun, is_removed, program, next_write).hash(&mut hasher);
            (outdated, has_met_failover).hash(&mut hasher);
        }
        for wire in wires {
            wire.state
                .hash_and_deduplicate(&mut interned.wires)
                .hash(&mut hasher);
        }

        let snapshots = snapshots.hash_and_deduplicate(&mut interned.snapshots);
        (now, failing_attempts, snapshots, steps).hash(&mut hasher);
        (
            remaining_faults,
            until,
            several_since,
            acknowledged_writes,
            overwritten,
            broken,
        )
            .hash(&mut hasher);
        *fingerprint = hasher.finish();
    }
}

impl Hash for ModelCheckerState {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.fingerprint);
    }
}

/// States are compared by hash alone.
impl PartialEq for ModelCheckerState {
    fn eq(&self, other: &ModelCheckerState) -> bool {
        self.fingerprint == other.fingerprint
    }
}

/// The text that the state browser shows.
impl fmt::Debug for ModelCheckerState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "at {}, {:?} left", self.now, self.remaining_faults)?;
        for (number, node) in self.nodes.iter().enumerate() {
            let server = &node.process.get().server;
            let role = match (node.up, server.primary()) {
                (false, _) => "dead".to_owned(),
                (true, None) => "primary".to_owned(),
                (true, Some(primary)) => format!("replica of node {}", primary.0),
            };
            let failover = server.failover_state().name();
            let offset = server.offset();
            writeln!(f, "node {number}: {role}, {failover}, offset {offset}")?;
        }

        for wire in &self.wires {
            writeln!(f, "{:?} > node {}", wire.opener, wire.to.0)?;
            for (direction, items) in ["sends", "is sent"].iter().zip(&wire.queues) {
                for item in items {
                    writeln!(f, "    {direction} {:?}", item.payload)?;
                }
            }
        }
        Ok(())
    }
}
