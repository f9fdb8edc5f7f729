//! Surprising results of measurements on real servers, each under the versions that showed it.

use rebound_engine::Duration;
use rebound_harness::{A, B, Harness};
use rebound_server::valkey::{
    Addr, AddressBook, Command, ErrorKind, FailoverState, NodeId, Redirect, Reply, Script, WriteId,
};

use crate::faults::{psync_failover_sent, until_psync_is_sent};
use crate::versions::{ALL, CAPABLE, FIXED, REDIRECTING, UNBLOCKING};
use crate::wait::wait_until;

const GET: Command = Command::Get(1);
const BLPOP: Command = Command::BlPop {
    key: 7,
    timeout_ms: 0,
    write: WriteId(900),
};

fn to(reply: Option<Reply>) -> Option<Addr> {
    match reply {
        Some(Reply::Redirect(Redirect { to, .. })) => Some(to),
        _ => None,
    }
}

const fn at(node: NodeId) -> Option<Addr> {
    Some(AddressBook::of(node))
}

/// The wait for the replica takes up to a second, because it acknowledges once a second. The rest
/// takes a few round trips, and an idle failover does not wait at all.
#[test]
fn surprise_01_the_wait_for_the_acknowledgement_dominates() {
    for version in ALL {
        let mut waits = Vec::new();
        for phase in 0..10 {
            let mut harness = Harness::new(version, 2);
            harness.advance(Duration::millis(phase * 100));
            let client = harness.connect(A);
            let set = harness.set();
            harness.ask(client, set);
            harness.failover(false, Some(10_000));
            let begun = harness.now;
            wait_until(&mut harness, Duration::millis(1), |harness| {
                harness.state(A) != FailoverState::WaitForSync
            });
            waits.push(harness.now.since(begun));
            assert!(harness.is_primary(B), "{version}");
        }
        let (least, most) = (waits.iter().min(), waits.iter().max());
        assert!(
            most <= Some(&Duration::millis(1_001)),
            "{version}: {most:?}"
        );
        assert!(most > Some(&Duration::millis(800)) && least < Some(&Duration::millis(200)));
        let mut idle = Harness::new(version, 2);
        idle.failover(false, None);
        assert_eq!(idle.state(A), FailoverState::NoFailover);
    }
}

/// Only success, refusal or ABORT ends the window. TIMEOUT does not.
#[test]
fn surprise_02_the_window_has_no_timeout_and_dials_ten_times_a_second() {
    for version in ALL {
        let mut harness = Harness::new(version, 2);
        harness.refuse(B, true);
        harness.failover(true, Some(200));
        let client = FIXED.contains(&version).then(|| harness.capa(A));
        if let Some(client) = client {
            assert_eq!(harness.ask(client, GET), None);
        }
        harness.wire.clear();
        harness.advance(Duration::secs(60));
        let dialled = harness
            .wire
            .iter()
            .filter(|passed| passed.from == A)
            .count();
        assert!((599..=601).contains(&dialled), "{version}: {dialled}");
        assert_eq!(harness.state(A), FailoverState::InProgress);
        if let Some(client) = client {
            assert_eq!(harness.reply(client), None, "{version}");
        }
    }
}

/// A failure before PSYNC is retried, but PSYNC is not.
#[test]
fn surprise_03_any_failure_of_psync_ends_the_failover_at_once() {
    for version in ALL {
        let mut before = Harness::in_progress(version);
        before.cut(A, B);
        assert_eq!(before.state(A), FailoverState::InProgress);
        before.release(A, B, true);
        before.advance(Duration::millis(110));
        assert!(before.is_primary(B), "{version}");

        let mut after = Harness::new(version, 2);
        after.hold(A, B, false);
        after.failover(false, None);
        until_psync_is_sent(&mut after, false);
        after.handshake.clear();
        after.cut(A, B);
        assert_eq!(after.state(A), FailoverState::NoFailover, "{version}");
        assert!(after.is_primary(A) && after.is_primary(B), "for good");
        after.release(A, B, false);
        after.advance(Duration::secs(5));
        assert!(after.is_primary(A) && after.is_primary(B));
        assert_eq!(psync_failover_sent(&after), 0);
        if CAPABLE.contains(&version) {
            for node in [A, B] {
                let client = after.capa(node);
                let set = after.set();
                assert_eq!(after.ask(client, set), Some(Reply::Ok), "nobody is told");
            }
        }
    }
}

/// A writer without the capability is refused in the window and waits before it.
#[test]
fn surprise_04_the_pause_does_not_hold_plain_writers_in_the_window() {
    for version in ALL {
        let mut harness = Harness::waiting(version, None);
        let early = harness.connect(A);
        let set = harness.set();
        assert_eq!(harness.ask(early, set), None);
        harness.hold(A, B, true);
        harness.release(B, A, false);
        harness.advance(Duration::millis(1_100));
        assert_eq!(harness.state(A), FailoverState::InProgress);
        let late = harness.connect(A);
        let read_only = Some(Reply::Error(ErrorKind::ReadOnly));
        assert_eq!(harness.ask(late, set), read_only, "{version}");
        assert_eq!(harness.reply(early), None, "who waits already waits on");
        if FIXED.contains(&version) {
            let capable = harness.capa(A);
            assert_eq!(harness.ask(capable, set), None);
        }
        harness.complete();
        assert_eq!(harness.reply(early), read_only, "{version}");
    }
}

/// The target does not know of the failover, so two redirects remain after the fix.
#[test]
fn surprise_05_the_target_redirects_to_the_old_primary_all_the_time() {
    for version in FIXED {
        let mut harness = Harness::waiting(version, None);
        let at_b = harness.capa(B);
        assert_eq!(to(harness.ask(at_b, GET)), at(A));
        harness.hold(A, B, true);
        harness.release(B, A, false);
        harness.advance(Duration::millis(1_100));
        assert_eq!(to(harness.ask(at_b, GET)), at(A), "{version}");
        let follower = harness.capa(A);
        assert_eq!(harness.ask(follower, GET), None);
        harness.complete();
        assert_eq!(to(harness.reply(follower)), at(B));
        assert!(matches!(harness.ask(at_b, GET), Some(Reply::Value(_))));
    }
}

/// A redirect names the primary's address whether or not anything responds there.
#[test]
fn surprise_06_a_redirect_names_what_the_failover_named() {
    for version in CAPABLE {
        let mut harness = Harness::new(version, 2);
        harness.failover(false, None);
        harness.kill(B);
        harness.advance(Duration::secs(2));
        let client = harness.capa(A);
        assert_eq!(to(harness.ask(client, GET)), at(B), "{version}");
        let nowhere = harness.address("10.255.255.1", 1);
        let admin = harness.connect(A);
        harness.ask(admin, Command::ReplicaOf(Some(nowhere)));
        assert_eq!(to(harness.ask(client, GET)), Some(nowhere));
    }
}

/// An empty array looks like success.
#[test]
fn surprise_07_a_redirected_command_of_a_transaction_is_forgotten_in_rc1() {
    for version in CAPABLE {
        let mut harness = Harness::new(version, 2);
        let client = harness.capa(B);
        harness.ask(client, Command::Multi);
        let set = harness.set();
        assert_eq!(to(harness.ask(client, set)), at(A));
        let outcome = if FIXED.contains(&version) {
            Reply::Error(ErrorKind::ExecAbort)
        } else {
            Reply::Array(0)
        };
        assert_eq!(
            harness.ask(client, Command::Exec),
            Some(outcome),
            "{version}"
        );
    }
}

/// Up to 8.1 this happens before the outcome of the failover is known.
#[test]
fn surprise_08_blocked_clients_are_thrown_out_at_the_start_or_redirected_at_the_end() {
    for version in CAPABLE {
        let mut harness = Harness::new(version, 2);
        let client = harness.capa(A);
        assert_eq!(harness.ask(client, BLPOP), None);
        harness.hold(A, B, true);
        harness.failover(false, None);
        let unblocked = Some(Reply::Error(ErrorKind::Unblocked));
        let early = harness.reply(client);
        harness.complete();
        if UNBLOCKING.contains(&version) {
            assert_eq!(early, unblocked, "{version}");
            assert!(!harness.is_open(client));
        } else {
            assert!(REDIRECTING.contains(&version) && early.is_none());
            assert_eq!(to(harness.reply(client)), at(B), "{version}");
            assert!(harness.is_open(client));
        }
    }
}

/// This holds both during a failover and on a replica.
#[test]
fn surprise_09_what_is_neither_read_nor_write_is_never_redirected() {
    let never = [
        Command::Script(Script::Get, 1),
        Command::Script(Script::Set(WriteId(800)), 1),
        Command::Script(Script::NoWritesGet, 1),
        Command::Watch(1),
        Command::Publish(4),
        Command::Ping,
        Command::Role,
        Command::Multi,
    ];
    let always = [
        Command::Script(Script::ShebangSet(WriteId(801)), 1),
        Command::Script(Script::RoGet, 1),
        Command::DbSize,
        Command::Scan,
    ];
    for version in CAPABLE {
        let mut harness = Harness::new(version, 2);
        for command in never {
            let client = harness.capa(B);
            let reply = harness.ask(client, command);
            assert!(reply.is_some() && to(reply).is_none(), "{command:?}");
        }
        for command in always {
            let client = harness.capa(B);
            assert_eq!(to(harness.ask(client, command)), at(A), "{command:?}");
        }
        let mut harness = Harness::in_progress(version);
        let clients = never.map(|command| {
            let client = harness.capa(A);
            harness.send(client, command);
            client
        });
        harness.complete();
        for (client, command) in clients.into_iter().zip(never) {
            let reply = harness.reply(client);
            assert!(reply.is_some() && to(reply).is_none(), "{command:?}");
        }
    }
}

/// Each accepts the other's stream, so monitoring of the links sees no problem.
#[test]
fn surprise_10_replicas_of_each_other_are_connected() {
    for version in ALL {
        let mut harness = Harness::new(version, 2);
        let admin = harness.connect(A);
        harness.ask(admin, Command::ReplicaOf(at(B)));
        harness.advance(Duration::secs(10));
        for node in [A, B] {
            assert!(!harness.is_primary(node));
            let status = harness.server(node).replication_status().to_string();
            assert!(status.contains("link up"), "{version}: {status}");
        }
    }
}

/// A replica that announces another port is not known by its real one.
#[test]
fn surprise_11_failover_needs_the_announced_port() {
    for version in ALL {
        let mut harness = Harness::new(version, 2);
        let real = harness.address("n1", 16_379);
        let admin = harness.connect(A);
        let failover = Command::Failover {
            to: Some(real),
            force: false,
            timeout_ms: None,
        };
        let unknown = Some(Reply::Error(ErrorKind::FailoverNotAReplica));
        assert_eq!(harness.ask(admin, failover), unknown, "{version}");
        assert_eq!(harness.state(A), FailoverState::NoFailover);
    }
}
