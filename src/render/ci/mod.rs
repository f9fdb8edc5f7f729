//! Output formats for CI systems: JUnit XML, SARIF, a Markdown summary and GitHub annotations.
//!
//! A command fills in a format-neutral [`CiReport`], from which each format is rendered.

pub mod annotations;
pub mod junit;
pub mod markdown;
mod place;
mod report;
mod rule;
pub mod sarif;
mod story;
pub mod summary;
mod written;

pub use place::Place;
pub use report::{CaseStatus, CaseSubject, CiCase, CiReport};
pub use story::Shown;
