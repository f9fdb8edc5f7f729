//! The meaning of a change for a drill: its figures, its instructions, and the guess that it rests on.

use rebound_advice::change::Change;
use rebound_advice::remedy::{Property, Remedy};
use rebound_advice::rule::ChangedFigures;
use rebound_advice::steps::TopologyChange;
use rebound_import::changes;
use rebound_import::deployment::ImportedDeployment;
use rebound_import::variation::{AssumedRange, Variation};
use rebound_sim::scenario::Plan;
use rebound_trial::figures::FailoverFigures;

use super::ChangeInstructions;
use crate::rehearsal::Rehearsal;

/// A guess on which a change depends.
pub struct ChangeCondition {
    /// A clause that follows "only if".
    pub clause: String,
    /// The input that would settle it.
    pub input: &'static str,
}

impl ChangeCondition {
    pub(super) fn describe(&self) -> String {
        format!(
            "The harm and this remedy apply only if {}, as the drills assume. Pass {} to settle that.",
            self.clause, self.input
        )
    }
}

pub(crate) fn any_has(changes: &[Change], property: Property) -> bool {
    changes.iter().any(|change| change.remedy.has(property))
}

/// Returns whether a change gives up data or availability in failures that no drill need show.
pub(crate) fn is_trade_off(change: &Change) -> bool {
    change.remedy.has(Property::RisksData) || change.remedy.has(Property::RisksAvailability)
}

/// Pairs the figures of a drill without and with `changes`, for the rule.
pub(crate) fn figures<'a>(
    changes: &[Change],
    before: &'a FailoverFigures,
    after: &'a FailoverFigures,
) -> ChangedFigures<'a> {
    ChangedFigures {
        before,
        after,
        enables_failover: any_has(changes, Property::EnablesFailover),
    }
}

pub(crate) fn instructions(
    change: &Change,
    deployment: &ImportedDeployment,
    earlier: &[Change],
    plan: &Plan,
) -> ChangeInstructions {
    if let Some(recipe) = &change.recipe {
        return ChangeInstructions::ClientRecipe(recipe.clone());
    }

    let earlier: Vec<&Remedy> = earlier.iter().map(|change| change.remedy).collect();
    ChangeInstructions::Runbook(changes::runbook(deployment, change.remedy, &earlier, plan))
}

/// Returns the condition of a remedy, if it changes something that no input shows.
pub(crate) fn condition(
    remedy: &Remedy,
    plan: &Plan,
    rehearsal: &Rehearsal<'_>,
    ranges: &[AssumedRange],
) -> Option<ChangeCondition> {
    if let Some((name, _)) = remedy.values(plan).first()
        && !rehearsal.options.overrides_key(name)
    {
        return Some(ChangeCondition {
            clause: format!("`{name}` still has its default"),
            input: rehearsal.deployment.missing_source(name)?,
        });
    }

    let mut extremes = ranges.iter().flat_map(|range| &range.extremes);
    let guesses_hosts = extremes.any(|extreme| matches!(extreme, Variation::Placement(_)));
    let topology = remedy.topology()?;

    if topology == TopologyChange::SeparateHosts && guesses_hosts {
        Some(ChangeCondition {
            clause: "the processes share a host".to_owned(),
            input: "--placement",
        })
    } else if topology == TopologyChange::FirstSentinels && rehearsal.options.mode.is_none() {
        Some(ChangeCondition {
            clause: "nothing else replaces a failed primary".to_owned(),
            input: "sentinel.conf or --mode",
        })
    } else {
        None
    }
}
