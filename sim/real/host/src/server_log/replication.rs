//! The messages of `replication.c` and `rdb.c`: `FAILOVER`, changes of role and resyncs.

use rebound_sim::valkey::{FailoverEnd, Resync};

use super::{first_match, leading_number, number_after};

/// The first RDB version whose signature is `VALKEY` instead of `REDIS`.
const FIRST_VALKEY_RDB_VERSION: u8 = 80;

/// A step of replication. An address has the form `host:port`.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum ReplicationLogEvent<'a> {
    /// `FAILOVER` has been accepted, with the address of its target if it named one.
    FailoverRequested(Option<&'a str>),
    /// The primary demotes itself and connects to the target of its `FAILOVER`.
    FailoverBegins {
        /// True if the target has not caught up within the timeout.
        is_forced: bool,
    },
    /// `FAILOVER` has been aborted for this reason.
    FailoverAborted(FailoverEnd),
    /// `REPLICAOF NO ONE` or `PSYNC FAILOVER` has made the node a primary.
    PrimaryModeEnabled,
    /// `REPLICAOF` has made the node a replica.
    ReplicaOfEnabled,
    /// The node begins a history of its own. The old replication ID is valid up to this offset.
    ReplicationIdShifted(Option<u64>),
    /// A primary is about to become a replica.
    Demoted,
    /// A replica dials its primary.
    Connecting {
        /// The primary's address. For some reconnections, `after failure` follows it.
        to: &'a str,
        /// True if it has just lost its link.
        is_reconnection: bool,
    },
    /// A replica sends `PSYNC` with this offset.
    PartialResyncRequested(Option<u64>),
    /// A replica's primary has answered `+CONTINUE`.
    PartialResyncSucceeded,
    /// A replica's primary has answered `+FULLRESYNC`.
    FullResyncBegins,
    /// A replica's main thread has found that the download of a snapshot has ended.
    SnapshotDownloaded,
    /// A replica has loaded its primary's snapshot.
    FullResyncFinished,
    /// The replica at this address has sent `PSYNC`.
    SyncRequested(&'a str),
    /// The primary's decision about that request.
    ResyncDecided(Resync),
    /// The replica at this address has been told where its dual-channel snapshot ends.
    SnapshotOffsetSent(&'a str),
    /// A replica is behind while the server shuts down.
    LaggingReplica,
    /// The server cannot load a snapshot of this RDB version.
    SnapshotRejected(u8),
}

impl ReplicationLogEvent<'_> {
    /// Parses the text of a log line. Returns `None` for any other message.
    pub fn parse(text: &str) -> Option<ReplicationLogEvent<'_>> {
        parse_role_change(text)
            .or_else(|| parse_replica_step(text))
            .or_else(|| parse_primary_step(text))
    }
}

fn parse_role_change(text: &str) -> Option<ReplicationLogEvent<'_>> {
    const ABORTS: [(&str, FailoverEnd); 3] = [
        (" aborted: Failover manually aborted", FailoverEnd::Aborted),
        (" aborted: Replica never caught up", FailoverEnd::TimedOut),
        (" aborted: ", FailoverEnd::Rejected),
    ];
    Some(
        if let Some(target) = text.strip_prefix("FAILOVER requested to ") {
            let address = target.trim_end_matches('.');
            ReplicationLogEvent::FailoverRequested(address.contains(':').then_some(address))
        } else if text.ends_with(", failing over.") {
            ReplicationLogEvent::FailoverBegins {
                is_forced: text.contains("time out exceeded"),
            }
        } else if text.starts_with("FAILOVER ") {
            ReplicationLogEvent::FailoverAborted(first_match(text, &ABORTS)?)
        } else if text.contains(" MODE enabled") {
            ReplicationLogEvent::PrimaryModeEnabled
        } else if text.starts_with("REPLICAOF ") && text.contains(" enabled (") {
            ReplicationLogEvent::ReplicaOfEnabled
        } else if text.starts_with("Setting secondary replication ID to ") {
            ReplicationLogEvent::ReplicationIdShifted(number_after(text, "up to offset: "))
        } else if text.starts_with("Before turning into a replica") {
            ReplicationLogEvent::Demoted
        } else {
            return None;
        },
    )
}

fn parse_replica_step(text: &str) -> Option<ReplicationLogEvent<'_>> {
    let is_reconnection = text.starts_with("Reconnecting to ");
    Some(if is_reconnection || text.starts_with("Connecting to ") {
        // The address follows `MASTER` or `PRIMARY`.
        let to = text.splitn(4, ' ').nth(3)?;
        ReplicationLogEvent::Connecting {
            to,
            is_reconnection,
        }
    } else if text.starts_with("Trying a partial resynchronization") {
        let offset = text
            .rsplit_once(':')
            .and_then(|(_, rest)| leading_number(rest));
        ReplicationLogEvent::PartialResyncRequested(offset)
    } else if text.starts_with("Successful partial resynchronization") {
        ReplicationLogEvent::PartialResyncSucceeded
    } else if text.starts_with("Full resync from ") {
        ReplicationLogEvent::FullResyncBegins
    } else if text.contains("detected RDB download") {
        ReplicationLogEvent::SnapshotDownloaded
    } else if text.ends_with("sync: Finished with success") {
        ReplicationLogEvent::FullResyncFinished
    } else if text.ends_with("Wrong signature trying to load DB from file") {
        // `rdbLoadRioWithLoadingCtx` (8.0.1, rdb.c:3011 and 3016). Before 8.1 it does not know the
        // `VALKEY` signature, and logs no version for such a snapshot.
        ReplicationLogEvent::SnapshotRejected(FIRST_VALKEY_RDB_VERSION)
    } else {
        let version = number_after(text, "Can't handle RDB format version ")?;
        ReplicationLogEvent::SnapshotRejected(version.try_into().ok()?)
    })
}

fn parse_primary_step(text: &str) -> Option<ReplicationLogEvent<'_>> {
    const DECISIONS: [(&str, Resync); 5] = [
        ("Partial resynchronization request from", Resync::Partial),
        ("Full resync requested by replica", Resync::NoHistory),
        (
            "not accepted: Replication ID mismatch",
            Resync::OtherHistory,
        ),
        (
            "not accepted: Requested offset for second ID",
            Resync::AheadOfHistory,
        ),
        ("for lack of backlog", Resync::NotInBacklog),
    ];
    Some(
        if let Some(replica) = text.strip_suffix(" asks for synchronization") {
            ReplicationLogEvent::SyncRequested(replica.rsplit(' ').next()?)
        } else if let Some((_, rest)) = text.split_once("Sending to replica ") {
            // `sendCurrentOffsetToReplica` (8.0.1, replication.c:2581).
            ReplicationLogEvent::SnapshotOffsetSent(rest.split_once(" RDB end offset ")?.0)
        } else if text.contains("Lagging replica ") {
            ReplicationLogEvent::LaggingReplica
        } else {
            ReplicationLogEvent::ResyncDecided(first_match(text, &DECISIONS)?)
        },
    )
}

#[cfg(test)]
mod tests {
    use super::ReplicationLogEvent::*;
    use super::*;

    #[test]
    fn addresses_offsets_and_reasons_are_extracted() {
        let connecting = Connecting {
            to: "b:1",
            is_reconnection: false,
        };
        for (text, event) in [
            ("FAILOVER requested to b:1.", FailoverRequested(Some("b:1"))),
            (
                "FAILOVER requested to any replica.",
                FailoverRequested(None),
            ),
            (
                "FAILOVER to b:1 time out exceeded, failing over.",
                FailoverBegins { is_forced: true },
            ),
            (
                "FAILOVER to any replica aborted: Failover manually aborted",
                FailoverAborted(FailoverEnd::Aborted),
            ),
            ("Connecting to MASTER b:1", connecting),
            ("Connecting to PRIMARY b:1", connecting),
            (
                "Trying a partial resynchronization (request 9f:15).",
                PartialResyncRequested(Some(15)),
            ),
            ("Replica b:1 asks for synchronization", SyncRequested("b:1")),
        ] {
            assert_eq!(ReplicationLogEvent::parse(text), Some(event), "{text}");
        }
        assert_eq!(
            ReplicationLogEvent::parse("Ready to accept connections"),
            None
        );
    }
}
