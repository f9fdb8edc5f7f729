//! The selection of candidates from the [changes to clients](crate::advice::client).

use rebound_sim::client::preset;
use rebound_sim::scenario::Plan;

use crate::advice::change::CandidateChange;
use crate::advice::client::{
    ModelledRemedy, RecipeChange, imitates_library_with_recipe, preset_name,
};
use crate::advice::wording::name_clients;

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

    let caveat = "This ran only on a model of the clients, and not every library can do it.";
    vec![CandidateChange::of_clients(
        remedy.label(),
        overrides,
        remedy.description(),
        &[remedy.price(), caveat],
    )]
}

/// Returns one change for each library that has a recipe, which covers all of its groups.
fn recipes(plan: &Plan) -> Vec<CandidateChange> {
    let mut by_library: Vec<Vec<RecipeChange>> = Vec::new();
    for index in 0..plan.modelled_groups().len() {
        if imitates_library_with_recipe(plan, index)
            && let Some(recipe) = RecipeChange::of_group(plan, index)
        {
            let mut libraries = by_library.iter_mut();
            match libraries.find(|groups| groups[0].phrase() == recipe.phrase()) {
                Some(groups) => groups.push(recipe),
                None => by_library.push(vec![recipe]),
            }
        }
    }
    by_library.into_iter().map(combine_groups).collect()
}

/// Returns the change that applies one recipe to each of the `groups` that use its library.
fn combine_groups(groups: Vec<RecipeChange>) -> CandidateChange {
    let label = groups[0].phrase();
    let mut overrides = Vec::new();
    let mut excerpts = Vec::new();
    for group in groups {
        overrides.extend(group.overrides);
        for excerpt in group.advice.excerpts {
            if !excerpts.contains(&excerpt) {
                excerpts.push(excerpt);
            }
        }
    }

    let description = format!("Build {} as {label} shows.", name_clients(&overrides));
    let cost = "The recipe states its own price, under \"Price\".";
    let mut candidate = CandidateChange::of_settings(&label, overrides, &description, cost);
    candidate.change.recipes = excerpts;
    candidate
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
