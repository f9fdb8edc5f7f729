//! The health checks of names that stand for a TCP proxy. The proxy is beside the clients.

use rebound_client::ClientId;
use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::ProxyHealthCheck;
use rebound_server::valkey::{Addr, NodeId, Role};

use super::{ActiveRun, ScheduledEvent, Scheduler};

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
        for index in 0..self.state.plan.extensions().proxies.len() {
            let (plan, backends) = (&self.state.plan, &mut self.state.proxy_backends);
            let (name, check) = plan.extensions().proxies[index];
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

    fn is_silent(&self, node: NodeId) -> bool {
        let (plan, life) = (
            &self.state.plan,
            &self.state.nodes[usize::from(node.0)].life,
        );
        life.is_down()
            || life.is_stopped()
            || plan.clients() > 0
                && self.is_blocked(plan.client_host(ClientId(0)), plan.node_host(node))
    }

    fn route_proxy(&mut self, name: usize, check: ProxyHealthCheck, sched: &Scheduler) {
        let healthy = self
            .state
            .proxy_backends
            .iter()
            .filter(|backend| backend.name == name && backend.is_up);
        let nodes = Vec::from_iter(
            healthy
                .map(|backend| backend.node)
                .take(if check.only_first { 1 } else { usize::MAX }),
        );
        let address = Addr((self.state.nodes.len() + name) as u16);
        self.state
            .refusing_addresses
            .retain(|other| *other != address);
        if nodes.is_empty() {
            self.state.refusing_addresses.push(address);
            // The refusal travels on the path to a node, which must therefore not be a silent one.
            let own = self
                .state
                .proxy_backends
                .iter()
                .filter(|backend| backend.name == name);
            let reachable = own
                .min_by_key(|backend| self.is_silent(backend.node))
                .map(|backend| backend.node);
            self.repoint_name(name, reachable.as_slice(), sched);
        } else {
            self.repoint_name(name, &nodes, sched);
        }
    }

    #[cold]
    pub(super) fn check_health(&mut self, index: u32, sched: &mut Scheduler) {
        let ProxyBackend {
            name, node, check, ..
        } = self.state.proxy_backends[index as usize];
        let (now, host) = (sched.now(), self.state.plan.node_host(node));
        let clients = (0..self.state.plan.clients()).map(ClientId);
        let is_silent = self.is_silent(node);
        let listens = self.state.net.listening()[host.0 as usize];
        let fits = self
            .ready_role(node)
            .is_some_and(|role| role == Role::Primary || !check.only_primary);
        let backend = &mut self.state.proxy_backends[index as usize];
        let passes = !is_silent && listens && fits && !backend.is_waiting;
        // `tcp-check expect` goes on reading after a reply that does not match, until its timeout.
        backend.is_waiting = (is_silent || listens && !fits) && !backend.is_waiting;
        let delay = match check.timeout.filter(|_| backend.is_waiting) {
            // An attempt to connect never gets more than the interval.
            Some(timeout) if is_silent => timeout.min(check.every),
            timeout => timeout.unwrap_or(check.every),
        };
        sched.schedule(now + delay, ScheduledEvent::HealthCheck(index).into());
        let silence = if is_silent {
            now.since(backend.answered_at)
        } else {
            Duration::ZERO
        };
        let mut closes = check.idle_timeout.is_some_and(|limit| silence > limit);
        if closes || !is_silent {
            backend.answered_at = now;
        }
        if !backend.is_waiting {
            backend.streak = if passes == backend.is_up {
                0
            } else {
                backend.streak + 1
            };
        }
        if backend.streak
            >= if backend.is_up {
                check.fall
            } else {
                check.rise
            }
        {
            (backend.is_up, backend.streak) = (passes, 0);
            closes |= check.closes_connections && !passes;
            self.route_proxy(name, check, sched);
        }
        let (plan, address) = (
            &self.state.plan,
            Addr((self.state.nodes.len() + name) as u16),
        );
        for client in clients.filter(|client| {
            closes
                && plan.groups[plan.group_of(client.0).0]
                    .start
                    .contains(&address)
        }) {
            self.state
                .net
                .reset_path_at_initiator(sched, plan.client_host(client), host);
        }
    }
}
