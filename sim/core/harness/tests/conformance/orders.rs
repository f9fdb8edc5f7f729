//! Commands of Sentinel and administrators: `CLIENT KILL`, `CONFIG REWRITE`, and the transactions
//! that contain them (8.0.1, networking.c and config.c; 9.0.5, sentinel.c).

use rebound_engine::Duration;
use rebound_server::valkey::{
    AddressBook, ClientType, Command, ConfigSetting, ErrorKind, FailoverState, Parameter,
    PauseKind, Reply,
};

use rebound_harness::{A, B, ClientHandle, Harness};

const GET: Command = Command::Get(1);

/// Sends a transaction and returns the reply to EXEC.
fn transaction(harness: &mut Harness, admin: ClientHandle, commands: &[Command]) -> Option<Reply> {
    assert_eq!(harness.ask(admin, Command::Multi), Some(Reply::Ok));
    for command in commands {
        assert_eq!(harness.ask(admin, *command), Some(Reply::Queued));
    }
    harness.ask(admin, Command::Exec)
}

fn replica_of(node: Option<rebound_server::valkey::NodeId>) -> [Command; 4] {
    [
        Command::ReplicaOf(node.map(AddressBook::of)),
        Command::ConfigRewrite,
        Command::ClientKill(ClientType::Normal),
        Command::ClientKill(ClientType::PubSub),
    ]
}

#[test]
fn client_kill_ends_the_connections_of_a_type_and_spares_its_own() {
    let mut harness = Harness::new("8.0.1", 2);
    let (admin, plain, other) = (harness.connect(A), harness.connect(A), harness.capa(A));
    let subscriber = harness.connect(A);
    harness.ask(subscriber, Command::Subscribe(3));
    let killed = harness.ask(admin, Command::ClientKill(ClientType::Normal));
    assert_eq!(killed, Some(Reply::Int(2)));
    assert!(!harness.is_open(plain) && !harness.is_open(other));
    assert!(harness.is_open(admin) && harness.is_open(subscriber));
    let killed = harness.ask(admin, Command::ClientKill(ClientType::PubSub));
    assert_eq!(killed, Some(Reply::Int(1)));
    assert!(!harness.is_open(subscriber));
    assert_eq!(harness.ask(admin, Command::Publish(3)), Some(Reply::Int(0)));
}

#[test]
fn client_kill_drops_the_unblocked_error_of_the_same_transaction() {
    let mut harness = Harness::new("8.0.1", 2);
    let (admin, blocked) = (harness.connect(A), harness.connect(A));
    let pop = Command::BlPop {
        key: 7,
        timeout_ms: 0,
        write: rebound_server::valkey::WriteId(1),
    };
    assert_eq!(harness.ask(blocked, pop), None);
    transaction(&mut harness, admin, &replica_of(Some(B)));
    assert_eq!(harness.reply(blocked), None);
    assert!(!harness.is_open(blocked));
}

#[test]
fn client_kill_of_replicas_makes_them_connect_anew() {
    let mut harness = Harness::new("8.0.1", 2);
    let admin = harness.connect(A);
    harness.handshake.clear();
    let killed = harness.ask(admin, Command::ClientKill(ClientType::Replica));
    assert_eq!(killed, Some(Reply::Int(1)));
    assert!(harness.handshake.contains(&(B, "PSYNC".to_owned())));
    let set = harness.set();
    assert_eq!(harness.ask(admin, set), Some(Reply::Ok));
    harness.advance(Duration::secs(2));
    let write = set.write().expect("a write");
    assert!(harness.server(B).data().has(write));
}

/// At the end of a coordinated failover, postponed clients are disconnected before the pause is
/// lifted, so none of their commands run.
#[test]
fn what_is_postponed_on_a_killed_connection_never_runs() {
    let mut harness = Harness::new("8.0.1", 2);
    let (admin, client, blocked) = (harness.connect(A), harness.connect(A), harness.connect(A));
    let pop = Command::BlPop {
        key: 9,
        timeout_ms: 0,
        write: rebound_server::valkey::WriteId(77),
    };
    assert_eq!(harness.ask(blocked, pop), None);
    harness.ask(admin, Command::ClientPause(PauseKind::Write, 60_000));
    let set = harness.set();
    assert_eq!(harness.ask(client, set), None);
    let end = [
        Command::ConfigRewrite,
        Command::ClientKill(ClientType::Normal),
        Command::ClientUnpause,
    ];
    let exec = transaction(&mut harness, admin, &end);
    assert_eq!(exec, Some(Reply::Array(3)));
    harness.advance(Duration::secs(1));
    assert!(!harness.is_open(client) && !harness.is_open(blocked));
    assert_eq!(harness.reply(client), None);
    assert!(!harness.server(A).data().has(set.write().expect("a write")));
    // No client is blocked on the list any more.
    let push = Command::LPush(9, rebound_server::valkey::WriteId(78));
    assert_eq!(harness.ask(admin, push), Some(Reply::Int(1)));
}

#[test]
fn the_file_decides_what_a_node_comes_back_as() {
    let mut harness = Harness::new("8.0.1", 2);
    let admin = harness.connect(B);
    harness.ask(admin, Command::ReplicaOf(None));
    harness.kill(B);
    harness.start(B);
    assert!(!harness.is_primary(B), "the file was not rewritten");
    let admin = harness.connect(B);
    harness.ask(admin, Command::ReplicaOf(None));
    assert_eq!(harness.ask(admin, Command::ConfigRewrite), Some(Reply::Ok));
    harness.kill(B);
    harness.start(B);
    assert!(harness.is_primary(B));
}

/// Seen in live runs on 8.1.8 and 7.0.15: the change applies to the next command.
#[test]
fn what_config_set_changes_counts_at_once_and_until_a_restart() {
    let mut harness = Harness::new("8.1", 2);
    let least = |replicas| {
        let setting = ConfigSetting::read(Parameter::MinReplicasToWrite, replicas);
        Command::ConfigSet(setting.expect("a number"))
    };
    let refused = Some(Reply::Error(ErrorKind::NoReplicas));
    let admin = harness.connect(A);
    let set = harness.set();
    assert_eq!(harness.ask(admin, least("2")), Some(Reply::Ok));
    assert_eq!(harness.ask(admin, set), refused);
    harness.kill(A);
    harness.start(A);
    let admin = harness.connect(A);
    assert_eq!(harness.ask(admin, set), Some(Reply::Ok));
    harness.ask(admin, least("2"));
    harness.ask(admin, Command::ConfigRewrite);
    harness.kill(A);
    harness.start(A);
    let admin = harness.connect(A);
    assert_eq!(harness.ask(admin, set), refused);
}

#[test]
fn sentinels_classic_order_promotes_and_disconnects_at_once() {
    for version in ["7.2.7", "8.0.0-rc1", "8.0.1"] {
        let mut harness = Harness::new(version, 2);
        let (sentinel, client) = (harness.connect(B), harness.connect(B));
        let exec = transaction(&mut harness, sentinel, &replica_of(None));
        assert_eq!(exec, Some(Reply::Array(4)), "{version}");
        assert!(harness.is_primary(A) && harness.is_primary(B), "{version}");
        assert!(
            !harness.is_open(client) && harness.is_open(sentinel),
            "{version}"
        );
        harness.kill(B);
        harness.start(B);
        assert!(harness.is_primary(B), "{version}: it was written down");
    }
}

/// 9.0.5 sends `FAILOVER ABORT` first, because REPLICAOF is refused during a failover.
#[test]
fn a_stuck_failover_is_aborted_in_the_same_transaction() {
    let mut harness = Harness::in_progress("8.0.1");
    let waiting = harness.capa(A);
    assert_eq!(harness.ask(waiting, GET), None);
    let admin = harness.connect(A);
    let refused = harness.ask(admin, Command::ReplicaOf(Some(AddressBook::of(B))));
    assert_eq!(refused, Some(Reply::Error(ErrorKind::ReplicaOfFailingOver)));
    let [order, rest @ ..] = replica_of(Some(B));
    let commands = [&[Command::FailoverAbort, order], &rest[..]].concat();
    assert_eq!(
        transaction(&mut harness, admin, &commands),
        Some(Reply::Array(5))
    );
    assert_eq!(harness.state(A), FailoverState::NoFailover);
    assert!(!harness.is_primary(A));
    assert!(!harness.is_open(waiting));
}

/// 9.0.5 `sentinelFailoverTo`: the pause outlasts the failover, and keeps holding the postponed
/// commands.
#[test]
fn a_coordinated_failover_leaves_its_pause_behind() {
    let mut harness = Harness::new("8.0.1", 2);
    let sentinel = harness.connect(A);
    let order = [
        Command::ClientPause(PauseKind::Write, 60_000),
        Command::Failover {
            to: Some(AddressBook::of(B)),
            force: false,
            timeout_ms: Some(60_000),
        },
    ];
    harness.hold(A, B, true);
    let exec = transaction(&mut harness, sentinel, &order);
    assert_eq!(exec, Some(Reply::Array(2)));
    assert_eq!(harness.state(A), FailoverState::InProgress);
    let reader = harness.capa(A);
    assert_eq!(harness.ask(reader, GET), None);
    harness.complete();
    harness.advance(Duration::secs(5));
    assert_eq!(harness.reply(reader), None, "the pause is still there");
    let end = [
        Command::ConfigRewrite,
        Command::ClientKill(ClientType::Normal),
        Command::ClientKill(ClientType::PubSub),
        Command::ClientUnpause,
    ];
    let exec = transaction(&mut harness, sentinel, &end);
    assert_eq!(exec, Some(Reply::Array(4)));
    assert!(!harness.is_open(reader));
}
