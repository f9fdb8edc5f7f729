//! Comparison of recorded runs of real clusters with the model.
//!
//! Cluster nodes gossip on their own timers, so a recording is not replayed step by step. Its
//! script runs in the model under many seeds, and the recorded behaviour must be among the results.
//!
//! A recording with `node` lines may have any topology and script. Both sides are reduced to a
//! [`ClusterHistory`], and [`compare_histories`] compares those. A recording without them has three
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
pub use compare::{compare_distributions, compare_histories};
pub use history::{ClusterHistory, ClusterMilestoneKind, ClusterNodeEvent};
pub use live::live_history;
pub(crate) use live::{compare_live, model_history};
pub use manual::compare::{
    FactSets, RecordedRunsCompleteness, compare_manual_failovers, fact_sets, facts,
};
pub use manual::model::model_runs;
pub(crate) use manual::recorded::is_cluster;
pub use manual::recorded::read_manual_failover;
pub use manual::run::{
    CommandHopReply, CommandWithReplies, ManualFailoverHistory, ManualFailoverMilestone,
};
pub use manual::{SEEDS, bus_paths, compare_manual_recording};
pub(crate) use recorded::compare_any_recording;
pub use recorded::{compare_recordings, histories};
pub use script::has_topology;
pub use trace::ClusterTraceSink;
