//! What the checks found: where each finding shows, and the list of them.

use ratatui::text::Line;
use rebound_sim::results::Finding;

use super::app::App;
use super::cursor::Place;
use super::text::{Palette, Text, Tone};
use crate::render::text::format::{about, count, grouped, instant};

/// A finding of the report.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// Its number in the report.
    pub number: usize,
    /// How many are more important.
    pub rank: usize,
    /// Where it shows; none if that was not kept.
    pub place: Option<Place>,
}

/// The findings in the order in which they show, each in its lines. The `chosen` one is told in full.
pub fn rows(
    app: &App<'_>,
    chosen: Option<usize>,
    width: usize,
    palette: Palette,
) -> Vec<Vec<Line<'static>>> {
    let recording = app.recording();
    let rows = recording.findings().iter().enumerate();
    let mut rows: Vec<_> = rows
        .map(|(number, found)| {
            let finding = recording.finding(found);
            let here = chosen == Some(number);
            let (mark, tone) = match found.place {
                _ if here => ("▶", Tone::Here),
                Some(place) if place <= app.place() => ("•", Tone::Plain),
                Some(_) => (" ", Tone::Faint),
                None => ("-", Tone::Faint),
            };
            let what = format!(
                "{mark} {:>9} {}",
                instant(finding.shows_at()),
                name(finding)
            );
            if here {
                Text::default()
                    .with(tone, what)
                    .with(Tone::Plain, format!(": {}", finding.why))
                    .wrapped(width, 2, palette)
            } else {
                vec![Text::default().with(tone, what).cut(width, palette)]
            }
        })
        .collect();
    let all: u64 = recording.report().findings_total.values().sum();
    let listed = rows.len() as u64;
    if all > listed {
        let words = format!(
            "  and {} that are only counted",
            count(all - listed, "more finding")
        );
        let text = Text::default().with(Tone::Faint, words);
        rows.push(vec![text.cut(width, palette)]);
    }
    rows
}

/// The first lines of a row, as many as have room; the last of them says that there is more.
pub fn shortened(row: &mut Vec<Line<'static>>, room: usize, (width, palette): (usize, Palette)) {
    if room > 0 && row.len() > room {
        let rest: Vec<String> = row.drain(room - 1..).map(|line| line.to_string()).collect();
        let indent = if room > 1 { "  " } else { "" };
        let words: Vec<&str> = rest.iter().map(|line| line.trim()).collect();
        let text = Text::default().with(Tone::Plain, format!("{indent}{}", words.join(" ")));
        row.push(text.cut(width, palette));
    }
}

/// As many lines of `rows` as have room, with those of `chosen` among them, or what is near it.
pub fn shown(
    rows: Vec<Vec<Line<'static>>>,
    chosen: usize,
    room: usize,
) -> impl Iterator<Item = Line<'static>> {
    let above: usize = rows.iter().take(chosen).map(Vec::len).sum();
    let own = rows.get(chosen).map_or(0, Vec::len);
    let all: usize = rows.iter().map(Vec::len).sum();
    let skip = above.saturating_sub(room.saturating_sub(own) / 2);
    let skip = skip.min(all.saturating_sub(room));
    rows.into_iter().flatten().skip(skip).take(room)
}

/// The check, the client and the command.
fn name(finding: &Finding) -> String {
    let check = std::iter::once(finding.check.name());
    check.chain(about(finding)).collect::<Vec<_>>().join(" ")
}

/// How many findings there are, by check.
pub fn title(app: &App<'_>) -> String {
    let report = app.recording().report();
    if report.findings_total.is_empty() {
        return "Findings: none".to_owned();
    }
    let each = report.findings_total.iter();
    let each: Vec<_> = each
        .map(|(check, n)| format!("{} {check}", grouped(*n)))
        .collect();
    format!("Findings: {}", each.join(", "))
}
