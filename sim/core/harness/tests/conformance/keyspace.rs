//! Key expiry, `WATCH` and keyspace queries.

use rebound_engine::Duration;
use rebound_server::valkey::{Command, Encoding, ErrorKind, FailoverState, Reply, WriteId};

use rebound_harness::{A, B, Harness};

use crate::versions::ALL;

const GONE: u32 = 5;

/// C08: a pause stops expiry, but an expired key reads as absent.
#[test]
fn c08_an_expired_key_reads_as_absent_and_is_counted_while_writes_are_paused() {
    for version in ALL {
        let mut harness = Harness::new(version, 2);
        let client = harness.connect(A);
        harness.ask(client, Command::Set(GONE, WriteId(300)));
        assert_eq!(
            harness.ask(client, Command::PExpire(GONE, 200)),
            Some(Reply::Int(1))
        );
        harness.hold(B, A, false);
        let set = harness.set();
        harness.ask(client, set);
        harness.failover(false, None);
        harness.advance(Duration::millis(400));
        assert_eq!(harness.state(A), FailoverState::WaitForSync);
        assert_eq!(harness.ask(client, Command::Get(GONE)), Some(Reply::Nil));
        assert_eq!(
            harness.ask(client, Command::ObjectEncoding(GONE)),
            Some(Reply::Nil)
        );
        assert_eq!(harness.ask(client, Command::DbSize), Some(Reply::Int(2)));
        assert_eq!(harness.ask(client, Command::Keys), Some(Reply::Array(1)));
        harness.ask(client, Command::FailoverAbort);
        harness.release(B, A, false);
        harness.advance(Duration::millis(200));
        for node in [A, B] {
            assert_eq!(harness.server(node).data().keys().count(), 1, "{version}");
        }
    }
}

#[test]
fn a_replica_waits_to_be_told_that_a_key_has_expired() {
    let mut harness = Harness::new("8.0.1", 2);
    let (client, reader) = (harness.connect(A), harness.connect(B));
    harness.ask(client, Command::Set(GONE, WriteId(300)));
    harness.ask(client, Command::PExpire(GONE, 50));
    harness.hold(B, A, false);
    harness.advance(Duration::millis(200));
    assert_eq!(harness.ask(reader, Command::Get(GONE)), Some(Reply::Nil));
    assert_eq!(harness.ask(reader, Command::DbSize), Some(Reply::Int(1)));
    assert_eq!(harness.ask(client, Command::DbSize), Some(Reply::Int(0)));
    harness.release(B, A, false);
    assert_eq!(harness.ask(reader, Command::DbSize), Some(Reply::Int(0)));
    // A rewritten key has no expiry, and a counter starts from zero.
    harness.ask(client, Command::Incr(GONE, WriteId(301)));
    harness.ask(client, Command::PExpire(GONE, 50));
    harness.advance(Duration::millis(51));
    let first = harness.ask(client, Command::Incr(GONE, WriteId(302)));
    assert_eq!(first, Some(Reply::Int(1)));
    assert_eq!(
        harness.ask(client, Command::PExpire(99, 50)),
        Some(Reply::Int(0))
    );
}

#[test]
fn a_transaction_does_not_run_if_what_it_watches_has_changed() {
    let mut harness = Harness::new("8.0.1", 2);
    let (client, other) = (harness.connect(A), harness.connect(A));
    let begin = |harness: &mut Harness| {
        assert_eq!(harness.ask(client, Command::Watch(1)), Some(Reply::Ok));
        assert_eq!(harness.ask(client, Command::Multi), Some(Reply::Ok));
        assert_eq!(harness.ask(client, Command::Get(1)), Some(Reply::Queued));
    };
    begin(&mut harness);
    harness.ask(other, Command::Set(2, WriteId(300)));
    assert_eq!(harness.ask(client, Command::Exec), Some(Reply::Array(1)));
    begin(&mut harness);
    harness.ask(other, Command::Set(1, WriteId(301)));
    assert_eq!(harness.ask(client, Command::Exec), Some(Reply::Nil));
    // The watch ends with the transaction, or with UNWATCH.
    harness.ask(client, Command::Multi);
    assert_eq!(harness.ask(client, Command::Exec), Some(Reply::Array(0)));
    harness.ask(client, Command::Watch(1));
    harness.ask(other, Command::FlushAll(WriteId(302)));
    assert_eq!(harness.ask(client, Command::Unwatch), Some(Reply::Ok));
    harness.ask(client, Command::Multi);
    assert_eq!(harness.ask(client, Command::Exec), Some(Reply::Array(0)));
    // Replicated writes also invalidate a watch.
    let reader = harness.connect(B);
    harness.ask(reader, Command::Watch(1));
    harness.ask(reader, Command::Multi);
    harness.ask(other, Command::Set(1, WriteId(303)));
    assert_eq!(harness.ask(reader, Command::Exec), Some(Reply::Nil));
}

#[test]
fn watch_and_multi_inside_a_transaction_are_refused_in_the_versions_words() {
    for version in ALL {
        let (watch, multi) = match version {
            "7.2.7" => (ErrorKind::WatchInsideMulti, ErrorKind::NestedMulti),
            "9.0" | "9.1" => (ErrorKind::WatchInTransaction, ErrorKind::MultiInTransaction),
            _ => (ErrorKind::NotInTransaction, ErrorKind::NotInTransaction),
        };
        for (command, error) in [(Command::Watch(1), watch), (Command::Multi, multi)] {
            let mut harness = Harness::new(version, 2);
            let client = harness.connect(A);
            harness.ask(client, Command::Multi);
            let refused = harness.ask(client, command);
            assert_eq!(refused, Some(Reply::Error(error)), "{version}");
            harness.ask(client, Command::Ping);
            // Up to 7.2 the rest of the transaction is executed all the same.
            let outcome = match version {
                "7.2.7" => Reply::Array(1),
                _ => Reply::Error(ErrorKind::ExecAbort),
            };
            assert_eq!(
                harness.ask(client, Command::Exec),
                Some(outcome),
                "{version}"
            );
        }
    }
}

#[test]
fn keyspace_queries_report_the_keys() {
    let mut harness = Harness::new("8.0.1", 2);
    let client = harness.connect(A);
    assert_eq!(harness.ask(client, Command::DbSize), Some(Reply::Int(0)));
    harness.ask(client, Command::Set(1, WriteId(300)));
    harness.ask(client, Command::RPush(2, WriteId(301)));
    harness.ask(client, Command::XAdd(3, WriteId(302)));
    for (key, encoding) in [
        (1, Encoding::Int),
        (2, Encoding::ListPack),
        (3, Encoding::Stream),
    ] {
        let reply = harness.ask(client, Command::ObjectEncoding(key));
        assert_eq!(reply, Some(Reply::Encoding(encoding)));
    }
    assert_eq!(harness.ask(client, Command::DbSize), Some(Reply::Int(3)));
    assert_eq!(harness.ask(client, Command::Scan), Some(Reply::Array(2)));
    assert_eq!(
        harness.ask(client, Command::FlushAll(WriteId(303))),
        Some(Reply::Ok)
    );
    for node in [A, B] {
        assert_eq!(harness.server(node).data().keys().count(), 0);
    }
}
