//! The words around a client recipe, which all formats share.

use itertools::Itertools;
use rebound_recipes::{PricedOption, RecipeExcerpt};
use rebound_sim::scenario::escape;

use crate::render::document::{self, Document, RichText, gap, line, wide_paragraph};

pub fn heading(recipe: &RecipeExcerpt) -> String {
    escape(&format!(
        "Options for {}, from sim/jobs/recipes/recipes/{}",
        recipe.library, recipe.file
    ))
}

/// Returns the sentences on the library's version and on the scorecard's results.
pub fn facts(recipe: &RecipeExcerpt) -> impl Iterator<Item = String> {
    let notes = recipe.older_version.iter().chain(&recipe.results);
    notes.map(|note| escape(note))
}

/// Returns the paragraphs that precede the source code: the recipe's notes, and each price.
pub fn notes(recipe: &RecipeExcerpt) -> impl Iterator<Item = String> {
    let notes = recipe.older_version.iter().chain(&recipe.notes);
    let notes = notes.map(|note| escape(note));
    notes.chain(recipe.options.iter().map(describe_price))
}

fn describe_price(option: &PricedOption) -> String {
    let mark = if option.seems_set {
        ", seems to be set"
    } else {
        ""
    };
    escape(&format!(
        "[{}{mark}] Price: {}",
        option.purpose, option.price
    ))
}

pub fn lines(recipe: &RecipeExcerpt) -> Vec<String> {
    code_lines(&recipe.text).collect()
}

fn code_lines(code: &str) -> impl Iterator<Item = String> {
    code.lines().map(|line| escape(&line.replace('\t', "    ")))
}

/// Returns a section for each recipe. Its lines are not wrapped, so that they can be pasted.
pub fn sections<'a>(recipes: impl IntoIterator<Item = &'a RecipeExcerpt>) -> Document {
    let section = |recipe: &RecipeExcerpt| {
        let notes: Document = notes(recipe).map(wide_paragraph).collect();
        let code = document::lines(lines(recipe).join("\n")).indented(4);
        document::heading(RichText::bold(heading(recipe))) + notes + gap() + code
    };
    recipes.into_iter().map(section).collect()
}

/// Returns the section of a recipe that cures a failure of a program, and otherwise only its [`facts`].
pub fn for_program(recipe: &RecipeExcerpt) -> Document {
    if recipe.helps {
        sections([recipe])
    } else {
        document::wide_paragraphs(facts(recipe)).below(gap())
    }
}

/// Returns the forms of a recipe for one screen, the longest first: each option below its price, the
/// options that the program lacks, and only the heading. A program that has them all gets none, and
/// nor does one whose failures the recipe is not known to cure.
pub fn brief_forms(recipe: &RecipeExcerpt) -> Vec<Document> {
    let mut lacking = recipe
        .options
        .iter()
        .filter(|option| !option.seems_set)
        .peekable();
    let has_all = lacking.peek().is_none() && !recipe.options.is_empty();
    if has_all || !recipe.helps {
        return vec![Document::default()];
    }

    let name = |remark: &str| {
        gap()
            + line(RichText::bold(format!("Options for {}", recipe.library)) + remark)
            + wide_paragraph(escape(&recipe.notes.join(" ")))
    };
    let code =
        |option: &PricedOption| document::lines(code_lines(&option.code).join("\n")).indented(6);
    let options = recipe.options.iter();
    let priced =
        options.map(|option| wide_paragraph(describe_price(option)).indented(2) + code(option));
    vec![
        name(" (--verbose has the source to paste)") + priced.collect::<Document>(),
        name(" (each has a price: read --verbose before you set them)")
            + lacking.map(code).collect::<Document>(),
        name(": see --verbose"),
    ]
}
