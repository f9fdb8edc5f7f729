//! The opening of every report: what happened to the application, and what limits that answer.

mod answer;
mod layout;
pub mod warnings;

pub use answer::{Answer, step_count};
pub use layout::{Layout, paragraph};
