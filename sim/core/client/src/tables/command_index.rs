//! An index that finds the command batch for a reply, by the command number that the reply carries.

use std::collections::VecDeque;

/// The entry of a completed command.
const ENDED: u16 = u16::MAX;

/// The batch of each command, from the oldest unfinished command to the newest.
#[derive(Clone, Debug, Hash)]
pub(crate) struct CommandToBatchIndex {
    oldest: u32,
    batches: VecDeque<u16>,
}

impl Default for CommandToBatchIndex {
    fn default() -> Self {
        CommandToBatchIndex {
            oldest: 0,
            batches: VecDeque::with_capacity(4),
        }
    }
}

impl CommandToBatchIndex {
    pub(crate) fn clear(&mut self) {
        self.oldest = 0;
        self.batches.clear();
    }

    #[inline]
    pub(crate) fn prefetch(&self) {
        rebound_engine::prefetch::first(self.batches.as_slices().0, 1);
    }

    /// Adds the next command. Numbers may be skipped only while the index is empty.
    #[inline]
    pub(crate) fn add_command(&mut self, batch: u16, number: u32) {
        if self.batches.is_empty() {
            self.oldest = number;
        }
        self.batches.push_back(batch);
    }

    /// Records that a command has moved to another batch.
    pub(crate) fn move_to(&mut self, batch: u16, number: u32) {
        if let Some(place) = self.position_of(number) {
            self.batches[place] = batch;
        }
    }

    /// Removes a completed command.
    ///
    /// # Panics
    /// If the command has already been removed.
    #[inline]
    pub(crate) fn end(&mut self, number: u32) {
        let batch = self
            .position_of(number)
            .map(|place| &mut self.batches[place]);
        let batch = batch.filter(|batch| **batch != ENDED);
        *batch.expect("a command ends once") = ENDED;
        while self.batches.front() == Some(&ENDED) {
            self.batches.pop_front();
            self.oldest = self.oldest.wrapping_add(1);
        }
    }

    /// Returns the batch of an unfinished command.
    #[inline]
    pub(crate) fn batch_of(&self, number: u32) -> Option<u16> {
        let batch = self.batches[self.position_of(number)?];
        (batch != ENDED).then_some(batch)
    }

    #[inline]
    fn position_of(&self, number: u32) -> Option<usize> {
        let place = number.wrapping_sub(self.oldest) as usize;
        (place < self.batches.len()).then_some(place)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_is_found_until_it_ends() {
        let mut command_index = CommandToBatchIndex::default();
        for (number, batch) in (0..).zip([4, 4, 7]) {
            command_index.add_command(batch, number);
        }
        command_index.move_to(9, 1);
        command_index.end(2);
        let batches = [0, 1, 2, 3].map(|number| command_index.batch_of(number));
        assert_eq!(batches, [Some(4), Some(9), None, None]);
        command_index.end(0);
        command_index.end(1);
        assert!(command_index.batches.is_empty());
        command_index.add_command(5, 3);
        assert_eq!(
            [command_index.batch_of(0), command_index.batch_of(3)],
            [None, Some(5)]
        );
        command_index.end(3);
        command_index.add_command(5, 8);
        assert_eq!(
            [command_index.batch_of(3), command_index.batch_of(8)],
            [None, Some(5)]
        );
    }
}
