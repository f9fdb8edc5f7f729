//! Blocked clients during a change of roles.

use rebound_engine::Duration;
use rebound_server::valkey::{
    AddressBook, Command, ErrorKind, FailoverState, PauseKind, Redirect, Reply, WriteId,
};

use rebound_harness::{A, B, ClientHandle, Harness};

use crate::versions::{ALL, REDIRECTING, UNBLOCKING};

const BLPOP: Command = Command::BlPop {
    key: 7,
    timeout_ms: 0,
    write: WriteId(900),
};
const WAIT: Command = Command::Wait {
    replicas: 3,
    timeout_ms: 0,
};
const XREAD: Command = Command::XReadBlock {
    key: 8,
    timeout_ms: 0,
};
const UNBLOCKED: Option<Reply> = Some(Reply::Error(ErrorKind::Unblocked));

/// Blocks three clients at A, in `BLPOP`, `XREAD` and `WAIT`. They declare the redirect capability
/// if the version has it.
fn block(harness: &mut Harness, version: &str) -> [ClientHandle; 3] {
    [BLPOP, XREAD, WAIT].map(|command| {
        let client = match version {
            "7.2.7" => harness.connect(A),
            _ => harness.capa(A),
        };
        assert_eq!(harness.ask(client, command), None, "{version}");
        client
    })
}

#[test]
fn c22_blocked_clients_are_thrown_out_at_the_demotion_or_dealt_with_at_the_completion() {
    for version in ALL {
        let mut harness = Harness::new(version, 2);
        let clients = block(&mut harness, version);
        harness.hold(A, B, true);
        // The GETACK that WAIT asks for has moved the offset, so the failover needs the next
        // acknowledgement.
        harness.failover(false, None);
        harness.advance(Duration::millis(1_100));
        assert_eq!(harness.state(A), FailoverState::InProgress);
        if UNBLOCKING.contains(&version) {
            for client in clients {
                assert_eq!(harness.reply(client), UNBLOCKED, "{version}");
                assert!(!harness.is_open(client));
            }
            continue;
        }
        assert!(REDIRECTING.contains(&version));
        for client in clients {
            assert_eq!(harness.reply(client), None, "{version}");
        }
        harness.complete();
        let [popper, reader, waiter] = clients;
        for client in [popper, reader] {
            let reply = harness.reply(client);
            let to_b = matches!(reply, Some(Reply::Redirect(Redirect { to, .. })) if to == AddressBook::of(B));
            assert!(to_b && harness.is_open(client), "{version}: {reply:?}");
        }
        assert_eq!(harness.reply(waiter), UNBLOCKED);
        assert!(!harness.is_open(waiter));
    }
}

/// C22 with `READONLY`. `XREAD` only reads, so a replica may serve it.
#[test]
fn c22_a_reader_of_a_stream_that_said_readonly_waits_on_from_9_0() {
    for version in ["8.0.0-rc1", "8.0.1", "8.1", "9.0", "9.1"] {
        let mut harness = Harness::new(version, 2);
        let client = harness.capa(A);
        harness.ask(client, Command::ReadOnly);
        assert_eq!(harness.ask(client, XREAD), None);
        harness.failover(false, None);
        assert!(harness.is_primary(B));
        if UNBLOCKING.contains(&version) {
            assert_eq!(harness.reply(client), UNBLOCKED, "{version}");
            continue;
        }
        assert_eq!(harness.reply(client), None);
        let writer = harness.connect(B);
        let add = Command::XAdd(8, WriteId(910));
        assert_eq!(harness.ask(writer, add), Some(Reply::Value(WriteId(910))));
        let served = Some(Reply::Array(1));
        assert_eq!(harness.reply(client), served, "{version}: by the replica");
    }
}

/// C66: a stream reader at the target stays blocked through the promotion.
#[test]
fn c66_a_reader_at_the_target_is_served_after_its_promotion() {
    for version in ALL {
        let mut harness = Harness::new(version, 2);
        let reader = harness.connect(B);
        assert_eq!(harness.ask(reader, XREAD), None);
        harness.failover(false, None);
        assert!(harness.is_primary(B));
        assert_eq!(harness.reply(reader), None);
        let writer = harness.connect(B);
        harness.ask(writer, Command::XAdd(8, WriteId(910)));
        assert_eq!(harness.reply(reader), Some(Reply::Array(1)), "{version}");
    }
}

#[test]
fn c23_what_is_pipelined_behind_a_blocked_command_is_dropped() {
    for version in ALL {
        let mut harness = Harness::new(version, 2);
        let client = harness.connect(A);
        assert_eq!(harness.ask(client, BLPOP), None);
        let set = harness.set();
        harness.send(client, set);
        harness.failover(false, None);
        assert_eq!(harness.reply(client), UNBLOCKED);
        assert_eq!(harness.reply(client), None);
        let write = set.write().expect("a write");
        assert!(!harness.server(A).data().has(write) && !harness.server(B).data().has(write));
    }
}

#[test]
fn a_blocking_command_on_a_key_of_another_type_fails_at_once() {
    for version in ALL {
        let mut harness = Harness::new(version, 2);
        let client = harness.connect(A);

        for (key, command) in [(7, BLPOP), (8, XREAD)] {
            let set = Command::Set(key, WriteId(key));
            assert_eq!(harness.ask(client, set), Some(Reply::Ok));

            let refusal = Some(Reply::Error(ErrorKind::WrongType));
            assert_eq!(harness.ask(client, command), refusal, "{version}");
        }
    }
}

#[test]
fn a_pop_that_comes_while_waiting_for_sync_is_postponed_not_blocked() {
    let mut harness = Harness::waiting("8.0.1", None);
    let client = harness.capa(A);
    assert_eq!(harness.ask(client, BLPOP), None);
    harness.release(B, A, false);
    harness.advance(Duration::millis(1_100));
    let reply = harness.reply(client);
    assert!(
        matches!(reply, Some(Reply::Redirect(Redirect { to, .. })) if to == AddressBook::of(B))
    );
}

#[test]
fn a_push_serves_the_longest_waiting_client_and_is_replicated_as_a_pop() {
    let mut harness = Harness::new("8.0.1", 2);
    let (first, second, pusher) = (harness.connect(A), harness.connect(A), harness.connect(A));
    assert_eq!(harness.ask(first, BLPOP), None);
    let other = Command::BlPop {
        key: 7,
        timeout_ms: 300,
        write: WriteId(901),
    };
    assert_eq!(harness.ask(second, other), None);
    assert_eq!(
        harness.ask(pusher, Command::LPush(7, WriteId(902))),
        Some(Reply::Int(1))
    );
    assert_eq!(harness.reply(first), Some(Reply::Array(2)));
    assert_eq!(harness.reply(second), None);
    harness.advance(Duration::millis(301));
    assert_eq!(harness.reply(second), Some(Reply::Nil));
    for node in [A, B] {
        let data = harness.server(node).data();
        assert!(data.has(WriteId(902)) && data.has(WriteId(900)) && !data.has(WriteId(901)));
        assert_eq!(data.list_len(7), 0);
    }
}

#[test]
fn wait_is_answered_by_a_getack() {
    let mut harness = Harness::new("8.0.1", 2);
    let client = harness.connect(A);
    let set = harness.set();
    harness.ask(client, set);
    let wait = Command::Wait {
        replicas: 1,
        timeout_ms: 0,
    };
    assert_eq!(
        harness.ask(client, wait),
        Some(Reply::Int(1)),
        "at once: GETACK is answered at once"
    );
    let replica = harness.connect(B);
    let error = Some(Reply::Error(ErrorKind::WaitOnReplica));
    assert_eq!(harness.ask(replica, wait), error);
    // The texts are those of 8.1.8, 9.0.0, 9.1.2 and Redis 7.0.15.
    for (version, expected) in [
        (
            "7.2.7",
            "since Redis 4.0 if a replica is configured to be writable",
        ),
        ("8.1", "note that if a replica is configured to be writable"),
        ("9.1", "note that if a replica is configured to be writable"),
    ] {
        let mut harness = Harness::new(version, 2);
        let replica = harness.connect(B);
        let Some(Reply::Error(error)) = harness.ask(replica, wait) else {
            panic!("{version} waits on a replica");
        };
        assert!(
            error.text().contains(expected),
            "{version}: {}",
            error.text()
        );
    }
}

#[test]
fn a_subscriber_stays_and_hears_what_reaches_the_node_as_a_replica() {
    let mut harness = Harness::new("8.0.1", 2);
    let subscriber = harness.capa(A);
    assert_eq!(
        harness.ask(subscriber, Command::Subscribe(4)),
        Some(Reply::Subscribed)
    );
    harness.failover(false, None);
    assert!(harness.is_primary(B) && harness.is_open(subscriber));
    let at_b = harness.connect(B);
    assert_eq!(harness.ask(at_b, Command::Publish(4)), Some(Reply::Int(0)));
    assert!(matches!(
        harness.reply(subscriber),
        Some(Reply::Published(_))
    ));
}

#[test]
fn replicaof_throws_blocked_clients_out_at_once() {
    let mut harness = Harness::new("8.0.1", 2);
    let client = harness.connect(A);
    assert_eq!(harness.ask(client, BLPOP), None);
    let admin = harness.connect(A);
    harness.ask(admin, Command::ReplicaOf(Some(AddressBook::of(B))));
    assert_eq!(harness.reply(client), UNBLOCKED);
}

#[test]
fn an_entry_serves_everybody_who_reads_the_stream_on_primary_and_replica() {
    let mut harness = Harness::new("8.0.1", 2);
    let readers = [harness.connect(A), harness.connect(A), harness.connect(B)];
    for reader in readers {
        assert_eq!(harness.ask(reader, XREAD), None);
    }
    let late = Command::XReadBlock {
        key: 9,
        timeout_ms: 300,
    };
    let other = harness.connect(A);
    assert_eq!(harness.ask(other, late), None);
    let writer = harness.connect(A);
    harness.ask(writer, Command::XAdd(8, WriteId(910)));
    for reader in readers {
        assert_eq!(harness.reply(reader), Some(Reply::Array(1)));
    }
    assert_eq!(harness.reply(other), None);
    harness.advance(Duration::millis(301));
    assert_eq!(harness.reply(other), Some(Reply::Nil));
    assert_eq!(
        harness.ask(writer, Command::XRead(8)),
        Some(Reply::Array(1))
    );
    assert_eq!(harness.ask(writer, Command::XRead(9)), Some(Reply::Nil));
}

#[test]
fn a_blocking_command_times_out_in_the_first_turn_after_its_deadline() {
    let mut harness = Harness::with("8.0.1", 1, |config| config.hz = 1);
    let (client, other) = (harness.connect(A), harness.connect(A));
    let pop = Command::BlPop {
        key: 1,
        timeout_ms: 10,
        write: WriteId(1),
    };
    assert_eq!(harness.ask(client, pop), None);
    harness.advance(Duration::millis(100));
    assert_eq!(harness.reply(client), None);
    harness.ask(other, Command::Ping);
    assert_eq!(harness.reply(client), Some(Reply::Nil));
}

#[test]
fn a_postponed_pop_loses_its_timeout_in_some_versions() {
    for (version, times_out) in [("7.0", true), ("8.1.1", false), ("8.1", true)] {
        let mut harness = Harness::new(version, 1);
        let (operator, client) = (harness.connect(A), harness.connect(A));
        harness.ask(operator, Command::ClientPause(PauseKind::Write, 100));
        let pop = Command::BlPop {
            key: 7,
            timeout_ms: 500,
            write: WriteId(900),
        };
        harness.send(client, pop);
        harness.advance(Duration::secs(2));
        let expected = times_out.then_some(Reply::Nil);
        assert_eq!(harness.reply(client), expected, "{version}");
    }
}
