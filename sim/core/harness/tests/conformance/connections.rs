//! Connection state: capabilities, RESET, CLIENT UNBLOCK, idle time, `maxclients`, and the address
//! in a redirect.

use rebound_engine::Duration;
use rebound_net::HostId;
use rebound_server::valkey::{
    AddressBook, ClientUnblockMode, Command, Config, ErrorKind, Redirect, Reply, WriteId,
};

use rebound_harness::{A, B, C, Harness};

use crate::versions::{ALL, CAPABLE, FIXED};

const GET: Command = Command::Get(1);
const BLPOP: Command = Command::BlPop {
    key: 7,
    timeout_ms: 0,
    write: WriteId(900),
};

/// The versions that accept `CLIENT UNBLOCK` for a postponed client.
const PANICKING: [&str; 6] = ["7.2.7", "7.2.9", "8.0.0-rc1", "8.0.1", "8.0.4", "8.1.1"];

/// The patches with PR 2117, each after the one before it.
const AROUND_THE_FIX: [&str; 6] = ["7.2.9", "7.2.10", "8.0.4", "8.0.5", "8.1.1", "8.1.2"];

fn redirected(reply: Option<Reply>) -> bool {
    matches!(reply, Some(Reply::Redirect(Redirect { to, .. })) if to == AddressBook::of(A))
}

/// Returns a client that is postponed at A during a failover, and its ID.
fn postponed(version: &str) -> (Harness, rebound_harness::ClientHandle, u32) {
    let mut harness = Harness::waiting(version, None);
    let client = harness.connect(A);
    let set = harness.set();
    assert_eq!(harness.ask(client, set), None);
    let id = harness.id(client);
    (harness, client, id)
}

/// C36.
#[test]
fn c36_client_unblock_with_error_drops_a_postponed_command_up_to_8_0() {
    for version in ALL.into_iter().chain(AROUND_THE_FIX) {
        let (mut harness, client, id) = postponed(version);
        let admin = harness.connect(A);
        let reply = harness.ask(admin, Command::ClientUnblock(id, ClientUnblockMode::Error));
        if PANICKING.contains(&version) {
            assert_eq!(reply, Some(Reply::Int(1)));
            let unblocked = Some(Reply::Error(ErrorKind::UnblockedByClient));
            assert_eq!(harness.reply(client), unblocked, "{version}");
            assert!(harness.is_open(client));
            harness.ask(admin, Command::FailoverAbort);
            assert_eq!(harness.reply(client), None, "it never runs");
        } else {
            assert_eq!(reply, Some(Reply::Int(0)));
            assert_eq!(harness.reply(client), None, "{version}");
            harness.ask(admin, Command::FailoverAbort);
            assert_eq!(harness.reply(client), Some(Reply::Ok));
        }
    }
}

/// C37.
#[test]
fn c37_client_unblock_of_a_postponed_client_ends_the_process_up_to_8_0() {
    for version in ALL.into_iter().chain(AROUND_THE_FIX) {
        let (mut harness, client, id) = postponed(version);
        let admin = harness.connect(A);
        let reply = harness.ask(
            admin,
            Command::ClientUnblock(id, ClientUnblockMode::Timeout),
        );
        let panics = PANICKING.contains(&version);
        assert_eq!(harness.is_running(A), !panics, "{version}");
        assert_eq!(harness.is_open(admin), !panics);
        assert_eq!(reply, (!panics).then_some(Reply::Int(0)));
        assert_eq!(harness.reply(client), None);
    }
}

#[test]
fn client_unblock_ends_a_blocking_command() {
    for version in ALL {
        let mut harness = Harness::new(version, 2);
        let (admin, client) = (harness.connect(A), harness.connect(A));
        let id = harness.id(client);
        let wait = Command::Wait {
            replicas: 5,
            timeout_ms: 0,
        };
        for (command, reason, reply) in [
            (BLPOP, ClientUnblockMode::Timeout, Reply::Nil),
            (
                BLPOP,
                ClientUnblockMode::Error,
                Reply::Error(ErrorKind::UnblockedByClient),
            ),
            (wait, ClientUnblockMode::Timeout, Reply::Int(1)),
        ] {
            assert_eq!(harness.ask(client, command), None);
            let said = harness.ask(admin, Command::ClientUnblock(id, reason));
            assert_eq!(said, Some(Reply::Int(1)), "{version}");
            assert_eq!(harness.reply(client), Some(reply));
            assert!(harness.is_open(client));
        }
        for id in [id, 9_999] {
            let said = harness.ask(admin, Command::ClientUnblock(id, ClientUnblockMode::Error));
            assert_eq!(said, Some(Reply::Int(0)));
        }
    }
}

/// C38: a client is idle only if it is not waiting for anything.
#[test]
fn c38_a_postponed_client_is_not_idle() {
    for version in FIXED {
        let mut harness =
            Harness::in_progress_with(version, 2, |config| config.timeout = Duration::secs(1));
        let (waiting, idle, subscriber) = (harness.capa(A), harness.capa(A), harness.connect(A));
        assert_eq!(harness.ask(waiting, GET), None);
        harness.ask(subscriber, Command::Subscribe(4));
        harness.advance(Duration::secs(1));
        assert!(harness.is_open(idle));
        harness.advance(Duration::secs(3));
        assert!(!harness.is_open(idle), "{version}");
        assert!(harness.is_open(waiting) && harness.is_open(subscriber));
        harness.complete();
        assert!(harness.reply(waiting).is_some());
        harness.advance(Duration::millis(500));
        assert!(harness.is_open(waiting), "it has just been answered");
        harness.advance(Duration::secs(3));
        assert!(!harness.is_open(waiting));
    }
}

/// Measured on 8.0.1, 9.0.3 and Redis 7.0.15: a request sent while the process was stopped is never
/// read.
#[test]
fn a_process_that_goes_on_looks_at_its_timers_first() {
    for version in ALL {
        let mut harness = Harness::with(version, 2, |config| config.timeout = Duration::secs(1));
        let client = harness.connect(A);
        assert!(harness.ask(client, GET).is_some());
        harness.stop(A, true);
        assert_eq!(harness.ask(client, GET), None);
        harness.advance(Duration::secs(3));
        assert!(harness.is_open(client));
        harness.stop(A, false);
        assert!(!harness.is_open(client), "{version}");
        assert_eq!(harness.reply(client), None);
    }
}

/// C55 and C56: a redirect uses the address that REPLICAOF gave.
#[test]
fn c55_c56_a_redirect_names_the_primary_as_replicaof_did() {
    for version in CAPABLE {
        for (host, port, text) in [
            ("::1", 6379, "::1:6379"),
            ("primary.example.org", 6380, "primary.example.org:6380"),
        ] {
            let mut harness = Harness::new(version, 2);
            let address = harness.address(host, port);
            let admin = harness.connect(B);
            harness.ask(admin, Command::ReplicaOf(Some(address)));
            let client = harness.capa(B);
            let Some(Reply::Redirect(Redirect { to, .. })) = harness.ask(client, GET) else {
                panic!("{version}: no redirect")
            };
            assert_eq!(harness.text(to), text);
        }
    }
}

/// C57.
#[test]
fn c57_unknown_capabilities_are_ignored() {
    let mut harness = Harness::new("7.2.7", 2);
    let client = harness.connect(A);
    let unknown = Some(Reply::Error(ErrorKind::UnknownCapa));
    for command in [
        Command::ClientCapa,
        Command::ClientCapaUnknown,
        Command::ClientCapaBare,
    ] {
        assert_eq!(harness.ask(client, command), unknown);
    }
    let disabled = Some(Reply::Error(ErrorKind::ClusterDisabled));
    assert_eq!(harness.ask(client, Command::ReadOnly), disabled);
    for version in CAPABLE {
        let mut harness = Harness::new(version, 2);
        let client = harness.connect(B);
        assert_eq!(
            harness.ask(client, Command::ClientCapaUnknown),
            Some(Reply::Ok)
        );
        let arity = Some(Reply::Error(ErrorKind::CapaArity));
        assert_eq!(
            harness.ask(client, Command::ClientCapaBare),
            arity,
            "{version}"
        );
        assert_eq!(harness.ask(client, GET), Some(Reply::Nil), "no effect");
        assert_eq!(harness.ask(client, Command::ClientCapa), Some(Reply::Ok));
        assert!(redirected(harness.ask(client, GET)));
        assert_eq!(
            harness.ask(client, Command::ClientCapaUnknown),
            Some(Reply::Ok)
        );
        assert!(redirected(harness.ask(client, GET)), "it cannot be unsaid");
    }
}

/// C58.
#[test]
fn c58_reset_forgets_readonly_and_not_the_capability() {
    for version in CAPABLE {
        let mut harness = Harness::new(version, 2);
        let client = harness.capa(B);
        harness.ask(client, Command::ReadOnly);
        assert_eq!(harness.ask(client, GET), Some(Reply::Nil));
        assert_eq!(harness.ask(client, Command::Reset), Some(Reply::Reset));
        assert!(redirected(harness.ask(client, GET)), "{version}");
    }
}

#[test]
fn reset_ends_transactions_and_subscriptions() {
    let mut harness = Harness::new("8.0.1", 2);
    let (client, other) = (harness.connect(A), harness.connect(A));
    harness.ask(client, Command::Watch(1));
    harness.ask(client, Command::Multi);
    assert_eq!(harness.ask(client, Command::Reset), Some(Reply::Reset));
    let without = Some(Reply::Error(ErrorKind::ExecWithoutMulti));
    assert_eq!(harness.ask(client, Command::Exec), without);
    harness.ask(client, Command::Subscribe(4));
    let context = Some(Reply::Error(ErrorKind::SubscriberContext));
    assert_eq!(harness.ask(client, GET), context);
    assert_eq!(harness.ask(client, Command::Reset), Some(Reply::Reset));
    assert_eq!(harness.ask(client, GET), Some(Reply::Nil));
    assert_eq!(harness.ask(other, Command::Publish(4)), Some(Reply::Int(0)));
}

#[test]
fn the_bus_and_the_link_to_the_primary_count_towards_maxclients() {
    let harness = Harness::cluster("8.0.1", &[None, Some(A), None, None], |_| {});
    let config = Config {
        maxclients: 10,
        ..Config::default()
    };
    let room = |node| {
        let mut server = harness.server(node).clone();
        std::iter::from_fn(|| server.accept(HostId(100), &config)).count()
    };
    // The bus reserves two connections for each of the three peers.
    assert_eq!((room(C), room(B)), (4, 3));
}
