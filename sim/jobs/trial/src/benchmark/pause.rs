//! The time for which a primary holds writes during a hand-over.
//!
//! A client sees only the part of a pause that follows its next write to that shard, and misses a
//! short pause altogether. The servers' own events show all of it.

use std::collections::BTreeMap;
use std::sync::Arc;

use rebound_diagnosis::events::{Annotation, Event, Record};
use rebound_diagnosis::state::{DeploymentState, TrackedNodeState};
use rebound_engine::{Duration, Time};
use rebound_net::HostId;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{FailoverState, NodeId, Role};

/// The pauses of one run.
pub(super) struct WritePauseTimer {
    state: DeploymentState,
    paused_since: BTreeMap<NodeId, Time>,
    longest: Duration,
}

/// Returns whether a node holds writes for `FAILOVER`, `CLUSTER FAILOVER` or its shutdown.
fn is_paused(node: &TrackedNodeState) -> bool {
    let awaits_replica = node.manual_failover() || node.shuts_down;
    // `FAILOVER` demotes the primary before it ends the pause.
    let hands_over = node.failover != FailoverState::NoFailover;
    hands_over || (awaits_replica && node.is.role == Role::Primary)
}

impl WritePauseTimer {
    pub fn new(plan: &Arc<Plan>) -> WritePauseTimer {
        WritePauseTimer {
            state: DeploymentState::new(plan, plan.version),
            paused_since: BTreeMap::new(),
            longest: Duration::ZERO,
        }
    }

    pub fn record(&mut self, record: &Record) {
        let node = match record.event {
            Event::Node(node, _) => Some(node),
            Event::Fault { from, .. } => self.state.plan.node_at(from),
            Event::Net(_) | Event::Client(..) | Event::Sentinel { .. } => None,
        };
        if let Some(node) = node {
            self.state.observe(record);
            self.update(node, record.at);
        }
    }

    pub(crate) fn annotate(&mut self, at: Time, host: HostId, annotation: &Annotation) {
        if let Some(node) = self.state.plan.node_at(host) {
            self.state.annotate(at, host, annotation);
            self.update(node, at);
        }
    }

    fn update(&mut self, node: NodeId, now: Time) {
        if is_paused(self.state.node(node)) {
            self.paused_since.entry(node).or_insert(now);
        } else if let Some(since) = self.paused_since.remove(&node) {
            self.longest = self.longest.max(now.since(since));
        }
    }

    /// Returns the longest pause of a run that ended at `end`.
    pub fn longest(&self, end: Time) -> Duration {
        let open = self.paused_since.values().map(|since| end.since(*since));
        open.fold(self.longest, Duration::max)
    }
}
