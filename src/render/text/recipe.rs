//! The words around a client recipe, which all formats share.

use rebound_recipes::RecipeExcerpt;
use rebound_sim::scenario::escape;

use super::format::wrap;
use crate::output::{Output, Style};

pub fn heading(recipe: &RecipeExcerpt) -> String {
    escape(&format!(
        "Options for {}, from sim/recipes/recipes/{}",
        recipe.library, recipe.file
    ))
}

pub fn notes(recipe: &RecipeExcerpt) -> impl Iterator<Item = String> {
    recipe.notes.iter().map(|note| escape(note))
}

pub fn lines(recipe: &RecipeExcerpt) -> Vec<String> {
    recipe
        .text
        .lines()
        .map(|line| escape(&line.replace('\t', "    ")))
        .collect()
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
