//! The drills that replace pods: one at a time, or all at once.

use rebound_engine::{CompactSort, Duration};
use rebound_sim::scenario::{NodePlan, Plan};
use serde_json::{Value, json};

use super::steps::{
    DrillParameters, DrillTimeline, OVERRUN, START, detection_seconds, recovery_seconds,
    resync_seconds, running_sentinels, seconds, startup_seconds,
};
use crate::notes::ImportNotes;
use crate::options::RolloutPace;
use crate::process::{ContainerFacts, ProbedState};
use crate::variation::Variation;

impl DrillParameters {
    fn pod_of(&self, process: &str) -> Option<&ContainerFacts> {
        self.containers
            .iter()
            .find(|(name, facts)| name == process && facts.is_pod)
            .map(|(_, facts)| facts)
    }

    fn stops_last(&self, process: &str) -> bool {
        self.pod_of(process).is_some_and(|facts| facts.stops_last)
    }
}

fn wait_for(name: &str, state: &str) -> Value {
    json!({"then": true, "wait_for": {"node": name, "is": state}})
}

/// Stops all servers and Sentinels at once, and starts them when the last one has exited.
pub fn all_pods_restart(plan: &Plan, parameters: &DrillParameters) -> DrillTimeline {
    let sentinels =
        (0..running_sentinels(plan, parameters)).map(|index| format!("sentinel/{index}"));
    let names: Vec<String> = plan
        .nodes
        .iter()
        .map(|it| it.name.clone())
        .chain(sentinels)
        .collect();
    let graces = &parameters.grace_periods;
    let mut steps = Vec::new();
    let (last, first): (Vec<_>, Vec<_>) = names
        .iter()
        .zip(graces.iter().cycle())
        .partition(|(name, _)| parameters.stops_last(name));
    steps.extend(
        first.iter().map(
            |(name, grace)| json!({"at": format!("{START}s"), "do": terminate(name, **grace)}),
        ),
    );
    steps.extend(first.iter().map(|(name, _)| wait_for(name, "stopped")));
    steps.extend(
        last.iter()
            .map(|(name, grace)| json!({"then": true, "do": terminate(name, **grace)})),
    );
    steps.extend(last.iter().map(|(name, _)| wait_for(name, "stopped")));
    steps.extend(
        names
            .iter()
            .map(|name| json!({"then": true, "do": {"restart": {"node": name}}})),
    );
    let primary = &plan.nodes[0];
    let shutdown = seconds(primary.config.shutdown_timeout + primary.config.snapshot_save);
    DrillTimeline {
        description: "All processes get SIGTERM at once, and restart together.".to_owned(),
        steps,
        ends_at: START + shutdown + startup_seconds(primary) + 2,
        recovery: detection_seconds(plan) + recovery_seconds(plan, primary),
        moves_service: false,
        is_self_repaired: false,
    }
}

fn terminate(name: &str, grace: u64) -> Value {
    // A scenario's durations are positive, and at most an hour.
    let grace = if grace == 0 {
        "1ms".to_owned()
    } else {
        format!("{}s", grace.min(3_600))
    };
    json!({"terminate": {"node": name, "grace": grace}})
}

/// Replaces each server like a StatefulSet: from the last replica to the first, then the primaries.
pub fn rolling_restart(plan: &Plan, parameters: &DrillParameters) -> DrillTimeline {
    let upgrade_to = parameters.upgrade_to.as_deref();
    let mut order: Vec<_> = plan
        .nodes
        .iter()
        .zip(&parameters.grace_periods)
        .rev()
        .collect();
    order.compact_sort_by_key(|(node, _)| node.replica_of.is_none());
    let (mut steps, mut ends_at) = (Vec::new(), START);
    for (node, grace) in order {
        let name = &node.name;
        let sidecars = parameters
            .sidecar_sentinels
            .iter()
            .filter(|(node, _)| node == name)
            .map(|(_, sentinel)| sentinel);
        let stop_sidecars = sidecars.clone().flat_map(|sentinel| {
            parameters
                .stops_last(sentinel)
                .then(|| wait_for(name, "stopped"))
                .into_iter()
                .chain([json!({"then": true, "do": terminate(sentinel, *grace)})])
        });
        let terminate = terminate(name, *grace);
        steps.push(if steps.is_empty() {
            json!({"at": format!("{START}s"), "do": terminate})
        } else {
            json!({"then": true, "do": terminate})
        });
        steps.extend(stop_sidecars);
        steps.extend(
            sidecars
                .clone()
                .map(|sentinel| wait_for(sentinel, "stopped")),
        );
        let mut restart = json!({"node": name});
        if let Some(version) = upgrade_to {
            restart["behaviour"] = version.into();
        }
        let stopped = json!({"node": name, "is": "stopped"});
        steps.push(json!({"then": true, "wait_for": stopped, "do": {"restart": restart}}));
        steps.extend(
            sidecars.map(|sentinel| json!({"then": true, "do": {"restart": {"node": sentinel}}})),
        );
        let (waits, delays) = wait_until_ready(plan, node, parameters);
        steps.extend(waits);
        ends_at += delays + startup_seconds(node) + resync_seconds(node) + 2;
    }
    let primary = &plan.nodes[0];
    let what = upgrade_to.map_or("restarted".to_owned(), |it| format!("upgraded to {it}"));
    DrillTimeline {
        description: format!(
            "The servers are {what} one at a time, replicas first. Each gets SIGTERM, and the next \
             waits until it is back."
        ),
        steps,
        // A primary may wait for its replicas before it exits, or hand over first.
        ends_at: ends_at + seconds(primary.config.shutdown_timeout) + OVERRUN,
        recovery: recovery_seconds(plan, primary),
        moves_service: false,
        is_self_repaired: false,
    }
}

/// Returns the steps from the restart of `node` until the rollout proceeds, and the seconds of their delays.
fn wait_until_ready(
    plan: &Plan,
    node: &NodePlan,
    parameters: &DrillParameters,
) -> (Vec<Value>, u64) {
    let pod = parameters.pod_of(&node.name);
    let readiness = pod.map(|facts| facts.readiness.clone()).unwrap_or_default();
    let state = match (parameters.pace, pod) {
        (Some(RolloutPace::Immediate), _) => ProbedState::Loaded,
        (Some(RolloutPace::InSync), _) | (_, None) => ProbedState::InSync,
        (Some(RolloutPace::LateProbes) | None, Some(_)) => readiness.state,
    };
    let lateness = if parameters.pace == Some(RolloutPace::LateProbes) {
        readiness.period
    } else {
        0
    };
    let hold: u64 = [lateness, readiness.confirmation, readiness.min_ready]
        .map(u64::from)
        .iter()
        .sum();
    let sleep = |time: Duration| json!({"then": true, "after": time});
    // Such a server listens for a while before it answers `PONG`.
    let listens_early = state == ProbedState::Listening
        && (node.config.dataset_load > Duration::ZERO || !node.config.replica_serve_stale_data);
    let mut steps = Vec::from_iter(
        (readiness.delay > 0 || listens_early)
            .then(|| sleep(node.config.boot + Duration::secs(readiness.delay.into()))),
    );
    if !listens_early {
        steps.push(wait_for(
            &node.name,
            if state == ProbedState::InSync && node.replica_of.is_some() {
                "in-sync"
            } else {
                "ready"
            },
        ));
    }
    if plan.cluster.is_some() && node.replica_of.is_none() && state >= ProbedState::ClusterHealthy {
        steps.push(json!({"then": true, "wait_for": {"is": "cluster-healthy"}}));
    }
    steps.extend((hold > 0).then(|| sleep(Duration::secs(hold))));
    (steps, u64::from(readiness.delay) + hold)
}

/// States what the files leave open about the pace of a rolling restart.
pub fn note_pace(parameters: &DrillParameters, notes: &mut ImportNotes) {
    let (other, text) = match parameters
        .containers
        .iter()
        .filter(|(_, facts)| facts.is_pod)
        .map(|(_, facts)| facts.readiness.period)
        .max()
    {
        None => (
            RolloutPace::Immediate,
            "A rolling restart waits until each replica is in sync.",
        ),
        Some(0) => return,
        Some(_) => (
            RolloutPace::LateProbes,
            "A readiness probe runs as soon as it can succeed.",
        ),
    };
    notes.assume_within("the pace of the rollout", [Variation::Pace(other)], text);
}
