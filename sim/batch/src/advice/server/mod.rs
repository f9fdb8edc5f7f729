//! The changes to servers, Sentinels, proxies and procedures that `init` and `compare --suggest` try.
//!
//! A [`ServerChange`] has two forms: a [`ScenarioPatch`] simulates it, and a [`Runbook`] tells an
//! operator how to make it. The [`rule`] decides from the figures whether it is recommended.

mod candidates;
mod change;
mod patch;
mod procedure;
pub mod rule;
mod runbook;
mod setting;
mod timeline;
mod topology;

pub use candidates::HarmSymptoms;
pub use change::ServerChange;
pub use patch::{ScenarioPatch, TimelineStepEdit};
pub use procedure::{COORDINATION_PERMISSIONS, HandOverProcedure};
pub use runbook::{Runbook, RunbookAction, RunbookStep, RunbookTarget};
pub use setting::SettingChange;
pub use topology::TopologyChange;
