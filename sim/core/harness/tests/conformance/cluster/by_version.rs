//! Election timing, ranks and abandonment, by version. The figures are those of
//! `clusterHandleReplicaFailover` (cluster_legacy.c) at each release.

use rebound_server::valkey::{
    CannotFailOver, ConfigSetting, ElectionReset, Parameter, Persistence, ServerEvent,
};

use super::*;

/// Advances time by milliseconds until a matching event occurs, and returns the elapsed time.
/// Panics after `patience`.
pub(super) fn until_seen(
    harness: &mut Harness,
    patience: Duration,
    seen: impl Fn(NodeId, ClusterEvent) -> bool,
) -> Duration {
    let begin = harness.now;
    while !harness
        .cluster_events()
        .any(|(node, what)| seen(node, what))
    {
        assert!(harness.now.since(begin) < patience, "it never happens");
        harness.advance(Duration::millis(1));
    }
    harness.now.since(begin)
}

/// Discards the events so far.
pub(super) fn forget(harness: &mut Harness) {
    harness
        .events
        .retain(|(_, event)| !matches!(event, ServerEvent::Cluster(_)));
}

/// Returns a node's planned elections as (delay in milliseconds, rank, rank of its primary).
pub(super) fn planned(harness: &Harness, node: NodeId) -> Vec<(u64, u64, u64)> {
    let events = harness.cluster_events().filter(|(who, _)| *who == node);
    let plans = events.filter_map(|(_, what)| {
        let ClusterEvent::ElectionPlanned {
            delay,
            rank,
            primaries,
        } = what
        else {
            return None;
        };
        Some((delay.0 / 1_000_000, rank, primaries))
    });
    plans.collect()
}

/// Five primaries, including A, C and D, with replica B of A and replica E of C.
fn five_primaries(version: &str) -> Harness {
    let roles = [None, Some(A), None, None, Some(C), None, None];
    let mut harness = Harness::cluster(version, &roles, |config| {
        config.cluster_node_timeout = TIMEOUT;
    });
    write(&mut harness, A);
    write(&mut harness, C);
    harness
}

pub(super) fn write(harness: &mut Harness, node: NodeId) {
    let key = harness.key_of(node);
    let set = harness.set_key(key);
    assert_eq!(asked(harness, node, set), Some(Reply::Ok));
    harness.advance(Duration::secs(1));
}

/// Measured with a node timeout of 2 s: 512 to 991 ms on 8.x, 66 to 124 ms on 9.0.0, none on 9.1.2.
#[test]
fn the_delay_of_an_election_is_that_of_the_version() {
    for (version, least, most) in [
        ("8.0.1", 500, 999),
        ("8.0.9", 500, 999),
        ("8.1.1", 500, 999),
        ("8.1", 500, 999),
        ("9.0", 66, 131),
        ("9.1", 0, 0),
        ("9.2", 0, 0),
    ] {
        let mut harness = cluster(version);
        write(&mut harness, A);
        harness.kill(A);
        harness.advance(TIMEOUT.times(3));
        let plans = planned(&harness, B);
        let [(delay, 0, 0)] = plans[..] else {
            panic!("{version}: {plans:?}")
        };
        assert!((least..=most).contains(&delay), "{version}: {delay}");
        assert!(harness.is_primary(B), "{version}");
    }
}

/// PR 2209: 9.0 plans the election in the iteration in which the FAIL arrives. Earlier versions
/// wait for the next `clusterCron` (measured: 0 to 99 ms later).
#[test]
fn an_election_is_planned_by_the_cron_or_when_the_fail_arrives() {
    for (version, at_once) in [
        ("8.0.1", false),
        ("8.0.9", false),
        ("8.1", false),
        ("9.0", true),
        ("9.1", true),
    ] {
        let mut harness = cluster(version);
        harness.kill(A);
        let failed = |node, what| node == B && what == ClusterEvent::Failed { peer: A };
        until_seen(&mut harness, TIMEOUT.times(3), failed);
        let plans = |node, what| node == B && matches!(what, ClusterEvent::ElectionPlanned { .. });
        let after = until_seen(&mut harness, TIMEOUT, plans);
        assert_eq!(after == Duration::ZERO, at_once, "{version}: {after}");
        assert!(after <= Duration::millis(100), "{version}: {after}");
    }
}

/// PR 762: measured with 8.0.1 and 8.1.8.
#[test]
fn of_replicas_with_as_much_data_the_smaller_id_goes_first() {
    for version in CLUSTERS {
        let mut harness = two_replicas(version);
        write(&mut harness, A);
        harness.kill(A);
        harness.advance(TIMEOUT.times(4));
        assert!(harness.is_primary(B) && !harness.is_primary(E), "{version}");
        let ranks = |node| planned(&harness, node).first().map(|plan| plan.1);
        assert_eq!((ranks(B), ranks(E)), (Some(0), Some(1)), "{version}");
    }
}

/// Measured with Redis 7.0.15, 7.4.7, 8.6.2 and 8.8.0.
#[test]
fn replicas_with_as_much_data_have_the_same_rank_before_8_0() {
    for version in ["6.2", "7.2.7", "redis-7.4", "redis-8.8"] {
        let mut harness = two_replicas(version);
        write(&mut harness, A);
        harness.advance(TIMEOUT);
        harness.kill(A);
        harness.advance(TIMEOUT.times(3));
        let ranks = |node| planned(&harness, node).first().map(|plan| plan.1);
        assert_eq!((ranks(B), ranks(E)), (Some(0), Some(0)), "{version}");
    }
}

/// PR 782: two replicas plan an election, and the winner dies too.
#[test]
fn before_8_0_a_replica_waits_out_its_last_election() {
    for (version, waits) in [("7.2.7", true), ("redis-8.6", true), ("8.0.1", false)] {
        let mut harness = two_replicas(version);
        write(&mut harness, A);
        harness.kill(A);
        let won = |_, what| matches!(what, ClusterEvent::ElectionWon { .. });
        until_seen(&mut harness, TIMEOUT.times(4), won);
        let (winner, loser) = if harness.is_primary(B) {
            (B, E)
        } else {
            (E, B)
        };
        harness.advance(Duration::secs(3));
        harness.kill(winner);
        forget(&mut harness);
        let plans =
            |node, what| node == loser && matches!(what, ClusterEvent::ElectionPlanned { .. });
        let after = until_seen(&mut harness, TIMEOUT.times(5), plans);
        assert_eq!(after > TIMEOUT.times(2), waits, "{version}: {after}");
    }
}

/// PR 1690 added the parameter in 8.1.
#[test]
fn config_set_refuses_the_manual_failover_timeout_before_8_1() {
    let setting =
        ConfigSetting::read(Parameter::ClusterManualFailoverTimeout, "2000").expect("a value");
    for (version, expected) in [
        ("8.0.1", Reply::Error(ErrorKind::Other)),
        ("8.1.1", Reply::Ok),
    ] {
        let reply = asked(&mut cluster(version), B, Command::ConfigSet(setting));
        assert_eq!(reply, Some(expected), "{version}");
    }
}

/// PR 4425. Older versions refuse the value.
#[test]
fn if_empty_keeps_a_replica_without_data_from_standing() {
    let setting =
        ConfigSetting::read(Parameter::ClusterReplicaNoFailover, "if-empty").expect("a value");
    for is_empty in [true, false] {
        let mut harness = Harness::cluster("9.2", &[None, Some(A), None, None], |config| {
            config.cluster_node_timeout = TIMEOUT;
            config.cluster_replica_validity_factor = 0;
            config.persistence = Persistence::None;
            setting.apply(config);
        });
        harness.kill(A);
        if is_empty {
            harness.kill(B);
            harness.start(B);
        }
        harness.advance(TIMEOUT.times(4));
        assert_eq!(harness.is_primary(B), !is_empty);
        let why = CannotFailOver::Empty;
        let refusals = saw(&harness, B, |what| {
            what == ClusterEvent::CannotFailOver { why }
        });
        assert_eq!(refusals, usize::from(is_empty));
    }
    let reply = asked(&mut cluster("9.1"), B, Command::ConfigSet(setting));
    assert!(matches!(reply, Some(Reply::Error(_))), "{reply:?}");
}

/// A replica that has just started has no data, and its primary is dead. From 9.0 on it waits half
/// a second longer and is never the best ranked.
#[test]
fn a_replica_without_data_waits_longer_from_9_0_on() {
    for (version, least, most) in [
        ("8.1", 500, 999),
        ("9.0", 566, 631),
        ("9.1", 566, 631),
        ("9.2", 566, 631),
    ] {
        let mut harness = Harness::cluster(version, &[None, Some(A), None, None], |config| {
            config.cluster_node_timeout = TIMEOUT;
            config.cluster_replica_validity_factor = 0;
            config.persistence = Persistence::None;
        });
        harness.kill(A);
        harness.kill(B);
        harness.start(B);
        harness.advance(TIMEOUT.times(3));
        let plans = planned(&harness, B);
        let delay = plans.first().expect("a plan").0;
        assert!((least..=most).contains(&delay), "{version}: {delay}");
    }
}

/// PR 1018: A has failed, and B is isolated. When C fails too, its replica E leaves the first
/// election to A's replica.
#[test]
fn replicas_of_several_failed_primaries_take_turns_from_8_1_on() {
    for (version, first, least, most) in [
        ("8.0.1", 0, 500, 999),
        ("8.0.9", 0, 500, 999),
        ("8.1", 1, 1_000, 1_499),
        ("9.0", 1, 132, 197),
        ("9.1", 1, 132, 197),
    ] {
        let mut harness = five_primaries(version);
        for other in [C, D, E, NodeId(5), NodeId(6)] {
            harness.partition_bus(B, other);
        }
        harness.kill(A);
        harness.advance(TIMEOUT.times(2));
        harness.kill(C);
        harness.advance(TIMEOUT.times(3));
        let plans = planned(&harness, E);
        let (delay, 0, primaries) = plans[0] else {
            panic!("{version}: {plans:?}")
        };
        assert_eq!(primaries, first, "{version}");
        assert!((least..=most).contains(&delay), "{version}: {delay}");
        assert!(harness.is_primary(E), "{version}");
    }
}

/// As in the recorded script `two-of-five`, two primaries die at once. Once A's replica has won, E
/// need not wait for it any more.
#[test]
fn a_replica_stops_waiting_for_another_shard_once_that_has_a_primary() {
    for (version, moves) in [("8.0.9", false), ("8.1", true)] {
        let mut moved = 0;
        for moment in 0..10 {
            let mut harness = five_primaries(version);
            harness.advance(Duration::millis(97 * moment));
            harness.kill(A);
            harness.kill(C);
            harness.advance(TIMEOUT.times(3));
            moved += saw(&harness, E, |what| {
                matches!(what, ClusterEvent::ElectionMoved { .. })
            });
        }
        assert_eq!(moved > 0, moves, "{version}: {moved}");
    }
}

/// PR 2227: the better of two replicas requests votes as soon as it hears that the other knows of
/// the FAIL (measured with 9.1.2: 1 to 101 ms after it).
#[test]
fn the_best_replica_stands_when_all_know_from_9_1_on() {
    for (version, at_once) in [("8.1", false), ("9.0", false), ("9.1", true), ("9.2", true)] {
        let mut harness = two_replicas(version);
        write(&mut harness, A);
        harness.delay_bus(Duration::millis(5));
        harness.kill(A);
        let failed = |node, what| node == B && what == ClusterEvent::Failed { peer: A };
        until_seen(&mut harness, TIMEOUT.times(3), failed);
        let starts = |node, what| node == B && matches!(what, ClusterEvent::ElectionStarted { .. });
        let after = until_seen(&mut harness, TIMEOUT.times(2), starts);
        let hurries = |what| {
            let delay = Duration::ZERO;
            what == ClusterEvent::ElectionMoved { delay }
        };
        assert_eq!(
            saw(&harness, B, hurries) == 1,
            at_once,
            "{version}: {after}"
        );
        assert!(
            !at_once || after <= Duration::millis(101),
            "{version}: {after}"
        );
        harness.advance(TIMEOUT);
        assert!(harness.is_primary(B), "{version}");
    }
}

/// PR 4533: up to 9.1.2, E keeps reporting a failed primary after it has switched to another. When
/// that one dies too, A wrongly assumes that E already knows.
#[test]
fn in_9_1_a_replica_that_has_moved_makes_the_next_election_hasty() {
    for (version, hasty) in [("9.1.2", true), ("9.1.3", false)] {
        let nodes = [None, Some(A), None, None, Some(A)];
        let mut harness = Harness::cluster(version, &nodes, |config| {
            config.cluster_node_timeout = TIMEOUT;
            // C has no replica, so A would migrate there.
            config.cluster_allow_replica_migration = false;
        });
        write(&mut harness, A);
        harness.kill(A);
        harness.advance(TIMEOUT.times(3));
        assert!(harness.is_primary(B), "{version}");
        harness.start(A);
        harness.advance(TIMEOUT.times(4));
        assert!(!harness.is_primary(A), "{version}");
        write(&mut harness, B);
        forget(&mut harness);
        harness.delay_bus(Duration::millis(5));
        // E must not be able to report this failure before A plans its election.
        harness.partition_bus(A, E);
        harness.kill(B);
        let plans = |node, what| node == A && matches!(what, ClusterEvent::ElectionPlanned { .. });
        until_seen(&mut harness, TIMEOUT.times(3), plans);
        harness.heal_bus();
        harness.advance(TIMEOUT);
        assert!(harness.is_primary(A), "{version}");
        let delay = planned(&harness, A).first().expect("a plan").0;
        assert_eq!(delay == 0, hasty, "{version}: {delay}");
    }
}

/// PR 4533: up to 9.1.2 the replicas keep reporting a failed primary after it has recovered.
#[test]
fn in_9_1_a_primary_that_recovered_makes_the_next_election_hasty() {
    for (version, hasty) in [("9.1.2", true), ("9.1.3", false)] {
        let mut harness = two_replicas(version);
        let allow_failover = |harness: &mut Harness, allow: bool| {
            for node in [B, E] {
                harness.tune(node, |config| config.cluster_replica_no_failover = !allow);
            }
        };
        write(&mut harness, A);
        allow_failover(&mut harness, false);
        harness.stop(A, true);
        harness.advance(TIMEOUT.times(2));
        harness.stop(A, false);
        harness.advance(TIMEOUT.times(4));
        allow_failover(&mut harness, true);
        harness.advance(TIMEOUT);
        harness.delay_bus(Duration::millis(5));
        harness.kill(A);
        harness.advance(TIMEOUT.times(3));
        let delay = planned(&harness, B).first().expect("a plan").0;
        assert_eq!(delay == 0, hasty, "{version}: {delay}");
    }
}

/// PR 1339: E gets one vote of two. Meanwhile B takes an epoch greater than that of E's election.
#[test]
fn an_election_whose_epoch_another_has_is_given_up_from_8_0_5_on() {
    for (version, resets) in [
        ("8.0.1", 0),
        ("8.0.9", 1),
        ("8.1", 1),
        ("9.0", 1),
        ("9.1", 1),
    ] {
        let mut harness =
            Harness::cluster(version, &[None, Some(A), None, None, Some(C)], |config| {
                config.cluster_node_timeout = TIMEOUT;
            });
        harness.kill(C);
        let starts = |node, what| node == E && matches!(what, ClusterEvent::ElectionStarted { .. });
        harness.advance(TIMEOUT);
        harness.partition_bus(E, D);
        until_seen(&mut harness, TIMEOUT.times(3), starts);
        assert!(!harness.is_primary(E), "{version}");
        fail_over(&mut harness, B, ClusterFailover::Takeover);
        harness.advance(Duration::millis(50));
        let reset = |what| {
            let why = ElectionReset::EpochTaken;
            matches!(what, ClusterEvent::ElectionReset { why: w, .. } if w == why)
        };
        assert_eq!(saw(&harness, E, reset), resets, "{version}");
    }
}

/// Measured: 9.0.0 dies of SIGFPE, 9.1.2 and 8.x do not.
#[test]
fn a_node_timeout_below_30_ms_kills_9_0_in_a_failover() {
    for (version, survives) in [("8.1", true), ("9.0.4", false), ("9.0.5", true)] {
        let mut harness = cluster(version);
        harness.tune(B, |config| {
            config.cluster_node_timeout = Duration::millis(29)
        });
        fail_over(&mut harness, B, ClusterFailover::Force);
        harness.advance(Duration::millis(200));
        assert_eq!(harness.is_running(B), survives, "{version}");
    }
}
