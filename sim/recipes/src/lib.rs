//! The client libraries and frameworks that Rebound knows, and their recipes.
//!
//! A *recipe* is the tested configuration of one library: a file in `recipes/`, in that library's
//! language. An *excerpt* has only the options that one program needs.
//!
//! - `libraries` is the table of libraries, with their names, packages, presets and recipes.
//! - `detection` recognises them in a program.
//! - `program_source` finds the options that a program's own code has.
//! - `source` reads a recipe's file, and documents its comments.
//! - `selection` chooses the lines for a program, and `excerpt` adds what a report says about them.
//!
//! This crate is internal to Rebound, and has no stable API.

mod detection;
mod excerpt;
mod libraries;
mod package;
mod program_source;
mod selection;
mod source;
#[cfg(test)]
mod tests;
mod usage;
mod version;

#[doc(hidden)]
pub use {
    detection::{DetectedLibraries, LibraryEvidence},
    excerpt::{FittedRecipe, RecipeExcerpt},
    libraries::{KnownLibrary, PresetRange},
    source::{ClientRecipe, RecipeSyntaxError},
    usage::{CONNECT_TIMEOUT, RecipeTag, RecipeUse},
    version::LibraryVersion,
};
