//! The available width of standard output, in columns.

use std::sync::OnceLock;

/// The width of prose without a terminal.
const PIPED_COLUMNS: usize = 100;
/// Longer lines are hard to read, and shorter ones leave no room for tables.
const PROSE_COLUMNS: std::ops::RangeInclusive<usize> = 40..=120;

/// Returns the terminal's width, if standard output is a terminal.
pub fn terminal() -> Option<usize> {
    static COLUMNS: OnceLock<Option<usize>> = OnceLock::new();
    *COLUMNS.get_or_init(|| {
        let size = terminal_size::terminal_size_of(std::io::stdout());
        size.map(|(width, _)| usize::from(width.0))
    })
}

/// Returns the width for prose.
pub fn text() -> usize {
    terminal().map_or(PIPED_COLUMNS, |columns| {
        columns.clamp(*PROSE_COLUMNS.start(), *PROSE_COLUMNS.end())
    })
}

/// Returns the width for the paragraphs of a report that must fit one screen.
pub fn narrow() -> usize {
    text().min(80)
}

/// Returns the width for tables. It is unlimited without a terminal, so that programs and pagers
/// get whole rows.
pub fn table() -> usize {
    terminal().map_or(usize::MAX, |columns| columns.max(*PROSE_COLUMNS.start()))
}
