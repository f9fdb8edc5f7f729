//! When two findings are the same.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{CheckId, Finding, RunReport};

/// What must be alike in two runs that show the same: the check, its cause, and how the command was
/// sent about. How often it was, and whose command it is, does not matter.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Same {
    /// The check.
    pub check: CheckId,
    /// Its cause.
    pub cause: String,
    /// The nodes that redirected the command up to the first that did so again, by letters in order of
    /// appearance, such as `A B A`; missing if the finding has no redirects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hops: Option<String>,
}

impl Same {
    /// What a finding has in common with those that are the same.
    pub fn of(finding: &Finding) -> Same {
        Same {
            check: finding.check,
            cause: finding.cause.clone(),
            hops: hops(finding),
        }
    }

    /// The first of a run's findings that is the same.
    pub fn find<'r>(&self, report: &'r RunReport) -> Option<&'r Finding> {
        let mut findings = report.findings.iter();
        findings.find(|finding| Same::of(finding) == *self)
    }
}

fn hops(finding: &Finding) -> Option<String> {
    let mut nodes: Vec<&str> = Vec::new();
    let mut letters: Vec<String> = Vec::new();
    for hop in &finding.chain {
        let known = nodes.iter().position(|node| *node == hop.what.node);
        let place = known.unwrap_or_else(|| {
            nodes.push(&hop.what.node);
            nodes.len() - 1
        });
        // 16 nodes at most.
        letters.push(char::from(b'A' + place as u8).to_string());
        if known.is_some() {
            break;
        }
    }
    (!letters.is_empty()).then(|| letters.join(" "))
}

impl fmt::Display for Same {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} by {}", self.check.name(), self.cause)?;
        match &self.hops {
            Some(hops) => write!(f, ", redirected by {hops}"),
            None => Ok(()),
        }
    }
}
