//! Cluster mode: C69 to C71, slots, redirects and manual failovers.

use rebound_engine::{Duration, Time};
use rebound_server::valkey::{
    AddressBook, ClusterEvent, ClusterFailover, ClusterHealth, Command, ErrorKind, HASH_SLOTS,
    HashSlot, ManualFailoverOutcome, MembershipSubcommand, NodeId, Redirect, RedirectKind, Reply,
    Script, SetSlot, VoteRefusal, WriteId,
};

use rebound_harness::{A, B, C, Harness};

use crate::versions::CLUSTERS;

mod by_version;
mod elections;
mod empty_shards;
mod manual;
mod membership;
mod migration;
mod moving_keys;
mod news;
mod pubsub;
mod quorum;
mod resharding;
mod restarts;
mod role_changes;
mod stray_keys;
mod votes;

const D: NodeId = NodeId(3);
const E: NodeId = NodeId(4);
const TIMEOUT: Duration = Duration::secs(2);

/// Three primaries, A, C and D, and B, a replica of A.
fn cluster(version: &str) -> Harness {
    Harness::cluster(version, &[None, Some(A), None, None], |config| {
        config.cluster_node_timeout = TIMEOUT;
    })
}

/// Like [`cluster`], with a second replica E of A.
fn two_replicas(version: &str) -> Harness {
    Harness::cluster(version, &[None, Some(A), None, None, Some(A)], |config| {
        config.cluster_node_timeout = TIMEOUT;
    })
}

fn with_two_replicas() -> Harness {
    two_replicas("8.0.1")
}

fn moved(key: u32, to: NodeId, reply: Option<Reply>) -> bool {
    let expected = (HashSlot::of_key(key, 1), AddressBook::of(to));
    matches!(
        reply,
        Some(Reply::Redirect(Redirect { kind: RedirectKind::Moved(slot), to, .. }))
            if (slot, to) == expected
    )
}

fn asked(harness: &mut Harness, node: NodeId, command: Command) -> Option<Reply> {
    let admin = harness.connect(node);
    harness.ask(admin, command)
}

fn fail_over(harness: &mut Harness, node: NodeId, how: ClusterFailover) -> Option<Reply> {
    asked(harness, node, Command::ClusterFailover(how))
}

fn saw(harness: &Harness, node: NodeId, what: impl Fn(ClusterEvent) -> bool) -> usize {
    let events = harness.cluster_events();
    events
        .filter(|(who, seen)| *who == node && what(*seen))
        .count()
}

fn marks_fail(harness: &Harness, node: NodeId, failed: NodeId) -> bool {
    saw(harness, node, |what| {
        what == ClusterEvent::Failed { peer: failed }
    }) > 0
}

/// Asserts that no two nodes claim a slot under one epoch, and that all agree on every slot.
fn assert_agreed(harness: &Harness, nodes: u16) {
    for slot in (0..HASH_SLOTS).map(HashSlot) {
        let owner = harness.server(A).slot_owner(slot);
        for node in 0..nodes {
            assert_eq!(
                harness.server(NodeId(node)).slot_owner(slot),
                owner,
                "{slot:?}"
            );
        }
    }
    let primaries: Vec<_> = (0..nodes)
        .map(NodeId)
        .filter(|n| harness.is_primary(*n))
        .collect();
    let mut epochs: Vec<_> = primaries
        .iter()
        .map(|node| harness.server(*node).config_epoch(*node))
        .collect();
    epochs.sort_unstable();
    epochs.dedup();
    assert_eq!(
        epochs.len(),
        primaries.len(),
        "every primary has an epoch of its own"
    );
}

/// Returns a `BLPOP` of an empty list, without a timeout.
fn pop(key: u32) -> Command {
    Command::BlPop {
        key,
        timeout_ms: 0,
        write: WriteId(99),
    }
}

#[test]
fn a_node_sends_a_client_to_the_owner_of_the_slot() {
    let mut harness = cluster("8.0.1");
    let key = harness.key_of(C);
    let set = harness.set_key(key);
    for node in [A, B, D] {
        assert!(moved(key, C, asked(&mut harness, node, set)));
    }
    assert_eq!(asked(&mut harness, C, set), Some(Reply::Ok));
    // Commands without keys run on any node.
    assert_eq!(asked(&mut harness, B, Command::Ping), Some(Reply::Pong));
}

#[test]
fn a_replica_serves_reads_of_its_primarys_slots_after_readonly_in_every_version() {
    for version in ["7.2.7", "8.0.0-rc1", "8.0.1"] {
        let mut harness = cluster(version);
        let (key, foreign) = (harness.key_of(A), harness.key_of(C));
        let set = harness.set_key(key);
        let client = harness.connect(B);
        assert!(moved(key, A, harness.ask(client, Command::Get(key))));
        assert_eq!(harness.ask(client, Command::ReadOnly), Some(Reply::Ok));
        assert_eq!(harness.ask(client, Command::Get(key)), Some(Reply::Nil));
        assert!(moved(key, A, harness.ask(client, set)));
        assert!(moved(
            foreign,
            C,
            harness.ask(client, Command::Get(foreign))
        ));
    }
}

#[test]
fn a_transaction_with_another_nodes_keys_is_aborted() {
    let mut harness = cluster("8.0.0-rc1");
    let (own, foreign) = (harness.key_of(A), harness.key_of(C));
    let client = harness.connect(A);
    assert_eq!(harness.ask(client, Command::Multi), Some(Reply::Ok));
    assert_eq!(harness.ask(client, Command::Get(own)), Some(Reply::Queued));
    assert!(moved(
        foreign,
        C,
        harness.ask(client, Command::Get(foreign))
    ));
    let aborted = Some(Reply::Error(ErrorKind::ExecAbort));
    assert_eq!(harness.ask(client, Command::Exec), aborted);
}

#[test]
fn keys_of_several_slots_in_one_command_are_refused() {
    let mut harness = cluster("8.0.1");
    let reply = asked(&mut harness, A, Command::MGet(1, 3));
    assert_eq!(reply, Some(Reply::Error(ErrorKind::CrossSlot)));
}

#[test]
fn what_standalone_servers_do_is_forbidden() {
    let mut harness = cluster("8.0.1");
    let failover = Command::Failover {
        to: None,
        force: false,
        timeout_ms: None,
    };
    let refused = Some(Reply::Error(ErrorKind::FailoverInCluster));
    assert_eq!(asked(&mut harness, A, failover), refused);
    assert_eq!(asked(&mut harness, A, Command::FailoverAbort), refused);
    let refused = Some(Reply::Error(ErrorKind::ReplicaOfInCluster));
    assert_eq!(asked(&mut harness, A, Command::ReplicaOf(None)), refused);
    // A client that declared the capability is not redirected by role.
    let client = harness.capa(B);
    let key = harness.key_of(A);
    assert!(moved(key, A, harness.ask(client, Command::Get(key))));
}

#[test]
fn cluster_slots_lists_ranges_with_owner_and_replicas() {
    let mut harness = cluster("8.0.1");
    let Some(Reply::Topology(id)) = asked(&mut harness, D, Command::ClusterSlots) else {
        panic!("a table");
    };
    let ranges = harness.topologies.get(id);
    let owners: Vec<_> = ranges.iter().map(|range| range.primary).collect();
    assert_eq!(owners, [A, C, D].map(AddressBook::of));
    assert_eq!(ranges[0].replicas, [AddressBook::of(B)]);
    assert!(ranges[1].replicas.is_empty());
    assert_eq!(ranges[2].last, HashSlot(HASH_SLOTS - 1));
    let mut alone = Harness::new("8.0.1", 1);
    let refused = Some(Reply::Error(ErrorKind::ClusterDisabled));
    assert_eq!(asked(&mut alone, A, Command::ClusterSlots), refused);
}

/// C69. With the bus 10 ms slow, writes wait for MFSTART's effect to reach the replica, the
/// votes, and the new owner's claim: four times the delay, as recorded with 200 ms.
#[test]
fn c69_a_manual_failover_postpones_writes_and_then_moves_them() {
    for version in CLUSTERS {
        let mut harness = cluster(version);
        harness.delay_bus(Duration::millis(10));
        let key = harness.key_of(A);
        let writer = harness.connect(A);
        let reader = harness.connect(A);
        assert_eq!(
            fail_over(&mut harness, B, ClusterFailover::Agreed),
            Some(Reply::Ok)
        );
        harness.advance(Duration::millis(10));
        let set = harness.set_key(key);
        assert_eq!(harness.ask(writer, set), None, "postponed");
        assert_eq!(
            harness.ask(reader, Command::Get(key)),
            Some(Reply::Nil),
            "reads are served"
        );
        harness.advance(Duration::millis(30));
        assert_eq!(harness.reply(writer), None);
        harness.advance(Duration::millis(110));
        assert!(moved(key, B, harness.reply(writer)));
        assert!(harness.is_primary(B) && !harness.is_primary(A));
        assert_eq!(asked(&mut harness, B, set), Some(Reply::Ok));
        harness.advance(Duration::secs(4));
        assert_agreed(&harness, 4);
        assert_eq!(
            harness.server(B).config_epoch(B),
            Some(5),
            "the fifth epoch, as recorded"
        );
        assert_eq!(
            saw(&harness, B, |e| matches!(
                e,
                ClusterEvent::ElectionWon { epoch: 5 }
            )),
            1
        );
    }
}

/// C70: the replica reaches no other primary, so it is two votes short.
#[test]
fn c70_without_a_quorum_writes_are_released_after_five_seconds() {
    for version in CLUSTERS {
        let mut harness = Harness::cluster(version, &[None, Some(A), None, None], |_| {});
        harness.partition_bus(B, C);
        harness.partition_bus(B, D);
        let key = harness.key_of(A);
        let writer = harness.connect(A);
        assert_eq!(
            fail_over(&mut harness, B, ClusterFailover::Agreed),
            Some(Reply::Ok)
        );
        let set = harness.set_key(key);
        assert_eq!(harness.ask(writer, set), None, "postponed");
        harness.advance(Duration::millis(4_990));
        assert_eq!(harness.reply(writer), None);
        harness.advance(Duration::millis(120));
        assert_eq!(harness.reply(writer), Some(Reply::Ok));
        assert!(harness.is_primary(A) && !harness.is_primary(B));
        for node in [A, B] {
            let ended = |event| {
                let how = ManualFailoverOutcome::TimedOut;
                event == ClusterEvent::ManualFailoverEnded { how }
            };
            assert_eq!(saw(&harness, node, ended), 1);
        }
    }
}

/// C71.
#[test]
fn c71_a_manual_failover_throws_blocked_clients_out_or_moves_them() {
    for (version, thrown_out) in [
        ("7.2.7", true),
        ("8.0.0-rc1", true),
        ("8.0.1", true),
        ("8.1", true),
        ("9.0", false),
        ("9.1", false),
        ("unblock-at-completion", true),
        ("redirect-at-completion", false),
    ] {
        let mut harness = cluster(version);
        let key = harness.key_of(A);
        let client = harness.connect(A);
        let pop = pop(key);
        assert_eq!(harness.ask(client, pop), None);
        fail_over(&mut harness, B, ClusterFailover::Agreed);
        harness.advance(Duration::millis(300));
        assert!(harness.is_primary(B), "{version}");
        if thrown_out {
            let unblocked = Some(Reply::Error(ErrorKind::Unblocked));
            assert_eq!(harness.reply(client), unblocked, "{version}");
            assert!(!harness.is_open(client));
        } else {
            assert!(moved(key, B, harness.reply(client)));
            assert!(harness.is_open(client));
        }
    }
}

#[test]
fn a_client_that_waits_for_a_key_hears_within_a_second_that_the_cluster_is_down() {
    let mut harness = cluster("8.0.1");
    let key = harness.key_of(A);
    let client = harness.connect(A);
    let pop = pop(key);
    assert_eq!(harness.ask(client, pop), None);
    harness.kill(C);
    harness.kill(D);
    harness.advance(TIMEOUT.times(2));
    assert_eq!(
        harness.server(A).cluster_health(),
        Some(ClusterHealth::InMinority)
    );
    harness.advance(Duration::secs(1));
    assert_eq!(
        harness.reply(client),
        Some(Reply::Error(ErrorKind::ClusterDown))
    );
    assert!(harness.is_open(client));
}

#[test]
fn force_needs_no_primary_and_does_not_pause_it() {
    let mut harness = cluster("8.0.1");
    let key = harness.key_of(A);
    harness.partition_bus(A, B);
    assert_eq!(
        fail_over(&mut harness, B, ClusterFailover::Force),
        Some(Reply::Ok)
    );
    let set = harness.set_key(key);
    assert_eq!(asked(&mut harness, A, set), Some(Reply::Ok), "A goes on");
    harness.advance(Duration::millis(250));
    assert!(harness.is_primary(B) && harness.is_primary(A));
    // C or D, which know the new owner, correct A as soon as it claims its slots.
    harness.advance(TIMEOUT);
    assert!(!harness.is_primary(A));
    harness.heal_bus();
    harness.advance(TIMEOUT.times(2));
    assert_agreed(&harness, 4);
}

#[test]
fn takeover_needs_nobody() {
    let mut harness = cluster("8.0.1");
    for other in [A, C, D] {
        harness.partition_bus(B, other);
    }
    assert_eq!(
        fail_over(&mut harness, B, ClusterFailover::Takeover),
        Some(Reply::Ok)
    );
    assert!(harness.is_primary(B));
    // B has had the greatest epoch since the cluster was formed, so it keeps it.
    assert_eq!(harness.server(B).config_epoch(B), Some(4));
    harness.heal_bus();
    harness.advance(TIMEOUT.times(3));
    assert!(!harness.is_primary(A));
    assert_agreed(&harness, 4);
}

#[test]
fn cluster_failover_at_the_wrong_node_is_refused() {
    let mut harness = cluster("8.0.1");
    let on_primary = Some(Reply::Error(ErrorKind::ClusterFailoverOnPrimary));
    assert_eq!(
        fail_over(&mut harness, A, ClusterFailover::Agreed),
        on_primary
    );
    harness.kill(A);
    harness.advance(TIMEOUT.times(3));
    let mut harness = cluster("8.0.1");
    harness.partition_bus(B, C);
    harness.partition_bus(B, D);
    harness.kill(A);
    harness.settle();
    let down = Some(Reply::Error(ErrorKind::ClusterFailoverPrimaryDown));
    assert_eq!(fail_over(&mut harness, B, ClusterFailover::Agreed), down);
}

#[test]
fn a_write_pause_postpones_setslot_from_8_0_on() {
    let refused = Some(Reply::Error(ErrorKind::SetSlotOnReplica));
    for (version, reply) in [("7.2.7", refused), ("8.0.1", None)] {
        let mut harness = cluster(version);
        let pause = Command::ClientPause(rebound_server::valkey::PauseKind::Write, 60_000);
        assert_eq!(asked(&mut harness, B, pause), Some(Reply::Ok));
        let stable = Command::ClusterSetSlot(HashSlot(0), SetSlot::Stable);
        assert_eq!(asked(&mut harness, B, stable), reply, "{version}");
    }
}

#[test]
fn a_slot_is_moved_without_keys() {
    let mut harness = cluster("8.0.1");
    let key = harness.key_of(A);
    let slot = HashSlot::of_key(key, 1);
    let set_slot = |what| Command::ClusterSetSlot(slot, what);
    let refused = |kind| Some(Reply::Error(kind));
    for (node, what, error) in [
        (B, SetSlot::Stable, ErrorKind::SetSlotOnReplica),
        (C, SetSlot::Migrating(A), ErrorKind::SetSlotNotOwner),
        (A, SetSlot::Importing(C), ErrorKind::SetSlotOwner),
        (A, SetSlot::Migrating(B), ErrorKind::SetSlotTargetNotPrimary),
    ] {
        assert_eq!(asked(&mut harness, node, set_slot(what)), refused(error));
    }
    let set = harness.set_key(key);
    assert_eq!(asked(&mut harness, A, set), Some(Reply::Ok));
    let ok = Some(Reply::Ok);
    assert_eq!(asked(&mut harness, C, set_slot(SetSlot::Importing(A))), ok);
    assert_eq!(asked(&mut harness, A, set_slot(SetSlot::Migrating(C))), ok);
    // A key that is still at the source is served there, and any other gets `-ASK`.
    assert!(matches!(
        asked(&mut harness, A, Command::Get(key)),
        Some(Reply::Value(_))
    ));
    let keeps = refused(ErrorKind::SetSlotHoldsKeys);
    assert_eq!(asked(&mut harness, A, set_slot(SetSlot::Node(C))), keeps);
    assert_eq!(
        asked(&mut harness, A, Command::Del(key, WriteId(1_000))),
        Some(Reply::Int(1))
    );
    let ask = asked(&mut harness, A, Command::Get(key));
    assert!(matches!(
        ask,
        Some(Reply::Redirect(Redirect { kind: RedirectKind::Ask(_), to, .. }))
            if to == AddressBook::of(C)
    ));
    let client = harness.connect(C);
    assert!(moved(key, A, harness.ask(client, Command::Get(key))));
    assert_eq!(harness.ask(client, Command::Asking), ok);
    assert_eq!(harness.ask(client, Command::Get(key)), Some(Reply::Nil));
    assert!(
        moved(key, A, harness.ask(client, Command::Get(key))),
        "for one command"
    );
    assert_eq!(asked(&mut harness, C, set_slot(SetSlot::Node(C))), ok);
    assert_eq!(asked(&mut harness, A, set_slot(SetSlot::Node(C))), ok);
    harness.advance(TIMEOUT.times(2));
    assert_agreed(&harness, 4);
    assert!(moved(key, C, asked(&mut harness, D, Command::Get(key))));
    assert!(harness.is_primary(A), "one slot is not all");
}

/// After random partitions and failovers, all nodes agree in the end.
#[test]
fn whatever_happens_no_slot_is_claimed_twice_under_one_epoch() {
    for round in 0..24_u64 {
        let mut harness = with_two_replicas();
        let mut dice = round.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let mut roll = |n: u64| {
            dice = dice
                .wrapping_mul(0x5851_f42d_4c95_7f2d)
                .wrapping_add(0x1405_7b7e);
            (dice >> 33) % n
        };
        for _ in 0..6 {
            let node = NodeId(roll(5) as u16);
            match roll(5) {
                0 => harness.partition_bus(node, NodeId(roll(5) as u16)),
                1 => harness.heal_bus(),
                2 => {
                    fail_over(&mut harness, node, ClusterFailover::Agreed);
                }
                3 => {
                    fail_over(&mut harness, node, ClusterFailover::Takeover);
                }
                _ => {
                    fail_over(&mut harness, node, ClusterFailover::Force);
                }
            }
            harness.advance(Duration::millis(100 + roll(3_000)));
        }
        harness.heal_bus();
        harness.advance(TIMEOUT.times(8));
        assert_agreed(&harness, 5);
    }
}
