//! The record of the values that a scenario has taken from the defaults of format 1.

use std::collections::BTreeMap;

use rebound_server::valkey::Behaviour;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::json_path;
use super::plan::Plan;

/// The values that a scenario has taken from the defaults of format 1, by the path of their field.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct FormerDefaults(BTreeMap<String, String>);

impl FormerDefaults {
    /// Returns whether the scenario has taken none.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the sentences for a report, if there are values.
    pub fn notice(&self) -> Option<String> {
        // A large cluster can have a value for each node.
        const MOST_LISTED: usize = 12;

        if self.is_empty() {
            return None;
        }

        // The fields of the whole scenario come before those in lists.
        let (in_lists, others): (Vec<_>, Vec<_>) =
            self.0.iter().partition(|(path, _)| path.contains('['));
        let listed = others.into_iter().chain(in_lists).take(MOST_LISTED);
        let mut values: Vec<String> = listed
            .map(|(path, value)| format!("{path} \"{value}\""))
            .collect();
        if self.0.len() > MOST_LISTED {
            values.push(format!("and {} more", self.0.len() - MOST_LISTED));
        }
        Some(format!(
            "The defaults of an earlier release (format 1) apply: {}. Format 2 has today's.",
            values.join(", ")
        ))
    }

    /// Adds the texts that `stated` has below `path`, and that `written` lacks.
    pub(super) fn add_differences(&mut self, path: &str, written: &Value, stated: &Value) {
        match stated {
            _ if written == stated => {}
            Value::Object(fields) => {
                for (key, inner) in fields {
                    self.add_differences(&json_path::join(path, key), &written[key], inner);
                }
            }
            Value::Array(items) => {
                for (index, item) in items.iter().enumerate() {
                    self.add_differences(&format!("{path}[{index}]"), &written[index], item);
                }
            }
            Value::String(text) => drop(self.0.insert(path.to_owned(), text.clone())),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }

    /// Removes the values that overrides have replaced in `document`.
    pub(super) fn retain_those_in(&mut self, document: &mut Value) {
        self.0.retain(|path, taken| {
            // A change to a library's parameter turns its name into an object.
            json_path::get_mut(document, path)
                .is_some_and(|value| value.get("preset").unwrap_or(value) == taken)
        });
    }
}

impl Plan {
    /// Returns the former defaults that apply in runs under `versions`.
    pub fn former_defaults(&self, versions: &[&Behaviour]) -> FormerDefaults {
        let mut taken = self.former_defaults.clone();
        if !versions.iter().any(|run| run.name == self.version.name) {
            taken.0.remove("version");
        }
        taken
    }
}
