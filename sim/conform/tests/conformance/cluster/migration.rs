//! Atomic slot migration (`CLUSTER MIGRATESLOTS`, 9.0).

use super::*;
use crate::conformance::wait::wait_until;
use rebound_sim::valkey::{MigrationFailure, MigrationStep, SlotRange};

/// How long the snapshot takes, which begins within a tenth of a second.
const SNAPSHOT: Duration = Duration::millis(300);

/// All slots of A.
fn slots_of_a(bench: &Bench) -> SlotRange {
    let is = |slot: &HashSlot| bench.server(A).slot_owner(*slot) == Some(A);
    let mut slots = (0..HASH_SLOTS).map(HashSlot).filter(is);
    let first = slots.next().expect("A has slots");
    SlotRange {
        first,
        last: slots.next_back().unwrap_or(first),
    }
}

/// A cluster with a key at A, one slot of which A is told to give to C.
fn migrating(version: &str) -> (Bench, u32, SlotRange) {
    let mut bench = Bench::cluster(version, &[None, Some(A), None, None], |config| {
        config.cluster_node_timeout = TIMEOUT;
        config.snapshot_save = SNAPSHOT;
    });
    let key = bench.key_of(A);
    let set = bench.set_key(key);
    assert_eq!(asked(&mut bench, A, set), Some(Reply::Ok));
    let slot = HashSlot::of_key(key, 1);
    let slots = SlotRange {
        first: slot,
        last: slot,
    };
    let migrate = Command::ClusterMigrateSlots(slots, C);
    assert_eq!(asked(&mut bench, A, migrate), Some(Reply::Ok));
    (bench, key, slots)
}

fn steps(bench: &Bench, node: NodeId) -> Vec<MigrationStep> {
    let events = bench.cluster_events().filter(|(who, _)| *who == node);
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
    let (mut bench, key, slots) = migrating("9.0");
    // The snapshot is being sent: writes go on.
    bench.advance(Duration::millis(150));
    let set = bench.set_key(key);
    assert_eq!(asked(&mut bench, A, set), Some(Reply::Ok));
    bench.advance(Duration::secs(1));
    use MigrationStep::{Exports, Grants, Imports, Pauses, Succeeds};
    assert_eq!(steps(&bench, A), [Exports, Pauses, Grants, Succeeds]);
    assert_eq!(steps(&bench, C), [Imports, Succeeds]);
    for node in [A, B, C, D] {
        assert_eq!(bench.server(node).slot_owner(slots.first), Some(C));
    }
    let written = set.write().expect("a SET writes");
    let get = Command::Get(key);
    assert_eq!(asked(&mut bench, C, get), Some(Reply::Value(written)));
    assert!(moved(key, C, asked(&mut bench, A, get)));
    let size = Some(Reply::Int(0));
    assert_eq!(
        asked(&mut bench, A, Command::DbSize),
        size,
        "A's is deleted"
    );
    assert_agreed(&bench, 4);
}

/// Measured with 9.1.2: the target says that it has the slots, and all others hear of it 77 and
/// 107 ms later, from the next cron.
#[test]
fn nobody_hears_that_slots_have_moved_before_the_next_cron() {
    for (version, late) in [("9.0", true), ("9.0+slots-told-at-once", false)] {
        let (mut bench, _, slots) = migrating(version);
        wait_until(&mut bench, Duration::micros(100), |bench| {
            bench.server(C).slot_owner(slots.first) == Some(C)
        });
        bench.advance(Duration::micros(100));
        let told = bench.server(D).slot_owner(slots.first) == Some(C);
        assert_eq!(told, !late, "{version}");
        bench.advance(Duration::millis(100));
        assert_eq!(bench.server(D).slot_owner(slots.first), Some(C));
    }
}

#[test]
fn a_migration_that_breaks_off_leaves_nothing_at_its_target() {
    let (mut bench, key, slots) = migrating("9.0");
    bench.advance(Duration::millis(150));
    bench.kill(A);
    bench.advance(Duration::millis(100));
    let why = MigrationFailure::Disconnected;
    assert_eq!(steps(&bench, C).last(), Some(&MigrationStep::Fails(why)));
    assert_eq!(bench.server(C).slot_owner(slots.first), Some(A));
    assert_eq!(asked(&mut bench, C, Command::DbSize), Some(Reply::Int(0)));
    assert!(moved(key, A, asked(&mut bench, C, Command::Get(key))));
}

/// The target is let take the slots, and dies before anybody hears that it has: writes are paused
/// until the time for a manual failover is up twice.
#[test]
fn writes_stay_paused_while_nobody_knows_who_has_the_slots() {
    let (mut bench, key, _) = migrating("9.0");
    wait_until(&mut bench, Duration::micros(100), |bench| {
        steps(bench, A).last() == Some(&MigrationStep::Grants)
    });
    bench.kill(C);
    let client = bench.connect(A);
    let set = bench.set_key(key);
    assert_eq!(bench.ask(client, set), None);
    bench.advance(Duration::secs(9));
    assert_eq!(bench.reply(client), None);
    bench.advance(Duration::secs(2));
    let why = MigrationFailure::Unconfirmed;
    assert_eq!(steps(&bench, A).last(), Some(&MigrationStep::Fails(why)));
    assert!(bench.reply(client).is_some());
}

#[test]
fn what_cannot_be_moved_is_refused() {
    let mut bench = cluster("9.0");
    let slots = slots_of_a(&bench);
    let refused = |error| Some(Reply::Error(error));
    let migrate = |to| Command::ClusterMigrateSlots(slots, to);
    for (node, to, error) in [
        (B, C, ErrorKind::MigrateSlotsOnReplica),
        (C, D, ErrorKind::MigrateSlotsNotOwner),
        (A, A, ErrorKind::MigrateSlotsToMyself),
    ] {
        assert_eq!(asked(&mut bench, node, migrate(to)), refused(error));
    }
    let cancel = Command::ClusterCancelSlotMigrations;
    let none = refused(ErrorKind::NoSlotMigration);
    assert_eq!(asked(&mut bench, A, cancel), none);
    // A replica refuses when it is asked: the operator hears nothing of that.
    assert_eq!(asked(&mut bench, A, migrate(B)), Some(Reply::Ok));
    bench.settle();
    let why = MigrationFailure::Refused;
    assert_eq!(steps(&bench, A).last(), Some(&MigrationStep::Fails(why)));
    assert_eq!(asked(&mut bench, A, migrate(C)), Some(Reply::Ok));
    let already = refused(ErrorKind::MigrateSlotsAlready);
    assert_eq!(asked(&mut bench, A, migrate(C)), already);
    assert_eq!(asked(&mut bench, A, cancel), Some(Reply::Ok));
    let mut old = cluster("8.1");
    let unknown = refused(ErrorKind::UnknownMigrateSlots);
    assert_eq!(asked(&mut old, A, migrate(C)), unknown);
}

/// `failover-after-slots`: the primary's pause for a manual failover begins when it knows that the
/// target has the slots.
#[test]
fn a_manual_failover_waits_for_the_slots_or_does_not() {
    for (version, waits) in [("9.0", false), ("9.0+failover-after-slots", true)] {
        let (mut bench, _, slots) = migrating(version);
        wait_until(&mut bench, Duration::micros(100), |bench| {
            bench.server(C).slot_owner(slots.first) == Some(C)
        });
        let ok = Some(Reply::Ok);
        assert_eq!(fail_over(&mut bench, B, ClusterFailover::Agreed), ok);
        bench.settle();
        let paused = |what| matches!(what, ClusterEvent::ManualFailoverStarted { .. });
        assert_eq!(saw(&bench, A, paused), usize::from(!waits), "{version}");
        bench.advance(Duration::secs(1));
        assert!(bench.is_primary(B), "{version}");
        assert_agreed(&bench, 4);
        if waits {
            assert_eq!(bench.server(D).slot_owner(slots.first), Some(C));
        }
    }
}

/// The target is let take the slots and dies; the operator gives the migration up.
#[test]
fn a_manual_failover_does_not_wait_for_a_migration_that_is_cancelled() {
    let (mut bench, ..) = migrating("9.0+failover-after-slots");
    wait_until(&mut bench, Duration::micros(100), |bench| {
        steps(bench, A).last() == Some(&MigrationStep::Grants)
    });
    bench.kill(C);
    let ok = Some(Reply::Ok);
    assert_eq!(fail_over(&mut bench, B, ClusterFailover::Agreed), ok);
    bench.advance(Duration::millis(50));
    let paused = |what| matches!(what, ClusterEvent::ManualFailoverStarted { .. });
    assert_eq!(saw(&bench, A, paused), 0);
    let cancel = Command::ClusterCancelSlotMigrations;
    assert_eq!(asked(&mut bench, A, cancel), ok);
    bench.advance(Duration::millis(200));
    assert_eq!(saw(&bench, A, paused), 1);
}
