//! What is found of histories, for people.

use super::report::{HistoriesReport, HistoryReport, HistoryVerdict, MisfitReport};
use crate::output::{Output, Style};
use crate::render::text::format::{count, grouped, row, wrapped};

/// Objects without an order that are explained; JSON has all of them.
const MOST_TOLD: usize = 2;

/// Each history; if there are several, the last line counts.
pub fn text(out: &Output, report: &HistoriesReport) -> String {
    let mut text = String::new();
    for history in &report.histories {
        text.push_str(&heading(out, history));
        if !out.quiet() {
            text.push_str(&details(history));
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

fn heading(out: &Output, history: &HistoryReport) -> String {
    let (style, verdict) = match history.verdict {
        HistoryVerdict::Linearizable => (Style::Good, "linearizable"),
        HistoryVerdict::NotLinearizable => (Style::Bad, "not linearizable"),
        HistoryVerdict::Undecided if history.is_empty() => (Style::Doubtful, "nothing to check"),
        HistoryVerdict::Undecided => (Style::Doubtful, "undecided"),
    };
    format!("{}: {}\n", history.file, out.paint(style, verdict))
}

fn details(history: &HistoryReport) -> String {
    let guessed = if history.guessed { " (guessed)" } else { "" };
    let initial = history.initial.as_ref();
    let initial = initial.map_or(String::new(), |value| {
        format!(", which held {value} at first")
    });
    let operations = &history.operations;
    let mut text = row("model", &format!("{}{guessed}{initial}", history.model));
    text.push_str(&row(
        "operations",
        &format!(
            "{}: {} took effect, {} had none, {} of unknown outcome",
            grouped(operations.total),
            grouped(operations.ok),
            grouped(operations.failed),
            grouped(operations.unknown)
        ),
    ));
    if let Some(why) = &history.why {
        text.push_str(&wrapped(&format!("Undecided: {why}."), "  "));
    }
    for misfit in history.misfits.iter().take(MOST_TOLD) {
        text.push_str(&wrapped(&explained(misfit), "  "));
    }
    let more = history.misfits.len().saturating_sub(MOST_TOLD);
    if more > 0 {
        let more = count(more as u64, "more key");
        text.push_str(&format!("  and {more} that are not linearizable\n"));
    }
    text
}

fn explained(misfit: &MisfitReport) -> String {
    let on = match &misfit.keys[..] {
        [] => String::new(),
        [key] => format!(" on key {key}"),
        keys => format!(" on keys {}", keys.join(", ")),
    };
    let lines = match misfit.ends {
        Some(ends) => format!("lines {} to {ends}", misfit.begins),
        None => format!("line {}", misfit.begins),
    };
    let ended = match &misfit.returned {
        Some(value) => format!("returned {value}"),
        None => "took effect".to_owned(),
    };
    let mut text = format!(
        "{}{on} by process {} ({lines}) {ended}, and no order explains that.",
        misfit.operation, misfit.process,
    );
    if misfit.before > 0 {
        let before = count(misfit.before, "operation");
        text.push_str(&format!(
            " The history before it ({before}) is linearizable."
        ));
    }
    if !misfit.possible.is_empty() {
        let more = match misfit.more_possible {
            0 => String::new(),
            more => format!(" or {} more", grouped(more)),
        };
        text.push_str(&format!(
            " Possible values: {}{more}.",
            misfit.possible.join(" or ")
        ));
    }
    if let Some(value) = &misfit.unwritten {
        text.push_str(&format!(
            " No operation wrote {value}: if that is the initial value, pass --initial."
        ));
    }
    text
}
