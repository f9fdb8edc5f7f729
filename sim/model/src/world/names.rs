//! Simulated name resolution, as by DNS, a Kubernetes Service or a load balancer.
//!
//! Repointing a name affects only new connections.

use super::{ActiveRun, Scheduler};
use crate::trace::Event as TraceEvent;
use rebound_server::valkey::{Addr, NodeId, ProcessEvent, ServerEvent};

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
        let node = self.state.plan.addresses.node(address);
        node.or_else(|| {
            let targets = &mut self.state.dns_targets[self.state.plan.dns_name_at(address)?];
            let node = targets.nodes[targets.connections % targets.nodes.len()];
            targets.connections += 1;
            Some(node)
        })
    }

    /// Repoints the name at `index` to `nodes`.
    pub(super) fn repoint_name(&mut self, index: usize, nodes: &[NodeId], sched: &Scheduler) {
        self.state.dns_targets[index] = DnsTargets::from_nodes(nodes);
        let name = Addr((self.state.nodes.len() + index) as u16);
        for node in nodes {
            let reached = ServerEvent::Process(ProcessEvent::ReachedBy { name });
            self.emit(sched.now(), &TraceEvent::Node(*node, reached));
        }
    }
}
