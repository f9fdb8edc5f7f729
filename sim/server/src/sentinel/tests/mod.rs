//! Unit tests of the Sentinel state machine.

mod bench;

use super::*;
use crate::valkey::{Addr, AddressBook, ClientType, Command};
use bench::Bench;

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
fn nothing_is_ordered_while_all_is_well() {
    let mut bench = Bench::new(SentinelConfig::default(), 3);
    bench.run(Duration::secs(120));
    assert_eq!(bench.orders.len(), 0);
    let met = bench.notices.iter().map(|(_, _, what, _)| *what);
    assert!(met.eq([Note::MetReplica; 2]));
}

#[test]
fn a_silent_primary_is_replaced_by_the_replica_that_has_most() {
    let mut bench = Bench::new(quick(), 3);
    bench.node(C).offset = 101;
    bench.run(Duration::secs(12));
    bench.silence(A);
    bench.run(Duration::secs(6));
    let down = bench.when(Note::Down).expect("found down").nanos();
    assert!((13_900_000_000..14_400_000_000).contains(&down), "{down}");
    assert_eq!(bench.orders_to(C), replica_of(None));
    assert_eq!(bench.orders_to(B), replica_of(Some(C)));
    assert!(bench.said(Note::SwitchPrimary, C));
    assert!(bench.said(Note::ReconfDone, B));
    assert_eq!(bench.orders_to(A), []);
}

/// The conversion waits for four hello periods, so the second INFO triggers it.
#[test]
fn the_old_primary_is_converted_after_its_second_info() {
    let mut bench = Bench::new(SentinelConfig::default(), 2);
    bench.run(Duration::secs(5));
    bench.command(SentinelCommand::Failover(Way::Classic));
    bench.run(Duration::secs(30));
    assert_eq!(bench.orders_to(B), replica_of(None));
    assert_eq!(bench.orders_to(A), replica_of(Some(B)));
    let switched = bench.when(Note::SwitchPrimary).expect("switched");
    let converted = bench.when(Note::ConvertToReplica).expect("converted");
    let took = converted.since(switched);
    assert!(
        took > Duration::secs(8) && took < Duration::secs(12),
        "{took}"
    );
}

#[test]
fn a_command_is_refused_in_a_failover_and_without_a_good_replica() {
    let mut bench = Bench::new(SentinelConfig::default(), 2);
    bench.run(Duration::secs(5));
    bench.command(SentinelCommand::Failover(Way::Classic));
    bench.command(SentinelCommand::Failover(Way::Classic));
    assert!(bench.said(Note::RefusedInProgress, A));
    let mut alone = Bench::new(SentinelConfig::default(), 1);
    alone.run(Duration::secs(5));
    alone.command(SentinelCommand::Failover(Way::Coordinated));
    assert!(alone.said(Note::RefusedNoGoodReplica, A));
    alone.run(Duration::secs(5));
    assert_eq!(alone.orders.len(), 0);
}

#[test]
fn coordinated_the_primary_is_told_and_then_both_are_cleared() {
    let mut bench = Bench::new(quick(), 2);
    bench.run(Duration::secs(5));
    bench.command(SentinelCommand::Failover(Way::Coordinated));
    bench.run(Duration::millis(500));
    let told = bench.orders_to(A);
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
    assert_eq!(bench.orders_to(B), []);
    bench.node(A).primary = Some(AddressBook::of(B));
    bench.node(B).primary = None;
    bench.run(Duration::secs(2));
    let end = [
        Command::Multi,
        Command::ConfigRewrite,
        Command::ClientKill(ClientType::Normal),
        Command::ClientKill(ClientType::PubSub),
        Command::ClientUnpause,
        Command::Exec,
    ];
    assert_eq!(bench.orders_to(A)[4..], end);
    assert_eq!(bench.orders_to(B), end);
    assert!(bench.said(Note::SwitchPrimary, B));
}

#[test]
fn a_coordinated_failover_that_promotes_nobody_is_forgotten() {
    let mut bench = Bench::new(quick(), 2);
    bench.run(Duration::secs(5));
    bench.command(SentinelCommand::Failover(Way::Coordinated));
    bench.run(Duration::secs(7));
    assert!(bench.said(Note::ReplicaTimeout, A));
    assert_eq!(bench.orders_to(A).len(), 4, "no ABORT");
    assert_eq!(bench.orders_to(B), []);
}

/// Issue 1291: a primary that reports the replica role is down after `down-after` + 20 s.
#[test]
fn a_failover_without_sentinel_is_failed_over_again() {
    let mut bench = Bench::new(quick(), 2);
    bench.run(Duration::secs(5));
    bench.node(A).primary = Some(AddressBook::of(B));
    bench.node(B).primary = None;
    bench.node(B).obeys = false;
    bench.run(Duration::secs(60));
    let down = bench.when(Note::Down).expect("found down");
    assert!(down > Time::ZERO + Duration::secs(27) && down < Time::ZERO + Duration::secs(38));
    assert!(bench.said(Note::Down, A) && bench.said(Note::SwitchPrimary, B));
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
        let mut bench = Bench::new(config, 2);
        bench.run(Duration::secs(5));
        bench.node(A).run_id = 1;
        bench.node(A).loading = true;
        bench.run(Duration::secs(40));
        assert!(bench.said(Note::Reboot, A));
        assert_eq!(bench.said(Note::Down, A), replaced);
        assert_eq!(bench.said(Note::SwitchPrimary, B), replaced);
        if let (Some(reboot), Some(down)) = (bench.when(Note::Reboot), bench.when(Note::Down)) {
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
    let mut bench = Bench::new(config, 2);
    bench.run(Duration::secs(5));
    bench.node(A).run_id = 1;
    bench.node(A).loading = true;
    while bench.when(Note::Reboot).is_none() {
        assert!(bench.now < Time::ZERO + Duration::secs(60), "no reboot");
        bench.run(Duration::millis(500));
    }
    bench.node(A).loading = false;
    bench.run(Duration::secs(30));
    assert!(!bench.said(Note::Down, A));
}

/// Since 9.0, a replica that is stuck in a failover gets `FAILOVER ABORT`.
#[test]
fn a_replica_that_is_stuck_in_a_failover_is_freed() {
    for (release, freed) in [(Release::V9_0, true), (Release::V8_0, false)] {
        let config = SentinelConfig { release, ..quick() };
        let mut bench = Bench::new(config, 3);
        bench.node(C).failing_over = true;
        bench.run(Duration::secs(30));
        let orders = bench.orders_to(C);
        assert_eq!(!orders.is_empty(), freed, "{orders:?}");
        if freed {
            assert_eq!(orders[1], Command::FailoverAbort);
            assert_eq!(orders[2], Command::ReplicaOf(Some(AddressBook::of(A))));
        }
    }
}

#[test]
fn replicas_are_pointed_to_the_new_primary_one_at_a_time() {
    let mut bench = Bench::new(quick(), 4);
    bench.run(Duration::secs(5));
    for node in [C, NodeId(3)] {
        bench.node(node).obeys = false;
    }
    bench.command(SentinelCommand::Failover(Way::Classic));
    bench.run(Duration::secs(4));
    assert_eq!(bench.orders_to(C), replica_of(Some(B)));
    assert_eq!(bench.orders_to(NodeId(3)), [], "the first is not through");
    bench.run(Duration::secs(4));
    assert!(bench.said(Note::FailoverEndTimeout, A));
    assert_eq!(bench.orders_to(NodeId(3)), replica_of(Some(B)));
}

#[test]
fn slots_say_where_they_lead() {
    let sentinels = [0, 14].map(|id| Party::Sentinel(SentinelId(id)));
    for who in [A, B, NodeId(15)]
        .map(Party::Node)
        .into_iter()
        .chain(sentinels)
    {
        assert_eq!(ConnSlot::commands(who).who(), who);
        assert_eq!(ConnSlot::subscription(who).who(), who);
        assert!(!ConnSlot::commands(who).is_subscription());
        assert!(ConnSlot::subscription(who).is_subscription());
    }
}

/// The leader waits for the next INFO, so it switches a second after the others.
#[test]
fn three_sentinels_elect_one_which_switches_last() {
    let mut bench = Bench::with_sentinels(quick(), 3, 3);
    bench.run(Duration::secs(12));
    assert_eq!(bench.each(Note::MetSentinel).len(), 6);
    bench.silence(A);
    bench.run(Duration::secs(6));
    assert!(bench.each(Note::Down).len() >= 3);
    let elected = bench.each(Note::ElectedLeader);
    let [(leader, at)] = elected[..] else {
        panic!("{elected:?}");
    };
    let switched = bench.each(Note::SwitchPrimary);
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
    let votes = bench.each(Note::VoteForLeader).len();
    assert_eq!(votes, 3);
}

#[test]
fn without_a_quorum_nobody_tries_and_without_a_majority_nobody_is_elected() {
    for (quorum, alive, tries) in [(2, 1, false), (2, 2, true)] {
        let config = SentinelConfig { quorum, ..quick() };
        let mut bench = Bench::with_sentinels(config, 3, 5);
        bench.run(Duration::secs(12));
        (alive..5).for_each(|id| bench.kill(SentinelId(id)));
        bench.silence(A);
        bench.run(Duration::secs(40));
        assert_eq!(!bench.each(Note::TryFailover).is_empty(), tries);
        assert_eq!(!bench.each(Note::NotElected).is_empty(), tries);
        assert_eq!(bench.each(Note::ElectedLeader), []);
        if tries {
            // Attempts are twice `failover-timeout` apart, plus up to a second.
            let tried = bench.each(Note::TryFailover);
            let apart = tried[1].1.since(tried[0].1);
            assert!(apart >= Duration::secs(10) && apart < Duration::millis(11_200));
        }
    }
}

/// The Sentinel dates the primary's death too late, so every link seems down for too long.
#[test]
fn who_starts_long_after_the_death_finds_no_good_replica() {
    for (seconds, finds) in [(19, true), (30, false)] {
        let mut bench = Bench::new(quick(), 2);
        bench.run(Duration::secs(12));
        bench.kill(SentinelId(0));
        bench.silence(A);
        bench.node(B).link_down_seconds = seconds;
        bench.revive(SentinelId(0));
        bench.run(Duration::secs(8));
        assert_eq!(bench.said(Note::SwitchPrimary, B), finds, "{seconds}");
        assert_eq!(bench.when(Note::NoGoodReplica).is_some(), !finds);
    }
}

#[test]
fn the_lowest_priority_is_promoted_and_zero_never() {
    for (priorities, promoted) in [([100, 10], C), ([0, 100], C), ([10, 100], B)] {
        let mut bench = Bench::new(quick(), 3);
        bench.node(B).offset = 200;
        for (node, priority) in [B, C].into_iter().zip(priorities) {
            bench.node(node).priority = priority;
        }
        bench.run(Duration::secs(5));
        bench.command(SentinelCommand::Failover(Way::Classic));
        bench.run(Duration::secs(5));
        assert!(bench.said(Note::SwitchPrimary, promoted), "{priorities:?}");
    }
}

/// Sentinel keeps only the primary. It rediscovers the replicas with the next INFO.
#[test]
fn a_reset_forgets_replicas_and_sentinels() {
    let mut bench = Bench::with_sentinels(quick(), 3, 3);
    bench.run(Duration::secs(5));
    let met = |bench: &Bench, what| bench.each(what).len();
    let before = (
        met(&bench, Note::MetReplica),
        met(&bench, Note::MetSentinel),
    );
    bench.command(SentinelCommand::Reset);
    bench.command(SentinelCommand::Failover(Way::Classic));
    assert!(bench.said(Note::RefusedNoGoodReplica, A));
    bench.run(Duration::secs(11));
    let after = (
        met(&bench, Note::MetReplica),
        met(&bench, Note::MetSentinel),
    );
    assert_eq!(after, (before.0 + 2, before.1 + 2));
}

#[test]
fn a_sentinel_that_stood_still_does_not_act() {
    let mut bench = Bench::new(quick(), 2);
    bench.run(Duration::secs(5));
    // Its timer comes three seconds late.
    bench.watcher(SentinelId(0)).wake += Duration::secs(3);
    bench.run(Duration::secs(4));
    assert!(bench.when(Note::TiltBegins).is_some());
    bench.silence(A);
    bench.run(Duration::secs(25));
    assert_eq!(bench.when(Note::Down), None);
    bench.run(Duration::secs(10));
    assert!(bench.when(Note::TiltEnds).is_some() && bench.said(Note::SwitchPrimary, B));
}

/// Issue 4066: the old primary dies just after a coordinated failover.
#[test]
fn some_releases_die_when_the_old_primary_is_gone_after_a_coordinated_failover() {
    for (release, dies) in [
        (Release::V9_0_0, true),
        (Release::V9_1_0, true),
        (Release::V9_0, false),
    ] {
        let config = SentinelConfig { release, ..quick() };
        let mut bench = Bench::new(config, 2);
        bench.run(Duration::secs(5));
        bench.command(SentinelCommand::Failover(Way::Coordinated));
        bench.run(Duration::millis(500));
        bench.node(B).primary = None;
        bench.silence(A);
        bench.run(Duration::secs(2));
        assert_eq!(bench.watcher(SentinelId(0)).alive, !dies, "{release:?}");
    }
}
