//! The selection of candidates from the [changes to clients](crate::advice::client).

use rebound_sim::client::preset;
use rebound_sim::scenario::Plan;

use crate::advice::change::{CandidateChange, name_clients};
use crate::advice::client::{
    ModelledRemedy, RecipeChange, imitates_library_with_recipe, preset_name,
};

/// Returns the changes that are worth a run whatever the diagnosis: a recipe for each library, and
/// the use of Sentinels that the clients ignore.
pub(super) fn candidate_changes(plan: &Plan) -> Vec<CandidateChange> {
    let mut changes = recipes(plan);
    changes.extend(connect_through_sentinel(plan));
    changes
}

/// Returns the change that applies a diagnosed remedy to the groups that have no recipe. If none of
/// those groups needs it, returns the recipes instead.
pub(super) fn for_remedy(plan: &Plan, remedy: ModelledRemedy) -> Vec<CandidateChange> {
    let overrides = remedy.overrides(plan);
    if overrides.is_empty() {
        return recipes(plan);
    }

    let price = format!(
        "{} This ran only on a model of the clients, and not every library can do it.",
        remedy.price()
    );
    let description = format!(
        "Change {}. {}",
        name_clients(&overrides),
        remedy.description()
    );
    vec![CandidateChange::of_settings(
        remedy.label(),
        overrides,
        &description,
        &price,
    )]
}

/// Returns one change for each library that has a recipe, which covers all of its groups.
fn recipes(plan: &Plan) -> Vec<CandidateChange> {
    let mut candidates: Vec<CandidateChange> = Vec::new();

    for index in 0..plan.modelled_groups().len() {
        if !imitates_library_with_recipe(plan, index) {
            continue;
        }
        let Some(recipe) = RecipeChange::of_group(plan, index) else {
            continue;
        };

        let label = recipe.phrase();
        let position = candidates.iter().position(|other| other.label == label);
        let position = position.unwrap_or_else(|| {
            candidates.push(CandidateChange::of_settings(
                &label,
                Vec::new(),
                "",
                "The recipe states its own price, under \"Price\".",
            ));
            candidates.len() - 1
        });

        let change = &mut candidates[position].change;
        change.overrides.extend(recipe.overrides);
        change.description = format!(
            "Build {} as {label} shows.",
            name_clients(&change.overrides)
        );
        for excerpt in recipe.advice.excerpts {
            if !change.recipes.contains(&excerpt) {
                change.recipes.push(excerpt);
            }
        }
    }

    candidates
}

/// Returns the change that gives each group a client for Sentinel, if any group lacks one. That is its
/// library's, or else one that follows Sentinel's guidelines.
fn connect_through_sentinel(plan: &Plan) -> Option<CandidateChange> {
    plan.sentinel.as_ref()?;

    let mut overrides = Vec::new();
    for (index, group) in plan.modelled_groups().iter().enumerate() {
        if group.policy.sentinel.is_none()
            && let Some(current) = preset_name(plan, index)
            && let Some(aware) = preset(&format!("{current}-sentinel")).or(preset("sentinel-aware"))
        {
            overrides.push(format!("{}:preset={}", group.name, aware.name));
        }
    }
    if overrides.is_empty() {
        return None;
    }

    let description = format!(
        "Make {} ask the Sentinels for the primary.",
        name_clients(&overrides)
    );
    Some(CandidateChange::of_settings(
        "connect through Sentinel",
        overrides,
        &description,
        "Clients must be able to reach the Sentinels.",
    ))
}
