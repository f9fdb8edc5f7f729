//! Simulated name resolution, as by DNS, a Kubernetes Service or a load balancer.
//!
//! Repointing a name affects only new connections.

use super::{ActiveRun, Scheduler};
use crate::trace::Annotation;
use crate::trace::Event as TraceEvent;
use rebound_engine::Time;
use rebound_net::{ConnId, HostId};
use rebound_scenario::scenario::Plan;
use rebound_server::sentinel::InstanceId;
use rebound_server::valkey::{Addr, NodeId, ProcessEvent, ServerEvent};

/// Returns the address that a client is configured with: a node's host name under `dns.hostnames`.
pub(super) fn configured_address(plan: &Plan, address: Addr) -> Addr {
    let dns = &plan.dns;
    if !dns.uses_hostnames {
        return address;
    }

    plan.addresses
        .node(address)
        .and_then(|node| dns.host_record(InstanceId::Node(node)).address)
        .unwrap_or(address)
}

/// The nodes to which a name resolves, in round-robin order.
#[derive(Clone, Debug, Default)]
pub(super) struct DnsTargets {
    nodes: Vec<NodeId>,
    /// The number of connections made through the name.
    connections: usize,
}

impl DnsTargets {
    pub(super) fn from_nodes(nodes: &[NodeId]) -> DnsTargets {
        DnsTargets {
            nodes: nodes.to_vec(),
            connections: 0,
        }
    }
}

impl ActiveRun<'_> {
    /// Resolves `address` for a new connection. Returns `None` if it belongs to no node and no
    /// name.
    pub(super) fn resolve_node(&mut self, address: Addr) -> Option<NodeId> {
        let node = self.state.addresses.node(address);
        node.or_else(|| {
            let targets = &mut self.state.dns_targets[self.state.plan.dns_name_at(address)?];
            let node = targets.nodes[targets.connections % targets.nodes.len()];
            targets.connections += 1;
            Some(node)
        })
    }

    /// Opens a connection for a modelled client, which first looks up `address` if that is a DNS
    /// name. Returns the connection and its target, or `None` if nothing has that address.
    ///
    /// The attempt is refused if the record has vanished, and times out if the resolver is down.
    pub(super) fn connect_by_name(
        &mut self,
        from: HostId,
        mut address: Addr,
        cookie: u32,
        mut at: Time,
        sched: &mut Scheduler,
    ) -> Option<(ConnId, HostId)> {
        let dns = &self.state.plan.dns;
        let resolver = &mut self.state.resolver;
        let mut is_answered = true;
        let mut is_resolved = true;
        if let Some(record) = dns.record_at(address) {
            let name = &dns.records[record].name;
            let answer = resolver.look_up(at, from, name);
            self.sink
                .inner
                .annotate(at, from, &Annotation::Lookup(address, answer.clone()));

            is_answered = answer.is_some();
            let answer = answer.unwrap_or_default();
            is_resolved = !answer.addresses.is_empty();
            // The network needs a target even for an attempt that fails.
            address = (answer.addresses.first().copied())
                .unwrap_or_else(|| resolver.initial_answer(name).addresses[0]);
            self.log_dns_notes(at);
            at += answer.latency;
        }

        let to = self.resolve_host(address)?;
        let conn = self.state.net.connect(sched, at, from, to, cookie);
        if is_resolved {
            self.miss_if_vacated(conn, address, sched);
        } else {
            self.state.net.miss_host(sched, conn, is_answered);
        }
        Some((conn, to))
    }

    /// Adds the lookups whose outcome has changed to the trace.
    pub(super) fn log_dns_notes(&mut self, now: Time) {
        for (host, annotation) in self.state.resolver.take_notes() {
            self.annotate(now, host, &annotation);
        }
    }

    /// Repoints the name at `index` to `nodes`.
    pub(super) fn repoint_name(&mut self, index: usize, nodes: &[NodeId], sched: &Scheduler) {
        self.state.dns_targets[index] = DnsTargets::from_nodes(nodes);
        self.state
            .resolver
            .name_repointed(sched.now(), index, nodes);
        let name = Addr((self.state.nodes.len() + index) as u16);
        for node in nodes {
            let reached = ServerEvent::Process(ProcessEvent::ReachedBy { name });
            self.emit(sched.now(), &TraceEvent::Node(*node, reached));
        }
    }
}
