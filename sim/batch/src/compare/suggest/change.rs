//! A change that `compare --suggest` tries, and its application to a scenario.

use std::sync::Arc;

use rebound_sim::scenario::{ScenarioOverride, parse};
use serde_json::Value;

use crate::compare::variants::{ScenarioVariant, SuggestedScenarioChange, TimelineStepEdit};

/// A change that may help, with its short name.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct CandidateChange {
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
            },
        }
    }

    /// Creates a change of the timeline, unless there is no edit.
    pub fn of_steps(
        label: &str,
        edits: impl Iterator<Item = TimelineStepEdit>,
        description: &str,
        cost: &str,
    ) -> Option<CandidateChange> {
        let mut candidate = CandidateChange::of_settings(label, Vec::new(), description, cost);
        candidate.change.timeline = edits.collect();
        (!candidate.change.timeline.is_empty()).then_some(candidate)
    }

    /// Returns both changes as one, unless both edit the timeline or the same setting.
    pub fn combined(&self, other: &CandidateChange) -> Option<CandidateChange> {
        let (ours, theirs) = (&self.change, &other.change);
        let key = |text: &String| text.split_once('=').map(|(key, _)| key.to_owned());
        let is_shared = |one| theirs.overrides.iter().any(|it| key(it) == key(one));
        let both_edit_steps = !ours.timeline.is_empty() && !theirs.timeline.is_empty();
        if both_edit_steps || ours.overrides.iter().any(is_shared) {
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
            },
        })
    }

    /// Returns `baseline` with the change, or `None` if that is not a valid scenario.
    pub fn apply(&self, baseline: &ScenarioVariant) -> Option<ScenarioVariant> {
        let mut plan = baseline.plan.as_ref().clone();
        if !self.change.timeline.is_empty() {
            let mut fields = plan.runnable_fields();
            let timeline = fields.get_mut("timeline")?.as_array_mut()?;
            for edit in self.change.timeline.iter().rev() {
                timeline.splice(edit.index..=edit.index, edit.steps.iter().cloned());
            }
            let edited = parse(&Value::Object(fields).to_string(), &plan.path).ok()?;
            let overrides = plan.overrides;
            plan = edited.with_programs_of(&baseline.plan).ok()?;
            plan.overrides = overrides;
        }
        let overrides = self.change.overrides.iter().map(|text| text.parse().ok());
        let overrides: Vec<ScenarioOverride> = overrides.collect::<Option<_>>()?;
        let plan = Arc::new(plan.with_overrides(&overrides).ok()?);
        if baseline.behaviour.binaries().is_none() {
            plan.check_shutdown_options(baseline.behaviour).ok()?;
        }
        let label = self.label.clone();
        Some(ScenarioVariant::new(label, plan, baseline.behaviour))
    }
}
