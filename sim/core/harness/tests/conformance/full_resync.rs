//! Full resyncs that are long, fail or repeat, and the settings that govern them.

use rebound_engine::Duration;
use rebound_harness::{A, B, C, Harness};
use rebound_server::valkey::{
    AddressBook, Command, Config, DisklessLoad, ErrorKind, LinkState, NodeId, Persistence,
    ProcessEvent, Reply, Resync, ServerEvent, Shutdown, WriteId,
};

fn link(harness: &Harness, node: NodeId) -> LinkState {
    harness.server(node).replication_status().link
}

fn full_resyncs(harness: &Harness) -> usize {
    let is_full = |(_, event): &&(_, ServerEvent)| matches!(event, ServerEvent::Resync { how, .. } if *how != Resync::Partial);
    harness.events.iter().filter(is_full).count()
}

fn has(harness: &Harness, wanted: impl Fn(ProcessEvent) -> bool) -> bool {
    let mut events = harness.events.iter();
    events.any(|(_, event)| matches!(event, ServerEvent::Process(event) if wanted(*event)))
}

/// Writes `count` keys on `A`, one every `gap`.
fn write(harness: &mut Harness, count: u32, gap: Duration) {
    let client = harness.connect(A);
    for key in 0..count {
        let set = harness.set_key(key);
        assert_eq!(harness.ask(client, set), Some(Reply::Ok));
        harness.advance(gap);
    }
}

/// Makes `node` ask `A` for a full resync. A promotion gives it a replication ID that `A` lacks.
fn diverge_and_follow(harness: &mut Harness, node: NodeId) {
    let admin = harness.connect(node);
    harness.ask(admin, Command::ReplicaOf(None));
    harness.ask(admin, Command::ReplicaOf(Some(AddressBook::of(A))));
}

/// Stops a replica with `SHUTDOWN`, which saves its replication ID and offset.
fn shut_down(harness: &mut Harness, node: NodeId) {
    let admin = harness.connect(node);
    harness.ask(admin, Command::Shutdown(Shutdown::default()));
}

/// Returns servers with one key, of which `B` has just started a full resync.
fn resyncing(version: &str, tune: impl Fn(&mut Config)) -> Harness {
    let mut harness = Harness::with(version, 2, |config| {
        config.repl_diskless_sync_delay = Duration::ZERO;
        tune(config);
    });
    write(&mut harness, 1, Duration::millis(10));
    harness.events.clear();
    diverge_and_follow(&mut harness, B);
    harness
}

#[test]
fn a_snapshot_and_a_load_may_take_longer_than_repl_timeout() {
    for version in ["6.2", "8.0.1", "9.1"] {
        for diskless in [true, false] {
            let mut harness = resyncing(version, |config| {
                config.repl_diskless_sync = Some(diskless);
                config.repl_timeout = Duration::secs(3);
                config.repl_ping_replica_period = 1;
                config.snapshot_save = Duration::secs(12);
                config.snapshot_load = Duration::secs(12);
            });
            harness.advance(Duration::secs(23));
            assert_eq!(link(&harness, B), LinkState::Sync, "{version}");
            harness.advance(Duration::secs(3));
            assert_eq!(link(&harness, B), LinkState::Up, "{version}");
            let resyncs =
                |(_, event): &&(_, ServerEvent)| matches!(event, ServerEvent::Resync { .. });
            assert_eq!(harness.events.iter().filter(resyncs).count(), 1);
        }
    }
}

#[test]
fn a_replica_that_is_silent_before_its_first_ack_is_dropped() {
    let mut harness = resyncing("8.0.1", |config| config.repl_timeout = Duration::secs(3));
    harness.stop(B, true);
    harness.advance(Duration::secs(2));
    assert!(harness.server(A).has_online(AddressBook::of(B)));
    harness.advance(Duration::secs(4));
    assert!(!harness.server(A).has_online(AddressBook::of(B)));
}

#[test]
fn a_replica_loads_only_the_rdb_versions_that_it_knows() {
    for (primary, replica, loads) in [
        ("9.0", "8.1", false),
        ("9.1", "8.1", true),
        ("9.1", "6.2", false),
        ("8.0.1", "7.2.7", true),
        ("8.0.1", "7.0", false),
        ("9.1", "7.0", false),
        ("7.0", "9.0", true),
        ("7.2.7", "6.2", false),
        ("6.2", "9.1", true),
        ("redis-7.4", "8.1", false),
    ] {
        let mut harness = resyncing(primary, |_| {});
        harness.install(B, replica);
        harness.advance(Duration::secs(2));
        let case = format!("{primary} to {replica}");
        assert_eq!(link(&harness, B) == LinkState::Up, loads, "{case}");
        assert_eq!(full_resyncs(&harness) > 2, !loads, "{case}");
        let keys = harness.server(B).data().keys().count();
        assert_eq!(keys, usize::from(loads), "{case}");
    }
}

#[test]
fn writes_during_a_snapshot_can_exceed_the_replicas_output_buffer() {
    // 1 MB accumulates during each snapshot. The backlog's size is a lower bound of a hard limit.
    for (limit, backlog, hard) in [
        ("replica 512kb 0 0", 16_384, Some(true)),
        ("replica 0 128kb 1", 16_384, Some(false)),
        ("replica 512kb 0 0", 2 << 20, None),
        ("replica 2mb 128kb 10", 16_384, None),
    ] {
        let mut harness = resyncing("8.0.1", |config| {
            config.client_output_buffer_limit = limit.parse().expect("a limit");
            config.repl_backlog_size = backlog;
            config.snapshot_save = Duration::secs(5);
            config.value_size = 20_000;
        });
        write(&mut harness, 120, Duration::millis(100));
        for kind in [true, false] {
            let is_full = |event| matches!(event, ProcessEvent::OutputBufferFull { hard, .. } if hard == kind);
            assert_eq!(has(&harness, is_full), hard == Some(kind), "{limit}");
        }
        assert_eq!(
            link(&harness, B) == LinkState::Up,
            hard.is_none(),
            "{limit}"
        );
    }
}

#[test]
fn a_replica_that_stops_reading_exceeds_its_output_buffer() {
    let mut harness = Harness::with("8.0.1", 2, |config| {
        config.client_output_buffer_limit = "replica 16mb 0 0".parse().expect("a limit");
        config.value_size = 1 << 20;
    });
    write(&mut harness, 100, Duration::millis(10));
    harness.advance(Duration::secs(1));
    harness.stop(B, true);
    write(&mut harness, 19, Duration::millis(200));
    assert!(harness.server(A).has_online(AddressBook::of(B)));
    write(&mut harness, 1, Duration::ZERO);
    assert!(!harness.server(A).has_online(AddressBook::of(B)));
}

#[test]
fn the_default_backlog_depends_on_the_version() {
    for (version, full) in [("7.2.7", 1), ("8.0.1", 0)] {
        let mut harness = Harness::with(version, 2, |config| config.value_size = 1 << 20);
        harness.kill(B);
        write(&mut harness, 3, Duration::millis(10));
        harness.events.clear();
        harness.start(B);
        harness.advance(Duration::secs(1));
        assert_eq!(full_resyncs(&harness), full, "{version}");
    }
}

#[test]
fn enough_waiting_replicas_or_a_snapshot_on_disk_end_the_delay() {
    for (diskless, max_replicas, up) in [
        (true, 0, false),
        (true, 3, false),
        (true, 2, true),
        (false, 0, true),
    ] {
        let mut harness = Harness::with("8.0.1", 3, |config| {
            config.persistence = Persistence::None;
            config.repl_diskless_sync = Some(diskless);
            config.repl_diskless_sync_max_replicas = max_replicas;
        });
        for node in [B, C] {
            harness.kill(node);
            harness.start(node);
        }
        harness.advance(Duration::secs(2));
        for node in [B, C] {
            assert_eq!(link(&harness, node) == LinkState::Up, up, "{max_replicas}");
        }
    }
}

#[test]
fn a_diskless_load_overlaps_the_transfer_and_may_lose_the_data() {
    let loading = Some(Reply::Error(ErrorKind::Loading));
    for (mode, from_socket, keys) in [
        (DisklessLoad::Disabled, false, 1),
        (DisklessLoad::OnEmptyDb, false, 1),
        (DisklessLoad::Swapdb, true, 1),
        (DisklessLoad::FlushBeforeLoad, true, 0),
    ] {
        let slow = |config: &mut Config| {
            config.repl_diskless_load = mode;
            config.snapshot_save = Duration::secs(4);
            config.snapshot_load = Duration::secs(3);
        };
        let mut harness = resyncing("8.1.1", slow);
        harness.advance(Duration::secs(2));
        let client = harness.connect(B);
        let reply = harness.ask(client, Command::Get(0));
        assert_eq!(reply == loading, from_socket, "{mode:?}");
        harness.advance(Duration::secs(3));
        assert_eq!(link(&harness, B) == LinkState::Up, from_socket, "{mode:?}");

        let mut harness = resyncing("8.1.1", slow);
        harness.advance(Duration::secs(2));
        harness.kill(A);
        harness.advance(Duration::secs(1));
        let client = harness.connect(B);
        let reply = harness.ask(client, Command::DbSize);
        assert_eq!(reply, Some(Reply::Int(keys)), "{mode:?}");
    }
}

#[test]
fn swapdb_serves_old_data_of_the_same_replication_history() {
    let mut harness = Harness::with("8.0.1", 3, |config| {
        config.repl_diskless_load = DisklessLoad::Swapdb;
        config.repl_diskless_sync_delay = Duration::ZERO;
        config.repl_backlog_size = 1;
        config.snapshot_save = Duration::secs(4);
    });
    harness.kill(B);
    write(&mut harness, 3, Duration::millis(10));
    harness.start(B);
    harness.advance(Duration::secs(2));
    let client = harness.connect(B);
    assert_eq!(harness.ask(client, Command::DbSize), Some(Reply::Int(0)));
    let promotion = harness.ask(client, Command::ReplicaOf(None));
    assert_eq!(promotion, Some(Reply::Error(ErrorKind::Loading)));
    harness.advance(Duration::secs(3));
    assert_eq!(harness.ask(client, Command::DbSize), Some(Reply::Int(3)));
}

#[test]
fn a_max_lag_of_zero_turns_min_replicas_off() {
    let mut harness = Harness::with("8.0.1", 1, |config| {
        config.min_replicas_to_write = 1;
        config.min_replicas_max_lag = Duration::ZERO;
    });
    write(&mut harness, 1, Duration::ZERO);
}

#[test]
fn a_replica_that_loads_a_snapshot_reports_offset_one() {
    let mut harness = resyncing("8.0.1", |config| config.snapshot_load = Duration::secs(12));
    harness.advance(Duration::secs(5));
    assert_eq!(link(&harness, B), LinkState::Sync);
    let admin = harness.connect(B);
    let info = harness.ask(admin, Command::Info);
    assert!(
        matches!(info, Some(Reply::Info { offset, .. }) if offset.bytes() == 1),
        "{info:?}"
    );
}

#[test]
fn writes_without_a_backlog_do_not_advance_the_reported_offset() {
    let mut harness = Harness::with("8.0.1", 2, |config| config.persistence = Persistence::None);
    harness.kill(B);
    harness.kill(A);
    harness.start(A);
    harness.advance(Duration::secs(1));
    write(&mut harness, 3, Duration::ZERO);
    let admin = harness.connect(A);
    for primary in [None, Some(AddressBook::of(B))] {
        harness.ask(admin, Command::ReplicaOf(primary));
        let info = harness.ask(admin, Command::Info);
        assert!(
            matches!(info, Some(Reply::Info { offset, .. }) if offset.bytes() == 0),
            "{info:?}"
        );
    }
}

#[test]
fn a_promotion_forgets_when_the_link_went_down() {
    let mut harness = Harness::new("8.0.1", 2);
    harness.kill(A);
    harness.advance(Duration::secs(3));
    let admin = harness.connect(B);
    harness.ask(admin, Command::ReplicaOf(None));
    harness.ask(admin, Command::ReplicaOf(Some(AddressBook::of(A))));
    let info = harness.ask(admin, Command::Info);
    assert!(
        matches!(
            info,
            Some(Reply::Info {
                link_down_seconds: -1,
                ..
            })
        ),
        "{info:?}"
    );
}

#[test]
fn a_snapshot_on_disk_is_sent_at_the_next_cron() {
    let mut harness = resyncing("8.0.1", |config| {
        config.repl_diskless_sync = Some(false);
        config.hz = 1;
    });
    harness.advance(Duration::millis(100));
    assert_eq!(link(&harness, B), LinkState::Sync);
    harness.advance(Duration::secs(1));
    assert_eq!(link(&harness, B), LinkState::Up);
}

#[test]
fn without_save_points_a_snapshot_ends_with_its_last_replica() {
    for (persistence, waits) in [(Persistence::None, false), (Persistence::LastSync, true)] {
        let mut harness = resyncing("8.0.1", |config| {
            config.repl_diskless_sync = Some(false);
            config.snapshot_save = Duration::secs(5);
            config.persistence = persistence;
        });
        let admin = harness.connect(B);
        harness.ask(admin, Command::ReplicaOf(None));
        harness.advance(Duration::secs(1));
        harness.ask(admin, Command::ReplicaOf(Some(AddressBook::of(A))));
        harness.advance(Duration::secs(6));
        assert_eq!(link(&harness, B) != LinkState::Up, waits, "{persistence:?}");
    }
}

#[test]
fn flushall_cancels_a_snapshot() {
    let mut harness = resyncing("8.0.1", |config| config.snapshot_save = Duration::secs(5));
    harness.advance(Duration::secs(3));
    let admin = harness.connect(A);
    harness.ask(admin, Command::FlushAll(WriteId::NONE));
    harness.advance(Duration::secs(3));
    assert_eq!(
        (link(&harness, B), full_resyncs(&harness)),
        (LinkState::Sync, 2)
    );
}

#[test]
fn a_replica_that_crashes_during_its_rewrite_has_its_old_append_only_file() {
    for (version, rewrites) in [("8.0.1", true), ("9.0", true), ("9.1", false)] {
        for (wait, is_early) in [(4, true), (8, false)] {
            let mut harness = Harness::with(version, 2, |config| {
                config.repl_diskless_sync_delay = Duration::ZERO;
                config.snapshot_save = Duration::secs(3);
                config.appendonly = true;
            });
            let admin = harness.connect(B);
            harness.ask(admin, Command::ReplicaOf(None));
            write(&mut harness, 1, Duration::millis(10));
            harness.ask(admin, Command::ReplicaOf(Some(AddressBook::of(A))));
            harness.advance(Duration::secs(wait));
            assert_eq!(link(&harness, B), LinkState::Up, "{version}");
            harness.kill(B);
            harness.start(B);
            let is_empty = harness.server(B).data().keys().next().is_none();
            assert_eq!(is_empty, rewrites && is_early, "{version} after {wait} s");
        }
    }
}

#[test]
fn a_primary_frees_its_backlog_after_an_hour_without_replicas() {
    for (away, resyncs) in [(3_590, 0), (3_610, 1)] {
        let mut harness = Harness::with("8.0.1", 2, |config| config.hz = 1);
        shut_down(&mut harness, B);
        harness.advance(Duration::secs(away));
        harness.start(B);
        harness.advance(Duration::secs(1));
        assert_eq!(full_resyncs(&harness), resyncs, "after {away} s");
    }
}

#[test]
fn a_soft_limit_expires_while_the_stream_is_idle() {
    let mut harness = resyncing("8.0.1", |config| {
        config.client_output_buffer_limit = "replica 0 128kb 2".parse().expect("a limit");
        config.repl_ping_replica_period = 50;
        config.snapshot_save = Duration::secs(6);
        config.value_size = 20_000;
    });
    write(&mut harness, 12, Duration::millis(10));
    harness.advance(Duration::secs(4));
    assert_eq!(full_resyncs(&harness), 2);
}

#[test]
fn a_replica_that_waits_for_its_snapshot_does_not_extend_the_backlog() {
    let mut harness = Harness::with("8.0.1", 3, |config| {
        config.repl_backlog_size = 16_384;
        config.value_size = 20_000;
    });
    diverge_and_follow(&mut harness, B);
    shut_down(&mut harness, C);
    write(&mut harness, 5, Duration::millis(10));
    harness.events.clear();
    harness.start(C);
    harness.advance(Duration::secs(1));
    assert_eq!(full_resyncs(&harness), 1);
}

#[test]
fn a_promotion_does_not_complete_the_rewrite_of_the_append_only_file() {
    for (wait, keys) in [(1, 0), (4, 1)] {
        let mut harness = Harness::with("8.0.1", 2, |config| {
            config.repl_diskless_sync_delay = Duration::ZERO;
            config.snapshot_save = Duration::secs(4);
            config.appendonly = true;
        });
        let admin = harness.connect(B);
        harness.ask(admin, Command::ReplicaOf(None));
        write(&mut harness, 1, Duration::millis(10));
        harness.ask(admin, Command::ReplicaOf(Some(AddressBook::of(A))));
        harness.advance(Duration::secs(5));
        harness.ask(admin, Command::ReplicaOf(None));
        harness.advance(Duration::secs(wait));
        harness.kill(B);
        harness.start(B);
        let kept = harness.server(B).data().keys().count();
        assert_eq!(kept, keys, "after {wait} s");
    }
}

#[test]
fn a_replica_that_rejects_a_snapshot_keeps_its_data_from_9_1_but_cannot_resync_partially() {
    for (version, keys) in [("9.0", 0), ("9.1", 1)] {
        let mut harness = Harness::with(version, 3, |config| {
            config.repl_diskless_sync_delay = Duration::ZERO;
        });
        write(&mut harness, 1, Duration::millis(10));
        harness.install(C, "redis-7.4");
        let admin = harness.connect(C);
        harness.ask(admin, Command::ReplicaOf(None));
        // `B` gets ahead of the point where `C` diverged.
        write(&mut harness, 1, Duration::millis(10));

        let admin = harness.connect(B);
        harness.ask(admin, Command::ReplicaOf(Some(AddressBook::of(C))));
        harness.advance(Duration::secs(2));
        assert_eq!(harness.server(B).data().keys().count(), keys, "{version}");
        harness.events.clear();
        harness.ask(admin, Command::ReplicaOf(Some(AddressBook::of(A))));
        assert_eq!(full_resyncs(&harness), 1);
    }
}

#[test]
fn replicas_of_different_rdb_versions_get_separate_snapshots() {
    for (version, shares) in [("9.0", true), ("8.1.1", false)] {
        let mut harness = Harness::with("9.1", 3, |config| {
            config.repl_diskless_sync_delay = Duration::secs(2);
            config.snapshot_save = Duration::secs(5);
        });
        harness.install(C, version);
        diverge_and_follow(&mut harness, B);
        diverge_and_follow(&mut harness, C);
        harness.advance(Duration::secs(10));
        assert_eq!(link(&harness, B), LinkState::Up, "{version}");
        assert_eq!(link(&harness, C) == LinkState::Up, shares, "{version}");
        harness.advance(Duration::secs(5));
        assert_eq!(link(&harness, C), LinkState::Up, "{version}");
    }
}

#[test]
fn an_older_replica_rejects_a_snapshot_on_disk_only_if_it_joins_late() {
    for (order, rejects) in [([C, B], false), ([B, C], true)] {
        let mut harness = Harness::with("9.1", 3, |config| {
            config.repl_diskless_sync = Some(false);
            config.snapshot_save = Duration::secs(3);
        });
        harness.install(C, "8.1.1");
        for node in order {
            diverge_and_follow(&mut harness, node);
        }
        harness.advance(Duration::secs(9));
        let is_rejection = |event| matches!(event, ProcessEvent::SnapshotRejected { .. });
        assert_eq!(has(&harness, is_rejection), rejects, "{order:?}");
        for node in order {
            assert_eq!(link(&harness, node), LinkState::Up, "{order:?}");
        }
    }
}

#[test]
fn a_primary_without_diskless_sync_ignores_the_dual_channel_capability() {
    let mut harness = Harness::with("8.1.1", 2, |config| {
        config.dual_channel_replication_enabled = true;
        config.repl_diskless_sync = Some(false);
    });
    harness.hold(B, A, false);
    write(&mut harness, 1, Duration::ZERO);
    assert_eq!(harness.failover(true, Some(100)), Some(Reply::Ok));
    harness.advance(Duration::secs(1));
    assert!(harness.is_primary(B) && !harness.is_primary(A));
}

#[test]
fn a_dual_channel_replica_is_online_only_after_its_load() {
    for dual_channel in [false, true] {
        let mut harness = resyncing("8.1.1", |config| {
            config.dual_channel_replication_enabled = dual_channel;
            config.min_replicas_to_write = 1;
            config.snapshot_load = Duration::secs(4);
        });
        harness.advance(Duration::secs(2));
        let client = harness.connect(A);
        let set = harness.set();
        assert_eq!(harness.ask(client, set) == Some(Reply::Ok), !dual_channel);
        harness.advance(Duration::millis(2_050));
        write(&mut harness, 1, Duration::ZERO);
    }
}

#[test]
fn from_9_0_on_five_silent_seconds_abort_a_snapshot_on_disk() {
    // The last newline arrives up to a second before the process stops.
    for (version, stopped, lasts, resyncs) in [
        ("8.1.1", A, 7, 1),
        ("9.0", A, 3, 1),
        ("9.0", A, 7, 2),
        ("9.0", B, 12, 1),
    ] {
        let mut harness = resyncing(version, |config| {
            config.repl_diskless_sync = Some(false);
            config.snapshot_save = Duration::secs(4);
        });
        harness.advance(Duration::secs(2));
        harness.stop(stopped, true);
        harness.advance(Duration::secs(lasts));
        harness.stop(stopped, false);
        harness.advance(Duration::secs(8));
        assert_eq!(link(&harness, B), LinkState::Up, "{version} {lasts} s");
        assert_eq!(full_resyncs(&harness), resyncs, "{version} {lasts} s");
    }
}
