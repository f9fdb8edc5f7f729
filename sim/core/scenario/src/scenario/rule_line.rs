//! A line of a stated rule as the user wrote it, and the requests to which it applied.

use rebound_server::text::quoted;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A line of a stated rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RuleLineCoverage {
    /// The cases that it selects, such as `hand-over writes`.
    pub case: String,
    /// Its action, such as `hold 200ms then serve`.
    pub action: String,
    /// The requests to which it applied.
    pub requests: u64,
    /// The requests whose hold reached its limit, so that the action after `then` applied. Missing
    /// if the line has no `then`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub then: Option<u64>,
    /// True if it need not run: it restates the version, for commands that no client sends.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_idle: bool,
}

impl RuleLineCoverage {
    /// Returns the line in quotes.
    pub fn name(&self) -> String {
        format!("\"{}: {}\"", self.case, self.action)
    }

    /// Names the branch after `then`, as in `"then serve" of "hand-over"`.
    pub fn name_of_branch(&self) -> String {
        let branch = self.action.find("then").map(|start| &self.action[start..]);
        let branch = quoted(branch.unwrap_or_default());
        format!("{branch} of {}", self.name())
    }
}
