//! A scenario as real servers are given it, for the model: they are driven once they have found
//! together, and not to the microsecond.

use std::iter::successors;
use std::sync::Arc;

use rebound_engine::{Answer, Chooser, Distribution, Duration, TieBreak, Time};
use rebound_net::TcpTimers;
use rebound_sim::scenario::{
    AS_DRIVEN, Action, Occasion, PathPlan, Plan, Selector, SentinelAction, Trigger,
};
use rebound_sim::valkey::NodeId;

/// What each replica of a replica may need: one that is refused, since the other is not connected
/// itself, tries again a second later. No longer than needed: idle links may be about to time out.
const OF_EACH_IN_A_CHAIN: Duration = Duration::secs(1);
/// More messages than a handshake has, connecting included, each sent when the last has come.
const HANDSHAKE: u64 = 20;

/// When all replicas of the model are surely connected.
fn peace(plan: &Plan) -> Time {
    let above = |node: &NodeId| plan.nodes[usize::from(node.0)].replica_of;
    let nodes = (0..plan.nodes.len() as u16).map(NodeId);
    let longest = nodes.map(|node| successors(Some(node), above).count() as u64);
    let latencies = plan.network.profiles.iter().map(|p| match p.latency {
        Distribution::Constant(latency) => latency,
        // Only the usual one can be driven, and that is shorter.
        Distribution::Uniform { .. } | Distribution::Table(_) => Duration::millis(1),
    });
    let handshake = latencies.max().unwrap_or_default().0 * HANDSHAKE;
    let chained = longest.max().unwrap_or(0).saturating_sub(2);
    Time(OF_EACH_IN_A_CHAIN.0 * chained + handshake)
}

/// The plan, with all that happens in it later: when everybody is connected, which is at the time
/// that is returned.
pub fn at_peace(plan: &Plan) -> (Plan, Time) {
    let begins = peace(plan);
    let mut plan = later(plan, begins.since(Time::ZERO));
    on_one_machine(&mut plan, true);
    plan.unnamed = AS_DRIVEN;
    if let Some(cluster) = &mut plan.cluster {
        cluster.loaded = true;
    }
    if let Some(sentinel) = &mut plan.sentinel {
        sentinel.config.config_write =
            Distribution::log_normal(SAVED.0, SAVED.1).unwrap_or(Distribution::Constant(SAVED.0));
    }
    (plan, begins)
}

/// On one machine a packet of the cluster bus is one segment, so its acknowledgement is delayed; if
/// proxies are between the nodes, it comes from them.
pub(crate) fn on_one_machine(plan: &mut Plan, proxied: bool) {
    plan.network.tcp.delayed_ack = TcpTimers::DELAYED_ACK;
    plan.network.tcp.proxied = proxied;
}

/// The plan, with all that happens in it later by so much.
fn later(plan: &Plan, by: Duration) -> Plan {
    let mut later = plan.clone();
    let limits = &mut later.limits;
    for time in [
        &mut limits.heal_at,
        &mut limits.load_until,
        &mut limits.deadline,
    ] {
        *time += by;
    }
    for item in &mut later.timeline {
        match &mut item.occasion {
            Occasion::At(time)
            | Occasion::When {
                not_before: time, ..
            } => *time += by,
        }
    }
    for group in &mut later.groups {
        group.arrive = (group.arrive.0 + by, group.arrive.1 + by);
    }
    if let Some(choices) = &mut later.choices {
        let choices = Arc::make_mut(choices).choices.iter_mut();
        for (_, answer) in choices.filter(|(name, _)| name.what == "arrival") {
            if let Answer::Time(time) = answer {
                *time += by;
            }
        }
    }
    later
}

/// How long the links of real servers may have been silent when a run begins: it is waited for an
/// acknowledgement, which comes once a second, and then for the crons to stand otherwise in each run.
const SILENT: Duration = Duration::millis(1_500);

/// How long a Sentinel takes to save its configuration file on a machine that is shared: half of the
/// times, and 99 % of them.
const SAVED: (Duration, Duration) = (Duration::millis(9), Duration::millis(150));

/// By how much a step of the script may be too early or too late for what servers do meanwhile: each
/// message between real ones goes through a proxy, which takes up to a millisecond more than the
/// path, and who drives them is this late at most.
pub(crate) const UNPUNCTUAL: Duration = Duration::millis(20);

/// How much longer a process may take to start than in the model, which has no such work. 9.1.2 alone
/// spends some 30 ms on measuring how fast the processor's clock ticks.
pub(crate) const START: Duration = Duration::millis(50);

/// The same for a Sentinel, which writes its configuration file first.
const SENTINELS_START: Duration = Duration::millis(150);

/// How long a node of a cluster may take to save `nodes.conf`, before which no packet leaves it
/// (`clusterBeforeSleep`). In the model that takes no time.
const SAVING: Duration = Duration::millis(40);

/// Lets all that is said on the paths between these hosts take up to `by` longer, each time anew.
fn delay(plan: &mut Plan, (from, to): (Selector, Selector), by: Duration) {
    let network = &mut plan.network;
    let mut slower = |profile: usize| {
        let mut other = network.profiles[profile].clone();
        let (low, high) = match other.latency {
            Distribution::Constant(latency) => (latency, latency),
            Distribution::Uniform { low, high } => (low, high),
            // Only the usual one can be driven, and that is shorter than this.
            Distribution::Table(_) => (Duration::micros(50), Duration::millis(1)),
        };
        other.latency = Distribution::Uniform {
            low,
            high: high + by,
        };
        network.profiles.push(other);
        network.profiles.len() - 1
    };
    let part_of = |end: Selector, whole: Selector| match whole {
        Selector::Bus => matches!(end, Selector::Bus | Selector::BusOf(_)),
        Selector::Sentinels => matches!(end, Selector::Sentinels | Selector::Sentinel(_)),
        Selector::Nodes => matches!(end, Selector::Nodes | Selector::Node(_)),
        Selector::All
        | Selector::Node(_)
        | Selector::BusOf(_)
        | Selector::Clients
        | Selector::Group(_)
        | Selector::Sentinel(_) => end == whole,
    };
    let is_meant = |path: &PathPlan| part_of(path.from, from) && part_of(path.to, to);
    for path in network.paths.iter_mut().filter(|path| is_meant(path)) {
        (path.forward, path.backward) = (slower(path.forward), slower(path.backward));
    }
    // What is said of some of them in particular overrules this.
    let first = network.paths.iter().position(is_meant);
    let usual = slower(0);
    let all = PathPlan {
        from,
        to,
        forward: usual,
        backward: usual,
    };
    let place = first.unwrap_or(network.paths.len());
    network.paths.insert(place, all);
}

/// The plan, with each step that has a time somewhat earlier or later, the end too, with those that
/// wait for a state somewhat later, since that is polled, and with processes that take longer to
/// start, in another way for each seed: which of two things comes first within that time proves
/// nothing. All of it is later by what is returned, so that links have been silent for as long.
pub(crate) fn unpunctual(plan: &Plan, seed: u64) -> (Plan, Duration) {
    let mut chance = Chooser::default();
    let stream = chance.stream("unpunctual");
    chance.reset(seed);
    let mut below = |limit: Duration| Duration(chance.below(stream, "shift", limit.0));
    let silent = below(SILENT);
    let mut other = later(plan, silent);
    // What happens at one instant of the model happens in either order on real servers.
    if seed % 2 == 1 {
        other.tie_break = TieBreak::Seeded;
    }
    let shift = |time: &mut Time, later: Duration| {
        *time = Time((*time + later).0.saturating_sub(UNPUNCTUAL.0));
    };
    let either_way = Duration(2 * UNPUNCTUAL.0);
    shift(&mut other.limits.load_until, below(either_way));
    other.limits.load_until = other.limits.load_until.max(other.limits.heal_at);
    for item in &mut other.timeline {
        match &mut item.occasion {
            Occasion::At(time) => shift(time, below(either_way)),
            Occasion::When { trigger, .. }
                if is_polled(*trigger) || item.after > Duration::ZERO =>
            {
                item.after += below(UNPUNCTUAL);
            }
            // The message itself waits for the step.
            Occasion::When { .. } => {}
        }
    }
    for item in &mut other.timeline {
        if let Action::Sentinel(_, SentinelAction::Crash(Some(after))) = &mut item.action {
            *after += below(SENTINELS_START);
        }
    }
    for node in &mut other.nodes {
        node.config.boot += below(START);
    }
    if seed % 2 == 1 && other.cluster.is_some() {
        delay(&mut other, (Selector::Bus, Selector::Bus), SAVING);
    }
    if seed % 2 == 1 && other.sentinel.is_some() {
        // A Sentinel's two connections to a node that dies end at different times.
        let watching = (Selector::Sentinels, Selector::Nodes);
        delay(&mut other, watching, UNPUNCTUAL);
    }
    (other, silent)
}

/// Whether real servers are asked again and again for it; messages are seen by the proxies.
fn is_polled(trigger: Trigger) -> bool {
    match trigger {
        Trigger::FailoverState(..)
        | Trigger::Promoted(_)
        | Trigger::Demoted(_)
        | Trigger::Real(_)
        | Trigger::Says(..) => true,
        Trigger::Sends(..) | Trigger::Receives(..) => false,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::Arc;

    use rebound_sim::valkey::Behaviour;

    use super::*;
    use crate::Envelope;

    /// A connection over a slow path takes longer than it takes the operator to end it.
    #[test]
    fn whatever_happens_happens_to_nodes_that_are_connected() {
        let text = r#"{"name": "slow", "network": {"latency": "40ms"},
            "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"},
                {"name": "c", "replica_of": "b"}],
            "timeline": [{"at": "1ms", "do": {"command": {"node": "b", "run": ["REPLICAOF NO ONE"]}}}]}"#;
        let plan = rebound_sim::scenario::parse(text, "slow.json").expect("a scenario");
        let behaviour = Behaviour::named("9.1").expect("a version");
        let envelope = Envelope::new(Arc::new(plan), behaviour, 20);
        for seen in envelope.all_seen() {
            let states = |node: usize| seen.states[node].iter().map(|(_, state)| state.as_str());
            assert_eq!(
                states(1).collect::<Vec<_>>(),
                ["replica, link up", "primary"]
            );
            assert_eq!(states(2).next(), Some("replica, link up"));
        }
    }

    #[test]
    fn two_steps_that_are_close_come_in_either_order() {
        let text = r#"{"name": "close", "nodes": [{"name": "a"}], "timeline": [
            {"at": "500ms", "do": {"crash": {"node": "a"}}},
            {"at": "510ms", "do": {"command": {"node": "a", "run": ["PING"]}}}]}"#;
        let plan = rebound_sim::scenario::parse(text, "close.json").expect("a scenario");
        let times = |seed| {
            let (plan, silent) = unpunctual(&plan, seed);
            let times = plan.timeline.iter().map(|item| match item.occasion {
                Occasion::At(time) => Time(time.0 - silent.0),
                Occasion::When { .. } => panic!("it has a time"),
            });
            times.collect::<Vec<Time>>()
        };
        let orders: BTreeSet<bool> = (0..20)
            .map(|seed| times(seed)[0] < times(seed)[1])
            .collect();
        assert_eq!(orders.len(), 2);
        let last = Time(Duration::millis(530).0);
        assert!((0..100).all(|seed| times(seed)[1] < last));
    }

    /// What the scenario says of the bus stays, and so does what it says of everybody else.
    #[test]
    fn nodes_save_slowly_in_every_other_run() {
        let text = r#"{"name": "bus", "cluster": {}, "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}],
            "network": {"latency": "1ms", "paths": [{"from": "a@bus", "to": "bus", "latency": "50ms"}]}}"#;
        let plan = rebound_sim::scenario::parse(text, "bus.json").expect("a scenario");
        let latency = |seed, from, to| {
            let (plan, _) = unpunctual(&plan, seed);
            let mut paths = plan.network.paths.iter().rev();
            let path = paths.find(|p| plan.selects(p.from, from) && plan.selects(p.to, to));
            plan.network.profiles[path.map_or(0, |path| path.forward)]
                .latency
                .clone()
        };
        let [a, b] = [0, 1].map(NodeId);
        let (bus_a, bus_b) = (plan.bus_host(a), plan.bus_host(b));
        let slow = |ms| Distribution::Uniform {
            low: Duration::millis(ms),
            high: Duration::millis(ms + 40),
        };
        assert_eq!(latency(1, bus_a, bus_b), slow(50));
        assert_eq!(latency(1, bus_b, bus_a), slow(1));
        let usual = Distribution::Constant(Duration::millis(1));
        assert_eq!(latency(1, plan.node_host(a), plan.node_host(b)), usual);
        assert_eq!(latency(2, bus_b, bus_a), usual);
    }

    /// Two replicas acknowledge at the same instant, and a bare FAILOVER takes the first.
    #[test]
    fn what_happens_at_once_comes_in_either_order() {
        let text = r#"{"name": "tie", "network": {"latency": "10ms"},
            "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}, {"name": "c", "replica_of": "a"}],
            "clients": [{"name": "app", "count": 1, "start": "a", "workload": {"pace": {"closed": {"workers": 1, "think": "1ms"}}}}],
            "timeline": [{"at": "500ms", "do": {"command": {"node": "a", "run": ["FAILOVER"]}}}]}"#;
        let plan = rebound_sim::scenario::parse(text, "tie.json").expect("a scenario");
        let behaviour = Behaviour::named("9.1").expect("a version");
        let envelope = Envelope::new(Arc::new(plan), behaviour, 40);
        let promoted = envelope.all_seen().map(|seen| {
            let is_primary = |node: &usize| {
                let last = seen.states[*node].last();
                last.is_some_and(|(_, state)| state == "primary")
            };
            (0..3).find(is_primary)
        });
        let promoted: BTreeSet<_> = promoted.collect();
        assert_eq!(promoted, BTreeSet::from([Some(1), Some(2)]));
    }

    /// Who waits for a demotion learns of it from a poll: by then the replica may have said PING.
    #[test]
    fn a_step_that_waits_for_a_state_comes_after_it() {
        let text = r#"{"name": "late", "nodes": [{"name": "a"}], "timeline": [
            {"when": {"node": "a", "becomes": "replica"}, "do": {"crash": {"node": "a"}}},
            {"when": {"node": "a", "sends": "handshake-ping"}, "do": {"crash": {"node": "a"}}}]}"#;
        let plan = rebound_sim::scenario::parse(text, "late.json").expect("a scenario");
        let late = |item: usize| {
            let seeds = (0..20).map(|seed| unpunctual(&plan, seed).0.timeline[item].after);
            seeds.collect::<BTreeSet<Duration>>()
        };
        assert_eq!(late(0).len(), 20);
        assert!(late(0).iter().all(|after| *after < UNPUNCTUAL));
        assert_eq!(late(1), BTreeSet::from([Duration::ZERO]));
    }
}
