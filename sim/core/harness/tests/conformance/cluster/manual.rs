//! `CLUSTER FAILOVER`, by version.

use super::*;

fn count(harness: &Harness, what: impl Fn(ClusterEvent) -> bool) -> usize {
    saw(harness, B, what)
}

/// PR 1274 and PR 1305. Measured, three runs each: the bus takes 10 ms, and another operator says
/// FORCE 30 ms after the first. 8.0.1 wins at once, 8.1 and later in a second round; 8.0.9 promotes
/// nobody, and A holds its writes for five seconds (valkey issue 3996).
#[test]
fn two_manual_failovers_in_a_row_may_promote_nobody() {
    for (version, elections, won) in [
        ("8.0.1", 1, true),
        ("8.0.9", 2, false),
        ("8.1.1", 2, true),
        ("8.1", 2, true),
        ("9.0", 2, true),
        ("9.1", 2, true),
        ("9.2", 2, true),
    ] {
        let mut harness = cluster(version);
        harness.delay_bus(Duration::millis(10));
        let key = harness.key_of(A);
        let writer = harness.connect(A);
        fail_over(&mut harness, B, ClusterFailover::Agreed);
        harness.advance(Duration::millis(30));
        let set = harness.set_key(key);
        assert_eq!(harness.ask(writer, set), None, "{version}: postponed");
        fail_over(&mut harness, B, ClusterFailover::Force);
        harness.advance(Duration::millis(4_500));
        let started = |what| matches!(what, ClusterEvent::ElectionStarted { .. });
        let reset = |what| matches!(what, ClusterEvent::ElectionReset { .. });
        assert_eq!(count(&harness, started), elections, "{version}");
        assert_eq!(count(&harness, reset), elections - 1, "{version}");
        assert_eq!(harness.is_primary(B), won, "{version}");
        assert_eq!(harness.reply(writer).is_some(), won, "{version}");
        harness.advance(Duration::secs(1));
        assert!(won || harness.reply(writer) == Some(Reply::Ok), "{version}");
    }
}

/// Redis PR 9676, which is in 6.2.8 (issue 10985). Before it, the pause ends only by expiring.
#[test]
fn up_to_6_2_7_paused_writes_wait_for_ten_seconds() {
    for (version, waits) in [("6.2.7", true), ("6.2", false), ("7.2.7", false)] {
        let mut harness = cluster(version);
        harness.delay_bus(Duration::millis(10));
        let key = harness.key_of(A);
        let writer = harness.connect(A);
        fail_over(&mut harness, B, ClusterFailover::Agreed);
        harness.advance(Duration::millis(30));
        let set = harness.set_key(key);
        assert_eq!(harness.ask(writer, set), None, "{version}: postponed");
        harness.advance(Duration::secs(2));
        assert!(harness.is_primary(B) && !harness.is_primary(A), "{version}");
        let early = harness.reply(writer);
        assert_eq!(early.is_none(), waits, "{version}");
        harness.advance(Duration::millis(8_500));
        let reply = early.or_else(|| harness.reply(writer));
        assert!(moved(key, B, reply), "{version}");
    }
}

/// PR 1067 and PR 1081: 8.0.1 waits for the next `clusterCron`, 8.0.9 only plans in this turn.
#[test]
fn force_elects_at_once_from_8_1_on() {
    for (version, planned, elected) in [
        ("8.0.1", 0, false),
        ("8.0.9", 1, false),
        ("8.1.1", 1, true),
        ("8.1", 1, true),
        ("9.0", 1, true),
        ("9.1", 1, true),
    ] {
        let mut harness = cluster(version);
        fail_over(&mut harness, B, ClusterFailover::Force);
        let plans = |what| matches!(what, ClusterEvent::ElectionPlanned { .. });
        assert_eq!(count(&harness, plans), planned, "{version}");
        assert_eq!(harness.is_primary(B), elected, "{version}");
        harness.advance(Duration::millis(200));
        assert!(harness.is_primary(B), "{version}");
    }
}

/// PR 1690: `cluster-manual-failover-timeout` exists from 8.1 on.
#[test]
fn a_manual_failover_is_given_up_when_the_version_says() {
    for (version, after) in [
        ("8.0.1", 5_000),
        ("8.0.9", 5_000),
        ("8.1", 1_000),
        ("9.0", 1_000),
        ("9.1", 1_000),
    ] {
        let mut harness = Harness::cluster(version, &[None, Some(A), None, None], |config| {
            config.cluster_manual_failover_timeout = Duration::secs(1);
        });
        harness.partition_bus(B, C);
        harness.partition_bus(B, D);
        fail_over(&mut harness, B, ClusterFailover::Agreed);
        let ended = |what| matches!(what, ClusterEvent::ManualFailoverEnded { .. });
        harness.advance(Duration::millis(after - 10));
        assert_eq!(count(&harness, ended), 0, "{version}");
        harness.advance(Duration::millis(120));
        assert_eq!(count(&harness, ended), 1, "{version}");
    }
}

/// PR 2329. Measured three times for each version: up to 8.1 all blocked clients are disconnected.
/// 9.x redirects a client that waits for a key, lets a read continue after READONLY, and leaves
/// WAIT blocked forever.
#[test]
fn a_demotion_in_a_cluster_throws_out_sends_on_or_forgets_blocked_clients() {
    for (version, forgets) in [
        ("8.0.9", false),
        ("8.1", false),
        ("9.0", true),
        ("9.1", true),
    ] {
        let mut harness = cluster(version);
        let key = harness.key_of(A);
        let read = Command::XReadBlock { key, timeout_ms: 0 };
        let wait = Command::Wait {
            replicas: 2,
            timeout_ms: 0,
        };
        let [popper, reader, quiet, waiter] = [(); 4].map(|()| harness.connect(A));
        assert_eq!(harness.ask(quiet, Command::ReadOnly), Some(Reply::Ok));
        for (client, command) in [
            (popper, pop(key)),
            (reader, read),
            (quiet, read),
            (waiter, wait),
        ] {
            assert_eq!(harness.ask(client, command), None, "{version}");
        }
        fail_over(&mut harness, B, ClusterFailover::Agreed);
        harness.advance(Duration::secs(30));
        assert!(harness.is_primary(B), "{version}");
        let clients = [popper, reader, quiet, waiter];
        if forgets {
            assert!(moved(key, B, harness.reply(popper)), "{version}");
            assert!(moved(key, B, harness.reply(reader)), "{version}");
            assert_eq!(
                [quiet, waiter].map(|client| harness.reply(client)),
                [None, None]
            );
            assert!(
                clients.iter().all(|client| harness.is_open(*client)),
                "{version}"
            );
        } else {
            for client in clients {
                let unblocked = Some(Reply::Error(ErrorKind::Unblocked));
                assert_eq!(harness.reply(client), unblocked, "{version}");
                assert!(!harness.is_open(client), "{version}");
            }
        }
    }
}
