//! Describes process events in English: loading, shutdown, output buffers and address changes.

use rebound_sim::scenario::DisplayNames;
use rebound_sim::valkey::{DatasetOrigin, ProcessEvent};

/// Returns the sentence that follows the node's name.
pub(super) fn describe_event(names: DisplayNames<'_>, what: ProcessEvent) -> String {
    match what {
        ProcessEvent::Loads { from, takes } => {
            let what = match from {
                DatasetOrigin::Disk => "its data from disk",
                DatasetOrigin::Primary => "its primary's snapshot",
            };
            format!("loads {what}, which takes {takes}; until then it answers -LOADING")
        }
        ProcessEvent::WaitsToShutDown { replicas } => format!(
            "starts to shut down: it pauses writes and waits for {}",
            match replicas {
                1 => "a lagging replica".to_owned(),
                _ => format!("{replicas} lagging replicas"),
            }
        ),
        ProcessEvent::Terminated { grace } => {
            format!("receives SIGTERM, and is killed unless it exits within {grace}")
        }
        ProcessEvent::Moves { to } => format!(
            "moves to {}; its old address leads nowhere",
            names.address(to)
        ),
        ProcessEvent::ChangesVersion { to } => {
            format!("restarts as version {to}")
        }
        ProcessEvent::ReachedBy { name } => format!(
            "is the new target of {}; open connections stay",
            names.address(name)
        ),
        ProcessEvent::OutputBufferFull { peer, hard } => format!(
            "disconnects {}, which has exceeded the {} client-output-buffer-limit",
            names.host(peer),
            if hard { "hard" } else { "soft" }
        ),
        ProcessEvent::SnapshotRejected { rdb_version } => {
            format!("cannot load its primary's snapshot, which has RDB version {rdb_version}")
        }
        ProcessEvent::LoadsFromSocket { serves_old_data } => format!(
            "loads its primary's snapshot from the socket; until then it {}",
            if serves_old_data {
                "serves its old data"
            } else {
                "answers -LOADING"
            }
        ),
        ProcessEvent::ShutsDown { lagging } => match lagging {
            0 => "shuts down; all replicas have caught up".to_owned(),
            1 => "shuts down; one replica still lags".to_owned(),
            _ => format!("shuts down; {lagging} replicas still lag"),
        },
    }
}
