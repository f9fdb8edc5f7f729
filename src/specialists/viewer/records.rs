//! The TUI pane that lists the trace events around the cursor.

use ratatui::text::Line;
use rebound_cli::render::text::format::instant;
use rebound_cli::render::text::table::TextAlign;
use rebound_view::StoryLine;

use super::app::{TracePaneMode, TuiApp};
use super::cursor::CursorPosition;
use super::panes::{MAX_LINES, ROOMY_WIDTH};
use super::text::{BAD, FAINT, PLAIN, SELECTED, STRONG, StyledText, scroll_to};

/// Returns the pane's title.
pub fn title(app: &TuiApp<'_>) -> String {
    match (app.list_mode, app.followed) {
        (TracePaneMode::Everything, _) => "Records (• in the story)".to_owned(),
        (TracePaneMode::Story, None) => "Story".to_owned(),
        (TracePaneMode::Story, Some(client)) => {
            format!("Story of {}", app.recording.names.client(client))
        }
    }
}

/// One record or story line in the pane.
struct TracePaneRow {
    line: StoryLine,
    /// `true` if the condensed story includes it.
    in_story: bool,
    /// The marker in the left margin.
    mark: &'static str,
    here: bool,
}

/// Renders the pane.
pub fn story(app: &TuiApp<'_>, width: usize, height: usize) -> Vec<Line<'static>> {
    let (rows, here) = match app.list_mode {
        TracePaneMode::Everything => records_around(app, height),
        TracePaneMode::Story => story_around(app, height),
    };
    let lines: Vec<Vec<Line<'static>>> =
        rows.iter().map(|row| row_lines(app, row, width)).collect();
    if app.position() == CursorPosition(0) {
        let start = StyledText::new(SELECTED, "▶ before the first of these records");
        let mut all = vec![start.truncate(width)];
        all.extend(lines.into_iter().flatten());
        all.truncate(height);
        return all;
    }
    // The cursor sits below the middle, because the past matters more than what follows.
    scroll_to(lines, here, height, |spare| spare * 2 / 3)
}

/// Returns a row for each record within `height` of the cursor, and the index of the cursor's row.
fn records_around(app: &TuiApp<'_>, height: usize) -> (Vec<TracePaneRow>, usize) {
    let recording = app.recording;
    let CursorPosition(now) = app.position();
    let from = now.saturating_sub(height + 1);
    let to = (now + height).min(recording.records().len());
    let lines = recording.lines(CursorPosition(from), CursorPosition(to));

    let story = &app.story;
    let rows = lines.into_iter().enumerate().map(|(number, line)| {
        let position = CursorPosition(from + number + 1);
        let here = position == app.position();
        let first = story.partition_point(|line| line.position < position);
        let in_story = story
            .get(first)
            .is_some_and(|line| line.position == position);
        let mark = if here {
            "▶"
        } else if in_story {
            "•"
        } else {
            " "
        };
        TracePaneRow {
            line,
            in_story,
            mark,
            here,
        }
    });
    (rows.collect(), (now - from).saturating_sub(1))
}

fn story_around(app: &TuiApp<'_>, height: usize) -> (Vec<TracePaneRow>, usize) {
    let story = &app.story;
    let passed = story.partition_point(|line| line.position <= app.position());
    let from = passed.saturating_sub(height + 1);
    let to = (passed + height).min(story.len());
    let rows = story[from..to].iter().enumerate().map(|(number, placed)| {
        let here = from + number + 1 == passed;
        let mark = match (here, placed.position == app.position()) {
            (true, true) => "▶",
            (true, false) => "▷",
            (false, _) => " ",
        };
        TracePaneRow {
            line: placed.line.clone(),
            in_story: true,
            mark,
            here,
        }
    });
    (rows.collect(), (passed - from).saturating_sub(1))
}

/// Renders a row on one line, except for the cursor's row, which is wrapped.
fn row_lines(app: &TuiApp<'_>, row: &TracePaneRow, width: usize) -> Vec<Line<'static>> {
    let subject = if width < ROOMY_WIDTH {
        format!("{} ", row.line.who)
    } else {
        let widest = app.recording.names.width();
        TextAlign::Left.pad(&row.line.who, widest) + "  "
    };
    let words = match (row.here, row.line.bounce, row.in_story) {
        (true, ..) => SELECTED,
        (false, true, _) => BAD,
        (false, false, true) => PLAIN,
        (false, false, false) => FAINT,
    };
    let (strong, faint) = if row.here {
        (SELECTED, SELECTED)
    } else {
        (STRONG, FAINT)
    };

    let text = StyledText::new(strong, format!("{} ", row.mark))
        .with(faint, format!("{:>9} ", instant(row.line.at_ns)))
        .with(strong, subject)
        .with(words, row.line.words.clone());
    if row.here {
        let mut lines = text.wrap(width, 2);
        lines.truncate(MAX_LINES);
        lines
    } else {
        vec![text.truncate(width)]
    }
}
