//! Keys in slots that their node does not own.

use rebound_server::valkey::{InitialClusterLayout, Persistence};

use super::*;

const KEY: u32 = 1;

fn set_slot(harness: &mut Harness, node: NodeId, slot: HashSlot, what: SetSlot) {
    let command = Command::ClusterSetSlot(slot, what);
    assert_eq!(asked(harness, node, command), Some(Reply::Ok));
}

/// Moves the only slot of `B`, which holds a key, to `taker`. `A` has all other slots, `C` has
/// none, and replica migration is off.
fn take_last_slot(version: &str, taker: NodeId) -> Harness {
    let slot = HashSlot::of_key(KEY, 1);
    let others = vec![
        (HashSlot(0), HashSlot(slot.0 - 1)),
        (HashSlot(slot.0 + 1), HashSlot(HASH_SLOTS - 1)),
    ];
    let spec = InitialClusterLayout {
        slots: vec![others, vec![(slot, slot)], Vec::new()],
        replica_of: vec![None; 3],
        alone: vec![false; 3],
        loaded: false,
        keys_per_tag: 1,
        slots_move: true,
    };
    let mut harness = Harness::cluster_of(version, spec, |config| {
        config.cluster_allow_replica_migration = false;
    });
    harness.advance(TIMEOUT);
    let set = harness.set_key(KEY);
    assert_eq!(asked(&mut harness, B, set), Some(Reply::Ok));
    set_slot(&mut harness, taker, slot, SetSlot::Importing(B));
    set_slot(&mut harness, taker, slot, SetSlot::Node(taker));
    harness.advance(Duration::millis(100));
    harness
}

/// Seen with 8.0.1, 8.1.1 and Redis 7.0.15.
#[test]
fn a_primary_keeps_the_keys_of_its_last_slot_only_in_8_0() {
    for (version, keys) in [("7.0", 0), ("8.0.1", 1), ("8.1.1", 0)] {
        let mut harness = take_last_slot(version, A);
        let size = asked(&mut harness, B, Command::DbSize);
        assert_eq!(size, Some(Reply::Int(keys)), "{version}");
    }
}

/// Seen with Redis 7.0.15.
#[test]
fn before_8_0_a_primary_follows_the_node_that_claims_exactly_its_slots() {
    for (version, stays) in [("7.0", false), ("8.0.1", true)] {
        let harness = take_last_slot(version, C);
        assert_eq!(harness.is_primary(B), stays, "{version}");
    }
}

/// Seen with 8.0.1 and Redis 7.0.15.
#[test]
fn a_restarted_primary_deletes_foreign_keys_unless_it_imports_them() {
    for (version, imports, keys) in [("7.0", false, 1), ("8.0.1", false, 0), ("8.0.1", true, 1)] {
        let mut harness = Harness::cluster(version, &[None, None], |config| {
            config.persistence = Persistence::Everything;
        });
        let key = harness.key_of(B);
        let slot = HashSlot::of_key(key, 1);
        set_slot(&mut harness, A, slot, SetSlot::Importing(B));
        let (client, set) = (harness.connect(A), harness.set_key(key));
        assert_eq!(harness.ask(client, Command::Asking), Some(Reply::Ok));
        assert_eq!(harness.ask(client, set), Some(Reply::Ok));
        if !imports {
            set_slot(&mut harness, A, slot, SetSlot::Stable);
        }
        harness.kill(A);
        harness.start(A);
        harness.advance(Duration::millis(10));
        let size = asked(&mut harness, A, Command::DbSize);
        assert_eq!(size, Some(Reply::Int(keys)), "{version}, {imports}");
    }
}
