//! The opening of every report: the impact on the application, with caveats and warnings.

mod abbreviations;
pub mod bounces;
pub mod causes;
pub mod caveats;
pub mod coverage;
pub mod findings;
mod layout;
pub mod model_limits;
mod opening;
pub mod outages;
pub mod owners;
pub mod traffic;
pub mod warnings;
pub mod worst_seed;

pub use abbreviations::{Abbreviations, short_time};
pub use layout::{OneScreenReport, PartRank};
pub use opening::{SummaryOpening, step_count, worst_check};
