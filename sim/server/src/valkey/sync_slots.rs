//! What the two ends of an atomic slot migration say to each other (`CLUSTER SYNCSLOTS …`, 9.0,
//! cluster_migrateslots.c), and what becomes of it. Both send commands, on the connection that the
//! source opens.

use super::address::NodeId;
use super::hash_slot::SlotRange;
use super::replication::{ReplOp, SnapshotId};
use rebound_engine::hashed;

/// A command between the ends.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum SyncSlots {
    /// `ESTABLISH SOURCE node … SLOTSRANGE first last`: the only one that is answered.
    Establish {
        /// Who sends it, and has the slots.
        source: NodeId,
        /// Which.
        slots: SlotRange,
    },
    /// `ACK`: still here.
    Ack,
    /// The slots' keys, and `SNAPSHOT-EOF` after them; the driver keeps the data.
    Snapshot(SnapshotId),
    /// A client's write on one of the slots, as replicas have it.
    Write(ReplOp),
    /// `REQUEST-PAUSE`: the target has the snapshot.
    RequestPause,
    /// `PAUSED`: the source accepts no writes, and all of them are before this.
    Paused,
    /// `REQUEST-FAILOVER`: the target has them all.
    RequestFailover,
    /// `FAILOVER-GRANTED`: the target may take the slots.
    FailoverGranted,
}

hashed!(enum SyncSlots {
    Establish { source, slots },
    Ack,
    Snapshot(snapshot),
    Write(op),
    RequestPause,
    Paused,
    RequestFailover,
    FailoverGranted,
});

/// How far an end of a migration has got.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum MigrationStep {
    /// The source has been told to give the slots away.
    Exports,
    /// The target is ready to take them.
    Imports,
    /// The source pauses writes.
    Pauses,
    /// The source lets the target take the slots.
    Grants,
    /// The slots are the target's: by its own word, or as the source has heard.
    Succeeds,
    /// It comes to nothing.
    Fails(MigrationFailure),
    /// The target had taken the slots, and another shard, named as the other end, has taken them
    /// without a migration.
    Undone,
}

hashed!(
    enum MigrationStep {
        Exports,
        Imports,
        Pauses,
        Grants,
        Succeeds,
        Fails(why),
        Undone,
    }
);

/// Why an end of a migration gives up.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum MigrationFailure {
    /// The target refuses.
    Refused,
    /// The connection is lost, or could not be made.
    Disconnected,
    /// Nothing has come for `repl-timeout`.
    Silent,
    /// The pause is over, and the target has not asked for the slots.
    PauseOver,
    /// The pause is over, and nobody has heard whether the target has taken the slots.
    Unconfirmed,
    /// The slots are somebody else's.
    OwnerChanged,
    /// The target is a replica now.
    Demoted,
    /// The data were flushed.
    Flushed,
    /// The operator has cancelled it.
    Cancelled,
}

hashed!(
    enum MigrationFailure {
        Refused,
        Disconnected,
        Silent,
        PauseOver,
        Unconfirmed,
        OwnerChanged,
        Demoted,
        Flushed,
        Cancelled,
    }
);

impl MigrationFailure {
    /// Why, in words.
    pub fn in_words(self) -> &'static str {
        match self {
            MigrationFailure::Refused => "the target refuses",
            MigrationFailure::Disconnected => "the connection is lost",
            MigrationFailure::Silent => "nothing arrived for repl-timeout",
            MigrationFailure::PauseOver => "the pause ended before the target requested the slots",
            MigrationFailure::Unconfirmed => {
                "the pause ended before the target confirmed that it took the slots"
            }
            MigrationFailure::OwnerChanged => "the slots have another owner",
            MigrationFailure::Demoted => "the target is a replica now",
            MigrationFailure::Flushed => "the data were flushed",
            MigrationFailure::Cancelled => "the operator has cancelled it",
        }
    }
}
