//! The advice for a program, whose settings are unknown.
//!
//! A program gets the whole recipe of its library, which `profile` selects. `remedy` has the
//! instructions for a test that is not set up properly.

mod profile;
mod remedy;
mod timeouts;

pub use profile::ClientProfile;
pub use remedy::{AUTHENTICATE, recipe_symptom, setup_instruction, was_last_refused_with};
