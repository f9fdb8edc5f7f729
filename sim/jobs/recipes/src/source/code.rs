//! The sections and options in a recipe's code.

use std::iter::Peekable;
use std::str::Lines;

use super::{RecipeScope, RecipeSyntaxError, comment, indentation, unexpected};
use crate::usage::RecipeTag;

const ENDLESS_CONDITION: &str = "If a call blocks without a limit";

#[derive(Debug, Default)]
pub(crate) struct RecipeSection<'a> {
    pub scope: RecipeScope,
    pub blocks: Vec<RecipeBlock<'a>>,
}

#[derive(Debug)]
pub(crate) enum RecipeBlock<'a> {
    Line(&'a str),
    Option(RecipeOption<'a>),
}

#[derive(Debug)]
pub(crate) struct RecipeOption<'a> {
    pub scope: RecipeScope,
    pub purpose: RecipeTag,
    pub comments: Vec<&'a str>,
    pub code: Vec<&'a str>,
    pub if_endless: EndlessVariant<'a>,
}

/// The form of an option for a program that blocks without a limit.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum EndlessVariant<'a> {
    Unchanged,
    Omitted,
    /// The library's default would break the call too, so this code turns it off.
    Replaced(&'a str),
}

pub(super) fn parse_sections(
    lines: Lines<'_>,
) -> Result<Vec<RecipeSection<'_>>, RecipeSyntaxError> {
    let mut sections = Vec::new();
    let mut current = RecipeSection::default();
    let mut lines = lines.peekable();

    while let Some(line) = lines.next() {
        let text = comment(line).unwrap_or_default();
        let tags = text.strip_prefix('[').and_then(|rest| rest.split_once(']'));

        if let Some(list) = text.strip_prefix("--- ") {
            sections.push(current);
            current = RecipeSection {
                scope: RecipeScope::parse(list)?,
                blocks: Vec::new(),
            };
        } else if let Some((list, _)) = tags {
            let option = parse_option(line, list, &mut lines)?;
            current.blocks.push(RecipeBlock::Option(option));
        } else {
            current.blocks.push(RecipeBlock::Line(line));
        }
    }

    sections.push(current);
    Ok(sections)
}

fn parse_option<'a>(
    first: &'a str,
    list: &str,
    lines: &mut Peekable<Lines<'a>>,
) -> Result<RecipeOption<'a>, RecipeSyntaxError> {
    let (first_tag, _) = list.split_once(',').unwrap_or((list, ""));
    let mut option = RecipeOption {
        purpose: first_tag
            .parse()
            .map_err(|_| unexpected(first_tag, "a tag"))?,
        scope: RecipeScope::parse_causes(list)?,
        comments: vec![first],
        code: Vec::new(),
        if_endless: EndlessVariant::Unchanged,
    };

    while let Some(line) = lines.next_if(|line| comment(line).is_some()) {
        option.comments.push(line);
        if let Some((_, rest)) = line.split_once(ENDLESS_CONDITION) {
            option.if_endless = match rest.strip_prefix(": ") {
                Some(code) => EndlessVariant::Replaced(code),
                None if rest == ", omit this." => EndlessVariant::Omitted,
                None => return Err(unexpected(rest, "`: CODE` or `, omit this.`")),
            };
        }
    }

    let is_own_code = |line: &&str| {
        !line.is_empty() && comment(line).is_none() && line.starts_with(indentation(first))
    };
    while let Some(line) = lines.next_if(is_own_code) {
        option.code.push(line);
    }

    if option.code.is_empty() {
        return Err(unexpected(first, "code below an option's comment"));
    }
    Ok(option)
}
