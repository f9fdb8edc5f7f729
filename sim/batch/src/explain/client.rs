//! The reason why a client is not served although a node could serve it.

use rebound_engine::{Duration, Time};
use rebound_sim::client::{CommandOutcome, Policy, RefreshPolicy, RefreshTrigger, WaitReason};
use rebound_sim::results::ReadOrWrite;
use rebound_sim::sentinel::SentinelReply;
use rebound_sim::trace::FaultKind;
use rebound_sim::valkey::{Addr, FailoverState, Gate, NodeId, Reply};

use super::recording::OpenCommand;
use super::report::Obstacle;
use super::report::OutagePhaseCause::{ClientDelay, StaleClient, Unexplained, Unreachable};
use super::state::DeploymentState;
use super::view::{AbleServers, ClientView, ContactOutcome};

impl ClientView<'_> {
    /// Says why `command` is not being served. `length` is the time for which it goes on waiting
    /// for the same thing.
    pub(super) fn find_obstacle(
        &self,
        state: &DeploymentState<'_>,
        able: &AbleServers<'_>,
        command: &OpenCommand,
        length: Duration,
    ) -> Obstacle {
        let name = self.name;
        let address = match command.wait_reason {
            WaitReason::Primary => return self.discovery_obstacle(state, able),
            WaitReason::Topology => {
                return Obstacle::new(ClientDelay, format!("{name} was fetching a slot map"));
            }
            WaitReason::Redirect { .. } => {
                let why = format!("{name} waited before following a redirect");
                return Obstacle::new(ClientDelay, why).governed_by("redirect_delay");
            }
            WaitReason::Reply(to)
            | WaitReason::Element(to)
            | WaitReason::Connection(to)
            | WaitReason::Turn(to)
            | WaitReason::Retry { to, .. }
            | WaitReason::Redial { to, .. } => to,
        };
        let target = self.target_node(state, address, command);
        if target.is_some_and(|node| able.nodes.contains(&node))
            && let Some(obstacle) = self.dns_obstacle(state, address, command)
        {
            return obstacle;
        }
        let reads_replicas =
            self.policy.is_some_and(|policy| policy.readonly) && command.kind == ReadOrWrite::Read;
        match target {
            Some(node) if able.nodes.contains(&node) => {
                self.at_server(state, node, command, length)
            }
            Some(node)
                if (reads_replicas && state.node(node).primary.is_some())
                    || self.may_have_taken_slot(state, node) =>
            {
                state
                    .obstacle_at(node, self.requests)
                    .unwrap_or_else(|| self.at_server(state, node, command, length))
            }
            Some(_) | None => self.misrouted_obstacle(state, able, address, command, length),
        }
    }

    /// Returns whether `node` is the current primary of another shard, to which the slot may have moved.
    pub(super) fn may_have_taken_slot(&self, state: &DeploymentState<'_>, node: NodeId) -> bool {
        let shard = state.node(node).shard;
        shard != self.requests.shard
            && state.plan.moves_slots()
            && state.primaries(shard).first() == Some(&node)
    }

    /// Returns what was wrong with the last lookup of `address`, if `command` lacks a connection.
    fn dns_obstacle(
        &self,
        state: &DeploymentState<'_>,
        address: Addr,
        command: &OpenCommand,
    ) -> Option<Obstacle> {
        let is_dialing = matches!(
            command.wait_reason,
            WaitReason::Connection(_) | WaitReason::Redial { .. } | WaitReason::Retry { .. }
        );
        self.lookup_obstacle(state, address).filter(|_| is_dialing)
    }

    /// Returns what was wrong with the last lookup of `address`.
    pub(super) fn lookup_obstacle(
        &self,
        state: &DeploymentState<'_>,
        address: Addr,
    ) -> Option<Obstacle> {
        let host = &state.plan.addresses.entry(address).host;
        let Some(answer) = self.lookups.get(&address)? else {
            return Some(Obstacle::new(
                Unreachable,
                format!("the lookup of {host} got no answer"),
            ));
        };
        let is_current = |found: &Addr| state.resolve(*found) == state.resolve(address);
        if answer.addresses.is_empty() {
            Some(Obstacle::new(
                StaleClient,
                format!("{host} did not resolve"),
            ))
        } else if !answer.addresses.iter().any(is_current) {
            Some(Obstacle::new(
                StaleClient,
                format!("{host} had resolved to an old address"),
            ))
        } else {
            (answer.latency > self.latency)
                .then(|| Obstacle::new(Unreachable, format!("the lookup of {host} was slow")))
        }
    }

    /// Returns the node at which `command` waits. An open connection stays with its node when the
    /// host name that it was made to leads elsewhere.
    fn target_node(
        &self,
        state: &DeploymentState<'_>,
        address: Addr,
        command: &OpenCommand,
    ) -> Option<NodeId> {
        let is_connected = matches!(
            command.wait_reason,
            WaitReason::Reply(_) | WaitReason::Element(_) | WaitReason::Turn(_)
        );
        let peer = self.peers.get(&command.number).filter(|_| is_connected);
        peer.and_then(|host| state.plan.node_at(*host))
            .or_else(|| state.resolve(address))
    }

    /// Explains the last answer of a Sentinel, if that was wrong and would be the same now.
    pub(super) fn misleading_sentinel(
        &self,
        state: &DeploymentState<'_>,
        able: &AbleServers<'_>,
    ) -> Option<Obstacle> {
        let (id, reply) = self.last_advice?;
        let (sentinel, name) = (
            &state.sentinels[usize::from(id.0)],
            state.plan.names().sentinel(id),
        );
        let named = sentinel.monitored.filter(|_| sentinel.is_running)?;
        let mut is_reported_down = sentinel.sdown_nodes.contains(&named);
        if let Reply::Sentinel(SentinelReply::Primary { node, down, .. }) = reply {
            if node != named {
                return None;
            }
            is_reported_down &= down;
        }
        let old = state.name(named);
        let why = if able.nodes.contains(&named) {
            let is_unanimous = state
                .running_sentinels()
                .all(|(_, other)| other.sdown_nodes.contains(&named));
            let subject = if is_unanimous { "the Sentinels" } else { &name };
            let obstacle = Obstacle::new(StaleClient, format!("{subject} had {old} marked down"));
            let refusal = state.describe_refusal(state.plan.node_host(named));
            return is_reported_down.then(|| obstacle.with_detail(refusal));
        } else if sentinel.primary == Some(named) {
            format!("{name} still named {old} as the primary")
        } else {
            format!(
                "{name} still named {old} as the primary, until it had reconfigured the replicas and switched"
            )
        };
        Some(Obstacle::new(StaleClient, why))
    }

    fn discovery_obstacle(&self, state: &DeploymentState<'_>, able: &AbleServers<'_>) -> Obstacle {
        let (name, plan) = (self.name, state.plan);
        if self.policy.is_none_or(|policy| policy.sentinel.is_none()) {
            return Obstacle::new(StaleClient, format!("{name} was looking for the primary"));
        }
        self.misleading_sentinel(state, able)
            .unwrap_or_else(|| match self.last_contact {
                Some((peer, ContactOutcome::Pending)) if self.is_stalled => {
                    let peer = plan.names().host(peer);
                    Obstacle::new(
                        Unreachable,
                        format!("{name} was looking for the primary, and {peer} did not answer"),
                    )
                }
                _ if !state
                    .running_sentinels()
                    .any(|(id, _)| !state.is_cut(self.requests.from, plan.sentinel_host(id))) =>
                {
                    Obstacle::new(Unreachable, format!("{name} could reach no Sentinel"))
                }
                _ if self.is_stalled => Obstacle::new(
                    ClientDelay,
                    format!("{name} waited before it asked the Sentinels again"),
                ),
                _ => Obstacle::new(
                    ClientDelay,
                    format!("{name} was asking the Sentinels for the primary"),
                ),
            })
    }

    /// Explains a wait for a reply that has no prospect of coming.
    fn awaiting_timeout(&self, situation: &str) -> String {
        match self.policy.and_then(|policy| policy.command_timeout) {
            Some(_) => format!("{} waited {situation}", self.name),
            None => format!(
                "{} waited {situation}, because it has no timeout",
                self.name
            ),
        }
    }

    /// Explains a command that is directed at a node which can serve it.
    fn at_server(
        &self,
        state: &DeploymentState<'_>,
        id: NodeId,
        command: &OpenCommand,
        length: Duration,
    ) -> Obstacle {
        let (name, node, from) = (self.name, state.name(id), self.requests.from);
        let is_slow = state.is_slow(from, id);
        let was_disrupted = state.was_disrupted(from, id, command.waiting_since);
        let is_prompt = length <= self.latency;
        let delay = |why: String| Obstacle::new(ClientDelay, why);
        match command.wait_reason {
            WaitReason::Connection(_) | WaitReason::Redial { .. }
                if state.has_fault(id, FaultKind::Refuse) =>
            {
                Obstacle::new(Unreachable, format!("{node} refused connections"))
            }
            WaitReason::Redial { .. } => {
                delay(format!("{name} waited before it connected to {node} again"))
                    .governed_by("dial_backoff")
            }
            WaitReason::Retry { .. } => delay(format!("{name} waited before it retried")),
            _ if is_slow => {
                Obstacle::new(Unreachable, format!("{node} or the path to it was slow"))
            }
            _ if is_prompt => delay(format!("a command of {name} was on its way to {node}")),
            WaitReason::Connection(_) if was_disrupted => {
                let why = format!("{name} waited for a connection attempt that {node} had missed");
                Obstacle::new(Unreachable, why).governed_by("dial_timeout")
            }
            _ if was_disrupted => {
                let why = self.awaiting_timeout(&format!("for TCP to resume with {node}"));
                Obstacle::new(Unreachable, why).governed_by("command_timeout")
            }
            WaitReason::Connection(_) => delay(format!("{name} was connecting to {node}")),
            WaitReason::Turn(_) => delay(format!("{name} waited for its transaction to end")),
            WaitReason::Reply(_)
            | WaitReason::Element(_)
            | WaitReason::Redirect { .. }
            | WaitReason::Primary
            | WaitReason::Topology => Obstacle::new(Unexplained, "Rebound found no cause"),
        }
    }

    /// Explains a command that is directed at an address where it cannot be served.
    fn misrouted_obstacle(
        &self,
        state: &DeploymentState<'_>,
        able: &AbleServers<'_>,
        address: Addr,
        command: &OpenCommand,
        length: Duration,
    ) -> Obstacle {
        let (name, from) = (self.name, self.requests.from);
        let target = self.target_node(state, address, command);
        let old = target.map_or_else(
            || state.plan.names().listener(address),
            |node| state.name(node).to_owned(),
        );
        let is_silent =
            target.is_none_or(|node| state.is_silent(from, node, command.waiting_since));
        // The client has had no occasion to choose a node since the right one is there.
        if is_silent && command.waiting_since < able.since {
            if let WaitReason::Connection(_) = command.wait_reason {
                let why = format!("{name} was still connecting to the unresponsive {old}");
                return Obstacle::new(StaleClient, why).governed_by("dial_timeout");
            } else if let WaitReason::Reply(_) | WaitReason::Element(_) = command.wait_reason {
                let why = self.awaiting_timeout(&format!("for the unresponsive {old}"));
                return Obstacle::new(StaleClient, why).governed_by("command_timeout");
            }
        }
        let answers = !is_silent && target.is_some_and(|node| state.is_running(node));
        let is_brief =
            command.waiting_since + length <= command.waiting_since.max(able.since) + self.latency;
        if let Some(node) = target.filter(|_| answers && !is_brief)
            && let WaitReason::Reply(_) = command.wait_reason
        {
            return self.held_obstacle(state, node);
        }
        if answers && is_brief {
            let why = if target.is_some_and(|node| state.node(node).shard == self.requests.shard) {
                format!("{name} was still using {old}")
            } else {
                format!("a command of {name} was on its way to {old}")
            };
            return Obstacle::new(ClientDelay, why);
        }
        self.stale_obstacle(state, able, target, &old, None)
    }

    /// Explains a long wait for a reply from a running node that cannot serve the client.
    pub(super) fn held_obstacle(&self, state: &DeploymentState<'_>, id: NodeId) -> Obstacle {
        let node = state.node(id);
        let reason = if node.failover != FailoverState::NoFailover {
            ", whose FAILOVER had not ended"
        } else if node.write_gate == Some(Gate::ClientPause) || node.successor.is_some() {
            ", which had paused its clients"
        } else if node.primary.is_some() {
            ", a replica"
        } else {
            ""
        };
        Obstacle::new(
            StaleClient,
            format!(
                "{} waited for a reply from {}{reason}",
                self.name,
                state.name(id)
            ),
        )
    }

    /// Says why the client stays at `target`, called `old`, which cannot serve it. `evidence` says
    /// how its attempts there fail.
    pub(super) fn stale_obstacle(
        &self,
        state: &DeploymentState<'_>,
        able: &AbleServers<'_>,
        target: Option<NodeId>,
        old: &str,
        evidence: Option<String>,
    ) -> Obstacle {
        let name = self.name;
        let habit = evidence
            .clone()
            .unwrap_or_else(|| format!("{name} kept using {old}"));
        let stale = |reason: &str| Obstacle::new(StaleClient, format!("{habit}{reason}"));
        let is_replica =
            target.is_some_and(|node| state.is_running(node) && state.node(node).primary.is_some());
        if let Some(advice) = self.misleading_sentinel(state, able) {
            return stale(&format!(": {}", advice.why));
        }
        if let Some(policy) = self.policy.filter(|_| state.plan.cluster.is_some()) {
            let subject = evidence.map_or(name.to_owned(), |evidence| format!("{evidence}, and"));
            return self.with_old_slot_map(policy, &subject);
        }
        if let Some(address) = self.last_address.or(self.last_lookup)
            && state.plan.dns_name_at(address).is_some()
            && let Some(current) = state.name_target(address)
        {
            let host = state.plan.names().host_at(address);
            return if target.is_some_and(|node| current.nodes.contains(&node)) {
                stale(&format!(": the name {host} still led to {old}"))
            } else if self.dialled_at > current.since
                && let Some(lookup) = self.lookup_obstacle(state, address)
            {
                stale(&format!(": {}", lookup.why))
            } else {
                stale(&format!(
                    ": it kept its connection to {old}, although {host} led elsewhere"
                ))
                .governed_by(if is_replica {
                    "on_readonly"
                } else {
                    "on_timeout"
                })
            };
        }
        match self.policy.map(|policy| &policy.sentinel) {
            None => stale(""),
            Some(Some(sentinel)) => stale(match sentinel.on_switch {
                Some(_) => ", and had not acted on a +switch-master",
                None => ": this client does not listen for +switch-master",
            })
            .governed_by("sentinel.on_switch"),
            Some(None) if is_replica => {
                stale(&format!(": {old} was a replica")).governed_by("on_readonly")
            }
            Some(None) if state.node(able.nodes[0]).promoted_at > Time::ZERO => {
                stale(": nothing told it of the new primary")
            }
            Some(None) => stale(""),
        }
    }

    fn with_old_slot_map(&self, policy: &Policy, subject: &str) -> Obstacle {
        let kept = format!("{subject} kept its old slot map");
        let (trigger, events) = match self.last_outcome {
            Some(CommandOutcome::Disconnected) => {
                (RefreshTrigger::LostConnection, "lost connections")
            }
            Some(CommandOutcome::Unreachable) => {
                (RefreshTrigger::Unreachable, "failed connections")
            }
            Some(CommandOutcome::TimedOut) => (RefreshTrigger::Timeout, "timeouts"),
            Some(CommandOutcome::Served | CommandOutcome::Error(_) | CommandOutcome::Redirect)
            | None => return Obstacle::new(StaleClient, kept).governed_by("cluster.every"),
        };
        let refreshes = policy.cluster.as_ref().is_some_and(|policy| {
            policy.on_trouble != RefreshPolicy::Never && policy.trouble.contains(&trigger)
        });
        let why = if refreshes {
            kept
        } else {
            format!("{kept}: this client does not refresh it after {events}")
        };
        Obstacle::new(StaleClient, why).governed_by("cluster.every")
    }
}
