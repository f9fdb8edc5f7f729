//! A change that `compare --suggest` tries, and its application to a scenario.

use std::sync::Arc;

use rebound_sim::scenario::Plan;

use crate::advice::server::{ScenarioPatch, ServerChange};
use crate::compare::variants::{ScenarioVariant, SuggestedScenarioChange};

/// A change that may help, with its short name.
#[derive(Clone, Debug)]
pub(super) struct CandidateChange {
    pub label: String,
    pub change: SuggestedScenarioChange,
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
                timeline: Vec::new(),
                closes_sessions: false,
                runbooks: Vec::new(),
                recipes: Vec::new(),
            },
        }
    }

    /// Creates a change on the servers' side, unless no edit of `plan` simulates it.
    pub fn of_servers(change: ServerChange, plan: &Plan) -> Option<CandidateChange> {
        let patch = change.patch(plan);
        if patch == ScenarioPatch::default() {
            return None;
        }

        let runbook = change.runbook(plan);
        Some(CandidateChange {
            label: change.label(plan),
            change: SuggestedScenarioChange {
                description: runbook.purpose.clone(),
                cost: runbook.price.clone(),
                recommended: false,
                overrides: patch.overrides,
                timeline: patch.timeline,
                closes_sessions: patch.closes_sessions,
                runbooks: vec![runbook],
                recipes: Vec::new(),
            },
        })
    }

    /// Returns both changes as one, unless both edit the timeline or the same setting.
    pub fn combined(&self, other: &CandidateChange) -> Option<CandidateChange> {
        let ours = &self.change;
        let theirs = &other.change;

        let shares_setting = ours.overrides.iter().any(|own| {
            (theirs.overrides.iter()).any(|foreign| override_key(own) == override_key(foreign))
        });
        let both_edit_steps = !ours.timeline.is_empty() && !theirs.timeline.is_empty();
        if both_edit_steps || shares_setting {
            return None;
        }

        Some(CandidateChange {
            label: format!("{} and {}", self.label, other.label),
            change: SuggestedScenarioChange {
                description: format!("{} {}", ours.description, theirs.description),
                cost: format!("{} {}", ours.cost, theirs.cost),
                recommended: false,
                overrides: [&ours.overrides[..], &theirs.overrides].concat(),
                timeline: [&ours.timeline[..], &theirs.timeline].concat(),
                closes_sessions: ours.closes_sessions || theirs.closes_sessions,
                runbooks: [&ours.runbooks[..], &theirs.runbooks].concat(),
                recipes: [&ours.recipes[..], &theirs.recipes].concat(),
            },
        })
    }

    /// Returns `baseline` with the change, or `None` if that is not a valid scenario.
    pub fn apply(&self, baseline: &ScenarioVariant) -> Option<ScenarioVariant> {
        let patch = ScenarioPatch {
            overrides: self.change.overrides.clone(),
            timeline: self.change.timeline.clone(),
            closes_sessions: self.change.closes_sessions,
        };
        let plan = Arc::new(patch.apply(&baseline.plan)?);
        if baseline.behaviour.binaries().is_none() {
            plan.check_shutdown_options(baseline.behaviour).ok()?;
        }
        let label = self.label.clone();
        Some(ScenarioVariant::new(label, plan, baseline.behaviour))
    }
}

/// Returns the part of a value of `--set` that names its target and setting.
fn override_key(text: &str) -> Option<&str> {
    text.split_once('=').map(|(key, _)| key)
}
