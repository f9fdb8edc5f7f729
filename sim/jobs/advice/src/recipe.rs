//! The recipe of a modelled client's library, and the parameters that simulate it.
//!
//! A group that names a real library gets that library's recipe, or nothing, because nobody can paste
//! a parameter of the model. Any other group gets the general remedy that its diagnosis names.

use rebound_engine::Duration;
use rebound_recipes::{FittedRecipe, KnownLibrary, RecipeExcerpt, RecipeTag, RecipeUse};
use rebound_sim::client::preset;
use rebound_sim::scenario::{ClientGroup, Plan};
use schemars::JsonSchema;
use serde::Serialize;

use crate::setting_edit::SettingEdit;

/// The recipe of a client library.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct RecipeAdvice {
    /// The library, and the version with which the recipe was tested.
    pub library: String,
    /// The lines that apply to this deployment.
    pub excerpts: Vec<RecipeExcerpt>,
}

/// The switch of one group of clients to the recipe of its library.
pub(crate) struct GroupRecipe {
    pub group: String,
    /// See [`RecipeAdvice::library`].
    pub library: String,
    pub excerpt: RecipeExcerpt,
    pub settings: Vec<SettingEdit>,
    /// True if the group then no longer sends `CLIENT CAPA redirect`.
    pub turns_redirects_off: bool,
}

impl GroupRecipe {
    /// Returns `None` if the library of the group at `index` has no recipe, or already follows it.
    pub fn of(plan: &Plan, index: usize) -> Option<GroupRecipe> {
        let current = preset_name(plan, index)?;
        let library = KnownLibrary::with_recipe_for(current)?;
        let improved = preset(&format!("{current}-recipe"))?;

        // A group with parameters of its own stands for another client, and they would override the
        // recipe's in a simulation.
        let group = &plan.groups[index];
        if preset(current)?.policy() != group.policy {
            return None;
        }

        let usage = usage_of(group);
        let recipe = FittedRecipe::new(library, usage.clone())?;

        // The presets of older releases are only aliases of a recipe.
        let mut excerpt = recipe.excerpt_with_price();
        let mut older_releases = library.presets.iter().rev().skip(1);
        if older_releases.any(|range| current.starts_with(range.preset)) {
            let upgrade = format!(
                "The figures are those of {}, so upgrade first.",
                recipe.title()
            );
            excerpt.notes.insert(0, upgrade);
        }

        // The excerpt adapts its timeouts to a blocking call, so the simulation must do that too.
        let mut settings = vec![SettingEdit::new("preset", improved.name).at(&group.name)];
        let is_long = usage.read_timeout() > RecipeUse::default().read_timeout();
        let policy = improved.policy();
        let (parameter, own_timeout) = match policy.socket_timeout() {
            Some(timeout) => ("keepalive.max_silence", Some(timeout)),
            None => ("command_timeout", policy.command_timeout),
        };
        let sets_timeout =
            recipe.printed_purposes().contains(&RecipeTag::Timeout) && own_timeout.is_some();
        if usage.blocks_endlessly {
            settings.push(SettingEdit::new(parameter, "null").at(&group.name));
        } else if is_long && sets_timeout {
            let timeout = usage.read_timeout();
            settings.push(SettingEdit::new(parameter, timeout).at(&group.name));
        }

        Some(GroupRecipe {
            group: group.name.clone(),
            library: recipe.title().to_owned(),
            excerpt,
            settings,
            turns_redirects_off: group.policy.capa && !policy.capa,
        })
    }
}

/// Returns the properties of a group's policy and workload that select the lines of a recipe.
pub(crate) fn usage_of(group: &ClientGroup) -> RecipeUse {
    let mode = if group.policy.cluster.is_some() {
        "cluster"
    } else if group.policy.sentinel.is_some() {
        "sentinel"
    } else {
        // The clients reach the primary through a name or a proxy.
        "dns"
    };

    let workload = &group.workload;
    let mut usage = RecipeUse {
        mode: mode.to_owned(),
        subscribes: workload.mix.subscribe > 0 || workload.mix.ssubscribe > 0,
        ..RecipeUse::default()
    };
    if workload.mix.blpop > 0 {
        usage.longest_command = workload.blpop_timeout;
        usage.blocks_endlessly = workload.blpop_timeout == Duration::ZERO;
    }
    usage
}

/// Returns the preset of the group at `index`, if the scenario names one.
pub fn preset_name(plan: &Plan, index: usize) -> Option<&str> {
    Some(&plan.library_of(index)?.preset)
}

/// Returns whether the group at `index` names a library that exists, and not a generic client.
pub(crate) fn names_real_library(plan: &Plan, index: usize) -> bool {
    let named = preset_name(plan, index).and_then(preset);
    named.is_some_and(|preset| preset.release.is_some())
}

/// Returns whether the library of the group at `index` may have all of these parameters. A real
/// library is known to have only those that the scenario sets itself.
pub(crate) fn may_have(plan: &Plan, index: usize, parameters: &[SettingEdit]) -> bool {
    let library = plan.library_of(index);
    let is_written = |edit: &SettingEdit| library.is_some_and(|library| library.sets(edit.key));
    !names_real_library(plan, index) || parameters.iter().all(is_written)
}
