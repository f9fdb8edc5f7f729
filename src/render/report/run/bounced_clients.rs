//! The table of bounced clients on a run's page.

use rebound_sim::results::BouncedClient;

use super::{RunPageData, timeline_fragment};
use crate::render::html::{self, Cell, Markup, Table, markup};
use crate::render::text::format::{count, instant};
use crate::render::text::summary::bounces;

/// Renders the section, or nothing if no client was bounced.
pub fn section(run: &RunPageData) -> Markup {
    table(run).map_or_else(Markup::default, |table| {
        html::section("Bounced clients", &table)
    })
}

/// Renders the table, or the reason that the bounced clients are unknown.
pub fn table(run: &RunPageData) -> Option<Markup> {
    let Some(clients) = &run.report.bounced_clients else {
        let note = bounces::missing_list_note(&run.report)?;
        return Some(markup!("<p>{}</p>\n", note));
    };
    let longest = clients.iter().map(|client| client.max_chain).max()?;

    let caption = format!(
        "{}, the longest chain first",
        count(clients.len() as u64, "bounced client")
    );
    let mut table = Table::new(&caption)
        .text("Client")
        .numbers([
            "Bounced commands",
            "Longest chain",
            "First redirect",
            "Last redirect",
        ])
        .sortable();
    let time_cell = |at_ns: u64| Cell::number(&instant(at_ns), at_ns as f64);
    for client in bounces::worst_first(clients) {
        table.row(vec![
            name_cell(client, run),
            Cell::count(client.commands),
            Cell::count(client.max_chain).bar(client.max_chain as f64 / longest as f64),
            time_cell(client.since_ns),
            time_cell(client.until_ns),
        ]);
    }
    Some(table.render_long())
}

/// Renders a client's name, with a link to its first redirect if the page has a timeline.
fn name_cell(client: &BouncedClient, run: &RunPageData) -> Cell {
    if run.details.is_err() {
        return Cell::text(&client.client);
    }
    let fragment = timeline_fragment(client.since_ns, Some(&client.client));
    Cell::html(markup!("<a href=\"{}\">{}</a>", fragment, client.client))
}
