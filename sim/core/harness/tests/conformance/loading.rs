//! A server's replies while it loads its dataset (`server.loading`). Taken from the sources of
//! 7.2.7 and 8.0.1; no recording has a server that loads for seconds.

use rebound_engine::Duration;
use rebound_harness::{A, B, Harness};
use rebound_server::valkey::{
    AddressBook, Command, Config, DatasetOrigin, ErrorKind, LinkState, Persistence, ProcessEvent,
    Reply, Script, ServerEvent,
};

fn loads_for(span: Duration) -> impl Fn(&mut Config) {
    move |config| {
        config.dataset_load = span;
        config.repl_diskless_sync_delay = Duration::ZERO;
    }
}

fn loads(harness: &Harness) -> Vec<ProcessEvent> {
    let events = harness.events.iter();
    events
        .filter_map(|(_, event)| {
            if let ServerEvent::Process(what) = event {
                Some(*what)
            } else {
                None
            }
        })
        .collect()
}

#[test]
fn a_primary_that_is_started_again_answers_loading_until_its_data_are_there() {
    for (version, error) in [
        ("7.2.7", ErrorKind::LoadingRedis),
        ("8.0.1", ErrorKind::Loading),
        ("9.1", ErrorKind::Loading),
    ] {
        let mut harness = Harness::with(version, 2, loads_for(Duration::secs(8)));
        harness.kill(A);
        harness.start(A);
        assert_eq!(
            loads(&harness),
            [ProcessEvent::Loads {
                from: DatasetOrigin::Disk,
                takes: Duration::secs(8)
            }]
        );
        let client = harness.connect(A);
        let refused = Some(Reply::Error(error));
        for command in [Command::Ping, Command::Get(1), Command::DbSize] {
            assert_eq!(harness.ask(client, command), refused, "{version}");
        }
        // The command table allows these.
        assert!(matches!(
            harness.ask(client, Command::Info),
            Some(Reply::Info { .. })
        ));
        assert_eq!(harness.ask(client, Command::Multi), Some(Reply::Ok));
        assert_eq!(harness.ask(client, Command::Discard), Some(Reply::Ok));
        // Its replica's handshake ends at the PING.
        harness.advance(Duration::millis(7_900));
        assert_eq!(
            harness.server(B).replication_status().link,
            LinkState::Down,
            "{version}"
        );
        assert_eq!(harness.ask(client, Command::Get(1)), refused, "{version}");
        harness.advance(Duration::millis(200));
        assert_eq!(harness.ask(client, Command::Ping), Some(Reply::Pong));
        harness.advance(Duration::secs(2));
        assert_eq!(
            harness.server(B).replication_status().link,
            LinkState::Up,
            "{version}"
        );
    }
}

/// `whileBlockedCron` counts the skipped ticks, so a replica's first `replicationCron` runs up to a
/// second after loading, not at once.
#[test]
fn a_replica_dials_when_its_ticks_are_a_whole_second() {
    for (takes, dials_after) in [(2_000, 0), (2_300, 700)] {
        let mut harness = Harness::with("8.0.1", 2, loads_for(Duration::millis(takes)));
        harness.kill(B);
        harness.start(B);
        harness.advance(Duration::millis(takes + dials_after - 50));
        assert_eq!(
            harness.server(B).replication_status().link,
            LinkState::Down,
            "{takes}"
        );
        harness.advance(Duration::millis(150));
        assert_ne!(
            harness.server(B).replication_status().link,
            LinkState::Down,
            "{takes}"
        );
    }
}

#[test]
fn a_server_with_little_or_no_data_skips_loading() {
    let none = |config: &mut Config| {
        config.dataset_load = Duration::secs(8);
        config.persistence = Persistence::None;
    };
    let little = loads_for(Duration::millis(49));
    for mut harness in [
        Harness::with("8.0.1", 2, none),
        Harness::with("8.0.1", 2, little),
    ] {
        harness.kill(A);
        harness.start(A);
        assert_eq!(loads(&harness), []);
        let client = harness.connect(A);
        assert_eq!(harness.ask(client, Command::Ping), Some(Reply::Pong));
    }
}

/// The event loop is blocked, and the periodic ACK comes from `serverCron`.
#[test]
fn a_replica_that_loads_a_snapshot_has_no_cron() {
    let mut harness = Harness::with("8.0.1", 2, |config| {
        config.repl_diskless_sync_delay = Duration::ZERO;
        config.persistence = Persistence::None;
        config.snapshot_load = Duration::secs(5);
    });
    harness.kill(B);
    harness.start(B);
    harness.advance(Duration::secs(1));
    let client = harness.connect(B);
    let loading = Some(Reply::Error(ErrorKind::Loading));
    assert_eq!(harness.ask(client, Command::Ping), loading);
    assert_eq!(
        harness.ask(client, Command::ReplicaOf(Some(AddressBook::of(A)))),
        loading
    );
    harness.advance(Duration::secs(5));
    assert_eq!(harness.server(B).replication_status().link, LinkState::Up);
    assert_eq!(harness.ask(client, Command::Ping), Some(Reply::Pong));
}

/// `EVAL` and `EVAL_RO` pass the gate for stale data (`scriptPrepareForRun`, 8.0.1, script.c:209).
#[test]
fn a_stale_replica_answers_eval_with_loading_until_it_has_loaded() {
    for (version, loading) in [
        ("7.2.7", ErrorKind::LoadingRedis),
        ("8.0.1", ErrorKind::Loading),
        ("9.1", ErrorKind::Loading),
    ] {
        let mut harness = Harness::with(version, 2, |config| {
            config.dataset_load = Duration::secs(8);
            config.replica_serve_stale_data = false;
        });
        harness.kill(A);
        harness.kill(B);
        harness.start(B);
        let client = harness.connect(B);
        let stale = Some(Reply::Error(ErrorKind::MasterDown));
        assert_eq!(harness.ask(client, Command::Get(1)), stale, "{version}");
        let scripts = [Script::Get, Script::RoGet].map(|script| Command::Script(script, 1));
        for script in scripts {
            let reply = harness.ask(client, script);
            assert_eq!(reply, Some(Reply::Error(loading)), "{version}: {script:?}");
        }
        harness.advance(Duration::secs(9));
        for script in scripts {
            assert_eq!(harness.ask(client, script), stale, "{version}: {script:?}");
        }
    }
}
