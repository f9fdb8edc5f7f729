//! A change to a scenario, and its application.

use std::sync::Arc;

use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;
use rebound_trial::features::oldest_version;

use super::release::{ReleaseFix, describe_upgrade};
use super::report::SuggestedScenarioChange;
use super::server::{ScenarioPatch, ServerChange};
use super::wording::{ChangeWording, override_key};

/// The reason why a change is tried.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ChangeBasis {
    /// The diagnosis names a cause on which it acts.
    Diagnosis,
    /// It treats the symptom, whatever the cause.
    LastResort,
    /// It sometimes helps, so only the runs can speak for it.
    Guess,
}

/// A change that may help, with its short name.
#[derive(Clone, Debug)]
pub(crate) struct CandidateChange {
    pub label: String,
    pub change: SuggestedScenarioChange,
    /// The source of the description and the cost in `change`.
    wording: ChangeWording,
    pub basis: ChangeBasis,
    pub is_upgrade: bool,
    /// The release that takes the place of the run's behaviour.
    pub release: Option<&'static Behaviour>,
    pub enables_failover: bool,
    /// See [`ServerChange::risks_data`].
    pub risks_data: bool,
}

/// The diagnoses of two runs can propose one change for different reasons.
impl PartialEq for CandidateChange {
    fn eq(&self, other: &CandidateChange) -> bool {
        self.label == other.label
    }
}

impl CandidateChange {
    /// Creates a change of settings. `overrides` are in the syntax of `--set`.
    pub fn of_settings(
        label: &str,
        overrides: Vec<String>,
        description: &str,
        cost: &str,
    ) -> CandidateChange {
        Self::new(label, overrides, ChangeWording::new(description, &[cost]))
    }

    /// Creates a change of the clients that `overrides` name. Each of the `costs` is stated once in a
    /// combination of changes.
    pub fn of_clients(
        label: &str,
        overrides: Vec<String>,
        instruction: &str,
        costs: &[&str],
    ) -> CandidateChange {
        let wording = ChangeWording::of_clients(&overrides, instruction, costs);
        Self::new(label, overrides, wording)
    }

    fn new(label: &str, overrides: Vec<String>, wording: ChangeWording) -> CandidateChange {
        CandidateChange {
            label: label.to_owned(),
            change: SuggestedScenarioChange {
                description: wording.description(),
                cost: wording.cost(),
                recommended: false,
                overrides,
                behaviour: None,
                timeline: Vec::new(),
                nodes: Vec::new(),
                closes_sessions: false,
                proxy_rise: None,
                runbooks: Vec::new(),
                recipes: Vec::new(),
            },
            wording,
            basis: ChangeBasis::Diagnosis,
            is_upgrade: false,
            release: None,
            enables_failover: false,
            risks_data: false,
        }
    }

    /// Creates a change on the servers' side, unless no edit of `plan` simulates it.
    pub fn of_servers(change: ServerChange, plan: &Plan) -> Option<CandidateChange> {
        let patch = change.patch(plan);
        if patch == ScenarioPatch::default() {
            return None;
        }

        let runbook = change.runbook(plan);
        let description = match change {
            ServerChange::Setting(_) => {
                let purpose = runbook.purpose.trim_end_matches('.');
                format!("{purpose}: set {}.", change.phrase(plan))
            }
            ServerChange::Procedure(_) | ServerChange::Topology(_) => runbook.purpose.clone(),
        };

        let label = change.label(plan);
        let mut candidate =
            Self::of_settings(&label, patch.overrides, &description, &runbook.price);
        candidate.change.timeline = patch.timeline;
        candidate.change.nodes = patch.nodes;
        candidate.change.closes_sessions = patch.closes_sessions;
        candidate.change.proxy_rise = patch.proxy_rise;
        candidate.change.runbooks = vec![runbook];
        candidate.enables_failover = change.enables_failover();
        candidate.risks_data = change.risks_data();
        Some(candidate)
    }

    /// Creates the upgrade of the older nodes of `plan`, which runs under `behaviour`.
    pub fn of_upgrade(
        plan: &Plan,
        behaviour: &Behaviour,
        release: &'static Behaviour,
        fix: Option<ReleaseFix>,
    ) -> CandidateChange {
        // A node's own version outranks `--behaviour`.
        let mut overrides = Vec::new();
        for node in &plan.nodes {
            if node.behaviour.is_some_and(|own| own.base < release.base) {
                overrides.push(format!("{}:version={}", node.name, release.name));
            }
        }

        let label = format!("upgrade to {}", release.name);
        let description = describe_upgrade(oldest_version(plan, behaviour), release, fix);
        let mut candidate = Self::of_settings(&label, overrides, &description, "");
        candidate.is_upgrade = true;
        if behaviour.base < release.base {
            candidate.change.behaviour = Some(release.name.to_owned());
            candidate.release = Some(release);
        }
        candidate
    }

    /// Creates the upgrade to the nearest release with `fix`, unless all nodes have that.
    pub fn of_release_fix(fix: ReleaseFix, plan: &Plan, behaviour: &Behaviour) -> Option<Self> {
        let release = fix.release_after(oldest_version(plan, behaviour))?;
        Some(Self::of_upgrade(plan, behaviour, release, Some(fix)))
    }

    /// Returns whether it changes a scenario. A change of a program does not.
    pub fn is_simulated(&self) -> bool {
        self.is_upgrade || !self.change.overrides.is_empty() || self.change.edits_file()
    }

    #[must_use]
    pub fn based_on(self, basis: ChangeBasis) -> CandidateChange {
        CandidateChange { basis, ..self }
    }

    /// Returns `changes` as one, unless the list is empty or two of them conflict.
    pub fn all_of(changes: &[CandidateChange]) -> Option<CandidateChange> {
        let (first, others) = changes.split_first()?;
        others.iter().try_fold(first.clone(), Self::combined)
    }

    /// Returns both changes as one, unless both edit the timeline, the version or one setting.
    fn combined(mut self, other: &CandidateChange) -> Option<CandidateChange> {
        let ours = &mut self.change;
        let theirs = other.change.clone();

        let shares_setting = ours.overrides.iter().any(|own| {
            (theirs.overrides.iter()).any(|foreign| override_key(own) == override_key(foreign))
        });
        let both_edit_steps = !ours.timeline.is_empty() && !theirs.timeline.is_empty();
        let both_upgrade = self.is_upgrade && other.is_upgrade;
        if shares_setting || both_edit_steps || both_upgrade {
            return None;
        }

        self.wording.extend(&other.wording);
        ours.description = self.wording.description();
        ours.cost = self.wording.cost();

        ours.overrides.extend(theirs.overrides);
        ours.behaviour = ours.behaviour.take().or(theirs.behaviour);
        ours.timeline.extend(theirs.timeline);
        ours.nodes.extend(theirs.nodes);
        ours.closes_sessions |= theirs.closes_sessions;
        ours.proxy_rise = ours.proxy_rise.or(theirs.proxy_rise);
        ours.runbooks.extend(theirs.runbooks);
        ours.recipes.extend(theirs.recipes);

        self.label = format!("{} and {}", self.label, other.label);
        self.basis = self.basis.max(other.basis);
        self.is_upgrade |= other.is_upgrade;
        self.release = self.release.or(other.release);
        self.enables_failover |= other.enables_failover;
        self.risks_data |= other.risks_data;
        Some(self)
    }

    /// Returns the scenario and the behaviour with the change, or `None` if they are not valid.
    pub fn apply(
        &self,
        plan: &Plan,
        behaviour: &'static Behaviour,
    ) -> Option<(Arc<Plan>, &'static Behaviour)> {
        let patch = ScenarioPatch {
            overrides: self.change.overrides.clone(),
            timeline: self.change.timeline.clone(),
            nodes: self.change.nodes.clone(),
            closes_sessions: self.change.closes_sessions,
            proxy_rise: self.change.proxy_rise,
        };
        let changed = patch.apply(plan)?;

        let behaviour = self.release.unwrap_or(behaviour);
        if behaviour.binaries().is_none() {
            changed.check_shutdown_options(behaviour).ok()?;
        }
        Some((Arc::new(changed), behaviour))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn combined_changes_name_the_same_clients_and_the_same_cost_once() {
        let change = |setting: &str, instruction, costs: &[&str]| {
            CandidateChange::of_clients(setting, vec![setting.to_owned()], instruction, costs)
        };
        let first = change("a:x=1", "Do X.", &["X is slow.", "It is rare."]);
        let other = change("b:y=1", "Do Y.", &[]);
        let second = change("a:y=1", "Do Y.", &["It is rare.", "Y is big."]);

        let all = CandidateChange::all_of(&[first, other, second]).unwrap();

        assert_eq!(
            all.change.description,
            "Change the clients `a`. Do X. Do Y. Change the clients `b`. Do Y."
        );
        assert_eq!(all.change.cost, "X is slow. It is rare. Y is big.");
    }
}
