//! The reason why a client is not served although a node could serve it.

use std::collections::BTreeMap;

use rebound_engine::{Duration, Time};
use rebound_sim::client::{CommandOutcome, Policy, RefreshPolicy, RefreshTrigger, WaitReason};
use rebound_sim::dns::DnsAnswer;
use rebound_sim::results::ReadOrWrite;
use rebound_sim::trace::FaultKind;
use rebound_sim::valkey::{Addr, GateVerdict, NodeId};

use super::recording::OpenCommand;
use super::report::Obstacle;
use super::report::OutagePhaseCause::{ClientDelay, StaleClient, Unexplained, Unreachable};
use super::servers::Requests;
use super::state::{DeploymentState, ProcessState};

/// A client at one instant.
pub(super) struct ClientView<'a> {
    /// The name of its group.
    pub(super) name: &'a str,
    pub(super) policy: &'a Policy,
    pub(super) requests: Requests,
    /// The longest time that a healthy system takes to answer it.
    pub(super) latency: Duration,
    /// The outcome of its last command for the shard.
    pub(super) last_outcome: Option<CommandOutcome>,
    /// The last decision of a node on one of its commands.
    pub(super) last_verdict: Option<(Time, NodeId, GateVerdict)>,
    /// The node that it has last connected to or heard from.
    pub(super) last_peer: Option<NodeId>,
    /// The answer to its last lookup of each name, if one came.
    pub(super) lookups: BTreeMap<Addr, Option<&'a DnsAnswer>>,
}

/// The nodes that can serve the client.
pub(super) struct AbleServers<'a> {
    /// The newest primary is first.
    pub(super) nodes: &'a [NodeId],
    /// The time since which that one has been able to.
    pub(super) since: Time,
}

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
        let reads_replicas = self.policy.readonly && command.kind == ReadOrWrite::Read;
        match target {
            Some(node) if able.nodes.contains(&node) => {
                self.at_server(state, node, command, length)
            }
            Some(node) if reads_replicas && state.node(node).primary.is_some() => state
                .obstacle_at(node, self.requests)
                .unwrap_or_else(|| self.at_server(state, node, command, length)),
            Some(_) | None => self.misrouted_obstacle(state, able, address, command),
        }
    }

    /// Returns what was wrong with the last lookup of `address`, if `command` lacks a connection.
    fn dns_obstacle(
        &self,
        state: &DeploymentState<'_>,
        address: Addr,
        command: &OpenCommand,
    ) -> Option<Obstacle> {
        let host = &state.plan.addresses.entry(address).host;
        let is_dialing = matches!(
            command.wait_reason,
            WaitReason::Connection(_) | WaitReason::Redial { .. } | WaitReason::Retry { .. }
        );
        let Some(answer) = self.lookups.get(&address).filter(|_| is_dialing)? else {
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
        let is_name = state.plan.cluster.is_none() && state.plan.dns_name_at(address).is_some();
        let peer = self.last_peer.filter(|_| is_connected && is_name);
        peer.or_else(|| state.resolve(address))
    }

    /// Returns the error with which a node that seems able to serve has last answered.
    pub(super) fn last_rejection(
        &self,
        state: &DeploymentState<'_>,
        able: &AbleServers<'_>,
    ) -> Option<Obstacle> {
        let (at, node, GateVerdict::Rejected(_, error)) = self.last_verdict? else {
            return None;
        };
        let why = || format!("{} answered {}", state.name(node), error.code());
        (at >= able.since && able.nodes.contains(&node))
            .then(|| Obstacle::describe_no_primary(why()))
    }

    /// Returns a primary other than the right one that a running Sentinel names.
    fn misleading_name(state: &DeploymentState<'_>, able: &AbleServers<'_>) -> Option<Obstacle> {
        let running = state.sentinels.iter().filter(|it| it.is_running);
        let mut named = running.filter_map(|it| it.primary);
        let old = state.name(named.find(|node| !able.nodes.contains(node))?);
        let why = format!("a Sentinel still named {old} as the primary");
        Some(Obstacle::new(StaleClient, why))
    }

    fn discovery_obstacle(&self, state: &DeploymentState<'_>, able: &AbleServers<'_>) -> Obstacle {
        let (name, plan) = (self.name, state.plan);
        if self.policy.sentinel.is_none() {
            return Obstacle::new(StaleClient, format!("{name} was looking for the primary"));
        }
        let mut sentinels = plan.sentinels().zip(&state.sentinels);
        let has_silent = sentinels.any(|(id, sentinel)| {
            !sentinel.is_running || state.is_cut(self.requests.from, plan.sentinel_host(id))
        });
        ClientView::misleading_name(state, able).unwrap_or_else(|| {
            let why = format!("{name} was asking the Sentinels for the primary");
            if has_silent {
                Obstacle::new(
                    Unreachable,
                    format!("{why}, and could not reach all of them"),
                )
            } else {
                Obstacle::new(StaleClient, why)
            }
        })
    }

    /// Explains a wait for a reply that has no prospect of coming.
    fn awaiting_timeout(&self, situation: &str) -> String {
        match self.policy.command_timeout {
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
        let is_slow = state.has_fault(id, FaultKind::Slow)
            || state.path_has(
                from,
                state.plan.node_host(id),
                &[FaultKind::Spike, FaultKind::Loss],
            );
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
            _ if is_prompt => delay(format!("{name}'s command was on its way to {node}")),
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
            | WaitReason::Topology => Obstacle::new(Unexplained, "unexplained"),
        }
    }

    /// Explains a command that is directed at an address where it cannot be served.
    fn misrouted_obstacle(
        &self,
        state: &DeploymentState<'_>,
        able: &AbleServers<'_>,
        address: Addr,
        command: &OpenCommand,
    ) -> Obstacle {
        let (name, from) = (self.name, self.requests.from);
        let target = self.target_node(state, address, command);
        let old = target.map_or_else(
            || state.plan.names().listener(address),
            |node| state.name(node).to_owned(),
        );
        let is_silent = target.is_none_or(|node| {
            state.node(node).process == ProcessState::HostDown
                || state.has_fault(node, FaultKind::Pause)
                || state.is_cut(from, state.plan.node_host(node))
                || state.was_disrupted(from, node, command.waiting_since)
        });
        // The client has had no occasion to choose a node since the right one is there.
        if is_silent && command.waiting_since < able.since {
            if let WaitReason::Connection(_) = command.wait_reason {
                let why = format!("{name} was still connecting to the silent {old}");
                return Obstacle::new(StaleClient, why).governed_by("dial_timeout");
            } else if let WaitReason::Reply(_) | WaitReason::Element(_) = command.wait_reason {
                let why = self.awaiting_timeout(&format!("at the silent {old}"));
                return Obstacle::new(StaleClient, why).governed_by("command_timeout");
            }
        }
        let stale = |why: String| Obstacle::new(StaleClient, why);
        let is_redirecting = matches!(self.last_verdict, Some((_, _, GateVerdict::Redirected(..))));
        let answers = !is_silent && target.is_some_and(|node| state.is_running(node));
        let is_new = command.waiting_since >= able.since
            || matches!(command.wait_reason, WaitReason::Retry { .. });
        if answers && (is_redirecting || state.plan.cluster.is_some() || !is_new) {
            Obstacle::new(
                ClientDelay,
                format!("{name} was on its way from {old} to the primary"),
            )
        } else if state.plan.cluster.is_some() {
            self.with_old_slot_map()
        } else if state.plan.dns_name_at(address).is_some() {
            let host = state.plan.names().host_at(address);
            if target == state.resolve(address) {
                return stale(format!("the name {host} still led to {old}"));
            }
            let why = format!("{name} kept its connection to {old}, although {host} led elsewhere");
            stale(why).governed_by(if answers { "on_readonly" } else { "on_timeout" })
        } else if let Some(sentinel) = &self.policy.sentinel {
            let reason = match sentinel.on_switch {
                Some(_) => ", and had not acted on a +switch-master",
                None => ": this client does not listen for +switch-master",
            };
            ClientView::misleading_name(state, able).unwrap_or_else(|| {
                stale(format!("{name} kept using {old}{reason}")).governed_by("sentinel.on_switch")
            })
        } else if answers && target.is_some_and(|node| state.node(node).primary.is_some()) {
            stale(format!(
                "{name} kept using {old}, which had become a replica"
            ))
            .governed_by("on_readonly")
        } else {
            stale(format!(
                "{name} kept using {old}, since nothing told it of the new primary"
            ))
        }
    }

    fn with_old_slot_map(&self) -> Obstacle {
        let kept = format!("{} kept its old slot map", self.name);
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
        let refreshes = self.policy.cluster.as_ref().is_some_and(|policy| {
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
