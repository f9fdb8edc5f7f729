//! The advice for clients.
//!
//! - A program gets the whole recipe of its library, which `profile` selects. `remedy` adds the
//!   changes that no option of a library makes.
//! - `modelled` has the changes to modelled clients, and `general` their sentences.

mod general;
mod modelled;
mod profile;
mod remedy;
mod timeouts;

pub use general::general_sentence;
pub(crate) use modelled::{
    ModelledRemedy, group_edits, imitates_library_with_recipe, names_real_library,
};
pub use modelled::{RecipeAdvice, RecipeChange, preset_name};
pub use profile::ClientProfile;
pub use remedy::{AUTHENTICATE, program_remedies, recipe_symptom, was_last_refused_with};
