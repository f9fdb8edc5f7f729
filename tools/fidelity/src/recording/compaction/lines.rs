//! Selects the server, proxy and script events that a compacted recording keeps.

use std::collections::BTreeMap;

use super::StateChangeBoundaries;
use crate::recording::{ProxyDirection, RecordedEvent, RecordingFileLine};

/// Prefixes of log lines about RDB files and server startup. The model's servers have neither files
/// nor modules.
const IGNORED_LOG_PREFIXES: [&str; 14] = [
    "Background RDB transfer",
    "Cleaning slot migration log",
    "Diskless rdb transfer",
    "Done loading RDB",
    "Fork CoW",
    "Loading RDB produced",
    "Loading the RDB",
    "Missing implement of connection type",
    "RDB ",
    "Replica bio thread",
    "Replica main thread",
    "Static Module",
    "Streamed RDB transfer",
    "Waiting for end of BGSAVE",
];

/// Returns whether a line is kept unconditionally. Commands and repetitive lines are sampled
/// instead. Logs before the script starts describe only startup and the initial sync.
pub(crate) fn is_always_kept(line: &RecordingFileLine, before_the_script: bool) -> bool {
    match &line.event {
        RecordedEvent::Info { d } => !d.is_empty(),
        // Later log lines name a Sentinel by this ID.
        RecordedEvent::Log { line } if before_the_script => line.starts_with("Sentinel ID"),
        RecordedEvent::Log { line } => !IGNORED_LOG_PREFIXES
            .iter()
            .any(|start| line.starts_with(start)),
        RecordedEvent::Px { dir, data, .. } | RecordedEvent::PxFwd { dir, data, .. } => {
            !is_stream(*dir, data)
        }
        RecordedEvent::Op { .. }
        | RecordedEvent::Redirect { .. }
        | RecordedEvent::Fallback { .. }
        | RecordedEvent::InfoErr { .. }
        | RecordedEvent::Sentinel { .. }
        | RecordedEvent::Slowlog {}
        | RecordedEvent::Dropped { .. } => false,
        RecordedEvent::Meta { .. }
        | RecordedEvent::Config { .. }
        | RecordedEvent::Sentinels { .. }
        | RecordedEvent::Lost { .. }
        | RecordedEvent::Exited { .. }
        | RecordedEvent::Lib { .. }
        | RecordedEvent::Error {}
        | RecordedEvent::Event {}
        | RecordedEvent::Node { .. }
        | RecordedEvent::Nodes { .. }
        | RecordedEvent::ClusterInfo { .. }
        | RecordedEvent::Slots { .. }
        | RecordedEvent::Shards { .. }
        | RecordedEvent::Start { .. }
        | RecordedEvent::Paired
        | RecordedEvent::Mark { .. }
        | RecordedEvent::Reached { .. }
        | RecordedEvent::NotReached { .. }
        | RecordedEvent::Signal { .. }
        | RecordedEvent::End { .. }
        | RecordedEvent::Connect { .. }
        | RecordedEvent::Tx { .. }
        | RecordedEvent::Rx { .. }
        | RecordedEvent::Close { .. }
        | RecordedEvent::Probe { .. }
        | RecordedEvent::Push { .. }
        | RecordedEvent::ClosedByServer { .. }
        | RecordedEvent::PxAccept { .. }
        | RecordedEvent::PxDelay { .. }
        | RecordedEvent::PxHold { .. }
        | RecordedEvent::PxRelease { .. }
        | RecordedEvent::PxCut { .. }
        | RecordedEvent::PxReject { .. }
        | RecordedEvent::PxRefuse
        | RecordedEvent::PxListen
        | RecordedEvent::PxClose { .. }
        | RecordedEvent::PxTargetError { .. } => true,
    }
}

/// Returns whether `data` is replicated writes: commands from a primary other than `PING` and
/// `REPLCONF GETACK`.
fn is_stream(dir: ProxyDirection, data: &str) -> bool {
    let has = |word: &str| data.to_ascii_uppercase().contains(word);
    dir == ProxyDirection::S2c && data.starts_with('*') && !has("PING") && !has("GETACK")
}

/// Returns the index of the first repetitive line of each kind in each interval.
pub(crate) fn first_of_repeated(recording: &[RecordingFileLine]) -> Vec<usize> {
    let intervals = StateChangeBoundaries::of(&super::state_change_times(recording));
    let mut first = BTreeMap::new();
    for (index, line) in recording.iter().enumerate() {
        if let Some(kind) = repetition_key(&line.event) {
            let key = (&line.who, kind, intervals.interval_at(line.t));
            first.entry(key).or_insert(index);
        }
    }
    first.into_values().collect()
}

/// Returns the key under which a line counts as a repetition, if it is of a repetitive kind.
fn repetition_key(event: &RecordedEvent) -> Option<String> {
    if let RecordedEvent::Fallback { err, frm, to } = event {
        Some(format!("{frm} {to} {err}"))
    } else if let RecordedEvent::InfoErr { err } = event {
        Some(err.clone())
    } else if let RecordedEvent::Redirect { node, to } = event {
        Some(format!("{node} {to}"))
    } else {
        None
    }
}

/// Returns whether a line reports a server state change or a script step.
pub(crate) fn is_change(line: &RecordingFileLine) -> bool {
    const STATE: [&str; 3] = ["role", "master_failover_state", "master_link_status"];
    const MILESTONES: [&str; 5] = [
        "Failover election won",
        "FAILOVER to",
        "Manual failover requested by",
        "PRIMARY MODE enabled",
        "Setting secondary replication ID",
    ];

    let event = &line.event;
    if let RecordedEvent::Info { d } = event {
        return STATE.iter().any(|field| d.contains_key(*field));
    }
    if let RecordedEvent::Log { line } = event {
        return MILESTONES.iter().any(|start| line.starts_with(start));
    }

    let is_operator_command = line.who == "admin" && matches!(event, RecordedEvent::Tx { .. });
    is_operator_command
        || matches!(
            event,
            RecordedEvent::Mark { .. }
                | RecordedEvent::Reached { .. }
                | RecordedEvent::Signal { .. }
                | RecordedEvent::PxDelay { .. }
                | RecordedEvent::PxHold { .. }
                | RecordedEvent::PxRelease { .. }
                | RecordedEvent::PxCut { .. }
                | RecordedEvent::PxRefuse
                | RecordedEvent::PxListen
        )
}

/// Returns the event's `ev` tag.
pub fn name(event: &RecordedEvent) -> String {
    let fields = serde_json::to_value(event).unwrap_or_default();
    fields["ev"].as_str().unwrap_or_default().to_owned()
}
