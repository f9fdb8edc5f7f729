//! `SHUTDOWN`: the wait for replicas, and the data that is saved. Taken from the sources of 8.0.1
//! and 9.0; no recording has a shutdown.

use rebound_engine::Duration;
use rebound_harness::{A, B, ClientHandle, Harness};
use rebound_server::valkey::{
    Command, Config, ErrorKind, NodeId, Persistence, ProcessEvent, Reply, ServerEvent, Shutdown,
};

const SHUTDOWN: Command = told(false, false);

const fn told(nosave: bool, failover: bool) -> Command {
    Command::Shutdown(Shutdown {
        nosave,
        now: false,
        failover,
        save: false,
        force: false,
        safe: false,
    })
}

fn put(harness: &mut Harness, client: ClientHandle, key: u32) -> Option<Reply> {
    let set = harness.set_key(key);
    harness.ask(client, set)
}

fn ended(harness: &Harness) -> Option<u32> {
    harness.events.iter().find_map(|(_, event)| {
        if let ServerEvent::Process(ProcessEvent::ShutsDown { lagging }) = event {
            Some(*lagging)
        } else {
            None
        }
    })
}

#[test]
fn a_primary_ends_when_its_replicas_have_everything() {
    let mut harness = Harness::with("8.0.1", 2, |_| {});
    let client = harness.connect(A);
    assert_eq!(put(&mut harness, client, 1), Some(Reply::Ok));
    let admin = harness.connect(A);
    assert_eq!(harness.ask(admin, SHUTDOWN), None);
    assert_eq!(ended(&harness), None);
    // Writes are held meanwhile, and reads are not.
    assert_eq!(harness.ask(client, Command::Get(2)), Some(Reply::Nil));
    assert_eq!(put(&mut harness, client, 2), None);
    harness.advance(Duration::millis(1_200));
    assert_eq!(ended(&harness), Some(0));
    assert_eq!(harness.server(B).offset(), harness.server(A).offset());
}

#[test]
fn a_replica_that_is_silent_is_waited_for_until_the_time_is_up() {
    let mut harness = Harness::with("8.0.1", 2, |config: &mut Config| {
        config.shutdown_timeout = Duration::secs(3);
    });
    harness.hold(B, A, true);
    let client = harness.connect(A);
    assert_eq!(put(&mut harness, client, 1), Some(Reply::Ok));
    assert_eq!(harness.ask(client, SHUTDOWN), None);
    harness.advance(Duration::millis(2_900));
    assert_eq!(ended(&harness), None);
    harness.advance(Duration::millis(300));
    assert_eq!(ended(&harness), Some(1));
}

#[test]
fn an_aborted_shutdown_answers_its_client_and_releases_writes() {
    let mut harness = Harness::with("8.0.1", 2, |_| {});
    let admin = harness.connect(A);
    let none = Some(Reply::Error(ErrorKind::NoShutdown));
    assert_eq!(harness.ask(admin, Command::ShutdownAbort), none);
    let client = harness.connect(A);
    assert_eq!(put(&mut harness, client, 1), Some(Reply::Ok));
    let asker = harness.connect(A);
    assert_eq!(harness.ask(asker, SHUTDOWN), None);
    assert_eq!(put(&mut harness, client, 2), None);
    assert_eq!(harness.ask(admin, Command::ShutdownAbort), Some(Reply::Ok));
    harness.advance(Duration::secs(12));
    assert_eq!(ended(&harness), None);
    // The write that was held.
    assert_eq!(harness.reply(client), Some(Reply::Ok));
}

/// `last-sync` has save points, so a shutdown saves the data that a crash would lose, unless it is
/// told not to.
#[test]
fn a_shutdown_saves_what_a_crash_would_lose() {
    for (persistence, nosave, kept) in [
        (Persistence::LastSync, false, true),
        (Persistence::LastSync, true, false),
        (Persistence::None, false, false),
    ] {
        let mut harness = Harness::with("8.0.1", 1, |config: &mut Config| {
            config.persistence = persistence;
        });
        let client = harness.connect(A);
        assert_eq!(put(&mut harness, client, 1), Some(Reply::Ok));
        assert_eq!(harness.ask(client, told(nosave, false)), None);
        assert_eq!(ended(&harness), Some(0));
        harness.start(A);
        let client = harness.connect(A);
        let found = harness.ask(client, Command::Get(1));
        assert_eq!(found != Some(Reply::Nil), kept, "{persistence:?} {nosave}");
    }
}

#[test]
fn shutdown_failover_exists_from_9_0_on() {
    let mut harness = Harness::with("8.1", 1, |_| {});
    let client = harness.connect(A);
    let refused = Some(Reply::Error(ErrorKind::Syntax));
    assert_eq!(harness.ask(client, told(false, true)), refused);
}

#[test]
fn a_shutdown_with_failover_hands_over_at_once() {
    let replicas = [None, None, None, Some(A)];
    let mut harness = Harness::cluster("9.0", &replicas, |_| {});
    let d = NodeId(3);
    harness.advance(Duration::secs(2));
    let client = harness.connect(A);
    assert_eq!(harness.ask(client, told(false, true)), None);
    harness.advance(Duration::secs(2));
    assert_eq!(ended(&harness), Some(0));
    assert!(harness.is_primary(d));
}

#[test]
fn a_demotion_unblocks_a_waiting_shutdown_which_continues() {
    let mut harness = Harness::new("8.1.1", 2);
    harness.hold(B, A, true);
    let (client, admin) = (harness.connect(A), harness.connect(A));
    assert_eq!(put(&mut harness, client, 1), Some(Reply::Ok));
    assert_eq!(harness.ask(client, SHUTDOWN), None);
    let elsewhere = harness.address("elsewhere", 6379);
    harness.ask(admin, Command::ReplicaOf(Some(elsewhere)));
    let unblocked = Reply::Error(ErrorKind::Unblocked);
    assert_eq!(harness.reply(client), Some(unblocked));
    assert!(!harness.is_open(client));
    harness.advance(Duration::secs(11));
    assert_eq!(ended(&harness), Some(1));
}
