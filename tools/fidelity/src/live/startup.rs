//! Waits, before a scenario starts, until all real servers respond and all replicas are in sync.

use std::rc::Rc;
use std::time::{Duration, Instant};

use rebound_formats::info;
use rebound_host::config_files::millis;
use rebound_host::reply::Resp;
use rebound_sim::scenario::request::cluster_id;
use rebound_sim::valkey::{NodeId, Persistence};

use super::cluster_poll;
use super::context::{LiveRunState, node_letter};
use super::error::LiveAttemptError;
use super::net::admin_connection::LiveAdminConnection;
use super::process::cluster_config;
use crate::recording::{ClusterNodesEntry, RecordedEvent};

/// Fails if a node's server has exited, with a special error if its port was taken.
fn ensure_running(context: &LiveRunState, node: NodeId) -> Result<(), LiveAttemptError> {
    let mut server = context.node(node).server.borrow_mut();
    if server.is_running() {
        return Ok(());
    }

    let log_tail = server.log_tail();
    let why = format!("server {} exited during startup; {log_tail}", server.name);
    Err(if log_tail.contains("Address already in use") {
        LiveAttemptError::PortTaken(why)
    } else {
        LiveAttemptError::Other(why)
    })
}

/// Waits until all servers respond and all replicas are in sync, then for `rest`.
pub(super) async fn wait_until_synced(
    context: &Rc<LiveRunState>,
    time_limit: Duration,
    rest: Duration,
) -> Result<(), LiveAttemptError> {
    let limit = Instant::now() + time_limit;
    let mut connections: Vec<Option<LiveAdminConnection>> = context.ids().map(|_| None).collect();
    let mut wanted = vec![None; connections.len()];
    let mut unready = String::new();

    while Instant::now() < limit {
        unready.clear();
        for node in context.ids() {
            ensure_running(context, node)?;

            let index = usize::from(node.0);
            let step = Duration::from_millis(200);
            let ready = ready(context, node, &mut connections[index], &mut wanted[index]);
            let ready = tokio::time::timeout(step, ready).await;
            if ready.is_err() {
                // Reconnect, so that a late reply is not taken for the next command's.
                connections[index] = None;
            }

            if !matches!(ready, Ok(Some(true))) {
                let name = &context.plan.nodes[index].name;
                let what = match ready {
                    Ok(Some(_)) if context.plan.cluster.is_some() => {
                        "is not synchronized, or does not see the whole cluster"
                    }
                    Ok(Some(_)) => "is not synchronized",
                    Ok(None) | Err(_) => "does not answer",
                };
                unready = format!("server {name} {what}");
            }
        }

        if unready.is_empty() {
            // Startup overrode the sync delay and a short node timeout, so restore the scenario's.
            apply_settings(context, connections, limit).await?;
            tokio::time::sleep(cluster_config::settling_time(&context.plan) + rest).await;
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }

    let tails = context.log_tails();
    let why = format!("{unready} within {} s; {tails}", time_limit.as_secs());
    Err(LiveAttemptError::Unready(why))
}

/// Returns whether a node's replication is in sync, or `None` if the node does not respond.
async fn ready(
    context: &LiveRunState,
    node: NodeId,
    conn: &mut Option<LiveAdminConnection>,
    wanted: &mut Option<u64>,
) -> Option<bool> {
    if conn.is_none() {
        *conn = context.connect(node).await.ok();
    }
    let info = conn
        .as_mut()?
        .request_text("INFO replication")
        .await
        .ok()??;

    let plan = &context.plan.nodes;
    let in_cluster = context.plan.cluster.is_some();
    if in_cluster && !sees_cluster(context, node, conn.as_mut()?).await? {
        return Some(false);
    }

    if plan[usize::from(node.0)].replica_of.is_some() {
        return Some(info_field(&info, "master_link_status") == Some("up"));
    }

    let replicas = plan.iter().filter(|other| other.replica_of == Some(node));
    let replicas = replicas.count();
    if replicas > 0 && info_field(&info, "master_repl_offset") == Some("0") {
        // The model's nodes start with a nonzero offset. With an empty stream, 9.1 would send a
        // PING of its own, possibly in the middle of the run.
        let write_command = if in_cluster {
            // In a cluster, `PUBLISH` uses the bus and not the replication stream.
            "FLUSHALL"
        } else {
            "PUBLISH rebound begins"
        };
        conn.as_mut()?.request(write_command).await.ok()?;
        return Some(false);
    }
    all_replicas_acknowledged(&info, replicas, wanted)
}

/// Returns whether a node considers the cluster healthy, is connected to every node that it should
/// know, and sees each in its planned role. Returns `None` if it does not respond.
async fn sees_cluster(
    context: &LiveRunState,
    node: NodeId,
    conn: &mut LiveAdminConnection,
) -> Option<bool> {
    let info = conn.request_text("CLUSTER INFO").await.ok()??;
    let nodes = conn.request_text("CLUSTER NODES").await.ok()??;
    let seen = cluster_poll::parse_cluster_nodes(context, &nodes);
    let cluster = context.plan.cluster.as_ref()?;

    let mut acquaintances = context
        .ids()
        .filter(|other| cluster.are_acquainted(node, *other));
    let as_planned = acquaintances.all(|other| {
        let root = context.plan.root_of(other);
        let (role, primary) = if root == other {
            ("master", "-".to_owned())
        } else {
            ("slave", node_letter(root))
        };
        let seen = seen.get(&node_letter(other));
        seen.is_some_and(|ClusterNodesEntry(flags, seen_primary, _, link, _)| {
            let mut flags = flags.split(',');
            // `nofailover` is the only other flag that a healthy node may have.
            let is_healthy = flags.next() == Some(role) && flags.all(|flag| flag == "nofailover");
            is_healthy && *seen_primary == primary && (link == "connected" || other == node)
        })
    });

    let is_up = cluster.is_alone(node) || info_field(&info, "cluster_state") == Some("ok");
    Some(as_planned && is_up)
}

fn info_field<'a>(reply: &'a str, name: &str) -> Option<&'a str> {
    info::fields(reply).remove(name)
}

/// Returns whether all replicas in a primary's `INFO` are online and have acknowledged `wanted`,
/// the primary's offset when they were first all online. The current offset is no use: it is never
/// acknowledged if each `PING` leaves just before the previous ACK arrives.
fn all_replicas_acknowledged(
    info: &str,
    replicas: usize,
    wanted: &mut Option<u64>,
) -> Option<bool> {
    let written = info_field(info, "master_repl_offset")?.parse().ok()?;
    let offsets: Option<Vec<u64>> = (0..replicas)
        .map(|number| {
            let replica = info_field(info, &format!("slave{number}"))?;
            let is_online = info::member(replica, "state") == Some("online");
            if !is_online {
                return None;
            }
            info::member(replica, "offset")?.parse().ok()
        })
        .collect();
    Some(offsets.is_some_and(|offsets| {
        let wanted = *wanted.get_or_insert(written);
        offsets.iter().all(|offset| *offset >= wanted)
    }))
}

/// Applies the settings that had to wait for the initial sync: the scenario's
/// `repl-diskless-sync-delay` and node timeout, and the snapshot that a restart will load.
async fn apply_settings(
    context: &Rc<LiveRunState>,
    lines: Vec<Option<LiveAdminConnection>>,
    limit: Instant,
) -> Result<(), LiveAttemptError> {
    for (node, conn) in context.plan.nodes.iter().zip(lines) {
        let Some(mut conn) = conn else {
            continue;
        };
        let delay = node.config.repl_diskless_sync_delay.as_nanos() / 1_000_000_000;
        let mut asked = vec![format!("CONFIG SET repl-diskless-sync-delay {delay}")];
        if context.plan.cluster.is_some() {
            asked.push(cluster_config::restore_timeout(&node.config));
        }
        if node.config.persistence == Persistence::LastSync {
            asked.push("SAVE".to_owned());
        }
        for text in asked {
            if let Err(found) = expect_ok(&mut conn, &text, limit).await {
                let why = format!(
                    "server {} answers {text} with {found}, expected OK",
                    node.name
                );
                return Err(LiveAttemptError::Other(why));
            }
        }
    }
    Ok(())
}

/// Sends a command and expects `OK`. Retries while the snapshot for a resync is being written,
/// because a server writes only one at a time.
async fn expect_ok(
    conn: &mut LiveAdminConnection,
    text: &str,
    limit: Instant,
) -> Result<(), String> {
    loop {
        match conn.request(text).await {
            Ok(Resp::Simple(ok)) if ok == "OK" => return Ok(()),
            Ok(Resp::Error(why))
                if why.contains("save already in progress") && Instant::now() < limit =>
            {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            Ok(reply) => return Err(reply.json().to_string()),
            Err(error) => return Err(error.to_string()),
        }
    }
}

/// Records the cluster's topology, if the plan has a cluster.
pub(crate) fn record_topology(context: &LiveRunState) {
    let plan = &context.plan;
    let Some(cluster) = &plan.cluster else { return };
    let longest = plan
        .nodes
        .iter()
        .map(|node| millis(node.config.cluster_node_timeout));
    let node_timeout = longest.max().unwrap_or(0) as u32;
    context.record_line("lab", RecordedEvent::Config { node_timeout });
    for node in context.ids() {
        // Discard the log so far: startup is not part of the run.
        context.node(node).server.borrow_mut().new_log_lines();
        let root = plan.root_of(node);
        let slots = &cluster.slots[usize::from(node.0)];
        let slots = slots.iter().flat_map(|(first, last)| [first.0, last.0]);
        let event = RecordedEvent::Node {
            node: node_letter(node),
            id: cluster_id(node),
            primary: (root != node).then(|| node_letter(root)),
            slots: (root == node).then(|| slots.collect()),
        };
        context.record_line("lab", event);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::net::relay::{read, write_all};
    use std::net::Ipv4Addr;
    use tokio::net::TcpListener;

    /// Runs `expect_ok` against a server that sends these replies in order.
    async fn answered(replies: &[&str]) -> Result<(), String> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await;
        let listener = listener.expect("a port");
        let port = listener.local_addr().expect("an address").port();
        let server = async {
            let (stream, _) = listener.accept().await.expect("a connection");
            for reply in replies {
                read(&stream, &mut [0; 512]).await.expect("a command");
                let reply = format!("{reply}\r\n");
                write_all(&stream, reply.as_bytes())
                    .await
                    .expect("a reader");
            }
        };
        let client = async {
            let mut conn = LiveAdminConnection::open(port).await.expect("a connection");
            let limit = Instant::now() + Duration::from_secs(60);
            expect_ok(&mut conn, "SAVE", limit).await
        };
        tokio::join!(server, client).1
    }

    #[tokio::test]
    async fn a_snapshot_that_is_being_written_is_waited_for() {
        let busy = "-ERR Background save already in progress";
        assert_eq!(answered(&[busy, busy, "+OK"]).await, Ok(()));
        let other = answered(&["-ERR unknown command"]).await;
        assert!(other.is_err_and(|found| found.contains("unknown command")));
    }

    /// Replicas count as in sync even if they always trail the primary by one `PING`.
    #[test]
    fn replicas_that_follow_are_synchronized() {
        let info = |state: &str, offset: u64, written: u64| {
            format!(
                "role:master\r\nconnected_slaves:1\r\n\
                 slave0:ip=127.0.0.1,port=7001,state={state},offset={offset},lag=0,type=replica\r\n\
                 master_repl_offset:{written}\r\n"
            )
        };
        let mut wanted = None;
        let mut ready = |info: &str| all_replicas_acknowledged(info, 1, &mut wanted);
        assert_eq!(
            ready("role:master\r\nmaster_repl_offset:0\r\n"),
            Some(false)
        );
        assert_eq!(ready(&info("wait_bgsave", 0, 0)), Some(false));
        assert_eq!(ready(&info("online", 0, 14)), Some(false));
        assert_eq!(ready(&info("online", 0, 28)), Some(false));
        assert_eq!(ready(&info("online", 14, 28)), Some(true));
    }
}
