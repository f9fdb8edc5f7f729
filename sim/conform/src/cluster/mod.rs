//! Comparison of cluster recordings with the model.
//!
//! Cluster nodes gossip on their own timers, so a recording is not replayed step by step. Its
//! script runs in the model under many seeds, and the recorded behaviour must be among the results.
//!
//! A recording with `node` lines may have any topology and script. Both sides are reduced to a
//! [`Story`], and [`compare_histories`] compares those. A recording without them has three
//! primaries and one replica that receives `CLUSTER FAILOVER`, optionally with `FORCE` or
//! `TAKEOVER`; [`compare_manual_recording`] compares the replies in each phase of that failover.

mod against;
mod compare;
mod driven;
mod logs;
mod model;
mod recorded;
mod run;
mod script;
mod story;
mod traced;
mod whole;

use rebound_sim::valkey::Behaviour;

use crate::recording::Line;
use manual::paths_of;

pub use against::{against, distributions};
pub use compare::{Known, Sets, facts, observations, sets};
pub use driven::driven;
pub(crate) use driven::{hold, modelled as story_of};
pub use model::model_runs;
pub(crate) use recorded::is_cluster;
pub use recorded::read;
pub use run::{Mark, Millis, Op, Run, Step};
pub use script::describes_itself;
pub use story::{Milestone, Story, What};
pub use traced::Kept;
pub(crate) use whole::observe_any;
pub use whole::{stories, together};

#[cfg(test)]
mod tests;
