//! A recipe as it applies to one program: its code, and what a report must say beside that.

use std::collections::BTreeSet;
use std::path::PathBuf;

use itertools::Itertools;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::libraries::KnownLibrary;
use crate::program_source::{ProgramSource, source_extensions};
use crate::source::{ClientRecipe, RecipeOption};
use crate::usage::{RecipeTag, RecipeUse};
use crate::version::LibraryVersion;

/// A preset imitates the whole recipe, and a modelled client does not show which writes are idempotent.
const OPTIONAL_RESEND: &str = "Set the options marked [resend] only if a write must never run \
    twice, because they turn resends into errors. The figures were measured with them.";

/// The lines of a recipe that apply to one program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RecipeExcerpt {
    /// The library or framework, and the version with which the recipe was tested.
    pub library: String,
    /// The name of the full recipe's file.
    pub file: String,
    /// Sentences to read before applying it. A needed upgrade comes first.
    pub notes: Vec<String>,
    /// Source code with the options that address the causes found.
    pub text: String,
}

/// A recipe, and one program's use of its library.
#[derive(Debug)]
pub struct FittedRecipe {
    pub(crate) library: &'static KnownLibrary,
    file: &'static str,
    recipe: ClientRecipe<'static>,
    usage: RecipeUse,
}

impl FittedRecipe {
    /// Returns `None` if the library has no recipe for the program's mode.
    pub fn new(library: &'static KnownLibrary, mut usage: RecipeUse) -> Option<FittedRecipe> {
        let file = library.recipe?;
        let mut recipe = file.parse();
        if !recipe.header.modes.has_mode(&usage.mode) {
            return None;
        }

        // The traffic does not show how a subscriber reads, so it may wait without a limit.
        if usage.subscribes
            && let Some(mut limit) = recipe.header.subscription.take()
        {
            let is_fixed = limit.scope.since.is_some() && usage.version >= limit.scope.since;
            if !is_fixed {
                usage.blocks_endlessly = true;
                limit.scope.tags.insert(RecipeTag::Timeout);
                recipe.header.limits.push(limit);
            }
        }

        Some(FittedRecipe {
            library,
            file: file.name,
            recipe,
            usage,
        })
    }

    /// Returns the name and the tested version, as in `redis-py 8.2.1`.
    pub fn title(&self) -> &str {
        &self.recipe.header.title
    }

    /// Returns the title without its version.
    pub fn name(&self) -> &str {
        let title = self.title();
        title.rsplit_once(' ').map_or(title, |(name, _)| name)
    }

    /// Returns whether it configures a framework, whose user does not write the calls.
    pub fn is_of_framework(&self) -> bool {
        self.library.built_on.is_some()
    }

    fn client_name(&self) -> &str {
        self.library.built_on.unwrap_or(self.name())
    }

    fn options(&self) -> Vec<&RecipeOption<'_>> {
        self.recipe.useful_options(&self.usage)
    }

    /// Returns whether an option that the program lacks addresses `cause`, at least after an upgrade.
    pub fn has_option_for(&self, cause: RecipeTag) -> bool {
        self.options()
            .iter()
            .any(|option| option.scope.tags.contains(&cause))
    }

    /// Returns the purposes of the options that are left out because the program has them.
    pub fn settings_in_place(&self) -> impl Iterator<Item = RecipeTag> {
        let usage = &self.usage;
        self.recipe
            .options_in(&usage.mode)
            .filter(|option| option.is_relevant(usage) && option.is_in_place(usage))
            .filter(|option| !usage.written.contains(&option.purpose))
            .map(|option| option.purpose)
    }

    fn written_options(&self) -> impl Iterator<Item = &RecipeOption<'_>> {
        let usage = &self.usage;
        self.recipe
            .options_in(&usage.mode)
            .filter(|option| option.is_relevant(usage) && usage.written.contains(&option.purpose))
    }

    /// Returns the purposes of the options that are left out because the program's code has them.
    pub fn written_purposes(&self) -> BTreeSet<RecipeTag> {
        self.written_options()
            .map(|option| option.purpose)
            .collect()
    }

    /// Returns whether an option in the program's code addresses `cause`.
    pub fn has_written_option_for(&self, cause: RecipeTag) -> bool {
        self.written_options()
            .any(|option| option.scope.tags.contains(&cause))
    }

    /// Returns whether a program in its language runs without its source, so that only the traffic
    /// can show its options.
    pub fn is_compiled(&self) -> bool {
        source_extensions(self.file).is_empty()
    }

    /// Returns the purpose of each option, and whether the `opened` files of the program have it.
    pub(crate) fn find_options(&self, opened: &BTreeSet<PathBuf>) -> Vec<(RecipeTag, bool)> {
        let source = ProgramSource::read(self.file, opened);
        let longest_timeout = self.usage.longest_read_timeout_seconds();

        // An option that the installed version lacks has no effect, so the user must upgrade.
        let find = |option: &RecipeOption<'_>| {
            let is_supported = !self.usage.predates(option.scope.since);
            let is_found = is_supported && source.has(option, longest_timeout);
            (option.purpose, is_found)
        };
        self.recipe.options_in(&self.usage.mode).map(find).collect()
    }

    /// Returns the purposes of the options in the excerpt.
    pub fn printed_purposes(&self) -> BTreeSet<RecipeTag> {
        self.options()
            .into_iter()
            .filter(|option| !self.usage.predates(option.scope.since))
            .map(|option| option.purpose)
            .collect()
    }

    /// Returns the sentences about what no option does for `cause`.
    pub fn limits_for(&self, cause: RecipeTag) -> impl Iterator<Item = &str> {
        self.limits_in_fault(cause, true)
    }

    /// Returns those of them that apply to a fault, which may have frozen a process.
    pub fn limits_in_fault(
        &self,
        cause: RecipeTag,
        has_freeze: bool,
    ) -> impl Iterator<Item = &str> {
        let limits = self.recipe.header.limits.iter();
        limits
            .filter(move |limit| has_freeze || !limit.is_about_freeze)
            .filter(|limit| limit.scope.has_mode(&self.usage.mode))
            .filter(move |limit| limit.scope.tags.contains(&cause))
            .map(|limit| limit.text.as_str())
    }

    /// Returns the oldest client library that has all options for the program's causes.
    fn needed_version(&self) -> Option<LibraryVersion> {
        let of_options = self
            .options()
            .iter()
            .map(|option| option.scope.since)
            .max()?;
        of_options.max(self.recipe.header.requires)
    }

    /// Returns the advice to upgrade, if the installed library lacks an option.
    pub fn upgrade(&self) -> Option<String> {
        let installed = self.usage.version?;
        let needed = self.needed_version().filter(|needed| installed < *needed)?;
        let mut advice = format!("Upgrade {} to {needed} or later first", self.client_name());
        if self.is_of_framework() {
            // A framework can pin the version of its client.
            advice += &format!(", with a {} that allows it", self.name());
        }

        if self.usage.predates(self.recipe.header.requires) {
            return Some(format!(
                "{advice}. Its version reads {installed}, with which the recipe does not work."
            ));
        }

        let lacking = self
            .options()
            .into_iter()
            .filter(|option| self.usage.predates(option.scope.since))
            .map(name_option)
            .unique()
            .join(" and ");
        Some(format!(
            "{advice}, and test again. Its version reads {installed}, which lacks or mishandles \
             {lacking}."
        ))
    }

    fn version_note(&self) -> Option<String> {
        if self.usage.version.is_some() {
            return self.upgrade();
        }

        Some(format!(
            "First check that you have {} {} or later. An older version can lack or mishandle an \
             option.",
            self.client_name(),
            self.needed_version()?
        ))
    }

    /// Says which clients the options must reach, and how to confirm that they did.
    fn placement_note(&self) -> String {
        let client = self.client_name();
        let place = if self.is_of_framework() {
            format!("Any {client} client that you build yourself needs that library's recipe.")
        } else {
            format!(
                "If a framework builds the client, they must reach each of its {client} \
                 connections. If it does not pass them on, give it a client or a pool of your own. \
                 A worker that exits on an error also needs a supervisor."
            )
        };

        format!(
            "Add these options to your own. {place} To confirm that they took effect, test again: \
             each row then passes, or says what is in place and what remains."
        )
    }

    /// Returns the excerpt for a program, unless no option addresses its causes.
    pub fn excerpt(&self) -> Option<RecipeExcerpt> {
        if self.printed_purposes().is_empty() {
            return None;
        }
        Some(self.excerpt_with([self.placement_note()]))
    }

    /// Returns the excerpt for modelled clients. No remedy stands beside it, so it states the
    /// recipe's price and limits itself.
    pub fn excerpt_with_price(&self) -> RecipeExcerpt {
        let prices = self.recipe.header.prices.iter();
        let prices = prices
            .filter(|price| price.scope.has_mode(&self.usage.mode))
            .map(|price| format!("Price: {}", price.text));

        let causes = self.usage.causes.iter();
        let limits = causes
            .flat_map(|cause| self.limits_for(*cause))
            .unique()
            .map(|limit| format!("Limit: {limit}"));

        let mut notes = prices.chain(limits).collect_vec();
        if self.printed_purposes().contains(&RecipeTag::Resend) {
            notes.insert(0, OPTIONAL_RESEND.to_owned());
        }
        self.excerpt_with(notes)
    }

    fn excerpt_with(&self, notes: impl IntoIterator<Item = String>) -> RecipeExcerpt {
        RecipeExcerpt {
            library: self.title().to_owned(),
            file: self.file.to_owned(),
            notes: self.version_note().into_iter().chain(notes).collect(),
            text: self.recipe.code_for(&self.usage),
        }
    }
}

/// Returns an option's code if that is one line, and otherwise its tags.
fn name_option(option: &RecipeOption<'_>) -> String {
    if let [line] = option.code[..] {
        format!("`{}`", line.trim().trim_end_matches([',', ';']))
    } else {
        format!("the option for [{}]", option.scope.tags.iter().join(", "))
    }
}
