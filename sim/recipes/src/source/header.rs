//! The fields in a recipe's first comment.

use rebound_engine::Duration;

use super::{RecipeScope, RecipeSyntaxError, comment, parse_version, unexpected};
use crate::version::LibraryVersion;

#[derive(Debug, Default)]
pub(crate) struct RecipeHeader {
    /// The name and the tested version, as in `redis-py 8.2.1`.
    pub title: String,
    pub requires: Option<LibraryVersion>,
    pub modes: RecipeScope,
    pub prices: Vec<RecipeRemark>,
    pub limits: Vec<RecipeRemark>,
    /// Present if the read timeout ends a quiet subscription. Its `since` is the release with the fix.
    pub subscription: Option<RecipeRemark>,
    pub longest_block: Duration,
    pub markers: Vec<String>,
}

/// The sentences of a price or a limit.
#[derive(Debug)]
pub(crate) struct RecipeRemark {
    pub scope: RecipeScope,
    pub text: String,
    /// True if the scorecard shows it only with a frozen server.
    pub is_about_freeze: bool,
}

impl RecipeHeader {
    pub(super) fn parse<'a>(
        lines: impl Iterator<Item = &'a str>,
    ) -> Result<RecipeHeader, RecipeSyntaxError> {
        let mut fields: Vec<String> = Vec::new();
        for line in lines {
            let text = comment(line).ok_or_else(|| unexpected(line, "a comment"))?;
            match fields.last_mut() {
                Some(field) if text.starts_with(' ') => {
                    field.push(' ');
                    field.push_str(text.trim_start());
                }
                _ => fields.push(text.to_owned()),
            }
        }

        let mut header = RecipeHeader::default();
        for field in &fields {
            header.read_field(field)?;
        }
        Ok(header)
    }

    fn read_field(&mut self, field: &str) -> Result<(), RecipeSyntaxError> {
        let (label, value) = field
            .split_once(": ")
            .ok_or_else(|| unexpected(field, "`NAME: VALUE`"))?;
        let (name, list) = label.split_once(" (").unwrap_or((label, "all"));
        let scope = RecipeScope::parse(list.trim_end_matches(')'))?;

        match name {
            "Recipe" => self.title = value.to_owned(),
            "Requires" => self.requires = Some(parse_version(value)?),
            "Modes" => self.modes = RecipeScope::parse(value)?,
            "Price" => self.prices.push(RecipeRemark {
                scope,
                text: value.to_owned(),
                is_about_freeze: false,
            }),
            "Limit" => self.limits.push(read_limit(scope, value)),
            "Subscription" => self.subscription = Some(read_limit(scope, value)),
            "Blocks" => self.longest_block = parse_seconds(value)?,
            "Marker" => self.markers.push(value.to_owned()),
            // Only the scorecard reads the bound.
            "Recovery" => {}
            _ => return Err(unexpected(name, "a field of the header")),
        }
        Ok(())
    }
}

fn read_limit(mut scope: RecipeScope, value: &str) -> RecipeRemark {
    // Without another cause, `dns` and `sentinel` name the cause as well as the mode.
    if scope.tags.is_empty() {
        let modes = scope.modes.iter();
        scope.tags = modes.filter_map(|mode| mode.parse().ok()).collect();
    }

    let (text, failovers) = value.split_once(" Fails: ").unwrap_or((value, ""));
    RecipeRemark {
        scope,
        text: text.to_owned(),
        is_about_freeze: failovers == "frozen-primary",
    }
}

fn parse_seconds(text: &str) -> Result<Duration, RecipeSyntaxError> {
    text.strip_suffix(" s")
        .and_then(|number| number.parse().ok())
        .map(Duration::secs)
        .ok_or_else(|| unexpected(text, "whole seconds, such as `10 s`"))
}
