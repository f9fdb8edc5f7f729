//! The proxy in front of a node's cluster bus port. It identifies the peer by its source address.

use std::rc::Rc;

use rebound_sim::valkey::NodeId;

use super::tcp::{self, Link};
use crate::live::context::{Stage, bus_of, letter};
use crate::live::net::listener::Door;
use crate::recording::Event as LineEvent;

/// Accepts bus connections from the other nodes until the run ends.
pub(crate) async fn serve(stage: Rc<Stage>, node: NodeId, door: Door) {
    let Some(ports) = stage.node(node).ports.bus else {
        return;
    };
    let mut links = 0;
    let link_from = |peer| {
        links += 1;
        let from = stage.connecting_node(node, peer);
        let event = LineEvent::PxAccept {
            link: links,
            from: Some(letter(from)),
        };
        stage.line(bus_of(node), event);
        Some(Link {
            number: links,
            ends: (stage.plan.bus_host(from), stage.plan.bus_host(node)),
            who: Some(bus_of(node)),
            port: ports.own,
        })
    };
    let server = &stage.node(node).server;
    tcp::serve(&stage, ("the bus proxy", server), door, link_from).await;
}
