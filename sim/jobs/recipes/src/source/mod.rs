//! The reader of a recipe's file, whose comments give it its structure.
//!
//! The header ends at the first blank line. An indented comment continues a field.
//!
//! | Field | Meaning |
//! |---|---|
//! | `Recipe: redis-py 8.2.1` | The library or framework, and the tested version |
//! | `Requires: 5.0` | The oldest client library with which the code outside the options works |
//! | `Modes: dns, cluster` | The supported modes, unless it supports all |
//! | `Recovery (cluster): 10 s` | The bound against which the scorecard judges |
//! | `Price (resend): …` | The cost of the options with this purpose. Each purpose needs one. |
//! | `Limit (dns, readonly): …` | What no option fixes, for these modes and causes. After `Fails:`, it lists the failovers that the scorecard expects to fail. |
//! | `Subscription (since 8.1): …` | The read timeout ends a quiet subscription, unless the library has this version. A program that subscribes gets this limit instead. |
//! | `Blocks: 10 s` | A framework's longest blocking call |
//! | `Marker: bull:*:marker` | The keys that wake a framework's workers, which identify it |
//!
//! | Comment in the code | Meaning |
//! |---|---|
//! | `[resend, since 6.0] …` | An option, with its purpose and the client library that it needs. Its code ends at a comment, a blank line or less indentation. |
//! | `If a call blocks without a limit: CODE` | As an option's last comment, its code for such a program |
//! | `If a call blocks without a limit, omit this.` | Such a program does not get the option |
//! | `--- cluster, resend` | A section for these modes, if an option with one of these purposes is printed. `all` has no condition. |
//! | `--- whole-file` | A section that no excerpt has. It checks the installed version, as a report does for an excerpt. |
//!
//! An excerpt gives the constant `READ_TIMEOUT_SECONDS` the program's value. The code must stay
//! valid without the options that an old library or a call without a limit rules out.

mod code;
mod header;

use std::collections::BTreeSet;

use rebound_engine::Duration;
use thiserror::Error;

pub(crate) use code::{EndlessVariant, RecipeBlock, RecipeOption, RecipeSection};
pub(crate) use header::{RecipeHeader, RecipeRemark};

use crate::usage::RecipeTag;
use crate::version::LibraryVersion;

pub(crate) const MODES: [&str; 4] = ["standalone", "dns", "sentinel", "cluster"];

/// A comment that the reader does not understand.
#[derive(Debug, Error)]
#[error("found `{found}`, but expected {expected}")]
pub struct RecipeSyntaxError {
    found: String,
    expected: &'static str,
}

fn unexpected(found: &str, expected: &'static str) -> RecipeSyntaxError {
    RecipeSyntaxError {
        found: found.to_owned(),
        expected,
    }
}

/// The tested configuration of one library or framework.
#[derive(Debug)]
pub struct ClientRecipe<'a> {
    pub(crate) header: RecipeHeader,
    pub(crate) sections: Vec<RecipeSection<'a>>,
}

impl<'a> ClientRecipe<'a> {
    /// Reads the text of a recipe's file.
    pub fn parse(text: &'a str) -> Result<ClientRecipe<'a>, RecipeSyntaxError> {
        let mut lines = text.lines();
        let header = RecipeHeader::parse(lines.by_ref().take_while(|line| !line.is_empty()))?;
        let sections = code::parse_sections(lines)?;
        Ok(ClientRecipe { header, sections })
    }

    /// Returns the longest blocking call that a framework makes by itself.
    pub fn longest_block(&self) -> Duration {
        self.header.longest_block
    }
}

/// The list that says where a section, an option or a limit applies.
#[derive(Debug, Default)]
pub(crate) struct RecipeScope {
    modes: Vec<&'static str>,
    pub tags: BTreeSet<RecipeTag>,
    pub since: Option<LibraryVersion>,
    pub is_only_in_whole_file: bool,
}

impl RecipeScope {
    fn parse(list: &str) -> Result<RecipeScope, RecipeSyntaxError> {
        let mut scope = RecipeScope::default();

        for word in list.split(',').map(str::trim) {
            if let Some(version) = word.strip_prefix("since ") {
                scope.since = Some(parse_version(version)?);
            } else if let Some(mode) = MODES.into_iter().find(|mode| *mode == word) {
                scope.modes.push(mode);
            } else if word == "whole-file" {
                scope.is_only_in_whole_file = true;
            } else if word != "all" {
                let tag = word
                    .parse()
                    .map_err(|_| unexpected(word, "a mode or a tag"))?;
                scope.tags.insert(tag);
            }
        }

        Ok(scope)
    }

    /// Reads the list of an option or a price, in which `dns` and `sentinel` are tags instead of modes.
    fn parse_causes(list: &str) -> Result<RecipeScope, RecipeSyntaxError> {
        let mut scope = RecipeScope::parse(list)?;
        for word in scope.modes.drain(..) {
            let tag = word.parse().map_err(|_| unexpected(word, "a tag"))?;
            scope.tags.insert(tag);
        }
        Ok(scope)
    }

    pub(crate) fn has_mode(&self, mode: &str) -> bool {
        self.modes.is_empty() || self.modes.contains(&mode)
    }
}

fn parse_version(text: &str) -> Result<LibraryVersion, RecipeSyntaxError> {
    LibraryVersion::parse(text).ok_or_else(|| unexpected(text, "a version such as 6.0"))
}

/// Returns the text of a comment that fills its line.
pub(crate) fn comment(line: &str) -> Option<&str> {
    let line = line.trim_start();
    line.strip_prefix("# ").or_else(|| line.strip_prefix("// "))
}

pub(crate) fn indentation(line: &str) -> &str {
    &line[..line.len() - line.trim_start().len()]
}
