//! `MIGRATE`, and the wait of `CLUSTER SETSLOT` for the replicas.

use rebound_engine::Duration;
use rebound_harness::{A, B, C, Harness};
use rebound_server::valkey::{
    Command, ErrorKind, HashSlot, KeyList, MigrateArguments, MigrateError, NodeId, RedirectKind,
    Reply, SetSlot, StoredValue, WriteId,
};

use super::{asked, cluster, pop};

const WRITE: WriteId = WriteId(7);

fn set_slot(key: u32, subcommand: SetSlot) -> Command {
    Command::ClusterSetSlot(HashSlot::of_key(key, 1), subcommand)
}

/// Returns a cluster in which the slot of a written key is open, and that key.
fn open_slot(source: NodeId, target: NodeId, write: fn(u32, WriteId) -> Command) -> (Harness, u32) {
    let mut harness = cluster("8.0.1");
    let key = harness.key_of(source);
    asked(&mut harness, source, write(key, WRITE));
    for (node, state) in [
        (target, SetSlot::Importing(source)),
        (source, SetSlot::Migrating(target)),
    ] {
        assert_eq!(
            asked(&mut harness, node, set_slot(key, state)),
            Some(Reply::Ok)
        );
    }
    (harness, key)
}

fn arguments(key: u32, target: NodeId) -> MigrateArguments {
    MigrateArguments {
        target,
        keys: KeyList::consecutive(key, 0),
        timeout_ms: 500,
        copy: false,
        replace: false,
    }
}

fn migrate(key: u32, target: NodeId) -> Command {
    Command::Migrate(arguments(key, target))
}

fn has_write(harness: &Harness, node: NodeId) -> bool {
    harness.server(node).data().has(WRITE)
}

#[test]
fn a_key_and_its_writes_leave_the_source_and_its_replica() {
    let (mut harness, key) = open_slot(A, C, Command::Set);
    let count = Command::ClusterCountKeysInSlot(HashSlot::of_key(key, 1));
    assert_eq!(asked(&mut harness, A, count), Some(Reply::Int(1)));

    assert_eq!(asked(&mut harness, A, migrate(key, C)), Some(Reply::Ok));
    assert_eq!(
        [A, B, C].map(|node| has_write(&harness, node)),
        [false, false, true]
    );
    assert_eq!(asked(&mut harness, A, count), Some(Reply::Int(0)));
    assert_eq!(asked(&mut harness, A, migrate(key, C)), Some(Reply::Nil));

    let read = asked(&mut harness, A, Command::Get(key));
    assert!(
        matches!(read, Some(Reply::Redirect(redirect)) if matches!(redirect.kind, RedirectKind::Ask(_)))
    );
}

#[test]
fn a_list_reaches_the_targets_replica_and_serves_a_blocked_client() {
    let (mut harness, key) = open_slot(C, A, Command::LPush);
    asked(&mut harness, C, Command::LPush(key, WriteId(8)));
    let waiting = harness.connect(A);
    harness.ask(waiting, Command::Asking);
    assert_eq!(harness.ask(waiting, pop(key)), None);

    assert_eq!(asked(&mut harness, C, migrate(key, A)), Some(Reply::Ok));
    assert_eq!(harness.reply(waiting), Some(Reply::Array(2)));
    assert_eq!(harness.server(B).data().list_len(key), 1);
    assert!(has_write(&harness, B));
}

#[test]
fn only_replace_overwrites_a_key_of_the_target() {
    let (mut harness, key) = open_slot(A, C, Command::Set);
    let copy = MigrateArguments {
        copy: true,
        ..arguments(key, C)
    };
    assert_eq!(
        asked(&mut harness, A, Command::Migrate(copy)),
        Some(Reply::Ok)
    );

    assert_eq!(
        asked(&mut harness, A, migrate(key, C)),
        Some(Reply::Error(ErrorKind::Other))
    );
    assert_eq!(
        harness.server(A).migrate_error(),
        Some(MigrateError::BusyKey)
    );
    assert!(has_write(&harness, A));

    let replace = MigrateArguments {
        replace: true,
        ..arguments(key, C)
    };
    assert_eq!(
        asked(&mut harness, A, Command::Migrate(replace)),
        Some(Reply::Ok)
    );
    assert!(!has_write(&harness, A));
}

#[test]
fn a_target_that_is_not_importing_redirects_the_key() {
    let (mut harness, key) = open_slot(A, C, Command::Set);
    asked(&mut harness, C, set_slot(key, SetSlot::Stable));
    asked(&mut harness, A, migrate(key, C));
    let error = harness.server(A).migrate_error();
    assert!(
        matches!(error, Some(MigrateError::Target(Reply::Redirect(_)))),
        "{error:?}"
    );
    assert_eq!([A, C].map(|node| has_write(&harness, node)), [true, false]);
}

#[test]
fn a_silent_target_blocks_the_source_and_may_still_get_the_key() {
    let (mut harness, key) = open_slot(A, C, Command::Set);
    harness.stop(C, true);
    let operator = harness.connect(A);
    let bystander = harness.connect(A);
    assert_eq!(harness.ask(operator, migrate(key, C)), None);
    assert_eq!(harness.ask(bystander, Command::Ping), None);

    harness.advance(Duration::millis(499));
    assert_eq!(harness.reply(bystander), None);
    harness.advance(Duration::millis(1));
    assert_eq!(
        harness.reply(operator),
        Some(Reply::Error(ErrorKind::Other))
    );
    assert_eq!(harness.server(A).migrate_error(), Some(MigrateError::Read));
    assert_eq!(harness.reply(bystander), Some(Reply::Pong));

    harness.stop(C, false);
    for node in [A, C] {
        assert_eq!(
            harness.server(node).data().get(key),
            StoredValue::Text(WRITE)
        );
    }
}

#[test]
fn a_deleted_keys_writes_are_settled_when_its_slot_moves() {
    let (mut harness, key) = open_slot(A, C, Command::Set);
    asked(&mut harness, A, Command::Del(key, WriteId(8)));
    assert!(harness.server(A).settled_writes().is_empty());

    asked(&mut harness, C, set_slot(key, SetSlot::Node(C)));
    assert!(
        harness
            .server(A)
            .settled_writes()
            .iter()
            .eq(&[WRITE, WriteId(8)])
    );
}

#[test]
fn from_8_0_setslot_applies_only_once_the_replica_has_acknowledged_it() {
    for (version, waits) in [
        ("7.2.7", false),
        ("redis-8.8", false),
        ("8.0.1", true),
        ("9.1", true),
    ] {
        let mut harness = cluster(version);
        let key = harness.key_of(A);
        harness.stop(B, true);
        let operator = harness.connect(A);
        let reply = harness.ask(operator, set_slot(key, SetSlot::Migrating(C)));
        assert_eq!(reply.is_none(), waits, "{version}");
        let is_served = asked(&mut harness, A, Command::Get(key)) == Some(Reply::Nil);
        assert_eq!(is_served, waits, "{version}");

        harness.stop(B, false);
        assert_eq!(
            reply.or(harness.reply(operator)),
            Some(Reply::Ok),
            "{version}"
        );
        assert_ne!(
            asked(&mut harness, A, Command::Get(key)),
            Some(Reply::Nil),
            "{version}"
        );
    }
}

#[test]
fn setslot_fails_after_two_seconds_and_the_replica_still_applies_it() {
    let mut harness = cluster("9.1");
    let key = harness.key_of(A);
    harness.hold(B, A, true);
    let operator = harness.connect(A);
    harness.send(operator, set_slot(key, SetSlot::Migrating(C)));
    harness.advance(Duration::millis(1_999));
    assert_eq!(harness.reply(operator), None);
    harness.advance(Duration::millis(101));
    assert_eq!(
        harness.reply(operator),
        Some(Reply::Error(ErrorKind::NoReplicas))
    );

    assert_eq!(asked(&mut harness, A, Command::Get(key)), Some(Reply::Nil));
    let reader = harness.connect(B);
    harness.ask(reader, Command::ReadOnly);
    assert!(
        harness
            .ask(reader, Command::Get(key))
            .is_some_and(|reply| reply.is_redirect())
    );
}
