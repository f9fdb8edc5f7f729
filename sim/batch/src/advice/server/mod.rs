//! The changes to servers, Sentinels, proxies and procedures that a search tries.
//!
//! A [`ServerChange`] has two forms: a [`ScenarioPatch`] simulates it, and a [`Runbook`] tells an
//! operator how to make it.

mod candidates;
mod change;
mod checks;
mod patch;
mod procedure;
mod redirect_steps;
mod restarts;
mod role_moves;
mod role_steps;
mod rollout;
mod runbook;
mod script;
mod setting;
mod site;
#[cfg(test)]
mod tests;
mod timeline;
mod topology;

pub use candidates::HarmSymptoms;
pub use change::ServerChange;
pub use patch::{NodeFieldEdit, ScenarioPatch, TimelineStepEdit};
pub use procedure::{COORDINATION_PERMISSIONS, HandOverProcedure};
pub use rollout::PendingRollout;
pub use runbook::{Runbook, RunbookAction, RunbookStep, RunbookTarget};
pub use setting::SettingChange;
pub use site::{ChangeSite, ModuleArguments, PlatformSteps, RestartNeed};
pub use topology::{PROMPT_RISE, TopologyChange, readiness_command, sentinel_majority};
