//! Selection of the server, proxy and script lines to keep.

use std::collections::BTreeMap;

use super::Stretches;
use crate::recording::{Event, Line, Way};

/// Prefixes of log lines about RDB files and server startup. The model's servers have neither files
/// nor modules.
const OF_NO_INTEREST: [&str; 14] = [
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
pub(crate) fn stays(line: &Line, before_the_script: bool) -> bool {
    match &line.event {
        Event::Info { d } => !d.is_empty(),
        // Later log lines name a Sentinel by this ID.
        Event::Log { line } if before_the_script => line.starts_with("Sentinel ID"),
        Event::Log { line } => !OF_NO_INTEREST.iter().any(|start| line.starts_with(start)),
        Event::Px { dir, data, .. } | Event::PxFwd { dir, data, .. } => !is_stream(*dir, data),
        Event::Op { .. }
        | Event::Redirect { .. }
        | Event::Fallback { .. }
        | Event::InfoErr { .. }
        | Event::Sentinel { .. }
        | Event::Slowlog {}
        | Event::Dropped { .. } => false,
        Event::Meta { .. }
        | Event::Config { .. }
        | Event::Sentinels { .. }
        | Event::Lost { .. }
        | Event::Exited { .. }
        | Event::Lib { .. }
        | Event::Error {}
        | Event::Event {}
        | Event::Node { .. }
        | Event::Nodes { .. }
        | Event::ClusterInfo { .. }
        | Event::Slots { .. }
        | Event::Shards { .. }
        | Event::Start { .. }
        | Event::Paired
        | Event::Mark { .. }
        | Event::Reached { .. }
        | Event::NotReached { .. }
        | Event::Signal { .. }
        | Event::End { .. }
        | Event::Connect { .. }
        | Event::Tx { .. }
        | Event::Rx { .. }
        | Event::Close { .. }
        | Event::Probe { .. }
        | Event::Push { .. }
        | Event::ClosedByServer { .. }
        | Event::PxAccept { .. }
        | Event::PxDelay { .. }
        | Event::PxHold { .. }
        | Event::PxRelease { .. }
        | Event::PxCut { .. }
        | Event::PxReject { .. }
        | Event::PxRefuse
        | Event::PxListen
        | Event::PxClose { .. }
        | Event::PxTargetError { .. } => true,
    }
}

/// Returns whether `data` is replicated writes: commands from a primary other than `PING` and
/// `REPLCONF GETACK`.
fn is_stream(dir: Way, data: &str) -> bool {
    let has = |word: &str| data.to_ascii_uppercase().contains(word);
    dir == Way::S2c && data.starts_with('*') && !has("PING") && !has("GETACK")
}

/// Returns the index of the first repetitive line of each kind in each interval.
pub(crate) fn first_of_repeated(recording: &[Line]) -> Vec<usize> {
    let stretches = Stretches::of(&super::changes(recording));
    let mut first = BTreeMap::new();
    for (index, line) in recording.iter().enumerate() {
        if let Some(kind) = repeated(&line.event) {
            let key = (&line.who, kind, stretches.at(line.t));
            first.entry(key).or_insert(index);
        }
    }
    first.into_values().collect()
}

/// Returns the key under which a line counts as a repetition, if it is of a repetitive kind.
fn repeated(event: &Event) -> Option<String> {
    if let Event::Fallback { err, frm, to } = event {
        Some(format!("{frm} {to} {err}"))
    } else if let Event::InfoErr { err } = event {
        Some(err.clone())
    } else if let Event::Redirect { node, to } = event {
        Some(format!("{node} {to}"))
    } else {
        None
    }
}

/// Returns whether a line reports a server state change or a script step.
pub(crate) fn is_change(line: &Line) -> bool {
    const STATE: [&str; 3] = ["role", "master_failover_state", "master_link_status"];
    const MILESTONES: [&str; 5] = [
        "Failover election won",
        "FAILOVER to",
        "Manual failover requested by",
        "PRIMARY MODE enabled",
        "Setting secondary replication ID",
    ];
    let event = &line.event;
    if let Event::Info { d } = event {
        return STATE.iter().any(|field| d.contains_key(*field));
    }
    if let Event::Log { line } = event {
        return MILESTONES.iter().any(|start| line.starts_with(start));
    }
    (line.who == "admin" && matches!(event, Event::Tx { .. }))
        || matches!(
            event,
            Event::Mark { .. }
                | Event::Reached { .. }
                | Event::Signal { .. }
                | Event::PxDelay { .. }
                | Event::PxHold { .. }
                | Event::PxRelease { .. }
                | Event::PxCut { .. }
                | Event::PxRefuse
                | Event::PxListen
        )
}

/// Returns the event's `ev` tag.
pub fn name(event: &Event) -> String {
    let fields = serde_json::to_value(event).unwrap_or_default();
    fields["ev"].as_str().unwrap_or_default().to_owned()
}
