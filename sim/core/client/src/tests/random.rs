//! Property tests against arbitrary servers: every command ends exactly once, and the same inputs
//! give the same effects.

use super::*;
use proptest::prelude::*;

fn workload(pick: u8, policy: &Policy) -> Workload {
    // The scripted servers have no cluster bus to carry messages.
    let channels = u32::from(policy.cluster.is_none());
    let all = CommandMix {
        get: 3,
        set: 3,
        incr: 1,
        del: 1,
        mget: 1,
        multi: 2,
        blpop: 1,
        lpush: 1,
        subscribe: channels,
        publish: channels,
        ping: 1,
        eval: 1,
        eval_set: 1,
        ssubscribe: 0,
        spublish: 0,
    };
    let mut workload = busy(4, all, 200);
    workload.blpop_timeout = Duration::millis(200);
    workload.connections = 2;
    match pick {
        0 => {}
        1 => {
            workload.mix = CommandMix {
                get: 1,
                set: 2,
                ..CommandMix::default()
            };
            workload.pipeline = 5;
        }
        _ => {
            workload.pace = WorkloadPace::Open {
                every: Duration::millis(1),
                max_open: 6,
            };
        }
    }
    workload
}

/// Servers that respond according to the next number of `dice`, and are healthy once it runs out.
fn whim(dice: &[u8], cluster: bool) -> impl FnMut(Addr, Command, Time) -> ServerResponse + '_ {
    let mut dice = dice.iter();
    let redirect = move |to| {
        if cluster {
            cluster::moved(5, to)
        } else {
            redirect(to)
        }
    };
    move |addr, command, _| {
        let roll = dice.next().copied().unwrap_or(255);
        match (roll, command) {
            (0..60, Command::Get(_) | Command::Set(..) | Command::Exec | Command::BlPop { .. }) => {
                redirect(other(addr))
            }
            (50..60, Command::Del(..)) if cluster => cluster::ask(7, other(addr)),
            (50..60, Command::MGet(..)) if cluster => error(ErrorKind::TryAgain),
            (50..60, Command::Incr(..)) if cluster => error(ErrorKind::ClusterDown),
            (60..65, _) => ServerResponse::Hangs,
            (65..70, _) => ServerResponse::Silence,
            (70..80, Command::Set(..) | Command::Exec) => error(ErrorKind::ReadOnly),
            (80..85, Command::BlPop { .. }) => error(ErrorKind::Unblocked),
            (85..90, _) => error(ErrorKind::Loading),
            (90..95, Command::Exec) => error(ErrorKind::ExecAbort),
            (95..100, Command::Role) => {
                ServerResponse::Reply(role(Role::Replica, Some(other(addr))))
            }
            (100..102, Command::Get(_)) => redirect(Addr(2)),
            (102..140, Command::Sentinel(_)) => ServerResponse::Reply(named(NEW, roll < 120)),
            _ => served(command),
        }
    }
}

/// A preset that does not wait forever for what these servers never answer.
fn impatient(preset: &ClientLibraryPreset) -> Policy {
    let mut policy = preset.policy();
    policy.command_timeout = policy.command_timeout.or(Some(Duration::secs(5)));
    policy.dial_timeout = policy.dial_timeout.min(Duration::secs(30));
    if let Some(sentinel) = &mut policy.sentinel {
        sentinel.waits_forever = false;
    }
    policy
}

fn live(preset: usize, pick: u8, dice: &[u8]) -> ClientRig {
    let policy = impatient(&PRESETS[preset % PRESETS.len()]);
    let workload = workload(pick, &policy);
    let mut serve = whim(dice, policy.cluster.is_some());
    let mut rig = ClientRig::new(policy, workload);
    rig.down = vec![Addr(2)];
    rig.run(ms(2_000), &mut serve);
    // Start a server at the dead address, so that every command can complete.
    rig.down.clear();
    rig.run(ms(4_000_000), &mut serve);
    rig.schedule(rig.now, None, Input::Drain);
    rig.run(Time(u64::MAX / 2), &mut serve);
    rig
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn every_command_ends_exactly_once(
        preset in 0..PRESETS.len(), pick in 0u8..3, dice in prop::collection::vec(any::<u8>(), 0..600)
    ) {
        let rig = live(preset, pick, &dice);
        let mut open = std::collections::BTreeSet::new();
        for (_, effect) in &rig.log {
            match effect {
                Effect::Note(ClientEvent::Issued { command, .. }) => {
                    prop_assert!(open.insert(*command));
                }
                Effect::Note(ClientEvent::Ended { command, hops, bounces, .. }) => {
                    prop_assert!(open.remove(command));
                    prop_assert!(bounces <= hops);
                }
                _ => {}
            }
        }
        prop_assert!(open.is_empty(), "{:?}", rig.client.oldest_open());
        prop_assert_eq!(rig.client.open_commands(), 0);
        prop_assert_eq!(rig.client.issued_commands - rig.client.renewal_commands, 200);
        prop_assert_eq!(rig.client.oldest_open(), None);
    }

    #[test]
    fn the_same_inputs_give_the_same_effects(
        preset in 0..PRESETS.len(), pick in 0u8..3, dice in prop::collection::vec(any::<u8>(), 0..200)
    ) {
        prop_assert_eq!(live(preset, pick, &dice).log, live(preset, pick, &dice).log);
    }
}

proptest! {
    // Each case runs every preset twice.
    #![proptest_config(ProptestConfig::with_cases(20))]

    #[test]
    fn the_fast_path_matches_the_general_path(
        dice in prop::collection::vec(prop_oneof![any::<u8>(), Just(255)], 0..100),
        think in prop::sample::select(vec![2, 300_000, 30_000_000]),
        subscribes in prop::bool::weighted(0.2),
    ) {
        for preset in PRESETS.iter() {
            let [with, without] = [false, true].map(|without_routine| {
                let mut policy = preset.policy();
                policy.command_timeout = Some(Duration::millis(40));
                let mut workload = workload(0, &policy);
                workload.pace = WorkloadPace::Closed { workers: 1, think: Duration(think) };
                workload.commands = Some(60);
                workload.mix.subscribe *= u32::from(subscribes);
                let mut serve = whim(&dice, policy.cluster.is_some());
                let mut rig = ClientRig { without_routine, ..ClientRig::new(policy, workload) };
                let looks: Vec<_> = (0..60).map(|look| {
                    rig.run(ms(look * look), &mut serve);
                    (rig.client.oldest_open(), rig.client.next_due())
                }).collect();
                (rig.log, looks)
            });
            prop_assert_eq!(with, without, "{}", preset.name);
        }
    }
}

/// The servers redirect every command, and leave one request unanswered. Some cluster clients then
/// close the connection on which they wait for the slot map.
#[test]
fn a_slot_map_query_on_a_closed_connection_times_out() {
    let mut dice = vec![0; 25];
    dice.extend([65, 85]);
    for (preset, named) in PRESETS.iter().enumerate() {
        let rig = live(preset, 1, &dice);
        assert_eq!(rig.client.open_commands(), 0, "{}", named.name);
    }
}

#[test]
fn a_reset_client_is_as_good_as_new() {
    let dice: Vec<u8> = (0..200).map(|n| (n * 37 % 251) as u8).collect();
    for (preset, named) in PRESETS.iter().enumerate() {
        let first = live(preset, 0, &dice);
        let policy = impatient(named);
        let workload = workload(0, &policy);
        let mut serve = whim(&dice, policy.cluster.is_some());
        let mut again = ClientRig::new(policy, workload);
        again.client = first.client;
        again.client.reset(Addr(0));
        again.down = vec![Addr(2)];
        again.run(ms(2_000), &mut serve);
        let expected: Vec<_> = first
            .log
            .iter()
            .filter(|(at, _)| *at <= ms(2_000))
            .collect();
        assert_eq!(again.log.iter().collect::<Vec<_>>(), expected);
    }
}

#[test]
fn every_preset_reaches_the_fast_path() {
    for preset in PRESETS.iter() {
        let mut rig = ClientRig::new(preset.policy(), Workload::default());
        let waits_in_routine = (1..200).any(|until| {
            rig.run(ms(until), |_, command, _| served(command));
            rig.client.pending_on_fast_path().is_some()
        });
        assert!(waits_in_routine, "{}", preset.name);
    }
}
