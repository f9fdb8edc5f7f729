//! The instructions with which an operator makes a change to running servers.

mod checks;
mod failover;
mod procedure;
mod restarts;
mod restored_settings;
mod rollout;
mod runbook;
pub(crate) mod setting;
mod site;
mod topology;

pub use failover::HandOverProcedure;
pub(crate) use procedure::{
    AFTER_DEMOTION, DISCONNECT, FAILOVER_TIMEOUT, PAUSE, REDISCOVERY_SECONDS, REWRITE,
};
pub use procedure::{COORDINATION_PERMISSIONS, MOVE_TO_VOLUMES};
pub use rollout::PendingRollout;
pub(crate) use runbook::{MODULE_CAVEAT, await_replication, manual};
pub use runbook::{Runbook, RunbookAction, RunbookStep, RunbookTarget};
pub use site::{ChangeSite, CommandRename, ModuleArguments, PlatformSteps, RestartNeed};
pub(crate) use topology::lacks_volume;
pub use topology::{PROMPT_RISE, TopologyChange, readiness_command, sentinel_majority};
