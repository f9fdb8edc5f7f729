//! The advice for a program, whose settings are unknown.
//!
//! A program gets the whole recipe of its library, which `profile` selects. `remedy` adds the changes
//! that no option of a library makes.

mod profile;
mod remedy;
mod timeouts;

pub use profile::ClientProfile;
pub(crate) use remedy::proven_remedy;
pub use remedy::{AUTHENTICATE, program_remedies, recipe_symptom, was_last_refused_with};
