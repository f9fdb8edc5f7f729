//! Text formatting of the latencies and outages of each client group.

use itertools::Itertools;
use rebound_sim::results::{ClientGroupReport, LatencyAndOutageReport, RunReport, SweepReport};

use crate::render::document::{Document, Table, fact, gap, line};
use crate::render::text::format::{count, counts, grouped, short_span};

/// Returns the groups of a run. Those of a stored run can count idle time, which its harm does not.
pub fn groups_of_run(report: &RunReport) -> Vec<ClientGroupReport> {
    let mut groups = report.groups.clone();
    if let Some(harm) = &report.harm {
        for group in &mut groups {
            for service in [&mut group.reads, &mut group.writes] {
                service.longest_outage_ns = service.longest_outage_ns.min(harm.outage_ns);
            }
        }
    }
    groups
}

/// Returns the groups of a sweep. Those of a stored sweep can count idle time, which its worst runs
/// do not.
pub fn groups_of_sweep(report: &SweepReport) -> Vec<ClientGroupReport> {
    let mut groups = report.groups.clone();
    for (group, [reads, writes]) in groups.iter_mut().zip(&report.notable_runs.group_outages_ns) {
        group.reads.longest_outage_ns = *reads;
        group.writes.longest_outage_ns = *writes;
    }
    groups
}

/// Returns a table with rows for each group's reads and writes, omitting those without commands.
pub fn table(groups: &[ClientGroupReport]) -> Document {
    let heads = ["commands", "p50", "p99", "p99.9", "max"];
    let mut table = Table::new("Latencies and longest outages")
        .text("")
        .numbers(heads)
        .text("outage");
    for group in groups {
        for (kind, service) in [("reads", &group.reads), ("writes", &group.writes)] {
            if service.latency.count > 0 || service.clients_with_outage > 0 {
                table.row(latency_row(group, kind, service));
            }
        }
    }
    if table.rows.is_empty() {
        return Document::default();
    }

    let table = line("latencies and longest outages").only_in_terminal() + table;
    gap() + table.indented(2) + describe_errors_by_group(groups)
}

/// Returns a row for each group of clients that had an outage.
pub fn outages(groups: &[ClientGroupReport]) -> Document {
    rows_by_group("outages", groups, |group| {
        let kinds = [("writes", &group.writes), ("reads", &group.reads)];
        let mut outages = kinds
            .iter()
            .filter_map(|(kind, service)| Some(format!("{kind} {}", outage(group, service)?)));
        Some(outages.join(", ")).filter(|text| !text.is_empty())
    })
}

/// Returns a row for each group that has a `value`. Only the first row has the `label`.
fn rows_by_group(
    mut label: &str,
    groups: &[ClientGroupReport],
    value: impl Fn(&ClientGroupReport) -> Option<String>,
) -> Document {
    let texts = groups
        .iter()
        .filter_map(|group| Some(format!("{}: {}", group.group, value(group)?)));
    texts
        .map(|text| fact(std::mem::take(&mut label), text))
        .collect()
}

fn latency_row(
    group: &ClientGroupReport,
    kind: &str,
    service: &LatencyAndOutageReport,
) -> [String; 7] {
    let latency = &service.latency;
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
        outage(group, service).unwrap_or("none".to_owned()),
    ]
}

/// Breaks the errors down by group, if there are several groups.
fn describe_errors_by_group(groups: &[ClientGroupReport]) -> Document {
    rows_by_group("errors of", groups, |group| {
        (groups.len() > 1 && !group.errors.is_empty()).then(|| counts(&group.errors))
    })
}

/// Formats a group's longest outage and the number of its clients that had one, if any did.
fn outage(group: &ClientGroupReport, service: &LatencyAndOutageReport) -> Option<String> {
    let longest = short_span(service.longest_outage_ns);
    let affected = grouped(service.clients_with_outage);
    let clients = count(group.clients, "client");
    (service.clients_with_outage > 0).then(|| format!("{longest} ({affected} of {clients})"))
}
