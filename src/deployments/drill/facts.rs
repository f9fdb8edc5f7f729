//! The table of servers with which the report opens, and the inputs that it lacks.

use itertools::Itertools;
use rebound_cli::render::document::Table;
use rebound_drill::preparation::DrillPreparation;
use rebound_drill::rehearsal::Rehearsal;
use rebound_import::drill::{ServerFact, ServerFacts};
use rebound_import::variation::AssumedSubject;

const HEAD: [&str; 6] = [
    "server",
    "host",
    "persistence",
    "if replaced",
    "role from",
    "returns in",
];

/// Returns the table, in which equal servers share a row, unless it would be empty.
pub(super) fn table(servers: &[ServerFacts]) -> Option<Table> {
    let mut table = Table::new("The servers").texts(HEAD);
    for first in servers.iter().unique_by(|server| server.all()) {
        let equal = servers.iter().filter(|server| server.all() == first.all());
        let name = match equal.count() {
            1 => first.name.clone(),
            all if all == servers.len() => format!("all {all}"),
            some => format!("{} and {} more", first.name, some - 1),
        };
        table.row([name].into_iter().chain(first.all().map(cell)));
    }
    (!table.rows.is_empty()).then_some(table)
}

fn cell(fact: &ServerFact) -> String {
    let mark = if fact.missing_input.is_some() {
        "?"
    } else {
        ""
    };
    format!("{}{mark}", fact.value)
}

/// Explains the table's marks, and names the inputs that would replace the main assumptions.
pub(super) fn legend(rehearsal: &Rehearsal<'_>, prepared: &DrillPreparation) -> Option<String> {
    let deployment = rehearsal.deployment;
    let facts = prepared.servers.iter().flat_map(ServerFacts::all);
    let mut inputs = facts.filter_map(|fact| fact.missing_input).collect_vec();
    let marks = if inputs.is_empty() {
        ""
    } else {
        "? marks an assumption. "
    };

    // One typical setting shows whether the servers' settings were read, and one the Sentinels'.
    if deployment.platform.is_some() {
        inputs.extend(deployment.missing_source("save"));
    }
    if prepared.plan.sentinel.is_some() {
        inputs.extend(deployment.missing_source("down-after-milliseconds"));
    }
    if deployment.hides_acl_rules() {
        inputs.push("ACL LIST");
    }
    let ranges = &prepared.notes.ranges;
    for (subject, option) in [
        (AssumedSubject::Replicas, "--replicas"),
        (AssumedSubject::Version, "--from"),
    ] {
        if ranges.iter().any(|range| range.subject == subject) {
            inputs.push(option);
        }
    }
    if prepared.guesses_library {
        inputs.push("--client (the clients here retry promptly)");
    }

    let names = inputs.iter().unique().join(", ");
    (!names.is_empty()).then(|| format!("{marks}Not given: {names}."))
}
