//! Each row of `bisect` and `compare` equals the `sweep` of that row.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use super::Law;
use crate::case::{Case, SEEDS};
use crate::judgement::{Judgement, Judgements};
use crate::program::CommandFailure;
use crate::reports::{Signature, Sweep, Verdicts};
use crate::scenario::Action;

const VERSIONS: &str = "versions of bisect";
const REMEDIES: &str = "remedies of bisect";
const RULES: &str = "rules of bisect";
const OWN: &str = "own versions";
const COMPARED: &str = "rows of compare";

pub const LAW: Law = Law {
    name: "rows",
    topics: &[VERSIONS, REMEDIES, RULES, COMPARED, OWN],
    judge,
};

#[derive(Deserialize)]
struct Bisection {
    same: Signature,
    under: BisectedRow,
    versions: Vec<BisectedRow>,
    remedies: Vec<BisectedRow>,
    #[serde(default)]
    tried: Vec<TriedVersion>,
    own_versions: Option<OwnVersions>,
}

#[derive(Deserialize)]
struct TriedVersion {
    #[serde(rename = "behaviour")]
    version: String,
    seeds: u64,
    runs: u64,
    altered: u64,
    inconclusive: u64,
    command: String,
}

#[derive(Deserialize)]
struct OwnVersions {
    processes: Vec<OwnVersion>,
}

#[derive(Deserialize)]
struct OwnVersion {
    process: String,
}

#[derive(Deserialize)]
struct BisectedRow {
    #[serde(rename = "behaviour")]
    version: String,
    runs: u64,
    inconclusive: u64,
}

#[derive(Deserialize)]
struct Comparison {
    scenarios: [ComparedScenario; 1],
    tables: [Table; 1],
}

#[derive(Deserialize)]
struct ComparedScenario {
    #[serde(rename = "behaviours")]
    versions: Vec<ComparedColumn>,
}

#[derive(Deserialize)]
struct ComparedColumn {
    #[serde(rename = "behaviour")]
    version: String,
    verdicts: Verdicts,
    findings: BTreeMap<String, FindingRuns>,
    groups: Value,
}

#[derive(Deserialize)]
struct FindingRuns {
    runs: u64,
}

#[derive(Deserialize)]
struct Table {
    rows: Vec<TableRow>,
    own_versions: Option<OwnVersions>,
}

#[derive(Deserialize)]
struct TableRow {
    flagged: u64,
    groups: Vec<TableCell>,
}

#[derive(Deserialize)]
struct TableCell {
    errors: Value,
}

fn judge(case: &Case, judgements: &mut Judgements) -> Result<(), CommandFailure> {
    if case.has_turn(0, 2) {
        judge_bisection(case, judgements)?;
    }
    if case.has_turn(1, 2) {
        judge_comparison(case, judgements)?;
    }
    Ok(())
}

fn sweep_line(case: &Case, version: &str, seeds: u64) -> String {
    let version = shell_words::quote(version);
    let sweep = case.line_for_sample("sweep", seeds);
    format!("{sweep} --no-advice --version {version}")
}

fn judge_bisection(case: &Case, judgements: &mut Judgements) -> Result<(), CommandFailure> {
    let bisection: Bisection = case.folder.json(&case.line_for_seeds("bisect"))?;
    let versions = bisection.versions.iter().chain([&bisection.under]);
    let versions = versions.map(|row| (VERSIONS, row));
    let remedies = bisection.remedies.iter().map(|row| (REMEDIES, row));

    for (index, (topic, row)) in versions.chain(remedies).enumerate() {
        if !case.has_turn(index, 5) {
            continue;
        }
        let tried = bisection.tried.iter().find(|it| it.version == row.version);
        let line = sweep_line(case, &row.version, tried.map_or(SEEDS, |it| it.seeds));
        let sweep: Sweep = case.folder.json(&line)?;
        let counts = [row.runs, tried.map_or(0, |it| it.altered), row.inconclusive];
        judgements.add(topic, agrees(&line, &sweep, &bisection.same, counts));
    }

    let swapped = bisection
        .tried
        .iter()
        .filter(|tried| tried.version.contains(" with "));
    for (index, tried) in swapped.enumerate() {
        // There are dozens, so they take turns even in `.ci/gates/core`.
        if (index + case.number as usize / 2).is_multiple_of(12) {
            let line = format!("{} --no-advice -j 1", tried.command);
            let counts = [tried.runs, tried.altered, tried.inconclusive];
            let sweep: Sweep = case.folder.json(&line)?;
            judgements.add(RULES, agrees(&line, &sweep, &bisection.same, counts));
        }
    }

    judgements.add(
        OWN,
        names_own_versions(case, bisection.own_versions.as_ref()),
    );
    Ok(())
}

/// Compares a row with its sweep. A sweep counts the runs by cause and by pattern of redirects, but
/// not by harm, so it cannot divide them into the same and the altered ones.
fn agrees(line: &str, sweep: &Sweep, same: &Signature, counts: [u64; 3]) -> Judgement {
    let [runs, altered, inconclusive] = counts;
    let of_cause = sweep.runs_with_cause(&same.check, &same.cause);
    let of_signature = sweep.runs_with(same);

    let holds = of_cause == runs + altered
        && of_signature >= runs
        && sweep.verdicts.inconclusive == inconclusive;
    Judgement::require(holds, || {
        format!(
            "`{line}` has the cause in {of_cause} runs, the signature in {of_signature}, and {:?}, \
             but the row has {runs} runs, {altered} altered and {inconclusive} inconclusive",
            sweep.verdicts
        )
    })
}

/// A report names exactly the processes for which the scenario names a version.
fn names_own_versions(case: &Case, own: Option<&OwnVersions>) -> Judgement {
    let scenario = &case.scenario;
    let nodes = scenario.nodes.iter().filter(|node| node.version.is_some());
    let mut expected: Vec<&str> = nodes.map(|node| node.name).collect();
    for step in &scenario.timeline {
        if let Action::Restart { node, .. } = step.action {
            expected.push(node);
        }
    }
    if scenario
        .sentinel
        .as_ref()
        .is_some_and(|sentinel| sentinel.version.is_some())
    {
        expected.push("sentinel");
    }

    let processes = own.iter().flat_map(|own| &own.processes);
    let named: Vec<&str> = processes.map(|own| &*own.process).collect();
    if named.is_empty() && expected.is_empty() {
        return Judgement::Undecided;
    }
    Judgement::equal("`own_versions`", named, expected)
}

fn judge_comparison(case: &Case, judgements: &mut Judgements) -> Result<(), CommandFailure> {
    let comparison: Comparison = case.folder.json(&case.comparison_line())?;
    let [scenario] = &comparison.scenarios;
    let [table] = &comparison.tables;
    judgements.add(OWN, names_own_versions(case, table.own_versions.as_ref()));

    for (column, row) in scenario.versions.iter().zip(&table.rows) {
        let line = sweep_line(case, &column.version, SEEDS);
        let sweep: Sweep = case.folder.json(&line)?;

        let findings = column.findings.iter();
        let findings = findings.map(|(check, tally)| (check.clone(), tally.runs));
        let errors = row.groups.iter().map(|cell| &cell.errors);
        let swept_groups = sweep.groups.as_array().into_iter().flatten();
        let swept_errors: Vec<&Value> = swept_groups.map(|group| &group["errors"]).collect();

        for judgement in [
            Judgement::equal(&line, &sweep.verdicts, &column.verdicts),
            Judgement::equal(&line, sweep.verdicts.flagged, row.flagged),
            Judgement::equal(&line, &sweep.finding_seeds, &findings.collect()),
            Judgement::equal(&line, &sweep.groups, &column.groups),
            Judgement::equal(&line, swept_errors, errors.collect()),
        ] {
            judgements.add(COMPARED, judgement);
        }
    }
    Ok(())
}
