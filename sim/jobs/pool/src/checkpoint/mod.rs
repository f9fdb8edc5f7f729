//! Checkpoint files, which save a batch job's partial results for `--resume`, `merge` and `report`.
//!
//! Sweeps, comparisons and audits share this mechanism. Each supplies its state as a [`CheckpointedJobState`].

mod architecture;
mod file;
mod merge;
mod origin;
mod scenario;
mod writer;

pub use file::{Checkpoint, CheckpointFile, CheckpointHeader, CheckpointedJobState, ShardSeeds};
pub use scenario::CheckpointScenarioRef;
pub use writer::Checkpointer;
