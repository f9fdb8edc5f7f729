//! The text output of `rebound check-history`.

use rebound_cli::output::{Output, Style, sanitize};
use rebound_cli::render::text::format::{count, grouped, row, wrap};
use rebound_sim::scenario::escape;

use super::report::{HistoriesReport, HistoryReport, HistoryVerdict, NonLinearizableOperation};

/// The most violations to explain for one history. The JSON output has all of them.
const MAX_EXPLAINED: usize = 2;

/// Returns the result for each history, followed by totals if there are several.
pub fn text(out: &Output, report: &HistoriesReport) -> String {
    let mut text = String::new();
    for history in &report.histories {
        text.push_str(&render_heading(out, history));
        if !out.quiet() {
            text.push_str(&render_details(history));
        }
    }
    if report.histories.len() > 1 {
        let totals = &report.totals;
        text.push_str(&format!(
            "{} linearizable, {} not linearizable, {} undecided\n",
            grouped(totals.linearizable),
            grouped(totals.not_linearizable),
            grouped(totals.undecided)
        ));
    }
    text
}

fn render_heading(out: &Output, history: &HistoryReport) -> String {
    let (style, verdict) = match history.verdict {
        HistoryVerdict::Linearizable => (Style::Good, "linearizable"),
        HistoryVerdict::NotLinearizable => (Style::Bad, "not linearizable"),
        HistoryVerdict::Undecided if history.is_empty() => (Style::Warning, "nothing to check"),
        HistoryVerdict::Undecided => (Style::Warning, "undecided"),
    };
    let file = sanitize::file_name(&history.file);
    format!("{file}: {}\n", out.paint(style, verdict))
}

/// Returns the model, the counts of operations, and the first violations.
fn render_details(history: &HistoryReport) -> String {
    let guessed = if history.guessed { " (guessed)" } else { "" };
    let initial = match &history.initial {
        Some(value) => format!(", initially {}", escape(value)),
        None => String::new(),
    };
    let operations = &history.operations;
    let mut text = row("model", &format!("{}{guessed}{initial}", history.model));
    text.push_str(&row(
        "operations",
        &format!(
            "{}: {} took effect, {} had no effect, {} of unknown outcome",
            grouped(operations.total),
            grouped(operations.ok),
            grouped(operations.failed),
            grouped(operations.unknown)
        ),
    ));

    if let Some(why) = &history.why {
        text.push_str(&wrap(&format!("Undecided: {why}."), "  "));
    }
    for violation in history.misfits.iter().take(MAX_EXPLAINED) {
        text.push_str(&wrap(&escape(&explain(violation)), "  "));
    }
    let more = history.misfits.len().saturating_sub(MAX_EXPLAINED);
    if more > 0 {
        let verb = if more == 1 { "is" } else { "are" };
        let more = count(more as u64, "more key");
        text.push_str(&format!("  and {more} that {verb} not linearizable\n"));
    }
    text
}

/// Describes an operation that no order explains, with the values that it could have returned.
fn explain(violation: &NonLinearizableOperation) -> String {
    let on_keys = match &violation.keys[..] {
        [] => String::new(),
        [key] => format!(" on key {key}"),
        keys => format!(" on keys {}", keys.join(", ")),
    };
    let lines = match violation.ends {
        Some(ends) => format!("lines {} to {ends}", violation.begins),
        None => format!("line {}", violation.begins),
    };
    let outcome = match &violation.returned {
        Some(value) => format!("returned {value}"),
        None => "took effect".to_owned(),
    };
    let mut text = format!(
        "{}{on_keys} by process {} ({lines}) {outcome}, and no order explains that.",
        violation.operation, violation.process,
    );

    if violation.before > 0 {
        let before = count(violation.before, "operation");
        text.push_str(&format!(
            " The history before it ({before}) is linearizable."
        ));
    }
    if !violation.possible.is_empty() {
        let more = match violation.more_possible {
            0 => String::new(),
            more => format!(" or {} more", grouped(more)),
        };
        text.push_str(&format!(
            " Possible values: {}{more}.",
            violation.possible.join(" or ")
        ));
    }
    if let Some(value) = &violation.unwritten {
        text.push_str(&format!(
            " No operation wrote {value}: if that is the initial value, pass --initial."
        ));
    }
    text
}
