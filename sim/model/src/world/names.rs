//! Names that lead to nodes: DNS, a Kubernetes Service, a load balancer. A connection stays where it
//! was made; only the next one goes where the name leads by then.

use super::{Pending, Session};
use crate::trace::Event as TraceEvent;
use rebound_server::valkey::{Addr, NodeId, Note, ProcessEvent};

/// Where a name leads.
#[derive(Clone, Debug, Default)]
pub(super) struct Led {
    to: Vec<NodeId>,
    /// Connections that were made by it.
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
    /// The node that a new connection to an address reaches: the one that listens there, or that a
    /// name leads to, in turn if there are several. None if nobody does.
    pub(super) fn reached_at(&mut self, address: Addr) -> Option<NodeId> {
        let node = self.state.plan.addresses.node(address);
        node.or_else(|| {
            let led = &mut self.state.names[self.state.plan.led_at(address)?];
            let node = led.to[led.made % led.to.len()];
            led.made += 1;
            Some(node)
        })
    }

    /// A name leads elsewhere from now on.
    pub(super) fn point(&mut self, place: usize, nodes: &[NodeId], agenda: &Pending) {
        self.state.names[place] = Led::to(nodes);
        let name = Addr((self.state.nodes.len() + place) as u16);
        for node in nodes {
            let reached = Note::Process(ProcessEvent::ReachedBy { name });
            self.emit(agenda.now(), &TraceEvent::Node(*node, reached));
        }
    }
}
