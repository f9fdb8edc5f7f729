//! A compact queue of integer rows, for logs that grow with the length of a run.
//!
//! Rows are stored in blocks. Each column of a block is bit-packed relative to its minimum (frame of
//! reference encoding), so columns that change slowly take few bits and any row can be read directly.

use std::collections::VecDeque;

/// The number of rows in a block.
const BLOCK_ROWS: usize = 512;

/// A queue of rows with `N` columns.
#[derive(Clone, Debug, Default, Hash)]
pub struct PackedRows<const N: usize> {
    blocks: VecDeque<PackedBlock<N>>,
    /// The rows after the last block, which are too few to fill one.
    tail: Vec<[u64; N]>,
    /// The number of rows that have been removed from the first block, or else from `tail`.
    removed_rows: usize,
    /// The size of the blocks.
    bytes: u64,
}

#[derive(Clone, Debug, Hash)]
struct PackedBlock<const N: usize> {
    minimum: [u64; N],
    /// The width of each column, in bits.
    widths: [u8; N],
    words: Box<[u64]>,
}

impl<const N: usize> PackedBlock<N> {
    /// Packs `rows`, giving each column as many bits as the range of its values needs.
    fn pack(rows: &[[u64; N]]) -> PackedBlock<N> {
        let mut minimum = [u64::MAX; N];
        let mut maximum = [0; N];
        for row in rows {
            for column in 0..N {
                minimum[column] = minimum[column].min(row[column]);
                maximum[column] = maximum[column].max(row[column]);
            }
        }
        let width = |column: usize| u64::BITS - (maximum[column] - minimum[column]).leading_zeros();
        let widths = std::array::from_fn(|column| width(column) as u8);

        // Two spare words let every value be accessed as a pair of words.
        let mut words = vec![0; rows.len() * row_bits(&widths) / 64 + 2].into_boxed_slice();
        let mut bit = 0;
        for row in rows {
            for column in 0..N {
                let pair = u128::from(row[column] - minimum[column]) << (bit % 64);
                words[bit / 64] |= pair as u64;
                words[bit / 64 + 1] |= (pair >> 64) as u64;
                bit += usize::from(widths[column]);
            }
        }

        PackedBlock {
            minimum,
            widths,
            words,
        }
    }

    #[inline]
    fn row(&self, index: usize) -> [u64; N] {
        let mut bit = index * row_bits(&self.widths);
        std::array::from_fn(|column| {
            let [low, high] = [bit / 64, bit / 64 + 1].map(|word| u128::from(self.words[word]));
            let mask = (1 << self.widths[column]) - 1;
            let value = ((high << 64 | low) >> (bit % 64)) & mask;
            bit += usize::from(self.widths[column]);
            self.minimum[column] + value as u64
        })
    }

    fn memory(&self) -> u64 {
        (8 * self.words.len() + 16 * N + 32) as u64
    }
}

fn row_bits(widths: &[u8]) -> usize {
    widths.iter().copied().map(usize::from).sum()
}

impl<const N: usize> PackedRows<N> {
    /// Returns the number of rows.
    #[inline]
    pub fn len(&self) -> usize {
        self.blocks.len() * BLOCK_ROWS + self.tail.len() - self.removed_rows
    }

    /// Returns whether there are no rows.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Appends a row.
    #[inline]
    pub fn push(&mut self, row: [u64; N]) {
        self.tail.push(row);
        if self.tail.len() == BLOCK_ROWS {
            let block = PackedBlock::pack(&self.tail);
            self.bytes += block.memory();
            self.blocks.push_back(block);
            self.tail.clear();
        }
    }

    /// Returns the row at `index`, counted from the oldest.
    #[inline]
    pub fn get(&self, index: usize) -> Option<[u64; N]> {
        let index = index + self.removed_rows;
        match self.blocks.get(index / BLOCK_ROWS) {
            Some(block) => Some(block.row(index % BLOCK_ROWS)),
            None => (self.tail.get(index - self.blocks.len() * BLOCK_ROWS)).copied(),
        }
    }

    /// Iterates over the rows from `index` on.
    pub fn iter_from(&self, index: usize) -> impl Iterator<Item = [u64; N]> {
        (index..).map_while(|index| self.get(index))
    }

    /// Removes the oldest row, if there is one.
    pub fn remove_first(&mut self) {
        self.removed_rows += usize::from(!self.is_empty());
        if self.removed_rows == BLOCK_ROWS
            && let Some(block) = self.blocks.pop_front()
        {
            self.bytes -= block.memory();
            self.removed_rows = 0;
        }
    }

    /// Returns the bytes that the full blocks take.
    pub fn memory(&self) -> u64 {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A constant, a counter, a small number and a full-width number.
    fn row(index: u64) -> [u64; 4] {
        let wide = index.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        [7, (1 << 40) + 30 * index, index % 100, wide]
    }

    #[test]
    fn rows_come_back_in_order_across_blocks() {
        let (mut packed, mut plain) = (PackedRows::default(), VecDeque::new());
        let mut rows = (0..).map(row);
        for (pushed, removed) in [(3, 5), (700, 1), (2_000, 1_500), (10, 1_300), (600, 0)] {
            for row in rows.by_ref().take(pushed) {
                packed.push(row);
                plain.push_back(row);
            }
            for _ in 0..removed {
                packed.remove_first();
                plain.pop_front();
            }
            assert_eq!(packed.len(), plain.len());
            assert!(packed.iter_from(0).eq(plain.iter().copied()));
        }
    }

    #[test]
    fn slowly_changing_columns_take_few_bits() {
        let mut packed = PackedRows::default();
        for [constant, counter, small, _] in (0..10_240).map(row) {
            packed.push([constant, counter, small]);
        }
        assert!(packed.memory() < 3 * 10_240, "{}", packed.memory());
        (0..10_240).for_each(|_| packed.remove_first());
        assert_eq!(packed.memory(), 0);
    }
}
