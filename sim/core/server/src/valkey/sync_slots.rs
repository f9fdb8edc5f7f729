//! The protocol and progress events of atomic slot migration (`CLUSTER SYNCSLOTS …`, 9.0,
//! cluster_migrateslots.c).
//!
//! Both ends send commands, on a connection that the source opens.

use crate::valkey::{NodeId, ReplOp, SlotRange, SnapshotId};
use rebound_engine::hashed;
use strum::VariantArray;

/// A `CLUSTER SYNCSLOTS` subcommand.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum SyncSlotsSubcommand {
    /// `ESTABLISH SOURCE node … SLOTSRANGE first last`, the only subcommand that gets a reply.
    Establish {
        /// The sender, which owns the slots.
        source: NodeId,
        /// The slots to migrate.
        slots: SlotRange,
    },
    /// `ACK`, a keep-alive.
    Ack,
    /// The keys of the slots, followed by `SNAPSHOT-EOF`. The driver stores the data.
    Snapshot(SnapshotId),
    /// A client's write to one of the slots, in its replicated form.
    Write(ReplOp),
    /// `REQUEST-PAUSE`: the target has the snapshot.
    RequestPause,
    /// `PAUSED`: the source has paused writes, and has sent all earlier ones.
    Paused,
    /// `REQUEST-FAILOVER`: the target has applied all writes.
    RequestFailover,
    /// `FAILOVER-GRANTED`: the target may take the slots.
    FailoverGranted,
}

hashed!(enum SyncSlotsSubcommand {
    Establish { source, slots },
    Ack,
    Snapshot(snapshot),
    Write(op),
    RequestPause,
    Paused,
    RequestFailover,
    FailoverGranted,
});

/// A step of a slot migration, at either end.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub enum MigrationStep {
    /// The source accepts `CLUSTER MIGRATESLOTS`.
    Exports,
    /// The target accepts the import.
    Imports,
    /// The source pauses writes.
    Pauses,
    /// The source lets the target take the slots.
    Grants,
    /// The target takes the slots, or the source learns that it has.
    Succeeds,
    /// The migration fails.
    Fails(MigrationFailure),
    /// The target had taken the slots, but lost them without a migration. The event's peer is the
    /// node that took them.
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

/// The reason why one end aborts a slot migration.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash, VariantArray)]
pub enum MigrationFailure {
    /// The target refused.
    Refused,
    /// The connection was lost or could not be established.
    Disconnected,
    /// Nothing arrived for `repl-timeout`.
    Silent,
    /// The pause ended before the target requested the slots.
    PauseOver,
    /// The pause ended before the source learned whether the target took the slots.
    Unconfirmed,
    /// A third node owns the slots.
    OwnerChanged,
    /// The target has become a replica.
    Demoted,
    /// The data were flushed.
    Flushed,
    /// The operator cancelled the migration.
    Cancelled,
}

hashed!(list MigrationFailure::VARIANTS);

impl MigrationFailure {
    /// Returns the reason as a clause for reports.
    pub fn describe(self) -> &'static str {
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
