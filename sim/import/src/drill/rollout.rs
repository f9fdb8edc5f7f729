//! The order and the pace in which a deployment's pods are replaced.

use itertools::Itertools;
use rebound_engine::{CompactSort, Duration};
use rebound_sim::scenario::{AwaitedState, NodePlan, Plan};
use rebound_trial::rollout::{ManagedProcess, Rollout, RolloutPod, RolloutWorkload};

use super::steps::{DrillParameters, resync_seconds, running_sentinels, startup_seconds};
use crate::notes::ImportNotes;
use crate::options::{FailoverKind, RolloutPace};
use crate::process::{ContainerFacts, ProbedState, UpdateStrategy};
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

/// Returns the ordinal in a pod's name or address, such as `db-2.headless`.
fn ordinal(name: &str) -> Option<u64> {
    name.split('.').next()?.rsplit_once('-')?.1.parse().ok()
}

/// Returns the workloads that `drill` replaces, and the seconds for which the slowest waits for pods.
pub fn of_deployment<'a>(
    plan: &Plan,
    drill: FailoverKind,
    parameters: &'a DrillParameters,
) -> (Rollout<'a>, u64) {
    let is_rolling = drill.is_rolling();
    let sentinels = (0..running_sentinels(plan, parameters))
        .map(|it| format!("sentinel/{it}"))
        .filter(|name| !is_rolling || parameters.rolled_sentinels.contains(name))
        .filter(|name| parameters.sidecar_sentinels.iter().all(|it| it.1 != *name));
    let nodes = plan.nodes.iter().map(|it| (it.name.clone(), it));
    let mut members = nodes
        .chain(sentinels.map(|name| (name, &plan.nodes[0])))
        .zip(parameters.grace_periods.iter().cycle())
        .collect_vec();
    let controlled = |name: &str| {
        parameters
            .pod_of(name)
            .filter(|it| it.update != UpdateStrategy::Manual)
    };
    // A rollout begins at the end, and an operator leaves the primaries for last.
    members.compact_sort_by_key(|((name, node), _)| match controlled(name) {
        Some(facts) => (Some(&facts.workload), ordinal(&facts.host)),
        None if name.contains(".svc") => (None, ordinal(name)),
        None => (None, is_rolling.then_some(node.replica_of.is_some().into())),
    });
    let (mut workloads, mut longest) = (Vec::new(), 0);
    let workload_of = |name: &str| controlled(name).map(|it| &it.workload);
    for members in
        members.chunk_by(|(one, _), (next, _)| workload_of(&one.0) == workload_of(&next.0))
    {
        let pods = members
            .iter()
            .map(|((name, node), grace)| pod(plan, name, node, **grace, parameters));
        let (pods, seconds): (Vec<_>, Vec<u64>) = pods.unzip();
        let facts = controlled(&pods[0].server.name);
        // A run with scripts holds the later pods back itself.
        let starts_in_order = facts.is_some_and(|it| it.starts_in_order) && !parameters.has_scripts;
        if is_rolling || starts_in_order {
            longest = longest.max(seconds.iter().sum());
        }
        let stops_together = facts.is_some_and(|it| it.update == UpdateStrategy::Recreate);
        workloads.push(RolloutWorkload {
            pods,
            stops_together,
            starts_in_order,
        });
    }
    let upgrade_to = parameters.upgrade_to.as_deref();
    (
        Rollout {
            workloads,
            upgrade_to,
        },
        longest,
    )
}

/// Returns the pod of the process `name`, and the seconds that its replacement takes. A Sentinel
/// has the times of any `node`.
fn pod(
    plan: &Plan,
    name: &str,
    node: &NodePlan,
    grace: u64,
    parameters: &DrillParameters,
) -> (RolloutPod, u64) {
    let pod = parameters.pod_of(name);
    let readiness = pod.map(|facts| facts.readiness.clone()).unwrap_or_default();
    let state = match (parameters.pace, pod) {
        _ if name != node.name => ProbedState::Loaded,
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
    let sidecars = (parameters.sidecar_sentinels.iter()).filter(|(server, _)| server == name);
    let pod = RolloutPod {
        server: parameters.process(name, grace),
        sidecars: Vec::from_iter(sidecars.map(|(_, name)| parameters.process(name, grace))),
        delay: (delay > 0 || listens_early).then_some(node.config.boot + Duration::secs(delay)),
        ready_when: if state == ProbedState::InSync && (pod.is_some() || !is_primary) {
            Some(AwaitedState::InSync)
        } else {
            (!listens_early).then_some(AwaitedState::Ready)
        },
        needs_healthy_cluster: plan.cluster.is_some()
            && (state == ProbedState::ClusterHealthy
                || pod.is_none() && is_primary && state == ProbedState::InSync),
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
            "A rolling restart waits until each replica is in sync. For the order and the pace \
             of Kubernetes, pass the manifests.",
        ),
        Some(0) => return,
        Some(_) => (
            RolloutPace::LateProbes,
            "A readiness probe runs as soon as it can succeed.",
        ),
    };
    notes.assume_within("the pace of the rollout", [Variation::Pace(other)], text);
}
