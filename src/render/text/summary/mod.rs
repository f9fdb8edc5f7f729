//! The opening of every report: the impact on the application, with caveats and warnings.

mod layout;
mod opening;
pub mod warnings;

pub use layout::{OneScreenReport, paragraph};
pub use opening::{SummaryOpening, step_count};
