//! The list of a run's bounced clients, which the terminal and the page share.

use std::cmp::Reverse;

use itertools::Itertools;
use rebound_sim::results::{BouncedClient, CheckId, RunReport};

use super::paragraph;
use crate::output::Output;
use crate::render::text::format::{grouped, instant};
use crate::render::text::table::AlignedTable;
use crate::render::text::table::TextAlign::{Left, Right};
use crate::render::text::width;

/// Returns the clients with the longest chains first.
pub fn worst_first(clients: &[BouncedClient]) -> impl Iterator<Item = &BouncedClient> {
    clients
        .iter()
        .sorted_by_key(|client| Reverse(client.max_chain))
}

/// Returns the nanoseconds from the first redirect of any bounced command to the last.
pub fn period_ns(clients: &[BouncedClient]) -> Option<u64> {
    let since = clients.iter().map(|client| client.since_ns).min()?;
    let until = clients.iter().map(|client| client.until_ns).max()?;
    until.checked_sub(since)
}

/// Returns the sentence that stands for a missing list, if the report counts bounced clients.
pub fn missing_list_note(report: &RunReport) -> Option<&'static str> {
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

/// Returns the table after a blank line, or nothing if no client was bounced.
pub fn table(out: &Output, report: &RunReport) -> String {
    let Some(clients) = &report.bounced_clients else {
        let note = missing_list_note(report);
        return note.map_or(String::new(), |note| format!("\n{}", paragraph(note, "")));
    };
    if clients.is_empty() {
        return String::new();
    }

    let mut table = AlignedTable::new(2, [Left, Right, Right, Right, Right]);
    table.push([
        "bounced client",
        "commands",
        "longest chain",
        "from",
        "until",
    ]);
    for client in worst_first(clients) {
        table.push([
            client.client.clone(),
            grouped(client.commands),
            grouped(client.max_chain),
            instant(client.since_ns),
            instant(client.until_ns),
        ]);
    }
    format!("\n{}", table.render_split(out, width::table()))
}
