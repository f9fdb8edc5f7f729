//! Polling of each node's `INFO replication` and log.

use std::rc::Rc;
use std::time::Duration;

use rebound_engine::Time;
use rebound_sim::trace::Event;
use rebound_sim::valkey::{
    ClusterEvent, FailoverEnd, FailoverState, LinkState, NodeId, ReplId, ReplicationStatus, Role,
    ServerEvent,
};
use serde_json::{Map, Value};

use super::cluster_poll;
use super::context::{LiveContext, node_letter};
use super::net::admin_connection::DirectConnection;
use super::timeline::LiveTimeline;
use crate::answer::Resp;
use crate::recording::LineEvent;

const PERIOD: Duration = Duration::from_millis(5);
/// A slower reply is recorded as a failed poll.
const TIMEOUT: Duration = Duration::from_millis(500);

/// The fields of `INFO replication` that are recorded.
const FIELDS: [&str; 11] = [
    "role",
    "master_failover_state",
    "master_link_status",
    "master_sync_in_progress",
    "master_replid",
    "master_replid2",
    "connected_slaves",
    "slave0",
    "slave1",
    "master_host",
    "master_port",
];

/// Polls a node until the run ends.
pub async fn poll(timeline: Rc<LiveTimeline>, node: NodeId) {
    let context = timeline.context.clone();
    let mut conn: Option<DirectConnection> = None;
    let mut known = Map::new();
    let mut last: Option<ReplicationStatus> = None;
    let (mut asked_before, mut noted) = (Time::ZERO, Time::ZERO);
    loop {
        record_log(&context, node);
        if !context.node(node).server.borrow_mut().is_running() {
            (conn, last) = (None, None);
            tokio::time::sleep(PERIOD).await;
            continue;
        }
        if conn.is_none() {
            conn = DirectConnection::open(context.node(node).ports.own)
                .await
                .ok();
        }
        let Some(open) = &mut conn else {
            tokio::time::sleep(PERIOD).await;
            continue;
        };
        let asks = context.now();
        let reply = ask(&timeline, node, open).await;
        let text = match reply {
            Ok(Resp::Bulk(bytes)) => String::from_utf8_lossy(&bytes).into_owned(),
            Ok(_) => String::new(),
            Err(error) => {
                conn = None;
                let event = LineEvent::InfoErr {
                    err: error.to_string(),
                };
                context.record_line(node_letter(node), event);
                tokio::time::sleep(PERIOD).await;
                continue;
            }
        };
        if !context.node(node).server.borrow_mut().is_running() {
            // The server was killed after it replied, so the reply is stale.
            continue;
        }
        let fields = fields(&text);
        record_fields(&timeline, node, &mut known, &fields);
        if context.plan.cluster.is_some()
            && let Some(formed_by) = joined_shard(&context, node, &fields)
        {
            let event = Event::Node(
                node,
                ServerEvent::Cluster(ClusterEvent::ShardJoined { formed_by }),
            );
            context.record(asked_before.max(noted), event);
        }
        if let Some(now) = belief(&fields) {
            if last != Some(now) {
                // The change cannot precede the previous poll, change or `SIGCONT`.
                let resumed_at = context.node(node).resumed_at.get();
                let between = (asked_before.max(noted).max(resumed_at), context.now());
                trace_change(&context, node, between, last, now);
                (last, noted) = (Some(now), between.1);
            }
            timeline.failover(node, now.failover, asks);
            timeline.role(node, now.role, asks);
        }
        asked_before = asks;
        tokio::time::sleep(PERIOD).await;
    }
}

/// Records the new lines of a node's log, each at the time at which the server wrote it.
fn record_log(context: &LiveContext, node: NodeId) {
    let lines = context.node(node).server.borrow_mut().new_log_lines();
    for (ago, text) in lines {
        if context.plan.cluster.is_some()
            && let Some(what) = cluster_poll::parse_pause_line(&text)
        {
            let ago = cluster_poll::assumed_age(&what, ago).as_nanos() as u64;
            let at = Time(context.now().0.saturating_sub(ago));
            context.record(at, Event::Node(node, ServerEvent::Cluster(what)));
        }
        context.record_line_ago(ago, node_letter(node), LineEvent::Log { line: text });
    }
}

/// Sends `INFO replication` and waits without limit, because a stopped server replies when it
/// resumes.
async fn ask(
    timeline: &LiveTimeline,
    node: NodeId,
    conn: &mut DirectConnection,
) -> std::io::Result<Resp> {
    let mut answer = std::pin::pin!(conn.request("INFO replication"));
    loop {
        if let Ok(reply) = tokio::time::timeout(TIMEOUT, &mut answer).await {
            return reply;
        }
        let err = "no answer".to_owned();
        timeline
            .context
            .record_line(node_letter(node), LineEvent::InfoErr { err });
    }
}

fn fields(text: &str) -> Map<String, Value> {
    let pairs = text
        .lines()
        .filter_map(|line| line.trim_end().split_once(':'));
    pairs
        .map(|(name, value)| (name.to_owned(), Value::from(value)))
        .collect()
}

/// Records the fields that have changed.
fn record_fields(
    timeline: &LiveTimeline,
    node: NodeId,
    known: &mut Map<String, Value>,
    now: &Map<String, Value>,
) {
    let mut changed = Map::new();
    for name in FIELDS {
        let value = now.get(name).cloned().unwrap_or(Value::Null);
        let before = known.get(name).cloned().unwrap_or(Value::Null);
        // A replica's entry includes its offset and lag, which change all the time.
        let same = if name.starts_with("slave") {
            value.is_null() == before.is_null()
        } else {
            value == before
        };
        if !same {
            changed.insert(name.to_owned(), value.clone());
            known.insert(name.to_owned(), value);
        }
    }
    if !changed.is_empty() {
        timeline
            .context
            .record_line(node_letter(node), LineEvent::Info { d: changed });
    }
}

fn belief(fields: &Map<String, Value>) -> Option<ReplicationStatus> {
    let field = |name: &str| fields.get(name).and_then(Value::as_str);
    let role = match field("role")? {
        "master" => Role::Primary,
        _ => Role::Replica,
    };
    let link = match (
        role,
        field("master_link_status"),
        field("master_sync_in_progress"),
    ) {
        (Role::Primary, ..) => LinkState::None,
        (Role::Replica, Some("up"), _) => LinkState::Up,
        (Role::Replica, _, Some("1")) => LinkState::Sync,
        (Role::Replica, ..) => LinkState::Down,
    };
    let failover = match field("master_failover_state") {
        Some("waiting-for-sync") => FailoverState::WaitForSync,
        Some("failover-in-progress") => FailoverState::InProgress,
        _ => FailoverState::NoFailover,
    };
    Some(ReplicationStatus {
        role,
        failover,
        link,
    })
}

/// Returns the shard that a node has joined since the last poll, if any.
fn joined_shard(
    context: &LiveContext,
    node: NodeId,
    fields: &Map<String, Value>,
) -> Option<NodeId> {
    let port: u16 = fields.get("master_port")?.as_str()?.parse().ok()?;
    let primary = context.nodes.iter().find(|node| node.ports.proxy == port)?;
    let shard = primary.shard.get();
    (context.node(node).shard.replace(shard) != shard).then_some(shard)
}

/// Traces a state change that happened `between` two times. A demotion gets the earlier time and
/// everything else the later one, so that the trace never shows two primaries that did not coexist.
fn trace_change(
    context: &LiveContext,
    node: NodeId,
    between: (Time, Time),
    before: Option<ReplicationStatus>,
    now: ReplicationStatus,
) {
    context.node(node).belief.set(now);
    let (first, at) = between;
    let demoted =
        before.is_some_and(|before| before.role == Role::Primary) && now.role == Role::Replica;
    let role_at = if demoted { first } else { at };
    if before.is_none_or(|before| before.failover != now.failover) {
        let state = now.failover;
        let event = Event::Node(
            node,
            ServerEvent::Failover {
                state,
                target: None,
                how: FailoverEnd::Underway,
            },
        );
        if before.is_some() || state != FailoverState::NoFailover {
            context.record(role_at, event);
        }
    }
    if before.is_none_or(|before| (before.role, before.link) != (now.role, now.link)) {
        let event = Event::Node(
            node,
            ServerEvent::Role {
                role: now.role,
                primary: None,
                link: now.link,
                replid: ReplId::default(),
                offset: 0,
                claim: None,
            },
        );
        context.record(role_at, event);
    }
}
