//! The order and the pace in which a deployment's pods are replaced.

use rebound_engine::{CompactSort, Duration};
use rebound_sim::scenario::{AwaitedState, NodePlan, Plan};
use rebound_trial::rollout::{ManagedProcess, Rollout, RolloutPod};

use super::steps::{DrillParameters, resync_seconds, running_sentinels, startup_seconds};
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

    fn process(&self, name: &str, grace: u64) -> ManagedProcess {
        ManagedProcess {
            name: name.to_owned(),
            // A scenario's durations are positive, and at most an hour.
            grace: Duration::secs(grace.min(3_600)).max(Duration::millis(1)),
            stops_last: self.pod_of(name).is_some_and(|facts| facts.stops_last),
        }
    }
}

/// Returns the rollout of a StatefulSet, from the last replica to the first and then the primaries,
/// and the seconds that it takes.
pub fn of_deployment<'a>(plan: &Plan, parameters: &'a DrillParameters) -> (Rollout<'a>, u64) {
    let graces = &parameters.grace_periods;
    let sentinels = (0..running_sentinels(plan, parameters)).map(|it| format!("sentinel/{it}"));
    let names = plan.nodes.iter().map(|it| it.name.clone()).chain(sentinels);
    let processes =
        (names.zip(graces.iter().cycle())).map(|(name, grace)| parameters.process(&name, *grace));
    let mut order = Vec::from_iter(plan.nodes.iter().zip(graces).rev());
    order.compact_sort_by_key(|(node, _)| node.replica_of.is_none());
    let pods = order
        .iter()
        .map(|(node, grace)| pod(plan, node, **grace, parameters));
    let (pods, seconds): (_, Vec<u64>) = pods.unzip();
    let rollout = Rollout {
        processes: processes.collect(),
        pods,
        upgrade_to: parameters.upgrade_to.as_deref(),
    };
    (rollout, seconds.iter().sum())
}

/// Returns the pod of `node`, and the seconds that its replacement takes.
fn pod(
    plan: &Plan,
    node: &NodePlan,
    grace: u64,
    parameters: &DrillParameters,
) -> (RolloutPod, u64) {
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
    // Such a server listens for a while before it answers `PONG`.
    let listens_early = state == ProbedState::Listening
        && (node.config.dataset_load > Duration::ZERO || !node.config.replica_serve_stale_data);
    let (delay, is_primary) = (u64::from(readiness.delay), node.replica_of.is_none());
    let sidecars = (parameters.sidecar_sentinels.iter()).filter(|(server, _)| *server == node.name);
    let pod = RolloutPod {
        server: parameters.process(&node.name, grace),
        sidecars: Vec::from_iter(sidecars.map(|(_, name)| parameters.process(name, grace))),
        delay: (delay > 0 || listens_early).then_some(node.config.boot + Duration::secs(delay)),
        ready_when: if state == ProbedState::InSync && !is_primary {
            Some(AwaitedState::InSync)
        } else {
            (!listens_early).then_some(AwaitedState::Ready)
        },
        needs_healthy_cluster: plan.cluster.is_some()
            && is_primary
            && state >= ProbedState::ClusterHealthy,
        hold: (hold > 0).then_some(Duration::secs(hold)),
    };
    let seconds = delay + hold + startup_seconds(node) + resync_seconds(node) + 2;
    (pod, seconds)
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
