//! A rejected command line, on which edits can be tried.

use std::ops::Range;

use clap::builder::StyledStr;
use clap::error::{ContextKind, ErrorKind};
use clap::{Arg, ArgMatches, Command};
use itertools::Itertools;
use rebound_sim::scenario::shell_word;

/// A command line with a valid subcommand.
pub struct RejectedLine<'a> {
    pub program: &'a Command,
    pub command: &'a Command,
    pub words: &'a [String],
    /// The index of the subcommand in `words`.
    pub command_index: usize,
}

/// An option as it was typed: `--name`, `--name VALUE` or `--name=VALUE`.
pub struct TypedOption<'a> {
    pub name: &'a str,
    /// The word that follows, unless that is another option.
    pub value: Option<&'a str>,
    /// The indexes of its words.
    pub span: Range<usize>,
}

impl<'a> RejectedLine<'a> {
    pub fn new(program: &'a Command, words: &'a [String]) -> Option<RejectedLine<'a>> {
        (1..words.len()).find_map(|command_index| {
            let command = program.find_subcommand(&words[command_index])?;
            Some(RejectedLine {
                program,
                command,
                words,
                command_index,
            })
        })
    }

    pub fn usage(&self) -> StyledStr {
        let name = format!("rebound {}", self.command.get_name());
        let command = self
            .command
            .clone()
            .styles(self.program.get_styles().clone());
        command.bin_name(name).render_usage()
    }

    /// Returns the words between the subcommand and `--`, with their indexes.
    pub fn arguments(&self) -> impl Iterator<Item = (usize, &'a str)> {
        let words = self.words.iter().map(String::as_str).enumerate();
        words
            .skip(self.command_index + 1)
            .take_while(|(_, word)| *word != "--")
    }

    /// Finds the first use of `--name`.
    pub fn option(&self, name: &'a str) -> Option<TypedOption<'a>> {
        self.arguments().find_map(|(index, word)| {
            let rest = word.strip_prefix("--")?.strip_prefix(name)?;
            if !rest.is_empty() {
                let value = Some(rest.strip_prefix('=')?);
                return Some(TypedOption {
                    name,
                    value,
                    span: index..index + 1,
                });
            }

            let next = self.words.get(index + 1).map(String::as_str);
            let value = next.filter(|next| !next.starts_with('-'));
            let span = index..index + 1 + usize::from(value.is_some());
            Some(TypedOption { name, value, span })
        })
    }

    /// Returns the words with `span` replaced.
    pub fn edited(&self, span: Range<usize>, replacement: &[&str]) -> Vec<String> {
        let mut words = self.words.to_vec();
        words.splice(span, replacement.iter().map(ToString::to_string));
        words
    }

    pub fn parse(&self, words: &[String]) -> Result<ArgMatches, clap::Error> {
        self.program.clone().try_get_matches_from(words)
    }

    /// Returns the hint to replace `span`, if the line is valid afterwards.
    pub fn try_edit(&self, span: Range<usize>, replacement: &[&str]) -> Option<String> {
        self.parse(&self.edited(span.clone(), replacement)).ok()?;
        Some(self.describe_edit(span, replacement))
    }

    pub fn describe_edit(&self, span: Range<usize>, replacement: &[&str]) -> String {
        let old = self.words[span]
            .iter()
            .map(|word| shell_word(word))
            .join(" ");
        let new = replacement.iter().map(|word| shell_word(word)).join(" ");
        format!("replace `{old}` with `{new}`")
    }
}

/// Returns the long names of a command's options.
pub fn option_names(command: &Command) -> Vec<&str> {
    command.get_arguments().filter_map(Arg::get_long).collect()
}

/// Returns the word that clap did not expect, if that is the error.
pub fn unknown_argument(error: &clap::Error) -> Option<String> {
    if error.kind() != ErrorKind::UnknownArgument {
        return None;
    }
    error.get(ContextKind::InvalidArg).map(ToString::to_string)
}
