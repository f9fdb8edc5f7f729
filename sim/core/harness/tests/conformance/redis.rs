//! The differences of Redis 6.2. Observed on 6.2.14 unless stated otherwise.

use rebound_engine::Duration;
use rebound_server::valkey::{
    AddressBook, Command, Config, ErrorKind, FailoverState, HASH_SLOTS, HashSlot, LinkState,
    Message, PauseKind, Persistence, ProcessEvent, Reply, Resync, Script, ServerEvent, SetSlot,
    Shutdown, WriteId,
};

use rebound_harness::{A, B, C, ClientHandle, Harness, TimedServerLinkEvent, WireEvent};

/// The two versions between which the rules changed.
const BOTH: [&str; 2] = ["6.2", "7.2.7"];

fn put(harness: &mut Harness, client: ClientHandle, key: u32) -> Option<Reply> {
    let set = harness.set_key(key);
    harness.ask(client, set)
}

/// Returns the number of full resyncs so far.
fn full(harness: &Harness) -> usize {
    let full = |(_, event): &&(_, ServerEvent)| matches!(event, ServerEvent::Resync { how, .. } if *how != Resync::Partial);
    harness.events.iter().filter(full).count()
}

/// `replicationSetMaster` disconnects the replicas of a node that gets a primary. When they
/// reconnect, they are told that it is failing over.
#[test]
fn a_failover_begins_with_the_loss_of_all_replicas() {
    for version in BOTH {
        let mut harness = Harness::new(version, 3);
        harness.hold(A, B, true);
        harness.failover(false, None);
        harness.advance(Duration::millis(1_500));
        assert_eq!(harness.state(A), FailoverState::InProgress, "{version}");
        let expected = match version {
            "6.2" => LinkState::Down,
            _ => LinkState::Up,
        };
        for replica in [B, C] {
            let link = harness.server(replica).replication_status().link;
            assert_eq!(link, expected, "{version}");
        }
        harness.release(A, B, true);
        harness.advance(Duration::secs(3));
        assert!(harness.is_primary(B) && !harness.is_primary(A), "{version}");
        assert_eq!(
            harness.server(A).replication_status().link,
            LinkState::Up,
            "{version}"
        );
    }
}

/// There is only one pause, so `CLIENT UNPAUSE` also lifts a failover's.
#[test]
fn an_unpause_lets_writes_into_a_failover() {
    for version in BOTH {
        let mut harness = Harness::waiting(version, None);
        let (client, admin) = (harness.connect(A), harness.connect(A));
        assert_eq!(put(&mut harness, client, 1), None);
        assert_eq!(harness.ask(admin, Command::ClientUnpause), Some(Reply::Ok));
        let expected = (version == "6.2").then_some(Reply::Ok);
        assert_eq!(harness.reply(client), expected, "{version}");
        assert_eq!(harness.state(A), FailoverState::WaitForSync, "{version}");
    }
}

/// `CLIENT PAUSE ALL` during a failover lasts until the failover ends.
#[test]
fn a_short_pause_of_everything_holds_reads_until_the_failover_ends() {
    for version in BOTH {
        let mut harness = Harness::waiting(version, None);
        let (client, admin) = (harness.connect(A), harness.connect(A));
        let pause = Command::ClientPause(PauseKind::All, 200);
        assert_eq!(harness.ask(admin, pause), Some(Reply::Ok));
        assert_eq!(harness.ask(client, Command::Get(9)), None);
        harness.advance(Duration::secs(2));
        let expected = (version == "7.2.7").then_some(Reply::Nil);
        assert_eq!(harness.reply(client), expected, "{version}");
    }
}

/// `loadDataFromDisk` restores the replication ID only on replicas.
#[test]
fn replicas_of_a_restarted_primary_need_a_full_resync() {
    for version in BOTH {
        let mut harness = Harness::new(version, 2);
        harness.kill(A);
        harness.events.clear();
        harness.start(A);
        harness.advance(Duration::secs(3));
        assert_eq!(
            harness.server(B).replication_status().link,
            LinkState::Up,
            "{version}"
        );
        assert_eq!(full(&harness), usize::from(version == "6.2"), "{version}");
    }
}

/// `repl-diskless-sync` is off by default, so the primary does not wait for more replicas.
#[test]
fn a_full_resynchronization_waits_for_nobody() {
    for version in BOTH {
        let mut harness = Harness::with(version, 2, |config: &mut Config| {
            config.persistence = Persistence::None;
        });
        harness.kill(B);
        harness.start(B);
        harness.advance(Duration::secs(2));
        let link = harness.server(B).replication_status().link;
        assert_eq!(link == LinkState::Up, version == "6.2", "{version}");
        harness.advance(Duration::secs(5));
        assert_eq!(
            harness.server(B).replication_status().link,
            LinkState::Up,
            "{version}"
        );
    }
}

/// `syncWithMaster` discards the old replication ID as soon as the new one is announced (from the
/// source).
#[test]
fn a_transfer_that_breaks_off_begins_anew() {
    for version in BOTH {
        let mut harness = Harness::with(version, 3, |config: &mut Config| {
            config.snapshot_save = Duration::secs(2);
            config.repl_diskless_sync_delay = Duration::ZERO;
        });
        // C gets its own replication ID, then replicates A again.
        let admin = harness.connect(C);
        let alone = Command::ReplicaOf(None);
        assert_eq!(harness.ask(admin, alone), Some(Reply::Ok));
        assert_eq!(put(&mut harness, admin, 1), Some(Reply::Ok));
        let after = Command::ReplicaOf(Some(AddressBook::of(A)));
        assert_eq!(harness.ask(admin, after), Some(Reply::Ok));
        harness.advance(Duration::millis(500));
        assert_eq!(
            harness.server(C).replication_status().link,
            LinkState::Sync,
            "{version}"
        );
        harness.wire.clear();
        harness.cut(C, A);
        harness.advance(Duration::millis(1_200));
        let from_nothing = |passed: &&TimedServerLinkEvent| {
            let WireEvent::Sent(Message::Request(request)) = passed.what else {
                return false;
            };
            passed.from == C && matches!(request.command, Command::Psync { replid: None, .. })
        };
        let full_resyncs = harness.wire.iter().filter(from_nothing).count();
        assert_eq!(full_resyncs, usize::from(version == "6.2"), "{version}");
    }
}

/// `SHUTDOWN` does not wait for replicas, has only the options `SAVE` and `NOSAVE`, and is allowed
/// in a transaction.
#[test]
fn a_shutdown_waits_for_nobody() {
    let told = |now| {
        Command::Shutdown(Shutdown {
            nosave: false,
            now,
            failover: false,
            save: false,
            force: false,
            safe: false,
        })
    };
    let mut harness = Harness::new("6.2", 2);
    harness.hold(B, A, true);
    let client = harness.connect(A);
    assert_eq!(put(&mut harness, client, 1), Some(Reply::Ok));
    let syntax = Some(Reply::Error(ErrorKind::Syntax));
    assert_eq!(harness.ask(client, told(true)), syntax);
    assert_eq!(harness.ask(client, Command::ShutdownAbort), syntax);
    assert_eq!(harness.ask(client, Command::Multi), Some(Reply::Ok));
    assert_eq!(harness.ask(client, told(false)), Some(Reply::Queued));
    assert_eq!(harness.ask(client, Command::Exec), None);
    assert!(!harness.is_running(A));
    let ends = ServerEvent::Process(ProcessEvent::ShutsDown { lagging: 1 });
    assert!(harness.events.contains(&(A, ends)));
}

/// An error inside a script starts with `ERR`, so no library recognises it as `READONLY`.
#[test]
fn an_error_in_a_script_loses_its_first_word() {
    let mut harness = Harness::new("6.2", 2);
    let (at_a, at_b) = (harness.connect(A), harness.connect(B));
    let error = |kind| Some(Reply::Error(kind));
    let write = WriteId(7);
    let set = Command::Script(Script::Set(write), 1);
    let raised = ErrorKind::ScriptRaisedReadOnly;
    assert_eq!(harness.ask(at_b, set), error(raised));
    assert_eq!(raised.code(), "ERR");
    for (script, kind) in [
        (Script::ShebangSet(write), ErrorKind::ScriptShebang),
        (Script::NoWritesGet, ErrorKind::ScriptShebang),
        (Script::RoGet, ErrorKind::UnknownEvalRo),
        (Script::FunctionSet(write), ErrorKind::UnknownFCall),
        (Script::FunctionRoGet, ErrorKind::UnknownFCallRo),
    ] {
        for client in [at_a, at_b] {
            let reply = harness.ask(client, Command::Script(script, 1));
            assert_eq!(reply, error(kind), "{script:?}");
        }
    }
    harness.tune(A, |config| config.min_replicas_to_write = 2);
    assert_eq!(
        harness.ask(at_a, set),
        error(ErrorKind::ScriptRaisedNoReplicas)
    );
}

/// In a migrating slot, a command gets `-ASK` as soon as one of its keys is gone (from the source).
#[test]
fn a_command_whose_keys_are_half_moved_is_sent_on() {
    for version in BOTH {
        let mut harness = Harness::cluster_with_tags(version, &[None, None], 2, |_| {});
        let ours = |key: &u32| HashSlot::of_key(*key, 2).0 < HASH_SLOTS / 2;
        let key = (0..).step_by(2).find(ours).expect("half of all keys are");
        let client = harness.connect(A);
        assert_eq!(put(&mut harness, client, key), Some(Reply::Ok), "{version}");
        let slot = HashSlot::of_key(key, 2);
        let migrating = Command::ClusterSetSlot(slot, SetSlot::Migrating(B));
        assert_eq!(harness.ask(client, migrating), Some(Reply::Ok), "{version}");
        let reply = harness.ask(client, Command::MGet(key, 1));
        match version {
            "6.2" => assert!(matches!(reply, Some(Reply::Redirect(_))), "{reply:?}"),
            _ => assert_eq!(reply, Some(Reply::Error(ErrorKind::TryAgain))),
        }
    }
}

#[test]
fn a_node_of_a_cluster_does_not_know_shards() {
    let mut harness = Harness::cluster("6.2", &[None, Some(A)], |_| {});
    let client = harness.connect(A);
    let unknown = Some(Reply::Error(ErrorKind::UnknownShards));
    assert_eq!(harness.ask(client, Command::ClusterShards), unknown);
}

/// The command table of 6.2 allows `PING` when stale data is not served, and forbids `READONLY`
/// while loading.
#[test]
fn flags_of_commands_have_changed() {
    for version in BOTH {
        let mut harness = Harness::with(version, 2, |config: &mut Config| {
            config.replica_serve_stale_data = false;
            config.dataset_load = Duration::secs(1);
        });
        harness.refuse(A, true);
        harness.cut(B, A);
        let client = harness.connect(B);
        let expected = match version {
            "6.2" => Reply::Pong,
            _ => Reply::Error(ErrorKind::MasterDown),
        };
        assert_eq!(
            harness.ask(client, Command::Ping),
            Some(expected),
            "{version}"
        );
        harness.kill(A);
        harness.start(A);
        let client = harness.connect(A);
        let expected = match version {
            "6.2" => ErrorKind::LoadingRedis,
            _ => ErrorKind::ClusterDisabled,
        };
        let reply = harness.ask(client, Command::ReadOnly);
        assert_eq!(reply, Some(Reply::Error(expected)), "{version}");
    }
}
