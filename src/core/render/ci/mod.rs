//! Output formats for CI systems: JUnit XML, SARIF, a Markdown summary and GitHub annotations.
//!
//! A command fills in a format-neutral [`CiReport`], from which each format is rendered.

pub mod annotations;
mod explanation;
mod json_path;
pub mod junit;
mod location;
mod report;
mod rule;
pub mod sarif;
mod sarif_message;
pub mod summary;

pub use explanation::Reproducer;
pub use location::SourceLocation;
pub use report::{CiAssertionKind, CiCase, CiCaseStatus, CiReport};
