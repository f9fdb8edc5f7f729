//! The `orphaned-replica` check: a replica does not replicate at the end of the run, although its
//! shard has a primary.

use rebound_engine::{Duration, Time};

use crate::check::event_kind::{EventKind, EventKinds};
use crate::check::primaries::NodeRoleOrDown;
use crate::check::{Check, CheckState, Findings, RawFinding, RunEnd};
use crate::trace::Event;
use rebound_scenario::results::{Cause, Owner};
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{Addr, LinkState, NodeId, ProcessEvent, ServerEvent};

/// The number of full resyncs that make a loop, if no fault or promotion lies between them.
const RESYNC_LOOP: usize = 3;

/// A replica's link to its primary.
#[derive(Copy, Clone, Debug)]
struct UpstreamLink {
    primary: Addr,
    /// The time at which the replica began to follow `primary`.
    since: Time,
    /// The time since which the link has not been up.
    down_since: Option<Time>,
    state: LinkState,
    /// The starts of the latest full resyncs, oldest first.
    resyncs: [Option<Time>; RESYNC_LOOP],
    /// The RDB version of the latest snapshot, if the replica could not load it.
    rejected_rdb_version: Option<u8>,
}

#[derive(Default)]
pub(super) struct OrphanedReplicaCheck {
    /// By node. Primaries and dead nodes have none.
    links: Vec<Option<UpstreamLink>>,
    /// The time at which the last fault began or ended.
    last_fault: Time,
    /// By node: the address to which it has last moved, and when.
    moves: Vec<Option<(Addr, Time)>>,
    /// By node: the last time at which it was granted a resync.
    last_grants: Vec<Option<Time>>,
}

impl Check for OrphanedReplicaCheck {
    const SUBSCRIPTIONS: EventKinds = EventKinds::of(&[EventKind::Nodes, EventKind::Resync]);

    fn new(plan: &Plan) -> OrphanedReplicaCheck {
        OrphanedReplicaCheck {
            links: vec![None; plan.nodes.len()],
            last_fault: Time::ZERO,
            moves: vec![None; plan.nodes.len()],
            last_grants: vec![None; plan.nodes.len()],
        }
    }

    fn observe(&mut self, now: Time, event: &Event, state: &CheckState, _findings: &mut Findings) {
        if let Event::Node(_, ServerEvent::Resync { peer, .. }) = *event
            && let Some(replica) = state.plan.node_at(peer)
        {
            self.last_grants[usize::from(replica.0)] = Some(now);
        }
        if let Event::Fault { .. } = event {
            self.last_fault = now;
        }
        if let Event::Node(node, ServerEvent::Process(ProcessEvent::Moves { to })) = *event {
            self.moves[usize::from(node.0)] = Some((to, now));
        }

        if let Some((node, NodeRoleOrDown::Gone)) = NodeRoleOrDown::from_event(event) {
            self.links[usize::from(node.0)] = None;
        } else if let Event::Node(node, ServerEvent::Role { primary, link, .. }) = *event {
            let slot = &mut self.links[usize::from(node.0)];
            // The link's history carries over only while the replica follows the same primary.
            let before = slot.filter(|before| Some(before.primary) == primary);
            let down_since = before.and_then(|before| before.down_since).unwrap_or(now);

            // The start times of the latest full resyncs, oldest first.
            let mut resyncs = before.map_or([None; RESYNC_LOOP], |before| before.resyncs);
            if link == LinkState::Sync && before.is_none_or(|before| before.state != link) {
                resyncs[0] = Some(now);
                resyncs.rotate_left(1);
            }

            let is_up = link == LinkState::Up;
            let rejected = before.and_then(|before| before.rejected_rdb_version);
            *slot = primary.map(|primary| UpstreamLink {
                primary,
                since: before.map_or(now, |before| before.since),
                down_since: if is_up { None } else { Some(down_since) },
                state: link,
                resyncs,
                rejected_rdb_version: if is_up { None } else { rejected },
            });
        } else if let Event::Node(node, ServerEvent::Process(event)) = *event
            && let ProcessEvent::SnapshotRejected { rdb_version } = event
            && let Some(link) = &mut self.links[usize::from(node.0)]
        {
            link.rejected_rdb_version = Some(rdb_version);
        }
    }

    fn end(&mut self, ending: &RunEnd<'_>, state: &CheckState, findings: &mut Findings) {
        // A run that stopped during the faults gave its replicas no chance to recover.
        if ending.at < ending.healed_at {
            return;
        }
        for (node, link) in (0..).map(NodeId).zip(&self.links) {
            if let Some(link) = link
                && let Some(found) = self.judge(node, *link, ending.at, state)
            {
                // Without Sentinel or a cluster, only the operator can repoint a replica.
                let is_manual = state.plan.sentinel.is_none() && state.plan.cluster.is_none();
                let owner = if is_manual && found.cause == Cause::DeadPrimary {
                    Owner::Scenario
                } else {
                    Owner::Servers
                };
                findings.add_owned(found.cause, owner, || state.with_deciding_fact(found));
            }
        }
    }
}

impl OrphanedReplicaCheck {
    /// Returns a finding if `replica` has for too long followed a dead node, or failed to sync.
    fn judge(
        &self,
        replica: NodeId,
        link: UpstreamLink,
        end: Time,
        state: &CheckState,
    ) -> Option<RawFinding> {
        let last_change = |node| Some(state.role_log.changes_of(node).next_back()?.at);
        // `no-primary` reports a shard without a primary.
        let primary = state.primaries.in_shard_of(replica).next()?;
        let primary_since = last_change(primary)?;
        let allowed = state.plan.checks.orphaned_replica.allowed_for;
        let names = state.plan.names().quoted();
        let name = names.quoted_node(replica);
        let followed = names.listener(link.primary);

        let upstream = state.node_at(link.primary, end);
        // A cluster replica follows a node, wherever it is. Any other follows an address.
        let moved = upstream.and_then(|node| self.moves[usize::from(node.0)]);
        let vacated = moved.filter(|(to, _)| *to != link.primary && state.plan.cluster.is_none());
        let dead_since = match upstream {
            _ if vacated.is_some() => vacated.map(|(_, at)| at),
            Some(node) if state.primaries.status_of(node) == NodeRoleOrDown::Gone => {
                last_change(node)
            }
            None if state.plan.dns_name_at(link.primary).is_none() => Some(link.since),
            Some(_) | None => None,
        };

        let (cause, since, why) = if let Some(dead_since) = dead_since {
            let since = dead_since.max(link.since).max(primary_since);
            if end.since(since) <= allowed {
                return None;
            }
            let outcome = if vacated.is_some() {
                "at an address that it has left"
            } else {
                "which is not running"
            };

            let why = format!(
                "{name} still follows {followed}, {outcome}. The primary was {} \
                 from {since} to the end of the run.",
                names.quoted_node(primary)
            );
            (Cause::DeadPrimary, since, why)
        } else {
            let since = link.down_since?;
            let stable_since = primary_since.max(self.last_fault);
            let full_resync = full_resync(&state.plan, replica, upstream.unwrap_or(primary));
            // Repeated resyncs, or a snapshot that cannot be loaded, need no time limit.
            // `resyncs[0]` is the start of the oldest of the last `RESYNC_LOOP` resyncs.
            let is_looping = link.resyncs[0].is_some_and(|first| first >= stable_since);
            // A real replica also reports a sync while the primary refuses its `SYNC`.
            let is_granted = self.last_grants[usize::from(replica.0)] >= link.resyncs[0];
            let reason = if let Some(version) = link.rejected_rdb_version {
                format!(" It cannot load snapshots of RDB version {version}.")
            } else if is_looping && is_granted {
                format!(
                    " It started at least {RESYNC_LOOP} full resyncs without a fault between them."
                )
            } else if is_looping || end.since(since.max(stable_since)) > allowed + full_resync {
                String::new()
            } else {
                return None;
            };

            let why = format!(
                "{name} never finished syncing with {followed}: its link was not up from {since} \
                 to the end of the run.{reason}"
            );
            (Cause::NeverSynced, since, why)
        };

        Some(
            RawFinding::of_nodes(cause, since, why)
                .about_node(replica)
                .during(since, end),
        )
    }
}

/// Returns how long a full resync takes when nothing goes wrong.
fn full_resync(plan: &Plan, replica: NodeId, primary: NodeId) -> Duration {
    let config = |node: NodeId| &plan.nodes[usize::from(node.0)].config;
    let primary = config(primary);
    primary.repl_diskless_sync_delay + primary.snapshot_save + config(replica).snapshot_load
}
