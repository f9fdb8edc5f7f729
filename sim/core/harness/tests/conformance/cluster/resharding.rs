//! Requests in a slot that `CLUSTER SETSLOT` is moving. `tests/system/matrix` compares these rules
//! with real servers.

use rebound_engine::Duration;
use rebound_harness::{A, B, C, Harness};
use rebound_server::valkey::{
    AddressBook, ClusterFailover, Command, ErrorKind, HashSlot, NodeId, Redirect, RedirectKind,
    Reply, SetSlot,
};

use super::{asked, cluster, fail_over, moved};

/// Returns a cluster in which the slot of an absent key is migrating, and that key.
fn migrating(version: &str, source: NodeId, target: NodeId) -> (Harness, u32) {
    let mut harness = cluster(version);
    let key = harness.key_of(source);
    for (node, state) in [
        (target, SetSlot::Importing(source)),
        (source, SetSlot::Migrating(target)),
    ] {
        let command = Command::ClusterSetSlot(HashSlot::of_key(key, 1), state);
        assert_eq!(asked(&mut harness, node, command), Some(Reply::Ok));
    }
    (harness, key)
}

/// Sends commands on a new connection, and returns their replies.
fn replies<const N: usize>(
    harness: &mut Harness,
    node: NodeId,
    commands: [Command; N],
) -> [Option<Reply>; N] {
    let client = harness.connect(node);
    commands.map(|command| harness.ask(client, command))
}

fn is_ask(reply: Option<Reply>, target: NodeId) -> bool {
    matches!(
        reply,
        Some(Reply::Redirect(Redirect { kind: RedirectKind::Ask(_), to, .. }))
            if to == AddressBook::of(target)
    )
}

fn promote_replica(harness: &mut Harness) {
    assert_eq!(
        fail_over(harness, B, ClusterFailover::Agreed),
        Some(Reply::Ok)
    );
    harness.advance(Duration::secs(2));
    assert!(harness.is_primary(B));
}

#[test]
fn asking_lasts_for_exactly_one_transaction() {
    for version in ["7.2.7", "8.0.1", "9.1"] {
        let (mut harness, key) = migrating(version, A, C);
        let get = Command::Get(key);
        let commands = [Command::Asking, Command::Multi, get, Command::Exec, get];
        let [_, _, queued, exec, next] = replies(&mut harness, C, commands);
        assert_eq!(queued, Some(Reply::Queued), "{version}");
        assert_eq!(exec, Some(Reply::Array(1)), "{version}");
        assert!(moved(key, A, next), "{version}");
    }
}

#[test]
fn from_9_0_only_exec_notices_that_a_key_has_moved() {
    for (version, at_exec) in [("8.1", false), ("redis-8.8", false), ("9.0", true)] {
        let (mut harness, key) = migrating(version, A, C);
        let commands = [Command::Multi, Command::Get(key), Command::Exec];
        let [_, queued, exec] = replies(&mut harness, A, commands);
        if at_exec {
            assert_eq!(queued, Some(Reply::Queued));
            assert!(is_ask(exec, C));
        } else {
            assert!(is_ask(queued, C), "{version}");
            assert_eq!(exec, Some(Reply::Error(ErrorKind::ExecAbort)), "{version}");
        }
    }
}

#[test]
fn from_8_0_an_aborted_transaction_is_not_redirected() {
    for (version, is_redirected) in [("7.2.7", true), ("8.0.0-rc1", true), ("8.0.1", false)] {
        let mut harness = cluster(version);
        let key = harness.key_of(A);
        let client = harness.connect(A);
        harness.ask(client, Command::Multi);
        assert_eq!(harness.ask(client, Command::Get(key)), Some(Reply::Queued));
        promote_replica(&mut harness);

        assert!(moved(key, B, harness.ask(client, Command::Get(key))));
        let exec = harness.ask(client, Command::Exec);
        let is_aborted = exec == Some(Reply::Error(ErrorKind::ExecAbort));
        let outcome = (moved(key, B, exec), is_aborted);
        assert_eq!(outcome, (is_redirected, !is_redirected), "{version}");
    }
}

#[test]
fn from_8_0_a_migration_survives_a_failover_of_its_source() {
    for (version, survives) in [("7.2.7", false), ("8.0.1", true)] {
        let (mut harness, key) = migrating(version, A, C);
        let [_, at_replica] = replies(&mut harness, B, [Command::ReadOnly, Command::Get(key)]);
        assert_eq!(is_ask(at_replica, C), survives, "{version}");

        promote_replica(&mut harness);
        for node in [A, B] {
            let [_, read] = replies(&mut harness, node, [Command::ReadOnly, Command::Get(key)]);
            assert_eq!(is_ask(read, C), survives, "{version}, {node:?}");
        }
        let at_target = asked(&mut harness, C, Command::Get(key));
        assert_eq!(moved(key, B, at_target), survives, "{version}");
    }
}

#[test]
fn from_8_0_a_migration_survives_a_failover_of_its_target() {
    for (version, survives) in [("7.2.7", false), ("8.0.1", true)] {
        let (mut harness, key) = migrating(version, C, A);
        promote_replica(&mut harness);

        let at_source = asked(&mut harness, C, Command::Get(key));
        assert!(is_ask(at_source, if survives { B } else { A }), "{version}");
        let [_, at_target] = replies(&mut harness, B, [Command::Asking, Command::Get(key)]);
        assert_eq!(at_target == Some(Reply::Nil), survives, "{version}");
    }
}
