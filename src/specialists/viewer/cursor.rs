//! The TUI's cursor, which is a position between two records of the trace.

/// The number of recorded records that have happened. Zero is before the first one.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct CursorPosition(pub usize);

/// The direction of a move or search.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum SeekDirection {
    Forward,
    Back,
}

/// A position that is clamped to the recording.
#[derive(Copy, Clone, Debug)]
pub struct TraceCursor {
    position: CursorPosition,
    last: CursorPosition,
}

impl TraceCursor {
    /// Creates a cursor at the start of a recording with this many records.
    pub fn new(records: usize) -> TraceCursor {
        TraceCursor {
            position: CursorPosition(0),
            last: CursorPosition(records),
        }
    }

    /// Returns the current position.
    pub fn position(self) -> CursorPosition {
        self.position
    }

    /// Moves by this many records, stopping at either end.
    pub fn step(&mut self, direction: SeekDirection, records: usize) {
        let CursorPosition(now) = self.position;
        self.go(CursorPosition(match direction {
            SeekDirection::Forward => now.saturating_add(records),
            SeekDirection::Back => now.saturating_sub(records),
        }));
    }

    /// Moves to `position`, or to the end if that comes first.
    pub fn go(&mut self, position: CursorPosition) {
        self.position = position.min(self.last);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_stays_in_its_run() {
        let mut cursor = TraceCursor::new(150);
        cursor.step(SeekDirection::Back, 1);
        assert_eq!(cursor.position(), CursorPosition(0));
        cursor.step(SeekDirection::Forward, 100);
        assert_eq!(cursor.position(), CursorPosition(100));
        cursor.step(SeekDirection::Forward, 100);
        assert_eq!(cursor.position(), CursorPosition(150));
        cursor.step(SeekDirection::Back, 1);
        assert_eq!(cursor.position(), CursorPosition(149));
        cursor.go(CursorPosition(usize::MAX));
        assert_eq!(cursor.position(), CursorPosition(150));
        cursor.step(SeekDirection::Forward, usize::MAX);
        assert_eq!(cursor.position(), CursorPosition(150));
    }

    #[test]
    fn a_run_without_records_has_one_place() {
        let mut cursor = TraceCursor::new(0);
        cursor.step(SeekDirection::Forward, 1);
        assert_eq!(cursor.position(), CursorPosition(0));
    }
}
