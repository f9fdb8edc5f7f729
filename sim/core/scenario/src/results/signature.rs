//! The signature by which findings of different runs are matched.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{CheckId, Finding};

/// The identity of a finding across runs: its check, cause and redirect pattern. It ignores the
/// client and the length of the chain.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FindingSignature {
    /// The check.
    pub check: CheckId,
    /// Its cause.
    pub cause: String,
    /// The redirect pattern, such as `A B A`: the nodes that redirected the command, lettered in
    /// order of appearance, up to the first repetition. Missing if the finding has no redirects.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hops: Option<String>,
}

impl FindingSignature {
    /// Returns the signature of `finding`.
    pub fn of(finding: &Finding) -> FindingSignature {
        FindingSignature {
            check: finding.check,
            cause: finding.cause.clone(),
            hops: hops_signature(finding),
        }
    }
}

fn hops_signature(finding: &Finding) -> Option<String> {
    let mut nodes: Vec<&str> = Vec::new();
    let mut letters: Vec<String> = Vec::new();
    for hop in &finding.chain {
        let known = nodes.iter().position(|node| *node == hop.what.node);
        let place = known.unwrap_or_else(|| {
            nodes.push(&hop.what.node);
            nodes.len() - 1
        });
        let letter = ('A'..='Z').nth(place);
        letters.push(letter.map_or_else(|| format!("N{}", place + 1), String::from));
        if known.is_some() {
            break;
        }
    }
    (!letters.is_empty()).then(|| letters.join(" "))
}

impl fmt::Display for FindingSignature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let by = if self.cause.starts_with("by-") {
            ""
        } else {
            "by "
        };
        write!(f, "{} {by}{}", self.check.name(), self.cause)?;
        match &self.hops {
            Some(hops) => write!(f, ", redirected by {hops}"),
            None => Ok(()),
        }
    }
}
