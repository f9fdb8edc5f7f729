//! The cluster bus of the test harness, with a fixed delay and partitions.

use std::collections::VecDeque;
use std::sync::Arc;

use rebound_engine::{Duration, Time};
use rebound_server::valkey::{
    BusDirection, BusLinkEvent, BusMessage, ClusterEvent, Command, Config, HASH_SLOTS, HashSlot,
    InitialClusterLayout, Input, NodeId, Server, ServerEvent, WriteId,
};

use super::Harness;

/// A connection that one node has opened to another.
struct BusConnection {
    from: NodeId,
    to: NodeId,
    connected: bool,
    /// Messages in flight towards `to`, with their arrival times.
    forward: VecDeque<(Time, BusMessage)>,
    backward: VecDeque<(Time, BusMessage)>,
}

#[derive(Default)]
pub(super) struct HarnessClusterBus {
    links: Vec<BusConnection>,
    delay: Duration,
    /// Pairs of nodes that cannot reach each other.
    partitions: Vec<(NodeId, NodeId)>,
}

impl Harness {
    /// Starts a cluster whose slots are divided evenly among the primaries, in order.
    pub fn cluster(
        version: &str,
        replica_of: &[Option<NodeId>],
        tune: impl Fn(&mut Config),
    ) -> Harness {
        Harness::cluster_with_tags(version, replica_of, 1, tune)
    }

    /// Like [`Harness::cluster`], with `keys_per_tag` consecutive keys in each slot.
    pub fn cluster_with_tags(
        version: &str,
        replica_of: &[Option<NodeId>],
        keys_per_tag: u32,
        tune: impl Fn(&mut Config),
    ) -> Harness {
        let primaries = replica_of.iter().filter(|of| of.is_none()).count() as u16;
        let mut next = 0;
        let mut deal = |of: &Option<NodeId>| {
            if of.is_some() {
                return Vec::new();
            }
            let at = |n: u16| (u32::from(n) * u32::from(HASH_SLOTS) / u32::from(primaries)) as u16;
            next += 1;
            vec![(HashSlot(at(next - 1)), HashSlot(at(next) - 1))]
        };
        let spec = InitialClusterLayout {
            slots: replica_of.iter().map(&mut deal).collect(),
            replica_of: replica_of.to_vec(),
            alone: vec![false; replica_of.len()],
            loaded: false,
            keys_per_tag,
            slots_move: true,
        };
        Harness::cluster_of(version, spec, tune)
    }

    /// Starts the cluster that `spec` describes.
    pub fn cluster_of(
        version: &str,
        spec: InitialClusterLayout,
        tune: impl Fn(&mut Config),
    ) -> Harness {
        let spec = Arc::new(spec);
        let replica_of = &spec.replica_of;
        let mut harness = Harness::unstarted(version, replica_of.len() as u16, tune);
        for (index, of) in replica_of.iter().enumerate() {
            let id = NodeId(index as u16);
            let mut server = Server::in_cluster(id, spec.clone());
            server.reset(of.unwrap_or(id));
            harness.nodes[index].server = server;
        }
        harness.begin();
        harness
    }

    /// Sets the latency of bus messages that are sent from now on.
    pub fn delay_bus(&mut self, delay: Duration) {
        self.bus.delay = delay;
    }

    /// Partitions two nodes on the bus. Messages between them are dropped.
    pub fn partition_bus(&mut self, one: NodeId, other: NodeId) {
        self.bus.partitions.push((one, other));
    }

    /// Ends all partitions of the bus.
    pub fn heal_bus(&mut self) {
        self.bus.partitions.clear();
        for index in 0..self.bus.links.len() {
            self.connect_bus(index);
        }
        self.settle();
    }

    fn are_partitioned(&self, one: NodeId, other: NodeId) -> bool {
        let partitions = &self.bus.partitions;
        partitions.contains(&(one, other)) || partitions.contains(&(other, one))
    }

    pub(super) fn dial_bus(&mut self, from: NodeId, to: NodeId) {
        if !self.nodes[usize::from(to.0)].running {
            self.server_mut(from)
                .deliver(Input::Bus(to, BusLinkEvent::Failed));
            return;
        }
        self.bus.links.push(BusConnection {
            from,
            to,
            connected: false,
            forward: VecDeque::new(),
            backward: VecDeque::new(),
        });
        self.connect_bus(self.bus.links.len() - 1);
    }

    fn connect_bus(&mut self, index: usize) {
        let link = &self.bus.links[index];
        let from = link.from;
        let to = link.to;
        if !link.connected && !self.are_partitioned(from, to) {
            self.bus.links[index].connected = true;
            self.server_mut(from)
                .deliver(Input::Bus(to, BusLinkEvent::Connected));
        }
    }

    pub(super) fn send_on_bus(
        &mut self,
        node: NodeId,
        peer: NodeId,
        way: BusDirection,
        message: BusMessage,
    ) {
        if self.are_partitioned(node, peer) {
            return;
        }
        let at = self.now + self.bus.delay;
        let links = &mut self.bus.links;
        match way {
            BusDirection::Out => {
                let link = links.iter_mut().find(|l| l.from == node && l.to == peer);
                link.expect("a link").forward.push_back((at, message));
            }
            BusDirection::In => {
                // The peer may have closed the link in the meantime.
                if let Some(link) = links.iter_mut().find(|l| l.from == peer && l.to == node) {
                    link.backward.push_back((at, message));
                }
            }
        }
    }

    pub(super) fn close_bus_link(&mut self, node: NodeId, peer: NodeId, way: BusDirection) {
        let (from, to, peer_way) = match way {
            BusDirection::Out => (node, peer, BusDirection::In),
            BusDirection::In => (peer, node, BusDirection::Out),
        };
        let links = &mut self.bus.links;
        let before = links.len();
        links.retain(|link| link.from != from || link.to != to);
        if links.len() < before {
            self.server_mut(peer)
                .deliver(Input::Bus(node, BusLinkEvent::Closed(peer_way)));
        }
    }

    /// Closes all bus connections of a node whose process has died.
    pub(super) fn close_bus_links(&mut self, node: NodeId) {
        let (gone, kept) = std::mem::take(&mut self.bus.links)
            .into_iter()
            .partition(|link| link.from == node || link.to == node);
        self.bus.links = kept;
        let gone: Vec<BusConnection> = gone;
        for link in gone {
            if link.to == node {
                let input = if link.connected {
                    BusLinkEvent::Closed(BusDirection::Out)
                } else {
                    BusLinkEvent::Failed
                };
                self.server_mut(link.from).deliver(Input::Bus(node, input));
            } else {
                let closed = BusLinkEvent::Closed(BusDirection::In);
                self.server_mut(link.to).deliver(Input::Bus(node, closed));
            }
        }
    }

    /// Delivers the messages that are due, and returns whether there were any.
    pub(super) fn deliver_bus(&mut self) -> bool {
        let now = self.now;
        let due = |queue: &mut VecDeque<(Time, BusMessage)>| {
            if queue.front()?.0 > now {
                return None;
            }
            queue.pop_front().map(|(_, message)| message)
        };
        let mut arrivals = Vec::new();
        for link in &mut self.bus.links {
            while let Some(message) = due(&mut link.forward) {
                arrivals.push((link.to, link.from, BusDirection::In, message));
            }
            while let Some(message) = due(&mut link.backward) {
                arrivals.push((link.from, link.to, BusDirection::Out, message));
            }
        }
        for (node, peer, way, message) in &arrivals {
            let input = BusLinkEvent::Message(*way, *message);
            self.server_mut(*node).deliver(Input::Bus(*peer, input));
        }
        !arrivals.is_empty()
    }

    pub(super) fn next_on_bus(&self) -> Time {
        let heads = self.bus.links.iter().flat_map(|link| {
            let heads = [link.forward.front(), link.backward.front()];
            heads.into_iter().flatten().map(|(at, _)| *at)
        });
        heads.min().unwrap_or(Time::NEVER)
    }

    /// Returns a key whose slot `node` believes that it owns.
    pub fn key_of(&self, node: NodeId) -> u32 {
        let owner = |key: &u32| self.server(node).slot_owner(HashSlot::of_key(*key, 1));
        let found = (0..).find(|key| owner(key) == Some(node));
        found.expect("a node with slots has keys")
    }

    /// Returns a `SET` of `key` with a fresh value.
    pub fn set_key(&mut self, key: u32) -> Command {
        self.writes += 1;
        Command::Set(key, WriteId(self.writes))
    }

    /// Returns the cluster events so far, each with the node that reported it.
    pub fn cluster_events(&self) -> impl Iterator<Item = (NodeId, ClusterEvent)> + '_ {
        self.events.iter().filter_map(|(node, event)| {
            let ServerEvent::Cluster(what) = *event else {
                return None;
            };
            Some((*node, what))
        })
    }
}
