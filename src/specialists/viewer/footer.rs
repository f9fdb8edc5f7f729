//! The footer: the prompt or message, and the status line.

use itertools::Itertools;
use ratatui::text::Line;
use rebound_cli::render::text::format::{count, grouped};
use textwrap::core::display_width;

use super::app::TuiApp;
use super::breakpoints::FORMS;
use super::panes::MAX_LINES;
use super::prompt::PromptKind;
use super::text::{FAINT, PLAIN, SELECTED, STRONG, StyledText};

/// Renders the footer.
pub fn lines(app: &TuiApp<'_>, width: usize) -> Vec<Line<'static>> {
    let mut lines = message_lines(app, width);
    lines.extend(status(app, width).wrap(width, 1));
    lines
}

/// Returns the open prompt below its notice or hint. Without a prompt, returns the notice, the
/// breakpoints or the main keys.
fn message_lines(app: &TuiApp<'_>, width: usize) -> Vec<Line<'static>> {
    let mut lines = Vec::new();
    let notice = app.notice.as_ref();
    let notice = notice.map(|(tone, words)| StyledText::new(*tone, words));

    if let Some(prompt) = app.prompt.as_ref() {
        let above = notice.unwrap_or_else(|| render_hint(app, prompt.question));
        lines.extend(above.wrap(width, 2).into_iter().take(MAX_LINES));

        // Scroll a long input so that its end stays visible.
        let words = prompt.question.words();
        let room = width.saturating_sub(display_width(words) + 1);
        let hidden = prompt.answer.chars().count().saturating_sub(room);
        let answer: String = prompt.answer.chars().skip(hidden).collect();
        let text = StyledText::new(STRONG, words)
            .with(PLAIN, answer)
            .with(SELECTED, " ");
        lines.push(text.truncate(width));
        return lines;
    }

    if let Some(notice) = notice {
        lines.extend(notice.wrap(width, 2).into_iter().take(MAX_LINES));
    } else if app.breakpoints.is_empty() {
        let keys = "← → step  n finding  b bounce  s story  ? help  q quit";
        lines.push(StyledText::new(FAINT, keys).truncate(width));
    } else {
        lines.push(render_breakpoints(app).truncate(width));
    }
    lines
}

fn render_hint(app: &TuiApp<'_>, question: PromptKind) -> StyledText {
    let words = match question {
        PromptKind::Breakpoint => FORMS.to_owned(),
        PromptKind::Delete => {
            return render_breakpoints(app).with(FAINT, "; type a number, or all");
        }
        PromptKind::Time => "such as 1.2s; Esc cancels".to_owned(),
        PromptKind::Client => "GROUP/NUMBER, or a number counted across all groups".to_owned(),
        PromptKind::Search => "text in a record; Enter alone repeats the last search".to_owned(),
    };
    StyledText::new(FAINT, words)
}

fn render_breakpoints(app: &TuiApp<'_>) -> StyledText {
    let names = app.recording.names;
    let each = app.breakpoints.iter().enumerate();
    let mut each = each.map(|(n, point)| format!("{} {}", n + 1, point.words(names)));
    StyledText::new(PLAIN, format!("breakpoints: {}", each.join(", ")))
}

/// Returns the status line: time, record, seed and verdict, plus as many details as fit.
fn status(app: &TuiApp<'_>, width: usize) -> StyledText {
    let recording = app.recording;
    let report = &recording.report;
    let at = app.now();
    let number = recording.before() + app.position().0 as u64;
    let last = recording.before() + recording.records().len() as u64;
    let mut words = format!(
        "{at} {}/{} seed {} {}",
        grouped(number),
        grouped(last),
        report.seed,
        report.verdict.name()
    );
    let findings = report.findings_total.values().sum();
    for more in [
        format!(", {}", count(findings, "finding")),
        format!("; {}", report.scenario),
        format!(" under {}", report.version),
    ] {
        if display_width(&words) + display_width(&more) > width {
            break;
        }
        words.push_str(&more);
    }
    StyledText::new(SELECTED, words)
}
