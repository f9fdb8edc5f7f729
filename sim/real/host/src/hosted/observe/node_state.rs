//! Derives a node's trace events from its successive [`NodeStatus`]es and from its log.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{
    Addr, ClusterEvent, ClusterHealth, DatasetOrigin, FailoverEnd, FailoverState, HashSlot,
    ManualFailoverOutcome, MigrationStep, NodeId, ProcessEvent, ReplId, ReplicationStatus, Resync,
    Role, ServerEvent, SlotRange,
};

use super::log::LogOnlyEvent;
use super::status::{ClusterMember, ClusterView, NodeStatus};
use crate::hosted::launch::RealServerInstance;
use crate::hosted::launch::log_wording::LogTopic;

/// The trace's names for things that several nodes share.
#[derive(Debug, Default)]
pub(crate) struct ReplIdAndShardMap {
    replids: BTreeMap<String, ReplId>,
    /// For each node, the primary with which its shard was formed.
    shards: Vec<NodeId>,
}

impl ReplIdAndShardMap {
    pub(super) fn new(plan: &Plan) -> ReplIdAndShardMap {
        ReplIdAndShardMap {
            replids: BTreeMap::new(),
            shards: plan
                .addresses
                .nodes()
                .map(|(node, _)| plan.root_of(node))
                .collect(),
        }
    }

    /// Returns the shard of `me` in its table `now`, if that shows one.
    fn shard_in(
        &self,
        plan: &Plan,
        me: NodeId,
        before: Option<&ClusterView>,
        now: &ClusterView,
    ) -> Option<NodeId> {
        // A replica belongs to the shard of its primary.
        if let Some(primary) = now.members.get(&me)?.primary {
            return Some(self.shards[usize::from(primary.0)]);
        }
        if !has_left_shard(me, before?, now) {
            return None;
        }

        // The name of a new shard must not be that of a shard which has had slots from the start.
        let nodes = plan.addresses.nodes().map(|(node, _)| node);
        let is_free = |node: &NodeId| plan.root_of(*node) != *node && !self.shards.contains(node);
        std::iter::once(me).chain(nodes).find(is_free)
    }

    /// Returns the number of a replication ID. A new one counts as made by `node`.
    pub(crate) fn intern_replid(&mut self, text: &str, node: NodeId) -> ReplId {
        if let Some(known) = self.replids.get(text) {
            return *known;
        }
        let made = self.replids.values().filter(|id| id.node() == node).count();
        let id = ReplId::new(node, made as u32);
        self.replids.insert(text.to_owned(), id);
        id
    }
}

/// The observed state of one server process.
#[derive(Debug, Default)]
pub(crate) struct NodeStateTracker {
    /// The last status outside of loading.
    status: Option<NodeStatus>,
    loading: bool,
    health: Option<ClusterHealth>,
    failover_target: Option<Addr>,
    failover_reason: Option<FailoverEnd>,
    /// The offset at which `FAILOVER` has paused writes, while it waits for a replica.
    pub(crate) paused_offset: Option<u64>,
    in_manual_failover: bool,
    syncing_replica: Option<NodeId>,
    /// The replicas in a dual-channel resync that have yet to send `PSYNC` on the main channel.
    dual_channel_replicas: BTreeSet<NodeId>,
    /// The number of replicas that the node has found to be behind while it shuts down.
    pub(crate) lagging_replicas: u32,
    has_reworded_resyncs: bool,
    has_reworded_migrations: bool,
}

impl NodeStateTracker {
    pub(super) fn new(server: &RealServerInstance) -> NodeStateTracker {
        NodeStateTracker {
            has_reworded_resyncs: server.binary.has_reworded(LogTopic::Resyncs),
            has_reworded_migrations: server.binary.has_reworded(LogTopic::Migrations),
            ..NodeStateTracker::default()
        }
    }

    pub(super) fn status(&self) -> Option<&NodeStatus> {
        self.status.as_ref()
    }

    /// Forgets the observed state, and returns the last status.
    pub(super) fn reset(&mut self) -> Option<NodeStatus> {
        let old = std::mem::take(self);
        self.has_reworded_resyncs = old.has_reworded_resyncs;
        self.has_reworded_migrations = old.has_reworded_migrations;
        old.status
    }

    pub(super) fn replication_status(&self) -> ReplicationStatus {
        self.status
            .as_ref()
            .map(|status| status.replication)
            .unwrap_or_default()
    }

    pub(super) fn is_primary(&self) -> bool {
        self.status.is_some() && self.replication_status().role == Role::Primary
    }

    pub(crate) fn on_cluster_event(&mut self, event: ClusterEvent) {
        if let ClusterEvent::ManualFailoverStarted { .. }
        | ClusterEvent::ManualFailoverEnded { .. } = event
        {
            self.in_manual_failover = matches!(event, ClusterEvent::ManualFailoverStarted { .. });
        }
    }

    /// Handles an event from the log, and returns its trace event if it has one by itself.
    pub(super) fn read_log_event(
        &mut self,
        plan: &Plan,
        logged: LogOnlyEvent,
    ) -> Option<ServerEvent> {
        match logged {
            LogOnlyEvent::Cluster(event) => {
                self.on_cluster_event(event);
                return Some(ServerEvent::Cluster(event));
            }
            // The node's links show all of its resyncs instead.
            LogOnlyEvent::Resync(_) if self.has_reworded_resyncs => {}
            LogOnlyEvent::Resync(how) => {
                let replica = self.syncing_replica.take()?;
                // The main channel is logged as a partial resync, but belongs to the full one.
                if self.dual_channel_replicas.remove(&replica) && how == Resync::Partial {
                    return None;
                }
                let peer = plan.node_host(replica);
                return Some(ServerEvent::Resync { peer, how });
            }
            LogOnlyEvent::SnapshotRejected(rdb_version) => {
                // A server without a status is starting, and has rejected its own file.
                let event = ServerEvent::Process(ProcessEvent::SnapshotRejected { rdb_version });
                return self.status.is_some().then_some(event);
            }
            LogOnlyEvent::FailoverRequested(target) => {
                self.failover_target = target;
                self.failover_reason = None;
            }
            LogOnlyEvent::FailoverReason(reason) => self.failover_reason = Some(reason),
            LogOnlyEvent::SyncRequested(replica) => self.syncing_replica = Some(replica),
            LogOnlyEvent::SnapshotOffsetSent(replica) => {
                self.dual_channel_replicas.insert(replica);
            }
            LogOnlyEvent::LaggingReplica => self.lagging_replicas += 1,
        }
        None
    }

    /// Handles a new status of node `me`, and returns the events that lead to it from the last.
    pub(super) fn update(
        &mut self,
        plan: &Plan,
        me: NodeId,
        now: NodeStatus,
        ids: &mut ReplIdAndShardMap,
    ) -> Vec<ServerEvent> {
        let mut events = Vec::new();
        let was_loading = std::mem::replace(&mut self.loading, now.loading);
        if now.loading {
            let config = &plan.nodes[usize::from(me.0)].config;
            let (from, takes) = match self.status {
                // A process without an earlier status is starting.
                None => (DatasetOrigin::Disk, config.dataset_load),
                Some(_) => (DatasetOrigin::Primary, config.snapshot_load),
            };
            if !was_loading {
                events.push(ServerEvent::Process(ProcessEvent::Loads { from, takes }));
            }
            return events;
        }

        let before = self.status.take();
        let mut health_after_demotion = None;
        let mut has_changed_shard = false;
        if let Some(view) = &now.cluster {
            if let Some(earlier) = before.as_ref().and_then(|status| status.cluster.as_ref()) {
                let changes = member_events(me, earlier, view, &now);
                events.extend(changes.into_iter().map(ServerEvent::Cluster));
                // The log would show the end of a migration, unless the binary has reworded it.
                if self.has_reworded_migrations
                    && let Some(export) = finished_export(me, earlier, view)
                {
                    events.push(export);
                }
            }

            if let Some(health) = self.health_event(view).map(ServerEvent::Cluster) {
                // `clusterUpdateState` runs after the demotion, in `clusterBeforeSleep` (8.0.1). In
                // the reverse order, the node would count as a serving primary for an instant.
                let was_primary = before
                    .as_ref()
                    .is_some_and(|status| status.primary.is_none());
                if was_primary && now.primary.is_some() {
                    health_after_demotion = Some(health);
                } else {
                    events.push(health);
                }
            }

            let earlier = before.as_ref().and_then(|status| status.cluster.as_ref());
            if let Some(formed_by) = ids.shard_in(plan, me, earlier, view)
                && std::mem::replace(&mut ids.shards[usize::from(me.0)], formed_by) != formed_by
            {
                has_changed_shard = true;
                events.push(ServerEvent::Cluster(ClusterEvent::ShardJoined {
                    formed_by,
                }));
            }
        }

        let old_state = before.as_ref().map(|status| status.replication.failover);
        let first_failover_event = events.len();
        self.add_failover_events(old_state.unwrap_or_default(), &now, &mut events);

        // The link or the role changes before a failover ends (`syncWithPrimary` and
        // `abortFailover`, 8.0.1, replication.c). A crash that the end triggers drops later events.
        let role_position = if now.replication.failover == FailoverState::NoFailover {
            first_failover_event
        } else {
            events.len()
        };
        let has_same_role = before.as_ref().is_some_and(|before| {
            before.replication.role == now.replication.role
                && before.replication.link == now.replication.link
                && before.primary == now.primary
                && before.replid == now.replid
        });
        if was_loading || has_changed_shard || !has_same_role {
            let role = ServerEvent::Role {
                role: now.replication.role,
                primary: now.primary,
                link: now.replication.link,
                replid: ids.intern_replid(&now.replid, me),
                offset: now.offset,
                claim: now.claimed_slots(me),
            };
            events.insert(role_position, role);
        }
        if let Some(health) = health_after_demotion {
            events.push(health);
        }

        // `resetManualFailover` logs nothing when the failover succeeds.
        if before.is_some_and(|status| status.primary != now.primary)
            && std::mem::take(&mut self.in_manual_failover)
        {
            let how = ManualFailoverOutcome::Over;
            events.push(ServerEvent::Cluster(ClusterEvent::ManualFailoverEnded {
                how,
            }));
        }

        self.status = Some(now);
        events
    }

    /// As in the model, the reason for a down state is the one with which it began. A server can
    /// stay down after that reason is gone, and does not report why.
    fn health_event(&mut self, view: &ClusterView) -> Option<ClusterEvent> {
        let state = match self.health {
            _ if view.ok => ClusterHealth::Ok,
            None => ClusterHealth::Starting,
            Some(ClusterHealth::Ok) if view.covered => ClusterHealth::InMinority,
            Some(ClusterHealth::Ok) => ClusterHealth::NotCovered,
            Some(down) => down,
        };
        let before = self.health.replace(state).unwrap_or_default();
        (before != state).then_some(ClusterEvent::State { state })
    }

    /// Adds the steps of `FAILOVER` that lead from the state `before` to that of `now`.
    fn add_failover_events(
        &mut self,
        before: FailoverState,
        now: &NodeStatus,
        events: &mut Vec<ServerEvent>,
    ) {
        let state = now.replication.failover;
        if state == before {
            return;
        }
        self.paused_offset = (state == FailoverState::WaitForSync).then_some(now.offset);

        // If the target has already caught up, both steps happen within one turn.
        if before == FailoverState::NoFailover && state == FailoverState::InProgress {
            events.push(ServerEvent::Failover {
                state: FailoverState::WaitForSync,
                target: self.failover_target,
                how: FailoverEnd::Underway,
            });
        }

        let default_reason = match state {
            FailoverState::NoFailover if now.primary.is_none() => FailoverEnd::Aborted,
            FailoverState::NoFailover => FailoverEnd::Success,
            FailoverState::WaitForSync => FailoverEnd::Underway,
            FailoverState::InProgress => {
                self.failover_target = now.primary;
                FailoverEnd::Underway
            }
        };
        events.push(ServerEvent::Failover {
            state,
            target: self.failover_target,
            how: self.failover_reason.take().unwrap_or(default_reason),
        });
    }
}

/// Returns whether the primary `me` has just left its shard. `CLUSTER RESET` forgets all slots and
/// nodes (`clusterReset`), and `CLUSTER REPLICATE NO ONE` promotes a replica without its primary's
/// slots (`clusterCommandSpecial`, 9.0).
fn has_left_shard(me: NodeId, before: &ClusterView, now: &ClusterView) -> bool {
    let has_slots = |view: &ClusterView, node| {
        let member = view.members.get(&node);
        member.is_some_and(|member| !member.slots.is_empty())
    };
    let primary = before.members.get(&me).and_then(|myself| myself.primary);

    let was_reset = now.members.len() == 1 && before.members.len() > 1;
    let has_left_primary = primary.is_some_and(|primary| has_slots(before, primary));
    !has_slots(now, me) && (was_reset || has_left_primary)
}

/// Returns the end of a slot migration if another primary has taken slots of `me`.
fn finished_export(me: NodeId, before: &ClusterView, now: &ClusterView) -> Option<ServerEvent> {
    let owned = &before.members.get(&me)?.slots;
    now.members.iter().find_map(|(&peer, member)| {
        if peer == me || before.members.get(&peer)?.primary.is_some() {
            return None;
        }
        let mut overlaps = owned.iter().flat_map(|range| {
            member
                .slots
                .iter()
                .map(|taken| (range.0.max(taken.0), range.1.min(taken.1)))
        });
        let (first, last) = overlaps.find(|(first, last)| first <= last)?;
        Some(ServerEvent::Cluster(ClusterEvent::SlotMigration {
            slots: SlotRange {
                first: HashSlot(first as u16),
                last: HashSlot(last as u16),
            },
            peer,
            step: MigrationStep::Succeeds,
        }))
    })
}

/// Returns the differences between two of `me`'s node tables.
fn member_events(
    me: NodeId,
    before: &ClusterView,
    now: &ClusterView,
    status: &NodeStatus,
) -> Vec<ClusterEvent> {
    let unknown = ClusterMember::default();
    let gone = before
        .members
        .keys()
        .filter(|peer| !now.members.contains_key(peer));
    let mut events: Vec<ClusterEvent> = gone
        .map(|&peer| ClusterEvent::NodeForgotten { peer })
        .collect();

    for (&peer, member) in &now.members {
        let earlier = before.members.get(&peer).unwrap_or_else(|| {
            events.push(ClusterEvent::NodeMet { peer });
            &unknown
        });

        if member.failed != earlier.failed || member.possibly_failing != earlier.possibly_failing {
            events.push(if member.failed {
                ClusterEvent::Failed { peer }
            } else if member.possibly_failing {
                ClusterEvent::PossiblyFailing { peer }
            } else {
                ClusterEvent::Reachable { peer }
            });
        }

        let count = member.slots_gained_since(earlier);
        if count > 0 {
            events.push(ClusterEvent::SlotsMoved {
                to: peer,
                epoch: member.epoch,
                count,
                claim: status.claimed_slots(me),
            });
        }
    }
    events
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosted::cluster_ids::ClusterIds;
    use crate::hosted::observe::log::node_event;

    #[test]
    fn a_dual_channel_resync_counts_once() {
        let text = r#"{"name": "d", "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}]}"#;
        let plan = rebound_sim::scenario::parse(text, "d.json").unwrap();
        let asks = "Replica 192.0.2.2:6379 asks for synchronization";
        let full = "Full resync requested by replica 192.0.2.2:6379";
        let offset = "Sending to replica 192.0.2.2:6379 RDB end offset 0 and client-id 6";
        let partial = "Partial resynchronization request from 192.0.2.2:6379 accepted.";
        let (mut tracker, ids) = (NodeStateTracker::default(), ClusterIds::new(&plan));
        let mut events = |lines: &[&str]| -> Vec<ServerEvent> {
            (lines.iter())
                .filter_map(|line| {
                    tracker.read_log_event(&plan, node_event(&plan, &ids, NodeId(0), line)?)
                })
                .collect()
        };
        let resync = |how| ServerEvent::Resync {
            peer: plan.node_host(NodeId(1)),
            how,
        };
        assert_eq!(
            events(&[asks, full, asks, offset, asks, partial]),
            [resync(Resync::NoHistory)]
        );
        assert_eq!(events(&[asks, partial]), [resync(Resync::Partial)]);
        // The replica starts over without having used the main channel.
        assert_eq!(
            events(&[asks, offset, asks, full]),
            [resync(Resync::NoHistory)]
        );
    }

    #[test]
    fn a_node_that_stays_down_with_all_slots_served_is_in_no_minority() {
        let mut tracker = NodeStateTracker::default();
        let mut event = |ok: bool, covered: bool| {
            tracker.health_event(&ClusterView {
                ok,
                covered,
                ..ClusterView::default()
            })
        };
        assert_eq!(event(true, true), None);
        let state = ClusterHealth::NotCovered;
        assert_eq!(event(false, false), Some(ClusterEvent::State { state }));
        assert_eq!(event(false, true), None);
    }

    /// Returns the kinds of the events of a node that changes its role as its cluster recovers.
    fn recovery_events(before: Role, after: Role) -> Vec<&'static str> {
        let text = r#"{"name": "c", "cluster": {}, "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}]}"#;
        let plan = rebound_sim::scenario::parse(text, "c.json").unwrap();
        let status = |role: Role, ok: bool| NodeStatus {
            replication: ReplicationStatus {
                role,
                ..ReplicationStatus::default()
            },
            primary: (role == Role::Replica).then_some(Addr(1)),
            cluster: Some(ClusterView {
                ok,
                ..ClusterView::default()
            }),
            ..NodeStatus::default()
        };
        let mut ids = ReplIdAndShardMap::new(&plan);
        let mut tracker = NodeStateTracker::default();
        tracker.update(&plan, NodeId(0), status(before, false), &mut ids);
        let events = tracker.update(&plan, NodeId(0), status(after, true), &mut ids);
        let kind = |event: &ServerEvent| {
            if matches!(event, ServerEvent::Role { .. }) {
                "role"
            } else if matches!(event, ServerEvent::Cluster(ClusterEvent::State { .. })) {
                "health"
            } else {
                "other"
            }
        };
        events.iter().map(kind).collect()
    }

    #[test]
    fn the_cluster_state_changes_after_a_demotion_and_before_a_promotion() {
        assert_eq!(
            recovery_events(Role::Primary, Role::Replica),
            ["role", "health"]
        );
        assert_eq!(
            recovery_events(Role::Replica, Role::Primary),
            ["health", "role"]
        );
    }
}
