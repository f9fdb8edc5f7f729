//! The fields in a recipe's first comment.

use rebound_engine::Duration;

use super::{RecipeScope, RecipeSyntaxError, comment, parse_version, unexpected};
use crate::usage::RecipeTag;
use crate::version::LibraryVersion;

#[derive(Debug, Default)]
pub(crate) struct RecipeHeader {
    /// The name and the tested version, as in `redis-py 8.2.1`.
    pub title: String,
    pub requires: Option<LibraryVersion>,
    pub modes: RecipeScope,
    /// The bounds against which the scorecard judges, each with its modes.
    recoveries: Vec<(RecipeScope, Duration)>,
    prices: Vec<RecipeRemark>,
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
    /// The failovers that the recipe fails because of this limit.
    pub fails: Vec<String>,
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

    pub(crate) fn price_of(&self, purpose: RecipeTag) -> Option<&str> {
        let mut prices = self.prices.iter();
        let price = prices.find(|price| price.scope.tags.contains(&purpose))?;
        Some(&price.text)
    }

    /// Returns the time that the scorecard allows. A field that names the mode takes precedence.
    pub(crate) fn recovery_seconds(&self, mode: &str) -> u64 {
        let chosen = self
            .recoveries
            .iter()
            .filter(|(scope, _)| scope.has_mode(mode))
            .max_by_key(|(scope, _)| scope.modes.contains(&mode));
        chosen.map_or(0, |(_, bound)| bound.as_nanos() / 1_000_000_000)
    }

    fn read_field(&mut self, field: &str) -> Result<(), RecipeSyntaxError> {
        let (label, value) = field
            .split_once(": ")
            .ok_or_else(|| unexpected(field, "`NAME: VALUE`"))?;
        let (name, list) = label.split_once(" (").unwrap_or((label, "all"));
        let list = list.trim_end_matches(')');
        let scope = RecipeScope::parse(list)?;

        match name {
            "Recipe" => self.title = value.to_owned(),
            "Requires" => self.requires = Some(parse_version(value)?),
            "Modes" => self.modes = RecipeScope::parse(value)?,
            "Price" => self.prices.push(RecipeRemark {
                scope: RecipeScope::parse_causes(list)?,
                text: value.to_owned(),
                fails: Vec::new(),
            }),
            "Limit" => self.limits.push(read_limit(scope, value)),
            "Subscription" => self.subscription = Some(read_limit(scope, value)),
            "Blocks" => self.longest_block = parse_seconds(value)?,
            "Marker" => self.markers.push(value.to_owned()),
            "Recovery" => self.recoveries.push((scope, parse_seconds(value)?)),
            _ => return Err(unexpected(name, "a field of the header")),
        }
        Ok(())
    }
}

fn read_limit(scope: RecipeScope, value: &str) -> RecipeRemark {
    let (text, failovers) = value.split_once(" Fails: ").unwrap_or((value, ""));
    RecipeRemark {
        scope,
        text: text.to_owned(),
        fails: failovers
            .split_terminator(", ")
            .map(str::to_owned)
            .collect(),
    }
}

fn parse_seconds(text: &str) -> Result<Duration, RecipeSyntaxError> {
    text.strip_suffix(" s")
        .and_then(|number| number.parse().ok())
        .map(Duration::secs)
        .ok_or_else(|| unexpected(text, "whole seconds, such as `10 s`"))
}
