//! The gates of `processCommand`: each node's reply in each failover state.

use rebound_engine::Duration;
use rebound_server::valkey::{
    Addr, AddressBook, Command, ErrorKind, FailoverState, PauseKind, Redirect, ReplicationStatus,
    Reply, WriteId,
};

use rebound_harness::{A, B, C, Harness};

use crate::versions::{ALL as VERSIONS, CAPABLE, FIXED};

/// Versions, and remedies for issue 821.
const ALL: [&str; 10] = [
    "7.2.7",
    "8.0.0-rc1",
    "8.0.1",
    "8.1",
    "9.0",
    "9.1",
    "state-check",
    "pause-first",
    "combined",
    "merged",
];

/// The versions and remedies in which the old primary postpones commands instead of redirecting.
const POSTPONE: [&str; 5] = ["8.0.1", "8.1", "9.0", "9.1", "merged"];

fn redirect_to(reply: Option<Reply>) -> Option<Addr> {
    match reply {
        Some(Reply::Redirect(Redirect { to, .. })) => Some(to),
        _ => None,
    }
}

fn read_only() -> Option<Reply> {
    Some(Reply::Error(ErrorKind::ReadOnly))
}

const GET: Command = Command::Get(1);
const TO_A: Option<Addr> = Some(AddressBook::of(A));
const TO_B: Option<Addr> = Some(AddressBook::of(B));

#[test]
fn c03_c04_c05_writes_wait_for_sync_and_learn_the_outcome() {
    for version in ALL {
        let mut harness = Harness::waiting(version, None);
        let plain = harness.connect(A);
        let set = harness.set();
        assert_eq!(harness.ask(plain, set), None);
        let capable = (version != "7.2.7").then(|| harness.capa(A));
        if let Some(client) = capable {
            assert_eq!(harness.ask(client, set), None, "{version}");
            // C04: reads are served.
            let reader = harness.capa(A);
            assert!(matches!(harness.ask(reader, GET), Some(Reply::Value(_))));
        }
        harness.release(B, A, false);
        harness.advance(Duration::millis(1_100));
        assert!(harness.is_primary(B), "{version}");
        assert_eq!(harness.reply(plain), read_only());
        if let Some(client) = capable {
            assert_eq!(redirect_to(harness.reply(client)), TO_B, "{version}");
        }
    }
}

#[test]
fn c07_a_write_inside_multi_is_postponed_before_it_is_queued() {
    for version in VERSIONS {
        let mut harness = Harness::waiting(version, None);
        let plain = harness.connect(A);
        assert_eq!(harness.ask(plain, Command::Multi), Some(Reply::Ok));
        let set = harness.set();
        assert_eq!(harness.ask(plain, set), None);
        harness.release(B, A, false);
        harness.advance(Duration::millis(1_100));
        assert_eq!(harness.reply(plain), read_only());
        assert_eq!(
            harness.ask(plain, Command::Exec),
            Some(Reply::Error(ErrorKind::ExecAbort))
        );
    }
}

#[test]
fn c13_c14_in_progress_a_plain_client_is_answered_at_once_unless_the_pause_comes_first() {
    for version in ALL {
        let mut harness = Harness::in_progress(version);
        let plain = harness.connect(A);
        let set = harness.set();
        let waits = ["pause-first", "combined"].contains(&version);
        assert_eq!(
            harness.ask(plain, set),
            if waits { None } else { read_only() },
            "{version}"
        );
        let reader = harness.connect(A);
        assert_eq!(harness.ask(reader, GET), Some(Reply::Nil), "{version}");
        harness.complete();
        if waits {
            assert_eq!(harness.reply(plain), read_only());
        }
    }
}

/// C15 and C16 under each remedy. This is the core of issue 821.
#[test]
fn c15_c16_in_progress_a_capable_client_meets_what_the_version_says() {
    for (version, write, read) in [
        ("8.0.0-rc1", "redirect", "redirect"),
        ("8.0.1", "wait", "wait"),
        ("8.1", "wait", "wait"),
        ("9.0", "wait", "wait"),
        ("9.1", "wait", "wait"),
        ("merged", "wait", "wait"),
        ("state-check", "readonly", "served"),
        ("pause-first", "wait", "redirect"),
        ("combined", "wait", "served"),
    ] {
        for (is_write, expected) in [(true, write), (false, read)] {
            let mut harness = Harness::in_progress(version);
            let client = harness.capa(A);
            let command = if is_write { harness.set() } else { GET };
            let reply = harness.ask(client, command);
            match expected {
                "redirect" => assert_eq!(redirect_to(reply), TO_B, "{version}"),
                "readonly" => assert_eq!(reply, read_only(), "{version}"),
                "served" => assert_eq!(reply, Some(Reply::Nil), "{version}"),
                _ => {
                    assert_eq!(reply, None, "{version}");
                    harness.complete();
                    assert_eq!(redirect_to(harness.reply(client)), TO_B, "{version}");
                }
            }
        }
    }
}

#[test]
fn a_redirect_says_what_the_node_believes() {
    let mut harness = Harness::in_progress("8.0.0-rc1");
    let client = harness.capa(A);
    let Some(Reply::Redirect(Redirect { belief, .. })) = harness.ask(client, GET) else {
        panic!("no redirect")
    };
    assert_eq!(
        belief.to_string(),
        "replica, failover-in-progress, link down"
    );
    assert_ne!(belief, ReplicationStatus::default());
}

#[test]
fn c17_a_readonly_client_reads_on() {
    for version in CAPABLE {
        let mut harness = Harness::in_progress(version);
        let client = harness.capa(A);
        assert_eq!(harness.ask(client, Command::ReadOnly), Some(Reply::Ok));
        assert_eq!(harness.ask(client, GET), Some(Reply::Nil));
        let set = harness.set();
        let reply = harness.ask(client, set);
        if POSTPONE.contains(&version) {
            assert_eq!(reply, None);
            harness.complete();
            assert_eq!(redirect_to(harness.reply(client)), TO_B);
        } else {
            assert_eq!(redirect_to(reply), TO_B);
        }
    }
}

#[test]
fn c20_c21_the_two_nodes_of_rc1_redirect_to_each_other() {
    let mut harness = Harness::in_progress("8.0.0-rc1");
    let (at_a, at_b) = (harness.capa(A), harness.capa(B));
    for _ in 0..5 {
        assert_eq!(redirect_to(harness.ask(at_a, GET)), TO_B);
        assert_eq!(redirect_to(harness.ask(at_b, GET)), TO_A);
    }
    // With the fix the target still redirects, because it does not know of the hand-over. A client
    // that follows is postponed, then redirected once more.
    for version in FIXED {
        let mut harness = Harness::in_progress(version);
        let (at_a, at_b) = (harness.capa(A), harness.capa(B));
        assert_eq!(redirect_to(harness.ask(at_b, GET)), TO_A);
        assert_eq!(harness.ask(at_a, GET), None);
        harness.complete();
        assert_eq!(redirect_to(harness.reply(at_a)), TO_B);
        assert_eq!(harness.reply(at_a), None, "{version}: one redirect");
    }
}

#[test]
fn c24_c25_an_exec_that_was_queued_before() {
    for version in VERSIONS {
        let mut harness = Harness::new(version, 2);
        let plain = harness.connect(A);
        let capable = (version != "7.2.7").then(|| harness.capa(A));
        for client in capable.into_iter().chain([plain]) {
            assert_eq!(harness.ask(client, Command::Multi), Some(Reply::Ok));
            let set = harness.set();
            assert_eq!(harness.ask(client, set), Some(Reply::Queued));
        }
        harness.hold(A, B, true);
        harness.failover(false, None);
        let aborted = Some(Reply::Error(ErrorKind::ExecAbortReadOnly));
        assert_eq!(harness.ask(plain, Command::Exec), aborted, "{version}");
        let Some(client) = capable else { continue };
        let reply = harness.ask(client, Command::Exec);
        if version == "8.0.0-rc1" {
            assert_eq!(redirect_to(reply), TO_B);
            let nested = Some(Reply::Error(ErrorKind::NotInTransaction));
            assert_eq!(
                harness.ask(client, Command::Multi),
                nested,
                "still in MULTI"
            );
        } else {
            assert_eq!(reply, None);
            harness.complete();
            assert_eq!(redirect_to(harness.reply(client)), TO_B);
            let without = Some(Reply::Error(ErrorKind::ExecWithoutMulti));
            assert_eq!(harness.ask(client, Command::Exec), without);
        }
    }
}

#[test]
fn c26_a_transaction_begun_in_progress() {
    let mut harness = Harness::in_progress("8.0.0-rc1");
    let client = harness.capa(A);
    assert_eq!(harness.ask(client, Command::Multi), Some(Reply::Ok));
    let set = harness.set();
    assert_eq!(redirect_to(harness.ask(client, set)), TO_B);
    // The empty array looks like a success.
    assert_eq!(harness.ask(client, Command::Exec), Some(Reply::Array(0)));

    for version in FIXED {
        let mut harness = Harness::in_progress(version);
        let client = harness.capa(A);
        assert_eq!(harness.ask(client, Command::Multi), Some(Reply::Ok));
        let set = harness.set();
        assert_eq!(harness.ask(client, set), None);
        harness.complete();
        assert_eq!(redirect_to(harness.reply(client)), TO_B);
        assert_eq!(
            harness.ask(client, Command::Exec),
            Some(Reply::Error(ErrorKind::ExecAbort))
        );
    }
}

#[test]
fn c27_a_transaction_on_an_ordinary_replica() {
    for (version, outcome) in [
        ("8.0.0-rc1", Reply::Array(1)),
        ("merged", Reply::Array(1)),
        ("8.0.1", Reply::Error(ErrorKind::ExecAbort)),
        ("8.1", Reply::Error(ErrorKind::ExecAbort)),
        ("9.0", Reply::Error(ErrorKind::ExecAbort)),
        ("9.1", Reply::Error(ErrorKind::ExecAbort)),
    ] {
        let mut harness = Harness::new(version, 2);
        let client = harness.capa(B);
        assert_eq!(harness.ask(client, Command::Multi), Some(Reply::Ok));
        assert_eq!(redirect_to(harness.ask(client, GET)), TO_A);
        assert_eq!(harness.ask(client, Command::Ping), Some(Reply::Queued));
        assert_eq!(
            harness.ask(client, Command::Exec),
            Some(outcome),
            "{version}"
        );
    }
}

#[test]
fn c28_exec_after_replicaof() {
    let mut harness = Harness::new("7.2.7", 2);
    let (client, admin) = (harness.connect(A), harness.connect(A));
    harness.ask(client, Command::Multi);
    let set = harness.set();
    harness.ask(client, set);
    harness.ask(admin, Command::ReplicaOf(TO_B));
    let aborted = Some(Reply::Error(ErrorKind::ExecAbortReadOnly));
    assert_eq!(harness.ask(client, Command::Exec), aborted);
    for version in CAPABLE {
        let mut harness = Harness::new(version, 2);
        let client = harness.capa(A);
        harness.ask(client, Command::Multi);
        let set = harness.set();
        harness.ask(client, set);
        let admin = harness.connect(A);
        assert_eq!(
            harness.ask(admin, Command::ReplicaOf(TO_B)),
            Some(Reply::Ok)
        );
        assert_eq!(redirect_to(harness.ask(client, Command::Exec)), TO_B);
        let again = harness.ask(client, Command::Exec);
        if version == "8.0.0-rc1" {
            assert_eq!(redirect_to(again), TO_B);
        } else {
            assert_eq!(again, Some(Reply::Error(ErrorKind::ExecWithoutMulti)));
        }
    }
}

#[test]
fn c29_a_pipeline_is_answered_in_order() {
    for version in FIXED {
        let mut harness = Harness::in_progress(version);
        let client = harness.capa(A);
        let set = harness.set();
        for command in [Command::Ping, GET, Command::Ping, set] {
            harness.send(client, command);
        }
        assert_eq!(harness.reply(client), Some(Reply::Pong));
        assert_eq!(harness.reply(client), None);
        harness.complete();
        assert_eq!(redirect_to(harness.reply(client)), TO_B);
        assert_eq!(harness.reply(client), Some(Reply::Pong));
        assert_eq!(redirect_to(harness.reply(client)), TO_B);
    }
}

#[test]
fn c30_abort_runs_what_waits_on_the_old_primary() {
    for version in FIXED {
        let mut harness = Harness::in_progress(version);
        let (reader, writer) = (harness.capa(A), harness.capa(A));
        assert_eq!(harness.ask(reader, GET), None);
        let set = harness.set();
        assert_eq!(harness.ask(writer, set), None);
        let admin = harness.connect(A);
        assert_eq!(harness.ask(admin, Command::FailoverAbort), Some(Reply::Ok));
        assert_eq!(harness.reply(reader), Some(Reply::Nil));
        assert_eq!(harness.reply(writer), Some(Reply::Ok));
    }
}

#[test]
fn c33_client_unpause_does_not_end_a_failovers_pause() {
    for version in FIXED {
        let mut harness = Harness::in_progress(version);
        let client = harness.capa(A);
        assert_eq!(harness.ask(client, GET), None);
        let admin = harness.connect(A);
        assert_eq!(harness.ask(admin, Command::ClientUnpause), Some(Reply::Ok));
        assert_eq!(harness.reply(client), None);
    }
}

#[test]
fn c34_a_foreign_pause_of_writes_holds_what_the_failover_has_postponed() {
    for version in FIXED {
        let mut harness = Harness::new(version, 2);
        let admin = harness.connect(A);
        harness.ask(admin, Command::ClientPause(PauseKind::Write, 4_000));
        harness.hold(A, B, true);
        harness.failover(false, None);
        let waiting = harness.capa(A);
        assert_eq!(harness.ask(waiting, GET), None);
        harness.advance(Duration::millis(300));
        harness.complete();
        let late = harness.capa(A);
        assert_eq!(
            redirect_to(harness.ask(late, GET)),
            TO_B,
            "who comes later is redirected at once"
        );
        harness.advance(Duration::millis(3_500));
        assert_eq!(harness.reply(waiting), None);
        harness.advance(Duration::millis(400));
        assert_eq!(redirect_to(harness.reply(waiting)), TO_B);
    }
}

/// Seen with 8.0.1. No `serverCron` is due between the end of the pause and the last command.
#[test]
fn any_turn_of_a_primary_ends_a_pause_that_is_due() {
    for version in VERSIONS {
        let mut harness = Harness::with(version, 1, |config| config.hz = 1);
        let (admin, writer) = (harness.connect(A), harness.connect(A));
        harness.advance(Duration::millis(10));
        harness.ask(admin, Command::ClientPause(PauseKind::Write, 5));
        let set = harness.set();
        assert_eq!(harness.ask(writer, set), None, "{version}");
        harness.advance(Duration::millis(10));
        harness.ask(admin, GET);
        assert_eq!(harness.reply(writer), None, "{version}");
        harness.ask(admin, GET);
        assert_eq!(harness.reply(writer), Some(Reply::Ok), "{version}");
    }
}

#[test]
fn c35_a_pause_of_everything_in_progress() {
    for version in VERSIONS {
        let mut harness = Harness::in_progress(version);
        let (reader, writer) = (harness.connect(A), harness.connect(A));
        let capable = FIXED.contains(&version).then(|| harness.capa(A));
        let admin = harness.connect(A);
        harness.ask(admin, Command::ClientPause(PauseKind::All, 500));
        let set = harness.set();
        assert_eq!(
            harness.ask(writer, set),
            read_only(),
            "the read-only gate comes before the pause"
        );
        assert_eq!(harness.ask(reader, GET), None);
        if let Some(client) = capable {
            assert_eq!(harness.ask(client, GET), None);
        }
        harness.advance(Duration::millis(650));
        assert_eq!(harness.reply(reader), Some(Reply::Nil), "{version}");
        if let Some(client) = capable {
            assert_eq!(harness.reply(client), None, "{version}");
        }
    }
}

#[test]
fn c49_a_chained_replica_is_two_redirects_away() {
    for version in CAPABLE {
        let mut harness = Harness::new(version, 3);
        harness.failover(false, None);
        harness.advance(Duration::secs(3));
        assert!(harness.is_primary(B));
        let (at_c, at_a) = (harness.capa(C), harness.capa(A));
        assert_eq!(redirect_to(harness.ask(at_c, GET)), TO_A);
        assert_eq!(redirect_to(harness.ask(at_a, GET)), TO_B);
        // C keeps replicating, through A.
        let writer = harness.connect(B);
        let set = harness.set();
        assert_eq!(harness.ask(writer, set), Some(Reply::Ok));
        let write = set.write().expect("a write");
        assert!(harness.server(A).data().has(write) && harness.server(C).data().has(write));
    }
}

#[test]
fn c52_replicas_of_each_other_redirect_for_ever() {
    for version in CAPABLE {
        let mut harness = Harness::new(version, 2);
        let admin = harness.connect(A);
        assert_eq!(
            harness.ask(admin, Command::ReplicaOf(TO_B)),
            Some(Reply::Ok)
        );
        harness.advance(Duration::secs(3));
        assert_eq!(harness.state(A), FailoverState::NoFailover);
        let (at_a, at_b) = (harness.capa(A), harness.capa(B));
        assert_eq!(redirect_to(harness.ask(at_a, GET)), TO_B);
        assert_eq!(redirect_to(harness.ask(at_b, GET)), TO_A);
        // The ring is stable, and monitoring misses it because both links are up.
        for node in [A, B] {
            assert!(
                harness
                    .server(node)
                    .replication_status()
                    .to_string()
                    .contains("link up"),
                "{version}"
            );
        }
    }
}

#[test]
fn c53_stale_data_forbidden() {
    for version in VERSIONS {
        let capable = CAPABLE.contains(&version);
        let mut harness =
            Harness::with(version, 2, |config| config.replica_serve_stale_data = false);
        harness.kill(A);
        harness.advance(Duration::millis(100));
        let down = Some(Reply::Error(ErrorKind::MasterDown));
        let plain = harness.connect(B);
        assert_eq!(harness.ask(plain, GET), down);
        assert_eq!(harness.ask(plain, Command::Ping), down);
        if capable {
            let client = harness.capa(B);
            assert_eq!(
                redirect_to(harness.ask(client, GET)),
                TO_A,
                "to an address that is dead"
            );
            harness.ask(client, Command::ReadOnly);
            assert_eq!(harness.ask(client, GET), down);
        }
    }
}

#[test]
fn c59_a_subscriber_is_redirected_before_its_context_is_looked_at() {
    for version in CAPABLE {
        let subscribe = |harness: &mut Harness, client| harness.ask(client, Command::Subscribe(1));
        let mut harness = Harness::new(version, 2);
        let client = harness.capa(B);
        assert_eq!(subscribe(&mut harness, client), Some(Reply::Subscribed));
        assert_eq!(redirect_to(harness.ask(client, GET)), TO_A);
        let plain = harness.connect(B);
        subscribe(&mut harness, plain);
        let context = Some(Reply::Error(ErrorKind::SubscriberContext));
        assert_eq!(harness.ask(plain, GET), context);
    }
}

#[test]
fn c61_a_writable_replica_keeps_a_postponed_write_to_itself() {
    for version in VERSIONS {
        let mut harness =
            Harness::in_progress_with(version, 2, |config| config.replica_read_only = false);
        let plain = harness.connect(A);
        let set = Command::Set(9, WriteId(77));
        assert_eq!(harness.ask(plain, set), None);
        harness.complete();
        assert_eq!(harness.reply(plain), Some(Reply::Ok));
        assert!(harness.server(A).data().has(WriteId(77)));
        assert!(!harness.server(B).data().has(WriteId(77)));
    }
}

#[test]
fn what_is_never_redirected() {
    for version in CAPABLE {
        let mut harness = Harness::new(version, 2);
        let client = harness.capa(B);
        for command in [
            Command::Ping,
            Command::Info,
            Command::Role,
            Command::Publish(1),
        ] {
            assert_eq!(
                redirect_to(harness.ask(client, command)),
                None,
                "{command:?}"
            );
        }
    }
}
