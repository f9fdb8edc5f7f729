//! Scenarios: the file format, its validation, and the plan that a world is built from.
//!
//! The way down: [`load`] reads a file, `format` (with `either`) says what may stand in it,
//! `resolve` looks up every name and checks every number, and the result is a [`Plan`].

mod behaviours;
mod cluster_plan;
pub(crate) mod command_line;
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
mod nearest;
mod plain;
mod plan;
mod policy;
mod real;
pub mod request;
mod resolve;
mod shell;

pub use behaviours::{behaviour_named, defect_named};
pub use cluster_plan::ClusterPlan;
pub use command_line::parse as parse_command;
pub use drivable::{AS_DRIVEN, Drivability, undrivable};
pub use error::{ScenarioError, phrase};
pub(crate) use fault_names::fault_names;
pub use load::{load, parse, schema};
pub use locate::position_of;
pub use names::{HostRole, Names};
pub use nearest::{hint, nearest, no_such, quoted};
pub use plain::{cut, is_unseen, plain};
pub(crate) use plan::SENTINEL;
pub use plan::{
    Action, ClientGroup, Expectation, ExpectedVerdict, FaultSpec, Faults, MONITORED, NetworkPlan,
    NodePlan, Occasion, PathFault, PathPlan, Paths, Plan, Selector, SentinelAction, SentinelPlan,
    TimelineItem, Trigger, TriggerMessage, WhichSentinel,
};

pub use real::{Condition, RealPlan, ServerSetting};
pub use shell::{replay_command, shell_path, shell_word};

#[cfg(test)]
mod tests;
