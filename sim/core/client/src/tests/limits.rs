//! The effect of each parameter for timeouts, resends and errors.

use super::*;

/// `no-capa` with changes; one worker that writes `count` times.
fn writer(change: impl FnOnce(&mut Policy), count: u64) -> ClientRig {
    let mut policy = policy_of("no-capa");
    change(&mut policy);
    ClientRig::new(policy, busy(1, sets(), count))
}

fn outcomes(rig: &ClientRig) -> Vec<CommandOutcome> {
    let ended = rig.ended();
    ended.into_iter().map(|(outcome, ..)| outcome).collect()
}

fn when_ended(rig: &ClientRig) -> Vec<Time> {
    let end = |(at, effect): &(Time, Effect)| {
        matches!(effect, Effect::Note(ClientEvent::Ended { .. })).then_some(*at)
    };
    rig.log.iter().filter_map(end).collect()
}

/// Answers the first `count` writes with `does`, and serves the others.
fn at_first(count: u32, does: ServerResponse) -> impl FnMut(Addr, Command, Time) -> ServerResponse {
    let mut left = count;
    move |_, command, _| match command {
        Command::Set(..) if left > 0 => {
            left -= 1;
            does
        }
        _ => served(command),
    }
}

/// A server that never answers a SET is waited for as long as the policy says.
#[test]
fn without_a_limit_a_reply_is_waited_for_forever() {
    let mut limited = writer(|policy| policy.timeout_resends = Some(0), 1);
    limited.run(ms(100_000), at_first(9, ServerResponse::Silence));
    assert_eq!(outcomes(&limited), [CommandOutcome::TimedOut]);
    let mut patient = writer(|policy| policy.command_timeout = None, 1);
    patient.run(ms(100_000), at_first(9, ServerResponse::Silence));
    assert_eq!(outcomes(&patient), []);
    // The end of the load closes pops that would wait forever, and nothing else.
    patient.schedule(patient.now, None, Input::Drain);
    patient.run(ms(200_000), at_first(9, ServerResponse::Silence));
    assert_eq!(outcomes(&patient), []);
    assert_eq!(patient.open(), 1);
}

#[test]
fn a_timeout_closes_the_connection_or_leaves_it_open() {
    let run = |on_timeout| {
        let change = |policy: &mut Policy| {
            policy.on_timeout = on_timeout;
            policy.timeout_resends = Some(0);
        };
        let mut rig = writer(change, 2);
        rig.run(ms(20_000), at_first(1, ServerResponse::Silence));
        let expected = [CommandOutcome::TimedOut, CommandOutcome::Served];
        assert_eq!(outcomes(&rig), expected);
        rig
    };
    assert_eq!(run(TimeoutAction::Close).dials().len(), 2);
    let mut kept = run(TimeoutAction::Keep);
    assert_eq!((kept.dials().len(), kept.closes().len()), (1, 0));
    // The late reply is ignored.
    let late = kept.log.iter().find_map(|(_, effect)| match effect {
        Effect::Send(slot, request) if request.command.kind() == CommandKind::Set => {
            Some((*slot, request.tag))
        }
        _ => None,
    });
    let (slot, tag) = late.expect("was sent");
    assert_eq!(kept.input(Input::Reply(slot, tag, Reply::Ok)), []);
}

#[test]
fn a_timeout_that_keeps_the_connection_spares_its_other_commands() {
    let run = |on_timeout| {
        let mut policy = policy_of("no-capa");
        policy.on_timeout = on_timeout;
        policy.timeout_resends = Some(0);
        let mut rig = ClientRig::new(policy, busy(2, sets(), 3));
        // The first write and the third get no answer: the third is a millisecond younger.
        let mut writes = 0;
        rig.run(ms(20_000), move |_, command, _| {
            writes += u32::from(matches!(command, Command::Set(..)));
            if writes == 2 {
                served(command)
            } else {
                ServerResponse::Silence
            }
        });
        outcomes(&rig)
    };
    let late = CommandOutcome::TimedOut;
    let served = CommandOutcome::Served;
    assert_eq!(run(TimeoutAction::Keep), [served, late, late]);
    let interrupted = CommandOutcome::Disconnected;
    assert_eq!(run(TimeoutAction::Close), [served, late, interrupted]);
}

#[test]
fn a_command_that_cannot_be_sent_gives_up_in_time() {
    let mut rig = writer(
        |policy| policy.unsent_timeout = Some(Duration::millis(1_234)),
        1,
    );
    rig.down = vec![OLD];
    rig.run(ms(5_000), at_first(0, ServerResponse::Silence));
    assert_eq!(outcomes(&rig), [CommandOutcome::TimedOut]);
    assert_eq!(when_ended(&rig), [ms(1_234)]);
    let mut patient = writer(|_| {}, 1);
    patient.down = vec![OLD];
    patient.run(ms(5_000), at_first(0, ServerResponse::Silence));
    assert_eq!(outcomes(&patient), []);
}

#[test]
fn resends_may_be_without_limit() {
    for (resends, outcome) in [
        (Some(3), CommandOutcome::Disconnected),
        (None, CommandOutcome::Served),
    ] {
        let mut rig = writer(|policy| policy.timeout_resends = resends, 1);
        rig.run(ms(1_000), at_first(50, ServerResponse::Hangs));
        assert_eq!(outcomes(&rig), [outcome]);
    }
}

#[test]
fn readonly_may_lead_to_a_new_connection() {
    let backoff = Backoff::constant(Duration::millis(7));
    let attempts = 2;
    for (action, dials) in [
        (ErrorAction::Retry { attempts, backoff }, 1),
        (ErrorAction::Reconnect { attempts, backoff }, 3),
    ] {
        let mut rig = writer(|policy| policy.on_readonly = action, 1);
        rig.run(ms(1_000), at_first(2, error(ErrorKind::ReadOnly)));
        assert_eq!(outcomes(&rig), [CommandOutcome::Served]);
        assert_eq!(rig.dials().len(), dials);
        assert_eq!(rig.open(), 1, "the old ones are closed");
        let mut late = writer(|policy| policy.on_readonly = action, 1);
        late.run(ms(1_000), at_first(3, error(ErrorKind::ReadOnly)));
        assert_eq!(
            outcomes(&late),
            [CommandOutcome::Error(ErrorKind::ReadOnly)]
        );
    }
}

/// Each error has its own parameter, which does not affect the others.
#[test]
fn each_transient_error_has_its_own_retry_policy() {
    let retry = ErrorAction::Retry {
        attempts: 1,
        backoff: Backoff::constant(Duration::millis(40)),
    };
    type Change = fn(&mut Policy, ErrorAction);
    let changes: [(ErrorKind, Change); 4] = [
        (ErrorKind::Loading, |p, retry| p.on_loading = Some(retry)),
        (ErrorKind::MasterDown, |p, retry| {
            p.on_masterdown = Some(retry);
        }),
        (ErrorKind::NoReplicas, |p, retry| p.on_noreplicas = retry),
        (ErrorKind::Unblocked, |p, retry| p.on_transient = retry),
    ];
    for (place, (own, change)) in changes.iter().enumerate() {
        for (kind, _) in changes {
            let mut rig = writer(|policy| change(policy, retry), 1);
            rig.run(ms(1_000), at_first(1, error(kind)));
            // LOADING and MASTERDOWN follow `on_transient` unless they are set.
            let meant = kind == *own || (place == 3 && kind != ErrorKind::NoReplicas);
            let expected = if meant {
                (CommandOutcome::Served, ms(3 + 40))
            } else {
                (CommandOutcome::Error(kind), ms(2))
            };
            let found = (outcomes(&rig)[0], when_ended(&rig)[0]);
            assert_eq!(found, expected, "{kind:?} with {own:?}");
        }
    }
}

#[test]
fn a_transaction_may_follow_fewer_redirects() {
    let hops = |mix| {
        let mut policy = policy_of("warm");
        policy.max_redirects = Some(9);
        policy.max_transaction_redirects = Some(2);
        let mut rig = ClientRig::new(policy, busy(1, mix, 1));
        rig.run(ms(1_000), |addr, command, _| match command.kind() {
            CommandKind::Set | CommandKind::Exec => redirect(other(addr)),
            _ => served(command),
        });
        let (outcome, hops, _) = rig.ended()[0];
        assert_eq!(outcome, CommandOutcome::Redirect);
        hops
    };
    // The last redirect is received, but not followed.
    assert_eq!(hops(sets()), 10);
    let multi = CommandMix {
        multi: 1,
        ..CommandMix::default()
    };
    assert_eq!(hops(multi), 3);
}

#[test]
fn waits_that_grow_exactly_differ_by_their_jitter() {
    let grown = Backoff {
        low: Duration::ZERO,
        high: Duration::millis(400),
        base: Duration::millis(50),
        factor: 2,
        jitter: Some(Duration::millis(10)),
        ..Backoff::NONE
    };
    let bounds = |k| grown.bounds(k);
    let between = |low, high| (Duration::millis(low), Duration::millis(high));
    assert_eq!(bounds(0), between(50, 60));
    assert_eq!(bounds(2), between(200, 210));
    assert_eq!(bounds(9), between(400, 410));
    let drawn = Backoff {
        jitter: None,
        ..grown
    };
    assert_eq!(drawn.bounds(2), between(0, 200));
    let spread = Backoff {
        spread: 20,
        ..grown
    };
    assert_eq!(spread.bounds(3), between(320, 490));
    assert_eq!(spread.bounds(4), between(400, 410));
    let tick = Some(Duration::millis(100));
    assert_eq!(Backoff { tick, ..grown }.bounds(2), between(200, 300));
}

#[test]
fn a_resend_can_wait() {
    let wait = Duration::millis(70);
    let mut rig = writer(|policy| policy.resend_delay = Backoff::constant(wait), 1);
    rig.run(ms(1_000), |_, _, _| ServerResponse::Hangs);
    assert_eq!(rig.dials()[1].0, rig.sends()[0].0 + RTT + wait);
    assert_eq!(outcomes(&rig), [CommandOutcome::Disconnected]);
}

#[test]
fn noreplicas_from_a_script_follows_on_noreplicas() {
    let retry = ErrorAction::Retry {
        attempts: 1,
        backoff: Backoff::constant(Duration::millis(40)),
    };
    for kind in [
        ErrorKind::ScriptNoReplicas,
        ErrorKind::ScriptNoReplicasUnnamed,
    ] {
        let mut rig = writer(|policy| policy.on_noreplicas = retry, 1);
        rig.run(ms(1_000), at_first(1, error(kind)));
        assert_eq!(outcomes(&rig)[0], CommandOutcome::Served, "{kind:?}");
    }
}
