//! The `broken-invariant` check: log lines in which a server reports data that no correct peer or
//! file could have given it.

use rebound_sim::results::{Cause, FindingDetail};

/// The markers of such lines, each below the function that logs it in Valkey 9.1.2.
const MARKERS: [(&str, Cause); 15] = [
    // `afterErrorReply`, networking.c:947.
    ("== CRITICAL ==", Cause::ReplicatedCommandFailed),
    // `setProtocolError`, networking.c:3620. The line is a warning only for a replication link.
    ("Protocol error (", Cause::CorruptStream),
    // `handleParseError`, networking.c:3248.
    ("Receiving inline protocol from", Cause::CorruptStream),
    // `tryReadBulkPayloadMetadata`, replication.c:2305.
    ("Bad protocol from ", Cause::CorruptStream),
    // `replicaProcessPsyncReply`, replication.c:3571.
    ("wrong +FULLRESYNC syntax", Cause::CorruptStream),
    // `syncCommand`, replication.c:1154.
    (
        "synchronization but with a wrong offset",
        Cause::CorruptStream,
    ),
    // `rdbReportError`, rdb.c:104.
    ("Internal error in RDB reading", Cause::CorruptSnapshot),
    // `rdbLoadRioWithLoadingCtx`, rdb.c:3608.
    ("Wrong RDB checksum", Cause::CorruptSnapshot),
    // `loadSingleAppendOnlyFile`, aof.c:1763 and 1675, and the wording of Redis.
    (
        "Bad file format reading the append only file",
        Cause::CorruptAof,
    ),
    ("Error reading the append only file", Cause::CorruptAof),
    ("' reading the append only file", Cause::CorruptAof),
    // `aofLoadManifestFromFile`, aof.c:375.
    ("FATAL AOF MANIFEST FILE ERROR", Cause::CorruptAof),
    // `clusterReadHandler`, cluster_legacy.c:4614.
    ("Bad message length or signature", Cause::CorruptBusMessage),
    // `clusterIsValidPacket`, cluster_legacy.c:3685.
    ("Received invalid ", Cause::CorruptBusMessage),
    // `clusterProcessGossipSection`, cluster_legacy.c:2768.
    (" nodes with invalid IDs", Cause::CorruptBusMessage),
];

/// The markers of lines that have one of [`MARKERS`], but follow from a fault or a refusal.
const EXPECTED: [&str; 7] = [
    // A snapshot ends early because its connection broke or the power failed.
    "assuming connection error",
    "Unexpected EOF",
    // The disk or the memory is full.
    "MISCONF",
    "OOM ",
    // A slot migration reports a refusal as an error reply, and then fails cleanly.
    "slot-import-",
    "slot-export-",
    // A script keeps the server busy.
    "BUSY ",
];

/// Returns the kind of broken invariant that a warning reports, if it reports one.
///
/// The commands of a primary can fail on a replica that clients may write to.
pub(crate) fn broken_invariant(text: &str, is_writable_replica: bool) -> Option<Cause> {
    let (_, cause) = MARKERS.iter().find(|(marker, _)| text.contains(marker))?;
    let is_expected = EXPECTED.iter().any(|marker| text.contains(marker))
        || (is_writable_replica && *cause == Cause::ReplicatedCommandFailed);
    (!is_expected).then_some(*cause)
}

/// Describes the failure in a line of `afterErrorReply`.
pub(super) fn failed_command(text: &str) -> Option<FindingDetail> {
    if text.contains("AOF-loading-client: '-NOPERM") {
        return Some(FindingDetail::DeniedWhileLoading);
    }
    let (_, name) = text.strip_suffix('\'')?.rsplit_once('\'')?;
    Some(FindingDetail::FailedCommand(name.to_owned().into()))
}
