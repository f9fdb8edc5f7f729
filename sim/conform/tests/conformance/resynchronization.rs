//! How replicas come back: when a process's crons run, what a full resynchronization ends, and
//! what is left of a broken link. Random failovers on 8.1.8, 9.0.0, 9.1.2 and Redis 7.0.15 showed
//! these.

use rebound_engine::Duration;
use rebound_sim::valkey::{
    AddressBook, Command, Config, FailoverState, LinkState, Note, PauseKind, Persistence, Reply,
};

use rebound_conform::bench::{A, B, Bench, C};

use crate::conformance::versions::ALL as VERSIONS;
use crate::conformance::wait::wait_until;

/// A full resynchronization begins at once, and is needed after a crash.
fn at_once(config: &mut Config) {
    config.repl_diskless_sync_delay = Duration::ZERO;
    config.persistence = Persistence::None;
}

fn link(bench: &Bench, node: rebound_sim::valkey::NodeId) -> LinkState {
    bench.server(node).belief().link
}

/// 8.1.8 is done within milliseconds; 9.0.0 and 9.1.2 a second later, with the next
/// `replicationCron`, whatever the size.
#[test]
fn from_9_0_on_a_full_resynchronization_ends_with_the_cron() {
    for version in VERSIONS {
        let mut bench = Bench::with(version, 2, at_once);
        bench.kill(B);
        bench.start(B);
        bench.advance(Duration::millis(950));
        let by_the_cron = matches!(version, "9.0" | "9.1");
        let expected = if by_the_cron {
            LinkState::Sync
        } else {
            LinkState::Up
        };
        assert_eq!(link(&bench, B), expected, "{version}");
        // It counts as online all the while.
        assert_eq!(bench.failover(false, Some(5_000)), Some(Reply::Ok));
        bench.advance(Duration::millis(100));
        assert_eq!(link(&bench, A), LinkState::Up, "{version}: handed over");
        assert!(bench.is_primary(B), "{version}");
    }
}

#[test]
fn a_process_acknowledges_a_second_after_its_start_whenever_that_was() {
    for wait in [0, 123, 456, 789] {
        let mut bench = Bench::with("8.1", 2, at_once);
        bench.kill(B);
        bench.advance(Duration::millis(wait));
        bench.start(B);
        bench.advance(Duration::millis(500));
        let client = bench.connect(A);
        let set = bench.set();
        bench.ask(client, set);
        bench.failover(false, None);
        bench.advance(Duration::millis(498));
        assert_eq!(
            bench.state(A),
            FailoverState::WaitForSync,
            "after {wait} ms"
        );
        bench.advance(Duration::millis(5));
        assert!(bench.is_primary(B), "after {wait} ms");
    }
}

/// The first `replicationCron`, in which a PING is due, finds no replica; so who comes back has as
/// much as the primary, and goes on from there.
#[test]
fn a_process_pings_its_replicas_only_after_ten_seconds() {
    for version in VERSIONS {
        let mut bench = Bench::new(version, 2);
        let offset = bench.server(A).offset();
        bench.kill(A);
        bench.advance(Duration::millis(10));
        bench.events.clear();
        bench.start(A);
        bench.advance(Duration::millis(9_900));
        assert_eq!(bench.server(A).offset(), offset, "{version}");
        assert_eq!(link(&bench, B), LinkState::Up);
        let full = |(node, note): &(_, Note)| {
            *node == B
                && matches!(
                    note,
                    Note::Role {
                        link: LinkState::Sync,
                        ..
                    }
                )
        };
        assert!(!bench.events.iter().any(full), "{version}: +CONTINUE");
        bench.advance(Duration::millis(200));
        assert_eq!(bench.server(A).offset(), offset + 14, "{version}");
    }
}

/// `replicationAttachToNewPrimary` comes with the load, not with `+FULLRESYNC`.
#[test]
fn a_node_keeps_its_replicas_until_it_loads_another_history() {
    for version in VERSIONS {
        let mut bench = Bench::with(version, 3, |config| {
            at_once(config);
            config.snapshot_save = Duration::millis(300);
        });
        let at_b = bench.connect(B);
        bench.ask(at_b, Command::ReplicaOf(None));
        let client = bench.connect(A);
        let set = bench.set();
        bench.ask(client, set);
        bench.ask(client, Command::ReplicaOf(Some(AddressBook::of(B))));
        bench.advance(Duration::millis(250));
        assert_eq!(link(&bench, A), LinkState::Sync, "{version}");
        assert_eq!(
            link(&bench, C),
            LinkState::Up,
            "{version}: C has noticed nothing"
        );
        // A has loaded by then, and C has come back to it at once, and not with its own cron.
        bench.events.clear();
        wait_until(&mut bench, Duration::millis(1), |bench| {
            link(bench, A) == LinkState::Up
        });
        bench.advance(Duration::millis(2));
        assert_eq!(link(&bench, C), LinkState::Sync, "{version}");
    }
}

/// `freeClient` does not cache a primary that is blocked.
#[test]
fn a_replica_whose_stream_a_pause_holds_asks_for_everything_when_its_link_breaks() {
    for version in VERSIONS {
        for held in [false, true] {
            let mut bench = Bench::new(version, 2);
            let at_b = bench.connect(B);
            bench.ask(at_b, Command::ClientPause(PauseKind::Write, 700));
            let client = bench.connect(A);
            if held {
                let set = bench.set();
                bench.ask(client, set);
            }
            bench.cut(B, A);
            let expected = if held {
                // It waits for the snapshot.
                LinkState::Down
            } else {
                LinkState::Up
            };
            assert_eq!(link(&bench, B), expected, "{version}, held: {held}");
            bench.advance(Duration::secs(7));
            assert_eq!(link(&bench, B), LinkState::Up);
            assert_eq!(bench.server(A).offset(), bench.server(B).offset());
        }
    }
}

/// Nobody reads the connection while a snapshot is loaded: a replica that has loaded it goes on
/// from there.
#[test]
fn a_link_that_breaks_while_a_snapshot_is_loaded_costs_nothing() {
    for version in VERSIONS {
        let mut bench = Bench::with(version, 2, |config| {
            at_once(config);
            config.snapshot_load = Duration::millis(500);
        });
        bench.kill(B);
        bench.start(B);
        // 9.x begins to load a second after the start.
        bench.advance(Duration::millis(match version {
            "9.0" | "9.1" => 1_200,
            _ => 200,
        }));
        assert_eq!(link(&bench, B), LinkState::Sync, "{version}");
        bench.cut(B, A);
        bench.advance(Duration::millis(400));
        assert_eq!(link(&bench, B), LinkState::Up, "{version}");
    }
}

/// A replica that was started again has no backlog until it is connected. If it is promoted before,
/// its old primary needs everything again (8.1.8, 9.0.0, 9.1.2 and Redis 7.0.15: "for lack of
/// backlog").
#[test]
fn a_target_that_has_restarted_cannot_let_the_old_primary_go_on() {
    for version in VERSIONS {
        // Who needs everything waits for a second first.
        let waits = |config: &mut Config| config.repl_diskless_sync_delay = Duration::secs(1);
        let mut bench = Bench::with(version, 2, waits);
        bench.refuse(B, true);
        assert_eq!(bench.failover(false, None), Some(Reply::Ok));
        assert_eq!(bench.state(A), FailoverState::InProgress);
        bench.kill(B);
        bench.start(B);
        bench.refuse(B, false);
        bench.advance(Duration::millis(500));
        assert!(bench.is_primary(B), "{version}");
        assert_ne!(link(&bench, A), LinkState::Up, "{version}: it went on");
        bench.advance(Duration::secs(4));
        assert_eq!(link(&bench, A), LinkState::Up, "{version}");
    }
}
