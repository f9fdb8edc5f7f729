//! Keeps a command that starts over from showing its lines twice, which a runner would count twice.

use std::collections::BTreeMap;

use xxhash_rust::xxh3::xxh3_64;

/// The lines of the command's executions, each as a hash with the number of its occurrences.
#[derive(Default)]
pub struct RepeatedLines {
    shown: BTreeMap<u64, u32>,
    /// The lines of earlier executions that the present one has yet to repeat.
    expected: BTreeMap<u64, u32>,
}

impl RepeatedLines {
    pub fn start_over(&mut self) {
        self.expected.clone_from(&self.shown);
    }

    /// Records a line, and returns false if an earlier execution has shown it.
    pub fn admit(&mut self, line: &[u8]) -> bool {
        let hash = xxh3_64(line);
        if let Some(count) = self.expected.get_mut(&hash)
            && *count > 0
        {
            *count -= 1;
            return false;
        }

        *self.shown.entry(hash).or_default() += 1;
        true
    }
}
