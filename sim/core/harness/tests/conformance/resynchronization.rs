//! Replica resynchronization: cron timing after a start, the end of a full resync, and recovery
//! from a broken link. Random failovers on 8.1.8, 9.0.0, 9.1.2 and Redis 7.0.15 showed these cases.

use rebound_engine::Duration;
use rebound_server::valkey::{
    AddressBook, Command, Config, FailoverState, LinkState, PauseKind, Persistence, Reply,
    ServerEvent,
};

use rebound_harness::{A, B, C, Harness};

use crate::versions::ALL as VERSIONS;
use crate::wait::wait_until;

/// Makes a full resync start at once, and be needed after a crash.
fn at_once(config: &mut Config) {
    config.repl_diskless_sync_delay = Duration::ZERO;
    config.persistence = Persistence::None;
}

fn link(harness: &Harness, node: rebound_server::valkey::NodeId) -> LinkState {
    harness.server(node).replication_status().link
}

/// 8.1.8 finishes within milliseconds. 9.0.0 and 9.1.2 finish a second later, in the next
/// `replicationCron`, whatever the size.
#[test]
fn from_9_0_on_a_full_resynchronization_ends_with_the_cron() {
    for version in VERSIONS {
        let mut harness = Harness::with(version, 2, at_once);
        harness.kill(B);
        harness.start(B);
        harness.advance(Duration::millis(950));
        let by_the_cron = matches!(version, "9.0" | "9.1");
        let expected = if by_the_cron {
            LinkState::Sync
        } else {
            LinkState::Up
        };
        assert_eq!(link(&harness, B), expected, "{version}");
        // The replica counts as online throughout.
        assert_eq!(harness.failover(false, Some(5_000)), Some(Reply::Ok));
        harness.advance(Duration::millis(100));
        assert_eq!(link(&harness, A), LinkState::Up, "{version}: handed over");
        assert!(harness.is_primary(B), "{version}");
    }
}

#[test]
fn a_process_acknowledges_a_second_after_its_start_whenever_that_was() {
    for wait in [0, 123, 456, 789] {
        let mut harness = Harness::with("8.1", 2, at_once);
        harness.kill(B);
        harness.advance(Duration::millis(wait));
        harness.start(B);
        harness.advance(Duration::millis(500));
        let client = harness.connect(A);
        let set = harness.set();
        harness.ask(client, set);
        harness.failover(false, None);
        harness.advance(Duration::millis(498));
        assert_eq!(
            harness.state(A),
            FailoverState::WaitForSync,
            "after {wait} ms"
        );
        harness.advance(Duration::millis(5));
        assert!(harness.is_primary(B), "after {wait} ms");
    }
}

/// The first `replicationCron`, in which a PING is due, finds no replica. A returning replica
/// therefore has the primary's offset and resyncs partially.
#[test]
fn a_process_pings_its_replicas_only_after_ten_seconds() {
    for version in VERSIONS {
        let mut harness = Harness::new(version, 2);
        let offset = harness.server(A).offset();
        harness.kill(A);
        harness.advance(Duration::millis(10));
        harness.events.clear();
        harness.start(A);
        harness.advance(Duration::millis(9_900));
        assert_eq!(harness.server(A).offset(), offset, "{version}");
        assert_eq!(link(&harness, B), LinkState::Up);
        let full = |(node, event): &(_, ServerEvent)| {
            *node == B
                && matches!(
                    event,
                    ServerEvent::Role {
                        link: LinkState::Sync,
                        ..
                    }
                )
        };
        assert!(!harness.events.iter().any(full), "{version}: +CONTINUE");
        harness.advance(Duration::millis(200));
        assert_eq!(harness.server(A).offset(), offset + 14, "{version}");
    }
}

/// `replicationAttachToNewPrimary` comes with the load, not with `+FULLRESYNC`.
#[test]
fn a_node_keeps_its_replicas_until_it_loads_another_history() {
    for version in VERSIONS {
        let mut harness = Harness::with(version, 3, |config| {
            at_once(config);
            config.snapshot_save = Duration::millis(300);
        });
        let at_b = harness.connect(B);
        harness.ask(at_b, Command::ReplicaOf(None));
        let client = harness.connect(A);
        let set = harness.set();
        harness.ask(client, set);
        harness.ask(client, Command::ReplicaOf(Some(AddressBook::of(B))));
        harness.advance(Duration::millis(250));
        assert_eq!(link(&harness, A), LinkState::Sync, "{version}");
        assert_eq!(
            link(&harness, C),
            LinkState::Up,
            "{version}: C has noticed nothing"
        );
        // A has loaded by then, and C has reconnected at once, without waiting for its cron.
        harness.events.clear();
        wait_until(&mut harness, Duration::millis(1), |harness| {
            link(harness, A) == LinkState::Up
        });
        harness.advance(Duration::millis(2));
        assert_eq!(link(&harness, C), LinkState::Sync, "{version}");
    }
}

/// `freeClient` does not cache a primary that is blocked.
#[test]
fn a_paused_replica_needs_a_full_resync_when_its_link_breaks() {
    for version in VERSIONS {
        for held in [false, true] {
            let mut harness = Harness::new(version, 2);
            let at_b = harness.connect(B);
            harness.ask(at_b, Command::ClientPause(PauseKind::Write, 700));
            let client = harness.connect(A);
            if held {
                let set = harness.set();
                harness.ask(client, set);
            }
            harness.cut(B, A);
            let expected = if held {
                // It waits for the snapshot.
                LinkState::Down
            } else {
                LinkState::Up
            };
            assert_eq!(link(&harness, B), expected, "{version}, held: {held}");
            harness.advance(Duration::secs(7));
            assert_eq!(link(&harness, B), LinkState::Up);
            assert_eq!(harness.server(A).offset(), harness.server(B).offset());
        }
    }
}

/// A replica does not read its link while it loads a snapshot. Once it has loaded, it resyncs
/// partially.
#[test]
fn a_link_that_breaks_while_a_snapshot_is_loaded_costs_nothing() {
    for version in VERSIONS {
        let mut harness = Harness::with(version, 2, |config| {
            at_once(config);
            config.snapshot_load = Duration::millis(500);
        });
        harness.kill(B);
        harness.start(B);
        // 9.x begins to load a second after the start.
        harness.advance(Duration::millis(match version {
            "9.0" | "9.1" => 1_200,
            _ => 200,
        }));
        assert_eq!(link(&harness, B), LinkState::Sync, "{version}");
        harness.cut(B, A);
        harness.advance(Duration::millis(400));
        assert_eq!(link(&harness, B), LinkState::Up, "{version}");
    }
}

/// A restarted replica has no backlog until it has connected. If it is promoted before that, its
/// old primary needs a full resync (8.1.8, 9.0.0, 9.1.2 and Redis 7.0.15: "for lack of backlog").
#[test]
fn a_restarted_target_cannot_resync_the_old_primary_partially() {
    for version in VERSIONS {
        // A full resync first waits for a second.
        let waits = |config: &mut Config| config.repl_diskless_sync_delay = Duration::secs(1);
        let mut harness = Harness::with(version, 2, waits);
        harness.refuse(B, true);
        assert_eq!(harness.failover(false, None), Some(Reply::Ok));
        assert_eq!(harness.state(A), FailoverState::InProgress);
        harness.kill(B);
        harness.start(B);
        harness.refuse(B, false);
        harness.advance(Duration::millis(500));
        assert!(harness.is_primary(B), "{version}");
        assert_ne!(link(&harness, A), LinkState::Up, "{version}: it went on");
        harness.advance(Duration::secs(4));
        assert_eq!(link(&harness, A), LinkState::Up, "{version}");
    }
}
