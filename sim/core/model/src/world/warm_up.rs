//! Connects the replicas at the start of a run, and holds clients back until then.
//!
//! A scenario describes a deployment that has been running for a while, so the first handshakes
//! have neither delay nor loss. They still take some microseconds. Clients can tell only under
//! `min-replicas-to-write` (`NOREPLICAS`) and `replica-serve-stale-data no` (`MASTERDOWN`), so they
//! wait only under those settings. A `FAILOVER` waits too.

use rebound_engine::{Duration, Time};

use super::{ActiveRun, ScheduledEvent, Scheduler};
use crate::trace::Event;
use rebound_scenario::scenario::{Action, NodePlan, Plan};
use rebound_server::valkey::{CommandKind, LinkState, NodeId, Role, ServerEvent};

/// The longest wait. A replica that is misconfigured never connects.
const MAX_WAIT: Duration = Duration::secs(5);

/// The shortest interval at which a waiting client checks again.
const MIN_RETRY: Duration = Duration::micros(500);

/// The time for which the paths from replicas to their primaries have no delay or loss.
const INSTANT_HANDSHAKE: Duration = Duration::millis(2);

/// The time by which the first handshakes have ended, at the default cost of a command.
const HANDSHAKE_END: Time = Time(Duration::micros(250).0);

/// Returns the earliest time for a step. `FAILOVER` needs a replica that has connected.
pub(super) fn earliest_time_of(action: &Action) -> Time {
    let mut commands = action.commands().iter();
    if commands.any(|command| command.kind() == CommandKind::Failover) {
        HANDSHAKE_END
    } else {
        Time::ZERO
    }
}

impl ActiveRun<'_> {
    /// Lets modelled replicas connect at once. Real ones have connected before the run.
    pub(super) fn hurry_first_handshakes(&mut self, sched: &mut Scheduler) {
        let mut nodes = self.state.plan.nodes.iter();
        if self.state.real.is_none() && nodes.any(|node| node.replica_of.is_some()) {
            self.set_replication_paths_instant(true);
            sched.schedule(
                Time::ZERO + INSTANT_HANDSHAKE,
                ScheduledEvent::HandshakesOver.into(),
            );
        }
    }

    #[cold]
    pub(super) fn set_replication_paths_instant(&mut self, is_instant: bool) {
        let plan = &self.state.plan;
        let nodes = (0..).map(NodeId).zip(&plan.nodes);
        let paths = nodes
            .filter_map(|(id, node)| Some((plan.node_host(id), plan.node_host(node.replica_of?))));
        self.state.net.set_instant(paths, is_instant);
    }
}

pub(super) struct ClientStartBarrier {
    /// The replicas that have not connected yet.
    connecting_replicas: Vec<NodeId>,
    deadline: Time,
}

impl ClientStartBarrier {
    pub(super) fn new(plan: &Plan) -> ClientStartBarrier {
        let needs_links = |node: &NodePlan| {
            node.config.min_replicas_to_write > 0 || !node.config.replica_serve_stale_data
        };
        let is_needed = plan.nodes.iter().any(needs_links);
        let nodes = (0..).map(NodeId).zip(&plan.nodes);
        let connecting = nodes
            .filter(|(_, node)| is_needed && node.replica_of.is_some())
            .map(|(id, _)| id)
            .collect();
        ClientStartBarrier {
            connecting_replicas: connecting,
            deadline: Time(plan.limits.load_until.nanos() / 2).min(Time::ZERO + MAX_WAIT),
        }
    }

    pub(super) fn observe(&mut self, event: &Event) {
        if let Event::Fault { .. } = event {
            // From here on, errors may be the fault's doing, and clients must see them.
            self.connecting_replicas.clear();
        } else if let Event::Node(node, ServerEvent::Role { role, link, .. }) = *event
            && (link == LinkState::Up || role == Role::Primary)
        {
            self.connecting_replicas.retain(|replica| *replica != node);
        }
    }

    /// Returns when a client that is due at `now` should try again, or `None` if it may start.
    pub(super) fn retry_time(&self, now: Time) -> Option<Time> {
        // The interval grows with the time waited, which keeps the number of events small.
        let retry = now + MIN_RETRY.max(Duration(now.nanos() / 4));
        (!self.connecting_replicas.is_empty() && now < self.deadline)
            .then(|| retry.min(self.deadline))
    }
}
