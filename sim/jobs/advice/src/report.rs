//! The stored forms of a change to a scenario, and of the fix for a finding.

use rebound_recipes::RecipeExcerpt;
use rebound_sim::results::{CheckId, Harm};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::patch::{NodeFieldEdit, TimelineStepEdit};
use crate::steps::Runbook;

/// The result of the search for a change that reduces the worst harm of a run or a sweep.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FindingFix {
    /// The finding's check.
    pub check: CheckId,
    /// The finding's cause.
    pub cause: String,
    /// The harm that the change is to reduce. Missing if the clients suffered none, so that the
    /// findings of `check` stand for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub harm: Option<Harm>,
    /// The evidence for `change`.
    pub status: FixStatus,
    /// The sentence that must be read before the change, because a harm remains.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caveat: Option<String>,
    /// The change. Missing if none was found.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<SuggestedScenarioChange>,
    /// The effect and the price that the reruns showed, as sentences. Without a change, it is the
    /// reason why the search was cut short, or else empty.
    pub outcome: String,
    /// The warning against a change that suits the diagnosis, but did harm in the reruns.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rejected: Option<String>,
    /// The counts of the reruns. Missing if no change was run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reruns: Option<FixReruns>,
    /// The command that tries the change, or searches with a larger budget.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    /// A change that helps only against a lesser harm. Missing if one is offered for the worst.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lesser_fix: Option<Box<FindingFix>>,
}

impl FindingFix {
    /// Returns its change, unless that is a trade-off or was never run. A report prints no other.
    pub fn offered_change(&self) -> Option<&SuggestedScenarioChange> {
        if self.status == FixStatus::NotRun {
            return None;
        }
        self.change.as_ref().filter(|change| !change.is_trade_off)
    }

    /// Returns the fix for a lesser harm, unless that is a trade-off.
    pub fn offered_lesser_fix(&self) -> Option<&FindingFix> {
        let lesser = self.lesser_fix.as_deref();
        lesser.filter(|lesser| lesser.offered_change().is_some())
    }

    /// Returns the part whose change the reader can try: this one, or else that for a lesser harm.
    pub fn actionable(&self) -> &FindingFix {
        self.offered_lesser_fix().unwrap_or(self)
    }

    /// Returns the release that ends the finding, if the fix is only an upgrade.
    pub fn plain_upgrade(&self) -> Option<&str> {
        let change = self.offered_change()?;
        let is_partial = self.reruns.is_some_and(|reruns| reruns.flagged_after > 0);
        if is_partial || !change.overrides.is_empty() || change.edits_file() {
            return None;
        }
        change.version.as_deref()
    }
}

/// The evidence for a fix.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FixStatus {
    /// An exact test of paired seeds shows its gain.
    Confirmed,
    /// The diagnosis names it, and the reruns improved, but too few had the finding to rule out luck.
    Unconfirmed,
    /// Only the diagnosis names it. Earlier releases stored such changes, and no report offers them.
    NotRun,
    /// No change is known, or none helped.
    NoneFound,
    /// The best change reduces the harm, but adds a worse one. No report offers it.
    TradeOff,
}

/// The seeds that ran without and with a fix.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FixReruns {
    /// Their number.
    pub seeds: u64,
    /// The number with a finding of the check without the fix.
    pub flagged_before: u64,
    /// The number with the fix.
    pub flagged_after: u64,
    /// The number with the harm without the fix. The results of release `70d0671` lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub harmed_before: Option<u64>,
    /// The number with the fix. Above zero, the gain is partial.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub harmed_after: Option<u64>,
}

/// A change that an operator can make.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SuggestedScenarioChange {
    /// The change, in a sentence.
    pub description: String,
    /// The cost that the runs do not measure, in a sentence.
    pub cost: String,
    /// True if runs show that it reduces a harm, and adds no worse one. It may still have a price. In a
    /// `fix`, only the status `confirmed` sets it.
    pub recommended: bool,
    /// True if it reduces a harm only by adding a worse one. It is then not recommended.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_trade_off: bool,
    /// The settings, as `KEY=VALUE` for `--set`.
    pub overrides: Vec<String>,
    /// The release to which it upgrades the servers, for `--behaviour`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "behaviour")]
    pub version: Option<String>,
    /// The edits of the timeline, in ascending order.
    pub timeline: Vec<TimelineStepEdit>,
    /// The edits of the nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeFieldEdit>,
    /// True if the `health_check` of each name gets `closes_connections`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub closes_sessions: bool,
    /// The new `rise` of each proxy's `health_check`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proxy_rise: Option<u8>,
    /// The instructions for making its changes to running servers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub runbooks: Vec<Runbook>,
    /// The lines that make its changes to the clients' code.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recipes: Vec<RecipeExcerpt>,
}

impl SuggestedScenarioChange {
    /// Returns whether options alone cannot apply it.
    pub fn edits_file(&self) -> bool {
        !self.timeline.is_empty()
            || !self.nodes.is_empty()
            || self.closes_sessions
            || self.proxy_rise.is_some()
    }
}
