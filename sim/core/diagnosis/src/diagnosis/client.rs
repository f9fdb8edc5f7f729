//! The reason why a client is not served although a node could serve it.

use crate::events::FaultKind;
use rebound_client::{CommandOutcome, Policy, RefreshPolicy, RefreshTrigger, WaitReason};
use rebound_engine::Duration;
use rebound_scenario::results::ReadOrWrite;
use rebound_server::sentinel::SentinelReply;
use rebound_server::valkey::{Addr, FailoverState, Gate, NodeId, Reply};

use super::attempts::{AttemptFailure, FailureCount};
use super::obstacle::Obstacle::{self, Delay, Stale, Unreachable};
use super::obstacle::{
    ClientActivity, HoldReason, LookupProblem, PathProblem, StaleTarget, Staleness, StayReason,
    WrongAdvice,
};
use super::view::{AvailableServers, ClientView, ContactOutcome};
use crate::state::recording::OpenCommand;
use crate::state::{ClientKnowledge, DeploymentState};

impl ClientView<'_> {
    /// Says why `command` is not being served. `length` is the time for which it goes on waiting
    /// for the same thing.
    pub(super) fn find_obstacle(
        &self,
        state: &DeploymentState,
        available: &AvailableServers<'_>,
        command: &OpenCommand,
        length: Duration,
    ) -> Obstacle {
        let address = match command.wait_reason {
            WaitReason::Primary => return self.discovery_obstacle(state, available),
            WaitReason::Topology => return Delay(ClientActivity::FetchingSlotMap),
            WaitReason::Redirect { .. } => return Delay(ClientActivity::RedirectBackoff),
            WaitReason::Reply(to)
            | WaitReason::Element(to)
            | WaitReason::Connection(to)
            | WaitReason::Turn(to)
            | WaitReason::Retry { to, .. }
            | WaitReason::Redial { to, .. } => to,
        };

        let target = self.target_node(state, address, command);
        if target.is_some_and(|node| available.nodes.contains(&node))
            && let Some(obstacle) = self.dns_obstacle(state, address, command)
        {
            return obstacle;
        }

        let reads_replicas =
            self.policy.is_some_and(|policy| policy.readonly) && command.kind == ReadOrWrite::Read;
        match target {
            Some(node) if available.nodes.contains(&node) => {
                self.at_server(state, node, command, length)
            }
            // The client may rightly use a replica for reads, or the new owner of a moved slot.
            Some(node)
                if (reads_replicas && state.node(node).is.primary.is_some())
                    || self.may_have_taken_slot(state, node) =>
            {
                state.obstacle_at(node, self.requests).map_or_else(
                    || self.at_server(state, node, command, length),
                    Obstacle::Servers,
                )
            }
            Some(_) | None => self.misrouted_obstacle(state, available, address, command, length),
        }
    }

    /// Blames a proxy among the client's `start` addresses that has no healthy backend. A new
    /// connection would then fail too, so the client's conduct makes no difference.
    pub(super) fn proxy_obstacle(
        &self,
        state: &DeploymentState,
        available: &AvailableServers<'_>,
        start: &[Addr],
    ) -> Option<Obstacle> {
        let mut addresses = start.iter().chain(&self.given_addresses);
        let proxy = addresses.find(|address| state.refusing_proxies.contains(address))?;

        // An open connection, or one that follows a redirect, does not need the proxy's consent.
        if self.has_found(state, available) {
            return None;
        }
        Some(Unreachable(PathProblem::NoHealthyBackend(
            *proxy,
            available.nodes[0],
        )))
    }

    /// Returns whether `node` is the current primary of another shard, to which the slot may have moved.
    pub(super) fn may_have_taken_slot(&self, state: &DeploymentState, node: NodeId) -> bool {
        let shard = state.node(node).shard;
        shard != self.requests.shard
            && state.moves_slots
            && state.primaries(shard).first() == Some(&node)
    }

    /// Returns what was wrong with the last lookup of `address`, if `command` lacks a connection.
    fn dns_obstacle(
        &self,
        state: &DeploymentState,
        address: Addr,
        command: &OpenCommand,
    ) -> Option<Obstacle> {
        let is_dialing = matches!(
            command.wait_reason,
            WaitReason::Connection(_) | WaitReason::Redial { .. } | WaitReason::Retry { .. }
        );
        if !is_dialing {
            return None;
        }
        self.lookup_obstacle(state, address)
    }

    pub(super) fn lookup_obstacle(&self, state: &DeploymentState, name: Addr) -> Option<Obstacle> {
        Some(Obstacle::Lookup(name, self.lookup_problem(state, name)?))
    }

    pub(super) fn knowledge<'s>(&self, state: &'s DeploymentState) -> Option<&'s ClientKnowledge> {
        state.clients.get(&self.requests.from)
    }

    /// Returns what was wrong with the last lookup of `name`.
    pub(super) fn lookup_problem(
        &self,
        state: &DeploymentState,
        name: Addr,
    ) -> Option<LookupProblem> {
        let Some(answer) = self.knowledge(state)?.lookups.get(&name)? else {
            return Some(LookupProblem::Unanswered);
        };
        let is_current = |found: &Addr| state.resolve(*found) == state.resolve(name);
        if answer.addresses.is_empty() {
            Some(LookupProblem::NoRecord)
        } else if !answer.addresses.iter().any(is_current) {
            Some(LookupProblem::OldAddress)
        } else {
            (answer.latency > self.latency).then_some(LookupProblem::Slow)
        }
    }

    /// Returns the node at which `command` waits. An open connection stays with its node when the
    /// host name that it was made to leads elsewhere.
    fn target_node(
        &self,
        state: &DeploymentState,
        address: Addr,
        command: &OpenCommand,
    ) -> Option<NodeId> {
        let is_connected = matches!(
            command.wait_reason,
            WaitReason::Reply(_) | WaitReason::Element(_) | WaitReason::Turn(_)
        );
        if is_connected
            && let Some(peer) = self.peers.get(&command.number)
            && let Some(node) = state.plan.node_at(*peer)
        {
            return Some(node);
        }
        state.resolve(address)
    }

    pub(super) fn unless_misled(
        &self,
        state: &DeploymentState,
        available: &AvailableServers<'_>,
        otherwise: Obstacle,
    ) -> Obstacle {
        (self.wrong_advice(state, available))
            .map_or(otherwise, |advice| Stale(Staleness::Misled(advice)))
    }

    /// Says how the Sentinel that the client last asked misleads it, if it still does.
    fn wrong_advice(
        &self,
        state: &DeploymentState,
        available: &AvailableServers<'_>,
    ) -> Option<WrongAdvice> {
        let (id, reply) = self.knowledge(state)?.advice?;
        let sentinel = &state.sentinels[usize::from(id.0)];
        if !sentinel.is_running {
            return None;
        }
        let named = sentinel.monitored?;

        let mut is_reported_down = sentinel.sdown_nodes.contains(&named);
        if let Reply::Sentinel(SentinelReply::Primary { node, down, .. }) = reply {
            if node != named {
                return None;
            }
            is_reported_down &= down;
        }

        if available.nodes.contains(&named) {
            // The address is right, but the Sentinel reports it as down.
            if !is_reported_down {
                return None;
            }
            let others_disagree = state
                .running_sentinels()
                .any(|(_, other)| !other.sdown_nodes.contains(&named));
            let refusal = state.refusal_by(state.plan.node_host(named));
            Some(WrongAdvice::MarkedDown(
                others_disagree.then_some(id),
                named,
                refusal,
            ))
        } else if sentinel.primary == Some(named) {
            let history = state.node(named).history;
            // `reconfigured_by` caused the node's last change, which need not be the demotion.
            let demoted_at = history
                .demoted_at
                .filter(|at| *at == history.reconfigured_at);
            let demotion = history.reconfigured_by.zip(demoted_at);
            Some(WrongAdvice::OldPrimary(id, named, demotion))
        } else {
            // A leader lists the old primary in `SENTINEL MASTERS` until its failover ends.
            Some(WrongAdvice::LeaderNotSwitched(id, named))
        }
    }

    fn discovery_obstacle(
        &self,
        state: &DeploymentState,
        available: &AvailableServers<'_>,
    ) -> Obstacle {
        if self.policy.is_none_or(|policy| policy.sentinel.is_none()) {
            return Stale(Staleness::Searching);
        }
        let is_cut = |(id, _)| state.is_cut(self.requests.from, state.plan.sentinel_host(id));
        let obstacle = match self.last_contact {
            Some((peer, ContactOutcome::Pending(_))) if self.is_stalled => {
                Unreachable(PathProblem::UnansweredDiscovery(peer))
            }
            _ if state.running_sentinels().all(is_cut) => Unreachable(PathProblem::NoSentinel),
            _ if self.is_stalled => Delay(ClientActivity::SentinelBackoff),
            _ => Delay(ClientActivity::AskingSentinels),
        };
        self.unless_misled(state, available, obstacle)
    }

    pub(super) fn lacks_timeout(&self) -> bool {
        self.policy.is_some_and(|policy| {
            policy.command_timeout.is_none() && policy.socket_timeout().is_none()
        })
    }

    /// Explains a command that is directed at a node which can serve it.
    fn at_server(
        &self,
        state: &DeploymentState,
        to: NodeId,
        command: &OpenCommand,
        length: Duration,
    ) -> Obstacle {
        let from = self.requests.from;
        let lacks_timeout = self.lacks_timeout();
        let was_disrupted = state.was_disrupted(from, to, command.waiting_since);

        match command.wait_reason {
            WaitReason::Connection(_) | WaitReason::Redial { .. }
                if state.node(to).has_fault(FaultKind::Refuse) =>
            {
                Unreachable(PathProblem::RefusesConnections(to))
            }
            WaitReason::Redial { .. } => Delay(ClientActivity::DialBackoff(to)),
            WaitReason::Retry { .. } => Delay(ClientActivity::RetryBackoff),
            _ if state.is_slow(from, to) => Unreachable(PathProblem::Slow(to)),
            // A healthy system may take this long too.
            _ if length <= self.latency => Delay(ClientActivity::Sending(to)),
            WaitReason::Connection(_) if was_disrupted => Unreachable(PathProblem::MissedDial(to)),
            _ if was_disrupted => Unreachable(PathProblem::Retransmitting { to, lacks_timeout }),
            WaitReason::Connection(_) if state.is_lossy(from, to) => {
                Unreachable(PathProblem::LossyDial(to))
            }
            WaitReason::Connection(_) => Delay(ClientActivity::Connecting(to)),
            WaitReason::Turn(_) => Delay(ClientActivity::InTransaction),
            WaitReason::Reply(_)
            | WaitReason::Element(_)
            | WaitReason::Redirect { .. }
            | WaitReason::Primary
            | WaitReason::Topology => self.late_reply_obstacle(state, to),
        }
    }

    /// Explains a long wait for a node that has no reason to hold the command.
    pub(super) fn late_reply_obstacle(&self, state: &DeploymentState, id: NodeId) -> Obstacle {
        if state.is_lossy(self.requests.from, id) {
            return Unreachable(PathProblem::LossyReply(id));
        }
        Obstacle::Unknown(id)
    }

    /// Explains a command that is directed at an address where it cannot be served.
    fn misrouted_obstacle(
        &self,
        state: &DeploymentState,
        available: &AvailableServers<'_>,
        address: Addr,
        command: &OpenCommand,
        length: Duration,
    ) -> Obstacle {
        let target = self.target_node(state, address, command);
        let since = command.waiting_since;
        let host = target.map(|node| state.plan.node_host(node));
        let old = host.map_or(StaleTarget::Vacant(address), StaleTarget::Host);

        let is_silent = target.is_none_or(|node| state.is_silent(self.requests.from, node, since));
        // The wait began before the right node was available, so the client could not choose it.
        let is_trapped = is_silent && since < available.since;
        let answering = target.filter(|node| !is_silent && state.is_running(*node));
        let is_brief = since + length <= since.max(available.since) + self.latency;

        match (answering, command.wait_reason) {
            (_, WaitReason::Connection(_)) if is_trapped => Stale(Staleness::DiallingSilent(old)),
            (_, WaitReason::Reply(_) | WaitReason::Element(_)) if is_trapped => {
                let lacks_timeout = self.lacks_timeout();
                Stale(Staleness::AwaitingSilent { old, lacks_timeout })
            }
            (Some(node), _) if is_brief && state.node(node).shard == self.requests.shard => {
                Delay(ClientActivity::StillUsing(node))
            }
            (Some(node), _) if is_brief => Delay(ClientActivity::Sending(node)),
            (Some(node), WaitReason::Reply(_)) => self.held_obstacle(state, node),
            // Until it is connected, the client cannot learn that the node is the wrong one.
            (Some(node), WaitReason::Connection(_)) => (self.lookup_obstacle(state, address))
                .unwrap_or_else(|| self.at_server(state, node, command, length)),
            _ => self.stale_obstacle(state, available, old, None),
        }
    }

    /// Explains a long wait for a reply from a running node that cannot serve the client.
    pub(super) fn held_obstacle(&self, state: &DeploymentState, id: NodeId) -> Obstacle {
        let node = state.node(id);
        let reason = if node.failover != FailoverState::NoFailover {
            Some(HoldReason::Failover)
        } else if node.write_gate == Some(Gate::ClientPause) || node.manual_failover() {
            Some(HoldReason::Pause)
        } else if state.is_lossy(self.requests.from, id) {
            return Unreachable(PathProblem::LossyReply(id));
        } else {
            node.is.primary.map(|_| HoldReason::Replica)
        };
        Stale(Staleness::Held(id, reason))
    }

    /// Says why the client stays at `old`, which cannot serve it.
    pub(super) fn stale_obstacle(
        &self,
        state: &DeploymentState,
        available: &AvailableServers<'_>,
        old: StaleTarget,
        evidence: Option<(AttemptFailure, FailureCount)>,
    ) -> Obstacle {
        let node = match old {
            StaleTarget::Host(host) => state.plan.node_at(host),
            StaleTarget::Vacant(_) => None,
        };
        let reason = self.stay_reason(state, available, node);
        Stale(Staleness::Stays {
            old,
            evidence,
            reason,
        })
    }

    /// Says why the client stays at `old` although another node is available. The first reason
    /// that applies is returned.
    fn stay_reason(
        &self,
        state: &DeploymentState,
        available: &AvailableServers<'_>,
        old: Option<NodeId>,
    ) -> Option<StayReason> {
        let is_replica =
            old.is_some_and(|node| state.is_running(node) && state.node(node).is.primary.is_some());
        let known = self.knowledge(state);

        // A lookup matters only to a connection that was opened after the change.
        let lookup = if self.dialled_at > state.routing_changed_at
            && !self.is_lookup_of_other_node(state, old)
        {
            self.expired_lookup(state)
        } else {
            None
        };
        let outdated = lookup.or(self.outdated_topology(state, available));
        if let Some(query) = outdated.filter(|query| self.keeps_relying_on(query)) {
            return Some(StayReason::NotAskedAgain(query));
        }

        if let Some(advice) = self.wrong_advice(state, available) {
            return Some(StayReason::Misled(advice));
        }

        // A cluster client routes by its slot map.
        if let Some(reason) = self.reason_despite_slot_map(available) {
            return Some(reason);
        }
        if state.plan.cluster.is_some()
            && let Some(policy) = self.policy
        {
            if known.and_then(|known| known.slot_map_at) > Some(available.since) {
                return Some(StayReason::UselessSlotMap);
            }
            let ignored = self
                .last_outcome
                .filter(|outcome| skips_refresh(policy, *outcome));
            return Some(StayReason::OldSlotMap(ignored));
        }

        // A connection that was opened after a name had moved was not made to that name.
        let given = self.given_addresses.iter().copied().find(|name| {
            is_replica
                && state
                    .name_target(*name)
                    .is_some_and(|target| self.dialled_at <= target.since)
        });
        if let Some(name) = self.last_address.or(self.last_lookup).or(given)
            && state.plan.dns_name_at(name).is_some()
            && let Some(current) = state.name_target(name)
        {
            return if old.is_some_and(|node| current.nodes.contains(&node)) {
                Some(StayReason::NameLeadsThere(name))
            } else if self.dialled_at > current.since
                && let Some(problem) = self.lookup_problem(state, name)
            {
                Some(StayReason::Lookup(name, problem))
            } else {
                Some(StayReason::KeptConnection(name))
            };
        }

        // What remains depends on the policy, which is known only for a modelled client.
        let sentinel = self.policy?.sentinel.as_ref()?;
        let announced = known.and_then(|known| known.announced_primary);
        Some(if sentinel.on_switch.is_none() {
            StayReason::IgnoresSwitches
        } else if announced.is_some_and(|node| available.nodes.contains(&node)) {
            StayReason::SwitchNotApplied
        } else {
            StayReason::SwitchNotReceived
        })
    }
}

/// Returns whether `outcome` is a reason to fetch a slot map, and `policy` does not.
fn skips_refresh(policy: &Policy, outcome: CommandOutcome) -> bool {
    let trigger = match outcome {
        CommandOutcome::Disconnected => RefreshTrigger::LostConnection,
        CommandOutcome::Unreachable => RefreshTrigger::Unreachable,
        CommandOutcome::TimedOut => RefreshTrigger::Timeout,
        CommandOutcome::Served | CommandOutcome::Error(_) | CommandOutcome::Redirect => {
            return false;
        }
    };
    (policy.cluster.as_ref()).is_none_or(|policy| {
        policy.on_trouble == RefreshPolicy::Never || !policy.trouble.contains(&trigger)
    })
}
