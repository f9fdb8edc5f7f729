//! Real Sentinels: their configuration, startup, proxies and logs.

use std::cell::{Cell, RefCell};
use std::net::Ipv4Addr;
use std::path::Path;
use std::rc::Rc;
use std::time::{Duration, Instant};

use rebound_conform::ServerBinary;
use rebound_engine::Time;
use rebound_host::config_files::{monitor_settings, sentinel_id};
use rebound_host::reply::{Resp, field};
use rebound_sim::scenario::{MONITORED, Plan, Trigger};
use rebound_sim::sentinel::{InstanceId, SentinelEvent, SentinelId};
use rebound_sim::trace::Event;
use rebound_sim::valkey::NodeId;

use super::context::{LiveRunState, LiveSentinel, node_letter, sentinel_name};
use super::error::{LiveAttemptError, LiveError};
use super::net::admin_connection::LiveAdminConnection;
use super::net::listener::ProxyListener;
use super::process::ports::ServerPorts;
use super::process::server::LiveProcess;
use super::proxy::tcp::{self, ProxyConnectionParams};
use super::release::is_at_least;
use super::timeline::LiveTimelineExecutor;
use crate::observe::sentinels::SentinelLogNameMap;
use crate::recording::RecordedEvent;

/// The interval of log reads and of readiness polls.
const PERIOD: Duration = Duration::from_millis(5);

impl LiveSentinel {
    /// Creates a Sentinel's directory and configuration, without starting it.
    pub(super) fn new(
        binary: &ServerBinary,
        (plan, id): (&Plan, SentinelId),
        root: &Path,
        (nodes, sentinels): (&[ServerPorts], &[ServerPorts]),
    ) -> Result<LiveSentinel, LiveError> {
        let ports = sentinels[usize::from(id.0)];
        let lines = sentinel_config_lines(binary, (plan, id), nodes, sentinels);
        let server = LiveProcess::prepare_sentinel(binary, sentinel_name(id), root, ports, &lines)?;
        Ok(LiveSentinel {
            server: RefCell::new(server),
            ports,
            stopped: Cell::new(0),
        })
    }
}

/// Returns the lines of a Sentinel's configuration file.
fn sentinel_config_lines(
    binary: &ServerBinary,
    (plan, id): (&Plan, SentinelId),
    nodes: &[ServerPorts],
    sentinels: &[ServerPorts],
) -> Vec<String> {
    let Some(sentinel_plan) = &plan.sentinel else {
        return Vec::new();
    };

    let ports = sentinels[usize::from(id.0)];
    let from = ports.from.unwrap_or(Ipv4Addr::LOCALHOST);
    let mut lines = if is_at_least(binary, 7, 0) {
        vec![
            "bind 127.0.0.1".to_owned(),
            format!("bind-source-addr {from}"),
        ]
    } else {
        // Before 7.0, the first bound address is also the source address.
        vec![format!("bind {from} 127.0.0.1")]
    };
    lines.extend([
        format!("port {}", ports.own),
        "protected-mode no".to_owned(),
        format!("sentinel myid {}", sentinel_id(id)),
        "sentinel announce-ip 127.0.0.1".to_owned(),
        format!("sentinel announce-port {}", ports.proxy),
    ]);

    // A Sentinel reaches the other instances through their proxies.
    let endpoint_of = |process| match process {
        InstanceId::Node(node) => format!("127.0.0.1 {}", nodes[usize::from(node.0)].proxy),
        InstanceId::Sentinel(id) => format!("127.0.0.1 {}", sentinels[usize::from(id.0)].proxy),
    };
    let node_ids = (0..nodes.len() as u16).map(NodeId);
    let replicas = node_ids.filter(|node| *node != sentinel_plan.primary);
    lines.extend(monitor_settings(
        (sentinel_plan, MONITORED),
        id,
        replicas,
        None,
        endpoint_of,
    ));
    lines
}

/// Accepts connections from the other Sentinels until the run ends.
async fn serve(context: Rc<LiveRunState>, id: SentinelId, listener: ProxyListener) {
    let sentinel = context.sentinel(id);
    let link_from = |peer| {
        let from = context.connecting_sentinel(peer)?;
        let ends = (
            context.plan.sentinel_host(from),
            context.plan.sentinel_host(id),
        );
        Some(ProxyConnectionParams::unrecorded(ends, sentinel.ports.own))
    };
    let behind = ("a Sentinel", &sentinel.server);
    tcp::serve(&context, behind, listener, link_from).await;
}

/// Starts all Sentinels, and waits until they know the nodes and each other.
pub(super) async fn start_all(
    timeline: &Rc<LiveTimelineExecutor>,
    listeners: Vec<ProxyListener>,
    time_limit: Duration,
) -> Result<(), LiveAttemptError> {
    let context = &timeline.context;
    let ids = || (0..context.sentinels.len() as u8).map(SentinelId);
    for (id, listener) in ids().zip(listeners) {
        context.start(sentinel_name(id), &context.sentinel(id).server)?;
        tokio::task::spawn_local(serve(context.clone(), id, listener));
        tokio::task::spawn_local(follow_log(timeline.clone(), id));
    }

    let limit = Instant::now() + time_limit;
    for id in ids() {
        let sentinel = context.sentinel(id);
        while !is_ready(context, sentinel).await {
            let is_running = sentinel.server.borrow_mut().is_running();
            if !is_running || Instant::now() > limit {
                let log_tail = sentinel.server.borrow().log_tail();
                let why = format!(
                    "Sentinel {} has not discovered all instances after {} s; {log_tail}",
                    sentinel_name(id),
                    time_limit.as_secs()
                );
                return Err(LiveAttemptError::Unready(why));
            }
            tokio::time::sleep(PERIOD).await;
        }
    }
    Ok(())
}

/// Returns whether a Sentinel considers the primary healthy and has discovered every instance.
async fn is_ready(context: &LiveRunState, sentinel: &LiveSentinel) -> bool {
    let Ok(mut line) = LiveAdminConnection::open(sentinel.ports.own).await else {
        return false;
    };
    let reply = line.request(&format!("SENTINEL MASTER {MONITORED}")).await;
    let Ok(Resp::Array(fields)) = reply else {
        return false;
    };
    let is = |name, value: &str| field(&fields, name).as_deref() == Some(value);
    let replicas = context.nodes.len() - 1;
    let others = context.sentinels.len() - 1;
    if !is("flags", "master")
        || !is("num-slaves", &replicas.to_string())
        || !is("num-other-sentinels", &others.to_string())
    {
        return false;
    }
    let reply = line.request(&format!("SENTINEL SLAVES {MONITORED}")).await;
    let Ok(Resp::Array(replicas)) = reply else {
        return false;
    };
    // The link status is known only once the replica has answered `INFO`.
    replicas.iter().all(|replica| {
        let Resp::Array(fields) = replica else {
            return false;
        };
        field(fields, "master-link-status").as_deref() == Some("ok")
    })
}

/// Follows a Sentinel's log until the run ends.
async fn follow_log(timeline: Rc<LiveTimelineExecutor>, id: SentinelId) {
    let context = &timeline.context;
    let mut names = SentinelLogNameMap::default();
    for (node, live_node) in context.ids().zip(&context.nodes) {
        let name = node_letter(node).to_lowercase();
        names.ports.insert(live_node.ports.proxy, name);
    }
    for (index, sentinel) in context.sentinels.iter().enumerate() {
        let id = SentinelId(index as u8);
        names.ports.insert(sentinel.ports.proxy, sentinel_name(id));
        names.ids.insert(sentinel_id(id), sentinel_name(id));
    }
    loop {
        let lines = context.sentinel(id).server.borrow_mut().new_log_lines();
        for (ago, line) in lines {
            trace_event(&timeline, id, &names, ago, &line);
            context.record_line_ago(ago, sentinel_name(id), RecordedEvent::Log { line });
        }
        tokio::time::sleep(PERIOD).await;
    }
}

/// Traces the event in a line that a Sentinel logged `ago`, and fires its trigger. Events before
/// the start of the timeline are ignored.
fn trace_event(
    timeline: &LiveTimelineExecutor,
    id: SentinelId,
    names: &SentinelLogNameMap,
    ago: Duration,
    line: &str,
) {
    let context = &timeline.context;
    let Some(now) = context.scenario_time() else {
        return;
    };
    let Some((what, about)) = names.parse_event(line) else {
        return;
    };
    let Some(at) = now.0.checked_sub(ago.as_nanos() as u64) else {
        return;
    };

    let about = about.map_or(InstanceId::Sentinel(id), |name| instance_named(&name));
    if what == SentinelEvent::ElectedLeader {
        // A later step may target `sentinel/leader`.
        context.leader.set(Some(id));
    }

    let event = Event::Sentinel {
        by: id,
        what,
        about,
        epoch: 0,
    };
    context.record(Time(at), event);

    // A trigger may wait for this Sentinel, or for any.
    for sentinel in [Some(id), None] {
        timeline.trigger(Trigger::Says(sentinel, what));
    }
}

/// Parses a name from a recording, such as `a` or `s1`.
fn instance_named(name: &str) -> InstanceId {
    match name.strip_prefix('s').and_then(|n| n.parse::<u8>().ok()) {
        Some(number) => InstanceId::Sentinel(SentinelId(number.saturating_sub(1))),
        None => {
            let node_letter = name.bytes().next().unwrap_or(b'a');
            InstanceId::Node(NodeId(node_letter.saturating_sub(b'a').into()))
        }
    }
}
