//! How each group of clients was served: latencies and outages, one line for reads and one for
//! writes.

use rebound_sim::results::{GroupReport, ServiceReport};

use crate::render::text::format::{count, counts, grouped, long_row, short_span};
use crate::render::text::width;

/// The table, for the summary of a run or a sweep. Groups without a command are left out.
pub fn table(groups: &[GroupReport]) -> String {
    let mut rows =
        vec![["", "commands", "p50", "p99", "p99.9", "max", "outage", ""].map(str::to_owned)];
    for group in groups {
        for (kind, service) in [("reads", &group.reads), ("writes", &group.writes)] {
            if service.latency.count > 0 || service.clients_with_outage > 0 {
                rows.push(row(group, kind, service));
            }
        }
    }
    if rows.len() == 1 {
        return String::new();
    }
    // Where all has no room, outages have a table of their own.
    let all = [&[0, 1, 2, 3, 4, 5, 6, 7][..]];
    let parts = [&[0, 1, 2, 3, 4, 5][..], &[0, 6, 7]];
    let tables = if wide(&rows, all[0]) <= width::text() {
        &all[..]
    } else {
        &parts
    };
    let mut text = "\n  latencies and longest outages\n".to_owned();
    for columns in tables {
        for row in &rows {
            text.push_str(&line(&rows, row, columns));
        }
    }
    text.push_str(&errors(groups));
    text
}

/// Returns a row for each group of clients that had an outage.
pub fn outages(groups: &[GroupReport]) -> String {
    let mut text = String::new();
    for group in groups {
        let kinds = [("writes", &group.writes), ("reads", &group.reads)];
        let kinds = kinds.iter().filter(|(_, it)| it.clients_with_outage > 0);
        let outages = kinds.map(|(kind, service)| {
            let (longest, clients) = (service.longest_outage_ns, service.clients_with_outage);
            format!(
                "{kind} {} ({} of {})",
                short_span(longest),
                grouped(clients),
                count(group.clients, "client")
            )
        });
        let outages: Vec<String> = outages.collect();
        if !outages.is_empty() {
            let label = if text.is_empty() { "outages" } else { "" };
            text.push_str(&long_row(
                label,
                &format!("{}: {}", group.group, outages.join(", ")),
            ));
        }
    }
    text
}

type Row = [String; 8];

/// The widest cell of a column.
fn widest(rows: &[Row], column: usize) -> usize {
    let cells = rows.iter().map(|row| row[column].chars().count());
    cells.max().unwrap_or(0)
}

/// The length of lines with these columns.
fn wide(rows: &[Row], columns: &[usize]) -> usize {
    columns.iter().map(|column| 2 + widest(rows, *column)).sum()
}

fn line(rows: &[Row], row: &Row, columns: &[usize]) -> String {
    let mut line = String::new();
    for column in columns {
        let (cell, width) = (&row[*column], widest(rows, *column));
        // The first says who, and the last is a remark.
        line.push_str(&match column {
            0 | 7 => format!("  {cell:<width$}"),
            _ => format!("  {cell:>width$}"),
        });
    }
    line.trim_end().to_owned() + "\n"
}

fn row(group: &GroupReport, kind: &str, service: &ServiceReport) -> Row {
    let latency = &service.latency;
    let (outage, of) = match service.clients_with_outage {
        0 => ("none".to_owned(), String::new()),
        clients => (
            short_span(service.longest_outage_ns),
            format!(
                "({} of {})",
                grouped(clients),
                count(group.clients, "client")
            ),
        ),
    };
    let span = |nanos| match latency.count {
        0 => "-".to_owned(),
        _ => short_span(nanos),
    };
    [
        format!("{}, {kind}", group.group),
        grouped(latency.count),
        span(latency.p50_ns),
        span(latency.p99_ns),
        span(latency.p999_ns),
        span(latency.max_ns),
        outage,
        of,
    ]
}

/// Whose errors they were, where that is not clear from their sum.
fn errors(groups: &[GroupReport]) -> String {
    if groups.len() < 2 {
        return String::new();
    }
    let mut text = String::new();
    for group in groups.iter().filter(|group| !group.errors.is_empty()) {
        let label = if text.is_empty() { "errors of" } else { "" };
        let errors = format!("{}: {}", group.group, counts(&group.errors));
        text.push_str(&long_row(label, &errors));
    }
    text
}
