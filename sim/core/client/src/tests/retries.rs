//! Retries after connection failures: which commands, how often, when and where.

use super::*;

fn gets() -> CommandMix {
    CommandMix {
        get: 1,
        ..CommandMix::default()
    }
}

fn outcomes(rig: &ClientRig) -> Vec<CommandOutcome> {
    rig.ended().iter().map(|(outcome, ..)| *outcome).collect()
}

/// Runs one command of a preset against `old`, which refuses connections for `millis`.
fn through_outage(preset: &str, mix: CommandMix, millis: u64) -> ClientRig {
    let mut rig = ClientRig::preset(preset, mix, 1);
    rig.down.push(OLD);
    rig.run(ms(millis), |_, command, _| served(command));
    rig.down.clear();
    rig.run(ms(millis + 10_000), |_, command, _| served(command));
    rig
}

#[test]
fn valkey_go_retries_reads_without_limit_and_writes_never() {
    let outcome = |mix| outcomes(&through_outage("valkey-go-redirect", mix, 60_000));
    assert_eq!(outcome(gets()), [CommandOutcome::Served]);
    assert_eq!(outcome(sets()), [CommandOutcome::Unreachable]);
    let loading = CommandOutcome::Error(ErrorKind::Loading);
    for (trouble, of_write) in [
        (ServerResponse::Hangs, CommandOutcome::Disconnected),
        (error(ErrorKind::Loading), loading),
    ] {
        for (mix, expected) in [(gets(), CommandOutcome::Served), (sets(), of_write)] {
            let mut rig = ClientRig::preset("valkey-go-redirect", mix, 1);
            rig.run(ms(40_000), |_, command, now| {
                if command != Command::ClientCapa && now < ms(30_000) {
                    trouble
                } else {
                    served(command)
                }
            });
            assert_eq!(outcomes(&rig), [expected], "{trouble:?}");
        }
    }
}

#[test]
fn go_redis_dials_for_one_round_and_9_22_for_four() {
    for (preset, short, long) in [("go-redis", 300, 500), ("go-redis-9.22", 1_000, 2_000)] {
        let outcome = |millis| outcomes(&through_outage(preset, sets(), millis));
        assert_eq!(outcome(short), [CommandOutcome::Served], "{preset}");
        assert_eq!(outcome(long), [CommandOutcome::Unreachable], "{preset}");
    }
}

#[test]
fn go_redis_closes_every_connection_that_answers_readonly() {
    let mut rig = ClientRig::preset("go-redis", sets(), 1);
    rig.run(ms(5_000), |_, _, _| error(ErrorKind::ReadOnly));
    assert_eq!((rig.dials().len(), rig.open()), (4, 0));
}

#[test]
fn a_budget_is_shared_by_redirects_and_errors() {
    let mut rig = ClientRig::preset("valkey-java-redirect", sets(), 1);
    let mut sends = 0;
    rig.run(ms(20_000), |addr, command, _| {
        if command == Command::ClientCapa {
            return served(command);
        }
        sends += 1;
        if sends % 2 == 0 {
            ServerResponse::Hangs
        } else {
            redirect(other(addr))
        }
    });
    assert_eq!((sends, outcomes(&rig)), (5, vec![CommandOutcome::Redirect]));
}

#[test]
fn a_backoff_per_node_outlives_the_commands_that_time_out() {
    let mut rig = ClientRig::preset("valkey-glide", sets(), 40);
    rig.down.push(OLD);
    rig.run(ms(20_000), |_, command, _| served(command));
    assert_eq!(outcomes(&rig), [CommandOutcome::TimedOut; 40]);
    // After waits of 0.2, 0.4, 0.8, 1.6, 3.2 and 3.2 s, within the 10 s of the commands.
    assert_eq!(rig.dials().len(), 7);
}

#[test]
fn an_unnoticed_close_interrupts_the_next_command() {
    for (preset, second) in [
        ("jedis", CommandOutcome::Disconnected),
        ("redis-py", CommandOutcome::Served),
    ] {
        let mut workload = busy(1, sets(), 3);
        workload.pace = WorkloadPace::Closed {
            workers: 1,
            think: Duration::secs(100),
        };
        let mut rig = ClientRig::new(policy_of(preset), workload);
        rig.run(ms(10), |_, command, _| served(command));
        rig.schedule(ms(10), None, Input::Closed(ConnSlot(0), CloseReason::Fin));
        rig.run(ms(10_000_000), |_, command, _| served(command));
        assert_eq!(
            outcomes(&rig),
            [CommandOutcome::Served, second, CommandOutcome::Served]
        );
    }
}

#[test]
fn a_cap_cuts_the_draw_and_not_its_range() {
    let backoff = policy_of("redis-py").dial_backoff;
    assert_eq!(backoff.bounds(9), (Duration::ZERO, Duration::secs(1)));
    let dials = through_outage("redis-py", sets(), 10_000).dials();
    let waits: Vec<_> = dials
        .windows(2)
        .map(|pair| pair[1].0.since(pair[0].0 + RTT))
        .collect();
    assert_eq!(waits.iter().max(), Some(&Duration::secs(1)));
}

/// `new` has died and `old` has taken over its slots, which the client's slot map does not show.
#[test]
fn cluster_clients_differ_in_where_they_retry() {
    for (preset, recovers) in [
        ("go-redis-9.22-cluster", false),
        ("redis-rs-cluster", false),
        ("lettuce-cluster", false),
        ("jedis-cluster", true),
        ("glide-cluster", true),
        ("ioredis-cluster", true),
    ] {
        let mut rig = ClientRig::preset(preset, sets(), 10);
        let after = rig.topologies.intern(halves(OLD, OLD));
        rig.down.push(NEW);
        let mut maps = 0;
        rig.run(ms(50_000), |_, command, _| {
            maps += u32::from(command == Command::ClusterSlots);
            if command == Command::ClusterSlots && maps > 1 {
                ServerResponse::Reply(Reply::Topology(after))
            } else {
                served(command)
            }
        });
        assert_eq!(
            outcomes(&rig) == [CommandOutcome::Served; 10],
            recovers,
            "{preset}"
        );
    }
}

/// After 20 failed rounds, which are 20 commands, only a probe dials, once a second.
#[test]
fn an_open_breaker_fails_commands_until_its_probe_connects() {
    let mut rig = ClientRig::preset("go-redis", sets(), 200);
    rig.down.push(OLD);
    rig.run(ms(15_000), |_, command, _| served(command));
    let late = |(at, _): &&(Time, Addr)| *at >= ms(10_000);
    assert_eq!(rig.dials().iter().filter(late).count(), 5);
    let failed = outcomes(&rig).len();
    assert!((65..100).contains(&failed), "{failed}");
    rig.down.clear();
    rig.run(ms(16_200), |_, command, _| served(command));
    assert_eq!(outcomes(&rig).last(), Some(&CommandOutcome::Served));
    // The probe's connection is not used for commands.
    assert_eq!((rig.closes().len(), rig.open()), (1, 1));
}

#[test]
fn jedis_refreshes_after_every_second_failed_dial() {
    let mut rig = ClientRig::preset("jedis-cluster", sets(), 20);
    rig.down.push(NEW);
    rig.run(ms(500_000), |_, command, _| served(command));
    let is_failure = |outcome: &&CommandOutcome| **outcome == CommandOutcome::Unreachable;
    let failed = outcomes(&rig).iter().filter(is_failure).count();
    let refused = rig.dials().iter().filter(|(_, to)| *to == NEW).count();
    assert!(failed > 0);
    assert_eq!(refused, 5 * failed);
    assert_eq!(rig.count(CommandKind::ClusterSlots), 1 + 2 * failed);
}

#[test]
fn a_retry_waits_until_the_slot_map_is_processed() {
    let mut rig = ClientRig::preset("valkey-py-cluster", sets(), 20);
    rig.down.push(NEW);
    rig.run(ms(10_000), |_, command, _| served(command));
    let dials: Vec<_> = rig.dials().into_iter().filter(|it| it.1 == NEW).collect();
    assert_eq!(dials[2].0, dials[1].0 + RTT + RTT + Duration::millis(7));
}

#[test]
fn redis_py_resends_unless_it_comes_from_a_url() {
    for (preset, sends) in [
        ("redis-py", 11),
        ("redis-py-7", 4),
        ("redis-py-from-url", 1),
    ] {
        let mut rig = ClientRig::preset(preset, sets(), 1);
        rig.run(ms(60_000), |_, _, _| ServerResponse::Hangs);
        assert_eq!(rig.count(CommandKind::Set), sends, "{preset}");
    }
}

#[test]
fn a_reply_restarts_the_silence_of_a_connection() {
    for (answered, closes) in [(None, 1), (Some(4), 0)] {
        let mut rig = ClientRig::preset("stackexchange-redis", sets(), 7);
        let mut count = 0;
        rig.run(ms(60_000), |_, command, _| {
            count += 1;
            if answered == Some(count) {
                served(command)
            } else {
                ServerResponse::Silence
            }
        });
        assert_eq!(rig.closes().len(), closes);
    }
}
