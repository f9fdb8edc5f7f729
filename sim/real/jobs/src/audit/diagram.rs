//! The states of each process over time in two builds, from which the HTML page draws a diagram.

use rebound_diagnosis::state::DeploymentState;
use rebound_engine::Time;
use rebound_sim::scenario::Plan;
use rebound_sim::sentinel::InstanceId;
use rebound_sim::trace::{Event, Record};
use rebound_sim::valkey::{LinkState, Role};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The state of a process in a diagram.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DiagramProcessState {
    /// A primary.
    Primary,
    /// A replica whose link is up.
    Replica,
    /// A replica that has no link, or waits for a snapshot.
    Unlinked,
    /// A running Sentinel.
    Sentinel,
    /// A process that is dead or has yet to load its data.
    Down,
}

/// One process in both builds. Each change of its state has its virtual time in nanoseconds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ProcessStateLanes {
    /// The name of the node or Sentinel.
    pub name: String,
    /// Its changes in the audited build.
    pub server: Vec<(u64, DiagramProcessState)>,
    /// Its changes in the baseline.
    pub baseline: Vec<(u64, DiagramProcessState)>,
}

/// One run on both builds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BuildDiagram {
    /// The time of the first log line that only one build has.
    pub diverged_ns: Option<u64>,
    /// The time of the symptom, if it is a finding.
    pub symptom_ns: Option<u64>,
    /// The end of the run on the audited build and on the baseline.
    pub ends_ns: [u64; 2],
    /// The nodes, and then the Sentinels.
    pub processes: Vec<ProcessStateLanes>,
}

/// The changes of each process's state in one run.
#[derive(Default)]
pub(super) struct ProcessStateLog(Vec<(InstanceId, Time, DiagramProcessState)>);

impl ProcessStateLog {
    /// Adds the processes that `record` has changed. `state` includes that record.
    pub(super) fn record(&mut self, state: &DeploymentState, record: &Record) {
        use DiagramProcessState::{Down, Primary, Replica, Sentinel, Unlinked};
        for id in &state.changed {
            let now = state.node(*id).reported().map_or(Down, |is| match is.role {
                Role::Primary => Primary,
                Role::Replica if is.link == LinkState::Up => Replica,
                Role::Replica => Unlinked,
            });
            // A node can have other events before its first report.
            if now != Down || !state.node(*id).up {
                self.0.push((InstanceId::Node(*id), record.at, now));
            }
        }
        if let Event::Sentinel { by, .. } = record.event {
            let is_dead = state.sentinels[usize::from(by.0)].is_dead;
            let now = if is_dead { Down } else { Sentinel };
            self.0.push((InstanceId::Sentinel(by), record.at, now));
        }
    }

    fn changes_of(&self, process: InstanceId) -> Vec<(u64, DiagramProcessState)> {
        let mut changes = Vec::new();
        // Unlike a node, a Sentinel does not announce its state at time zero.
        if matches!(process, InstanceId::Sentinel(_)) {
            changes.push((0, DiagramProcessState::Sentinel));
        }
        let logged = self.0.iter().filter(|(changed, ..)| *changed == process);
        changes.extend(logged.map(|(_, at, state)| (at.nanos(), *state)));
        changes.dedup_by_key(|(_, state)| *state);
        changes
    }
}

impl BuildDiagram {
    /// Combines the states and the end of the audited build's run with those of the baseline's.
    pub(super) fn new(
        plan: &Plan,
        runs: [(&ProcessStateLog, Time); 2],
        diverged_at: Option<Time>,
        symptom_at: Option<Time>,
    ) -> BuildDiagram {
        let nodes = plan
            .addresses
            .nodes()
            .map(|(node, _)| InstanceId::Node(node));
        let processes = nodes.chain(plan.sentinels().map(InstanceId::Sentinel));
        let to_lanes = |process| {
            let [server, baseline] = runs.map(|(states, _)| states.changes_of(process));
            ProcessStateLanes {
                name: plan.names().party(process),
                server,
                baseline,
            }
        };
        BuildDiagram {
            diverged_ns: diverged_at.map(Time::nanos),
            symptom_ns: symptom_at.map(Time::nanos),
            ends_ns: runs.map(|(_, end)| end.nanos()),
            processes: processes.map(to_lanes).collect(),
        }
    }
}
