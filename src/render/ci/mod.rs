//! Output formats for CI systems: JUnit XML, SARIF, a Markdown summary and GitHub annotations.
//!
//! A command fills in a format-neutral [`Checked`], from which each format is rendered.

pub mod annotations;
mod checked;
pub mod junit;
pub mod markdown;
mod place;
mod rule;
pub mod sarif;
mod story;
pub mod summary;
mod written;

pub use checked::{Case, Checked, Ending, Subject};
pub use place::Place;
pub use story::Shown;
