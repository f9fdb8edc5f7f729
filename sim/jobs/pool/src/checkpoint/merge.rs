//! Merging of the checkpoints of several shards.

use std::path::{Path, PathBuf};

use rebound_engine::CompactSort;

use super::file::{Checkpoint, CheckpointFile, CheckpointedJobState};
use crate::error::Error;
use crate::seeds::Seeds;

impl<T: CheckpointedJobState> Checkpoint<T> {
    /// Reads the finished checkpoints at `paths`, of which there must be at least one, and sums them.
    ///
    /// # Errors
    /// If they differ in anything but their seeds, or do not cover a range of seeds exactly once.
    pub fn merge(paths: &[PathBuf]) -> Result<Self, Error> {
        let first = CheckpointFile::to_merge(&paths[0], &paths[0]).load::<T>()?;
        let mut extents = vec![ShardSeedRange::of(&paths[0], &first.state)];
        let mut shards = vec![first.state];
        for path in &paths[1..] {
            let other = CheckpointFile::to_merge(path, &paths[0]);
            let shard = other.read_matching(&first.origin, &shards[0])?;
            extents.push(ShardSeedRange::of(path, &shard));
            let held = shards[0].absorb(shard);
            shards.extend(held);
        }
        let seeds = covered_seeds(extents, T::PARTS)?;
        let state = T::sum(shards, seeds)?;
        Ok(Checkpoint { state, ..first })
    }
}

/// The seeds of one shard.
struct ShardSeedRange<'a> {
    path: &'a Path,
    seeds: Seeds,
    finished_seeds: u64,
    /// The range that was split, or else the shard's own.
    whole_range: Seeds,
}

impl<'a> ShardSeedRange<'a> {
    fn of(path: &'a Path, shard: &impl CheckpointedJobState) -> ShardSeedRange<'a> {
        ShardSeedRange {
            path,
            seeds: shard.seeds().clone(),
            finished_seeds: shard.finished_count(),
            whole_range: shard.part_of().unwrap_or(shard.seeds()).clone(),
        }
    }
}

/// Returns the range of seeds that the shards cover together.
///
/// # Errors
/// If a shard is unfinished, two overlap, or one is missing.
fn covered_seeds(mut shards: Vec<ShardSeedRange<'_>>, parts: &str) -> Result<Seeds, Error> {
    shards.compact_sort_by_key(|shard| shard.seeds.0.start);
    for shard in &shards {
        let seeds = &shard.seeds;
        let done = shard.finished_seeds;
        if done < seeds.count() {
            return Err(Error::Input(format!(
                "cannot merge {}: it has {done} of its {} {parts} ({seeds}); rerun the command that \
                 wrote it to finish them",
                shard.path.display(),
                seeds.count(),
            )));
        }
    }

    for (shard, next) in shards.iter().zip(&shards[1..]) {
        let common = next.seeds.0.start..shard.seeds.0.end.min(next.seeds.0.end);
        if !common.is_empty() {
            return Err(Error::Input(format!(
                "cannot merge {} and {}: both have {parts} {}",
                shard.path.display(),
                next.path.display(),
                Seeds(common)
            )));
        }
    }

    let span = (shards.iter())
        .map(|shard| shard.whole_range.0.clone())
        .reduce(|span, range| span.start.min(range.start)..span.end.max(range.end))
        .unwrap_or_default();
    // A gap can lie before the first shard, between two shards, or after the last.
    let ends = shards.iter().map(|shard| shard.seeds.0.end);
    let starts = shards.iter().map(|shard| shard.seeds.0.start);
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
