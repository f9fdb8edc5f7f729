//! The versions that a comparison has without `--versions`.

use std::sync::Arc;

use rebound_batch::scenario_traits::ScenarioTraits;
use rebound_sim::scenario::{Plan, version_named};
use rebound_sim::valkey::{Base, Behaviour, Remedy};

use crate::commands::versions::newer_release;

/// The release candidate with the redirect loop of Valkey issue 821, and the fixes proposed for it.
const ISSUE_821_ROWS: [&str; 5] = [
    "8.0.0-rc1",
    "state-check",
    "pause-first",
    "combined",
    "merged",
];

/// The unreleased remedies, a list for each row.
const PROPOSALS: [&[Remedy]; 8] = [
    &[Remedy::TargetHolds],
    // Alone, the first of these can leave two primaries.
    &[Remedy::DemoteWhenConnected, Remedy::CheckedPromotion],
    &[Remedy::IdempotentPromotion],
    &[Remedy::EpochRedirect],
    &[Remedy::BounceGuard],
    &[Remedy::SlotsToldAtOnce],
    &[Remedy::FailoverAfterSlots],
    &[Remedy::StandsWhenSynced],
];

/// Returns the rows for `plans`: their own versions, then the remedies and releases that apply to
/// them. No two rows have the same rules.
pub fn for_scenarios(plans: &[Arc<Plan>]) -> Vec<&'static Behaviour> {
    let traits: Vec<ScenarioTraits> = plans.iter().map(|plan| ScenarioTraits::of(plan)).collect();
    let own = plans.iter().map(|plan| plan.version);
    let others = (plans.iter().zip(&traits))
        .flat_map(|(plan, traits)| alternatives(plan.version, traits))
        .filter(|row| (plans.iter()).all(|plan| plan.check_shutdown_options(row).is_ok()));

    let mut rows: Vec<&'static Behaviour> = Vec::new();
    for candidate in own.chain(others) {
        let is_repeated = rows
            .iter()
            .any(|row| (traits.iter()).all(|traits| traits.has_same_rules(row, candidate)));
        if !is_repeated {
            rows.push(candidate);
        }
    }
    rows
}

/// Returns the behaviours to compare with `own`, the version of a scenario.
fn alternatives(own: &'static Behaviour, traits: &ScenarioTraits) -> Vec<&'static Behaviour> {
    let mut rows = Vec::new();

    // The remedies for issue 821 change the hand-over of `FAILOVER`. Neither a cluster nor this
    // version's Sentinel sends that command.
    let is_managed = traits.has_cluster || traits.has_sentinel;
    if own.base == Base::V8_0_0Rc1 && (traits.runs_failover || !is_managed) {
        rows.extend(ISSUE_821_ROWS.into_iter().filter_map(Behaviour::named));
    }

    let latest = Behaviour::newest();
    rows.push(own.newest_patch());
    rows.extend(newer_release(own));
    rows.push(latest);

    // An upgrade comes before a proposal, so only a version that cannot be upgraded gets those.
    if own.release >= latest.release {
        let proposals = PROPOSALS.into_iter().filter(|row| traits.can_use(row[0]));
        rows.extend(proposals.filter_map(|remedies| with_remedies(own, remedies)));
    }
    rows
}

/// Returns `version` with `remedies`, if it can have all of them.
fn with_remedies(version: &Behaviour, remedies: &[Remedy]) -> Option<&'static Behaviour> {
    let mut name = version.name.to_owned();
    for remedy in remedies {
        name += &format!("+{}", remedy.name());
    }
    version_named(&name).ok()
}

/// Explains default `rows` that a reader could mistake.
pub fn note(rows: &[&Behaviour]) -> Option<&'static str> {
    let latest = Behaviour::newest();
    let is_proposal =
        |row: &&Behaviour| row.release >= latest.release && row.remedies.iter().next().is_some();

    if rows.len() == 1 {
        Some("No newer release or remedy applies. Name other versions with --versions.")
    } else if rows.iter().any(is_proposal) {
        Some("The remedies after a + are proposals, which no release has.")
    } else {
        None
    }
}
