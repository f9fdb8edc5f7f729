//! The failure modes of a failover that need no network model.

use rebound_engine::Duration;
use rebound_server::valkey::{
    AddressBook, Command, ErrorKind, FailoverState, PauseKind, Persistence, Reply,
};

use rebound_harness::{A, B, C, Harness};

use crate::versions::{ALL as VERSIONS, FIXED};

pub fn psync_failover_sent(harness: &Harness) -> usize {
    harness
        .handshake
        .iter()
        .filter(|(node, what)| *node == A && what == "PSYNC FAILOVER")
        .count()
}

#[test]
fn c39_a_dead_target_is_dialled_ten_times_a_second_for_ever() {
    for version in VERSIONS {
        let mut harness = Harness::new(version, 2);
        harness.hold(A, B, true);
        harness.failover(false, None);
        harness.kill(B);
        harness.advance(Duration::secs(2));
        assert_eq!(harness.state(A), FailoverState::InProgress);
        let admin = harness.connect(A);
        assert_eq!(harness.ask(admin, Command::FailoverAbort), Some(Reply::Ok));
        assert!(harness.is_primary(A));
    }
}

#[test]
fn c40_a_target_that_comes_back_as_a_primary_ends_the_failover_in_two() {
    for version in VERSIONS {
        let mut harness = Harness::in_progress(version);
        harness.configure(B, None);
        harness.kill(B);
        harness.release(A, B, true);
        harness.start(B);
        harness.advance(Duration::millis(500));
        assert!(harness.is_primary(A) && harness.is_primary(B), "{version}");
        assert_eq!(harness.state(A), FailoverState::NoFailover);
    }
}

#[test]
fn c41_a_target_that_comes_back_with_an_old_snapshot_is_promoted_and_data_is_lost() {
    for version in VERSIONS {
        let mut harness = Harness::with(version, 2, |config| {
            config.persistence = Persistence::LastSync;
            config.repl_diskless_sync_delay = Duration::ZERO;
        });
        let client = harness.connect(A);
        let set = harness.set();
        assert_eq!(harness.ask(client, set), Some(Reply::Ok));
        let wait = Command::Wait {
            replicas: 1,
            timeout_ms: 0,
        };
        assert_eq!(
            harness.ask(client, wait),
            Some(Reply::Int(1)),
            "confirmed by the replica"
        );
        harness.advance(Duration::millis(1_100));
        harness.hold(A, B, true);
        harness.failover(false, None);
        assert_eq!(harness.state(A), FailoverState::InProgress);
        harness.kill(B);
        harness.release(A, B, true);
        harness.start(B);
        harness.advance(Duration::secs(3));
        assert!(harness.is_primary(B) && !harness.is_primary(A), "{version}");
        let write = set.write().expect("a write");
        assert!(!harness.server(A).data().has(write) && !harness.server(B).data().has(write));
    }
}

/// Advances A's handshake, one round trip at a time, until it has sent PSYNC FAILOVER.
pub fn until_psync_is_sent(harness: &mut Harness, held_forward: bool) {
    for _ in 0..8 {
        if psync_failover_sent(harness) > 0 {
            return;
        }
        harness.pass(A, B, held_forward);
    }
    panic!("PSYNC FAILOVER is never sent");
}

#[test]
fn c42_c43_a_lost_reply_leaves_two_primaries() {
    for version in VERSIONS {
        let mut harness = Harness::new(version, 2);
        harness.hold(A, B, false);
        harness.failover(false, None);
        until_psync_is_sent(&mut harness, false);
        assert!(
            harness.is_primary(B) && harness.state(A) == FailoverState::InProgress,
            "{version}"
        );
        let waiting = FIXED.contains(&version).then(|| {
            let client = harness.capa(A);
            let set = harness.set();
            harness.send(client, set);
            assert_eq!(harness.reply(client), None);
            client
        });
        harness.cut(A, B);
        assert!(harness.is_primary(A) && harness.is_primary(B), "{version}");
        // Postponing makes this worse, because the postponed commands run on A.
        if let Some(client) = waiting {
            assert_eq!(harness.reply(client), Some(Reply::Ok));
        }
    }
}

/// A reset while PSYNC is written ends the failover, like a reset before the reply. Real servers
/// then connect to `(null)`, their own machine, once a second; the model's have no primary to
/// connect to.
#[test]
fn c68_a_psync_that_is_lost_ends_the_failover_without_a_retry() {
    for version in VERSIONS {
        let mut harness = Harness::in_progress(version);
        until_psync_is_sent(&mut harness, true);
        harness.handshake.clear();
        harness.cut(A, B);
        harness.release(A, B, true);
        harness.advance(Duration::secs(3));
        assert!(harness.is_primary(A) && !harness.is_primary(B), "{version}");
        assert_eq!(harness.state(A), FailoverState::NoFailover);
        assert_eq!(psync_failover_sent(&harness), 0, "{version}: no retry");
    }
}

#[test]
fn a_connection_that_breaks_before_psync_is_dialled_again_by_the_next_cron() {
    let mut harness = Harness::in_progress("8.0.1");
    harness.cut(A, B);
    assert_eq!(harness.state(A), FailoverState::InProgress);
    harness.release(A, B, true);
    harness.advance(Duration::millis(110));
    assert!(harness.is_primary(B) && harness.state(A) == FailoverState::NoFailover);
}

#[test]
fn f4_a_stopped_target_goes_on_when_it_is_continued() {
    for version in VERSIONS {
        let mut harness = Harness::new(version, 2);
        harness.stop(B, true);
        harness.failover(false, None);
        harness.advance(Duration::secs(2));
        assert_eq!(harness.state(A), FailoverState::InProgress);
        harness.stop(B, false);
        assert!(harness.is_primary(B) && harness.state(A) == FailoverState::NoFailover);
    }
}

#[test]
fn a_refused_target_is_reached_once_it_listens() {
    let mut harness = Harness::new("8.0.1", 2);
    harness.refuse(B, true);
    harness.failover(false, None);
    harness.advance(Duration::secs(3));
    assert_eq!(harness.state(A), FailoverState::InProgress);
    harness.refuse(B, false);
    harness.advance(Duration::millis(110));
    assert!(harness.is_primary(B));
}

#[test]
fn c47_force_promotes_a_target_that_lags_and_the_rest_is_lost() {
    for version in VERSIONS {
        let mut harness = Harness::waiting(version, None);
        let admin = harness.connect(A);
        harness.ask(admin, Command::FailoverAbort);
        let client = harness.connect(A);
        let set = harness.set();
        harness.ask(client, set);
        assert_eq!(harness.failover(true, Some(100)), Some(Reply::Ok));
        harness.advance(Duration::millis(250));
        assert!(harness.is_primary(B), "{version}");
        assert_eq!(
            harness.state(A),
            FailoverState::InProgress,
            "until the snapshot is begun"
        );
        harness.advance(Duration::secs(7));
        assert_eq!(harness.state(A), FailoverState::NoFailover);
        let write = set.write().expect("a write");
        assert!(!harness.server(A).data().has(write) && !harness.server(B).data().has(write));
        assert_eq!(harness.server(A).replids().0, harness.server(B).replids().0);
    }
}

#[test]
fn c50_another_replica_cannot_come_back_while_it_lasts() {
    for version in VERSIONS {
        let mut harness = Harness::in_progress_with(version, 3, |_| {});
        harness.cut(C, A);
        harness.advance(Duration::secs(3));
        assert!(
            !harness
                .server(C)
                .replication_status()
                .to_string()
                .contains("link up")
        );
        harness.complete();
        harness.advance(Duration::secs(3));
        assert!(
            harness
                .server(C)
                .replication_status()
                .to_string()
                .contains("link up")
        );
    }
}

#[test]
fn c54_stale_data_forbidden_at_the_target_is_a_livelock() {
    for version in VERSIONS {
        let mut harness =
            Harness::in_progress_with(version, 2, |config| config.replica_serve_stale_data = false);
        harness.cut(B, A);
        harness.release(A, B, true);
        harness.advance(Duration::secs(10));
        assert_eq!(harness.state(A), FailoverState::InProgress);
        assert!(!harness.is_primary(B));
    }
}

#[test]
fn c62_a_target_under_a_pause_of_everything_answers_when_it_ends() {
    for version in VERSIONS {
        let mut harness = Harness::new(version, 2);
        let admin = harness.connect(B);
        harness.ask(admin, Command::ClientPause(PauseKind::All, 1_500));
        harness.failover(false, None);
        harness.advance(Duration::millis(1_400));
        assert_eq!(harness.state(A), FailoverState::InProgress);
        harness.advance(Duration::millis(250));
        assert!(harness.is_primary(B) && harness.state(A) == FailoverState::NoFailover);
    }
}

#[test]
fn c64_any_client_can_promote_a_replica() {
    for version in VERSIONS {
        let mut harness = Harness::new(version, 2);
        let client = harness.connect(B);
        let (replid, _) = harness.server(B).replids();
        let offset = harness.server(B).offset() + 1;
        let psync = Command::Psync {
            epoch: None,
            replid: Some(replid),
            offset: offset.into(),
            failover: true,
        };
        assert!(matches!(
            harness.ask(client, psync),
            Some(Reply::Continue { .. })
        ));
        assert!(harness.is_primary(A) && harness.is_primary(B));
    }
}

#[test]
fn psync_failover_is_refused_by_a_primary_and_for_a_foreign_history() {
    let mut harness = Harness::new("8.0.1", 2);
    let (replid, _) = harness.server(A).replids();
    let psync = Command::Psync {
        epoch: None,
        replid: Some(replid),
        offset: 1.into(),
        failover: true,
    };
    let at_a = harness.connect(A);
    let refused = Some(Reply::Error(ErrorKind::PsyncFailoverPrimary));
    assert_eq!(harness.ask(at_a, psync), refused);
    let at_b = harness.connect(B);
    let foreign = Command::Psync {
        epoch: None,
        replid: None,
        offset: 1.into(),
        failover: true,
    };
    let refused = Some(Reply::Error(ErrorKind::PsyncFailoverReplid));
    assert_eq!(harness.ask(at_b, foreign), refused);
}

#[test]
fn c51_an_old_primary_that_restarts_does_so_as_its_configuration_says() {
    for version in VERSIONS {
        let mut harness = Harness::new(version, 2);
        harness.failover(false, None);
        assert!(harness.is_primary(B));
        harness.kill(A);
        harness.start(A);
        harness.advance(Duration::secs(1));
        assert!(harness.is_primary(A) && harness.is_primary(B));
    }
}

#[test]
fn replicaof_in_either_order() {
    let mut harness = Harness::new("8.0.1", 2);
    let (at_a, at_b) = (harness.connect(A), harness.connect(B));
    assert_eq!(harness.ask(at_b, Command::ReplicaOf(None)), Some(Reply::Ok));
    assert!(
        harness.is_primary(A) && harness.is_primary(B),
        "replica first: two primaries"
    );
    harness.ask(at_a, Command::ReplicaOf(Some(AddressBook::of(B))));
    harness.advance(Duration::secs(8));
    assert!(!harness.is_primary(A));
    assert_eq!(harness.server(A).replids().0, harness.server(B).replids().0);
    assert!(
        harness
            .server(A)
            .replication_status()
            .to_string()
            .contains("link up")
    );
}
