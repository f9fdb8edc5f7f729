//! The choice of a recipe's options and lines for one program.

use std::collections::BTreeSet;

use crate::source::{
    ClientRecipe, EndlessVariant, RecipeBlock, RecipeOption, RecipeSection, comment, indentation,
};
use crate::usage::{RecipeTag, RecipeUse};

/// The spellings of the constant that an excerpt fits to the program's longest call.
pub(crate) const READ_TIMEOUT_NAMES: [&str; 2] = ["READ_TIMEOUT_SECONDS", "readTimeoutSeconds"];

impl RecipeOption<'_> {
    /// Returns whether the program lacks it, and can gain from it.
    fn is_useful(&self, usage: &RecipeUse) -> bool {
        let breaks_call = usage.blocks_endlessly && self.if_endless != EndlessVariant::Unchanged;
        let is_present = self.is_in_place(usage) || usage.written.contains(&self.purpose);
        self.is_relevant(usage) && !breaks_call && !is_present
    }

    /// Returns whether it addresses one of the program's causes.
    ///
    /// An option that ends a wait can serve another cause, as when a timeout makes a library fetch
    /// the slot map. It does so only if the program has had to wait.
    pub(crate) fn is_relevant(&self, usage: &RecipeUse) -> bool {
        use RecipeTag::{Connect, DeadConnection, Timeout};

        let ends_wait = matches!(self.purpose, Timeout | Connect | DeadConnection);
        if ends_wait && usage.has_waited == Some(false) {
            return usage.causes.contains(&self.purpose);
        }
        self.scope.has_any(&usage.causes)
    }

    /// Returns whether the program already has this setting.
    ///
    /// Keepalive is observed on every connection, but a timeout only where it expires. If a run
    /// names that timeout as a cause, another connection lacks it.
    pub(crate) fn is_in_place(&self, usage: &RecipeUse) -> bool {
        let is_lacking_elsewhere =
            self.purpose != RecipeTag::DeadConnection && usage.causes.contains(&self.purpose);
        usage.in_place.contains(&self.purpose) && !is_lacking_elsewhere
    }

    fn lines(&self, usage: &RecipeUse) -> Vec<String> {
        if usage.predates(self.scope.since) {
            return Vec::new();
        }

        // Whatever the causes are, an excerpt builds a new client, on which the call must still work.
        if usage.blocks_endlessly
            && let EndlessVariant::Replaced(code) = self.if_endless
        {
            let first = self.comments[0];
            let (comment_start, _) = first.split_once('[').unwrap_or_default();
            return vec![
                format!("{comment_start}Set this only on the client that waits without a limit."),
                format!("{}{code}", indentation(first)),
            ];
        }

        if !self.is_useful(usage) {
            return Vec::new();
        }
        let lines = self.comments.iter().chain(&self.code);
        lines.map(|line| (*line).to_owned()).collect()
    }
}

impl ClientRecipe<'_> {
    fn sections_in(&self, mode: &str) -> impl Iterator<Item = &RecipeSection<'_>> {
        let is_supported = self.header.modes.has_mode(mode);
        self.sections
            .iter()
            .filter(move |section| is_supported && section.scope.has_mode(mode))
    }

    pub(crate) fn options_in(&self, mode: &str) -> impl Iterator<Item = &RecipeOption<'_>> {
        self.sections_in(mode)
            .flat_map(|section| &section.blocks)
            .filter_map(|block| match block {
                RecipeBlock::Option(option) => Some(option),
                RecipeBlock::Line(_) => None,
            })
    }

    /// Returns the options for the program's causes, including those that its version lacks.
    pub(crate) fn useful_options(&self, usage: &RecipeUse) -> Vec<&RecipeOption<'_>> {
        self.options_in(&usage.mode)
            .filter(|option| option.is_useful(usage))
            .collect()
    }

    /// Returns the code that a report prints for this program.
    pub fn code_for(&self, usage: &RecipeUse) -> String {
        let printed_tags: BTreeSet<RecipeTag> = self
            .options_in(&usage.mode)
            .filter(|option| !option.lines(usage).is_empty())
            .flat_map(|option| option.scope.tags.iter().copied())
            .collect();

        let mut lines = Vec::new();
        for section in self.sections_in(&usage.mode) {
            let scope = &section.scope;
            let is_needed = scope.tags.is_empty() || scope.has_any(&printed_tags);
            if !is_needed || scope.is_only_in_whole_file || usage.predates(scope.since) {
                continue;
            }

            for block in &section.blocks {
                match block {
                    RecipeBlock::Line(line) => lines.push((*line).to_owned()),
                    RecipeBlock::Option(option) => lines.extend(option.lines(usage)),
                }
            }
        }

        fit_read_timeout(&mut lines, usage.read_timeout_seconds());
        lines.dedup_by(|line, previous| line.is_empty() && previous.is_empty());
        lines.join("\n").trim().to_owned()
    }
}

/// Sets the constant for the read timeout, or removes it with its comment if no line uses it.
fn fit_read_timeout(lines: &mut Vec<String>, seconds: u64) {
    let names_constant = |line: &String| {
        comment(line).is_none() && READ_TIMEOUT_NAMES.iter().any(|name| line.contains(name))
    };
    let Some(definition) = lines.iter().position(names_constant) else {
        return;
    };

    if !lines[definition + 1..].iter().any(names_constant) {
        let earlier = lines[..definition].iter().rev();
        let comments = earlier.take_while(|line| comment(line).is_some()).count();
        lines.drain(definition - comments..=definition);
    } else if let Some((name, value)) = lines[definition].split_once(" = ") {
        let terminator = value.trim_start_matches(|c: char| c.is_ascii_digit());
        lines[definition] = format!("{name} = {seconds}{terminator}");
    }
}
