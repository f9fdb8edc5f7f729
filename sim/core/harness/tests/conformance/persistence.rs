//! The data that survive a crash and the loss of a host, with `appendonly` and `save`.

use rebound_engine::Duration;
use rebound_harness::{A, B, Harness};
use rebound_server::valkey::{
    AppendFsync, Command, Config, ConfigSetting, NodeId, Parameter, Persistence, Reply, Resync,
    ServerEvent, Shutdown, WriteId,
};

/// Writes a new key on `A` every 100 ms, starting with `keys.start`.
fn write(harness: &mut Harness, keys: std::ops::Range<u32>) {
    let client = harness.connect(A);
    for key in keys {
        let set = harness.set_key(key);
        assert_eq!(harness.ask(client, set), Some(Reply::Ok));
        harness.advance(Duration::millis(100));
    }
}

fn keys_after_start(harness: &mut Harness, node: NodeId) -> usize {
    harness.start(node);
    harness.server(node).data().keys().count()
}

fn append_only(policy: AppendFsync) -> impl Fn(&mut Config) {
    move |config| (config.appendonly, config.appendfsync) = (true, policy)
}

#[test]
fn a_crash_keeps_the_append_only_file_and_a_lost_host_keeps_what_was_synced() {
    // Under `everysec`, the writes at 0, 1 and 2 s are synced at once.
    for (policy, synced) in [
        (AppendFsync::Always, 25),
        (AppendFsync::EverySec, 21),
        (AppendFsync::No, 0),
    ] {
        for (end, kept) in [
            (Harness::kill as fn(&mut Harness, NodeId), 25),
            (Harness::lose_power, synced),
        ] {
            let mut harness = Harness::with("8.0.1", 1, append_only(policy));
            write(&mut harness, 0..25);
            end(&mut harness, A);
            assert_eq!(keys_after_start(&mut harness, A), kept, "{policy:?}");
        }
    }
}

#[test]
fn the_kernel_writes_the_file_of_a_dead_process_within_thirty_seconds() {
    for (wait, kept) in [(20, 0), (30, 5)] {
        let mut harness = Harness::with("8.0.1", 1, append_only(AppendFsync::No));
        write(&mut harness, 0..5);
        harness.kill(A);
        harness.advance(Duration::secs(wait));
        harness.lose_power(A);
        assert_eq!(keys_after_start(&mut harness, A), kept, "after {wait} s");
    }
}

#[test]
fn nothing_survives_without_a_volume() {
    let mut harness = Harness::with("8.0.1", 1, |config| {
        (config.appendonly, config.persistence) = (true, Persistence::None);
    });
    write(&mut harness, 0..5);
    harness.kill(A);
    assert_eq!(keys_after_start(&mut harness, A), 0);
}

#[test]
fn an_append_only_file_has_no_replication_id() {
    for (restarted, expected) in [(A, Resync::OtherHistory), (B, Resync::NoHistory)] {
        let mut harness = Harness::with("8.0.1", 2, append_only(AppendFsync::Always));
        write(&mut harness, 0..5);
        harness.kill(restarted);
        harness.events.clear();
        assert_eq!(keys_after_start(&mut harness, restarted), 5);
        harness.advance(Duration::secs(2));
        let is_expected = |(_, event): &(_, ServerEvent)| matches!(event, ServerEvent::Resync { how, .. } if *how == expected);
        assert!(harness.events.iter().any(is_expected), "{expected:?}");
    }
}

#[test]
fn persistence_everything_keeps_the_data_but_not_the_replication_id() {
    let shut_down: fn(&mut Harness, NodeId) = |harness, node| {
        let admin = harness.connect(node);
        harness.ask(admin, Command::Shutdown(Shutdown::default()));
    };
    for end in [shut_down, Harness::kill, Harness::lose_power] {
        for (restarted, expected) in [(A, Resync::OtherHistory), (B, Resync::NoHistory)] {
            let mut harness = Harness::with("8.0.1", 2, |config| {
                config.persistence = Persistence::Everything;
            });
            write(&mut harness, 0..5);
            // A primary shuts down at once only if its replica has acknowledged every write.
            harness.advance(Duration::secs(1));
            end(&mut harness, restarted);
            harness.events.clear();
            assert_eq!(keys_after_start(&mut harness, restarted), 5);
            harness.advance(Duration::secs(2));
            let is_expected = |(_, event): &(_, ServerEvent)| matches!(event, ServerEvent::Resync { how, .. } if *how == expected);
            assert!(harness.events.iter().any(is_expected), "{expected:?}");
        }
    }
}

#[test]
fn a_restart_ignores_an_append_only_file_that_the_configuration_file_lacks() {
    for (rewrite, kept) in [(false, 0), (true, 5)] {
        let mut harness = Harness::new("8.0.1", 1);
        write(&mut harness, 0..3);
        let admin = harness.connect(A);
        let on = ConfigSetting::read(Parameter::Appendonly, "yes").expect("a value");
        assert_eq!(harness.ask(admin, Command::ConfigSet(on)), Some(Reply::Ok));
        if rewrite {
            harness.ask(admin, Command::ConfigRewrite);
        }
        write(&mut harness, 3..5);
        harness.kill(A);
        assert_eq!(keys_after_start(&mut harness, A), kept);
    }
}

#[test]
fn a_save_point_needs_its_time_and_its_changes() {
    // The writes last from 2.5 s to 5.5 s. A save starts in the cron that follows its condition.
    for (points, kept) in [("1 20", 20), ("4 1", 26), ("60 1 1 31", 0)] {
        let mut harness = Harness::with("8.0.1", 1, |config| config.save = points.parse().ok());
        write(&mut harness, 0..30);
        harness.kill(A);
        assert_eq!(keys_after_start(&mut harness, A), kept, "save {points}");
    }
}

#[test]
fn without_save_points_a_shutdown_saves_nothing() {
    let mut harness = Harness::with("8.0.1", 1, |config| config.save = "".parse().ok());
    write(&mut harness, 0..3);
    let admin = harness.connect(A);
    let how = Shutdown {
        nosave: false,
        now: true,
        failover: false,
        save: false,
        force: false,
        safe: false,
    };
    harness.ask(admin, Command::Shutdown(how));
    harness.kill(A);
    assert_eq!(keys_after_start(&mut harness, A), 0);
}

#[test]
fn flushall_replaces_the_rdb_file() {
    let save_points = |config: &mut Config| config.save = Some("1 1".parse().expect("save points"));
    let mut harness = Harness::with("8.0.1", 2, save_points);
    write(&mut harness, 0..5);
    harness.advance(Duration::secs(3));
    let admin = harness.connect(A);
    harness.ask(admin, Command::FlushAll(WriteId::NONE));
    for node in [A, B] {
        harness.kill(node);
        assert_eq!(keys_after_start(&mut harness, node), 0);
    }
}
