//! Known failures from the bundled scenarios, and the test of whether a fault search found one.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rebound_batch::Error;
use rebound_batch::swarm::fuzzer::ExecutedFaultTrial;
use rebound_batch::verify::RunSpec;
use rebound_sim::results::RunReport;
use rebound_sim::scenario::{Action, ActionKind, Plan};
use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::{Behaviour, ClusterFailover, Command, CommandKind};

/// A finding's check and cause, with the kinds of action by which a scenario triggers it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownFailureSignature {
    /// The check's name.
    pub check: String,
    /// The cause's name.
    pub cause: String,
    /// The kinds of fault and operator command.
    pub by: BTreeSet<&'static str>,
}

impl KnownFailureSignature {
    /// Returns the hazard that `plan` demonstrates with this finding.
    pub fn of(plan: &Plan, check: &str, cause: &str) -> KnownFailureSignature {
        let timeline = plan.timeline.iter().map(|item| &item.action);
        let faults = plan.faults.specs.iter().map(|fault| &fault.action);
        let mut by: BTreeSet<_> = timeline.chain(faults).flat_map(action_kinds).collect();
        // A search can only reach a scenario's initial settings by injecting them later.
        let document = &plan.document;
        if document.config.is_some() || document.nodes.iter().any(|node| node.config.is_some()) {
            by.insert(CommandKind::ConfigSet.name());
        }

        let network = &document.network;
        let forward = network.paths.iter().map(|path| (&path.latency, path.loss));
        let backward = network.paths.iter().flat_map(|path| &path.backward);
        let of_paths = forward.chain(backward.map(|path| (&path.latency, path.loss)));
        for (latency, loss) in of_paths.chain([(&network.latency, network.loss)]) {
            if latency.is_some() {
                by.insert("spike");
            }
            if loss.is_some() {
                by.insert("loss");
            }
        }

        KnownFailureSignature {
            check: check.to_owned(),
            cause: cause.to_owned(),
            by,
        }
    }

    fn is_in(&self, report: &RunReport) -> bool {
        let causes = report.causes.get(&self.check);
        // The cause of `two-primaries` only says how many primaries were written to, so a more
        // severe cause also counts.
        let written = ["none-written", "one-written", "several-written"];
        let worse = written.into_iter().skip_while(|cause| *cause != self.cause);
        let mut counting = worse.chain([self.cause.as_str()]);
        causes.is_some_and(|causes| counting.any(|cause| causes.contains_key(cause)))
    }
}

fn action_kinds(action: &Action) -> Vec<&'static str> {
    if let Action::Operator(_, commands) = action {
        return commands.iter().map(command_kind).collect();
    }
    let kind = action.kind();
    if let Action::Sentinel(..) = action {
        let is_command = kind == ActionKind::Command;
        return vec![if is_command {
            "SENTINEL"
        } else {
            "a fault of a Sentinel"
        }];
    }
    // These only complete or delay another step.
    if [ActionKind::Point, ActionKind::Restart, ActionKind::Wait].contains(&kind) {
        return Vec::new();
    }
    vec![kind.name()]
}

fn command_kind(command: &Command) -> &'static str {
    if matches!(command, Command::FailoverAbort) {
        "FAILOVER ABORT"
    } else if matches!(command, Command::Failover { force: true, .. }) {
        "FAILOVER FORCE"
    } else if matches!(command, Command::ClusterFailover(ClusterFailover::Force)) {
        "CLUSTER FAILOVER FORCE"
    } else if matches!(command, Command::ClusterFailover(ClusterFailover::Takeover)) {
        "CLUSTER FAILOVER TAKEOVER"
    } else {
        command.kind().name()
    }
}

/// A run of a search, with a cache of its reruns on subsets of the timeline.
pub(super) struct FaultSubsetRerunCache<'t> {
    trial: &'t ExecutedFaultTrial,
    version: &'static Behaviour,
    /// The number of timeline items that belong to the base scenario.
    base_steps: usize,
    reports: BTreeMap<Vec<usize>, RunReport>,
}

impl<'t> FaultSubsetRerunCache<'t> {
    pub(super) fn new(
        tried: &'t ExecutedFaultTrial,
        searched: &Plan,
        version: &'static Behaviour,
    ) -> Self {
        FaultSubsetRerunCache {
            trial: tried,
            version,
            base_steps: searched.timeline.len(),
            reports: BTreeMap::new(),
        }
    }

    /// Returns whether the run has `hazard`, and still has it without the injections of other
    /// kinds.
    pub(super) fn shows_hazard(&mut self, hazard: &KnownFailureSignature) -> Result<bool, Error> {
        let ExecutedFaultTrial { plan, trial, .. } = self.trial;
        if !hazard.is_in(&self.trial.report) {
            return Ok(false);
        }
        let stays = |index: &usize| {
            let means = action_kinds(&plan.timeline[*index].action);
            *index < self.base_steps || means.iter().all(|one| hazard.by.contains(one))
        };
        let left = (0..plan.timeline.len()).filter(stays).collect();
        let report = match self.reports.entry(left) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let items = new.key().iter().map(|index| plan.timeline[*index].clone());
                let mut less = Plan::clone(plan);
                less.timeline = items.collect();
                let run = RunSpec::new(Arc::new(less), self.version, trial.seed);
                new.insert(run.run(&mut NoTrace)?)
            }
        };
        Ok(hazard.is_in(report))
    }
}
