//! Division of a sweep's seeds into jobs.

use std::collections::VecDeque;
use std::ops::Range;

/// The maximum number of seeds per job. It is small so that an interrupted sweep leaves few gaps,
/// and more than one so that threads rarely contend for the queue.
const MAX_CHUNK: u64 = 16;

/// An iterator over ranges of seeds. They get shorter toward the end, so that all threads finish
/// together.
pub(crate) struct SeedChunks {
    ranges: VecDeque<Range<u64>>,
    /// The number of seeds in `ranges`.
    seeds_left: u64,
    threads: u64,
}

impl SeedChunks {
    pub(crate) fn new(ranges: Vec<Range<u64>>, threads: usize) -> SeedChunks {
        SeedChunks {
            seeds_left: ranges.iter().map(|range| range.end - range.start).sum(),
            ranges: ranges.into(),
            threads: threads.max(1) as u64,
        }
    }
}

impl Iterator for SeedChunks {
    type Item = Range<u64>;

    fn next(&mut self) -> Option<Range<u64>> {
        let first = self.ranges.front_mut()?;
        let size = (self.seeds_left / (self.threads * 8)).clamp(1, MAX_CHUNK);
        let end = first.end.min(first.start.saturating_add(size));
        self.seeds_left -= end - first.start;
        let taken = first.start..end;
        first.start = end;
        if first.is_empty() {
            self.ranges.pop_front();
        }
        Some(taken)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_seed_is_dealt_out_once() {
        let chunks = SeedChunks::new(vec![0..40, 50..51, 60..1_000], 2);
        let dealt: Vec<u64> = chunks.flatten().collect();
        let all: Vec<u64> = (0..40).chain(50..51).chain(60..1_000).collect();
        assert_eq!(dealt, all);
    }

    #[test]
    fn the_last_seeds_are_assigned_singly() {
        let chunks = SeedChunks::new(vec![0..400, 500..1_000], 2);
        let last = chunks.filter(|chunk| chunk.start >= 980);
        assert_eq!(last.count(), 20);
    }

    #[test]
    fn few_seeds_are_shared_by_all_threads() {
        let sizes = |seeds, threads| {
            let mut chunks = SeedChunks::new(std::iter::once(0..seeds).collect(), threads);
            chunks.next().map(|chunk| chunk.end - chunk.start)
        };
        assert_eq!(sizes(8, 4), Some(1));
        assert_eq!(sizes(64, 4), Some(2));
        assert_eq!(sizes(u64::MAX, 4), Some(16));
        assert_eq!(sizes(3, 0), Some(1));
    }
}
