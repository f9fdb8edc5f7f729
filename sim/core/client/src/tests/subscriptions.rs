//! Subscriptions in a cluster: where they are renewed, and what a library makes of a refusal.

use super::*;

/// Returns a client with one subscription to a shard channel.
fn subscriber(preset: &str) -> ClientRig {
    let mix = CommandMix {
        ssubscribe: 1,
        ..CommandMix::default()
    };
    ClientRig::preset(preset, mix, 1)
}

/// Returns the slot and the address of each connection that has carried a subscription.
fn subscribed_at(rig: &ClientRig) -> Vec<(ConnSlot, Addr)> {
    let mut open = BTreeMap::new();
    let mut targets = Vec::new();
    for (_, effect) in &rig.log {
        match effect {
            Effect::Dial(slot, addr) => {
                open.insert(slot.0, *addr);
            }
            Effect::Send(slot, request) if request.command.kind().subscribes() => {
                targets.push((*slot, open[&slot.0]));
            }
            _ => {}
        }
    }
    targets
}

fn confirm(_: Addr, command: Command, _: Time) -> ServerResponse {
    match command {
        Command::Subscribe(_) => ServerResponse::Reply(Reply::Subscribed),
        _ => served(command),
    }
}

#[test]
fn go_redis_before_9_20_renews_at_a_random_node() {
    for (preset, nodes) in [("go-redis-cluster", 1), ("go-redis-9.17-cluster", 2)] {
        let mut rig = subscriber(preset);
        for round in 1..=16 {
            rig.run(ms(round * 100), confirm);
            let (slot, _) = *subscribed_at(&rig).last().expect("a subscription");
            rig.schedule(rig.now, None, Input::Closed(slot, CloseReason::Fin));
        }
        let mut targets: Vec<_> = subscribed_at(&rig).iter().map(|it| it.1.0).collect();
        assert_eq!(targets.len(), 16);
        targets.sort_unstable();
        targets.dedup();
        assert_eq!(targets.len(), nodes, "{preset}");
    }
}

#[test]
fn an_unchecked_subscription_is_lost_to_a_redirect() {
    for (preset, sent, lost) in [("go-redis-cluster", 1, 1), ("warm-cluster", 2, 0)] {
        let mut rig = subscriber(preset);
        let mut is_first = true;
        rig.run(ms(1_000), |addr, command, now| {
            if command.kind().subscribes() && std::mem::take(&mut is_first) {
                cluster::moved(5, other(addr))
            } else {
                confirm(addr, command, now)
            }
        });
        let is_unnoticed = |(_, effect): &&(Time, Effect)| {
            matches!(
                effect,
                Effect::Note(ClientEvent::SubscriptionLost { again: true, .. })
            )
        };
        assert_eq!(rig.ended()[0].0, CommandOutcome::Served);
        assert_eq!(subscribed_at(&rig).len(), sent, "{preset}");
        assert_eq!(rig.log.iter().filter(is_unnoticed).count(), lost);
    }
}

#[test]
fn a_go_redis_subscriber_outlasts_any_outage() {
    let mix = CommandMix {
        subscribe: 1,
        ..CommandMix::default()
    };
    let mut rig = ClientRig::preset("go-redis", mix, 1);
    rig.down.push(OLD);
    rig.run(ms(30_000), confirm);
    rig.down.clear();
    rig.run(ms(30_200), confirm);
    assert_eq!(rig.ended(), [(CommandOutcome::Served, 0, 0)]);
}
