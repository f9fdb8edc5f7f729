//! The TUI pane that lists the violations that the checks found.

use itertools::{Itertools, chain};
use ratatui::text::Line;
use rebound_cli::render::text::format::{affected, count, grouped, instant};
use rebound_cli::render::text::summary::Abbreviations;
use rebound_sim::results::Finding;

use super::app::TuiApp;
use super::cursor::CursorPosition;
use super::text::{FAINT, PLAIN, SELECTED, StyledText, scroll_to};

/// A finding's position in the recording.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct LocatedFinding {
    /// Its index in the report's findings.
    pub number: usize,
    /// Its rank by importance, from zero.
    pub rank: usize,
    /// Its position, or `None` if that part of the run was not recorded.
    pub position: Option<CursorPosition>,
}

/// Renders the findings in time order, one line each. The `chosen` one is shown in full.
pub fn rows(app: &TuiApp<'_>, chosen: Option<usize>, width: usize) -> Vec<Vec<Line<'static>>> {
    let recording = app.recording;
    let rows = recording.findings().iter().enumerate();
    let mut rows: Vec<_> = rows
        .map(|(number, found)| {
            let finding = recording.finding(found);
            let is_chosen = chosen == Some(number);
            let (mark, tone) = match found.position {
                _ if is_chosen => ("▶", SELECTED),
                Some(position) if position <= app.position() => ("•", PLAIN),
                Some(_) => (" ", FAINT),
                None => ("-", FAINT),
            };
            let what = format!(
                "{mark} {:>9} {}",
                instant(finding.shows_at()),
                name(finding)
            );
            if is_chosen {
                StyledText::new(tone, what)
                    .with(
                        PLAIN,
                        format!(": {}", Abbreviations::default().explanation(finding)),
                    )
                    .wrap(width, 2)
            } else {
                vec![StyledText::new(tone, what).truncate(width)]
            }
        })
        .collect();

    let all: u64 = recording.report.findings_total.values().sum();
    let listed = rows.len() as u64;
    if all > listed {
        let words = format!(
            "  and {} (counted, not kept)",
            count(all - listed, "more finding")
        );
        let text = StyledText::new(FAINT, words);
        rows.push(vec![text.truncate(width)]);
    }
    rows
}

/// Truncates a row to `room` lines, ending in an ellipsis.
pub fn truncate_row(row: &mut Vec<Line<'static>>, room: usize, width: usize) {
    if room > 0 && row.len() > room {
        let rest: Vec<String> = row.drain(room - 1..).map(|line| line.to_string()).collect();
        let indent = if room > 1 { "  " } else { "" };
        let words: Vec<&str> = rest.iter().map(|line| line.trim()).collect();
        let text = StyledText::new(PLAIN, format!("{indent}{}", words.join(" ")));
        row.push(text.truncate(width));
    }
}

/// Returns at most `room` lines of `rows`, scrolled so that row `chosen` is near the middle.
pub fn shown(rows: Vec<Vec<Line<'static>>>, chosen: usize, room: usize) -> Vec<Line<'static>> {
    scroll_to(rows, chosen, room, |spare| spare / 2)
}

/// Joins a finding's check, client and command.
fn name(finding: &Finding) -> String {
    chain!([finding.check.name()], affected(finding)).join(" ")
}

/// Returns the pane's title, with the number of findings per check.
pub fn title(app: &TuiApp<'_>) -> String {
    let report = &app.recording.report;
    if report.findings_total.is_empty() {
        return "Findings: none".to_owned();
    }
    let each = report.findings_total.iter();
    let mut each = each.map(|(check, n)| format!("{} {check}", grouped(*n)));
    format!("Findings: {}", each.join(", "))
}
