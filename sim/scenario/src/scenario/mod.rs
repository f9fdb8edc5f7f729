//! Scenarios: the file format, its validation, and the plan that a world is built from.
//!
//! The way down: [`load`] reads a file, `format` (with `either`) says what may stand in it,
//! `resolve` looks up every name and checks every number, and the result is a [`Plan`].

mod cluster_plan;
mod compared;
mod drivable;
mod either;
mod error;
mod fault_names;
mod format;
mod load;
mod locate;
mod memory;
mod names;
mod plan;
mod policy;
mod real;
mod replay_command;
pub mod request;
mod resolve;

pub use cluster_plan::ClusterPlan;
pub use drivable::{AS_DRIVEN, Drivability, undrivable};
pub use error::{ScenarioError, phrase};
pub use fault_names::fault_names;
pub use load::{load, parse, schema};
pub use locate::position_of;
pub use names::{HostRole, Names};
pub use plan::SENTINEL;
pub use plan::{
    Action, ClientGroup, Expectation, ExpectedVerdict, FaultSpec, Faults, NetworkPlan, NodePlan,
    Occasion, PathFault, PathPlan, Paths, Plan, Selector, SentinelAction, SentinelPlan,
    TimelineItem, Trigger, TriggerMessage, WhichSentinel,
};
pub use rebound_server::valkey::codec::{MONITORED, parse as parse_command};
pub use rebound_server::valkey::{behaviour_named, defect_named};

pub use real::{Condition, RealPlan, ServerSetting};
pub use rebound_server::text::{
    cut, hint, is_unseen, nearest, no_such, plain, quoted, shell_path, shell_word,
};
pub use replay_command::replay_command;

#[cfg(test)]
mod tests;
