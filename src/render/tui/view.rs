//! Draws what is looked at.

use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::text::Line;
use ratatui::widgets::Paragraph;

use super::app::{App, Front};
use super::course::{self, LEGEND};
use super::keys::KEYS;
use super::layout::{self, SMALLEST, Wanted};
use super::panes::{self, Detail};
use super::text::{Palette, Text, Tone, columns};
use super::{findings, foot, records};

/// Lines from which the run's course has one.
const COURSE: u16 = 14;

/// Lines from which its marks are explained below it.
const EXPLAINED: u16 = 30;

/// Columns of a key and what it does.
const ENTRY: usize = 40;

/// Columns of the key alone.
const KEY: usize = 8;

/// Draws everything.
pub fn draw(app: &App<'_>, palette: Palette, frame: &mut Frame<'_>) {
    let area = frame.area();
    if area.width < SMALLEST.0 || area.height < SMALLEST.1 {
        let words = format!(
            "This terminal has {} by {}; rebound tui needs {} by {}. q quits.",
            area.width, area.height, SMALLEST.0, SMALLEST.1
        );
        let text = Text::default().with(Tone::Plain, words);
        show(
            frame,
            area,
            text.wrapped(usize::from(area.width).max(1), 0, palette),
        );
        return;
    }
    match app.front() {
        Some(Front::Help(down)) => help(frame, area, down, palette),
        Some(Front::Findings(chosen)) => choice(app, chosen, palette, frame, area),
        None => {
            let area = course(app, palette, frame, area);
            all(app, palette, frame, area);
        }
    }
}

/// Draws the run's course on the first line, if there is room; returns what is left.
fn course(app: &App<'_>, palette: Palette, frame: &mut Frame<'_>, area: Rect) -> Rect {
    if area.height < COURSE {
        return area;
    }
    let recording = app.recording();
    let places = recording.findings().iter().filter_map(|found| found.place);
    let records = places.filter_map(|place| recording.record_at(place));
    let findings = records.map(|record| record.at);
    let width = usize::from(area.width);
    let stretch = app.stretch();
    let mut lines = vec![course::line(
        recording.course(),
        stretch,
        findings,
        app.now(),
        (width, palette),
    )];
    if area.height >= EXPLAINED {
        lines.push(course::legend().cut(width, palette));
    }
    let height = lines.len() as u16;
    show(frame, Rect { height, ..area }, lines);
    Rect {
        y: area.y + height,
        height: area.height - height,
        ..area
    }
}

/// Draws all findings, to choose one.
fn choice(app: &App<'_>, chosen: usize, palette: Palette, frame: &mut Frame<'_>, area: Rect) {
    let width = usize::from(area.width);
    let room = usize::from(area.height).saturating_sub(2);
    let rows = findings::rows(app, Some(chosen), width, palette);
    let mut lines = vec![rule(&findings::title(app), width, palette)];
    lines.extend(findings::shown(rows, chosen, room));
    lines.resize(room + 1, Line::default());
    let keys = "↓ ↑ choose, Enter goes there, Esc goes back";
    lines.push(Text::default().with(Tone::Here, keys).cut(width, palette));
    show(frame, area, lines);
}

fn all(app: &App<'_>, palette: Palette, frame: &mut Frame<'_>, area: Rect) {
    let now = app.recording().run_at(app.place());
    let side = usize::from(layout::side(area));
    let mut nodes = panes::nodes(app, &now, (Detail::Whole, side), palette);
    let clients = panes::clients(app, &now, side, palette);
    let mut findings = findings::rows(app, app.found(), side, palette);
    let found = app.found().map_or(0, |found| findings[found].len());
    let below = foot::lines(app, usize::from(area.width), palette);
    let lines = |n: usize| u16::try_from(n).unwrap_or(u16::MAX);
    let place = |nodes: &[Vec<Line<'_>>]| {
        layout::place(
            area,
            Wanted {
                nodes: lines(nodes.iter().map(Vec::len).sum()),
                clients: lines(clients.len()),
                findings: lines(findings.iter().map(Vec::len).sum()),
                found: lines(found),
                foot: lines(below.len()),
            },
        )
    };
    let mut places = place(&nodes);
    if nodes.iter().map(Vec::len).sum::<usize>() > usize::from(places.nodes.height) {
        nodes = panes::nodes(app, &now, (Detail::Brief, side), palette);
        places = place(&nodes);
    }
    let (width, height) = (
        usize::from(places.story.width),
        usize::from(places.story.height),
    );
    let story = records::story(app, width, height, palette);
    if places.titled {
        for (pane, words) in [
            (places.nodes, "Nodes".to_owned()),
            (places.clients, "Clients".to_owned()),
            (places.story, records::title(app)),
            (places.findings, findings::title(app)),
        ] {
            title(frame, pane, &words, palette);
        }
    }
    let nodes = nodes_shown(nodes, app.first_node(), places.nodes, palette);
    show(frame, places.nodes, nodes);
    show(frame, places.clients, clients);
    show(frame, places.story, story);
    let room = usize::from(places.findings.height);
    if let Some(found) = app.found() {
        findings::shortened(&mut findings[found], room, (side, palette));
    }
    let findings = findings::shown(findings, app.near_finding(), room);
    show(frame, places.findings, findings.collect());
    show(frame, places.foot, below);
}

/// The nodes from `first` on; the last line says how many have no room.
fn nodes_shown(
    nodes: Vec<Vec<Line<'static>>>,
    first: usize,
    pane: Rect,
    palette: Palette,
) -> Vec<Line<'static>> {
    let room = usize::from(pane.height);
    let all: usize = nodes.iter().map(Vec::len).sum();
    if all <= room {
        return nodes.into_iter().flatten().collect();
    }
    let count = nodes.len();
    let first = first.min(count.saturating_sub(1));
    let mut lines: Vec<Line<'static>> = Vec::new();
    let mut shown = first;
    for node in nodes.into_iter().skip(first) {
        let last = shown + 1 == count;
        // A line is kept for what has no room.
        let room = if last { room } else { room.saturating_sub(1) };
        if lines.len() + node.len() > room && !lines.is_empty() {
            break;
        }
        lines.extend(node);
        shown += 1;
    }
    lines.truncate(room);
    if shown < count && lines.len() < room {
        let words = format!("… {} more: ] and [ show other nodes", count - shown);
        lines.push(
            Text::default()
                .with(Tone::Doubtful, words)
                .cut(pane.width.into(), palette),
        );
    }
    lines
}

fn title(frame: &mut Frame<'_>, pane: Rect, words: &str, palette: Palette) {
    let line = Rect {
        y: pane.y - 1,
        height: 1,
        ..pane
    };
    show(frame, line, vec![rule(words, pane.width.into(), palette)]);
}

/// A line across, with words.
fn rule(words: &str, width: usize, palette: Palette) -> Line<'static> {
    let rule = "─".repeat(width.saturating_sub(columns(words) + 4));
    Text::default()
        .with(Tone::Faint, "── ")
        .with(Tone::Strong, words)
        .with(Tone::Faint, format!(" {rule}"))
        .cut(width, palette)
}

fn help(frame: &mut Frame<'_>, area: Rect, down: usize, palette: Palette) {
    let width = usize::from(area.width);
    let room = usize::from(area.height).saturating_sub(1);
    let keys = KEYS.iter().map(|(_, keys, _, what)| (*keys, *what));
    let entries: Vec<(&str, &str)> = keys
        .chain([("", "On the top line:")])
        .chain(LEGEND)
        .collect();
    // As many columns as it takes, if they have room.
    let columns = entries.len().div_ceil(room.max(1));
    let columns = columns.min(width / ENTRY).max(1);
    let height = entries.len().div_ceil(columns);
    let row = |row: usize| {
        let mut text = Text::default();
        for (left, what) in entries.iter().skip(row).step_by(height) {
            text.push(Tone::Strong, format!("{left:>KEY$}  "));
            text.push(Tone::Plain, format!("{what:<0$}", ENTRY - KEY - 2));
        }
        text.cut(width, palette)
    };
    let more = if height > room {
        "↓ ↑ show more, Esc goes back"
    } else {
        "Esc goes back"
    };
    let skip = down.min(height.saturating_sub(room));
    let mut lines: Vec<_> = (skip..height).take(room).map(row).collect();
    lines.push(Text::default().with(Tone::Here, more).cut(width, palette));
    show(frame, area, lines);
}

fn show(frame: &mut Frame<'_>, area: Rect, lines: Vec<Line<'static>>) {
    frame.render_widget(Paragraph::new(lines), area);
}
