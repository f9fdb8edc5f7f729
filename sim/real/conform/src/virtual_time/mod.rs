//! Comparison of the model with real servers that run in virtual time.
//!
//! Both sides are runs of the same world, with the same network, clients, faults and seeds, so one
//! observer reduces each run to its [`ComparedRunMetrics`]. A [`GroupSequentialTest`] then asks, for each metric
//! and in both directions, whether the two samples come from one distribution.
//!
//! # Known differences
//!
//! Runs warn of the differences that change verdicts (`src/core/render/text/summary/model_limits.rs`). A
//! comparison can also meet these, in which real servers differ from the model:
//! - The warm-up decides when crons and Sentinel's `INFO` are next due, and has already aged
//!   Sentinel's links. A restart takes about 30 ms longer, and a cron drifts less.
//! - A load from a socket, or of under 50 ms, is instant. With a slow `snapshot-save`, a node
//!   answers `-LOADING` even during a short load.
//! - A primary streams writes right after a disk-based snapshot, without waiting for an ACK. It
//!   notices the end of a diskless one only at its next cron or ACK.
//! - Gossip truncates `PONG` times to seconds of the wall clock, so the detection time varies more.
//! - A restarted cluster replica acts as a primary until its first `clusterCron`.
//! - From 9.0 on, a promoted replica deletes the keys of other shards.
//! - Peers learn a re-added node's shard after its slots, so a demoted primary discards its
//!   history.
//! - Up to 7.2, epoch collisions are not logged at the default level.
//! - After a `pause`, a node accepts waiting connections port by port.
//! - `clientsCron` and `CLIENT KILL` also count Rebound's two connections.
//! - Before 8.1, a `BLPOP` that has lost its timeout counts as an outage if another client waits
//!   for its key.
//! - There is no finding if a promoted replica later loses writes that it acknowledged before.

mod comparison;
mod metric;
mod observer;
mod plan;
mod sequential;
#[cfg(test)]
mod tests;

pub use comparison::{DistributionComparison, MetricComparisonRow};
pub use metric::ComparedRunMetrics;
pub use observer::{NOT_RUNNING, address_name, incomparable_type};
pub use plan::ModelVsRealPlan;
pub use sequential::{GroupSequentialTest, RunMetricsSource};
