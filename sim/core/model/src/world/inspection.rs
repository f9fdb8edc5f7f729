//! Collection of the nodes' final state for the checks ([`crate::inspection`]).

use rebound_engine::Time;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{
    Command, Dataset, LinkState, NodeId, PrimaryLinkId, Reply, StoredValue,
};

use super::nodes::NodeHost;
use super::real::RealServerDriver;
use super::server::ModelledServer;
use super::{ActiveRun, WorldState};
use crate::check::NodeAtEnd;
use crate::inspection::{KeyDifference, NodeSlotMapView, ReplicaDataDiff, WaitReply};

/// The arrival of a replication stream entry at a replica.
#[derive(Copy, Clone, Debug)]
pub(super) struct StreamArrival {
    link: PrimaryLinkId,
    /// The replication offset after the entry.
    end: u64,
    at: Time,
}

impl ModelledServer {
    /// Remembers a stream entry, unless an earlier one on the same link is still unapplied.
    #[inline]
    pub(super) fn record_stream_arrival(&mut self, link: PrimaryLinkId, end: u64, at: Time) {
        let applied = self.server.offset();
        let is_obsolete = |earlier: StreamArrival| earlier.link != link || earlier.end <= applied;
        if self.stream_arrival.is_none_or(is_obsolete) {
            self.stream_arrival = Some(StreamArrival { link, end, at });
        }
    }

    /// Returns the arrival time of an entry that the server has read and neither applied nor held
    /// back for a pause.
    fn unapplied_since(&self) -> Option<Time> {
        let arrival = self.stream_arrival?;
        let is_stalled = arrival.end > self.server.offset()
            && self.link(arrival.link).is_some()
            && !self.server.has_input()
            && !self.server.has_held_stream();
        is_stalled.then_some(arrival.at)
    }
}

impl ActiveRun<'_> {
    /// Remembers an acknowledged `SET`, and looks for it on all nodes when `WAIT` is answered.
    pub(super) fn inspect_operator_reply(
        &mut self,
        id: NodeId,
        command: Command,
        reply: Reply,
        now: Time,
    ) {
        if let (Command::Set(key, _), Reply::Ok) = (command, reply) {
            self.modelled_server(id).last_set = Some((key, now));
        } else if let (Command::Wait { .. }, Reply::Int(replicas @ 1..)) = (command, reply)
            && let Some((key, written_at)) = self.modelled_server(id).last_set
        {
            let state = &mut *self.state;
            let mut wait = WaitReply::new(now, replicas, state.plan.names().key(key), written_at);

            // Every `SET` of the operator stores this value.
            let written = StoredValue::Text(rebound_server::valkey::WriteId::NONE);
            let nodes = (0..).map(NodeId).zip(&state.nodes);
            for ((id, node), model) in nodes.zip(&state.modelled_servers) {
                if !node.life.alive || model.server.data().get(key) != written {
                    wait.lacking.push(id);
                }
            }

            state
                .recorder
                .checks
                .inspected_state_mut(id)
                .waits
                .push(wait);
        }
    }
}

impl WorldState {
    /// Hands the checks the state of each node at the end of a run.
    pub(super) fn inspect_nodes(&mut self) {
        let checks = &mut self.recorder.checks;
        // Real servers have been inspected already, so their results are only moved.
        if let Some(real) = &mut self.real {
            for (id, node) in (0..).map(NodeId).zip(&mut real.final_states) {
                let inspection = checks.inspected_state_mut(id);
                inspection.data = node.inspection.data.take();
                inspection.writes = std::mem::take(&mut node.inspection.writes);
                inspection.primary_with_other_id = node.inspection.primary_with_other_id;
                inspection.failed_commands = std::mem::take(&mut node.inspection.failed_commands);
                inspection.slots = node.inspection.slots.take();
                inspection.settled_writes = std::mem::take(&mut node.inspection.settled_writes);
                inspection.waits = std::mem::take(&mut node.inspection.waits);
            }
            return;
        }

        for (id, node) in (0..).map(NodeId).zip(&self.modelled_servers) {
            let settled = node.server.settled_writes();
            if !settled.is_empty() {
                checks
                    .inspected_state_mut(id)
                    .settled_writes
                    .clone_from(settled);
            }
        }

        let plan = &*self.plan;
        let alive = || living_servers(&self.nodes, &self.modelled_servers);
        for (id, node) in alive() {
            let inspection = checks.inspected_state_mut(id);
            if plan.checks.diverged_replica.enabled {
                inspection.data = compare_with_primary(plan, node, alive());
            }
            if plan.checks.inconsistent_slots.enabled && plan.cluster.is_some() {
                inspection.slots = Some(NodeSlotMapView {
                    known: (plan.buses())
                        .filter(|other| *other == id || node.server.knows_node(*other))
                        .collect(),
                    owners: node.server.slot_owners(),
                    ..NodeSlotMapView::default()
                });
            }
        }
    }
}

/// Returns the final data and role of each node, from its modelled server or from `real`.
pub(super) fn nodes_at_end<'a>(
    nodes: &[NodeHost],
    modelled: &'a [ModelledServer],
    real: Option<&'a RealServerDriver>,
) -> Vec<NodeAtEnd<'a>> {
    let modelled = modelled.iter().map(|ModelledServer { server, .. }| {
        (server.data(), server.dropped(), server.primary().is_none())
    });
    let real = real.into_iter().flat_map(|real| &real.final_states);
    let real = real.map(|node| (&node.data, &node.dropped[..], node.is_primary));
    let ends = modelled.chain(real).zip(nodes);
    let ends = ends.map(|((data, dropped, is_primary), node)| NodeAtEnd {
        data,
        dropped,
        is_primary,
        is_alive: node.life.alive,
    });
    ends.collect()
}

fn living_servers<'a>(
    nodes: &'a [NodeHost],
    servers: &'a [ModelledServer],
) -> impl Iterator<Item = (NodeId, &'a ModelledServer)> {
    let servers = (0..).map(NodeId).zip(servers);
    servers.filter(|(id, _)| nodes[usize::from(id.0)].life.alive)
}

/// Lists the keys in which a replica differs from its primary. Returns `None` if the two cannot be
/// compared: the link is down, no living primary matches, or the replica merely lags.
fn compare_with_primary<'a>(
    plan: &Plan,
    process: &ModelledServer,
    mut living: impl Iterator<Item = (NodeId, &'a ModelledServer)>,
) -> Option<ReplicaDataDiff> {
    let replica = &process.server;
    if replica.replication_status().link != LinkState::Up {
        return None;
    }
    // The replication ID also identifies a primary that is reached through a name or a chain.
    let (id, primary) = living.find(|(_, node)| {
        node.server.primary().is_none() && node.server.replids().0 == replica.replids().0
    })?;

    // A replica that is behind merely lags, unless it has read an entry and not applied it.
    let unapplied_since = if primary.server.offset() == replica.offset() {
        None
    } else {
        Some(process.unapplied_since()?)
    };

    let at_primary = primary.server.data();
    let at_replica = replica.data();
    let only_at_replica = at_replica
        .keys()
        .filter(|key| at_primary.get(*key) == StoredValue::Absent);
    let differences = at_primary
        .keys()
        .chain(only_at_replica)
        .filter(|key| stored_value(at_primary, *key) != stored_value(at_replica, *key))
        .map(|key| {
            KeyDifference::new(
                plan.names().key(key),
                [at_primary, at_replica].map(|data| describe(stored_value(data, key))),
            )
        });

    Some(ReplicaDataDiff {
        at: None,
        primary: id,
        offset: replica.offset(),
        differences: differences.collect(),
        unapplied_since,
    })
}

/// Returns a key's value. A list has its length in place of its index, which is local to a dataset.
fn stored_value(data: &Dataset, key: u32) -> StoredValue {
    let value = data.get(key);
    if matches!(value, StoredValue::List(_)) {
        StoredValue::List(data.list_len(key) as u32)
    } else {
        value
    }
}

fn describe(value: StoredValue) -> Option<String> {
    match value {
        StoredValue::Absent => None,
        StoredValue::Text(write) => Some(format!("\"{}\"", write.payload())),
        StoredValue::Number(number) => Some(format!("\"{number}\"")),
        StoredValue::List(length) => Some(format!("a list of length {length}")),
        StoredValue::Stream(length) => Some(format!("a stream of length {length}")),
    }
}
