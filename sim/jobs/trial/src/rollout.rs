//! The order in which an orchestrator stops and starts processes.

use rebound_engine::Duration;
use rebound_scenario::scenario::AwaitedState::{self, ClusterHealthy, Stopped};
use rebound_scenario::scenario::steps::{ActionSpec, StepSpec};

use crate::steps::{after, first, once, restart, terminate, then};

/// The processes of a deployment, as an orchestrator replaces them.
#[derive(Default)]
pub struct Rollout<'a> {
    /// Each has a controller of its own, so they are replaced at the same time.
    pub workloads: Vec<RolloutWorkload>,
    /// The version that an upgrade installs.
    pub upgrade_to: Option<&'a str>,
}

/// The pods of one controller or operator.
pub struct RolloutWorkload {
    /// The pods by ascending ordinal. A rolling update begins with the last.
    pub pods: Vec<RolloutPod>,
    /// True if even an update stops all pods before it starts any.
    pub stops_together: bool,
    /// True if a stopped pod starts only once the previous one is ready.
    pub starts_in_order: bool,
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
    /// The time from its restart until its readiness probe first runs.
    pub delay: Option<Duration>,
    /// The state of the server in which the readiness probe succeeds.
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

impl RolloutPod {
    fn wait_until_ready(&self, steps: &mut Vec<StepSpec>) {
        steps.extend(self.delay.map(|time| after(time, None)));
        steps.extend(
            self.ready_when
                .map(|state| once(&*self.server.name, state, None)),
        );
        steps.extend((self.needs_healthy_cluster).then(|| once(None, ClusterHealthy, None)));
        steps.extend(self.hold.map(|time| after(time, None)));
    }
}

impl RolloutWorkload {
    fn has_servers(&self) -> bool {
        (self.pods.iter()).any(|pod| !pod.server.name.starts_with("sentinel/"))
    }

    /// Stops all processes at once, and starts them when the last one has exited.
    fn all_at_once(&self, version: Option<&str>) -> Vec<StepSpec> {
        let sidecars = self.pods.iter().flat_map(|pod| &pod.sidecars);
        let processes = self.pods.iter().map(|pod| &pod.server).chain(sidecars);
        let (last, others): (Vec<_>, Vec<_>) = processes.partition(|process| process.stops_last);

        let mut steps = Vec::new();
        steps.extend(others.iter().map(|process| first(process.terminate())));
        steps.extend(others.iter().map(|process| process.wait_for_exit()));

        let step = if steps.is_empty() { first } else { then };
        steps.extend(last.iter().map(|process| step(process.terminate())));
        steps.extend(last.iter().map(|process| process.wait_for_exit()));

        for (index, pod) in self.pods.iter().enumerate() {
            if self.starts_in_order && index > 0 {
                self.pods[index - 1].wait_until_ready(&mut steps);
            }
            steps.push(then(restart(&pod.server.name, version)));
            steps.extend(pod.sidecars.iter().map(ManagedProcess::restart));
        }
        steps
    }

    /// Replaces each pod once the previous one is ready, unless they stop together.
    fn update(&self, version: Option<&str>) -> Vec<StepSpec> {
        // Sentinels keep their version, as they do in a server's pod.
        let version = if self.has_servers() { version } else { None };
        if self.stops_together {
            return self.all_at_once(version);
        }

        let mut steps = Vec::new();
        for pod in self.pods.iter().rev() {
            let name = &*pod.server.name;

            let step = if steps.is_empty() { first } else { then };
            steps.push(step(pod.server.terminate()));
            for sidecar in &pod.sidecars {
                if sidecar.stops_last {
                    steps.push(pod.server.wait_for_exit());
                }
                steps.push(then(sidecar.terminate()));
            }
            steps.extend(pod.sidecars.iter().map(ManagedProcess::wait_for_exit));

            steps.push(once(name, Stopped, restart(name, version)));
            steps.extend(pod.sidecars.iter().map(ManagedProcess::restart));
            pod.wait_until_ready(&mut steps);
        }
        steps
    }
}

impl Rollout<'_> {
    pub(crate) fn all_at_once(&self) -> Vec<StepSpec> {
        self.workloads
            .iter()
            .flat_map(|workload| workload.all_at_once(None))
            .collect()
    }

    pub(crate) fn update(&self) -> Vec<StepSpec> {
        self.workloads
            .iter()
            .flat_map(|workload| workload.update(self.upgrade_to))
            .collect()
    }

    /// Returns the order of an update, as a phrase that follows "restarted".
    pub(crate) fn describe_order(&self) -> String {
        let servers: Vec<&RolloutWorkload> = self
            .workloads
            .iter()
            .filter(|workload| workload.has_servers())
            .collect();
        let mut order = match &servers[..] {
            [only] if only.stops_together => "all at once".to_owned(),
            [RolloutWorkload { pods, .. }] => {
                let name = pods.last().map_or("", |pod| &pod.server.name);
                format!("one at a time, beginning with {name}")
            }
            all => format!("in {} workloads at the same time", all.len()),
        };

        if servers.len() < self.workloads.len() {
            order.push_str(", while the Sentinels restart too");
        }
        order
    }
}
