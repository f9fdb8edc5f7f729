//! `rebound replay --state`: prints the state of every node and client at one instant.

use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools;
use rebound_engine::Time;
use rebound_sim::client::ClientId;
use rebound_sim::results::{RunReport, Verdict};
use rebound_sim::trace::{Record, Sink};
use rebound_view::{
    ClientStateReport, ClusterFocus, NodeStateReport, RunState, RunStateReport, StoryFilter,
    join_or_count,
};

use crate::exit::{Failure, check_identical};
use crate::output::{Output, Style};
use crate::render::text::format::{client_totals, count, grouped, instant};
use crate::render::text::former_defaults;
use crate::render::text::table::AlignedTable;
use crate::render::text::table::TextAlign::Left;
use rebound_batch::verify::RunSpec;

/// Repeats the run and prints its state just before `filter.until`, for the nodes and clients that
/// the filter selects.
///
/// # Errors
/// If the run differs from `report`, or the output cannot be written.
pub fn show(
    case: &RunSpec,
    report: &RunReport,
    (filter, focus): (&StoryFilter, Option<&ClusterFocus>),
    out: &mut Output,
) -> Result<(), Failure> {
    let mut sink = StateSnapshotSink {
        run: RunState::new(&case.plan, case.version),
        until: filter.until,
    };
    let again = out.with_spinner(&case.title(), || case.run(&mut sink))?;
    check_identical(case.seed, report, &again)?;

    let chosen = filter.clients.as_deref().unwrap_or_default();
    let clients: Vec<ClientId> = if chosen.is_empty() {
        (0..case.plan.clients()).map(ClientId).collect()
    } else {
        chosen.iter().copied().sorted_unstable().dedup().collect()
    };
    let mut state = sink.run.report(case.seed, clients.into_iter());
    state.former_defaults.clone_from(&report.former_defaults);
    if let Some(nodes) = &filter.nodes {
        let names: Vec<_> = nodes.iter().map(|node| case.names().node(*node)).collect();
        state.nodes.retain(|node| names.contains(&&*node.node));
    }
    // A program without a scenario has one node, which is a placeholder.
    if !case.names().has_servers() {
        state.nodes.clear();
    }

    // Without `--node`, the text shows only the nodes in focus, and summarises the others.
    let mut summary = None;
    if let Some(focus) = focus
        && filter.nodes.is_none()
        && !out.json_wanted()
    {
        let nodes = focus.nodes().iter();
        state.nodes = nodes.map(|node| sink.run.node_state(*node)).collect();
        let others = focus.name_others();
        let roles = focus.describe_others(&sink.run);
        summary = Some(format!("{others}: {roles}; --node NAME shows one\n"));
    }

    out.report(&state, |out| {
        former_defaults::text(out, &report.former_defaults)
            + &text(out, &state, report, chosen.is_empty())
            + summary.as_deref().unwrap_or_default()
    })
}

/// Applies the records before `until` to `run`.
struct StateSnapshotSink {
    run: RunState,
    until: Time,
}

impl Sink for StateSnapshotSink {
    fn record(&mut self, record: &Record) {
        if record.at < self.until {
            self.run.observe(record);
        }
    }
}

/// Returns a line for each node and client. `all` means that no client was named: then only those
/// with a finding get a line, and the others are summarised.
fn text(out: &Output, state: &RunStateReport, report: &RunReport, all: bool) -> String {
    let mut text = String::new();
    if !out.quiet() {
        text.push_str(&format!(
            "{} under {}, seed {}, at {}: {} so far; the run is {}\n\n",
            state.scenario,
            state.version,
            state.seed,
            instant(state.at_ns),
            count(state.records, "record"),
            crate::render::text::format::verdict(out, report.verdict)
        ));
    }

    let flagged: BTreeSet<&str> = match report.verdict {
        Verdict::Clean => BTreeSet::new(),
        Verdict::Flagged | Verdict::Inconclusive => {
            let named = report.findings.iter();
            named
                .filter_map(|finding| finding.client.as_deref())
                .collect()
        }
    };
    let (listed, others): (Vec<_>, Vec<_>) = state
        .clients
        .iter()
        .partition(|client| !all || flagged.contains(&*client.client));

    let mut table = AlignedTable::new(0, [Left, Left]);
    for node in &state.nodes {
        let state = match node_style(node) {
            Some(style) => out.paint(style, &node.to_string()),
            None => node.to_string(),
        };
        table.push([&*node.node, &state]);
    }
    for client in &listed {
        let state = format!("{client}; so far {}", client_totals(client));
        table.push([&*client.client, &state]);
    }
    text += &table.render();
    if !others.is_empty() {
        text.push_str(&summarize_clients(&others, listed.is_empty()));
    }
    text
}

/// Highlights a node that is down, has a fault or is in a failover.
fn node_style(node: &NodeStateReport) -> Option<Style> {
    if !node.up || !node.faults.is_empty() {
        Some(Style::Bad)
    } else if node.failover != "no-failover" || node.manual_failover {
        Some(Style::Warning)
    } else {
        None
    }
}

/// Summarises the clients that are not listed individually.
fn summarize_clients(others: &[&ClientStateReport], none_listed: bool) -> String {
    let mut by_nodes: BTreeMap<String, u64> = BTreeMap::new();
    let mut disconnected = 0;
    let mut open = 0;
    for client in others {
        open += client.open.len() as u64;
        match client.connected_to.as_slice() {
            [] => disconnected += 1,
            nodes => *by_nodes.entry(join_or_count(nodes, " and ")).or_default() += 1,
        }
    }

    let mut parts: Vec<String> = by_nodes
        .into_iter()
        .map(|(nodes, clients)| format!("{} connected to {nodes}", grouped(clients)))
        .collect();
    if disconnected > 0 {
        parts.push(format!("{} not connected", grouped(disconnected)));
    }
    let others = others.len() as u64;
    let clients = if none_listed {
        count(others, "client")
    } else {
        count(others, "other client")
    };
    format!(
        "{clients}: {}; {} open\n",
        parts.join(", "),
        count(open, "command")
    )
}
