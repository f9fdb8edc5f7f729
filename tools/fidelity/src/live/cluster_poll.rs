//! Polling of each cluster node's `CLUSTER NODES` and `CLUSTER INFO`.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use rebound_formats::cluster_nodes::ClusterNodesLine;
use rebound_host::server_log::{ClusterLogEvent, NodeLogEvent, ReplicationLogEvent};
use rebound_sim::scenario::request::cluster_id;
use rebound_sim::trace::Event;
use rebound_sim::valkey::{
    ClusterEvent, ClusterHealth, ManualFailoverOutcome, NodeId, ServerEvent,
};
use serde_json::{Map, Value};

use super::context::{LiveRunState, node_letter};
use super::net::admin_connection::LiveAdminConnection;
use crate::recording::{ClusterNodesEntry, RecordedEvent};

const PERIOD: Duration = Duration::from_millis(20);

/// The fields of `CLUSTER INFO` that are recorded.
const FIELDS: [&str; 7] = [
    "cluster_state",
    "cluster_slots_ok",
    "cluster_slots_pfail",
    "cluster_slots_fail",
    "cluster_size",
    "cluster_current_epoch",
    "cluster_my_epoch",
];

/// Parses `CLUSTER NODES`, with the nodes' letters in place of their IDs.
pub(super) fn parse_cluster_nodes(
    context: &LiveRunState,
    text: &str,
) -> BTreeMap<String, ClusterNodesEntry> {
    let ids: BTreeMap<String, String> = context
        .ids()
        .map(|node| (cluster_id(node), node_letter(node)))
        .collect();
    read(text, &ids)
}

fn read(text: &str, ids: &BTreeMap<String, String>) -> BTreeMap<String, ClusterNodesEntry> {
    let lines = text.lines().filter_map(|line| {
        let line = ClusterNodesLine::parse(line)?;
        let named = |id: &str| ids.get(id).cloned().unwrap_or_else(|| id.to_owned());
        let flags = line.flags().filter(|flag| *flag != "myself");
        let view = ClusterNodesEntry(
            flags.collect::<Vec<_>>().join(","),
            named(line.primary.unwrap_or("-")),
            line.epoch()?,
            line.link.to_owned(),
            line.slot_words().collect::<Vec<_>>().join(" "),
        );
        Some((named(line.id), view))
    });
    lines.collect()
}

/// Parses the recorded fields of `CLUSTER INFO`.
pub(super) fn parse_cluster_info(text: &str) -> Map<String, Value> {
    let fields = rebound_formats::info::fields(text).into_iter();
    let known = fields.filter(|(name, _)| FIELDS.contains(name));
    Map::from_iter(known.map(|(name, value)| (name.to_owned(), value.into())))
}

fn cluster_health(info: &Map<String, Value>) -> ClusterHealth {
    let field = |name: &str| info.get(name).and_then(Value::as_str);
    match (field("cluster_state"), field("cluster_slots_ok")) {
        (Some("ok"), _) => ClusterHealth::Ok,
        (_, Some("16384")) => ClusterHealth::InMinority,
        _ => ClusterHealth::NotCovered,
    }
}

/// Parses a log line about the start or end of the write pause of a manual failover, which no poll
/// shows.
pub(super) fn parse_pause_line(text: &str) -> Option<ClusterEvent> {
    let event = NodeLogEvent::parse(text)?;
    if let NodeLogEvent::Cluster(ClusterLogEvent::ManualFailoverRequested(replica)) = event {
        let replica = replica.resolve(|id| {
            let number = u16::from_str_radix(id, 16).ok()?;
            number.checked_sub(1).map(NodeId)
        })?;
        return Some(ClusterEvent::ManualFailoverStarted { replica });
    }
    let how = if event == NodeLogEvent::Cluster(ClusterLogEvent::ManualFailoverTimedOut) {
        ManualFailoverOutcome::TimedOut
    } else if event == NodeLogEvent::Replication(ReplicationLogEvent::Demoted) {
        ManualFailoverOutcome::Over
    } else {
        return None;
    };
    Some(ClusterEvent::ManualFailoverEnded { how })
}

/// Returns the age to assume for a log line, whose timestamp is truncated to milliseconds. The
/// start of a pause gets its earliest possible time and the end its latest, so that the trace never
/// shows two primaries that did not coexist.
pub(super) fn assumed_age(what: &ClusterEvent, ago: Duration) -> Duration {
    let cut_off = if matches!(what, ClusterEvent::ManualFailoverEnded { .. }) {
        Duration::from_millis(1)
    } else {
        Duration::ZERO
    };
    ago.saturating_sub(cut_off)
}

#[derive(Default)]
struct LastClusterPoll {
    nodes: BTreeMap<String, ClusterNodesEntry>,
    info: Map<String, Value>,
}

/// Polls a node until the run ends.
pub(super) async fn poll(context: Rc<LiveRunState>, node: NodeId) {
    let mut conn: Option<LiveAdminConnection> = None;
    let mut last = LastClusterPoll::default();
    loop {
        tokio::time::sleep(PERIOD).await;
        if !context.is_running(node) {
            conn = None;
            continue;
        }
        if conn.is_none() {
            conn = context.connect(node).await.ok();
        }
        let Some(open) = &mut conn else {
            continue;
        };
        // A stopped process replies when it resumes, but a dead one fails here.
        let Ok(answers) = ask(open).await else {
            conn = None;
            continue;
        };
        if context.is_running(node) {
            record_changes(&context, node, &mut last, answers);
        }
    }
}

async fn ask(conn: &mut LiveAdminConnection) -> std::io::Result<[String; 2]> {
    let nodes = conn.request_text("CLUSTER NODES").await?;
    let info = conn.request_text("CLUSTER INFO").await?;
    Ok([nodes, info].map(Option::unwrap_or_default))
}

/// Records the changes since the last poll.
fn record_changes(
    context: &LiveRunState,
    node: NodeId,
    last: &mut LastClusterPoll,
    [nodes_text, info_text]: [String; 2],
) {
    let who = node_letter(node);
    let now = parse_cluster_nodes(context, &nodes_text);
    let mut changed = now.clone();
    changed.retain(|name, view| last.nodes.get(name) != Some(&*view));
    if !changed.is_empty() {
        context.record_line(&who, RecordedEvent::Nodes { d: changed });
        last.nodes = now;
    }

    let now = parse_cluster_info(&info_text);
    let mut changed = now.clone();
    changed.retain(|name, value| last.info.get(name) != Some(&*value));
    if !changed.is_empty() {
        context.record_line(&who, RecordedEvent::ClusterInfo { d: changed });
    }

    let state = cluster_health(&now);
    let was_up = context.node(node).cluster_health.get() == ClusterHealth::Ok;
    if (state == ClusterHealth::Ok) != was_up {
        trace_health(context, node, state);
    }
    last.info = now;
}

/// Traces a node's cluster state, which holds until a poll finds another.
pub(super) fn trace_health(context: &LiveRunState, node: NodeId, state: ClusterHealth) {
    context.node(node).cluster_health.set(state);
    let event = ServerEvent::Cluster(ClusterEvent::State { state });
    context.record(context.now(), Event::Node(node, event));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_are_known_by_their_letters() {
        let ids = [0, 1].map(|n| (cluster_id(NodeId(n)), node_letter(NodeId(n))));
        let ids = BTreeMap::from(ids);
        let (a, b) = (cluster_id(NodeId(0)), cluster_id(NodeId(1)));
        let text = format!(
            "{a} 127.0.0.1:1@2 myself,master - 0 0 1 connected 0-99 101 [7->-{b}]\n\
             {b} 127.0.0.1:3@4,,tls-port=0 slave,fail? {a} 0 5 1 disconnected\n"
        );
        let read = read(&text, &ids);
        let view = |flags: &str, primary: &str, link: &str, slots: &str| {
            let [flags, primary, link, slots] = [flags, primary, link, slots].map(str::to_owned);
            ClusterNodesEntry(flags, primary, 1, link, slots)
        };
        let slots = format!("0-99 101 [7->-{b}]");
        assert_eq!(read["A"], view("master", "-", "connected", &slots));
        assert_eq!(read["B"], view("slave,fail?", "A", "disconnected", ""));
    }

    #[test]
    fn the_log_names_the_replica_that_writes_are_paused_for() {
        let id = cluster_id(NodeId(16));
        let replica = NodeId(16);
        for end in [".", " ()."] {
            let text = format!("Manual failover requested by replica {id}{end}");
            let started = ClusterEvent::ManualFailoverStarted { replica };
            assert_eq!(parse_pause_line(&text), Some(started));
        }
        assert_eq!(parse_pause_line("Ready to accept connections"), None);
    }

    /// A poll may have come between a log timestamp and the end of its millisecond.
    #[test]
    fn a_pause_ends_at_the_latest_time_that_its_log_line_allows() {
        let ago = Duration::from_micros(4_700);
        let replica = NodeId(1);
        let started = ClusterEvent::ManualFailoverStarted { replica };
        assert_eq!(assumed_age(&started, ago), ago);
        let how = ManualFailoverOutcome::Over;
        let ended = ClusterEvent::ManualFailoverEnded { how };
        assert_eq!(assumed_age(&ended, ago), Duration::from_micros(3_700));
    }

    #[test]
    fn a_cluster_that_is_down_says_why() {
        let health = |state: &str, served: &str| {
            cluster_health(&parse_cluster_info(&format!(
                "cluster_enabled:1\r\ncluster_state:{state}\r\ncluster_slots_ok:{served}\r\n"
            )))
        };
        assert_eq!(health("ok", "16384"), ClusterHealth::Ok);
        assert_eq!(health("fail", "16384"), ClusterHealth::InMinority);
        assert_eq!(health("fail", "10923"), ClusterHealth::NotCovered);
    }
}
