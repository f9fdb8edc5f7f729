//! Merging of the checkpoints of several shards.

use std::path::{Path, PathBuf};

use rebound_engine::CompactSort;

use super::file::{Checkpoint, CheckpointFile, CheckpointedJobState, ShardSeeds};
use crate::error::Error;
use crate::seeds::Seeds;

impl<T: CheckpointedJobState> Checkpoint<T> {
    /// Reads the finished checkpoints at `paths`, of which there must be at least one, and sums them.
    ///
    /// # Errors
    /// If they differ in anything but their seeds, or do not cover a range of seeds exactly once.
    pub fn merge(paths: &[PathBuf]) -> Result<Self, Error> {
        let first = CheckpointFile::to_merge(&paths[0], &paths[0]).load::<T>()?;
        let mut extents = vec![(&*paths[0], first.state.shard())];
        let mut shards = vec![first.state];
        for path in &paths[1..] {
            let other = CheckpointFile::to_merge(path, &paths[0]);
            let shard = other.read_matching(&first.origin, &shards[0])?;
            extents.push((path, shard.shard()));
            let held = shards[0].absorb(shard);
            shards.extend(held);
        }
        let seeds = covered_seeds(extents, T::PARTS)?;
        let state = T::sum(shards, seeds)?;
        Ok(Checkpoint { state, ..first })
    }
}

/// Returns the range of seeds that the shards cover together.
///
/// # Errors
/// If a shard is unfinished, two overlap, or one is missing.
fn covered_seeds(mut shards: Vec<(&Path, ShardSeeds)>, parts: &str) -> Result<Seeds, Error> {
    shards.compact_sort_by_key(|(_, shard)| shard.seeds.0.start);
    for (path, shard) in &shards {
        let seeds = &shard.seeds;
        let done = shard.finished;
        if done < seeds.count() {
            return Err(Error::Input(format!(
                "cannot merge {}: it has {done} of its {} {parts} ({seeds}); rerun the command that \
                 wrote it to finish them",
                path.display(),
                seeds.count(),
            )));
        }
    }

    for ((path, shard), (next_path, next)) in shards.iter().zip(&shards[1..]) {
        let common = next.seeds.0.start..shard.seeds.0.end.min(next.seeds.0.end);
        if !common.is_empty() {
            return Err(Error::Input(format!(
                "cannot merge {} and {}: both have {parts} {}",
                path.display(),
                next_path.display(),
                Seeds(common)
            )));
        }
    }

    let span = (shards.iter())
        .map(|(_, shard)| shard.part_of.as_ref().unwrap_or(&shard.seeds).0.clone())
        .reduce(|span, range| span.start.min(range.start)..span.end.max(range.end))
        .unwrap_or_default();
    // A gap can lie before the first shard, between two shards, or after the last.
    let ends = shards.iter().map(|(_, shard)| shard.seeds.0.end);
    let starts = shards.iter().map(|(_, shard)| shard.seeds.0.start);
    let mut gaps = std::iter::once(span.start)
        .chain(ends)
        .zip(starts.chain([span.end]));
    match gaps.find(|(from, to)| from < to) {
        None => Ok(Seeds(span)),
        Some((from, to)) => Err(Error::Input(format!(
            "cannot merge: {parts} {} are in none of the files",
            Seeds(from..to)
        ))),
    }
}
