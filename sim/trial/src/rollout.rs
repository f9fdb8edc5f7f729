//! The order in which an orchestrator stops and starts processes.

use rebound_engine::Duration;
use rebound_scenario::scenario::AwaitedState::{self, ClusterHealthy, Stopped};
use rebound_scenario::scenario::steps::{ActionSpec, StepSpec};

use crate::steps::{after, first, once, restart, terminate, then};

/// The processes of a deployment, as an orchestrator replaces them.
#[derive(Default)]
pub struct Rollout<'a> {
    /// All running servers and Sentinels.
    pub processes: Vec<ManagedProcess>,
    /// The pods of the servers, in the order of their replacement.
    pub pods: Vec<RolloutPod>,
    /// The version that an upgrade installs.
    pub upgrade_to: Option<&'a str>,
}

/// A server or a Sentinel.
pub struct ManagedProcess {
    pub name: String,
    /// The time from SIGTERM until SIGKILL.
    pub grace: Duration,
    /// True for a native sidecar, which gets SIGTERM only after the other containers have exited.
    pub stops_last: bool,
}

/// A server with its Sentinels, and the conditions under which a rollout proceeds past it.
pub struct RolloutPod {
    pub server: ManagedProcess,
    pub sidecars: Vec<ManagedProcess>,
    /// The time from its restart until its first probe.
    pub delay: Option<Duration>,
    /// The state of the server in which the probe succeeds.
    pub ready_when: Option<AwaitedState>,
    pub needs_healthy_cluster: bool,
    /// The time for which it must have been ready.
    pub hold: Option<Duration>,
}

impl ManagedProcess {
    fn terminate(&self) -> ActionSpec {
        terminate(&self.name, Some(self.grace))
    }

    fn wait_for_exit(&self) -> StepSpec {
        once(&*self.name, Stopped, None)
    }

    fn restart(&self) -> StepSpec {
        then(restart(&self.name, None))
    }
}

impl Rollout<'_> {
    /// Stops all processes at once, and starts them when the last one has exited.
    pub(crate) fn all_at_once(&self) -> Vec<StepSpec> {
        let (last, others): (Vec<_>, Vec<_>) = self.processes.iter().partition(|it| it.stops_last);
        let mut steps = Vec::from_iter(others.iter().map(|it| first(it.terminate())));
        steps.extend(others.iter().map(|it| it.wait_for_exit()));
        steps.extend(last.iter().map(|it| then(it.terminate())));
        steps.extend(last.iter().map(|it| it.wait_for_exit()));
        steps.extend(self.processes.iter().map(ManagedProcess::restart));
        steps
    }

    /// Replaces each pod once the previous one is ready.
    pub(crate) fn one_at_a_time(&self) -> Vec<StepSpec> {
        let mut steps = Vec::new();
        for pod in &self.pods {
            let name = &*pod.server.name;
            let step = if steps.is_empty() { first } else { then };
            steps.push(step(pod.server.terminate()));
            for sidecar in &pod.sidecars {
                steps.extend(sidecar.stops_last.then(|| pod.server.wait_for_exit()));
                steps.push(then(sidecar.terminate()));
            }
            steps.extend(pod.sidecars.iter().map(ManagedProcess::wait_for_exit));
            steps.push(once(name, Stopped, restart(name, self.upgrade_to)));
            steps.extend(pod.sidecars.iter().map(ManagedProcess::restart));
            steps.extend(pod.delay.map(|time| after(time, None)));
            steps.extend(pod.ready_when.map(|state| once(name, state, None)));
            steps.extend((pod.needs_healthy_cluster).then(|| once(None, ClusterHealthy, None)));
            steps.extend(pod.hold.map(|time| after(time, None)));
        }
        steps
    }
}
