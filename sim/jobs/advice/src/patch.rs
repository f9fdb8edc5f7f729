//! The edits with which a scenario simulates a change.

use rebound_sim::scenario::steps::{self, StepSpec};
use rebound_sim::scenario::{Plan, ScenarioOverride, validate_document};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::setting_edit::SettingEdit;

/// An edit of a timeline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TimelineStepEdit {
    /// The index of a step in the unchanged `timeline`.
    pub index: usize,
    /// The steps that replace it, as a scenario file writes them.
    pub steps: Vec<Value>,
}

impl TimelineStepEdit {
    pub(crate) fn new(index: usize, new: &[StepSpec]) -> TimelineStepEdit {
        let steps = steps::write(new).as_array().cloned().unwrap_or_default();
        TimelineStepEdit { index, steps }
    }
}

/// A new value for a field of a node, which `--set` does not reach.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NodeFieldEdit {
    /// The index of an entry in `nodes`.
    pub node: usize,
    /// The field of that entry.
    pub field: String,
    /// The value. Null removes the field.
    pub value: Option<String>,
}

/// Edits of one scenario.
#[derive(Clone, Default)]
pub struct ScenarioPatch {
    /// The edits that `--set` can make.
    pub(crate) settings: Vec<SettingEdit>,
    /// The edits of the timeline, in ascending order.
    pub(crate) timeline: Vec<TimelineStepEdit>,
    /// The edits of nodes.
    pub(crate) nodes: Vec<NodeFieldEdit>,
    /// True if each proxy gets `closes_connections`.
    pub(crate) closes_sessions: bool,
    /// The new `rise` of each proxy.
    pub(crate) proxy_rise: Option<u8>,
}

impl ScenarioPatch {
    pub(crate) fn of_settings(settings: Vec<SettingEdit>) -> ScenarioPatch {
        ScenarioPatch {
            settings,
            ..ScenarioPatch::default()
        }
    }

    pub(crate) fn of_nodes(nodes: Vec<NodeFieldEdit>) -> ScenarioPatch {
        ScenarioPatch {
            nodes,
            ..ScenarioPatch::default()
        }
    }

    /// Returns whether options alone cannot apply it.
    pub(crate) fn edits_file(&self) -> bool {
        let edits_proxies = self.closes_sessions || self.proxy_rise.is_some();
        !self.timeline.is_empty() || !self.nodes.is_empty() || edits_proxies
    }

    /// Returns both patches as one, unless both edit the timeline or one setting.
    pub(crate) fn merge(mut self, other: ScenarioPatch) -> Option<ScenarioPatch> {
        let shares_setting = self.settings.iter().any(|own| {
            let mut foreign = other.settings.iter();
            foreign.any(|foreign| own.conflicts_with(foreign))
        });
        let both_edit_steps = !self.timeline.is_empty() && !other.timeline.is_empty();
        if shares_setting || both_edit_steps {
            return None;
        }

        self.settings.extend(other.settings);
        self.timeline.extend(other.timeline);
        self.nodes.extend(other.nodes);
        self.closes_sessions |= other.closes_sessions;
        self.proxy_rise = self.proxy_rise.or(other.proxy_rise);
        Some(self)
    }

    /// Returns the edited scenario, unless it is invalid.
    pub(crate) fn apply(&self, plan: &Plan) -> Option<Plan> {
        let overrides = self
            .settings
            .iter()
            .map(|edit| edit.to_string().parse().ok());
        let overrides: Vec<ScenarioOverride> = overrides.collect::<Option<_>>()?;
        self.apply_to_file(plan)?.with_overrides(&overrides).ok()
    }

    /// Applies only the edits that `--set` cannot make.
    pub fn apply_to_file(&self, plan: &Plan) -> Option<Plan> {
        if !self.edits_file() {
            return Some(plan.clone());
        }

        let mut document = Value::Object(plan.runnable_fields());
        for edit in self.timeline.iter().rev() {
            let timeline = document["timeline"].as_array_mut()?;
            timeline.splice(edit.index..=edit.index, edit.steps.iter().cloned());
        }
        for edit in &self.nodes {
            document["nodes"][edit.node][&edit.field] = edit.value.clone().into();
        }
        for (index, _) in &plan.proxies {
            let check = &mut document["names"][index]["health_check"];
            if self.closes_sessions {
                check["closes_connections"] = true.into();
            }
            if let Some(rise) = self.proxy_rise {
                check["rise"] = rise.into();
            }
        }

        let validated = validate_document(&document, &plan.path).ok()?;
        let mut edited = validated.with_programs_of(plan).ok()?;
        edited.overrides.clone_from(&plan.overrides);
        Some(edited)
    }
}
