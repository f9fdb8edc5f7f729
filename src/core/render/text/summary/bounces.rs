//! The list of a run's bounced clients, which the terminal and the page share.

use std::cmp::Reverse;

use itertools::Itertools;
use rebound_sim::results::{BouncedClient, CheckId, RunReport};
use rebound_sim::scenario::escape;

use crate::render::document::{Cell, Document, RichText, Table, gap, paragraph};
use crate::render::text::format::{count, grouped, instant, timeline_fragment};

/// Returns the nanoseconds from the first redirect of any bounced command to the last.
pub fn period_ns(clients: &[BouncedClient]) -> Option<u64> {
    let since = clients.iter().map(|client| client.since_ns).min()?;
    let until = clients.iter().map(|client| client.until_ns).max()?;
    until.checked_sub(since)
}

/// The most bounced clients that a terminal names without `--verbose`.
const MAX_NAMED: usize = 3;

/// Names the clients with the longest chains in a terminal. A page has the whole table.
pub fn first_names(report: &RunReport) -> Document {
    let clients = report.bounced_clients.as_deref().unwrap_or_default();
    if clients.is_empty() {
        return Document::default();
    }

    let worst_first = clients
        .iter()
        .sorted_by_key(|client| Reverse(client.max_chain));
    let mut names = worst_first
        .take(MAX_NAMED)
        .map(|client| escape(&client.client))
        .join(", ");
    if clients.len() > MAX_NAMED {
        let more = grouped((clients.len() - MAX_NAMED) as u64);
        names += &format!(" and {more} more (see --verbose)");
    }
    paragraph(format!("Bounced: {names}.")).only_in_terminal()
}

/// Returns the sentence that stands for a missing list, if the report counts bounced clients.
fn missing_list_note(report: &RunReport) -> Option<&'static str> {
    if report.clients.flagged == 0 {
        None
    } else if report.checks_off.contains(&CheckId::Bounce) {
        Some("The bounced clients are not listed, because the bounce check is off.")
    } else if report.causes.contains_key(CheckId::NotSimulated.name()) {
        Some("The bounced clients are not listed, because the run was not judged.")
    } else {
        Some("The bounced clients are not listed, because an earlier release stored this result.")
    }
}

/// Returns the table after a blank line, or nothing if no client was bounced. On a page that
/// `has_timeline`, each name leads to its first redirect.
pub fn table(report: &RunReport, has_timeline: bool) -> Document {
    let Some(clients) = &report.bounced_clients else {
        return missing_list_note(report)
            .map(|note| gap() + paragraph(note))
            .into();
    };
    let Some(longest) = clients.iter().map(|client| client.max_chain).max() else {
        return Document::default();
    };

    let total = count(clients.len() as u64, "bounced client");
    let mut table = Table::new(&format!("{total}, the longest chain first"))
        .text("bounced client")
        .numbers(["commands", "longest chain", "from", "until"])
        .sortable();
    let time = |at_ns: u64| Cell::number(&instant(at_ns), at_ns as f64);
    for client in clients
        .iter()
        .sorted_by_key(|client| Reverse(client.max_chain))
    {
        let mut name = RichText::from(&client.client);
        if has_timeline {
            name = name.linked_to(&timeline_fragment(client.since_ns, Some(&client.client)));
        }
        table.row([
            name.into(),
            Cell::count(client.commands),
            Cell::count(client.max_chain).bar(client.max_chain as f64 / longest as f64),
            time(client.since_ns),
            time(client.until_ns),
        ]);
    }
    gap() + Document::from(table).indented(2).classed("long")
}
