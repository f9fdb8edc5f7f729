//! A recipe as it applies to one program: its code, its prices, and the scorecard's evidence.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use itertools::Itertools;
use rebound_engine::Duration;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::libraries::KnownLibrary;
use crate::program_source::ProgramSource;
use crate::scorecard::{RecipeSymptom, ScorecardResult, ScorecardRow};
use crate::selection::READ_TIMEOUT_NAMES;
use crate::source::{
    ClientRecipe, EndlessVariant, RecipeOption, RecipeRemark, comment, indentation,
};
use crate::usage::{RecipeTag, RecipeUse};
use crate::version::LibraryVersion;

/// A preset imitates the whole recipe, and a modelled client does not show which writes are idempotent.
const OPTIONAL_RESEND: &str = "Set the options marked [resend] only if a write must never run \
    twice, because they turn resends into errors. The figures were measured with them.";

const ENDLESS_CALL: &str = "The program has a blocking call without a limit, which a read timeout \
    would break. Give that call a limit and test again, or it stays with a frozen server.";

/// A longer call needs a read timeout that delays the recovery beyond what the scorecard measured.
const LONGEST_SCORED_CALL: Duration = Duration::secs(5);

/// The time that `test` gives a client to follow the servers, unless `--max-outage` says otherwise.
const USUAL_RECOVERY_SECONDS: u64 = 10;

/// The longest failover of a built-in deployment. The scorecard counts from its end, and
/// `--max-outage` from its start.
const FAILOVER_SECONDS: u64 = 10;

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
    /// Those of the `notes` that say what the scorecard has measured in the program's failovers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub results: Vec<String>,
    /// True if the scorecard shows that it cures one of the program's failures. Otherwise a report
    /// has only its `results`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub helps: bool,
    /// The sentence that the program's library is older than the tested one, if it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub older_version: Option<String>,
    /// Source code with all options for the deployment's mode.
    pub text: String,
    /// The options in `text`. Missing for modelled clients, and up to release `28c4946`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub options: Vec<PricedOption>,
}

/// The settings of a recipe that have one purpose.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PricedOption {
    /// The tag in their comments, such as `timeout`.
    pub purpose: String,
    /// Their lines, without comments.
    pub code: String,
    /// Their cost, as sentences.
    pub price: String,
    /// True if the program's source or its traffic shows them. They may not reach all its clients.
    pub seems_set: bool,
}

/// The failovers that a program has failed, by name, each with its symptoms.
pub type FailedFailovers = Vec<(&'static str, Vec<RecipeSymptom>)>;

/// A recipe, and one program's use of its library.
#[derive(Debug)]
pub struct FittedRecipe {
    pub(crate) library: &'static KnownLibrary,
    file: &'static str,
    recipe: ClientRecipe<'static>,
    usage: RecipeUse,
    /// The reason why the program must do without a read timeout.
    untimed_reason: Option<String>,
}

impl FittedRecipe {
    /// Returns `None` if the library has no recipe for the program's mode.
    pub fn new(library: &'static KnownLibrary, usage: RecipeUse) -> Option<FittedRecipe> {
        let file = library.recipe?;
        let recipe = file.parse();
        if !recipe.header.modes.has_mode(&usage.mode) {
            return None;
        }

        Some(FittedRecipe {
            library,
            file: file.name,
            recipe,
            untimed_reason: usage.blocks_endlessly.then(|| ENDLESS_CALL.to_owned()),
            usage,
        })
    }

    /// Removes a read timeout that would end a quiet subscription. The traffic does not show how a
    /// subscriber reads, so it may wait without a limit.
    pub(crate) fn protect_subscription(&mut self) {
        if self.usage.subscribes
            && let Some(limit) = &self.recipe.header.subscription
        {
            let is_fixed = limit.scope.since.is_some() && self.usage.version >= limit.scope.since;
            if !is_fixed {
                self.usage.blocks_endlessly = true;
                self.untimed_reason = Some(limit.text.clone());
            }
        }
    }

    /// Returns the name and the tested version, as in `redis-py 8.2.1`.
    pub fn title(&self) -> &str {
        &self.recipe.header.title
    }

    fn name_and_version(&self) -> (&str, &str) {
        self.title().rsplit_once(' ').unwrap_or((self.title(), ""))
    }

    /// Returns the options that break no call, including those that the installed version lacks.
    fn harmless_options(&self) -> impl Iterator<Item = &RecipeOption<'_>> {
        let options = self.recipe.options_in(&self.usage.mode);
        options.filter(|option| !option.breaks_call(&self.usage))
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
        self.harmless_options().map(find).collect()
    }

    /// Returns the purposes of the options in the excerpt.
    pub fn printed_purposes(&self) -> BTreeSet<RecipeTag> {
        self.harmless_options()
            .filter(|option| !self.usage.predates(option.scope.since))
            .map(|option| option.purpose)
            .collect()
    }

    fn seems_set(&self, purpose: RecipeTag) -> bool {
        // The traffic shows an effect, and so cannot tell several options with one purpose apart.
        let options = self.harmless_options();
        let is_single = options.filter(|option| option.purpose == purpose).count() == 1;
        let is_observed = is_single && self.usage.in_place.contains(&purpose);
        is_observed || self.usage.written.contains(&purpose)
    }

    fn priced_options(&self) -> Vec<PricedOption> {
        let usage = &self.usage;
        let options = self.recipe.options_in(&usage.mode).collect_vec();
        let seconds = usage.read_timeout_seconds().to_string();

        let mut priced = Vec::new();
        for purpose in options.iter().map(|option| option.purpose).unique() {
            let own = options.iter().filter(|option| option.purpose == purpose);
            let mut code = own
                .clone()
                .flat_map(|option| bare_code(option, usage))
                .join("\n");
            if code.is_empty() {
                continue;
            }
            for name in READ_TIMEOUT_NAMES {
                code = code.replace(name, &seconds);
            }

            let price = if own.clone().all(|option| option.breaks_call(usage)) {
                "The client never gives up on a reply, so set this only where a call has no limit."
            } else {
                self.recipe.header.price_of(purpose).unwrap_or_default()
            };
            priced.push(PricedOption {
                purpose: purpose.to_string(),
                code,
                price: price.to_owned(),
                seems_set: self.seems_set(purpose),
            });
        }
        priced
    }

    /// Names the version of the library that the options need, unless the program has it.
    fn version_note(&self) -> Option<String> {
        let of_options = self.harmless_options().map(|option| option.scope.since);
        let needed = of_options.max()?.max(self.recipe.header.requires)?;
        let (name, _) = self.name_and_version();
        let client = self.library.built_on.unwrap_or(name);

        let Some(installed) = self.usage.version else {
            return Some(format!(
                "First check that you have {client} {needed} or later."
            ));
        };
        if installed >= needed {
            return None;
        }

        // That version need not cure the failure, so the note does not advise it.
        let fact = format!(
            "The whole recipe needs {client} {needed} or later. The program's version reads {installed}"
        );
        if self.usage.predates(self.recipe.header.requires) {
            return Some(format!("{fact}, with which the recipe does not work."));
        }

        let lacking = self
            .harmless_options()
            .filter(|option| self.usage.predates(option.scope.since))
            .map(|option| format!("[{}]", option.purpose))
            .unique()
            .join(", ");
        Some(format!(
            "{fact}, so the options for {lacking} are left out."
        ))
    }

    /// Explains why the program cannot have the read timeout with which the scorecard ran.
    fn timeout_note(&self) -> Option<String> {
        let mut options = self.recipe.options_in(&self.usage.mode);
        if !options.any(|option| option.if_endless != EndlessVariant::Unchanged) {
            return None;
        }
        if self.untimed_reason.is_some() {
            return self.untimed_reason.clone();
        }

        if self.usage.longest_command <= LONGEST_SCORED_CALL.max(self.recipe.longest_block()) {
            return None;
        }
        Some(format!(
            "The program's longest call needs a read timeout of {} s. Shorten that call, and test \
             again, to leave a frozen server sooner.",
            self.usage.read_timeout_seconds()
        ))
    }

    fn scorecard_row(&self, failover: &str) -> Option<ScorecardRow> {
        ScorecardRow::all().find(|row| {
            row.file == self.file && row.mode == self.usage.mode && row.failover == failover
        })
    }

    /// Returns what the scorecard shows about a symptom of the program in one failover.
    pub(crate) fn scorecard_result(
        &self,
        failover: &str,
        symptom: RecipeSymptom,
    ) -> ScorecardResult {
        let Some(row) = self.scorecard_row(failover) else {
            return ScorecardResult::Unmeasured;
        };

        let result = row.result(symptom, &self.usage);
        if symptom != RecipeSymptom::RepeatedWrite && self.timeout_note().is_some() {
            result.max(ScorecardResult::Unmeasured)
        } else {
            result
        }
    }

    fn cures(&self, failover: &str, symptom: RecipeSymptom) -> bool {
        match self.scorecard_result(failover, symptom) {
            ScorecardResult::Fixed => true,
            ScorecardResult::Absent => symptom == RecipeSymptom::Unanswered,
            ScorecardResult::Unmeasured | ScorecardResult::Remains => false,
        }
    }

    /// Returns the value of `--max-outage` that the recipe needs, if it needs one.
    fn outage_limit_seconds(&self) -> Option<u64> {
        let seconds = self.recipe.header.recovery_seconds(&self.usage.mode);
        (seconds > USUAL_RECOVERY_SECONDS).then_some(seconds + FAILOVER_SECONDS)
    }

    /// Says what the scorecard shows about each failed failover, in one paragraph.
    fn scorecard_note(&self, by_result: &BTreeMap<ScorecardResult, Vec<&str>>) -> String {
        let (name, tested) = self.name_and_version();
        let mut sentences = Vec::new();

        for (result, failovers) in by_result {
            let mut rows = failovers.iter().filter_map(|name| self.scorecard_row(name));
            let scope = if rows.any(|row| row.has_unrelated_failure(&self.usage)) {
                " for calls like the program's"
            } else {
                ""
            };

            let failovers = failovers.join(", ");
            sentences.push(match result {
                ScorecardResult::Fixed => {
                    format!("In the scorecard, the recipe fixes {failovers}{scope}.")
                }
                // Another program's pass says nothing about this one, unless the releases differ.
                ScorecardResult::Absent if self.outdated_version(tested).is_none() => continue,
                ScorecardResult::Absent => format!(
                    "In the scorecard, {name} {tested} passes {failovers}{scope}, even with its \
                     defaults."
                ),
                ScorecardResult::Unmeasured => continue,
                ScorecardResult::Remains => format!(
                    "The recipe does not fix {failovers} in the scorecard: that is a fault of \
                     {name} itself, also in {tested}."
                ),
            });
        }
        sentences.join(" ")
    }

    /// Returns the version of the program's library, if it is older than the `tested` one.
    fn outdated_version(&self, tested: &str) -> Option<LibraryVersion> {
        // The version of a framework's program is that of its client library.
        let is_outdated =
            self.library.built_on.is_none() && self.usage.predates(LibraryVersion::parse(tested));
        if is_outdated {
            self.usage.version
        } else {
            None
        }
    }

    /// Returns the limits of the recipe in the program's mode that concern its workloads.
    fn limits(&self) -> impl Iterator<Item = &RecipeRemark> {
        self.recipe.header.limits.iter().filter(|limit| {
            let is_for_subscribers = limit.scope.tags.iter().eq([&RecipeTag::Subscriber]);
            limit.scope.has_mode(&self.usage.mode) && (self.usage.subscribes || !is_for_subscribers)
        })
    }

    /// Returns the recipe for a program, with the scorecard's evidence about its failures.
    pub fn excerpt_for(&self, failed: &FailedFailovers) -> RecipeExcerpt {
        let mut by_result = BTreeMap::<ScorecardResult, Vec<&str>>::new();
        for (failover, symptoms) in failed {
            let results = symptoms
                .iter()
                .map(|symptom| self.scorecard_result(failover, *symptom));
            let result = results.max().unwrap_or(ScorecardResult::Unmeasured);
            by_result.entry(result).or_default().push(failover);
        }

        let helps = failed.iter().any(|(failover, symptoms)| {
            symptoms
                .iter()
                .any(|symptom| self.cures(failover, *symptom))
        });

        let mut results = vec![self.scorecard_note(&by_result)];
        results.retain(|note| !note.is_empty());
        if helps && let Some(seconds) = self.outage_limit_seconds() {
            results.push(format!("Test the recipe with --max-outage {seconds}s."));
        }

        // A library that cannot follow REDIRECT fails in that mode, where no scorecard has run it.
        let remaining = by_result
            .remove(&ScorecardResult::Remains)
            .unwrap_or_default();
        for limit in self.limits() {
            let explains_failure = limit.fails.iter().any(|name| remaining.contains(&&**name));
            if explains_failure || limit.scope.tags.contains(&RecipeTag::Redirect) {
                results.push(limit.text.clone());
            }
        }

        let (name, tested) = self.name_and_version();
        let older_version = self.outdated_version(tested).map(|installed| {
            format!("The program runs {name} {installed}, and the scorecard tested {tested}.")
        });

        let notes = self.timeout_note().into_iter().chain(results.clone());
        RecipeExcerpt {
            helps,
            results,
            older_version,
            options: self.priced_options(),
            ..self.excerpt_with(notes.collect())
        }
    }

    /// Returns the recipe for modelled clients, with its price and all its limits as notes.
    pub fn excerpt_with_price(&self) -> RecipeExcerpt {
        let purposes = self.printed_purposes();

        let mut notes = Vec::new();
        if purposes.contains(&RecipeTag::Resend) {
            notes.push(OPTIONAL_RESEND.to_owned());
        }
        let header = &self.recipe.header;
        let mut prices = purposes.iter().filter_map(|tag| header.price_of(*tag));
        notes.push(format!("Price: {}", prices.join(" ")));
        notes.extend(self.limits().map(|limit| format!("Limit: {}", limit.text)));

        self.excerpt_with(notes)
    }

    fn excerpt_with(&self, notes: Vec<String>) -> RecipeExcerpt {
        RecipeExcerpt {
            library: self.title().to_owned(),
            file: self.file.to_owned(),
            notes: self.version_note().into_iter().chain(notes).collect(),
            results: Vec::new(),
            helps: false,
            older_version: None,
            text: self.recipe.code_for(&self.usage),
            options: Vec::new(),
        }
    }
}

/// Returns an option's lines without its comments and its indentation.
fn bare_code(option: &RecipeOption<'_>, usage: &RecipeUse) -> Vec<String> {
    let indent = indentation(option.comments[0]);
    option
        .lines(usage)
        .iter()
        .filter(|line| comment(line).is_none())
        .map(|line| line.strip_prefix(indent).unwrap_or(line).to_owned())
        .collect()
}
