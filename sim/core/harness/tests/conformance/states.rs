//! The failover states: their transitions, and the commands that are refused in them.

use rebound_engine::Duration;
use rebound_server::valkey::{AddressBook, Command, ErrorKind, FailoverState, Reply};

use rebound_harness::{A, B, Harness};

use crate::versions::ALL as VERSIONS;

fn error(kind: ErrorKind) -> Option<Reply> {
    Some(Reply::Error(kind))
}

#[test]
fn c01_an_idle_failover_takes_one_turn_to_start_and_swaps_the_roles() {
    for version in VERSIONS {
        let mut harness = Harness::new(version, 2);
        let (old, _) = harness.server(A).replids();
        assert_eq!(harness.failover(false, None), Some(Reply::Ok));
        assert_eq!(harness.state(A), FailoverState::NoFailover);
        assert!(harness.is_primary(B) && !harness.is_primary(A));
        // After a partial resync both have the new replication ID, with the old one as replid2.
        let (a, b) = (harness.server(A).replids(), harness.server(B).replids());
        assert_eq!(a, b);
        assert_eq!(a.1, Some(old));
    }
}

#[test]
fn the_handshake_is_sent_in_order() {
    for (version, capa) in [
        ("7.2.7", 1),
        ("8.0.1", 2),
        ("8.1", 2),
        ("9.0", 2),
        ("9.1", 2),
    ] {
        let mut harness = Harness::new(version, 2);
        harness.handshake.clear();
        harness.failover(false, None);
        let said: Vec<_> = harness
            .handshake
            .iter()
            .map(|(node, what)| (*node, &what[..]))
            .collect();
        let mut expected = vec![(A, "PING"), (A, "REPLCONF")];
        expected.extend(vec![(A, "REPLCONF"); capa]);
        expected.push((A, "PSYNC FAILOVER"));
        assert_eq!(said, expected, "{version}");
    }
}

#[test]
fn c02_an_unacknowledged_write_waits_for_the_next_acknowledgement() {
    for version in VERSIONS {
        let mut harness = Harness::waiting(version, Some(10_000));
        harness.release(B, A, false);
        assert_eq!(
            harness.state(A),
            FailoverState::WaitForSync,
            "no GETACK is sent"
        );
        harness.advance(Duration::millis(1_000));
        assert_eq!(harness.state(A), FailoverState::NoFailover);
        assert!(harness.is_primary(B));
    }
}

#[test]
fn c09_a_timeout_without_force_lets_writes_go_on() {
    for version in VERSIONS {
        let mut harness = Harness::waiting(version, Some(300));
        let client = harness.connect(A);
        let set = harness.set();
        assert_eq!(harness.ask(client, set), None);
        harness.advance(Duration::millis(299));
        assert_eq!(harness.reply(client), None);
        harness.advance(Duration::millis(101));
        assert_eq!(harness.reply(client), Some(Reply::Ok));
        assert!(harness.is_primary(A) && harness.state(A) == FailoverState::NoFailover);
    }
}

#[test]
fn c10_c11_pings_move_the_offset_only_without_timeout() {
    for version in VERSIONS {
        for (timeout, grows) in [(None, true), (Some(60_000), false)] {
            let mut harness = Harness::waiting(version, timeout);
            let before = harness.server(A).offset();
            harness.advance(Duration::secs(4));
            let grown = harness.server(A).offset() - before;
            // One PING of 14 bytes a second, because the period is counted in runs of a cron that
            // now runs ten times as often.
            assert_eq!(grown, if grows { 4 * 14 } else { 0 });
        }
    }
}

#[test]
fn c12_a_target_that_drops_its_link_while_waiting_cannot_come_back() {
    for version in VERSIONS {
        let mut harness = Harness::waiting(version, None);
        let client = harness.connect(A);
        let set = harness.set();
        assert_eq!(harness.ask(client, set), None);
        harness.cut(B, A);
        harness.release(B, A, false);
        harness.advance(Duration::secs(5));
        assert_eq!(harness.state(A), FailoverState::WaitForSync);
        let admin = harness.connect(A);
        assert_eq!(harness.ask(admin, Command::FailoverAbort), Some(Reply::Ok));
        assert_eq!(harness.reply(client), Some(Reply::Ok));
        harness.advance(Duration::secs(2));
        assert!(!harness.is_primary(B) && harness.server(B).offset() == harness.server(A).offset());
    }
}

#[test]
fn c30_c31_abort_in_progress_makes_a_primary_of_a_new_history() {
    for version in VERSIONS {
        let mut harness = Harness::in_progress(version);
        let (old, _) = harness.server(A).replids();
        let admin = harness.connect(A);
        assert_eq!(harness.ask(admin, Command::FailoverAbort), Some(Reply::Ok));
        assert!(harness.is_primary(A));
        let (new, second) = harness.server(A).replids();
        assert!(new != old && second == Some(old));
        assert_eq!(
            harness.ask(admin, Command::FailoverAbort),
            error(ErrorKind::NoFailoverInProgress)
        );
        harness.release(A, B, true);
        harness.advance(Duration::secs(2));
        assert!(!harness.is_primary(B), "PSYNC had not been sent");
        assert_eq!(
            harness.server(B).replids().0,
            new,
            "B is back by a partial resynchronization"
        );
    }
}

#[test]
fn c32_in_progress_neither_replicaof_nor_another_failover_is_taken() {
    for version in VERSIONS {
        let mut harness = Harness::in_progress(version);
        let admin = harness.connect(A);
        for primary in [None, Some(AddressBook::of(B))] {
            let reply = harness.ask(admin, Command::ReplicaOf(primary));
            assert_eq!(reply, error(ErrorKind::ReplicaOfFailingOver));
        }
        assert_eq!(
            harness.failover(false, None),
            error(ErrorKind::FailoverInProgress)
        );
    }
}

#[test]
fn c67_unmet_preconditions_are_answered_in_their_order() {
    for version in VERSIONS {
        let mut harness = Harness::new(version, 2);
        let admin = harness.connect(A);
        let to = |node| Some(AddressBook::of(node));
        let failover = |to, force, timeout_ms| Command::Failover {
            to,
            force,
            timeout_ms,
        };
        for (command, kind) in [
            (Command::FailoverAbort, ErrorKind::NoFailoverInProgress),
            (
                Command::FailoverMalformed(ErrorKind::Syntax),
                ErrorKind::Syntax,
            ),
            (failover(None, true, Some(5)), ErrorKind::FailoverForce),
            (failover(to(B), true, None), ErrorKind::FailoverForce),
            (failover(to(A), false, None), ErrorKind::FailoverNotAReplica),
        ] {
            assert_eq!(harness.ask(admin, command), error(kind));
        }
        let at_replica = harness.connect(B);
        let reply = harness.ask(at_replica, failover(None, false, None));
        assert_eq!(reply, error(ErrorKind::FailoverOnReplica));
        let mut alone = Harness::new(version, 1);
        let admin = alone.connect(A);
        let reply = alone.ask(admin, failover(None, false, None));
        assert_eq!(reply, error(ErrorKind::FailoverNoReplicas));
    }
}

#[test]
fn c65_a_transaction_goes_on_behind_its_own_failover() {
    for version in VERSIONS {
        let mut harness = Harness::new(version, 2);
        let admin = harness.connect(A);
        harness.ask(admin, Command::Multi);
        let (first, second) = (harness.set(), harness.set());
        for command in [
            first,
            Command::Failover {
                to: None,
                force: false,
                timeout_ms: None,
            },
            second,
        ] {
            assert_eq!(harness.ask(admin, command), Some(Reply::Queued));
        }
        assert_eq!(harness.ask(admin, Command::Exec), Some(Reply::Array(3)));
        harness.advance(Duration::millis(1_100));
        assert!(harness.is_primary(B));
        let write = second.write().expect("a write");
        assert!(harness.server(B).data().has(write), "{version}");
    }
}
