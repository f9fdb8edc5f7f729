//! The patches for which a scenario's names of lines stand.
//!
//! `9.1` means the newest patch that Rebound knows, so its rules change with Rebound's releases. A
//! recorded run and a kept seed must keep theirs.

use std::collections::BTreeSet;

use rebound_server::valkey::{Behaviour, with_patch};
use serde_json::Value;

use super::ScenarioError;
use super::overrides::ScenarioOverride;
use super::plan::Plan;

/// The key of the override that [`pin`]s one patch.
pub(super) const KEY: &str = "patch";

/// The fields in which a process can have another version than the scenario.
const PROCESS_FIELDS: [&str; 4] = ["nodes", "sentinel", "timeline", "faults"];

/// Returns whether `document` has the random choices of one run.
pub(super) fn is_recording(document: &Value) -> bool {
    document["choices"].is_object()
}

/// Replaces the name of `patch`'s line by `patch`, in every version of `document`.
pub(super) fn pin(document: &mut Value, patch: &str) {
    visit_versions(document, &mut |name| *name = with_patch(name, patch));
}

pub(super) fn pin_all<'a>(document: &mut Value, patches: impl IntoIterator<Item = &'a str>) {
    for patch in patches {
        pin(document, patch);
    }
}

fn visit_versions(value: &mut Value, visit: &mut impl FnMut(&mut String)) {
    if let Value::Array(items) = value {
        for item in items {
            visit_versions(item, visit);
        }
    } else if let Value::Object(fields) = value {
        for (field, value) in fields {
            match (field.as_str(), value) {
                ("version", Value::String(name)) => visit(name),
                ("versions", Value::Array(names)) => {
                    for name in names {
                        if let Value::String(name) = name {
                            visit(name);
                        }
                    }
                }
                (_, value) => visit_versions(value, visit),
            }
        }
    }
}

impl Plan {
    /// Returns the patch of each line by whose name the scenario gives a process its own version.
    pub fn floating_patches(&self) -> BTreeSet<&'static str> {
        let mut patches = BTreeSet::new();
        for field in PROCESS_FIELDS {
            visit_versions(&mut self.written[field].clone(), &mut |name| {
                if let Some(release) = Behaviour::named(name).map(Behaviour::plain_release)
                    && release.release.is_valkey()
                    && with_patch(name, release.name) != *name
                {
                    patches.insert(release.name);
                }
            });
        }
        patches
    }

    /// Returns the plan in which those lines mean `patches`.
    pub fn under_patches(self, patches: &[String]) -> Result<Plan, ScenarioError> {
        let floating = self.floating_patches();
        let is_outdated = |patch: &&String| {
            let newest = Behaviour::named(patch).map(|release| release.newest_patch().name);
            newest.is_some_and(|newest| newest != *patch && floating.contains(newest))
        };

        let outdated = patches.iter().filter(is_outdated);
        let overrides: Vec<_> = outdated
            .map(|patch| ScenarioOverride::patch(patch))
            .collect();
        if overrides.is_empty() {
            return Ok(self);
        }
        self.with_overrides(&overrides)
    }
}
