//! The words around a client recipe, which all formats share.

use rebound_recipes::{PricedOption, RecipeExcerpt};
use rebound_sim::scenario::escape;

use super::format::wrap;
use crate::output::{Output, Style};

pub fn heading(recipe: &RecipeExcerpt) -> String {
    escape(&format!(
        "Options for {}, from sim/jobs/recipes/recipes/{}",
        recipe.library, recipe.file
    ))
}

/// Returns the paragraphs that precede the source code: the recipe's notes, and each price.
pub fn notes(recipe: &RecipeExcerpt) -> impl Iterator<Item = String> {
    let notes = recipe.notes.iter().map(|note| escape(note));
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

/// Returns the recipes for a terminal. Their lines are not wrapped, so that they can be pasted.
pub fn text<'a>(out: &Output, recipes: impl IntoIterator<Item = &'a RecipeExcerpt>) -> String {
    let mut text = String::new();

    for recipe in recipes {
        text += &format!("\n{}\n", out.paint(Style::Bold, &heading(recipe)));
        text.extend(notes(recipe).map(|note| wrap(&note, "")));

        text.push('\n');
        for line in lines(recipe) {
            text += format!("    {line}").trim_end();
            text.push('\n');
        }
    }

    text
}

/// Returns the forms of a recipe for one screen, the longest first: each option below its price, the
/// options that the program lacks, and only the heading. A program that has them all gets none.
pub fn brief_forms(out: &Output, recipe: &RecipeExcerpt) -> Vec<String> {
    let mut lacking = recipe
        .options
        .iter()
        .filter(|option| !option.seems_set)
        .peekable();
    if lacking.peek().is_none() && !recipe.options.is_empty() {
        return vec![String::new()];
    }

    let title = out.paint(
        Style::Bold,
        &escape(&format!("Options for {}", recipe.library)),
    );
    let notes = wrap(&escape(&recipe.notes.join(" ")), "");
    let code = |option: &PricedOption| -> String {
        code_lines(&option.code)
            .map(|line| format!("      {line}\n"))
            .collect()
    };
    let priced =
        (recipe.options.iter()).map(|option| wrap(&describe_price(option), "  ") + &code(option));

    let warning = format!("\n{title} (each has a price: read --verbose before you set them)\n");
    vec![
        format!(
            "\n{title} (--verbose has the source to paste)\n{notes}{}",
            priced.collect::<String>()
        ),
        format!("{warning}{notes}{}", lacking.map(code).collect::<String>()),
        format!(
            "\n{}: see --verbose\n",
            out.paint(Style::Bold, &heading(recipe))
        ),
    ]
}
