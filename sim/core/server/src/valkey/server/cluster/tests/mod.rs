//! Unit tests of version differences, on a single cluster node that is fed packets.

use super::node::{BusLinkState, NodeFailureFlag};
use super::packet::{GossipEntry, Packet, PacketBody};
use super::*;
use crate::valkey::{
    Behaviour, BusKind, Config, MessagePayloadStore, RandomSource, VersionRuleAccessor,
};
use rebound_engine::{DefaultChoice, RandomChooser, StreamId};

mod light_header;
mod repeated_meet;
mod slot_claims;
mod votes;

const A: NodeId = NodeId(0);
const B: NodeId = NodeId(1);
const C: NodeId = NodeId(2);
const D: NodeId = NodeId(3);
const E: NodeId = NodeId(4);

struct TestRandom(RandomChooser, StreamId);

impl TestRandom {
    fn new() -> TestRandom {
        let mut chooser = RandomChooser::default();
        let stream = chooser.stream("dice");
        chooser.reset(1);
        TestRandom(chooser, stream)
    }
}

impl RandomSource for TestRandom {
    fn below(&mut self, topic: &'static str, n: u64, calm: DefaultChoice) -> u64 {
        self.0.one_of(self.1, topic, n, calm)
    }
}

/// A single node whose links to all peers are established.
struct TestNode {
    cluster: Cluster,
    version: &'static Behaviour,
    config: Config,
    now: Time,
    payloads: MessagePayloadStore,
    random: TestRandom,
    effects: Vec<Effect>,
}

impl TestNode {
    /// B is a replica of A; all others are primaries with a slot each.
    fn new(version: &str, me: NodeId, nodes: u16, node_timeout: Duration) -> TestNode {
        let slot = |node: u16| match NodeId(node) {
            B => Vec::new(),
            _ => vec![(HashSlot(node), HashSlot(node))],
        };
        let spec = InitialClusterLayout {
            slots: (0..nodes).map(slot).collect(),
            replica_of: (0..nodes).map(|n| (NodeId(n) == B).then_some(A)).collect(),
            alone: vec![false; usize::from(nodes)],
            loaded: false,
            keys_per_tag: 1,
            slots_move: false,
        };
        let mut cluster = Cluster::new(me, Arc::new(spec));
        for node in &mut cluster.nodes {
            node.link.state = BusLinkState::Connected;
        }
        cluster.server_view.replica_offset = 1_000;
        TestNode {
            cluster,
            version: Behaviour::named(version).expect("a version"),
            config: Config {
                cluster_node_timeout: node_timeout,
                ..Config::default()
            },
            now: Time::ZERO + Duration::secs(100),
            payloads: MessagePayloadStore::default(),
            random: TestRandom::new(),
            effects: Vec::new(),
        }
    }

    fn turn<R>(&mut self, act: impl FnOnce(&mut Cluster, &mut EventLoopTurn<'_>) -> R) -> R {
        let addresses = AddressBook::new([]);
        let mut turn = self.payloads.turn(
            self.now,
            &mut self.config,
            self.version,
            &addresses,
            &mut self.random,
            &mut self.effects,
        );
        act(&mut self.cluster, &mut turn)
    }

    /// Builds a packet from `sender`, using this node's record of it.
    fn packet_from(&mut self, sender: NodeId, body: PacketBody) -> Packet {
        let node = self.cluster.node(sender);
        let (replicaof, config_epoch, shard) = (node.replicaof, node.config_epoch, node.shard);
        let claimed = self.cluster.owners.slots_of(replicaof.unwrap_or(sender));
        Packet {
            sender,
            shard,
            replicaof,
            nofailover: false,
            primary_failed: false,
            multi_meet: true,
            supports_light_header: true,
            paused: false,
            force_ack: false,
            up: true,
            current_epoch: self.cluster.current_epoch,
            config_epoch,
            offset: 1_000,
            slots: self.payloads.packets.keep_slots(&claimed),
            forgotten: Box::default(),
            body,
        }
    }

    fn receive(&mut self, packet: Packet) {
        self.receive_as(BusKind::Ping, packet);
    }

    fn receive_as(&mut self, kind: BusKind, packet: Packet) {
        let sender = packet.sender;
        let message = self.payloads.packets.store(kind, packet);
        self.turn(|cluster, turn| cluster.process_packet(sender, BusDirection::In, message, turn));
    }

    /// Delivers a PING from `sender` that gossips about `node`.
    fn receive_gossip(&mut self, sender: NodeId, node: NodeId, health: NodeFailureFlag) {
        self.payloads.packets.draft.begin(self.cluster.nodes.len());
        self.payloads.packets.draft.push(GossipEntry {
            node,
            health,
            pong_received: (self.now.0 / 1_000_000_000) as u32,
        });
        let packet = self.packet_from(sender, PacketBody::Gossip);
        self.receive(packet);
    }

    /// Returns the packets of this kind that the node has sent.
    fn sent(&self, kind: BusKind) -> Vec<&Packet> {
        let packet = |effect: &Effect| {
            let Effect::BusSend(_, _, message) = effect else {
                return None;
            };
            (message.kind == kind).then_some(message.packet)
        };
        let ids = self.effects.iter().filter_map(packet);
        ids.filter_map(|id| self.payloads.packets.get(id)).collect()
    }
}

/// PR 2154. Measured with six nodes until a replica was elected: at a node timeout of 2 s, 8.x
/// connected 260 times and 9.1.2 215 times; at 5 s, 412 to 495 and 130 to 140 times.
#[test]
fn reconnects_are_throttled_since_9_0() {
    for (version, node_timeout, every) in [
        ("8.1", 2, 100),
        ("8.1", 5, 100),
        ("9.0", 2, 100),
        ("9.0", 5, 300),
        ("9.1", 15, 800),
    ] {
        let mut node = TestNode::new(version, C, 6, Duration::secs(node_timeout));
        let mut dialled = Vec::new();
        for cron in 0..100 {
            node.turn(|cluster, turn| {
                cluster.link_lost(A);
                let mut budget = cluster.reconnect_budget(turn.config.cluster_node_timeout);
                cluster.handle_reconnect(A, &mut budget, turn);
            });
            if node
                .effects
                .drain(..)
                .any(|e| matches!(e, Effect::BusDial(A)))
            {
                dialled.push(cron * 100);
            }
            node.now += Duration::millis(100);
        }
        let apart = dialled.windows(2).map(|pair| pair[1] - pair[0]);
        assert!(apart.clone().count() > 5);
        assert!(
            apart.clone().all(|ms| ms == every),
            "{version}: {dialled:?}"
        );
    }
}

/// PR 1184, in 8.1 only: D has reported A, and has lost its slots since.
#[test]
fn in_8_1_reports_from_former_voters_are_ignored() {
    for (version, fails) in [
        ("8.0.1", true),
        ("8.0.9", true),
        ("8.1.1", false),
        ("8.1", false),
        ("9.0", true),
        ("9.1", true),
    ] {
        let mut node = TestNode::new(version, C, 6, Duration::secs(2));
        node.receive_gossip(D, A, NodeFailureFlag::PossiblyFailing);
        node.receive_gossip(E, A, NodeFailureFlag::PossiblyFailing);
        node.cluster.del_node_slots(D);
        node.cluster.node_mut(A).health = NodeFailureFlag::PossiblyFailing;
        node.turn(|cluster, turn| cluster.mark_node_as_failing_if_needed(A, turn));
        assert_eq!(node.cluster.node(A).is_failed(), fails, "{version}");
    }
}

/// Up to 8.0 only a voting primary can withdraw its report.
#[test]
fn a_replica_takes_back_the_report_it_made_as_a_primary_from_8_1_on() {
    for (version, reports) in [("8.0.9", 1), ("8.1", 0), ("9.0", 0)] {
        let mut node = TestNode::new(version, C, 6, Duration::secs(2));
        node.receive_gossip(D, A, NodeFailureFlag::PossiblyFailing);
        node.cluster.del_node_slots(D);
        node.receive_gossip(D, A, NodeFailureFlag::Reachable);
        let now = node.now;
        let left = node
            .cluster
            .node_mut(A)
            .count_reports(Duration::secs(2), now);
        assert_eq!(left, reports, "{version}");
    }
}

/// PR 2512: D can reach A, but this node cannot.
#[test]
fn gossiped_pongs_of_an_unreachable_node_count_up_to_8_1() {
    for (version, is_trusted) in [
        ("8.0.1", true),
        ("8.1", true),
        ("9.0", false),
        ("9.1", false),
    ] {
        let mut node = TestNode::new(version, C, 4, Duration::secs(2));
        let before = node.cluster.node(A).pong_received;
        node.cluster.node_mut(A).health = NodeFailureFlag::PossiblyFailing;
        node.receive_gossip(D, A, NodeFailureFlag::Reachable);
        let heard = node.cluster.node(A).pong_received > before;
        assert_eq!(heard, is_trusted, "{version}");
    }
}

/// PR 1777 and PR 2811: A announces under epoch 5 that it replicates B. Depending on the version, a
/// node that knows a later epoch of B or A drops the packet. A replica has its primary's epoch.
#[test]
fn stale_demotion_packets_are_dropped_by_version() {
    for (version, b_is_later, a_is_later) in [
        ("8.0.1", false, false),
        ("8.0.9", true, false),
        ("8.1", true, false),
        ("9.0.4", true, false),
        ("9.0.5", true, true),
        ("9.1", true, true),
    ] {
        for (later, b_replicates, drops) in [
            (B, None, b_is_later),
            (A, None, a_is_later),
            (A, Some(A), b_is_later),
        ] {
            let mut node = TestNode::new(version, C, 4, Duration::secs(2));
            node.cluster.set_replicaof(B, b_replicates);
            let mut packet = node.packet_from(A, PacketBody::Nothing);
            packet.replicaof = Some(B);
            packet.config_epoch = 5;
            node.cluster.node_mut(B).config_epoch = 1;
            node.cluster.node_mut(later).config_epoch = 7;
            node.receive(packet);
            let dropped = node.cluster.node(A).is_primary();
            assert_eq!(dropped, drops, "{version}, {later:?}, {b_replicates:?}");
        }
    }
}

/// `clusterProcessPacket` (8.0.1, cluster_legacy.c:3328): B has replaced A under epoch 5, and has
/// taken epoch 7 by the time A announces its demotion.
#[test]
fn a_stale_demotion_packet_resets_the_new_primarys_own_epoch_in_8_0_1() {
    for (version, epoch) in [("8.0.1", 5), ("8.0.9", 7), ("9.1", 7)] {
        let mut node = TestNode::new(version, B, 4, Duration::secs(2));
        node.cluster.set_replicaof(B, None);
        node.cluster.node_mut(B).config_epoch = 7;
        node.cluster.current_epoch = 7;
        let mut packet = node.packet_from(A, PacketBody::Nothing);
        packet.replicaof = Some(B);
        packet.config_epoch = 5;
        node.receive(packet);
        assert_eq!(node.cluster.myself().config_epoch, epoch, "{version}");
    }
}

/// PR 4171: A answers no PING, but keeps sending other data.
#[test]
fn a_connection_without_a_pong_is_renewed_by_newer_patches() {
    for (version, renews) in [("8.1.11", false), ("9.1.3", false), ("9.1.4", true)] {
        let mut node = TestNode::new(version, C, 4, Duration::secs(2));
        let now = node.now;
        let a = node.cluster.node_mut(A);
        a.link.opened_at = Time::ZERO;
        a.ping_sent = Some(Time(now.0 - Duration::millis(2_100).0));
        a.data_received = now;
        node.turn(Cluster::cron);
        let closes = |effect: &Effect| matches!(effect, Effect::BusClose(A, BusDirection::Out));
        assert_eq!(node.effects.iter().any(closes), renews, "{version}");
    }
}

/// PR 3258: up to 9.0, any three of the other ten nodes. Since 9.1, consecutive nodes, so there are
/// only as many sets as nodes.
#[test]
fn gossip_is_about_any_nodes_or_about_neighbours_from_9_1_on() {
    for (version, neighbours) in [("8.1", false), ("9.0", false), ("9.1", true)] {
        let mut node = TestNode::new(version, C, 12, Duration::secs(2));
        let mut sets = std::collections::BTreeSet::new();
        for _ in 0..200 {
            node.turn(|cluster, turn| cluster.send_ping(D, BusDirection::Out, BusKind::Ping, turn));
            let Some(Effect::BusSend(_, _, ping)) = node.effects.pop() else {
                panic!("a PING is sent")
            };
            let gossip = node.payloads.packets.gossip(ping.packet);
            let mut about: Vec<_> = gossip.iter().map(|entry| entry.node.0).collect();
            about.sort_unstable();
            assert_eq!(about.len(), 3, "{version}");
            sets.insert(about);
        }
        assert_eq!(sets.len() <= 12, neighbours, "{version}: {}", sets.len());
    }
}

#[test]
fn a_large_cluster_gossips_about_a_tenth_of_its_nodes_and_all_that_may_have_failed() {
    for version in ["8.0.1", "9.1"] {
        let mut node = TestNode::new(version, C, 500, Duration::secs(2));
        node.cluster.node_mut(E).health = NodeFailureFlag::PossiblyFailing;
        node.cluster.pfail_nodes = 1;
        for _ in 0..20 {
            node.turn(|cluster, turn| cluster.send_ping(D, BusDirection::Out, BusKind::Ping, turn));
            let Some(Effect::BusSend(_, _, ping)) = node.effects.pop() else {
                panic!("a PING is sent")
            };
            let gossip = node.payloads.packets.gossip(ping.packet);
            let about: std::collections::BTreeSet<_> = gossip.iter().map(|it| it.node).collect();
            // A row of 52 can contain all of C, D and E.
            assert!((50..=51).contains(&about.len()), "{version}: {about:?}");
            assert_eq!(about.len(), gossip.len(), "{version}");
            assert_eq!(
                [C, D, E].map(|it| about.contains(&it)),
                [false, false, true]
            );
        }
    }
}

/// PR 2227: the best replica's request has FORCEACK, so voters that have not seen the FAIL vote for
/// it.
#[test]
fn the_best_replica_sets_forceack_since_9_1() {
    for (version, forces) in [("8.1", false), ("9.0", false), ("9.1", true), ("9.2", true)] {
        let mut node = TestNode::new(version, B, 4, Duration::secs(2));
        node.cluster.server_view.data_age = Some(Duration::ZERO);
        node.turn(|cluster, turn| {
            cluster.process_fail(A, turn);
            cluster.before_sleep(turn);
        });
        for _ in 0..12 {
            node.now += Duration::millis(100);
            node.turn(Cluster::handle_replica_failover);
        }
        let requests = node.sent(BusKind::FailoverAuthRequest);
        assert!(!requests.is_empty(), "{version}");
        let forced = requests.iter().all(|packet| packet.force_ack);
        assert_eq!(forced, forces, "{version}");
    }
}

/// PR 1813. Measured: peers learn of an epoch taken without a vote after 6 to 12 ms with 8.1 and
/// later, and after 600 ms with 8.0.1.
#[test]
fn an_epoch_bump_is_broadcast_since_8_1() {
    for (version, told) in [
        ("8.0.1", 0),
        ("8.0.9", 0),
        ("8.1.1", 3),
        ("9.0", 3),
        ("9.1", 3),
    ] {
        let mut node = TestNode::new(version, A, 4, Duration::secs(2));
        node.turn(|cluster, turn| {
            cluster.bump_config_epoch(turn);
            cluster.before_sleep(turn);
        });
        let epoch = node.cluster.current_epoch;
        let pongs = node.sent(BusKind::Pong);
        assert_eq!(pongs.len(), told, "{version}");
        assert!(pongs.iter().all(|pong| pong.config_epoch == epoch));
    }
}

/// B learns that its primary A replicates E, and follows E too. Since 9.0 it broadcasts that.
#[test]
fn a_sub_replica_broadcasts_its_new_primary_since_9_0() {
    for (version, told) in [("8.0.9", 0), ("8.1", 0), ("9.0", 4), ("9.1", 4)] {
        let mut node = TestNode::new(version, B, 5, Duration::secs(2));
        node.cluster.node_mut(E).shard = A;
        let mut packet = node.packet_from(A, PacketBody::Nothing);
        packet.replicaof = Some(E);
        packet.config_epoch = 9;
        node.receive(packet);
        assert_eq!(node.cluster.myself().replicaof, Some(E), "{version}");
        node.effects.clear();
        node.turn(Cluster::before_sleep);
        assert_eq!(node.sent(BusKind::Pong).len(), told, "{version}");
    }
}

/// `bisect` swaps single rules, so the rule must decide, whatever the version.
#[test]
fn a_swapped_rule_overrides_the_version() {
    for (version, donor, pongs) in [("7.0", "8.0.1", 3), ("8.0.1", "7.0", 0)] {
        let mut node = TestNode::new(version, B, 4, Duration::secs(2));
        let donor = Behaviour::named(donor).expect("a version");
        let rule = VersionRuleAccessor::between(node.version, donor)
            .find(|rule| rule.name == "cluster.broadcasts_replicate")
            .expect("a rule in which the versions differ");
        node.version = rule.swap_in(node.version, donor);
        let reply = node.turn(|cluster, turn| cluster.replicate_command(C, false, turn));
        assert!(reply.is_ok(), "{version}");
        assert_eq!(node.sent(BusKind::Pong).len(), pongs, "{version}");
    }
}

/// Seen with 8.0.1, 8.1.1, 9.0.3 and 9.1.0, after a `CLUSTER MEET` between members.
#[test]
fn a_meet_from_a_known_node_closes_the_outbound_link_since_8_1() {
    for (version, kind, known_for, closes) in [
        ("8.0.1", BusKind::Meet, 3, false),
        ("8.1.1", BusKind::Meet, 3, true),
        ("9.1", BusKind::Meet, 3, true),
        ("9.1", BusKind::Meet, 2, false),
        ("9.1", BusKind::Ping, 3, false),
    ] {
        let mut node = TestNode::new(version, C, 4, Duration::secs(2));
        node.cluster.node_mut(A).added_at = node.now;
        node.now += Duration::secs(known_for);
        let packet = node.packet_from(A, PacketBody::Nothing);
        node.receive_as(kind, packet);
        let case = format!("{version}, {kind:?}, {known_for} s");
        assert_eq!(node.cluster.has_link(A), !closes, "{case}");
        assert_eq!(node.sent(BusKind::Pong).len(), 1, "{case}");
    }
}

/// `createClusterNode` (8.1.1, cluster_legacy.c:1581): D enters the table by gossip or by a
/// handshake, and never connects back.
#[test]
fn a_new_peer_gets_no_meet_within_the_handshake_timeout() {
    for (version, by_gossip) in [("8.1.1", true), ("8.1.1", false), ("9.1", true)] {
        let mut node = TestNode::new(version, C, 4, Duration::secs(2));
        let pong = node.packet_from(D, PacketBody::Nothing);
        let reply = node.turn(|cluster, turn| cluster.forget_command(D, turn));
        assert!(reply.is_ok(), "{version}");
        // The ban expires.
        node.now += Duration::secs(70);
        node.turn(|cluster, turn| {
            if by_gossip {
                cluster.add_gossiped_node(D, NodeFailureFlag::Reachable, turn);
            } else {
                cluster.process_meet(D, turn);
                cluster.complete_handshake(D, &pong, turn);
            }
        });
        let peer = node.cluster.node_mut(D);
        peer.link.state = BusLinkState::Connected;
        peer.multi_meet = true;
        for (wait, meets) in [(Duration::secs(2), 0), (Duration::millis(100), 1)] {
            node.now += wait;
            assert!(node.turn(|cluster, turn| cluster.check_handshake(D, turn)));
            let sent = node.sent(BusKind::Meet).len();
            assert_eq!(sent, meets, "{version}, {by_gossip}");
        }
    }
}
