//! Names that resolve to nodes: DNS, a Kubernetes Service or a load balancer.
//!
//! Repointing a name affects only new connections.

use super::{Pending, Session};
use crate::trace::Event as TraceEvent;
use rebound_server::valkey::{Addr, NodeId, Note, ProcessEvent};

/// The nodes to which a name resolves, in round-robin order.
#[derive(Clone, Debug, Default)]
pub(super) struct Led {
    to: Vec<NodeId>,
    /// The number of connections made through the name.
    made: usize,
}

impl Led {
    pub(super) fn to(nodes: &[NodeId]) -> Led {
        Led {
            to: nodes.to_vec(),
            made: 0,
        }
    }
}

impl Session<'_> {
    /// Resolves `address` for a new connection. Returns `None` if it belongs to no node and no
    /// name.
    pub(super) fn reached_at(&mut self, address: Addr) -> Option<NodeId> {
        let node = self.state.plan.addresses.node(address);
        node.or_else(|| {
            let led = &mut self.state.names[self.state.plan.led_at(address)?];
            let node = led.to[led.made % led.to.len()];
            led.made += 1;
            Some(node)
        })
    }

    /// Repoints the name at `index` to `nodes`.
    pub(super) fn point(&mut self, place: usize, nodes: &[NodeId], agenda: &Pending) {
        self.state.names[place] = Led::to(nodes);
        let name = Addr((self.state.nodes.len() + place) as u16);
        for node in nodes {
            let reached = Note::Process(ProcessEvent::ReachedBy { name });
            self.emit(agenda.now(), &TraceEvent::Node(*node, reached));
        }
    }
}
