//! Comparison of cluster recordings with the model.
//!
//! Cluster nodes gossip on their own timers, so a recording is not replayed step by step. Its
//! script runs in the model under many seeds, and the recorded behaviour must be among the results.
//!
//! A recording with `node` lines may have any topology and script. Both sides are reduced to a
//! [`Story`], and [`compare_histories`] compares those. A recording without them has three
//! primaries and one replica that receives `CLUSTER FAILOVER`, optionally with `FORCE` or
//! `TAKEOVER`; [`compare_manual_recording`] compares the replies in each phase of that failover.

mod compare;
mod history;
mod live;
mod logs;
mod manual;
mod recorded;
mod script;
#[cfg(test)]
mod tests;
mod trace;

pub use super::statistics::Millis;
pub use compare::{against, distributions};
pub use history::{Milestone, Story, What};
pub use live::driven;
pub(crate) use live::{hold, modelled};
pub use manual::compare::{Known, Sets, facts, observations, sets};
pub use manual::model::model_runs;
pub(crate) use manual::recorded::is_cluster;
pub use manual::recorded::read;
pub use manual::run::{Mark, Op, Run, Step};
pub use manual::{SEEDS, observe, paths_of};
pub(crate) use recorded::observe_any;
pub use recorded::{stories, together};
pub use script::describes_itself;
pub use trace::Kept;
