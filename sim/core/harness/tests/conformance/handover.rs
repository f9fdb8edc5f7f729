//! Hand-overs that are slow, need a password, or end in another kind of resync.

use rebound_engine::Duration;
use rebound_server::valkey::{Command, FailoverState, Reply};

use rebound_harness::{A, B, Harness};

use crate::faults::{psync_failover_sent, until_psync_is_sent};
use crate::versions::ALL;

/// C44: the reply never arrives. After `repl-timeout` the target is asked again, and refuses
/// because it is a primary.
#[test]
fn c44_a_reply_that_never_comes_is_a_refusal_after_the_timeout() {
    for version in ALL {
        let mut harness =
            Harness::with(version, 2, |config| config.repl_timeout = Duration::secs(4));
        harness.hold(A, B, false);
        harness.failover(false, None);
        until_psync_is_sent(&mut harness, false);
        assert!(harness.is_primary(B));
        harness.handshake.clear();
        harness.advance(Duration::millis(3_500));
        assert_eq!(harness.state(A), FailoverState::InProgress, "{version}");
        assert!(harness.handshake.is_empty());
        // The second connection is not held.
        for _ in 0..20 {
            if harness.handshake.is_empty() {
                harness.advance(Duration::millis(100));
            }
        }
        harness.release(A, B, false);
        assert_eq!(psync_failover_sent(&harness), 1, "{version}: asked again");
        assert!(harness.is_primary(A) && harness.is_primary(B), "{version}");
        assert_eq!(harness.state(A), FailoverState::NoFailover);
    }
}

/// Aborts FAILOVER while PSYNC is in flight.
fn aborted_in_flight(version: &str, handover: Duration, replication: Duration) -> Harness {
    let mut harness = Harness::new(version, 2);
    for forward in [true, false] {
        harness.delay(B, A, forward, replication);
        harness.delay(A, B, forward, replication);
    }
    harness.delay(A, B, true, handover);
    harness.advance(Duration::secs(3));
    harness.failover(false, None);
    for _ in 0..1_000 {
        if psync_failover_sent(&harness) > 0 {
            break;
        }
        harness.advance(Duration::millis(10));
    }
    assert!(
        !harness.is_primary(A) && !harness.is_primary(B),
        "{version}"
    );
    let admin = harness.connect(A);
    assert_eq!(harness.ask(admin, Command::FailoverAbort), Some(Reply::Ok));
    harness.advance(Duration::secs(3));
    harness
}

/// C45: a PSYNC in flight still arrives.
#[test]
fn c45_an_abort_does_not_call_psync_back() {
    for version in ALL {
        let harness = aborted_in_flight(version, Duration::millis(50), Duration::millis(50));
        assert!(harness.is_primary(A) && harness.is_primary(B), "{version}");
    }
}

/// C46: the target refuses that PSYNC if it has learned the new replication ID first.
#[test]
fn c46_a_target_that_has_heard_of_the_abort_refuses_psync() {
    for version in ALL {
        let harness = aborted_in_flight(version, Duration::secs(1), Duration::millis(10));
        assert!(harness.is_primary(A) && !harness.is_primary(B), "{version}");
        assert_eq!(harness.server(A).replids(), harness.server(B).replids());
    }
}

/// C48: like C47, but the target offers a dual-channel resync. Measured with 8.1.8, 9.0.0 and
/// 9.1.2.
#[test]
fn c48_a_dual_channel_resynchronization_is_taken_for_a_refusal_before_9_1() {
    for version in ALL {
        let mut harness = Harness::with(version, 2, |config| {
            config.dual_channel_replication_enabled = true;
        });
        harness.hold(B, A, false);
        let client = harness.connect(A);
        let set = harness.set();
        harness.ask(client, set);
        assert_eq!(harness.failover(true, Some(100)), Some(Reply::Ok));
        harness.advance(Duration::millis(250));
        assert!(harness.is_primary(B), "{version}");
        match version {
            // This version has no dual-channel resync, so the old primary waits for the snapshot.
            "7.2.7" => assert_eq!(harness.state(A), FailoverState::InProgress),
            "9.1" => {
                assert_eq!(harness.state(A), FailoverState::NoFailover);
                assert!(!harness.is_primary(A));
                harness.advance(Duration::secs(8));
                assert_eq!(harness.server(A).replids().0, harness.server(B).replids().0);
                assert!(
                    harness
                        .server(A)
                        .replication_status()
                        .to_string()
                        .contains("link up")
                );
            }
            _ => {
                assert_eq!(harness.state(A), FailoverState::NoFailover);
                assert!(harness.is_primary(A), "{version}: two primaries");
            }
        }
    }
}

/// Dual channel or not, a replica that has fallen behind gets a snapshot.
#[test]
fn a_replica_resynchronizes_over_two_channels() {
    let mut harness = Harness::with("8.0.1", 2, |config| {
        config.dual_channel_replication_enabled = true;
        config.repl_diskless_sync_delay = Duration::ZERO;
        config.repl_backlog_size = 1;
    });
    harness.cut(B, A);
    harness.kill(B);
    let client = harness.connect(A);
    let sets = [harness.set(), harness.set()];
    for set in sets {
        harness.ask(client, set);
        harness.advance(Duration::millis(100));
    }
    harness.start(B);
    harness.advance(Duration::secs(3));
    for set in sets {
        assert!(harness.server(B).data().has(set.write().expect("a write")));
    }
}

/// C63: PING and REPLCONF without AUTH are tolerated, PSYNC is not.
#[test]
fn c63_a_target_that_asks_for_a_password_ends_the_failover() {
    for version in ALL {
        let mut harness = Harness::new(version, 2);
        harness.tune(B, |config| config.requirepass = true);
        harness.handshake.clear();
        harness.failover(false, None);
        assert_eq!(psync_failover_sent(&harness), 1, "{version}: PSYNC is sent");
        assert!(harness.is_primary(A) && !harness.is_primary(B), "{version}");
        assert_eq!(harness.state(A), FailoverState::NoFailover);
        harness.advance(Duration::secs(2));
        harness.tune(A, |config| config.primaryauth = true);
        harness.handshake.clear();
        harness.failover(false, None);
        harness.advance(Duration::secs(2));
        let said = |name: &str| harness.handshake.iter().any(|(_, what)| what == name);
        assert!(said("AUTH"));
        assert!(harness.is_primary(B) && !harness.is_primary(A), "{version}");
    }
}

/// A replica that sends AUTH to a server without a password is refused, and retries forever.
#[test]
fn a_password_that_nobody_asks_for_is_an_error() {
    let mut harness = Harness::new("8.0.1", 2);
    harness.tune(A, |config| config.primaryauth = true);
    harness.failover(false, None);
    harness.advance(Duration::secs(2));
    assert_eq!(harness.state(A), FailoverState::InProgress);
    assert_eq!(psync_failover_sent(&harness), 0);
}
