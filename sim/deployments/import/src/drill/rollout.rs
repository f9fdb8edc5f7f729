//! The order and the pace in which a deployment's pods are replaced.

use rebound_engine::{CompactSort, Duration};
use rebound_sim::scenario::{AwaitedState, NodePlan, Plan};
use rebound_trial::rollout::{ManagedProcess, Rollout, RolloutPod, RolloutWorkload};

use super::steps::{DrillParameters, resync_seconds, running_sentinels, startup_seconds};
use crate::files::containers::DEFAULT_GRACE;
use crate::notes::ImportNotes;
use crate::options::{FailoverKind, RolloutPace};
use crate::process::{ContainerFacts, ReadinessState, SigtermReceiver, UpdateStrategy};
use crate::variation::{AssumedSubject, Variation};

impl DrillParameters<'_> {
    fn pod_of(&self, process: &str) -> Option<&ContainerFacts> {
        self.container_of(process).filter(|facts| facts.is_pod)
    }

    /// Returns the seconds from SIGTERM until SIGKILL.
    fn grace_of(&self, process: &str) -> u64 {
        let Some(facts) = self.container_of(process) else {
            return DEFAULT_GRACE;
        };
        if facts.sigterm == SigtermReceiver::Nobody && facts.pre_stop_hook.is_none() {
            return 0;
        }
        facts.grace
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

/// A process that a rollout replaces, together with its sidecars.
struct RolloutMember<'a> {
    name: String,
    /// A Sentinel has the times of the first node.
    node: &'a NodePlan,
}

/// Returns the nodes, and the running Sentinels that are no sidecars. A rolling drill has only the
/// Sentinels that it rolls.
fn members<'a>(
    plan: &'a Plan,
    drill: FailoverKind,
    parameters: &DrillParameters<'_>,
) -> Vec<RolloutMember<'a>> {
    let is_sidecar = |name: &str| {
        parameters
            .sidecar_sentinels
            .iter()
            .any(|(_, sentinel)| sentinel == name)
    };
    let sentinels = (0..running_sentinels(plan, parameters))
        .map(|index| format!("sentinel/{index}"))
        .filter(|name| !drill.is_rolling() || parameters.rolled_sentinels.contains(name))
        .filter(|name| !is_sidecar(name))
        .map(|name| (name, &plan.nodes[0]));

    let nodes = plan.nodes.iter().map(|node| (node.name.clone(), node));
    nodes
        .chain(sentinels)
        .map(|(name, node)| RolloutMember { name, node })
        .collect()
}

/// Returns the workloads that `drill` replaces, and the seconds for which the slowest waits for pods.
pub(crate) fn of_deployment<'a>(
    plan: &Plan,
    drill: FailoverKind,
    parameters: &'a DrillParameters<'_>,
) -> (Rollout<'a>, u64) {
    let is_rolling = drill.is_rolling();
    let controlled_pod = |name: &str| {
        parameters
            .pod_of(name)
            .filter(|facts| facts.update != UpdateStrategy::Manual)
    };
    let workload_of =
        |member: &RolloutMember<'_>| controlled_pod(&member.name).map(|facts| &facts.workload);

    // A rollout begins at the end of this list. A controller thus goes by descending ordinal, and
    // an operator leaves the primaries for last. A `.svc` name shows a pod even without a manifest.
    let mut members = members(plan, drill, parameters);
    members.compact_sort_by_key(|member| match controlled_pod(&member.name) {
        Some(facts) => (Some(&facts.workload), ordinal(&facts.host)),
        None if member.name.contains(".svc") => (None, ordinal(&member.name)),
        None => (
            None,
            is_rolling.then_some(member.node.replica_of.is_some().into()),
        ),
    });

    let mut workloads = Vec::new();
    let mut longest = 0;
    for members in members.chunk_by(|member, next| workload_of(member) == workload_of(next)) {
        let (pods, seconds): (Vec<_>, Vec<u64>) = members
            .iter()
            .map(|member| pod(plan, member, parameters))
            .unzip();
        let facts = controlled_pod(&pods[0].server.name);

        // A run with scripts holds the later pods back itself.
        let starts_in_order =
            facts.is_some_and(|facts| facts.starts_in_order) && !parameters.options.has_scripts;
        if is_rolling || starts_in_order {
            longest = longest.max(seconds.iter().sum());
        }

        let stops_together = facts.is_some_and(|facts| facts.update == UpdateStrategy::Recreate);
        workloads.push(RolloutWorkload {
            pods,
            stops_together,
            starts_in_order,
        });
    }

    let rollout = Rollout {
        workloads,
        upgrade_to: parameters.upgrade_to.as_deref(),
    };
    (rollout, longest)
}

/// Returns the pod of a member with the conditions for its readiness, and the seconds that its
/// replacement takes.
fn pod(
    plan: &Plan,
    member: &RolloutMember<'_>,
    parameters: &DrillParameters<'_>,
) -> (RolloutPod, u64) {
    let name = member.name.as_str();
    let node = member.node;
    let facts = parameters.pod_of(name);
    let readiness = facts
        .map(|facts| facts.readiness.clone())
        .unwrap_or_default();

    // The rollout goes on once the server has this state.
    let is_sentinel = name != node.name;
    let state = match (parameters.options.pace, facts) {
        _ if is_sentinel => ReadinessState::Loaded,
        (Some(RolloutPace::Immediate), _) => ReadinessState::Loaded,
        (Some(RolloutPace::InSync), _) | (_, None) => ReadinessState::InSync,
        (Some(RolloutPace::LateReadiness) | None, Some(_)) => readiness.state,
    };

    // At worst, a server becomes ready just after a probe, and the next one notices it.
    let lateness = if parameters.options.pace == Some(RolloutPace::LateReadiness) {
        readiness.period
    } else {
        0
    };
    let hold =
        u64::from(lateness) + u64::from(readiness.confirmation) + u64::from(readiness.min_ready);
    let delay = u64::from(readiness.delay);

    // Such a server listens for a while before it answers `PONG`.
    let listens_early = state == ReadinessState::Listening
        && (node.config.dataset_load > Duration::ZERO || !node.config.replica_serve_stale_data);
    let is_primary_without_pod = facts.is_none() && node.replica_of.is_none();
    let ready_when = if state == ReadinessState::InSync && !is_primary_without_pod {
        Some(AwaitedState::InSync)
    } else if listens_early {
        None
    } else {
        Some(AwaitedState::Ready)
    };
    let waits_for_cluster = state == ReadinessState::ClusterHealthy
        || (state == ReadinessState::InSync && is_primary_without_pod);

    let grace = parameters.grace_of(name);
    let sidecars = parameters
        .sidecar_sentinels
        .iter()
        .filter(|(server, _)| server == name)
        .map(|(_, sentinel)| parameters.process(sentinel, grace));
    let pod = RolloutPod {
        server: parameters.process(name, grace),
        sidecars: sidecars.collect(),
        delay: (delay > 0 || listens_early).then_some(node.config.boot + Duration::secs(delay)),
        ready_when,
        needs_healthy_cluster: plan.cluster.is_some() && waits_for_cluster,
        hold: (hold > 0).then_some(Duration::secs(hold)),
    };
    let seconds = delay + hold + startup_seconds(node) + resync_seconds(node) + 2;
    (pod, seconds)
}

/// States what the files leave open about the pace of a rolling restart.
pub(crate) fn note_pace(parameters: &DrillParameters<'_>, notes: &mut ImportNotes) {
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
            RolloutPace::LateReadiness,
            "A readiness probe runs as soon as it can succeed.",
        ),
    };
    notes.assume_within(AssumedSubject::RolloutPace, [Variation::Pace(other)], text);
}
