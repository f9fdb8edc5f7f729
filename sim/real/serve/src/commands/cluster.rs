//! Handlers of `CLUSTER` and related commands for real clients (cluster.c, cluster_legacy.c).

use std::collections::BTreeMap;

use rebound_sim::scenario::request::cluster_id;
use rebound_sim::valkey::{
    Addr, Base, ClusterHealth, ClusterInfo, Command, ErrorKind, HashSlot, NodeId, Reply,
    ReportedClusterNode,
};

use super::{CommandCall, HandlerResult, Node, native};
use crate::resp::RespFrame;

fn cluster_info(node: &Node) -> Result<ClusterInfo, ErrorKind> {
    node.cluster().ok_or(ErrorKind::ClusterDisabled)
}

pub(super) fn readonly(_: &mut CommandCall, node: &mut Node) -> HandlerResult {
    native(node, Command::ReadOnly)
}

pub(super) fn readwrite(_: &mut CommandCall, node: &mut Node) -> HandlerResult {
    native(node, Command::ReadWrite)
}

pub(super) fn asking(_: &mut CommandCall, node: &mut Node) -> HandlerResult {
    native(node, Command::Asking)
}

pub(super) fn myid(_: &mut CommandCall, node: &mut Node) -> HandlerResult {
    cluster_info(node)?;
    Ok(RespFrame::text(cluster_id(node.connection().0)))
}

pub(super) fn keyslot(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    cluster_info(node)?;
    Ok(RespFrame::number(HashSlot::of(&call.args[2]).0))
}

/// `CLUSTER SLOTS`: each range of slots, followed by its primary and then its replicas.
pub(super) fn slots(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let members = cluster_info(node)?.members;
    let Reply::Topology(topology) = node.call(Command::ClusterSlots) else {
        unreachable!("a node of a cluster has slots to tell");
    };

    // Several nodes may announce one name, so prefer the one with the wanted role.
    let describe_node = |endpoint: &Addr, is_replica: bool| {
        let candidates = members.iter().filter(|member| member.endpoint == *endpoint);
        let member = candidates.min_by_key(|member| member.replica_of.is_some() != is_replica)?;
        let port = RespFrame::number(call.announced().port(*endpoint));
        let mut fields = vec![
            RespFrame::text(call.announced().host(*endpoint)),
            port,
            RespFrame::text(cluster_id(member.node)),
        ];
        if call.server.version.redis.cluster_hostnames {
            // The networking metadata, which Valkey sends even if there are none.
            fields.push(RespFrame::Map(Vec::new()));
        }
        Some(RespFrame::Array(fields))
    };

    let ranges = node.topology(topology).iter().map(|range| {
        let ends = [range.first.0, range.last.0].map(RespFrame::number);
        let primary = describe_node(&range.primary, false);
        let replicas = range
            .replicas
            .iter()
            .filter_map(|endpoint| describe_node(endpoint, true));
        RespFrame::array(ends.into_iter().chain(primary).chain(replicas))
    });
    Ok(RespFrame::array(ranges))
}

/// `CLUSTER SHARDS`: the slots and the nodes of each shard, as this node knows them.
pub(super) fn shards(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let mut shards: BTreeMap<NodeId, Vec<ReportedClusterNode>> = BTreeMap::new();
    for member in cluster_info(node)?.members {
        shards.entry(member.shard).or_default().push(member);
    }

    let describe_node = |member: &ReportedClusterNode| {
        let health = match (member.failed, member.replica_of, member.offset) {
            (true, ..) => "fail",
            // As in Valkey, a replica at offset 0 counts as loading.
            (false, Some(_), 0) => "loading",
            (false, ..) => "online",
        };
        let role = member.replica_of.map_or("master", |_| "replica");
        RespFrame::Map(vec![
            ("id", RespFrame::text(cluster_id(member.node))),
            (
                "port",
                RespFrame::number(call.announced().port(member.endpoint)),
            ),
            (
                "ip",
                RespFrame::text(call.announced().socket(member.endpoint).ip()),
            ),
            (
                "endpoint",
                RespFrame::text(call.announced().host(member.endpoint)),
            ),
            ("role", RespFrame::text(role)),
            ("replication-offset", RespFrame::number(member.offset)),
            ("health", RespFrame::text(health)),
        ])
    };

    Ok(RespFrame::array(shards.iter().map(|(shard, members)| {
        let slots = members.iter().flat_map(|member| &member.slots);
        let ends = slots.flat_map(|slots| [slots.first.0, slots.last.0]);
        let mut fields = vec![
            ("slots", RespFrame::array(ends.map(RespFrame::number))),
            ("nodes", RespFrame::array(members.iter().map(describe_node))),
        ];
        if call.server.version.base >= Base::V9_1 {
            fields.push(("id", RespFrame::text(cluster_id(*shard))));
        }
        RespFrame::Map(fields)
    })))
}

/// `clusterGenNodeDescription`. The bus port and both ping times are always zero.
pub(super) fn nodes(call: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let cluster_info = cluster_info(node)?;
    let (myself, _) = node.connection();
    let mut text = String::new();
    for member in &cluster_info.members {
        let flags = [
            (member.node == myself).then_some("myself"),
            Some(member.replica_of.map_or("master", |_| "slave")),
            member.suspected.then_some("fail?"),
            member.failed.then_some("fail"),
        ];
        text += &format!(
            "{} {}@0 {} {} 0 0 {} {}connected",
            cluster_id(member.node),
            call.announced().socket(member.endpoint),
            flags.into_iter().flatten().collect::<Vec<_>>().join(","),
            member.replica_of.map_or("-".to_owned(), cluster_id),
            member.epoch,
            if member.connected { "" } else { "dis" },
        );

        for slots in &member.slots {
            if slots.first == slots.last {
                text += &format!(" {}", slots.first.0);
            } else {
                text += &format!(" {slots}");
            }
        }

        // Only the node's own line shows the slots that are migrating or importing.
        if member.node == myself {
            for (arrow, moving) in [
                ("->-", &cluster_info.migrating),
                ("-<-", &cluster_info.importing),
            ] {
                for (slot, other) in moving {
                    text += &format!(" [{}{arrow}{}]", slot.0, cluster_id(*other));
                }
            }
        }
        text.push('\n');
    }
    Ok(RespFrame::Verbatim(text))
}

/// `CLUSTER INFO`
pub(super) fn info(_: &mut CommandCall, node: &mut Node) -> HandlerResult {
    let cluster_info = cluster_info(node)?;
    let (myself, _) = node.connection();
    let members = || cluster_info.members.iter();
    let slots = |is_counted: fn(&ReportedClusterNode) -> bool| -> u64 {
        let owned = members()
            .filter(|member| is_counted(member))
            .flat_map(|member| &member.slots);
        owned.map(|slots| u64::from(slots.count())).sum()
    };
    let this_node = members().find(|member| member.node == myself);
    let owners = members().filter(|member| !member.slots.is_empty());

    let figures = [
        ("slots_assigned", slots(|_| true)),
        ("slots_ok", slots(|owner| !owner.suspected && !owner.failed)),
        ("slots_pfail", slots(|owner| owner.suspected)),
        ("slots_fail", slots(|owner| owner.failed)),
        ("known_nodes", members().count() as u64),
        ("size", owners.count() as u64),
        ("current_epoch", cluster_info.epoch),
        ("my_epoch", this_node.map_or(0, |member| member.epoch)),
    ];

    let is_ok = cluster_info.health == ClusterHealth::Ok;
    let mut text = format!("cluster_state:{}\r\n", if is_ok { "ok" } else { "fail" });
    text.extend(figures.map(|(name, figure)| format!("cluster_{name}:{figure}\r\n")));
    Ok(RespFrame::Verbatim(text))
}
