//! How wide what is printed is: one source for every command.

use std::sync::OnceLock;

/// Columns of text where no terminal says how many there are.
const PIPED_COLUMNS: usize = 100;
/// Longer lines of prose are hard to read, and in shorter ones tables have no room.
const PROSE_COLUMNS: std::ops::RangeInclusive<usize> = 40..=120;

/// How many columns the terminal has that standard output is, if it is one.
pub fn terminal() -> Option<usize> {
    static COLUMNS: OnceLock<Option<usize>> = OnceLock::new();
    *COLUMNS.get_or_init(|| {
        let size = terminal_size::terminal_size_of(std::io::stdout());
        size.map(|(width, _)| usize::from(width.0))
    })
}

/// How many columns text has.
pub fn text() -> usize {
    terminal().map_or(PIPED_COLUMNS, |columns| {
        columns.clamp(*PROSE_COLUMNS.start(), *PROSE_COLUMNS.end())
    })
}

/// How many columns a table has: what nobody looks at, but a program or a pager, is not broken.
pub fn table() -> usize {
    terminal().map_or(usize::MAX, |columns| columns.max(*PROSE_COLUMNS.start()))
}
