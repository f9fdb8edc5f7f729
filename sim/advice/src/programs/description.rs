//! The words of a remedy for one program: what to upgrade, what to set, and what no option fixes.

use std::collections::BTreeSet;

use itertools::Itertools;
use rebound_diagnosis::report::ClientRemedy;
use rebound_recipes::{CONNECT_TIMEOUT, FittedRecipe, RecipeTag};

use super::profile::ClientProfile;
use super::remedy::ProgramRemedy;
use crate::report::SuggestedScenarioChange;

const JVM_DNS_CACHE: &str = "The JVM's DNS cache keeps an address for 30 s by default: set the \
    security property networkaddress.cache.ttl=5, or pass -Dsun.net.inetaddr.ttl=5.";

/// The settings that the traffic can show.
const SETTING_NAMES: [(RecipeTag, &str); 3] = [
    (RecipeTag::Timeout, "a read timeout"),
    (RecipeTag::Connect, "a connect timeout"),
    (RecipeTag::DeadConnection, "TCP keepalive"),
];

impl ProgramRemedy {
    /// Returns the causes whose options the report must print with this remedy.
    pub fn causes(&self, profile: &ClientProfile) -> BTreeSet<RecipeTag> {
        let parts = self.parts(&profile.usage);
        let mut causes: BTreeSet<RecipeTag> = parts
            .into_iter()
            .flat_map(|(_, tags)| tags)
            .chain(self.related_causes())
            .copied()
            .collect();

        // A JVM that leaves its server would dial the cached address of that server next.
        let gains_keepalive = causes.contains(&RecipeTag::DeadConnection)
            && !profile.usage.in_place.contains(&RecipeTag::DeadConnection);
        let leaves_server = gains_keepalive || causes.contains(&RecipeTag::Readonly);
        if profile.is_jvm && leaves_server {
            causes.insert(RecipeTag::Dns);
        }
        causes
    }

    /// Returns the remedy as sentences.
    pub fn describe(&self, profile: &ClientProfile) -> String {
        if let Self::Untested(change) = self {
            return describe_untested(change);
        }
        if let Self::FixTls(warning) = self {
            return format!("Correct the program's TLS settings: {warning}.");
        }

        let recipes = profile.recipes_for(self.causes(profile));
        let limits_for = |cause| {
            recipes
                .iter()
                .flat_map(move |recipe| recipe.limits_in_fault(cause, profile.has_met_freeze))
        };
        let has_option_for = |cause| recipes.iter().any(|recipe| recipe.has_option_for(cause));
        let has_written_option_for = |cause| {
            recipes
                .iter()
                .any(|recipe| recipe.has_written_option_for(cause))
        };

        let mut sentences: Vec<String> = recipes.iter().filter_map(FittedRecipe::upgrade).collect();
        let mut limits: Vec<&str> = Vec::new();
        if self.has_exhausted_timeouts() {
            limits.extend(limits_for(RecipeTag::Timeout));
        }

        for (sentence, tags) in self.parts(&profile.usage) {
            if let Some(&cause) = tags.first() {
                let own_limits = limits_for(cause).collect_vec();
                limits.extend(&own_limits);

                // A framework's user can only set its options. A limit says what to do without one.
                let is_replaced = if has_option_for(cause) {
                    recipes.iter().all(FittedRecipe::is_of_framework)
                } else if has_written_option_for(cause) {
                    true
                } else {
                    // A limit about another fault still shows that the library lacks the option.
                    let has_other_options = recipes.iter().filter_map(point_to_options).count() > 0;
                    !own_limits.is_empty() || (has_other_options && profile.has_limit_for(cause))
                };
                if is_replaced {
                    continue;
                }
            }
            sentences.push(fill_in_timeouts(sentence, profile));
        }

        if self.is_about_routing()
            && let Some(library) = profile.routing_library()
        {
            sentences.push(format!(
                "If {library} chooses the nodes, Rebound knows no option of it that changes this."
            ));
        }
        if *self == Self::Diagnosed(ClientRemedy::ResolveAgain) && profile.is_jvm {
            sentences.push(JVM_DNS_CACHE.to_owned());
        }
        if !self.has_exhausted_timeouts() {
            sentences.extend(name_settings_in_place(&recipes));
        }

        sentences.extend(recipes.iter().filter_map(name_written_options));
        sentences.extend(recipes.iter().filter_map(point_to_options));
        sentences.extend(limits.into_iter().map(str::to_owned));
        sentences.into_iter().unique().join(" ")
    }
}

fn fill_in_timeouts(sentence: &str, profile: &ClientProfile) -> String {
    let read_seconds = profile.usage.read_timeout_seconds();
    let connect_seconds = CONNECT_TIMEOUT.as_nanos() / 1_000_000_000;
    sentence
        .replace("{timeout}", &read_seconds.to_string())
        .replace("{connect}", &connect_seconds.to_string())
}

fn name_settings_in_place(recipes: &[FittedRecipe]) -> Option<String> {
    let settings: BTreeSet<RecipeTag> = recipes
        .iter()
        .flat_map(FittedRecipe::settings_in_place)
        .collect();
    if settings.is_empty() {
        return None;
    }

    let names = SETTING_NAMES
        .iter()
        .filter(|(setting, _)| settings.contains(setting))
        .map(|(_, name)| name)
        .join(" and ");
    Some(format!(
        "The client already has {names}, which did not suffice."
    ))
}

fn point_to_options(recipe: &FittedRecipe) -> Option<String> {
    let purposes = recipe.printed_purposes();
    if purposes.is_empty() {
        return None;
    }

    let mut advice = format!(
        "In {}, set the options marked {}.",
        recipe.name(),
        marks(&purposes)
    );
    if recipe.is_compiled() {
        advice += " If they are set already, no known option removes this.";
    }
    Some(advice)
}

/// A run does not show whether the options in a program's code reach the client that failed.
fn name_written_options(recipe: &FittedRecipe) -> Option<String> {
    let purposes = recipe.written_purposes();
    if purposes.is_empty() {
        return None;
    }

    let mut sentence = format!(
        "The program's code already has {}'s options for {}.",
        recipe.name(),
        marks(&purposes)
    );
    if recipe.printed_purposes().is_empty() {
        sentence += " If they reach every client, no known option removes this.";
    }
    Some(sentence)
}

fn marks(purposes: &BTreeSet<RecipeTag>) -> String {
    purposes.iter().map(|tag| format!("[{tag}]")).join(", ")
}

fn describe_untested(change: &SuggestedScenarioChange) -> String {
    let how = match &change.behaviour {
        Some(release) => {
            format!("with `--version {release}`, or with that release as `--server`")
        }
        None => "after the change".to_owned(),
    };
    let sentences = format!("{} {}", change.description, change.cost);
    format!("{} Not run: repeat the test {how}.", sentences.trim_end())
}
