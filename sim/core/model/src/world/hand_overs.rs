//! Counts the hand-overs of a run, and the requests that meet them.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::trace::{Event, FaultKind};
use rebound_client::ClientId;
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
    pub(super) counts: HandOverCounts,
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
            counts: HandOverCounts::default(),
        }
    }

    /// Takes a request that reaches `node`. Returns its client if it meets a hand-over for the first
    /// time.
    #[inline(always)]
    pub(super) fn on_request(
        &mut self,
        node: NodeId,
        role: Role,
        peer: HostId,
        number: Option<u32>,
    ) -> Option<ClientId> {
        if self.open.is_empty() || self.latest.get(peer.0 as usize) == Some(&number) {
            return None;
        }
        self.count_request(node, role, peer, number?)
    }

    /// Begins or ends a hand-over. That of a node ends when it dies.
    pub(super) fn observe(&mut self, event: &Event) {
        if let Event::Node(node, ServerEvent::Failover { state, target, .. }) = *event {
            let target = target.and_then(|target| self.plan.addresses.node(target));
            self.on_failover_state(node, state, target);
        } else if let Event::Fault { kind, from, .. } = *event
            && matches!(kind, FaultKind::Crash | FaultKind::HostDown)
        {
            let node = self.plan.node_at(from);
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
    fn count_request(
        &mut self,
        node: NodeId,
        role: Role,
        peer: HostId,
        number: u32,
    ) -> Option<ClientId> {
        let is_met = |open: &&mut OpenHandOver| {
            open.old_primary == node || (open.target == Some(node) && role == Role::Replica)
        };
        let client = self.plan.client_at(peer)?;
        let open = self.open.iter_mut().find(is_met)?;

        let host = peer.0 as usize;
        self.latest.resize(self.latest.len().max(host + 1), None);
        self.latest[host] = Some(number);
        if !open.requests.insert((peer, number)) {
            return None;
        }

        self.counts.requests += 1;
        self.counts.met += u64::from(open.requests.len() == 1);
        Some(client)
    }
}
