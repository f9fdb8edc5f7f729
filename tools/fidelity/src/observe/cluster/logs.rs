//! Extracts a cluster's event history from the recorded logs and status polls of real servers.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::CompactSort;
use rebound_host::server_log::{ClusterLogEvent, NodeLogEvent, NodeMention, ReplicationLogEvent};
use rebound_sim::valkey::{CannotFailOver, HashSlot};

use super::history::{ClusterHistory, ClusterMilestoneKind, ShardWriteTimes};
use crate::observe::statistics::Millis;
use crate::recording::{
    ClusterNodesEntry, FailedCommandAttempt, RecordedEvent, RecordedRedirect, RecordingFileLine,
};

/// A log line that is about a milestone, and has a node ID, number or reason that is unknown.
struct UnparsedLine;

/// Returns the milestone that a log line stands for, given the node names by cluster node ID.
fn logged_milestone(
    text: &str,
    ids: &BTreeMap<&str, String>,
) -> Result<Option<ClusterMilestoneKind>, UnparsedLine> {
    use {ClusterLogEvent as Logged, ClusterMilestoneKind as Kind};
    let event = match NodeLogEvent::parse(text) {
        None => return Ok(None),
        Some(NodeLogEvent::Replication(event)) => return Ok(replication_milestone(event)),
        Some(NodeLogEvent::Cluster(event)) => event,
    };

    let name = |peer: NodeMention<'_>| peer.resolve(|id| ids.get(id).cloned()).ok_or(UnparsedLine);
    Ok(Some(match event {
        Logged::StateChanged { is_ok: true } => Kind::Up,
        Logged::StateChanged { is_ok: false } => Kind::Down,
        Logged::PossiblyFailing(peer) => Kind::Suspects(name(peer)?),
        Logged::Failed(peer) => Kind::Fails(name(peer)?),
        Logged::FailCleared(peer) => Kind::TakesBack(name(peer)?),
        Logged::ElectionPlanned {
            delay,
            rank,
            primary_rank,
            ..
        } => Kind::Plans {
            delay: (delay.as_nanos() / 1_000_000) as Millis,
            rank,
            primaries: primary_rank,
        },
        Logged::ElectionMoved => Kind::Moves,
        Logged::ElectionStarted(epoch) => Kind::Asks(epoch),
        Logged::ElectionReset(_, why) => Kind::GivesUp(why),
        Logged::CannotFailOver(CannotFailOver::Expired) => Kind::Expires,
        Logged::Voted(to, epoch) => Kind::Votes(name(to)?, epoch),
        Logged::VoteRefused { to, why, .. } => Kind::Refuses(name(to)?, why),
        Logged::EpochSet { epoch, .. } => Kind::Wins(epoch),
        Logged::EpochTaken { epoch, .. } => Kind::TakesEpoch(epoch),
        Logged::ManualFailoverAccepted { .. } => Kind::Accepts,
        Logged::ManualFailoverRequested(replica) => Kind::Pauses(name(replica)?),
        Logged::ManualFailoverTimedOut => Kind::TimesOut,
        Logged::Malformed => return Err(UnparsedLine),
        Logged::ElectionWon
        | Logged::CannotFailOver(_)
        | Logged::ShardFailedOver
        | Logged::PausedOffsetReceived(_)
        | Logged::CaughtUp
        | Logged::MigrationFinished { .. } => return Ok(None),
    }))
}

fn replication_milestone(event: ReplicationLogEvent<'_>) -> Option<ClusterMilestoneKind> {
    use ReplicationLogEvent as Logged;
    match event {
        Logged::ReplicationIdShifted(_) => Some(ClusterMilestoneKind::Promoted),
        Logged::Demoted => Some(ClusterMilestoneKind::Demoted),
        Logged::PartialResyncSucceeded => Some(ClusterMilestoneKind::GoesOn),
        Logged::FullResyncBegins => Some(ClusterMilestoneKind::StartsOver),
        Logged::FailoverRequested(_)
        | Logged::FailoverBegins { .. }
        | Logged::FailoverAborted(_)
        | Logged::PrimaryModeEnabled
        | Logged::ReplicaOfEnabled
        | Logged::Connecting { .. }
        | Logged::PartialResyncRequested(_)
        | Logged::SnapshotDownloaded
        | Logged::FullResyncFinished
        | Logged::SyncRequested(_)
        | Logged::ResyncDecided(_)
        | Logged::SnapshotOffsetSent(_)
        | Logged::LaggingReplica
        | Logged::SnapshotRejected(_) => None,
    }
}

/// The first and last slot of a range, and its initial owner.
type SlotRange = ((u16, u16), String);

/// Time by which a log timestamp may precede the action that caused the line.
const CLOCK_SKEW: Millis = 5.0;

impl ClusterHistory {
    /// Reads the history of a recording from `since` (milliseconds) on. `name_of` maps a recorded
    /// server name to the model's.
    ///
    /// Also returns the log lines that have a known prefix but could not be parsed.
    pub fn recorded(
        name: String,
        recording: &[RecordingFileLine],
        since: Millis,
        name_of: impl Fn(&str) -> String,
    ) -> (ClusterHistory, Vec<(Millis, String)>) {
        let mut history = ClusterHistory {
            name,
            ..ClusterHistory::default()
        };
        let (ids, slots) = history.read_topology(recording, &name_of);

        let mut unparsed = Vec::new();
        let mut served = ShardWriteTimes::new(&slots);
        history.end = Millis::INFINITY;
        let mut awaits_failover_reply = false;
        // The pairs of a node and a peer that it currently sees with slots.
        let mut known_owners: BTreeSet<(String, String)> = BTreeSet::new();
        for line in recording {
            let at = line.t - since;
            let node = name_of(&line.who);
            let mut record = |what| history.add_milestone(at, node.clone(), what);
            #[expect(clippy::wildcard_enum_match_arm, reason = "few variants matter")]
            match &line.event {
                RecordedEvent::Log { line: text } if at > -CLOCK_SKEW => {
                    match logged_milestone(text, &ids) {
                        Ok(Some(what)) => record(what),
                        Ok(None) => {}
                        Err(UnparsedLine) => {
                            unparsed.push((line.t, format!("{}: {text}", line.who)))
                        }
                    }
                }
                RecordedEvent::Nodes { d } => {
                    for (peer, ClusterNodesEntry(flags, _, _, _, peer_slots)) in d {
                        let peer = name_of(peer);
                        // `normalize` drops these where they repeat the peer's earlier state.
                        if at > 0.0 {
                            let is_suspected = flags
                                .split(',')
                                .any(|flag| matches!(flag, "fail" | "fail?"));
                            record(if is_suspected {
                                ClusterMilestoneKind::Suspects(peer.clone())
                            } else {
                                ClusterMilestoneKind::TakesBack(peer.clone())
                            });
                        }
                        let pair = (node.clone(), peer.clone());
                        if peer_slots.is_empty() {
                            known_owners.remove(&pair);
                        } else if known_owners.insert(pair) && at > 0.0 {
                            record(ClusterMilestoneKind::Learns(peer));
                        }
                    }
                }
                RecordedEvent::Op {
                    cmd, t0, last, lat, ..
                } if *t0 > since => {
                    history.add_replies(&line.event, &name_of);
                    if cmd.starts_with("SET ") && last.as_str() == Some("+OK") {
                        let key = cmd.split(' ').nth(1).unwrap_or_default();
                        served.add(HashSlot::of(key.as_bytes()).0, t0 + lat - since);
                    }
                }
                RecordedEvent::Tx { cmd, .. } if line.who == "admin" => {
                    awaits_failover_reply = cmd.starts_with("CLUSTER FAILOVER") && at >= 0.0;
                }
                RecordedEvent::Rx { node, reply }
                    if line.who == "admin" && awaits_failover_reply =>
                {
                    let reply = reply.as_str().unwrap_or_default().to_owned();
                    history.replies.push((name_of(node), reply));
                }
                RecordedEvent::End { loop_maxlag_ms } => {
                    history.late = *loop_maxlag_ms;
                    history.end = at;
                }
                _ => {}
            }
        }

        history.outages = served.longest_outages(&history.nodes);
        history.normalize();
        (history, unparsed)
    }

    /// Fills in the topology. Returns the node names by cluster node ID, and the slot ranges.
    fn read_topology<'a>(
        &mut self,
        recording: &'a [RecordingFileLine],
        name_of: &impl Fn(&str) -> String,
    ) -> (BTreeMap<&'a str, String>, Vec<SlotRange>) {
        let mut ids = BTreeMap::new();
        let mut slots = Vec::new();
        for line in recording {
            if let RecordedEvent::Node {
                node,
                id,
                primary,
                slots: own_slots,
            } = &line.event
            {
                ids.insert(id.as_str(), name_of(node));
                (self.nodes).insert(name_of(node), primary.as_deref().map(name_of));
                let ranges = own_slots.iter().flatten().copied().collect::<Vec<u16>>();
                let ranges = ranges.chunks_exact(2).map(|pair| (pair[0], pair[1]));
                slots.extend(ranges.map(|range| (range, name_of(node))));
            }
        }
        (ids, slots)
    }

    /// Adds every reply that a client's command received on its route.
    fn add_replies(&mut self, command: &RecordedEvent, name_of: &impl Fn(&str) -> String) {
        let RecordedEvent::Op {
            kind,
            cmd,
            node,
            last,
            hops,
            errs,
            nerr,
            ..
        } = command
        else {
            return;
        };

        let verb = command_label(kind, cmd);
        let redirects = hops
            .iter()
            .map(|RecordedRedirect(by, _, text)| (by, &**text));
        let failures = errs
            .iter()
            .map(|FailedCommandAttempt(by, _, text)| (by, &**text));
        let errors = failures.filter(|(_, text)| text.starts_with('-'));
        let last = last.as_str().map(|text| (node, text));
        let describe = |(by, text): (&String, &str)| (name_of(by), describe_reply(&verb, text));
        let replies = redirects.chain(errors).chain(last);
        self.words.extend(replies.map(describe));

        // A recording may omit failed attempts, and then the chain length is unknown.
        if errs.len() as u32 == *nerr {
            self.redirects = self.redirects.max(longest_chain(hops, errs));
        }
    }
}

/// Returns the command's name, followed by `after READONLY` if its client sent that.
fn command_label(kind: &str, command: &str) -> String {
    let verb = command.split(' ').next().unwrap_or_default();
    let readonly = kind.ends_with("+ro");
    format!("{verb}{}", if readonly { " after READONLY" } else { "" })
}

/// Describes a reply by its error code, without addresses or numbers.
fn describe_reply(verb: &str, text: &str) -> String {
    let error = text
        .strip_prefix('-')
        .and_then(|text| text.split(' ').next());
    format!("{verb}: {}", error.unwrap_or("served"))
}

/// Returns the longest chain of redirects without a failed attempt in between.
fn longest_chain(hops: &[RecordedRedirect], errs: &[FailedCommandAttempt]) -> u32 {
    let hops = hops.iter().map(|RecordedRedirect(_, at, _)| (*at, true));
    let mut steps: Vec<(f64, bool)> = hops
        .chain(
            errs.iter()
                .map(|FailedCommandAttempt(_, at, _)| (*at, false)),
        )
        .collect();
    steps.compact_sort_by(|a, b| a.0.total_cmp(&b.0));
    let rows = steps.split(|(_, redirect)| !redirect);
    rows.map(|row| row.len() as u32).max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_failure_flag_is_a_suspicion() {
        let is_suspected = |flags: &str| {
            let entry = format!(r#"["{flags}", "A", 1, "connected", ""]"#);
            let line = format!(r#"{{"t": 1, "who": "A", "ev": "nodes", "d": {{"B": {entry}}}}}"#);
            let recording = [serde_json::from_str(&line).unwrap()];

            let (history, _) =
                ClusterHistory::recorded(String::new(), &recording, 0.0, str::to_owned);
            let mut milestones = history.milestones.iter();
            milestones.any(|event| matches!(event.what, ClusterMilestoneKind::Suspects(_)))
        };

        assert!(is_suspected("slave,fail?"));
        assert!(is_suspected("slave,fail?,nofailover"));
        assert!(!is_suspected("slave,nofailover"));
    }
}
