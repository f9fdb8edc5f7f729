//! The proxy in front of a node's cluster bus port. It identifies the peer by its source address.

use std::rc::Rc;

use rebound_sim::valkey::NodeId;

use super::tcp::{self, ProxyConnectionParams};
use crate::live::context::{LiveRunState, bus_proxy_name, node_letter};
use crate::live::net::listener::ProxyListener;
use crate::recording::RecordedEvent;

/// Accepts bus connections from the other nodes until the run ends.
pub(crate) async fn serve(context: Rc<LiveRunState>, node: NodeId, listener: ProxyListener) {
    let Some(ports) = context.node(node).ports.bus else {
        return;
    };
    let mut links = 0;
    let link_from = |peer| {
        links += 1;
        let from = context.connecting_node(node, peer);
        let event = RecordedEvent::PxAccept {
            link: links,
            from: Some(node_letter(from)),
        };
        context.record_line(bus_proxy_name(node), event);
        Some(ProxyConnectionParams {
            number: links,
            ends: (context.plan.bus_host(from), context.plan.bus_host(node)),
            recorded_as: Some(bus_proxy_name(node)),
            port: ports.own,
        })
    };
    let server = &context.node(node).server;
    tcp::serve(&context, ("the bus proxy", server), listener, link_from).await;
}
