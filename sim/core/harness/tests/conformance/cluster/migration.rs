//! Atomic slot migration (`CLUSTER MIGRATESLOTS`, 9.0).

use super::*;
use crate::wait::wait_until;
use rebound_server::valkey::{MigrationFailure, MigrationStep, SlotRange};

/// The duration of the snapshot, which starts within 100 ms.
const SNAPSHOT: Duration = Duration::millis(300);

/// All slots of A.
fn slots_of_a(harness: &Harness) -> SlotRange {
    let is = |slot: &HashSlot| harness.server(A).slot_owner(*slot) == Some(A);
    let mut slots = (0..HASH_SLOTS).map(HashSlot).filter(is);
    let first = slots.next().expect("A has slots");
    SlotRange {
        first,
        last: slots.next_back().unwrap_or(first),
    }
}

/// Returns a cluster with a key at A, in which A starts to migrate one slot to C.
fn migrating(version: &str) -> (Harness, u32, SlotRange) {
    let mut harness = Harness::cluster(version, &[None, Some(A), None, None], |config| {
        config.cluster_node_timeout = TIMEOUT;
        config.snapshot_save = SNAPSHOT;
    });
    let key = harness.key_of(A);
    let set = harness.set_key(key);
    assert_eq!(asked(&mut harness, A, set), Some(Reply::Ok));
    let slot = HashSlot::of_key(key, 1);
    let slots = SlotRange {
        first: slot,
        last: slot,
    };
    let migrate = Command::ClusterMigrateSlots(slots, C);
    assert_eq!(asked(&mut harness, A, migrate), Some(Reply::Ok));
    (harness, key, slots)
}

fn steps(harness: &Harness, node: NodeId) -> Vec<MigrationStep> {
    let events = harness.cluster_events().filter(|(who, _)| *who == node);
    let steps = events.filter_map(|(_, what)| {
        if let ClusterEvent::SlotMigration { step, .. } = what {
            return Some(step);
        }
        None
    });
    steps.collect()
}

#[test]
fn slots_move_with_their_keys_and_with_what_is_written_meanwhile() {
    let (mut harness, key, slots) = migrating("9.0");
    // Writes continue while the snapshot is being sent.
    harness.advance(Duration::millis(150));
    let set = harness.set_key(key);
    assert_eq!(asked(&mut harness, A, set), Some(Reply::Ok));
    harness.advance(Duration::secs(1));
    use MigrationStep::{Exports, Grants, Imports, Pauses, Succeeds};
    assert_eq!(steps(&harness, A), [Exports, Pauses, Grants, Succeeds]);
    assert_eq!(steps(&harness, C), [Imports, Succeeds]);
    for node in [A, B, C, D] {
        assert_eq!(harness.server(node).slot_owner(slots.first), Some(C));
    }
    let written = set.write().expect("a SET writes");
    let get = Command::Get(key);
    assert_eq!(asked(&mut harness, C, get), Some(Reply::Value(written)));
    assert!(moved(key, C, asked(&mut harness, A, get)));
    let size = Some(Reply::Int(0));
    assert_eq!(
        asked(&mut harness, A, Command::DbSize),
        size,
        "A's is deleted"
    );
    assert_agreed(&harness, 4);
}

/// Measured with 9.1.2: the other nodes learn that the target owns the slots from its next cron, 77
/// and 107 ms later.
#[test]
fn nobody_hears_that_slots_have_moved_before_the_next_cron() {
    for (version, late) in [("9.0", true), ("9.0+slots-told-at-once", false)] {
        let (mut harness, _, slots) = migrating(version);
        wait_until(&mut harness, Duration::micros(100), |harness| {
            harness.server(C).slot_owner(slots.first) == Some(C)
        });
        harness.advance(Duration::micros(100));
        let told = harness.server(D).slot_owner(slots.first) == Some(C);
        assert_eq!(told, !late, "{version}");
        harness.advance(Duration::millis(100));
        assert_eq!(harness.server(D).slot_owner(slots.first), Some(C));
    }
}

#[test]
fn a_migration_that_breaks_off_leaves_nothing_at_its_target() {
    let (mut harness, key, slots) = migrating("9.0");
    harness.advance(Duration::millis(150));
    harness.kill(A);
    harness.advance(Duration::millis(100));
    let why = MigrationFailure::Disconnected;
    assert_eq!(steps(&harness, C).last(), Some(&MigrationStep::Fails(why)));
    assert_eq!(harness.server(C).slot_owner(slots.first), Some(A));
    assert_eq!(asked(&mut harness, C, Command::DbSize), Some(Reply::Int(0)));
    assert!(moved(key, A, asked(&mut harness, C, Command::Get(key))));
}

/// The target is granted the slots and dies before it announces them. Writes stay paused for twice
/// the manual failover timeout.
#[test]
fn writes_stay_paused_while_nobody_knows_who_has_the_slots() {
    let (mut harness, key, _) = migrating("9.0");
    wait_until(&mut harness, Duration::micros(100), |harness| {
        steps(harness, A).last() == Some(&MigrationStep::Grants)
    });
    harness.kill(C);
    let client = harness.connect(A);
    let set = harness.set_key(key);
    assert_eq!(harness.ask(client, set), None);
    harness.advance(Duration::secs(9));
    assert_eq!(harness.reply(client), None);
    harness.advance(Duration::secs(2));
    let why = MigrationFailure::Unconfirmed;
    assert_eq!(steps(&harness, A).last(), Some(&MigrationStep::Fails(why)));
    assert!(harness.reply(client).is_some());
}

#[test]
fn what_cannot_be_moved_is_refused() {
    let mut harness = cluster("9.0");
    let slots = slots_of_a(&harness);
    let refused = |error| Some(Reply::Error(error));
    let migrate = |to| Command::ClusterMigrateSlots(slots, to);
    for (node, to, error) in [
        (B, C, ErrorKind::MigrateSlotsOnReplica),
        (C, D, ErrorKind::MigrateSlotsNotOwner),
        (A, A, ErrorKind::MigrateSlotsToMyself),
    ] {
        assert_eq!(asked(&mut harness, node, migrate(to)), refused(error));
    }
    let cancel = Command::ClusterCancelSlotMigrations;
    let none = refused(ErrorKind::NoSlotMigration);
    assert_eq!(asked(&mut harness, A, cancel), none);
    // A replica refuses to be the target, but the operator still gets OK.
    assert_eq!(asked(&mut harness, A, migrate(B)), Some(Reply::Ok));
    harness.settle();
    let why = MigrationFailure::Refused;
    assert_eq!(steps(&harness, A).last(), Some(&MigrationStep::Fails(why)));
    assert_eq!(asked(&mut harness, A, migrate(C)), Some(Reply::Ok));
    let already = refused(ErrorKind::MigrateSlotsAlready);
    assert_eq!(asked(&mut harness, A, migrate(C)), already);
    assert_eq!(asked(&mut harness, A, cancel), Some(Reply::Ok));
    let mut old = cluster("8.1");
    let unknown = refused(ErrorKind::UnknownMigrateSlots);
    assert_eq!(asked(&mut old, A, migrate(C)), unknown);
}

/// With `failover-after-slots`, the primary pauses for a manual failover only once it knows that
/// the target has the slots.
#[test]
fn a_manual_failover_waits_for_the_slots_or_does_not() {
    for (version, waits) in [("9.0", false), ("9.0+failover-after-slots", true)] {
        let (mut harness, _, slots) = migrating(version);
        wait_until(&mut harness, Duration::micros(100), |harness| {
            harness.server(C).slot_owner(slots.first) == Some(C)
        });
        let ok = Some(Reply::Ok);
        assert_eq!(fail_over(&mut harness, B, ClusterFailover::Agreed), ok);
        harness.settle();
        let paused = |what| matches!(what, ClusterEvent::ManualFailoverStarted { .. });
        assert_eq!(saw(&harness, A, paused), usize::from(!waits), "{version}");
        harness.advance(Duration::secs(1));
        assert!(harness.is_primary(B), "{version}");
        assert_agreed(&harness, 4);
        if waits {
            assert_eq!(harness.server(D).slot_owner(slots.first), Some(C));
        }
    }
}

/// The target is granted the slots and dies, and the operator cancels the migration.
#[test]
fn a_manual_failover_does_not_wait_for_a_migration_that_is_cancelled() {
    let (mut harness, ..) = migrating("9.0+failover-after-slots");
    wait_until(&mut harness, Duration::micros(100), |harness| {
        steps(harness, A).last() == Some(&MigrationStep::Grants)
    });
    harness.kill(C);
    let ok = Some(Reply::Ok);
    assert_eq!(fail_over(&mut harness, B, ClusterFailover::Agreed), ok);
    harness.advance(Duration::millis(50));
    let paused = |what| matches!(what, ClusterEvent::ManualFailoverStarted { .. });
    assert_eq!(saw(&harness, A, paused), 0);
    let cancel = Command::ClusterCancelSlotMigrations;
    assert_eq!(asked(&mut harness, A, cancel), ok);
    harness.advance(Duration::millis(200));
    assert_eq!(saw(&harness, A, paused), 1);
}
