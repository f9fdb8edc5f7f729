//! Extracts a manual failover's events from the recorded logs and client commands of real servers.

use rebound_host::server_log::{ClusterLogEvent, NodeLogEvent, ReplicationLogEvent};
use rebound_sim::scenario::quoted;
use rebound_sim::valkey::{ClusterFailover, HashSlot};
use serde_json::Value;

use super::run::{
    CommandHopReply, CommandWithReplies, ManualFailoverHistory, ManualFailoverMilestone,
};
use crate::observe::statistics::Millis;
use crate::recording::error::RecordingError;
use crate::recording::{RecordedEvent, RecordedRedirect, RecordingFileLine, end_time, run_name};

/// Returns the marks without which a recording cannot be compared.
fn required_marks(how: ClusterFailover) -> &'static [&'static str] {
    match how {
        ClusterFailover::Agreed => &["a paused", "b won", "a demoted"],
        ClusterFailover::Force | ClusterFailover::Takeover => &["b won", "a demoted"],
    }
}

/// Returns whether the operator sends `CLUSTER FAILOVER` in the recording.
pub(crate) fn is_cluster(recording: &[RecordingFileLine]) -> bool {
    find_manual_failover(recording).is_some()
}

/// Returns the time, target and mode of the operator's `CLUSTER FAILOVER`.
fn find_manual_failover(
    recording: &[RecordingFileLine],
) -> Option<(Millis, &str, ClusterFailover)> {
    recording.iter().find_map(|line| {
        let RecordedEvent::Tx { node, cmd } = &line.event else {
            return None;
        };
        let how = match cmd.strip_prefix("CLUSTER FAILOVER")?.trim_start() {
            "" => ClusterFailover::Agreed,
            "FORCE" => ClusterFailover::Force,
            "TAKEOVER" => ClusterFailover::Takeover,
            _ => return None,
        };
        (line.who == "admin").then_some((line.t, node.as_str(), how))
    })
}

/// Reads a manual failover from a recording.
///
/// # Errors
/// Fails unless the recording has primaries A, C and D and a replica B of A that receives `CLUSTER
/// FAILOVER`, and its logs mention the failover.
pub fn read_manual_failover(
    recording: &[RecordingFileLine],
) -> Result<ManualFailoverHistory, RecordingError> {
    let Some((start, target, how)) = find_manual_failover(recording) else {
        let expected = "the operator's CLUSTER FAILOVER";
        return Err(RecordingError::whole("no such command", expected));
    };

    let ports = client_ports(recording);
    let mut nodes: Vec<&str> = ports.iter().map(|(node, _)| *node).collect();
    nodes.sort_unstable();
    if nodes != ["A", "B", "C", "D"] || target != "B" {
        let nodes = quoted(&nodes.join(", "));
        let target = quoted(target);
        let found = format!("nodes {nodes} and a failover to {target}");
        let expected = "primaries A, C and D, and B, a replica of A, that takes over";
        return Err(RecordingError::whole(found, expected));
    }

    let mut run = ManualFailoverHistory::new(run_name(recording), how, start);
    let end = end_time(recording).unwrap_or(Millis::INFINITY);
    for (index, line) in recording.iter().enumerate() {
        let at = line.t - start;
        if let RecordedEvent::Log { line: text } = &line.event
            && at > -CLOCK_SKEW
            && let Some(mark) = parse_milestone(at, &line.who, text)
        {
            run.marks.push(mark);
        }
        if let RecordedEvent::Rx { node, reply } = &line.event
            && line.who == "admin"
            && node == target
            && at >= 0.0
        {
            run.reply = reply.as_str().unwrap_or_default().to_owned();
        }
        if !is_cut_short(line, end) {
            let expected = "SET or GET of one key, at four nodes";
            add_command(&mut run, &ports, &line.event)
                .map_err(|found| RecordingError::at(index, found, expected))?;
        }
    }

    for what in required_marks(how) {
        if run.at(what).is_none() {
            let found = format!("no log line for `{what}`");
            let expected = "logs that mention the failover";
            return Err(RecordingError::whole(found, expected));
        }
    }
    Ok(run)
}

/// Time by which a log timestamp may precede the command that caused the line.
const CLOCK_SKEW: Millis = 10.0;

/// The recorder stops its clients at most this long before the end.
const STOPPING: Millis = 100.0;

/// Returns whether a command has no reply only because its client was stopped.
fn is_cut_short(line: &RecordingFileLine, end: Millis) -> bool {
    let RecordedEvent::Op { last, lat, .. } = &line.event else {
        return false;
    };
    last.is_null() && line.t > end - STOPPING && *lat < STOPPING
}

/// Returns each node with the port on which clients reach it.
fn client_ports(recording: &[RecordingFileLine]) -> Vec<(&str, u16)> {
    let started = recording.iter().filter_map(|line| {
        let RecordedEvent::Start { node, port, .. } = &line.event else {
            return None;
        };
        Some((node.as_str(), *port))
    });
    started.collect()
}

fn parse_milestone(at: Millis, who: &str, text: &str) -> Option<ManualFailoverMilestone> {
    let (what, number) = match NodeLogEvent::parse(text)? {
        NodeLogEvent::Cluster(event) => cluster_mark(event)?,
        NodeLogEvent::Replication(event) => replication_mark(event)?,
    };
    let what = format!("{} {what}", who.to_lowercase());
    Some(ManualFailoverMilestone { at, what, number })
}

/// Returns the name of an event's mark, and the number that is compared.
fn cluster_mark(event: ClusterLogEvent<'_>) -> Option<(&'static str, Option<u64>)> {
    use ClusterLogEvent as Logged;
    Some(match event {
        // `TAKEOVER` holds no election, so accepting it counts as the win.
        Logged::ManualFailoverAccepted {
            how: ClusterFailover::Takeover,
            ..
        }
        | Logged::ElectionWon => ("won", None),
        Logged::ManualFailoverAccepted {
            by_primary: false, ..
        } => ("accepted", None),
        Logged::ManualFailoverRequested(_) => ("paused", None),
        Logged::PausedOffsetReceived(offset) => ("told-offset", Some(offset)),
        Logged::CaughtUp => ("caught-up", None),
        Logged::ElectionPlanned { delay, .. } => ("planned", Some(delay.as_nanos() / 1_000_000)),
        Logged::ElectionStarted(epoch) => ("election", Some(epoch)),
        Logged::Voted(_, epoch) => ("voted", Some(epoch)),
        Logged::EpochSet { epoch, .. }
        | Logged::EpochTaken {
            epoch,
            after_collision: false,
        } => ("epoch", Some(epoch)),
        Logged::ManualFailoverAccepted {
            by_primary: true, ..
        }
        | Logged::EpochTaken {
            after_collision: true,
            ..
        }
        | Logged::StateChanged { .. }
        | Logged::PossiblyFailing(_)
        | Logged::Failed(_)
        | Logged::FailCleared(_)
        | Logged::ElectionMoved
        | Logged::ElectionReset(..)
        | Logged::CannotFailOver(_)
        | Logged::VoteRefused { .. }
        | Logged::ShardFailedOver
        | Logged::ManualFailoverTimedOut
        | Logged::MigrationFinished { .. }
        | Logged::Malformed => return None,
    })
}

fn replication_mark(event: ReplicationLogEvent<'_>) -> Option<(&'static str, Option<u64>)> {
    use ReplicationLogEvent as Logged;
    match event {
        Logged::ReplicationIdShifted(offset) => Some(("takes-over-from", offset)),
        Logged::Demoted => Some(("demoted", None)),
        Logged::PartialResyncRequested(offset) => Some(("asks-from", offset)),
        Logged::PartialResyncSucceeded => Some(("continued", None)),
        Logged::FailoverRequested(_)
        | Logged::FailoverBegins { .. }
        | Logged::FailoverAborted(_)
        | Logged::PrimaryModeEnabled
        | Logged::ReplicaOfEnabled
        | Logged::Connecting { .. }
        | Logged::FullResyncBegins
        | Logged::SnapshotDownloaded
        | Logged::FullResyncFinished
        | Logged::SyncRequested(_)
        | Logged::ResyncDecided(_)
        | Logged::SnapshotOffsetSent(_)
        | Logged::LaggingReplica
        | Logged::SnapshotRejected(_) => None,
    }
}

/// Adds the command of an `op` line. The error describes the part that is not supported.
fn add_command(
    run: &mut ManualFailoverHistory,
    ports: &[(&str, u16)],
    event: &RecordedEvent,
) -> Result<(), String> {
    let RecordedEvent::Op {
        cmd,
        t0,
        node,
        last,
        red,
        hops,
        lat,
        ..
    } = event
    else {
        return Ok(());
    };

    let mut words = cmd.split(' ');
    let command = match words.next() {
        Some("SET") => "SET",
        Some("GET") => "GET",
        Some(_) | None => return Err(format!("the command {cmd:?}")),
    };
    let slot = HashSlot::of(words.next().unwrap_or_default().as_bytes());

    // Each redirect is one step, and the final reply is the last.
    let mut steps = Vec::new();
    for RecordedRedirect(by, at, text) in hops {
        let (redirect, address) = text.rsplit_once(' ').unwrap_or((text, ""));
        let port = address
            .rsplit_once(':')
            .and_then(|(_, port)| port.parse().ok());
        let Some((to, _)) = ports.iter().find(|(_, node_port)| Some(*node_port) == port) else {
            return Err(format!("the redirect {text:?}"));
        };
        let redirect = redirect.trim_start_matches('-');
        // Leave out the slot number, which depends on the key.
        run.redirect = redirect.replace(&format!("MOVED {}", slot.0), "MOVED SLOT");
        steps.push(CommandHopReply {
            node: node_letter(by),
            answer: format!("moved {}", node_letter(to)),
            at: at - run.start,
        });
    }

    let sent = t0 - run.start;
    steps.push(CommandHopReply {
        node: node_letter(node),
        answer: describe_answer(command, last),
        at: sent + lat,
    });

    run.redirects[(*red).min(3) as usize] += 1;
    run.ops.push(CommandWithReplies {
        command,
        sent,
        steps,
    });
    Ok(())
}

fn node_letter(node: &str) -> char {
    node.chars().next().map_or('?', |c| c.to_ascii_lowercase())
}

fn describe_answer(command: &str, last: &Value) -> String {
    match last.as_str() {
        Some("+OK") if command == "SET" => "ok".to_owned(),
        Some(text) if text.starts_with('$') && command == "GET" => "value".to_owned(),
        Some(text) => text.trim_start_matches('-').to_owned(),
        None if last.is_null() => "nothing".to_owned(),
        None => last.to_string(),
    }
}
