//! The advice for clients: the recipe of their library, or a remedy in words if it has none.

use itertools::Itertools;
use rebound_batch::advice::client::general_sentence;
use rebound_batch::advice::recipe::{ClientRecipe, RecipeExcerpt, RecipeUse};
use rebound_batch::advice::server::rule::{HarmKind, OUTAGE_NOISE};
use rebound_batch::explain::ExplainedOutage;
use rebound_sim::client::preset;
use rebound_sim::results::Owner;
use rebound_sim::scenario::Plan;
use rebound_trial::observation::is_probe;
use schemars::JsonSchema;
use serde::Serialize;

use super::AdviceTarget;

/// The switch of one group of clients to the recipe of its library.
#[derive(Clone, PartialEq)]
pub struct RecipeChange {
    group: String,
    /// The preset that imitates the library with its recipe.
    preset: &'static str,
    pub advice: RecipeAdvice,
}

/// The recipe of a client library.
#[derive(Clone, PartialEq, Serialize, JsonSchema)]
pub struct RecipeAdvice {
    /// The library, and the version with which the recipe was tested.
    pub library: &'static str,
    /// The lines that apply to this deployment.
    pub excerpts: Vec<RecipeExcerpt>,
}

impl RecipeChange {
    /// Returns `None` if the group's library has no recipe, or already follows it.
    fn of_group(plan: &Plan, index: usize) -> Option<RecipeChange> {
        let current = preset_name(plan, index)?;
        let recipe = ClientRecipe::of_preset(current)?;
        let improved = preset(&format!("{current}-recipe"))?;

        let group = &plan.groups[index];
        let mode = if group.policy.cluster.is_some() {
            "cluster"
        } else if group.policy.sentinel.is_some() {
            "sentinel"
        } else {
            // The clients reach the primary through a name or a proxy.
            "dns"
        };
        let usage = RecipeUse {
            mode: mode.to_owned(),
            // The presets of older releases are only aliases of a recipe.
            has_current_release: improved.name.strip_suffix("-recipe") == Some(current),
            ..RecipeUse::default()
        };

        Some(RecipeChange {
            group: group.name.clone(),
            preset: improved.name,
            advice: RecipeAdvice {
                library: recipe.title(),
                excerpts: recipe.excerpts(&usage, None),
            },
        })
    }

    pub fn phrase(&self) -> String {
        format!("the recipe for {}", self.advice.library)
    }

    pub fn as_override(&self) -> String {
        format!("{}:preset={}", self.group, self.preset)
    }
}

fn preset_name(plan: &Plan, group: usize) -> Option<&str> {
    let policy = plan.written_policy(group);
    policy.as_str().or(policy["preset"].as_str())
}

/// Returns a change for each group that has one. A probe gets the library of its group.
pub fn recipes(plan: &Plan) -> impl Iterator<Item = RecipeChange> {
    plan.groups
        .iter()
        .positions(|group| !is_probe(&group.name))
        .filter_map(|index| RecipeChange::of_group(plan, index))
}

/// Returns the outage to which a client added the most, if that is a notable part of the harm.
pub(super) fn own_outage(target: AdviceTarget<'_>) -> Option<&ExplainedOutage> {
    if target.kind != HarmKind::Outage {
        return None;
    }

    let runs = target.row.evidence.iter();
    runs.filter_map(|run| run.outage.as_ref())
        .filter(|outage| outage.owned_ns(Owner::Client) > OUTAGE_NOISE.0)
        .max_by_key(|outage| outage.owned_ns(Owner::Client))
}

/// Returns the remedy that the diagnosis gives for a library without a recipe.
pub(super) fn general_remedy(target: AdviceTarget<'_>, plan: &Plan) -> Option<String> {
    let outage = own_outage(target)?;
    let index = plan
        .groups
        .iter()
        .position(|group| group.name == outage.group)?;
    if ClientRecipe::of_preset(preset_name(plan, index)?).is_some() {
        return None;
    }

    let remedy = general_sentence(*outage.remedies().first()?);
    Some(format!(
        "In the clients: {remedy} Rebound has no recipe for this library, so the effect is unknown."
    ))
}
