//! The triggers and the timeout of slot map refreshes.

use super::cluster::{policy_with, served_all, slot_of, writer};
use super::*;

#[test]
fn each_refresh_trigger_is_independent() {
    let questions = |sign: Option<RefreshTrigger>, kind| {
        let retry = ErrorAction::Retry {
            attempts: 1,
            backoff: Backoff::constant(Duration::millis(5)),
        };
        let change = |policy: &mut Policy, cluster: &mut ClusterClientPolicy| {
            policy.on_readonly = retry;
            policy.on_loading = Some(retry);
            cluster.trouble = sign.into_iter().collect();
        };
        let mut rig = writer(policy_with(change), 1);
        let mut left = 1;
        rig.run(ms(1_000), move |_, command, _| {
            if slot_of(command).is_some() && left > 0 {
                left -= 1;
                return match kind {
                    Some(kind) => error(kind),
                    None => ServerResponse::Hangs,
                };
            }
            served(command)
        });
        served_all(&rig, 1);
        rig.count(CommandKind::ClusterSlots) - 1
    };
    let signs = [
        (RefreshTrigger::LostConnection, None),
        (RefreshTrigger::Clusterdown, Some(ErrorKind::ClusterDown)),
        (RefreshTrigger::Readonly, Some(ErrorKind::ReadOnly)),
        (RefreshTrigger::Tryagain, Some(ErrorKind::TryAgain)),
        (RefreshTrigger::Loading, Some(ErrorKind::Loading)),
    ];
    for (sign, _) in signs {
        for (other, kind) in signs {
            let expected = usize::from(sign == other);
            assert_eq!(questions(Some(sign), kind), expected, "{sign:?}, {kind:?}");
        }
    }
    for (_, kind) in signs {
        assert_eq!(questions(None, kind), 0);
    }
}

/// Other replies have no timeout, so a silent seed would otherwise block the client forever.
#[test]
fn a_refresh_has_its_own_timeout() {
    let asked = |ask_timeout| {
        let change = |policy: &mut Policy, cluster: &mut ClusterClientPolicy| {
            policy.command_timeout = None;
            cluster.ask_timeout = ask_timeout;
        };
        let mut rig = writer(policy_with(change), 1);
        let mut silent = true;
        rig.run(ms(9_000), move |_, command, _| {
            if command == Command::ClusterSlots && std::mem::take(&mut silent) {
                return ServerResponse::Silence;
            }
            served(command)
        });
        (rig.count(CommandKind::ClusterSlots), rig.ended().len())
    };
    assert_eq!(asked(None), (1, 0));
    assert_eq!(asked(Some(Duration::secs(1))), (2, 1));
}

#[test]
fn a_refresh_can_use_its_own_connection() {
    let made_and_open = |ask_over| {
        let policy = policy_with(|policy, cluster| {
            cluster.every = Some(Duration::millis(60));
            policy.ask_over = ask_over;
            policy.warm_up = true;
        });
        let mut rig = writer(policy, 10);
        rig.run(ms(100), |_, command, _| served(command));
        served_all(&rig, 10);
        (rig.dials().len(), rig.open())
    };
    assert_eq!(made_and_open(InternalQueryConnMode::Shared), (2, 2));
    assert_eq!(made_and_open(InternalQueryConnMode::Own), (4, 4));
    assert_eq!(made_and_open(InternalQueryConnMode::New), (4, 2));
    assert_eq!(made_and_open(InternalQueryConnMode::NewAtStart), (3, 2));
}

#[test]
fn node_redis_asks_when_a_node_has_been_unreachable_for_five_seconds() {
    let mut rig = writer(policy_of("node-redis-cluster"), 50);
    rig.down = vec![NEW];
    for (until, questions) in [(4_900, 1), (5_100, 2)] {
        rig.run(ms(until), |_, command, _| served(command));
        assert_eq!(rig.count(CommandKind::ClusterSlots), questions);
    }
}

/// `old` keeps naming `new`, which refuses connections.
#[test]
fn go_redis_refreshes_after_each_failed_round_until_its_breaker_opens() {
    for (preset, refreshes) in [("go-redis-cluster", 10), ("go-redis-9.22-cluster", 0)] {
        let mut rig = writer(policy_of(preset), 1_000);
        rig.down = vec![NEW];
        rig.run(ms(50_000), |_, command, _| served(command));
        let after_first = rig.count(CommandKind::ClusterSlots) - 1;
        assert_eq!(after_first, refreshes, "{preset}");
    }
}

#[test]
fn only_a_library_with_a_start_of_its_own_refreshes_right_after_it() {
    for (ask_at_start, refreshes) in [(1, 1), (0, 0)] {
        let policy = policy_with(|_, cluster| {
            cluster.ask_at_start = ask_at_start;
            cluster.on_trouble = RefreshPolicy::AtMostEvery(Duration::secs(5));
        });
        let mut rig = writer(policy, 50);
        rig.down = vec![NEW];
        rig.run(ms(4_000), |_, command, _| served(command));
        assert_eq!(rig.count(CommandKind::ClusterSlots) - 1, refreshes);
    }
}
