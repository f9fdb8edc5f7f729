//! Scenarios: the file format, its validation, and the plan that a world is built from.
//!
//! [`load`] reads a file with the syntax in `format`. `resolve` then looks up every name and checks
//! every number, and returns a [`Plan`].

pub(crate) mod check_config;
pub(crate) mod check_id;
mod error;
pub mod external_clients;
mod fault_names;
mod format;
mod live_support;
mod load;
mod locate;
mod memory;
mod names;
mod plan;
mod real;
mod replay_command;
pub mod request;
mod resolve;
mod string_or_object;
mod validation_status;

#[doc(hidden)]
pub use crate::compat::scenario::*;
pub use error::{ScenarioError, reword_serde_error};
pub use fault_names::fault_names;
pub use live_support::{LIVE_FALLBACK, LiveRunObstacle, live_obstacles};
pub use load::{load, parse, schema};
pub use locate::position_of;
pub use names::{DisplayNames, HostRole};
pub use plan::{
    ClientGroup, ClusterPlan, Expectation, ExpectedVerdict, FaultSpec, Faults, HostSelector,
    NetworkPlan, NodePlan, PathFault, PathPlan, Paths, Plan, SENTINEL, SentinelAction,
    SentinelPlan, SentinelTarget, StepTiming, TimelineAction, TimelineItem, Trigger,
    TriggerMessage,
};
pub use rebound_server::valkey::codec::{MONITORED, parse as parse_command};
pub use rebound_server::valkey::{behaviour_named, defect_named};

pub use real::{RealServerCondition, RealServerPlan, ServerSetting};
pub use rebound_server::text::{
    escape, hint, is_unprintable, nearest, no_such, quoted, shell_path, shell_word, truncate,
};
pub use replay_command::replay_command;

#[cfg(test)]
mod tests;
