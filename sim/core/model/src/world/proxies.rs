//! The health checks of names that stand for a TCP proxy. The proxy is beside the clients.

use rebound_client::ClientId;
use rebound_engine::{Duration, Time};
use rebound_net::HostId;
use rebound_scenario::scenario::ProxyHealthCheck;
use rebound_server::valkey::{Addr, NodeId, Role};

use super::{ActiveRun, ScheduledEvent, Scheduler};
use crate::trace::Annotation;

/// A proxy's view of one node.
pub(super) struct ProxyBackend {
    /// The index of the proxy's name.
    name: usize,
    node: NodeId,
    check: ProxyHealthCheck,
    is_up: bool,
    /// The results in a row that contradict `is_up`.
    streak: u8,
    /// True while a check waits for its timeout.
    is_waiting: bool,
    answered_at: Time,
}

impl ActiveRun<'_> {
    /// Starts the health checks. A proxy has been running, so it knows the initial roles.
    pub(super) fn plan_health_checks(&mut self, sched: &mut Scheduler) {
        for index in 0..self.state.plan.proxies.len() {
            let plan = &self.state.plan;
            let backends = &mut self.state.proxy_backends;
            let (name, check) = plan.proxies[index];
            for (position, node) in (1..).zip(&plan.names[name]) {
                // HAProxy spreads the first checks evenly over the interval.
                let first =
                    Time(check.every.as_nanos() * position / (plan.names[name].len() as u64 + 1));
                sched.schedule(
                    first,
                    ScheduledEvent::HealthCheck(backends.len() as u32).into(),
                );

                let is_up =
                    !check.only_primary || plan.nodes[usize::from(node.0)].replica_of.is_none();
                backends.push(ProxyBackend {
                    name,
                    node: *node,
                    check,
                    is_up,
                    streak: 0,
                    is_waiting: false,
                    answered_at: Time::ZERO,
                });
            }
            self.route_proxy(name, check, sched);
        }
    }

    /// Returns whether the proxy would get no answer at all from `node`, not even a refusal.
    fn is_silent(&self, node: NodeId) -> bool {
        let plan = &self.state.plan;
        let life = &self.state.nodes[usize::from(node.0)].life;
        if life.is_down() || life.is_stopped() {
            return true;
        }

        // The proxy is beside the clients, so it shares the first one's path.
        plan.clients() > 0 && self.is_blocked(plan.client_host(ClientId(0)), plan.node_host(node))
    }

    /// Routes a proxy to its healthy backends. If all backends are down, it refuses connections.
    fn route_proxy(&mut self, name: usize, check: ProxyHealthCheck, sched: &Scheduler) {
        let healthy = self
            .state
            .proxy_backends
            .iter()
            .filter(|backend| backend.name == name && backend.is_up);
        let most = if check.only_first { 1 } else { usize::MAX };
        let nodes: Vec<_> = healthy.map(|backend| backend.node).take(most).collect();

        let address = Addr((self.state.nodes.len() + name) as u16);
        self.state
            .refusing_addresses
            .retain(|other| *other != address);
        if nodes.is_empty() {
            self.state.refusing_addresses.push(address);
            // The refusal travels on the path to a node, which must therefore not be a silent one.
            let backends = self
                .state
                .proxy_backends
                .iter()
                .filter(|backend| backend.name == name);
            let reachable = backends
                .min_by_key(|backend| self.is_silent(backend.node))
                .map(|backend| backend.node);
            self.repoint_name(name, reachable.as_slice(), sched);
        } else {
            self.repoint_name(name, &nodes, sched);
        }
    }

    /// Runs the health check of one backend and schedules the next. If the node's state changes,
    /// the proxy's routing is updated.
    #[cold]
    pub(super) fn check_health(&mut self, index: u32, sched: &mut Scheduler) {
        let ProxyBackend {
            name, node, check, ..
        } = self.state.proxy_backends[index as usize];
        let now = sched.now();
        let host = self.state.plan.node_host(node);

        let is_silent = self.is_silent(node);
        let listens = self.state.net.listening()[host.0 as usize];
        let has_right_role = self
            .ready_role(node)
            .is_some_and(|role| role == Role::Primary || !check.only_primary);
        let backend = &mut self.state.proxy_backends[index as usize];
        // If a check was waiting, this event is its timeout, and it has failed.
        let passes = !is_silent && listens && has_right_role && !backend.is_waiting;

        // `tcp-check expect` goes on reading after a reply that does not match, until its timeout.
        let gets_wrong_reply = listens && !has_right_role;
        backend.is_waiting = (is_silent || gets_wrong_reply) && !backend.is_waiting;
        let delay = match check.timeout {
            // An attempt to connect never gets more than the interval.
            Some(timeout) if backend.is_waiting && is_silent => timeout.min(check.every),
            Some(timeout) if backend.is_waiting => timeout,
            Some(_) | None => check.every,
        };
        sched.schedule(now + delay, ScheduledEvent::HealthCheck(index).into());

        let silence = if is_silent {
            now.since(backend.answered_at)
        } else {
            Duration::ZERO
        };
        let mut closes_connections = check.idle_timeout.is_some_and(|limit| silence > limit);
        if closes_connections || !is_silent {
            backend.answered_at = now;
        }

        // The node's state changes only after enough results in a row contradict it.
        if !backend.is_waiting {
            backend.streak = if passes == backend.is_up {
                0
            } else {
                backend.streak + 1
            };
        }
        let needed_streak = if backend.is_up {
            check.fall
        } else {
            check.rise
        };
        if backend.streak >= needed_streak {
            backend.is_up = passes;
            backend.streak = 0;
            closes_connections |= check.closes_connections && !passes;
            self.route_proxy(name, check, sched);

            let proxy = Addr((self.state.nodes.len() + name) as u16);
            let has_backend = !self.state.refusing_addresses.contains(&proxy);
            self.annotate(now, host, &Annotation::ProxyRerouted { proxy, has_backend });
        }

        if closes_connections {
            self.reset_proxied_connections(name, host, sched);
        }
    }

    /// Resets the connections to `host` of all clients that start at the proxy `name`.
    fn reset_proxied_connections(&mut self, name: usize, host: HostId, sched: &mut Scheduler) {
        let plan = &self.state.plan;
        let address = Addr((self.state.nodes.len() + name) as u16);
        for client in (0..plan.clients()).map(ClientId) {
            if plan.groups[plan.group_of(client.0).0]
                .start
                .contains(&address)
            {
                self.state
                    .net
                    .reset_path_at_initiator(sched, plan.client_host(client), host);
            }
        }
    }
}
