//! `INFO`, `ROLE` and `TIME` (`genValkeyInfoString`, server.c; `roleCommand`, replication.c).
//! Fields that the model has no value for are omitted.

use rebound_sim::valkey::{AddressBook, Base, LinkState, NodeId, ReplId, ReplicationInfo};

use super::{CommandCall, HandlerResult, Node, long_id};
use crate::resp::{Arg, RespFrame};

/// A section's title and its lines.
pub(super) type InfoSection = (&'static str, Vec<String>);

impl CommandCall<'_> {
    /// Returns the version number of a release with the server's behaviour.
    pub(super) fn version(&self) -> String {
        self.server.version.release.number()
    }

    pub(super) fn server_mode(&self) -> &'static str {
        match (self.server.role, &self.config.plan.cluster) {
            (None, _) => "sentinel",
            (Some(_), Some(_)) => "cluster",
            (Some(_), None) => "standalone",
        }
    }

    pub(super) fn server_section(&self, run_id: &str, port: u16) -> InfoSection {
        let base = self.server.version.base;
        let version = self.version();
        let mut lines = if !self.server.version.release.is_valkey() {
            vec![format!("redis_version:{version}")]
        } else {
            vec![
                "redis_version:7.2.4".to_owned(),
                "server_name:valkey".to_owned(),
                format!("valkey_version:{version}"),
            ]
        };

        let prefix = if base < Base::V8_0_0Rc1 {
            "redis"
        } else {
            "server"
        };
        lines.extend([
            format!("{prefix}_mode:{}", self.server_mode()),
            "arch_bits:64".to_owned(),
            format!("run_id:{run_id}"),
            format!("tcp_port:{port}"),
        ]);
        ("Server", lines)
    }

    /// Formats the sections that the arguments of `INFO` select.
    pub(super) fn sections(&self, sections: &[InfoSection]) -> RespFrame {
        let asked = &self.args[1..];
        let wanted = sections.iter().filter(|(title, _)| {
            let names = [title, "all", "default", "everything"];
            let means = |arg: &Arg| names.iter().any(|name| arg.is_keyword(name));
            asked.is_empty() || asked.iter().any(means)
        });
        let texts = wanted.map(|(title, lines)| format!("# {title}\r\n{}\r\n", lines.join("\r\n")));
        RespFrame::Verbatim(texts.collect::<Vec<_>>().join("\r\n"))
    }
}

pub(super) fn info(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let replication_info = node.replication();
    let (id, _) = node.connection();
    let port = call.announced().port(AddressBook::of(id));
    let in_cluster = u8::from(call.config.plan.cluster.is_some());
    let clients = replication_info.clients;
    let loading = u8::from(replication_info.loading);

    Ok(call.sections(&[
        call.server_section(&run_id(id, replication_info.run_id), port),
        ("Clients", vec![format!("connected_clients:{clients}")]),
        ("Persistence", vec![format!("loading:{loading}")]),
        ("Replication", replication(call, node, &replication_info)),
        ("Cluster", vec![format!("cluster_enabled:{in_cluster}")]),
    ]))
}

/// Returns the `run_id` of a node's process.
pub(super) fn run_id(node: NodeId, process: u32) -> String {
    long_id(u64::from(process) << 16 | u64::from(node.0))
}

/// Returns the lines of `INFO replication`.
fn replication(call: &CommandCall, node: &Node, replication_info: &ReplicationInfo) -> Vec<String> {
    let server = node.server();
    let config = node.config();
    let link = replication_info.belief.link;

    let mut lines = Vec::new();
    if let Some(primary) = server.primary() {
        let is_up = link == LinkState::Up;
        let syncing = u8::from(link == LinkState::Sync);
        lines.extend([
            "role:slave".to_owned(),
            format!("master_host:{}", call.announced().host(primary)),
            format!("master_port:{}", call.announced().port(primary)),
            format!("master_link_status:{}", if is_up { "up" } else { "down" }),
            format!("master_sync_in_progress:{syncing}"),
            format!("slave_repl_offset:{}", server.offset()),
        ]);
        if !is_up {
            let seconds = replication_info.link_down_seconds;
            lines.push(format!("master_link_down_since_seconds:{seconds}"));
        }
        lines.push(format!("slave_priority:{}", config.replica_priority));
        let read_only = u8::from(config.replica_read_only);
        lines.push(format!("slave_read_only:{read_only}"));
    } else {
        lines.push("role:master".to_owned());
    }

    lines.push(format!(
        "connected_slaves:{}",
        replication_info.replicas.len()
    ));
    for (index, replica) in replication_info.replicas.iter().enumerate() {
        let host = call.announced().host(replica.address);
        let port = call.announced().port(replica.address);
        let state = if replica.online {
            "online"
        } else {
            "wait_bgsave"
        };
        lines.push(format!(
            "slave{index}:ip={host},port={port},state={state},offset={},lag={}",
            replica.offset, replica.lag
        ));
    }

    let (replid, replid2) = server.replids();
    let replid2 = replid2.map_or(0, ReplId::word);
    lines.extend([
        format!(
            "master_failover_state:{}",
            replication_info.belief.failover.name()
        ),
        format!("master_replid:{}", long_id(replid.word().into())),
        format!("master_replid2:{}", long_id(replid2.into())),
        format!("master_repl_offset:{}", server.offset()),
    ]);
    lines
}

/// `ROLE`: a primary lists its online replicas, and a replica describes its link to the primary.
pub(super) fn role(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let replication_info = node.replication();
    let offset = RespFrame::number(node.server().offset());

    let Some(primary) = node.server().primary() else {
        let online = replication_info
            .replicas
            .iter()
            .filter(|replica| replica.online);
        let replicas = online.map(|replica| {
            let host = RespFrame::text(call.announced().host(replica.address));
            let port = RespFrame::text(call.announced().port(replica.address));
            RespFrame::array([host, port, RespFrame::text(replica.offset)])
        });
        return Ok(RespFrame::array([
            RespFrame::text("master"),
            offset,
            RespFrame::array(replicas),
        ]));
    };

    let is_up = replication_info.belief.link == LinkState::Up;
    Ok(RespFrame::array([
        RespFrame::text("slave"),
        RespFrame::text(call.announced().host(primary)),
        RespFrame::number(call.announced().port(primary)),
        RespFrame::text(replication_info.link),
        if is_up {
            offset
        } else {
            RespFrame::Integer(-1)
        },
    ]))
}

pub(super) fn time(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let ms = call.unix_ms(node);
    Ok(RespFrame::array(
        [ms / 1_000, ms % 1_000 * 1_000].map(RespFrame::text),
    ))
}
