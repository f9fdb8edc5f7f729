//! Composition of the whole screen from the overview, the panes and the overlays.

use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::text::Line;
use ratatui::widgets::Paragraph;
use textwrap::core::display_width;

use super::app::{TuiApp, TuiOverlay};
use super::keys::KEYS;
use super::layout::{self, MIN_SIZE, PaneHeights};
use super::overview::{self, LEGEND};
use super::panes::{self, NodePaneDetailLevel};
use super::text::{FAINT, PLAIN, SELECTED, STRONG, StyledText, WARNING};
use super::{findings, footer, records};

/// The minimum height at which the overview is shown.
const MIN_OVERVIEW_HEIGHT: u16 = 14;

/// The minimum height at which the overview has a legend.
const MIN_LEGEND_HEIGHT: u16 = 30;

/// The width of one help entry.
const HELP_ENTRY_WIDTH: usize = 40;

/// The width of the key label in a help entry.
const HELP_KEY_WIDTH: usize = 8;

/// Draws one frame.
pub fn draw(app: &TuiApp<'_>, frame: &mut Frame<'_>) {
    let area = frame.area();
    if area.width < MIN_SIZE.0 || area.height < MIN_SIZE.1 {
        let words = format!(
            "This terminal is {} by {}; rebound tui needs {} by {}. q quits.",
            area.width, area.height, MIN_SIZE.0, MIN_SIZE.1
        );
        let text = StyledText::new(PLAIN, words);
        draw_lines(frame, area, text.wrap(usize::from(area.width).max(1), 0));
        return;
    }
    match app.overlay {
        Some(TuiOverlay::Help(down)) => draw_help(frame, area, down),
        Some(TuiOverlay::Findings(chosen)) => draw_findings_overlay(app, chosen, frame, area),
        None => {
            let area = draw_overview(app, frame, area);
            draw_panes(app, frame, area);
        }
    }
}

/// Draws the overview if there is room, and returns the remaining area.
fn draw_overview(app: &TuiApp<'_>, frame: &mut Frame<'_>, area: Rect) -> Rect {
    if area.height < MIN_OVERVIEW_HEIGHT {
        return area;
    }
    let recording = app.recording;
    let places = recording
        .findings()
        .iter()
        .filter_map(|found| found.position);
    let records = places.filter_map(|position| recording.record_at(position));
    let findings = records.map(|record| record.at);

    let width = usize::from(area.width);
    let span = app.span();
    let mut lines = vec![overview::line(
        recording.overview(),
        span,
        findings,
        app.now(),
        width,
    )];
    if area.height >= MIN_LEGEND_HEIGHT {
        lines.push(overview::legend().truncate(width));
    }

    let height = lines.len() as u16;
    draw_lines(frame, Rect { height, ..area }, lines);
    Rect {
        y: area.y + height,
        height: area.height - height,
        ..area
    }
}

/// Draws the overlay for choosing a finding.
fn draw_findings_overlay(app: &TuiApp<'_>, chosen: usize, frame: &mut Frame<'_>, area: Rect) {
    let width = usize::from(area.width);
    let room = usize::from(area.height).saturating_sub(2);
    let rows = findings::rows(app, Some(chosen), width);
    let mut lines = vec![horizontal_rule(&findings::title(app), width)];
    lines.extend(findings::shown(rows, chosen, room));
    lines.resize(room + 1, Line::default());
    let keys = "↓ ↑ choose, Enter goes there, Esc goes back";
    lines.push(StyledText::new(SELECTED, keys).truncate(width));
    draw_lines(frame, area, lines);
}

/// Draws the nodes, the clients, the records, the findings and the footer for the cursor's position.
fn draw_panes(app: &TuiApp<'_>, frame: &mut Frame<'_>, area: Rect) {
    let now = app.recording.run_at(app.position());
    let side = usize::from(layout::side(area));
    let mut nodes = panes::nodes(app, &now, (NodePaneDetailLevel::Whole, side));
    let clients = panes::clients(app, &now, side);
    let mut findings = findings::rows(app, app.found(), side);
    let found = app.found().map_or(0, |found| findings[found].len());
    let below = footer::lines(app, usize::from(area.width));

    // If the nodes do not fit in full, each gets a single line.
    let lines = |n: usize| u16::try_from(n).unwrap_or(u16::MAX);
    let arrange = |nodes: &[Vec<Line<'_>>]| {
        layout::arrange(
            area,
            PaneHeights {
                nodes: lines(nodes.iter().map(Vec::len).sum()),
                clients: lines(clients.len()),
                findings: lines(findings.iter().map(Vec::len).sum()),
                found: lines(found),
                footer: lines(below.len()),
            },
        )
    };
    let mut places = arrange(&nodes);
    if nodes.iter().map(Vec::len).sum::<usize>() > usize::from(places.nodes.height) {
        nodes = panes::nodes(app, &now, (NodePaneDetailLevel::Brief, side));
        places = arrange(&nodes);
    }

    let width = usize::from(places.story.width);
    let height = usize::from(places.story.height);
    let story = records::story(app, width, height);

    if places.titled {
        for (pane, words) in [
            (places.nodes, "Nodes".to_owned()),
            (places.clients, "Clients".to_owned()),
            (places.story, records::title(app)),
            (places.findings, findings::title(app)),
        ] {
            title(frame, pane, &words);
        }
    }

    let nodes = nodes_shown(nodes, app.first_node, places.nodes);
    draw_lines(frame, places.nodes, nodes);
    draw_lines(frame, places.clients, clients);
    draw_lines(frame, places.story, story);

    let room = usize::from(places.findings.height);
    if let Some(found) = app.found() {
        findings::truncate_row(&mut findings[found], room, side);
    }
    let findings = findings::shown(findings, app.near_finding(), room);
    draw_lines(frame, places.findings, findings);
    draw_lines(frame, places.footer, below);
}

/// Returns the lines of the nodes from `first` on. The last line counts the nodes that do not fit.
fn nodes_shown(nodes: Vec<Vec<Line<'static>>>, first: usize, pane: Rect) -> Vec<Line<'static>> {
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
        // Reserve a line for the count.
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
        lines.push(StyledText::new(WARNING, words).truncate(pane.width.into()));
    }
    lines
}

fn title(frame: &mut Frame<'_>, pane: Rect, words: &str) {
    let line = Rect {
        y: pane.y - 1,
        height: 1,
        ..pane
    };
    draw_lines(frame, line, vec![horizontal_rule(words, pane.width.into())]);
}

/// Renders a horizontal rule with a title.
fn horizontal_rule(words: &str, width: usize) -> Line<'static> {
    let rule = "─".repeat(width.saturating_sub(display_width(words) + 4));
    StyledText::new(FAINT, "── ")
        .with(STRONG, words)
        .with(FAINT, format!(" {rule}"))
        .truncate(width)
}

/// Draws the keys and the overview's legend in columns, scrolled by `down` rows.
fn draw_help(frame: &mut Frame<'_>, area: Rect, down: usize) {
    let width = usize::from(area.width);
    let room = usize::from(area.height).saturating_sub(1);
    let keys = KEYS.iter().map(|(_, keys, _, what)| (*keys, *what));
    let entries: Vec<(&str, &str)> = keys
        .chain([("", "On the top line:")])
        .chain(LEGEND)
        .collect();

    // Use as many columns as needed and as fit.
    let columns = entries.len().div_ceil(room.max(1));
    let columns = columns.min(width / HELP_ENTRY_WIDTH).max(1);
    let height = entries.len().div_ceil(columns);
    let row = |row: usize| {
        let mut text = StyledText::default();
        for (left, what) in entries.iter().skip(row).step_by(height) {
            text.push(STRONG, format!("{left:>HELP_KEY_WIDTH$}  "));
            text.push(
                PLAIN,
                format!("{what:<0$}", HELP_ENTRY_WIDTH - HELP_KEY_WIDTH - 2),
            );
        }
        text.truncate(width)
    };

    let more = if height > room {
        "↓ ↑ show more, Esc goes back"
    } else {
        "Esc goes back"
    };
    let skip = down.min(height.saturating_sub(room));
    let mut lines: Vec<_> = (skip..height).take(room).map(row).collect();
    lines.push(StyledText::new(SELECTED, more).truncate(width));
    draw_lines(frame, area, lines);
}

fn draw_lines(frame: &mut Frame<'_>, area: Rect, lines: Vec<Line<'static>>) {
    frame.render_widget(Paragraph::new(lines), area);
}
