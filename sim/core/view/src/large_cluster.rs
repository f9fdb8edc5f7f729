//! Decides whether a cluster is too large to show in full, and which traffic to hide if so.

use rebound_net::{HostId, TcpEvent};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::Event;
use rebound_sim::valkey::{BusKind, Message};

/// The most nodes of a cluster whose views show every node.
const MAX_SMALL_NODES: usize = 16;

/// Returns whether `plan` has a cluster whose views show only a few shards.
pub(crate) fn is_large_cluster(plan: &Plan) -> bool {
    plan.cluster.is_some() && plan.nodes.len() > MAX_SMALL_NODES
}

/// Returns whether `event` opens a link of a large cluster's bus, or delivers a `PING` or `PONG` on
/// one. Their number grows with the square of the nodes, and they change no
/// [`RunState`](crate::RunState).
pub fn is_routine_bus_event(plan: &Plan, event: &Event) -> bool {
    match *event {
        Event::Net(TcpEvent::Dialled { to, .. } | TcpEvent::Connected { to, .. }) => {
            is_large_cluster(plan) && is_bus_port(plan, to)
        }
        Event::Net(TcpEvent::Delivered { message, .. }) => is_routine_gossip(plan, &message),
        Event::Net(TcpEvent::ConnectFailed { .. } | TcpEvent::Closed { .. })
        | Event::Node(..)
        | Event::Client(..)
        | Event::Sentinel { .. }
        | Event::Fault { .. } => false,
    }
}

/// Returns whether `message` is a `PING` or `PONG` of a large cluster.
pub(crate) fn is_routine_gossip(plan: &Plan, message: &Message) -> bool {
    matches!(message, Message::Bus(bus) if matches!(bus.kind, BusKind::Ping | BusKind::Pong))
        && is_large_cluster(plan)
}

fn is_bus_port(plan: &Plan, host: HostId) -> bool {
    (plan.node_at(host)).is_some_and(|node| plan.node_host(node) != host)
}
