//! The order in which libraries query Sentinels, and their handling of the replies.

use super::*;

/// A write while both Sentinels lead a failover and name a node that has this role. Returns the
/// places of the Sentinels that were asked within `millis`.
fn write(preset: &str, is: Role, millis: u64) -> (Vec<u16>, ClientRig) {
    let mut rig = ClientRig::preset(preset, sets(), 1);
    let (first, _) = rig.spec.sentinels;
    let mut asked = Vec::new();
    rig.run(ms(millis), |addr, command, _| match command {
        Command::Sentinel(_) => {
            asked.push(addr.0 - first.0);
            ServerResponse::Reply(Reply::Sentinel(SentinelReply::Primary {
                node: NodeId(OLD.0),
                down: false,
                failing_over: true,
            }))
        }
        Command::Role => ServerResponse::Reply(role(is, None)),
        _ => served(command),
    });
    (asked, rig)
}

fn dials_of_old(rig: &ClientRig) -> usize {
    rig.dials().iter().filter(|(_, to)| *to == OLD).count()
}

#[test]
fn libraries_differ_in_what_they_do_when_a_replica_is_named() {
    for (preset, sentinels, dials) in [
        ("sentinel-aware", &[0, 0, 0][..], 1),
        ("iovalkey-sentinel", &[0, 1, 0], 3),
        ("redis-rs-sentinel", &[0, 1], 2),
    ] {
        let (asked, rig) = write(preset, Role::Replica, 250);
        assert_eq!(
            (&asked[..], dials_of_old(&rig)),
            (sentinels, dials),
            "{preset}"
        );
    }
}

#[test]
fn node_redis_waits_until_its_sentinel_has_ended_the_failover() {
    let (asked, rig) = write("node-redis-sentinel", Role::Primary, 2_500);
    assert_eq!((asked, dials_of_old(&rig)), (vec![0, 0, 0], 0));
    let (_, rig) = write("redis-py-sentinel", Role::Primary, 100);
    assert_eq!(rig.ended(), [(CommandOutcome::Served, 0, 0)]);
}

#[test]
fn node_redis_dials_a_lost_node_while_it_asks() {
    let mut rig = ClientRig::preset("node-redis-sentinel", sets(), 1);
    let mut lost = false;
    rig.run(ms(500), |_, command, _| match command {
        Command::Sentinel(_) => ServerResponse::Reply(named(OLD, lost)),
        Command::Set(..) => {
            lost = true;
            ServerResponse::Hangs
        }
        _ => served(command),
    });
    assert_eq!((dials_of_old(&rig), rig.count(CommandKind::Set)), (2, 1));
}

/// The client closes its connections to a node that answers `ROLE` as a replica. A command that
/// waited for one of them dials the same node, because the client knows no other primary yet.
#[test]
fn a_command_survives_when_the_known_primary_turns_out_to_be_a_replica() {
    let closes_replicas = |preset: &&ClientLibraryPreset| {
        let sentinel = preset.policy().sentinel;
        sentinel.is_some_and(|policy| policy.close_replica)
    };
    let presets: Vec<_> = PRESETS.iter().filter(closes_replicas).collect();
    assert!(!presets.is_empty());
    for preset in presets {
        // Each blocking pop opens a connection, so one of them is always being dialled.
        let mut workload = busy(1, CommandMix { blpop: 1, ..sets() }, 100);
        workload.pace = WorkloadPace::Open {
            every: Duration::micros(300),
            max_open: 100,
        };
        let mut rig = ClientRig::new(preset.policy(), workload);
        rig.run(ms(60_000), |addr, command, now| {
            let is_demoted = addr == OLD && now >= ms(10);
            match command {
                Command::Sentinel(_) if now >= ms(50) => ServerResponse::Reply(named(NEW, false)),
                Command::Role if is_demoted => {
                    ServerResponse::Reply(role(Role::Replica, Some(NEW)))
                }
                Command::Set(..) | Command::BlPop { .. } if is_demoted => ServerResponse::Hangs,
                _ => served(command),
            }
        });
        assert_eq!(rig.ended().len(), 100, "{}", preset.name);
    }
}

/// Runs writes while the Sentinels name `old` for a second and then `new`. Returns the node that
/// receives the last write.
fn last_target(preset: &str, prepare: impl FnOnce(&mut ClientRig)) -> (Addr, ClientRig) {
    let mut workload = busy(1, sets(), 1_000);
    workload.pace = WorkloadPace::Closed {
        workers: 1,
        think: Duration::millis(100),
    };
    let mut rig = ClientRig::new(policy_of(preset), workload);
    prepare(&mut rig);
    let mut last = OLD;
    let mut serve = |addr, command, now| {
        if matches!(command, Command::Set(..)) {
            last = addr;
        }
        match command {
            Command::Sentinel(_) if now >= ms(1_000) => ServerResponse::Reply(named(NEW, false)),
            _ => served(command),
        }
    };
    rig.run(ms(1_000), &mut serve);
    // A confirmed subscription counts as `+switch-master`, but reaches only an open connection.
    let subscriptions: Vec<_> = (rig.log.iter())
        .filter_map(|(_, effect)| match effect {
            Effect::Send(slot, request) if matches!(request.command, Command::Subscribe(_)) => {
                Some((*slot, request.tag))
            }
            _ => None,
        })
        .collect();
    for (slot, tag) in subscriptions {
        let conn = rig
            .conns
            .get(&slot.0)
            .filter(|(addr, _)| rig.spec.is_sentinel(*addr));
        if let Some(&(_, conn)) = conn {
            rig.schedule(
                ms(1_000),
                Some(conn),
                Input::Reply(slot, tag, Reply::Subscribed),
            );
        }
    }
    rig.run(ms(10_000), &mut serve);
    (last, rig)
}

#[test]
fn a_client_that_starts_at_a_sentinel_keeps_its_subscription() {
    let subscribes = |preset: &&ClientLibraryPreset| {
        let sentinel = preset.policy().sentinel;
        sentinel.is_some_and(|policy| policy.on_switch.is_some())
    };
    for preset in PRESETS.iter().filter(subscribes) {
        let (last, rig) = last_target(preset.name, |rig| {
            rig.client.reset(rig.spec.sentinel_addr(1))
        });
        assert_eq!(
            (last, rig.count(CommandKind::Subscribe)),
            (NEW, 1),
            "{}",
            preset.name
        );
    }
}

#[test]
fn stackexchange_redis_follows_a_switch_only_since_its_fix() {
    let last = |preset| last_target(preset, |_| {}).0;
    assert_eq!(last("stackexchange-redis-2-sentinel"), OLD);
    assert_eq!(last("stackexchange-redis-sentinel"), NEW);
    let unreachable = last_target("stackexchange-redis-2-sentinel", |rig| rig.down.push(OLD));
    assert_eq!(unreachable.0, NEW);
}

/// No Sentinel announces the switch, so only the probe can find the new primary.
#[test]
fn the_probe_of_an_open_breaker_dials_the_node_that_a_sentinel_names() {
    let mut rig = ClientRig::preset("go-redis-sentinel", sets(), 200);
    rig.down.push(OLD);
    let mut first_named = None;
    rig.run(ms(15_000), |_, command, now| match command {
        Command::Sentinel(_) if now >= ms(12_000) => {
            first_named.get_or_insert(now);
            ServerResponse::Reply(named(NEW, false))
        }
        _ => served(command),
    });
    let dialled = rig.dials().into_iter().find(|(_, to)| *to == NEW);
    assert_eq!(dialled.map(|it| it.0), first_named.map(|at| at + RTT));
    assert_eq!(rig.ended().last(), Some(&(CommandOutcome::Served, 0, 0)));
}
