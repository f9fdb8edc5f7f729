//! A change to a scenario, and its application.

use std::sync::Arc;

use rebound_diagnosis::words::join_with_and;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::Behaviour;
use rebound_trial::features::oldest_version;

use super::release::{ReleaseFix, describe_upgrade};
use super::report::SuggestedScenarioChange;
use super::server::{ScenarioPatch, ServerChange};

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
        CandidateChange {
            label: label.to_owned(),
            change: SuggestedScenarioChange {
                description: description.to_owned(),
                cost: cost.to_owned(),
                recommended: false,
                overrides,
                behaviour: None,
                timeline: Vec::new(),
                nodes: Vec::new(),
                closes_sessions: false,
                runbooks: Vec::new(),
                recipes: Vec::new(),
            },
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

    /// Returns `changes` as one, unless there is none or two of them conflict.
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

        // Two changes of the same clients name them once.
        let opening = format!("Change {}. ", name_clients(&ours.overrides));
        let addition = match theirs.description.strip_prefix(&opening) {
            Some(rest) if ours.description.starts_with(&opening) => rest,
            Some(_) | None => &theirs.description,
        };
        ours.description = format!("{} {addition}", ours.description);

        for sentence in theirs.cost.split_inclusive(". ").map(str::trim) {
            if !ours.cost.contains(sentence) {
                ours.cost = format!("{} {sentence}", ours.cost).trim().to_owned();
            }
        }

        ours.overrides.extend(theirs.overrides);
        ours.behaviour = ours.behaviour.take().or(theirs.behaviour);
        ours.timeline.extend(theirs.timeline);
        ours.nodes.extend(theirs.nodes);
        ours.closes_sessions |= theirs.closes_sessions;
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
        };
        let changed = patch.apply(plan)?;

        let behaviour = self.release.unwrap_or(behaviour);
        if behaviour.binaries().is_none() {
            changed.check_shutdown_options(behaviour).ok()?;
        }
        Some((Arc::new(changed), behaviour))
    }
}

/// Names the groups of clients that `overrides` change, as in "the clients `web` and `jobs`".
pub(crate) fn name_clients(overrides: &[String]) -> String {
    let mut groups = Vec::new();
    for key in overrides.iter().filter_map(|text| override_key(text)) {
        if let Some((group, _)) = key.rsplit_once(':') {
            groups.push(format!("`{group}`"));
        }
    }
    groups.dedup();
    format!("the clients {}", join_with_and(&groups))
}

/// Returns the part of a value of `--set` that names its target and setting.
fn override_key(text: &str) -> Option<&str> {
    text.split_once('=').map(|(key, _)| key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn combined_changes_name_the_same_clients_and_the_same_cost_once() {
        let change = |setting: &str, description, cost| {
            CandidateChange::of_settings(setting, vec![setting.to_owned()], description, cost)
        };
        let first = change(
            "a:x=1",
            "Change the clients `a`. Do X.",
            "X is slow. It is rare.",
        );
        let second = change(
            "a:y=1",
            "Change the clients `a`. Do Y.",
            "It is rare. Y is big.",
        );
        let other = change("b:y=1", "Change the clients `b`. Do Y.", "");

        let all = CandidateChange::all_of(&[first, second, other]).unwrap();

        assert_eq!(
            all.change.description,
            "Change the clients `a`. Do X. Do Y. Change the clients `b`. Do Y."
        );
        assert_eq!(all.change.cost, "X is slow. It is rare. Y is big.");
    }
}
