//! The opening of every report: the impact on the application, with caveats and warnings.

mod answer;
mod layout;
pub mod warnings;

pub use answer::{Answer, step_count};
pub use layout::{Layout, paragraph};
