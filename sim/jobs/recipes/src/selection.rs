//! The lines of a recipe that suit a program's mode, its library's version and its blocking calls.

use std::collections::BTreeSet;

use crate::source::{
    ClientRecipe, EndlessVariant, RecipeBlock, RecipeOption, RecipeSection, comment, indentation,
};
use crate::usage::{RecipeTag, RecipeUse};

/// The spellings of the constant that an excerpt fits to the program's longest call.
pub(crate) const READ_TIMEOUT_NAMES: [&str; 2] = ["READ_TIMEOUT_SECONDS", "readTimeoutSeconds"];

impl RecipeOption<'_> {
    /// Returns whether it would break the program's blocking call.
    pub(crate) fn breaks_call(&self, usage: &RecipeUse) -> bool {
        usage.blocks_endlessly && self.if_endless != EndlessVariant::Unchanged
    }

    /// Returns its comments and its code, or nothing if the program cannot have it.
    pub(crate) fn lines(&self, usage: &RecipeUse) -> Vec<String> {
        if usage.predates(self.scope.since) {
            return Vec::new();
        }
        if !self.breaks_call(usage) {
            let lines = self.comments.iter().chain(&self.code);
            return lines.map(|line| (*line).to_owned()).collect();
        }

        let EndlessVariant::Replaced(code) = self.if_endless else {
            return Vec::new();
        };
        let first = self.comments[0];
        let (comment_start, _) = first.split_once('[').unwrap_or_default();
        vec![
            format!("{comment_start}Set this only on the client that waits without a limit."),
            format!("{}{code}", indentation(first)),
        ]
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

    /// Returns the code that a report prints for this program.
    pub fn code_for(&self, usage: &RecipeUse) -> String {
        let printed_tags: BTreeSet<RecipeTag> = self
            .options_in(&usage.mode)
            .filter(|option| !option.lines(usage).is_empty())
            .map(|option| option.purpose)
            .collect();

        let mut lines = Vec::new();
        for section in self.sections_in(&usage.mode) {
            let scope = &section.scope;
            let is_needed = scope.tags.is_empty() || !scope.tags.is_disjoint(&printed_tags);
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
