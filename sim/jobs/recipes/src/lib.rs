//! The client libraries and frameworks that Rebound knows, and their recipes.
//!
//! A *recipe* is the tested configuration of one library: a file in `recipes/`, in that library's
//! language. An *excerpt* has its lines for one mode, fitted to a program's calls and version.
//!
//! - `libraries` is the table of libraries, with their names, packages, presets and recipes.
//! - `detection` recognises them in a program.
//! - `program_source` finds the options that a program's own code has.
//! - `source` reads a recipe's file, and documents its comments.
//! - `scorecard` has the measured effect of each recipe.
//! - `selection` chooses the lines for a program, and `excerpt` adds what a report says about them.
//!
//! This crate is internal to Rebound, and has no stable API.

mod detection;
mod excerpt;
mod libraries;
mod package;
mod program_source;
mod scorecard;
mod selection;
mod source;
#[cfg(test)]
mod tests;
mod usage;
mod version;

pub use {
    detection::{DetectedLibraries, LibraryEvidence},
    excerpt::{FailedFailovers, FittedRecipe, PricedOption, RecipeExcerpt},
    libraries::{KnownLibrary, PresetRange},
    scorecard::RecipeSymptom,
    source::{ClientRecipe, RecipeSyntaxError},
    usage::{CONNECT_TIMEOUT, RecipeTag, RecipeUse},
    version::LibraryVersion,
};
