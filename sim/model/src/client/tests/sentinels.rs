//! Which Sentinels a library asks, and what it makes of their answers.

use super::*;

/// A write while both Sentinels lead a failover and name a node that has this role. Returns the
/// places of the Sentinels that were asked within `millis`.
fn write(preset: &str, is: Role, millis: u64) -> (Vec<u16>, Rig) {
    let mut rig = Rig::preset(preset, sets(), 1);
    let (first, _) = rig.spec.sentinels;
    let mut asked = Vec::new();
    rig.run(ms(millis), |addr, command, _| match command {
        Command::Sentinel(_) => {
            asked.push(addr.0 - first.0);
            Does::Reply(Reply::Sentinel(Answer::Primary {
                node: NodeId(OLD.0),
                down: false,
                failing_over: true,
            }))
        }
        Command::Role => Does::Reply(role(is, None)),
        _ => served(command),
    });
    (asked, rig)
}

fn dials_of_old(rig: &Rig) -> usize {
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
    let mut rig = Rig::preset("node-redis-sentinel", sets(), 1);
    let mut lost = false;
    rig.run(ms(500), |_, command, _| match command {
        Command::Sentinel(_) => Does::Reply(named(OLD, lost)),
        Command::Set(..) => {
            lost = true;
            Does::Hangs
        }
        _ => served(command),
    });
    assert_eq!((dials_of_old(&rig), rig.count(CommandKind::Set)), (2, 1));
}
