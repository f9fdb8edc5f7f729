//! Unit tests of the Sentinel state machine.

mod harness;

use super::*;
use crate::valkey::{Addr, AddressBook, ClientType, Command};
use harness::Harness;

const A: NodeId = NodeId(0);
const B: NodeId = NodeId(1);
const C: NodeId = NodeId(2);

fn quick() -> SentinelConfig {
    SentinelConfig {
        down_after: Duration::secs(2),
        failover_timeout: Duration::secs(5),
        ..SentinelConfig::default()
    }
}

fn replica_of(primary: Option<NodeId>) -> Vec<Command> {
    vec![
        Command::Multi,
        Command::ReplicaOf(primary.map(AddressBook::of)),
        Command::ConfigRewrite,
        Command::ClientKill(ClientType::Normal),
        Command::ClientKill(ClientType::PubSub),
        Command::Exec,
    ]
}

#[test]
fn healthy_nodes_are_not_reconfigured() {
    let mut harness = Harness::new(SentinelConfig::default(), 3);
    harness.run(Duration::secs(120));
    assert_eq!(harness.commands.len(), 0);
    let met = harness.events.iter().map(|(_, _, what, _)| *what);
    assert!(met.eq([SentinelEvent::MetReplica; 2]));
}

#[test]
fn a_dead_primary_is_replaced_by_the_replica_with_the_highest_offset() {
    let mut harness = Harness::new(quick(), 3);
    harness.node(C).offset = 101;
    harness.run(Duration::secs(12));
    harness.silence(A);
    harness.run(Duration::secs(6));
    let down = harness
        .when(SentinelEvent::Down)
        .expect("found down")
        .nanos();
    assert!((13_900_000_000..14_400_000_000).contains(&down), "{down}");
    assert_eq!(harness.commands_to(C), replica_of(None));
    assert_eq!(harness.commands_to(B), replica_of(Some(C)));
    assert!(harness.logged(SentinelEvent::SwitchPrimary, C));
    assert!(harness.logged(SentinelEvent::ReconfDone, B));
    assert_eq!(harness.commands_to(A), []);
}

/// The conversion waits for four hello periods, so the second INFO triggers it.
#[test]
fn the_old_primary_is_converted_after_its_second_info() {
    let mut harness = Harness::new(SentinelConfig::default(), 2);
    harness.run(Duration::secs(5));
    harness.command(SentinelCommand::Failover(FailoverMode::Classic));
    harness.run(Duration::secs(30));
    assert_eq!(harness.commands_to(B), replica_of(None));
    assert_eq!(harness.commands_to(A), replica_of(Some(B)));
    let switched = harness
        .when(SentinelEvent::SwitchPrimary)
        .expect("switched");
    let converted = harness
        .when(SentinelEvent::ConvertToReplica)
        .expect("converted");
    let took = converted.since(switched);
    assert!(
        took > Duration::secs(8) && took < Duration::secs(12),
        "{took}"
    );
}

#[test]
fn a_command_is_refused_in_a_failover_and_without_a_good_replica() {
    let mut harness = Harness::new(SentinelConfig::default(), 2);
    harness.run(Duration::secs(5));
    harness.command(SentinelCommand::Failover(FailoverMode::Classic));
    harness.command(SentinelCommand::Failover(FailoverMode::Classic));
    assert!(harness.logged(SentinelEvent::RefusedInProgress, A));
    let mut alone = Harness::new(SentinelConfig::default(), 1);
    alone.run(Duration::secs(5));
    alone.command(SentinelCommand::Failover(FailoverMode::Coordinated));
    assert!(alone.logged(SentinelEvent::RefusedNoGoodReplica, A));
    alone.run(Duration::secs(5));
    assert_eq!(alone.commands.len(), 0);
}

#[test]
fn a_coordinated_failover_sends_failover_and_then_kills_clients() {
    let mut harness = Harness::new(quick(), 2);
    harness.run(Duration::secs(5));
    harness.command(SentinelCommand::Failover(FailoverMode::Coordinated));
    harness.run(Duration::millis(500));
    let told = harness.commands_to(A);
    let left = match told[..] {
        [
            Command::Multi,
            Command::ClientPause(_, pause),
            Command::Failover {
                to: Some(Addr(1)),
                force: false,
                timeout_ms: Some(timeout),
            },
            Command::Exec,
        ] if pause == timeout => timeout,
        _ => panic!("{told:?}"),
    };
    assert!((4_500..=5_000).contains(&left), "{left}");
    assert_eq!(harness.commands_to(B), []);
    harness.node(A).primary = Some(AddressBook::of(B));
    harness.node(B).primary = None;
    harness.run(Duration::secs(2));
    let end = [
        Command::Multi,
        Command::ConfigRewrite,
        Command::ClientKill(ClientType::Normal),
        Command::ClientKill(ClientType::PubSub),
        Command::ClientUnpause,
        Command::Exec,
    ];
    assert_eq!(harness.commands_to(A)[4..], end);
    assert_eq!(harness.commands_to(B), end);
    assert!(harness.logged(SentinelEvent::SwitchPrimary, B));
}

#[test]
fn a_coordinated_failover_that_promotes_nobody_is_forgotten() {
    let mut harness = Harness::new(quick(), 2);
    harness.run(Duration::secs(5));
    harness.command(SentinelCommand::Failover(FailoverMode::Coordinated));
    harness.run(Duration::secs(7));
    assert!(harness.logged(SentinelEvent::ReplicaTimeout, A));
    assert_eq!(harness.commands_to(A).len(), 4, "no ABORT");
    assert_eq!(harness.commands_to(B), []);
}

/// Issue 1291: a primary that reports the replica role is down after `down-after` + 20 s.
#[test]
fn a_failover_without_sentinel_is_failed_over_again() {
    let mut harness = Harness::new(quick(), 2);
    harness.run(Duration::secs(5));
    harness.node(A).primary = Some(AddressBook::of(B));
    harness.node(B).primary = None;
    harness.node(B).obeys = false;
    harness.run(Duration::secs(60));
    let down = harness.when(SentinelEvent::Down).expect("found down");
    assert!(down > Time::ZERO + Duration::secs(27) && down < Time::ZERO + Duration::secs(38));
    assert!(
        harness.logged(SentinelEvent::Down, A) && harness.logged(SentinelEvent::SwitchPrimary, B)
    );
}

/// Redis issue 4561: a primary that is back within `down-after` and loads its data is not down,
/// unless `master-reboot-down-after-period` is set (redis PR 9438).
#[test]
fn a_primary_that_loads_after_a_restart_is_up_unless_that_is_limited() {
    for (limit, replaced) in [(None, false), (Some(Duration::secs(3)), true)] {
        let config = SentinelConfig {
            reboot_down_after: limit,
            ..quick()
        };
        let mut harness = Harness::new(config, 2);
        harness.run(Duration::secs(5));
        harness.node(A).run_id = 1;
        harness.node(A).loading = true;
        harness.run(Duration::secs(40));
        assert!(harness.logged(SentinelEvent::Reboot, A));
        assert_eq!(harness.logged(SentinelEvent::Down, A), replaced);
        assert_eq!(harness.logged(SentinelEvent::SwitchPrimary, B), replaced);
        if let (Some(reboot), Some(down)) = (
            harness.when(SentinelEvent::Reboot),
            harness.when(SentinelEvent::Down),
        ) {
            let took = down.since(reboot);
            assert!(
                took > Duration::secs(3) && took < Duration::millis(3_200),
                "{took}"
            );
        }
    }
}

#[test]
fn a_primary_that_has_loaded_in_time_stays() {
    let config = SentinelConfig {
        reboot_down_after: Some(Duration::secs(3)),
        ..quick()
    };
    let mut harness = Harness::new(config, 2);
    harness.run(Duration::secs(5));
    harness.node(A).run_id = 1;
    harness.node(A).loading = true;
    while harness.when(SentinelEvent::Reboot).is_none() {
        assert!(harness.now < Time::ZERO + Duration::secs(60), "no reboot");
        harness.run(Duration::millis(500));
    }
    harness.node(A).loading = false;
    harness.run(Duration::secs(30));
    assert!(!harness.logged(SentinelEvent::Down, A));
}

/// Since 9.0, a replica that is stuck in a failover gets `FAILOVER ABORT`.
#[test]
fn a_replica_that_is_stuck_in_a_failover_is_freed() {
    for (release, freed) in [(Release::V9_0, true), (Release::V8_0, false)] {
        let config = SentinelConfig { release, ..quick() };
        let mut harness = Harness::new(config, 3);
        harness.node(C).failing_over = true;
        harness.run(Duration::secs(30));
        let commands = harness.commands_to(C);
        assert_eq!(!commands.is_empty(), freed, "{commands:?}");
        if freed {
            assert_eq!(commands[1], Command::FailoverAbort);
            assert_eq!(commands[2], Command::ReplicaOf(Some(AddressBook::of(A))));
        }
    }
}

#[test]
fn replicas_are_pointed_to_the_new_primary_one_at_a_time() {
    let mut harness = Harness::new(quick(), 4);
    harness.run(Duration::secs(5));
    for node in [C, NodeId(3)] {
        harness.node(node).obeys = false;
    }
    harness.command(SentinelCommand::Failover(FailoverMode::Classic));
    harness.run(Duration::secs(4));
    assert_eq!(harness.commands_to(C), replica_of(Some(B)));
    assert_eq!(
        harness.commands_to(NodeId(3)),
        [],
        "the first is not through"
    );
    harness.run(Duration::secs(4));
    assert!(harness.logged(SentinelEvent::FailoverEndTimeout, A));
    assert!(harness.logged(SentinelEvent::ReconfSentBestEffort, NodeId(3)));
    assert_eq!(harness.commands_to(NodeId(3)), [], "the switch discards it");
    harness.run(Duration::secs(12));
    assert!(harness.logged(SentinelEvent::FixReplica, NodeId(3)));
    assert_eq!(harness.commands_to(NodeId(3)), replica_of(Some(B)));
}

/// Sentinel checks the timeout only while fewer than `parallel-syncs` replicas are in progress.
#[test]
fn a_failover_waits_ten_seconds_for_a_replica_that_ignores_replicaof() {
    let config = SentinelConfig {
        parallel_syncs: 2,
        ..SentinelConfig::default()
    };
    let mut harness = Harness::new(config, 3);
    harness.run(Duration::secs(5));
    harness.node(C).obeys = false;
    harness.command(SentinelCommand::Failover(FailoverMode::Classic));
    harness.run(Duration::secs(30));
    let timeouts = harness.each(SentinelEvent::ReconfSentTimeout);
    assert_eq!(timeouts.len(), 1);
    assert_eq!(harness.each(SentinelEvent::SwitchPrimary), timeouts);
    assert_eq!(harness.commands_to(C), replica_of(Some(B)));
}

#[test]
fn a_conn_slot_identifies_its_instance() {
    let sentinels = [0, 14].map(|id| InstanceId::Sentinel(SentinelId(id)));
    for instance in [A, B, NodeId(15)]
        .map(InstanceId::Node)
        .into_iter()
        .chain(sentinels)
    {
        assert_eq!(ConnSlot::commands(instance).instance(), instance);
        assert_eq!(ConnSlot::subscription(instance).instance(), instance);
        assert!(!ConnSlot::commands(instance).is_subscription());
        assert!(ConnSlot::subscription(instance).is_subscription());
    }
}

/// The leader waits for the next INFO, so it switches a second after the others.
#[test]
fn three_sentinels_elect_one_which_switches_last() {
    let mut harness = Harness::with_sentinels(quick(), 3, 3);
    harness.run(Duration::secs(12));
    assert_eq!(harness.each(SentinelEvent::MetSentinel).len(), 6);
    harness.silence(A);
    harness.run(Duration::secs(6));
    assert!(harness.each(SentinelEvent::Down).len() >= 3);
    let elected = harness.each(SentinelEvent::ElectedLeader);
    let [(leader, at)] = elected[..] else {
        panic!("{elected:?}");
    };
    let switched = harness.each(SentinelEvent::SwitchPrimary);
    let [(first, early), (_, also), (last, late)] = switched[..] else {
        panic!("{switched:?}");
    };
    assert!(first != leader && last == leader);
    assert!(early > at && also.since(early) < Duration::millis(10));
    let took = late.since(early);
    assert!(
        took > Duration::millis(800) && took < Duration::millis(1_300),
        "{took}"
    );
    let votes = harness.each(SentinelEvent::VoteForLeader).len();
    assert_eq!(votes, 3);
}

#[test]
fn without_a_quorum_nobody_tries_and_without_a_majority_nobody_is_elected() {
    for (quorum, alive, tries) in [(2, 1, false), (2, 2, true)] {
        let config = SentinelConfig { quorum, ..quick() };
        let mut harness = Harness::with_sentinels(config, 3, 5);
        harness.run(Duration::secs(12));
        (alive..5).for_each(|id| harness.kill(SentinelId(id)));
        harness.silence(A);
        harness.run(Duration::secs(40));
        assert_eq!(!harness.each(SentinelEvent::TryFailover).is_empty(), tries);
        assert_eq!(!harness.each(SentinelEvent::NotElected).is_empty(), tries);
        assert_eq!(harness.each(SentinelEvent::ElectedLeader), []);
        if tries {
            // Attempts are twice `failover-timeout` apart, plus up to a second.
            let tried = harness.each(SentinelEvent::TryFailover);
            let apart = tried[1].1.since(tried[0].1);
            assert!(apart >= Duration::secs(10) && apart < Duration::millis(11_200));
        }
    }
}

/// The Sentinel dates the primary's death too late, so every link seems down for too long.
#[test]
fn a_sentinel_started_long_after_the_crash_finds_no_good_replica() {
    for (seconds, finds) in [(19, true), (30, false)] {
        let mut harness = Harness::new(quick(), 2);
        harness.run(Duration::secs(12));
        harness.kill(SentinelId(0));
        harness.silence(A);
        harness.node(B).link_down_seconds = seconds;
        harness.revive(SentinelId(0));
        harness.run(Duration::secs(8));
        assert_eq!(
            harness.logged(SentinelEvent::SwitchPrimary, B),
            finds,
            "{seconds}"
        );
        assert_eq!(harness.when(SentinelEvent::NoGoodReplica).is_some(), !finds);
    }
}

#[test]
fn the_lowest_priority_is_promoted_and_zero_never() {
    for (priorities, promoted) in [([100, 10], C), ([0, 100], C), ([10, 100], B)] {
        let mut harness = Harness::new(quick(), 3);
        harness.node(B).offset = 200;
        for (node, priority) in [B, C].into_iter().zip(priorities) {
            harness.node(node).priority = priority;
        }
        harness.run(Duration::secs(5));
        harness.command(SentinelCommand::Failover(FailoverMode::Classic));
        harness.run(Duration::secs(5));
        assert!(
            harness.logged(SentinelEvent::SwitchPrimary, promoted),
            "{priorities:?}"
        );
    }
}

/// Sentinel keeps only the primary. It rediscovers the replicas with the next INFO.
#[test]
fn a_reset_forgets_replicas_and_sentinels() {
    let mut harness = Harness::with_sentinels(quick(), 3, 3);
    harness.run(Duration::secs(5));
    let met = |harness: &Harness, what| harness.each(what).len();
    let before = (
        met(&harness, SentinelEvent::MetReplica),
        met(&harness, SentinelEvent::MetSentinel),
    );
    harness.command(SentinelCommand::Reset);
    harness.command(SentinelCommand::Failover(FailoverMode::Classic));
    assert!(harness.logged(SentinelEvent::RefusedNoGoodReplica, A));
    harness.run(Duration::secs(11));
    let after = (
        met(&harness, SentinelEvent::MetReplica),
        met(&harness, SentinelEvent::MetSentinel),
    );
    assert_eq!(after, (before.0 + 2, before.1 + 2));
}

#[test]
fn a_sentinel_in_tilt_does_not_act() {
    let mut harness = Harness::new(quick(), 2);
    harness.run(Duration::secs(5));
    // Its timer comes three seconds late.
    harness.watcher(SentinelId(0)).wake += Duration::secs(3);
    harness.run(Duration::secs(4));
    assert!(harness.when(SentinelEvent::TiltBegins).is_some());
    harness.silence(A);
    harness.run(Duration::secs(25));
    assert_eq!(harness.when(SentinelEvent::Down), None);
    harness.run(Duration::secs(10));
    assert!(
        harness.when(SentinelEvent::TiltEnds).is_some()
            && harness.logged(SentinelEvent::SwitchPrimary, B)
    );
}

/// Issue 4066: the old primary dies just after a coordinated failover.
#[test]
fn some_releases_die_when_the_old_primary_is_gone_after_a_coordinated_failover() {
    for (release, dies) in [
        (Release::V9_0_0, true),
        (Release::V9_0_1, true),
        (Release::V9_1_0, true),
        (Release::V9_1, false),
        (Release::V9_0, false),
    ] {
        let config = SentinelConfig { release, ..quick() };
        let mut harness = Harness::new(config, 2);
        harness.run(Duration::secs(5));
        harness.command(SentinelCommand::Failover(FailoverMode::Coordinated));
        harness.run(Duration::millis(500));
        harness.node(B).primary = None;
        harness.silence(A);
        harness.run(Duration::secs(2));
        assert_eq!(harness.watcher(SentinelId(0)).alive, !dies, "{release:?}");
    }
}

#[test]
fn a_lost_first_info_is_repeated_until_it_is_answered() {
    let mut harness = Harness::new(SentinelConfig::default(), 2);
    harness.run(Duration::secs(1));
    harness.set_info_phase(Duration::secs(4));
    harness.node(A).alive = false;
    assert_eq!(harness.count_infos(A, Duration::millis(2_900)), 0);
    let repeated = harness.count_infos(A, Duration::secs(1));
    assert!(repeated >= 8, "{repeated}");
    harness.node(A).alive = true;
    harness.node(A).run_id = 1;
    assert_eq!(harness.count_infos(A, Duration::secs(9)), 1);
    assert!(harness.logged(SentinelEvent::Reboot, A));
}

/// The replica has answered at about 2 s, so a real Sentinel repeats no INFO before 12 s.
#[test]
fn a_lost_first_info_is_not_repeated_after_a_recent_reply() {
    let mut harness = Harness::new(SentinelConfig::default(), 2);
    harness.node(B).link_down_seconds = 3;
    harness.run(Duration::millis(500));
    harness.set_info_phase(Duration::secs(6));
    harness.run(Duration::millis(1_500));
    harness.node(B).link_down_seconds = 0;
    harness.run(Duration::secs(3));
    harness.node(B).alive = false;
    assert_eq!(harness.count_infos(B, Duration::secs(5)), 1);
}

/// A delayed attempt would send the first unanswered PING late, and thereby clear `SDOWN`.
#[test]
fn a_primary_that_dies_in_the_first_second_stays_down() {
    let config = SentinelConfig {
        down_after: Duration::millis(200),
        ..SentinelConfig::default()
    };
    let mut harness = Harness::new(config.clone(), 2);
    let id = SentinelId(0);
    harness.watcher(id).sentinel = Sentinel::new(id, config, A, [InstanceId::Node(B)]);
    harness.input(id, Input::Start);
    harness.run(Duration::millis(300));
    harness.silence(A);
    harness.run(Duration::secs(2));
    assert!(harness.logged(SentinelEvent::Down, A));
    assert!(!harness.logged(SentinelEvent::Up, A));
}
