//! Polling of each node's `INFO replication` and log.

use std::rc::Rc;
use std::time::Duration;

use rebound_engine::Time;
use rebound_formats::info;
use rebound_formats::info::InfoFields;
use rebound_sim::trace::Event;
use rebound_sim::valkey::{
    ClusterEvent, FailoverEnd, FailoverState, NodeId, ReplId, ReplicationStatus, Role, ServerEvent,
};
use serde_json::{Map, Value};

use super::cluster_poll;
use super::context::{LiveRunState, node_letter};
use super::net::admin_connection::LiveAdminConnection;
use super::timeline::LiveTimelineExecutor;
use crate::recording::RecordedEvent;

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
pub async fn poll(timeline: Rc<LiveTimelineExecutor>, node: NodeId) {
    let context = timeline.context.clone();
    let mut conn: Option<LiveAdminConnection> = None;
    let mut known = Map::new();
    let mut last: Option<ReplicationStatus> = None;
    let mut previous_poll_at = Time::ZERO;
    let mut last_recorded = Time::ZERO;

    loop {
        record_log(&context, node);
        if !context.is_running(node) {
            conn = None;
            last = None;
            tokio::time::sleep(PERIOD).await;
            continue;
        }

        if conn.is_none() {
            conn = context.connect(node).await.ok();
        }
        let Some(open) = &mut conn else {
            tokio::time::sleep(PERIOD).await;
            continue;
        };

        let polled_at = context.now();
        let reply = ask(&context, node, open).await;
        let text = match reply {
            Ok(text) => text.unwrap_or_default(),
            Err(error) => {
                conn = None;
                let err = error.to_string();
                context.record_line(node_letter(node), RecordedEvent::InfoErr { err });
                tokio::time::sleep(PERIOD).await;
                continue;
            }
        };
        if !context.is_running(node) {
            // The server was killed after it replied, so the reply is stale.
            continue;
        }

        let fields = info::fields(&text);
        record_fields(&context, node, &mut known, &fields);
        if context.plan.cluster.is_some()
            && let Some(formed_by) = joined_shard(&context, node, &fields)
        {
            let event = ServerEvent::Cluster(ClusterEvent::ShardJoined { formed_by });
            context.record(
                previous_poll_at.max(last_recorded),
                Event::Node(node, event),
            );
        }

        if let Some(status) = info::replication_status(&fields, false) {
            if last != Some(status) {
                // The change cannot precede the previous poll, change or `SIGCONT`.
                let resumed_at = context.node(node).resumed_at.get();
                let between = (
                    previous_poll_at.max(last_recorded).max(resumed_at),
                    context.now(),
                );
                trace_change(&context, node, between, last, status);
                last = Some(status);
                last_recorded = between.1;
            }
            // Fire the triggers that wait for this failover state or role.
            timeline.failover(node, status.failover, polled_at);
            timeline.role(node, status.role, polled_at);
        }

        previous_poll_at = polled_at;
        tokio::time::sleep(PERIOD).await;
    }
}

/// Records the new lines of a node's log, each at the time at which the server wrote it.
fn record_log(context: &LiveRunState, node: NodeId) {
    let lines = context.node(node).server.borrow_mut().new_log_lines();
    for (ago, text) in lines {
        if context.plan.cluster.is_some()
            && let Some(what) = cluster_poll::parse_pause_line(&text)
        {
            let ago = cluster_poll::assumed_age(&what, ago).as_nanos() as u64;
            let at = Time(context.now().0.saturating_sub(ago));
            context.record(at, Event::Node(node, ServerEvent::Cluster(what)));
        }
        context.record_line_ago(ago, node_letter(node), RecordedEvent::Log { line: text });
    }
}

/// Sends `INFO replication` and waits without limit, because a stopped server replies when it
/// resumes.
async fn ask(
    context: &LiveRunState,
    node: NodeId,
    conn: &mut LiveAdminConnection,
) -> std::io::Result<Option<String>> {
    let mut answer = std::pin::pin!(conn.request_text("INFO replication"));
    loop {
        if let Ok(reply) = tokio::time::timeout(TIMEOUT, &mut answer).await {
            return reply;
        }
        let err = "no answer".to_owned();
        context.record_line(node_letter(node), RecordedEvent::InfoErr { err });
    }
}

/// Records the fields that have changed.
fn record_fields(
    context: &LiveRunState,
    node: NodeId,
    known: &mut Map<String, Value>,
    now: &InfoFields<'_>,
) {
    let mut changed = Map::new();
    for name in FIELDS {
        let value = Value::from(now.get(name).copied());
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
        context.record_line(node_letter(node), RecordedEvent::Info { d: changed });
    }
}

/// Returns the shard that a node has joined since the last poll, if any.
fn joined_shard(context: &LiveRunState, node: NodeId, fields: &InfoFields<'_>) -> Option<NodeId> {
    let port: u16 = fields.get("master_port")?.parse().ok()?;
    let primary = context.nodes.iter().find(|node| node.ports.proxy == port)?;
    let shard = primary.shard.get();
    (context.node(node).shard.replace(shard) != shard).then_some(shard)
}

/// Traces a state change that happened `between` two times. A demotion gets the earlier time and
/// everything else the later one, so that the trace never shows two primaries that did not coexist.
fn trace_change(
    context: &LiveRunState,
    node: NodeId,
    between: (Time, Time),
    before: Option<ReplicationStatus>,
    now: ReplicationStatus,
) {
    context.node(node).status.set(now);
    let (earliest, latest) = between;
    let demoted =
        before.is_some_and(|before| before.role == Role::Primary) && now.role == Role::Replica;
    let role_at = if demoted { earliest } else { latest };

    if before.map_or(FailoverState::NoFailover, |before| before.failover) != now.failover {
        let event = ServerEvent::Failover {
            state: now.failover,
            target: None,
            how: FailoverEnd::Underway,
        };
        context.record(role_at, Event::Node(node, event));
    }

    if before.is_none_or(|before| before.role != now.role || before.link != now.link) {
        let event = ServerEvent::Role {
            role: now.role,
            primary: None,
            link: now.link,
            replid: ReplId::default(),
            offset: 0,
            claim: None,
        };
        context.record(role_at, Event::Node(node, event));
    }
}
