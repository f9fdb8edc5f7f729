//! The cluster bus connections between nodes, and the nodes' source of randomness.
//!
//! Each node opens one connection to every other, so each pair has two. A node identifies a
//! connection by the peer and by which end opened it. Events on a replaced connection are dropped.

use super::dispatch::ReceivingEndpoint;
use super::process::SocketOwner;
use super::server::ModelledServer;
use super::{ActiveRun, Scheduler};
use rebound_engine::{DefaultChoice, RandomChooser, StreamId, Time};
use rebound_net::{CloseReason, ConnId, ConnectFailure, ConnectionSide, HostId, TcpEvent};
use rebound_server::valkey::{
    BusDirection, BusLinkEvent, BusMessage, Input, Message, NodeId, RandomSource,
};

/// A node's cluster bus connections.
pub(super) struct BusLinks {
    /// The outbound links, indexed by peer.
    outbound_links: Vec<Option<ConnId>>,
    /// The inbound links, indexed by peer.
    inbound_links: Vec<Option<ConnId>>,
    /// The random stream of the node's cluster logic.
    pub(super) stream: StreamId,
}

impl BusLinks {
    pub(super) fn new(nodes: usize, stream: StreamId) -> BusLinks {
        BusLinks {
            outbound_links: vec![None; nodes],
            inbound_links: vec![None; nodes],
            stream,
        }
    }

    pub(super) fn forget(&mut self) {
        self.outbound_links.fill(None);
        self.inbound_links.fill(None);
    }

    pub(super) fn link(&self, peer: NodeId, way: BusDirection) -> Option<ConnId> {
        match way {
            BusDirection::Out => self.outbound_links[usize::from(peer.0)],
            BusDirection::In => self.inbound_links[usize::from(peer.0)],
        }
    }

    fn link_mut(&mut self, peer: NodeId, way: BusDirection) -> &mut Option<ConnId> {
        let conns = match way {
            BusDirection::Out => &mut self.outbound_links,
            BusDirection::In => &mut self.inbound_links,
        };
        &mut conns[usize::from(peer.0)]
    }
}

/// A node's random choices, drawn from its own stream.
pub(super) struct NodeRandomSource<'a> {
    chooser: &'a mut RandomChooser,
    stream: StreamId,
}

impl<'a> NodeRandomSource<'a> {
    #[inline]
    pub(super) fn of(
        node: &ModelledServer,
        chooser: &'a mut RandomChooser,
    ) -> NodeRandomSource<'a> {
        NodeRandomSource {
            chooser,
            stream: node
                .bus
                .as_ref()
                .map_or(node.run_id_stream, |bus| bus.stream),
        }
    }
}

impl RandomSource for NodeRandomSource<'_> {
    fn below(&mut self, topic: &'static str, n: u64, default: DefaultChoice) -> u64 {
        self.chooser.one_of(self.stream, topic, n, default)
    }
}

/// An event on a cluster bus connection.
#[derive(Copy, Clone, Debug)]
enum BusEvent {
    Connected,
    Failed,
    Message(BusMessage),
    Closed,
}

fn way_of(side: ConnectionSide) -> BusDirection {
    match side {
        ConnectionSide::Initiator => BusDirection::Out,
        ConnectionSide::Acceptor => BusDirection::In,
    }
}

fn side_of(way: BusDirection) -> ConnectionSide {
    match way {
        BusDirection::Out => ConnectionSide::Initiator,
        BusDirection::In => ConnectionSide::Acceptor,
    }
}

/// The cluster bus port of a modelled server.
#[derive(Copy, Clone)]
pub(super) struct BusPort(pub(super) NodeId);

impl SocketOwner for BusPort {
    /// Only sets the keepalive. A node learns the peer of a bus connection from its first packet.
    fn accept(self, run: &mut ActiveRun<'_>, conn: ConnId, sched: &mut Scheduler) {
        let version = run.modelled_server(self.0).version;
        let keepalive = run.node_mut(self.0).config.bus_keepalive(version);
        (run.state.net).set_keepalive(sched, conn, ConnectionSide::Acceptor, keepalive);
    }

    fn connected(
        self,
        run: &mut ActiveRun<'_>,
        end: ReceivingEndpoint,
        outcome: Result<(), ConnectFailure>,
        sched: &mut Scheduler,
    ) {
        let event = outcome.map_or(BusEvent::Failed, |()| BusEvent::Connected);
        run.queue_bus_event(self.0, end, event, sched);
    }

    #[inline]
    fn receive(
        self,
        run: &mut ActiveRun<'_>,
        end: ReceivingEndpoint,
        message: &Message,
        sched: &mut Scheduler,
    ) {
        if let Message::Bus(message) = *message {
            run.queue_bus_event(self.0, end, BusEvent::Message(message), sched);
        }
    }

    fn closed(
        self,
        run: &mut ActiveRun<'_>,
        end: ReceivingEndpoint,
        _how: CloseReason,
        sched: &mut Scheduler,
    ) {
        run.queue_bus_event(self.0, end, BusEvent::Closed, sched);
    }

    #[inline(always)]
    fn poll(self, run: &mut ActiveRun<'_>, sched: &mut Scheduler) {
        run.run_or_schedule_turn(self.0, sched);
    }
}

impl ActiveRun<'_> {
    fn bus_links_mut(&mut self, id: NodeId) -> Option<&mut BusLinks> {
        self.modelled_server(id).bus.as_mut()
    }

    /// Opens or closes a node's cluster bus port.
    pub(super) fn listen_on_bus(&mut self, id: NodeId, listens: bool) {
        if self.state.plan.cluster.is_some() {
            let host = self.state.plan.bus_host(id);
            self.state.net.listen(host, listens);
        }
    }

    /// Returns the node at the other end of a bus connection.
    fn bus_peer(&self, conn: ConnId, side: ConnectionSide) -> NodeId {
        let host = self.state.net.host(conn, side.other());
        NodeId((host.0 as usize - self.state.nodes.len()) as u16)
    }

    /// Opens a bus connection. Only the accepting end sets `TCP_NODELAY` (`clusterAcceptHandler`;
    /// `anetTcpGenericConnect` does not).
    pub(super) fn dial_bus(&mut self, id: NodeId, peer: NodeId, at: Time, sched: &mut Scheduler) {
        let from = self.state.plan.bus_host(id);
        let to = self.state.plan.bus_host(peer);
        let conn = self.state.net.connect(sched, at, from, to, 0);
        self.state.net.clear_nodelay(conn);
        if let Some(bus) = self.bus_links_mut(id) {
            *bus.link_mut(peer, BusDirection::Out) = Some(conn);
        }
        self.emit_tcp(TcpEvent::Dialled { conn, from, to }, sched);
    }

    pub(super) fn send_on_bus(
        &mut self,
        id: NodeId,
        (peer, way): (NodeId, BusDirection),
        message: BusMessage,
        at: Time,
        sched: &mut Scheduler,
    ) {
        let Some(conn) = self
            .bus_links_mut(id)
            .and_then(|bus| *bus.link_mut(peer, way))
        else {
            return;
        };
        let message = Message::Bus(message);
        self.transmit(at, (conn, side_of(way)), message, sched);
    }

    pub(super) fn close_bus_link(
        &mut self,
        id: NodeId,
        (peer, way): (NodeId, BusDirection),
        at: Time,
        sched: &mut Scheduler,
    ) {
        if let Some(conn) = self
            .bus_links_mut(id)
            .and_then(|bus| bus.link_mut(peer, way).take())
        {
            self.state.net.close(sched, at, conn, side_of(way));
        }
    }

    /// Queues a bus event for the node's next turn, unless the connection has been replaced.
    ///
    /// An accepted connection replaces the peer's inbound link only with its first packet
    /// (`getNodeFromLinkAndMsg`, 8.0.1, cluster_legacy.c:2917). Until then, replies use the old link.
    fn queue_bus_event(
        &mut self,
        id: NodeId,
        ReceivingEndpoint { conn, side, .. }: ReceivingEndpoint,
        event: BusEvent,
        sched: &mut Scheduler,
    ) {
        let peer = self.bus_peer(conn, side);
        let way = way_of(side);
        let Some(bus) = self.bus_links_mut(id) else {
            return;
        };

        let link = bus.link_mut(peer, way);
        let replaced = if *link == Some(conn) {
            None
        } else if way == BusDirection::In && matches!(event, BusEvent::Message(_)) {
            link.replace(conn)
        } else {
            return;
        };

        let input = match event {
            BusEvent::Connected => BusLinkEvent::Connected,
            BusEvent::Failed => {
                *link = None;
                BusLinkEvent::Failed
            }
            BusEvent::Message(message) => BusLinkEvent::Message(way, message),
            BusEvent::Closed => {
                *link = None;
                BusLinkEvent::Closed(way)
            }
        };

        if let Some(old) = replaced {
            let now = sched.now();
            self.state.net.close(sched, now, old, side);
        }
        self.modelled_server(id)
            .server
            .deliver(Input::Bus(peer, input));
    }

    /// Returns the network hosts of a node: its client port and, in a cluster, its bus port.
    pub(super) fn hosts_of(&self, id: NodeId) -> impl Iterator<Item = HostId> + use<> {
        let plan = &self.state.plan;
        let bus = plan.cluster.as_ref().map(|_| plan.bus_host(id));
        [Some(plan.node_host(id)), bus].into_iter().flatten()
    }
}
