//! A node's state as `INFO`, `CLUSTER INFO` and `CLUSTER NODES` report it.

use std::collections::BTreeMap;

use rebound_formats::cluster_nodes::ClusterNodesLine;
use rebound_formats::info;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{
    Addr, AddressBook, AdvertisedSlotsAndEpoch, HASH_SLOTS, HashSlot, NodeId, ReplicationStatus,
};

use crate::addresses;
use crate::hosted::cluster_ids::ClusterIds;
use crate::reply::Resp;

/// Returns the commands whose replies make up a [`NodeStatus`]. Redis 6.2 takes one section at a time.
pub(crate) fn status_queries(plan: &Plan) -> &'static [[&'static str; 2]] {
    const ALL: [[&str; 2]; 5] = [
        ["INFO", "replication"],
        ["INFO", "persistence"],
        ["INFO", "keyspace"],
        ["CLUSTER", "INFO"],
        ["CLUSTER", "NODES"],
    ];
    if plan.cluster.is_some() {
        &ALL
    } else {
        &ALL[..3]
    }
}

/// Returns the replication offset in a reply to `ROLE`. A replica without a link reports none.
pub(crate) fn role_offset(reply: &Resp) -> Option<u64> {
    match reply.items()? {
        [_, Resp::Int(offset), _] | [_, _, _, _, Resp::Int(offset)] => u64::try_from(*offset).ok(),
        _ => None,
    }
}

/// The replication state of a node, and its view of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct NodeStatus {
    pub(crate) replication: ReplicationStatus,
    pub(crate) primary: Option<Addr>,
    pub(crate) replid: String,
    pub(crate) offset: u64,
    /// `master_replid2` and the last offset that belongs to it.
    pub(crate) previous: Option<(String, u64)>,
    pub(crate) online_replicas: usize,
    pub(crate) loading: bool,
    pub(crate) has_aof: bool,
    pub(crate) keys: u64,
    pub(crate) cluster: Option<ClusterView>,
}

/// A node's view of its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ClusterView {
    pub(crate) ok: bool,
    /// True if every slot has an owner that has not failed.
    pub(crate) covered: bool,
    pub(crate) members: BTreeMap<NodeId, ClusterMember>,
}

/// A node as a line of `CLUSTER NODES` describes it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ClusterMember {
    pub(crate) possibly_failing: bool,
    pub(crate) failed: bool,
    pub(crate) primary: Option<NodeId>,
    pub(crate) epoch: u64,
    /// Inclusive ranges.
    pub(crate) slots: Vec<(u32, u32)>,
    /// True if the node is importing a slot. Only its own line shows that.
    pub(crate) is_importing: bool,
}

impl ClusterMember {
    fn parse(ids: &ClusterIds, line: &ClusterNodesLine<'_>) -> Option<(NodeId, ClusterMember)> {
        let ranges = line.slot_ranges().flatten();
        let member = ClusterMember {
            possibly_failing: line.has_flag("fail?"),
            failed: line.has_flag("fail"),
            primary: line.primary.and_then(|id| ids.node(id)),
            epoch: line.epoch()?,
            slots: ranges
                .map(|(first, last)| (first.into(), last.into()))
                .collect(),
            is_importing: line.is_importing(),
        };
        Some((ids.node(line.id)?, member))
    }

    pub(crate) fn slot_count(&self) -> u32 {
        self.slots
            .iter()
            .map(|(first, last)| last + 1 - first)
            .sum()
    }

    pub(crate) fn has_slot(&self, slot: HashSlot) -> bool {
        (self.slots.iter()).any(|(first, last)| (*first..=*last).contains(&u32::from(slot.0)))
    }

    /// Returns how many of its slots `earlier` did not have.
    pub(crate) fn slots_gained_since(&self, earlier: &ClusterMember) -> u32 {
        let pairs = (self.slots.iter())
            .flat_map(|range| earlier.slots.iter().map(move |other| (range, other)));
        let overlaps = pairs
            .map(|(range, other)| (range.1.min(other.1) + 1).saturating_sub(range.0.max(other.0)));
        self.slot_count().saturating_sub(overlaps.sum())
    }
}

impl NodeStatus {
    /// Parses the concatenated replies of node `me` to the [`status_queries`].
    pub(crate) fn parse(
        plan: &Plan,
        ids: &ClusterIds,
        me: NodeId,
        text: &str,
    ) -> Option<NodeStatus> {
        let fields = info::fields(text);
        let field = |name: &str| fields.get(name).copied();
        let number = |name: &str| field(name)?.parse::<u64>().ok();

        let mut lines: Vec<_> = text.lines().filter_map(ClusterNodesLine::parse).collect();
        // A node with a new ID can also be listed under its old ones, and the last line counts.
        lines.sort_by_key(|line| {
            (
                line.has_flag("myself"),
                line.slot_words().next().is_some(),
                line.id,
            )
        });
        let members: BTreeMap<NodeId, ClusterMember> = lines
            .iter()
            .filter_map(|line| ClusterMember::parse(ids, line))
            .collect();

        // A restarted cluster replica calls itself a primary in `INFO` until its first cron.
        let in_cluster = members.get(&me).and_then(|myself| myself.primary);
        let primary = field("master_host").and_then(|host| addresses::lookup(plan, host));
        let keys = field("db0").and_then(|counts| info::member(counts, "keys")?.parse().ok());
        let replicas = fields.iter().filter(|(name, _)| name.starts_with("slave"));
        let online = replicas.filter(|(_, list)| info::member(list, "state") == Some("online"));
        let previous = field("master_replid2").zip(number("second_repl_offset"));

        Some(NodeStatus {
            replication: info::replication_status(&fields, in_cluster.is_some())?,
            primary: primary.or(in_cluster.map(AddressBook::of)),
            replid: field("master_replid")?.to_owned(),
            offset: number("master_repl_offset")?,
            // `second_repl_offset` is one beyond the last offset of the previous history.
            previous: previous.map(|(replid, next)| (replid.to_owned(), next.saturating_sub(1))),
            online_replicas: online.count(),
            loading: number("loading") == Some(1),
            has_aof: number("aof_enabled") == Some(1),
            keys: keys.unwrap_or(0),
            cluster: field("cluster_state").map(|state| ClusterView {
                ok: state == "ok",
                covered: number("cluster_slots_fail") == Some(0)
                    && number("cluster_slots_assigned") == Some(HASH_SLOTS.into()),
                members,
            }),
        })
    }

    /// Returns the line of `CLUSTER NODES` about `node`.
    pub(crate) fn member(&self, node: NodeId) -> Option<&ClusterMember> {
        self.cluster.as_ref()?.members.get(&node)
    }

    /// Returns the slots and the epoch that node `me` claims, if it is in a cluster.
    pub(crate) fn claimed_slots(&self, me: NodeId) -> Option<AdvertisedSlotsAndEpoch> {
        let myself = self.member(me)?;
        Some(AdvertisedSlotsAndEpoch {
            slots: myself.slot_count() as u16,
            epoch: myself.epoch as u32,
        })
    }
}

#[cfg(test)]
mod tests {
    use rebound_sim::valkey::{LinkState, Role};

    use super::*;
    use rebound_sim::scenario::request::cluster_id;

    #[test]
    fn a_restarted_cluster_replica_is_no_primary() {
        let text = r#"{"name": "c", "cluster": {}, "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}]}"#;
        let plan = rebound_sim::scenario::parse(text, "c.json").unwrap();
        let [a, b] = [0, 1].map(|node| cluster_id(NodeId(node)));
        let replies = format!(
            "role:master\r\nmaster_replid:abc\r\nmaster_repl_offset:7\r\nsecond_repl_offset:-1\r\n\
             db0:keys=3,expires=0\r\ncluster_state:fail\r\n\
             {a} 192.0.2.1:6379@16379 master,fail? - 0 0 1 connected 0-9 20 [5->-{b}]\n\
             {b} 192.0.2.2:6379@16379 myself,slave {a} 0 0 1 connected\n"
        );
        let status =
            NodeStatus::parse(&plan, &ClusterIds::new(&plan), NodeId(1), &replies).unwrap();
        assert_eq!(
            (status.replication.role, status.replication.link),
            (Role::Replica, LinkState::Down)
        );
        assert_eq!(
            (status.primary, status.keys, status.previous),
            (Some(Addr(0)), 3, None)
        );
        let primary = &status.cluster.unwrap().members[&NodeId(0)];
        assert!(primary.possibly_failing && !primary.failed);
        let earlier = ClusterMember {
            slots: vec![(5, 15)],
            ..ClusterMember::default()
        };
        assert_eq!(
            (primary.slot_count(), primary.slots_gained_since(&earlier)),
            (11, 6)
        );
    }
}
