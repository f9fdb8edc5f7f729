//! Scripts and functions, whose declared flags decide how the gates treat them. Observed on
//! 8.0.0-rc1 to 9.1.2.

use rebound_engine::Duration;
use rebound_server::valkey::{AddressBook, Command, ErrorKind, Redirect, Reply, Script, WriteId};

use rebound_harness::{A, B, Harness};

use crate::versions::{ALL, CAPABLE, FIXED};

const KEY: u32 = 5;
const WRITE: WriteId = WriteId(400);

fn script(script: Script) -> Command {
    Command::Script(script, KEY)
}

fn to(reply: Option<Reply>, node: rebound_server::valkey::NodeId) -> bool {
    matches!(reply, Some(Reply::Redirect(Redirect { to, .. })) if to == AddressBook::of(node))
}

/// The error of a script without a shebang that writes on a replica.
fn read_only(version: &str) -> Option<Reply> {
    Some(Reply::Error(match version {
        "9.1" => ErrorKind::ScriptReadOnlyUnnamed,
        _ => ErrorKind::ScriptReadOnly,
    }))
}

/// C06: a command that may replicate waits in `waiting-for-sync`, then runs on a node that has
/// become a replica.
#[test]
fn c06_what_may_replicate_waits_and_then_runs_on_the_old_primary() {
    for version in ALL {
        let mut harness = Harness::waiting(version, None);
        let commands = [
            Command::Publish(1),
            Command::PfCount(3),
            script(Script::Get),
            script(Script::Set(WRITE)),
        ];
        let clients = commands.map(|command| {
            let client = harness.connect(A);
            assert_eq!(harness.ask(client, command), None, "{version}: {command:?}");
            client
        });
        // A script that declares no writes does not wait.
        for served in [Script::NoWritesGet, Script::RoGet, Script::FunctionGet] {
            let client = harness.connect(A);
            assert_eq!(harness.ask(client, script(served)), Some(Reply::Nil));
        }
        harness.release(B, A, false);
        harness.advance(Duration::millis(1_100));
        assert!(harness.is_primary(B));
        let replies = clients.map(|client| harness.reply(client));
        let zero = Some(Reply::Int(0));
        let expected = [zero, zero, Some(Reply::Nil), read_only(version)];
        assert_eq!(replies, expected, "{version}");
    }
}

/// C18: a script without a shebang is neither a write nor a read, so it is never redirected.
#[test]
fn c18_a_script_without_a_shebang_is_answered_by_the_old_primary() {
    for version in CAPABLE {
        let mut harness = Harness::new(version, 2);
        let writer = harness.connect(A);
        harness.ask(writer, Command::Set(KEY, WRITE));
        harness.advance(Duration::millis(1_100));
        harness.hold(A, B, true);
        harness.failover(false, None);
        let (reader, writer) = (harness.capa(A), harness.capa(A));
        let set = script(Script::Set(WriteId(401)));
        assert_eq!(harness.ask(reader, script(Script::Get)), None, "{version}");
        assert_eq!(harness.ask(writer, set), None, "{version}");
        harness.complete();
        assert_eq!(
            harness.reply(reader),
            Some(Reply::Value(WRITE)),
            "{version}"
        );
        assert_eq!(harness.reply(writer), read_only(version));
        assert!(harness.is_open(writer));
    }
}

/// Seen with 7.0.15, 8.0.1 and 9.1.0.
#[test]
fn a_hand_over_postpones_eval_although_stale_data_is_forbidden() {
    for version in ALL {
        let mut harness =
            Harness::in_progress_with(version, 2, |config| config.replica_serve_stale_data = false);
        let client = harness.connect(A);
        // The pause does not hold a read-only script.
        let stale = Some(Reply::Error(ErrorKind::MasterDown));
        assert_eq!(
            harness.ask(client, script(Script::RoGet)),
            stale,
            "{version}"
        );
        assert_eq!(harness.ask(client, script(Script::Get)), None, "{version}");
        harness.complete();
        assert_eq!(harness.reply(client), Some(Reply::Nil), "{version}");
    }
}

#[test]
fn a_stale_replica_queues_eval_and_rejects_it_inside_exec() {
    for version in ALL {
        let mut harness = Harness::with(version, 2, |config| {
            config.replica_serve_stale_data = false;
            config.replica_read_only = false;
        });
        harness.kill(A);
        harness.settle();
        let client = harness.connect(B);
        let mut ask = |command| harness.ask(client, command);
        let stale = Some(Reply::Error(ErrorKind::MasterDown));
        assert_eq!(ask(script(Script::Get)), stale, "{version}");
        assert_eq!(ask(Command::Multi), Some(Reply::Ok), "{version}");
        for queued in [Script::Set(WRITE), Script::RoGet] {
            assert_eq!(ask(script(queued)), Some(Reply::Queued), "{version}");
        }
        assert_eq!(ask(Command::Exec), Some(Reply::Array(2)), "{version}");
        // A shebang replaces the command's flags.
        ask(Command::Multi);
        assert_eq!(ask(script(Script::NoWritesGet)), stale, "{version}");
        ask(Command::Discard);
        harness.tune(B, |config| config.replica_serve_stale_data = true);
        let written = harness.ask(client, Command::Get(KEY));
        assert_eq!(written, Some(Reply::Nil), "{version}");
    }
}

/// C19: every other read or write is redirected, at once or after being postponed.
#[test]
fn c19_reads_and_writes_of_every_kind_are_treated_alike() {
    for version in CAPABLE {
        for command in [
            Command::PfCount(3),
            script(Script::RoGet),
            script(Script::ShebangSet(WRITE)),
            script(Script::FunctionSet(WRITE)),
            script(Script::FunctionRoGet),
            Command::Keys,
            Command::Scan,
            Command::DbSize,
            Command::ObjectEncoding(1),
            Command::FlushAll(WRITE),
            Command::RPush(7, WRITE),
            Command::XRead(8),
            Command::XReadBlock {
                key: 8,
                timeout_ms: 0,
            },
            Command::BlPop {
                key: 7,
                timeout_ms: 0,
                write: WRITE,
            },
        ] {
            let mut harness = Harness::in_progress(version);
            let client = harness.capa(A);
            let mut reply = harness.ask(client, command);
            if FIXED.contains(&version) {
                assert_eq!(reply, None, "{version}: {command:?}");
                harness.complete();
                reply = harness.reply(client);
            }
            assert!(to(reply, B), "{version}: {command:?} {reply:?}");
        }
    }
}

/// C60: on an ordinary replica.
#[test]
fn c60_scripts_on_a_replica() {
    for version in ALL {
        let mut harness = Harness::new(version, 2);
        let writer = harness.connect(A);
        harness.ask(writer, Command::Set(KEY, WRITE));
        let value = Some(Reply::Value(WRITE));
        let refused = Some(Reply::Error(ErrorKind::ReadOnly));
        let other = WriteId(401);
        let plain = harness.connect(B);
        for (what, reply) in [
            (Script::Get, value),
            (Script::Set(other), read_only(version)),
            (Script::ShebangSet(other), refused),
            (Script::NoWritesGet, value),
            (Script::RoGet, value),
            (Script::FunctionSet(other), refused),
            (Script::FunctionGet, value),
            (Script::FunctionRoGet, value),
        ] {
            assert_eq!(
                harness.ask(plain, script(what)),
                reply,
                "{version}: {what:?}"
            );
        }
        if !CAPABLE.contains(&version) {
            continue;
        }
        let capable = harness.capa(B);
        for (what, reply) in [
            (Script::Get, value),
            (Script::Set(other), read_only(version)),
            (Script::NoWritesGet, value),
            (Script::FunctionGet, value),
        ] {
            assert_eq!(
                harness.ask(capable, script(what)),
                reply,
                "{version}: {what:?}"
            );
        }
        for what in [
            Script::ShebangSet(other),
            Script::RoGet,
            Script::FunctionSet(other),
            Script::FunctionRoGet,
        ] {
            let reply = harness.ask(capable, script(what));
            assert!(to(reply, A), "{version}: {what:?} {reply:?}");
        }
    }
}

#[test]
fn the_errors_of_scripts_are_worded_as_recorded() {
    let sha = "1f8f4cfba6f3375f8c4ec02b9de4361a5dea5c64";
    let on_replica = "-READONLY You can't write against a read only replica. script: ";
    let texts = [
        (
            ErrorKind::ScriptReadOnly,
            format!("{on_replica}{sha}, on @user_script:1."),
        ),
        (
            ErrorKind::ScriptReadOnlyUnnamed,
            format!("{on_replica}on @user_script:1."),
        ),
    ];
    for (error, text) in texts {
        assert_eq!(error.text(), text);
    }
}

/// A script that is served writes as its command would, and its write is replicated.
#[test]
fn what_a_script_sets_reaches_the_replica_unless_replicas_are_missing() {
    for (version, error) in [
        ("9.0", ErrorKind::ScriptNoReplicas),
        ("9.1", ErrorKind::ScriptNoReplicasUnnamed),
    ] {
        let mut harness = Harness::with(version, 2, |config| config.min_replicas_to_write = 1);
        let client = harness.connect(A);
        for (number, what) in [
            (401, Script::Set as fn(_) -> _),
            (402, Script::ShebangSet),
            (403, Script::FunctionSet),
        ] {
            let write = WriteId(number);
            assert_eq!(harness.ask(client, script(what(write))), Some(Reply::Ok));
            assert!(harness.server(B).data().has(write));
        }
        harness.kill(B);
        harness.settle();
        let refused = harness.ask(client, script(Script::Set(WRITE)));
        assert_eq!(refused, Some(Reply::Error(error)));
        let refused = harness.ask(client, script(Script::ShebangSet(WRITE)));
        assert_eq!(refused, Some(Reply::Error(ErrorKind::NoReplicas)));
    }
}

/// Seen with 8.0.1.
#[test]
fn a_script_cannot_write_while_the_cluster_only_allows_reads() {
    let mut harness = Harness::cluster("8.0.1", &[None, None], |config| {
        config.cluster_allow_reads_when_down = true
    });
    harness.kill(A);
    harness.start(A);
    let (client, key) = (harness.connect(A), harness.key_of(A));
    let mut run = |script| harness.ask(client, Command::Script(script, key));
    assert_eq!(run(Script::Get), Some(Reply::Nil));
    let refused = Reply::Error(ErrorKind::ScriptClusterDown);
    assert_eq!(run(Script::Set(WriteId(1))), Some(refused));
}
