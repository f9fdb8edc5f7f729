//! The edits with which a scenario simulates a change.

use rebound_sim::scenario::{Plan, ScenarioOverride, validate_document};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// An edit of a timeline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
#[serde(rename = "StepReplacement")]
pub struct TimelineStepEdit {
    /// The index of a step in the unchanged `timeline`.
    pub index: usize,
    /// The steps that replace it, as a scenario file writes them.
    pub steps: Vec<Value>,
}

/// A new value for a field of a node, which `--set` does not reach.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct NodeFieldEdit {
    /// The index of an entry in `nodes`.
    pub node: usize,
    /// The field of that entry.
    pub field: String,
    /// The value. Null removes the field.
    pub value: Option<String>,
}

/// Edits of one scenario.
#[derive(Default, PartialEq, Eq)]
pub struct ScenarioPatch {
    /// The settings, as `KEY=VALUE` for `--set`.
    pub overrides: Vec<String>,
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
    /// Returns the edited scenario, unless it is invalid.
    pub fn apply(&self, plan: &Plan) -> Option<Plan> {
        let overrides = self.overrides.iter().map(|text| text.parse().ok());
        let overrides: Vec<ScenarioOverride> = overrides.collect::<Option<_>>()?;
        self.apply_to_file(plan)?.with_overrides(&overrides).ok()
    }

    /// Applies only the edits that `--set` cannot make.
    pub fn apply_to_file(&self, plan: &Plan) -> Option<Plan> {
        let edits_proxies = self.closes_sessions || self.proxy_rise.is_some();
        if self.timeline.is_empty() && self.nodes.is_empty() && !edits_proxies {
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
        for (index, _) in &plan.extensions().proxies {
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
