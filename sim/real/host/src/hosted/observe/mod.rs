//! Watches the servers from outside, through their logs and one loopback connection each.

pub(crate) mod annotations;
mod log;
mod node_state;
mod process;
pub(super) mod status;

use std::ops::{Index, IndexMut};
use std::sync::Arc;

use rebound_sim::real::Effect;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::{FailoverState, NodeId};

pub(super) use self::node_state::ReplIdAndShardMap;
pub(super) use self::process::{ObserverQuery, ProcessObserver};
use self::status::NodeStatus;
use super::cluster_ids::ClusterIds;
use super::launch::padding::{LOAD_STEP, LOAD_STEP_SETTING};
use super::launch::{RealServers, StartedProcess};
use crate::reply::Resp;

/// The observers of one run, by the index of their server.
pub(super) struct Observers {
    plan: Arc<Plan>,
    processes: Vec<ProcessObserver>,
    /// The trace's numbers for replication IDs.
    pub(super) ids: ReplIdAndShardMap,
}

impl Observers {
    pub(super) fn new(plan: &Arc<Plan>, servers: &RealServers) -> Observers {
        Observers {
            plan: Arc::clone(plan),
            processes: servers.iter().map(ProcessObserver::new).collect(),
            ids: ReplIdAndShardMap::new(plan),
        }
    }

    /// Returns whether any node runs `FAILOVER`.
    pub(super) fn is_any_failing_over(&self) -> bool {
        (self.processes.iter())
            .any(|process| process.replication_status().failover != FailoverState::NoFailover)
    }

    pub(super) fn process_started(
        &mut self,
        servers: &RealServers,
        index: usize,
        started: &StartedProcess,
    ) {
        self.forget_process(servers, index);
        if started.needs_load_step {
            let restore = ["CONFIG", "SET", LOAD_STEP_SETTING, &LOAD_STEP.to_string()];
            self[index].send(&restore, ObserverQuery::Ignored);
        }
    }

    pub(super) fn forget_process(&mut self, servers: &RealServers, index: usize) {
        self[index] = ProcessObserver::new(&servers[index]);
    }

    /// Numbers the replication IDs by their primaries, and forgets the others of the warm-up.
    pub(super) fn end_warm_up(&mut self) {
        self.ids = ReplIdAndShardMap::new(&self.plan);
        for ((node, _), process) in self.plan.addresses.nodes().zip(&self.processes) {
            if let Some(status) = process.status() {
                self.ids
                    .intern_replid(&status.replid, self.plan.root_of(node));
            }
        }
    }

    /// Records the state that a node has reached in the warm-up, whose events the world has not seen.
    pub(super) fn announce(&mut self, node: NodeId, effects: &mut Vec<Effect>) {
        let process = &mut self.processes[usize::from(node.0)];
        if let Some(status) = process.state.reset() {
            let events = process.update(&self.plan, node, status, &mut self.ids);
            effects.extend(events.map(Effect::Record));
        }
    }

    /// Handles a reply to [`ObserverQuery::Status`]. If it completes a status, records the events that
    /// lead to that status and returns it.
    pub(super) fn receive_status(
        &mut self,
        cluster_ids: &ClusterIds,
        node: NodeId,
        reply: &Resp,
        last: bool,
        effects: &mut Vec<Effect>,
    ) -> Option<NodeStatus> {
        let process = &mut self.processes[usize::from(node.0)];
        let status = process.add_status_part(&self.plan, cluster_ids, node, reply, last)?;
        let events = process.update(&self.plan, node, status.clone(), &mut self.ids);
        effects.extend(events.map(Effect::Record));
        Some(status)
    }
}

impl Index<usize> for Observers {
    type Output = ProcessObserver;

    fn index(&self, index: usize) -> &ProcessObserver {
        &self.processes[index]
    }
}

impl IndexMut<usize> for Observers {
    fn index_mut(&mut self, index: usize) -> &mut ProcessObserver {
        &mut self.processes[index]
    }
}
