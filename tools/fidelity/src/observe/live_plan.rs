//! Adjusts a scenario so that its simulation matches a run on real servers, which starts after the
//! replicas have connected and whose timing has jitter.

use rebound_conform::warm_up::{postpone, warm_up_end};
use rebound_engine::{Distribution, Duration, RandomChooser, TieBreak, Time};
use rebound_net::TcpTimers;
use rebound_sim::scenario::{
    Action, HostSelector, LIVE_FALLBACK, NetworkPathPlan, Plan, SentinelAction, StepTiming, Trigger,
};
use rebound_sim::valkey::FailoverState;

/// Delays everything in `plan` until all replicas have connected. Returns the new plan and the end
/// of the warm-up.
pub fn after_warm_up(plan: &Plan) -> (Plan, Time) {
    let begins = warm_up_end(plan);
    let mut plan = postpone(plan, begins.since(Time::ZERO));
    use_loopback_tcp(&mut plan, true);
    plan.unnamed = LIVE_FALLBACK;
    if let Some(cluster) = &mut plan.cluster {
        cluster.loaded = true;
    }
    if let Some(sentinel) = &mut plan.sentinel {
        sentinel.config.config_write =
            Distribution::log_normal(SENTINEL_CONFIG_WRITE.0, SENTINEL_CONFIG_WRITE.1)
                .unwrap_or(Distribution::Constant(SENTINEL_CONFIG_WRITE.0));
    }
    (plan, begins)
}

/// Configures TCP as on loopback. A cluster bus packet is one segment there, so its ACK is delayed.
/// If `proxied`, the ACK comes from the proxy between the nodes.
pub(crate) fn use_loopback_tcp(plan: &mut Plan, proxied: bool) {
    plan.network.tcp.delayed_ack = TcpTimers::DELAYED_ACK;
    plan.network.tcp.proxied = proxied;
}

/// Longest time that replication links may have been idle when a live run starts. The driver waits
/// for an ACK (sent once a second), then for a random time, so that cron phases differ between
/// runs.
const MAX_IDLE: Duration = Duration::millis(1_500);

/// Median and 99th percentile of the time a Sentinel takes to rewrite its configuration file on a
/// shared machine.
const SENTINEL_CONFIG_WRITE: (Duration, Duration) = (Duration::millis(9), Duration::millis(150));

/// Timing jitter of a live step. Each proxy adds up to 1 ms to a message, and a run is discarded if
/// the driver lags by more than this.
pub(crate) const STEP_JITTER: Duration = Duration::millis(20);

/// Startup time of a real process beyond the model's. 9.1.2 spends about 30 ms just on calibrating
/// the processor's clock.
pub(crate) const START_JITTER: Duration = Duration::millis(50);

/// Extra startup time of a Sentinel, which first writes its configuration file.
const SENTINEL_START_JITTER: Duration = Duration::millis(150);

/// Time a cluster node may take to save `nodes.conf`, during which it sends no packet
/// (`clusterBeforeSleep`). Saving takes no time in the model.
const NODES_CONF_WRITE: Duration = Duration::millis(40);

/// Adds a random delay of up to `by` to each message between the selected hosts.
fn add_jitter(plan: &mut Plan, (from, to): (HostSelector, HostSelector), by: Duration) {
    let network = &mut plan.network;

    let mut slower = |profile: usize| {
        let mut slowed = network.profiles[profile].clone();
        let (low, high) = match slowed.latency {
            Distribution::Constant(latency) => (latency, latency),
            Distribution::Uniform { low, high } => (low, high),
            // Only the default distribution can run live, and it is shorter than this.
            Distribution::Table(_) => (Duration::micros(50), Duration::millis(1)),
        };
        slowed.latency = Distribution::Uniform {
            low,
            high: high + by,
        };
        network.profiles.push(slowed);
        network.profiles.len() - 1
    };

    let part_of = |end: HostSelector, whole: HostSelector| match whole {
        HostSelector::Bus => matches!(end, HostSelector::Bus | HostSelector::BusOf(_)),
        HostSelector::Sentinels => {
            matches!(end, HostSelector::Sentinels | HostSelector::Sentinel(_))
        }
        HostSelector::Nodes => matches!(end, HostSelector::Nodes | HostSelector::Node(_)),
        HostSelector::All
        | HostSelector::Node(_)
        | HostSelector::BusOf(_)
        | HostSelector::Clients
        | HostSelector::Group(_)
        | HostSelector::Zone(_)
        | HostSelector::OutsideZone(_)
        | HostSelector::Sentinel(_) => end == whole,
    };
    let is_selected = |path: &NetworkPathPlan| part_of(path.from, from) && part_of(path.to, to);
    for path in network.paths.iter_mut().filter(|path| is_selected(path)) {
        path.forward = slower(path.forward);
        path.backward = slower(path.backward);
    }

    // The general path goes first, so that paths between particular hosts override it.
    let first = network.paths.iter().position(is_selected);
    let usual = slower(0);
    let general_path = NetworkPathPlan {
        from,
        to,
        forward: usual,
        backward: usual,
    };
    let index = first.unwrap_or(network.paths.len());
    network.paths.insert(index, general_path);
}

/// Adds the timing jitter of a live run to `plan`, differently for each seed, because the order of
/// two events within the jitter proves nothing.
///
/// Timed steps and the end of the load move earlier or later, steps with a polled trigger move
/// later, and processes start more slowly. The whole plan is also delayed by the returned duration,
/// during which the links are idle.
pub(crate) fn with_jitter(plan: &Plan, seed: u64) -> (Plan, Duration) {
    let mut chooser = RandomChooser::default();
    let stream = chooser.stream("unpunctual");
    chooser.reset(seed);
    let mut below = |limit: Duration| Duration(chooser.below(stream, "shift", limit.0));
    let idle = below(MAX_IDLE);
    let mut jittered = postpone(plan, idle);

    // Events that are simultaneous in the model happen in either order on real servers.
    if seed % 2 == 1 {
        jittered.tie_break = TieBreak::Seeded;
    }

    // A shift moves a time by up to `STEP_JITTER` in either direction.
    let shift = |time: &mut Time, later: Duration| {
        *time = Time((*time + later).0.saturating_sub(STEP_JITTER.0));
    };
    let either_way = Duration(2 * STEP_JITTER.0);
    shift(&mut jittered.limits.load_until, below(either_way));
    jittered.limits.load_until = jittered.limits.load_until.max(jittered.limits.heal_at);
    for item in &mut jittered.timeline {
        match &mut item.occasion {
            StepTiming::At(time) => shift(time, below(either_way)),
            StepTiming::When { trigger, .. }
                if is_polled(*trigger) || item.after > Duration::ZERO =>
            {
                item.after += below(STEP_JITTER);
            }
            // The proxy holds the message until the step is done.
            StepTiming::When { .. } | StepTiming::Then(_) => {}
        }
    }

    for item in &mut jittered.timeline {
        if let Action::Sentinel(_, SentinelAction::Crash(Some(after))) = &mut item.action {
            *after += below(SENTINEL_START_JITTER);
        }
    }
    for node in &mut jittered.nodes {
        node.config.boot += below(START_JITTER);
    }

    if seed % 2 == 1 && jittered.cluster.is_some() {
        add_jitter(
            &mut jittered,
            (HostSelector::Bus, HostSelector::Bus),
            NODES_CONF_WRITE,
        );
    }
    if seed % 2 == 1 && jittered.sentinel.is_some() {
        // A Sentinel's two connections to a crashed node close at different times.
        let watching = (HostSelector::Sentinels, HostSelector::Nodes);
        add_jitter(&mut jittered, watching, STEP_JITTER);
    }
    (jittered, idle)
}

/// Returns whether a live run detects `trigger` by polling. Proxies see messages directly.
fn is_polled(trigger: Trigger) -> bool {
    match trigger {
        // The proxy takes the hand-over's connection as the sign, and holds it for the step.
        Trigger::FailoverState(_, FailoverState::InProgress) => false,
        Trigger::FailoverState(..)
        | Trigger::Promoted(_)
        | Trigger::Demoted(_)
        | Trigger::Real(_)
        | Trigger::Request(_)
        | Trigger::Says(..) => true,
        Trigger::Sends(..) | Trigger::Receives(..) => false,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::Arc;

    use rebound_sim::valkey::{Behaviour, NodeId};

    use super::*;
    use crate::ReferenceModelRuns;

    /// Over a slow path, connecting takes longer than the operator waits before `REPLICAOF NO ONE`.
    #[test]
    fn the_timeline_starts_after_replicas_have_connected() {
        let text = r#"{"name": "slow", "network": {"latency": "40ms"},
            "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"},
                {"name": "c", "replica_of": "b"}],
            "timeline": [{"at": "1ms", "do": {"command": {"node": "b", "run": ["REPLICAOF NO ONE"]}}}]}"#;
        let plan = rebound_sim::scenario::parse(text, "slow.json").expect("a scenario");
        let version = Behaviour::named("9.1").expect("a version");
        let envelope = ReferenceModelRuns::new(Arc::new(plan), version, 20);
        for seen in envelope.observed_runs() {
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
            let (plan, idle) = with_jitter(&plan, seed);
            let times = plan.timeline.iter().map(|item| match item.occasion {
                StepTiming::At(time) => Time(time.0 - idle.0),
                StepTiming::When { .. } | StepTiming::Then(_) => panic!("it has a time"),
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

    /// The scenario's own latencies, on the bus and elsewhere, are preserved.
    #[test]
    fn nodes_save_slowly_in_every_other_run() {
        let text = r#"{"name": "bus", "cluster": {}, "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}],
            "network": {"latency": "1ms", "paths": [{"from": "a@bus", "to": "bus", "latency": "50ms"}]}}"#;
        let plan = rebound_sim::scenario::parse(text, "bus.json").expect("a scenario");
        let latency = |seed, from, to| {
            let (plan, _) = with_jitter(&plan, seed);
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
    fn simultaneous_events_come_in_either_order() {
        let text = r#"{"name": "tie", "network": {"latency": "10ms"}, "phases": {"load_until": "8s"},
            "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}, {"name": "c", "replica_of": "a"}],
            "clients": [{"name": "app", "count": 1, "start": "a", "workload": {"pace": {"closed": {"workers": 1, "think": "1ms"}}}}],
            "timeline": [{"at": "500ms", "do": {"command": {"node": "a", "run": ["FAILOVER"]}}}]}"#;
        let plan = rebound_sim::scenario::parse(text, "tie.json").expect("a scenario");
        let version = Behaviour::named("9.1").expect("a version");
        let envelope = ReferenceModelRuns::new(Arc::new(plan), version, 40);
        let promoted = envelope.observed_runs().map(|seen| {
            let is_primary = |node: &usize| {
                let last = seen.states[*node].last();
                last.is_some_and(|(_, state)| state == "primary")
            };
            (0..3).find(is_primary)
        });
        let promoted: BTreeSet<_> = promoted.collect();
        assert_eq!(promoted, BTreeSet::from([Some(1), Some(2)]));
    }

    /// If the step came late, a model run without the scenario's findings would match any server.
    #[test]
    fn a_step_at_the_hand_over_is_never_late() {
        let text = r#"{"name": "held", "nodes": [{"name": "a"}], "timeline": [
            {"when": {"node": "a", "failover_state": "failover-in-progress"}, "do": {"crash": {"node": "a"}}}]}"#;
        let plan = rebound_sim::scenario::parse(text, "held.json").expect("a scenario");
        assert!((0..20).all(|seed| with_jitter(&plan, seed).0.timeline[0].after == Duration::ZERO));
    }

    /// A demotion is detected by polling, and by then the replica may have sent PING.
    #[test]
    fn a_step_that_waits_for_a_state_comes_after_it() {
        let text = r#"{"name": "late", "nodes": [{"name": "a"}], "timeline": [
            {"when": {"node": "a", "becomes": "replica"}, "do": {"crash": {"node": "a"}}},
            {"when": {"node": "a", "sends": "handshake-ping"}, "do": {"crash": {"node": "a"}}}]}"#;
        let plan = rebound_sim::scenario::parse(text, "late.json").expect("a scenario");
        let late = |item: usize| {
            let seeds = (0..20).map(|seed| with_jitter(&plan, seed).0.timeline[item].after);
            seeds.collect::<BTreeSet<Duration>>()
        };
        assert_eq!(late(0).len(), 20);
        assert!(late(0).iter().all(|after| *after < STEP_JITTER));
        assert_eq!(late(1), BTreeSet::from([Duration::ZERO]));
    }
}
