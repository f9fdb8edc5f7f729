//! Counts the hand-overs of a run, and the requests that meet them.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::trace::FaultKind;
use rebound_net::HostId;
use rebound_scenario::results::HandOverCounts;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{FailoverState, NodeId, Role, ServerEvent};

/// A request meets a hand-over if it reaches the old primary in `failover-in-progress`, or the target
/// while that is still a replica. It counts once, however often it is redirected or resent.
pub(super) struct HandOverTracker {
    plan: Arc<Plan>,
    open: Vec<OpenHandOver>,
    /// By host: its latest request that was counted. This is the fast path of a bouncing request.
    latest: Vec<Option<u32>>,
    /// The requests to which the stated rule has applied.
    ruled: BTreeSet<(HostId, u32)>,
    counts: HandOverCounts,
}

struct OpenHandOver {
    old_primary: NodeId,
    target: Option<NodeId>,
    /// The requests so far, by the client's host and the command's number.
    requests: BTreeSet<(HostId, u32)>,
}

impl HandOverTracker {
    pub(super) fn new(plan: &Arc<Plan>) -> HandOverTracker {
        HandOverTracker {
            plan: Arc::clone(plan),
            open: Vec::new(),
            latest: Vec::new(),
            ruled: BTreeSet::new(),
            counts: HandOverCounts::default(),
        }
    }

    /// Returns the counts, if a hand-over has begun or the scenario states a rule.
    pub(super) fn counts(&self) -> Option<HandOverCounts> {
        if self.plan.stated_rule().is_some() {
            return Some(HandOverCounts {
                requests: self.ruled.len() as u64,
                ..self.counts
            });
        }
        (self.counts.total > 0).then_some(self.counts)
    }

    #[inline(always)]
    pub(super) fn observe_node(&mut self, node: NodeId, event: &ServerEvent) {
        if let ServerEvent::Gate {
            peer,
            number,
            belief,
            is_ruled,
            ..
        } = *event
        {
            if is_ruled && let Some(number) = number {
                self.ruled.insert((peer, number));
            }
            if !self.open.is_empty() && self.latest.get(peer.0 as usize) != Some(&number) {
                self.on_request(node, belief.role, peer, number);
            }
        } else if let ServerEvent::Failover { state, target, .. } = *event {
            let target = target.and_then(|target| self.plan.addresses.node(target));
            self.on_failover_state(node, state, target);
        }
    }

    /// Ends the hand-over of a node that dies.
    pub(super) fn observe_fault(&mut self, kind: FaultKind, host: HostId) {
        if matches!(kind, FaultKind::Crash | FaultKind::HostDown) {
            let node = self.plan.node_at(host);
            self.open.retain(|open| Some(open.old_primary) != node);
        }
    }

    #[cold]
    fn on_failover_state(&mut self, node: NodeId, state: FailoverState, target: Option<NodeId>) {
        self.open.retain(|open| open.old_primary != node);
        if state == FailoverState::InProgress {
            self.counts.total += 1;
            self.latest.clear();
            self.open.push(OpenHandOver {
                old_primary: node,
                target,
                requests: BTreeSet::new(),
            });
        }
    }

    #[cold]
    fn on_request(&mut self, node: NodeId, role: Role, peer: HostId, number: Option<u32>) {
        let is_met = |open: &&mut OpenHandOver| {
            open.old_primary == node || (open.target == Some(node) && role == Role::Replica)
        };
        let (Some(_), Some(number)) = (self.plan.client_at(peer), number) else {
            return;
        };
        let Some(open) = self.open.iter_mut().find(is_met) else {
            return;
        };

        let host = peer.0 as usize;
        self.latest.resize(self.latest.len().max(host + 1), None);
        self.latest[host] = Some(number);
        if open.requests.insert((peer, number)) {
            self.counts.requests += 1;
            self.counts.met += u64::from(open.requests.len() == 1);
        }
    }
}
