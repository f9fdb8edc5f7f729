//! Words the conclusion of `rebound compare`: the failed checks, remaining problems and costs of
//! each server version.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use itertools::Itertools;
use rebound_batch::compare::{
    BehaviourResults, CheckFindingCounts, Metric, MetricUnit, ScenarioComparison,
};
use rebound_sim::results::VerdictCounts;

use super::rows::{ComparisonRow, against_first, change, mean, spread, sum};
use crate::render::text::format::{count, counts, grouped};
use crate::render::text::summary::step_count;

/// A difference below this fraction of the baseline's mean is negligible.
pub const NEGLIGIBLE: f64 = 0.01;

/// The metrics that count as a remedy's cost. The others are named only if none of these has risen.
const COSTS: [Metric; 8] = [
    Metric::ReadOutage,
    Metric::WriteOutage,
    Metric::Failed,
    Metric::StaleReads,
    Metric::FullResyncs,
    Metric::Connections,
    Metric::BusiestNode,
    Metric::Rush,
];

/// Returns the checks with a finding under any behaviour, most frequent first.
pub fn checks(scenario: &ScenarioComparison) -> Vec<&str> {
    let mut runs: BTreeMap<&str, u64> = BTreeMap::new();
    for (check, found) in scenario
        .behaviours
        .iter()
        .flat_map(|column| &column.findings)
    {
        *runs.entry(check).or_default() += found.runs;
    }
    // The sort is stable, so ties stay in alphabetical order.
    let checks = runs.into_iter().sorted_by_key(|(_, runs)| Reverse(*runs));
    checks.map(|(check, _)| check).collect()
}

/// Returns a row for each check, with the number of runs that it flagged under each behaviour.
pub fn flagged_by(scenario: &ScenarioComparison) -> Vec<ComparisonRow> {
    let row = |check: &str| {
        let found = scenario.behaviours.iter();
        let found = found.map(|column| column.findings.get(check));
        let runs = found.map(|found| found.map_or(0, |found| found.runs));
        ComparisonRow::new(check.to_owned(), MetricUnit::Count, runs)
    };
    checks(scenario).into_iter().map(row).collect()
}

/// Words the largest significant change of an outage, for better or worse. One seed shows none.
pub fn largest_change(scenario: &ScenarioComparison) -> Option<String> {
    let (first, others) = scenario.behaviours.split_first()?;
    let real = (others
        .iter()
        .cartesian_product([Metric::ReadOutage, Metric::WriteOutage]))
    .filter(|(column, metric)| matters(*metric, column, first));
    let (column, metric, by) = real
        .filter_map(|(column, metric)| Some((column, metric, against_first(column, metric)?)))
        .max_by_key(|(.., by)| by.mean.abs() as u64)?;
    Some(format!(
        "Under {}, the {} of a run is {} {} than under {}.",
        column.behaviour,
        metric.words(),
        mean(metric.unit(), by.mean.abs()),
        if by.mean < 0.0 { "shorter" } else { "longer" },
        first.behaviour
    ))
}

/// Gives the [`largest_change`], the behaviours that are clean, and the checks that flag the others.
pub fn conclusion(scenario: &ScenarioComparison) -> String {
    let names = |select: fn(&VerdictCounts) -> bool| {
        let columns = scenario
            .behaviours
            .iter()
            .filter(|column| select(&column.verdicts));
        columns.map(|column| &column.behaviour).join(", ")
    };
    let clean = names(|verdicts| verdicts.clean == verdicts.total());
    let flagged = names(|verdicts| verdicts.flagged > 0);
    let inconclusive = names(|verdicts| verdicts.flagged == 0 && verdicts.inconclusive > 0);

    let mut sentences = vec![if clean.is_empty() {
        "No behaviour is clean in every run.".to_owned()
    } else {
        format!("Every run is clean under {clean}.")
    }];
    if !flagged.is_empty() {
        let checks = checks(scenario).join(", ");
        sentences.push(format!("Runs are flagged under {flagged} (by {checks})."));
    }
    if !inconclusive.is_empty() {
        sentences.push(format!("Runs are inconclusive under {inconclusive}."));
    }

    let failed_step = scenario.behaviours.iter().find_map(|column| {
        let step = column.steps.iter().find(|step| step.failed > 0)?;
        Some(format!("Under {}: {}", column.behaviour, step_count(step)))
    });
    if let Some(sentence) = failed_step {
        sentences.push(sentence);
    }

    // Findings that only some behaviours have matter more than the length of an outage.
    let place = if clean.is_empty() || flagged.is_empty() {
        0
    } else {
        sentences.len()
    };
    if let Some(change) = largest_change(scenario) {
        sentences.insert(place, change);
    }
    sentences.join(" ")
}

/// Returns each behaviour's name with a summary of its problems and costs.
pub fn sentences(scenario: &ScenarioComparison) -> Vec<(&str, String)> {
    let columns = &scenario.behaviours;
    let sentences = columns.iter().enumerate().map(|(index, column)| {
        let mut text = format!("{}.", describe_problems(column));
        if index > 0 {
            text += &format!(" {}.", describe_cost(column, &columns[0]));
        }
        (column.behaviour.as_str(), text)
    });
    sentences.collect()
}

/// Says how many of a behaviour's runs are flagged, and lists the harm in them.
fn describe_problems(column: &BehaviourResults) -> String {
    let runs = column.verdicts.total();
    let most = |metric| spread(column, metric).max;
    let mut parts = Vec::new();
    if most(Metric::FlaggedClients) > 0 {
        parts.push(format!(
            "clients bounce, up to {} in a run, with {} for one command",
            grouped(most(Metric::FlaggedClients)),
            count(most(Metric::LongestChain), "redirect")
        ));
    }
    for (metric, before, noun, after) in [
        (Metric::LostWriteRuns, "writes are lost in ", "run", ""),
        (
            Metric::TwoPrimariesRuns,
            "two nodes are primaries in ",
            "run",
            "",
        ),
        (Metric::DuplicateWrites, "", "command", " executed twice"),
        (Metric::Unfinished, "", "command", " unfinished"),
    ] {
        let total = sum(column, metric);
        if total > 0 {
            parts.push(format!("{before}{}{after}", count(total, noun)));
        }
    }
    if !column.errors.is_empty() {
        parts.push(format!(
            "applications see errors ({})",
            counts(&column.errors)
        ));
    }

    let all = count(runs, "run");
    let VerdictCounts {
        clean,
        flagged,
        inconclusive,
    } = column.verdicts;
    let mut verdicts = match (flagged, clean) {
        (0, 0) => format!("{all}, all inconclusive"),
        (0, clean) if clean == runs => format!("no finding in {all}"),
        (0, clean) => format!("no finding in {} of {all}", grouped(clean)),
        (flagged, _) => format!("flagged in {} of {all}", grouped(flagged)),
    };
    if inconclusive > 0 && inconclusive < runs {
        verdicts.push_str(&format!(", {} inconclusive", grouped(inconclusive)));
    }

    if parts.is_empty() {
        verdicts
    } else {
        format!("{verdicts}: {}", parts.join("; "))
    }
}

/// Names the checks that flag runs of `column` and none of `other`.
fn findings_only_in(column: &BehaviourResults, other: &BehaviourResults) -> Vec<String> {
    let findings = column.findings.iter();
    let findings = findings.filter(|(check, _)| !other.findings.contains_key(*check));
    let describe = |(check, found): (_, &CheckFindingCounts)| {
        format!("{check} in {}", count(found.runs, "run"))
    };
    findings.map(describe).collect()
}

/// Returns whether a metric differs from the baseline's significantly and by more than
/// [`NEGLIGIBLE`]. The conclusion and the charts share this test, so that they agree.
pub fn matters(metric: Metric, column: &BehaviourResults, first: &BehaviourResults) -> bool {
    let all = column.against_first.iter().flatten();
    let tests = all.filter(|(_, difference)| difference.is_noisy()).count();
    against_first(column, metric).is_some_and(|difference| {
        difference.is_significant(column.verdicts.total(), tests)
            && difference.mean.abs() > spread(first, metric).mean * NEGLIGIBLE
    })
}

/// Lists the findings that the baseline lacks, and each increase of a cost that [`matters`].
fn describe_cost(column: &BehaviourResults, first: &BehaviourResults) -> String {
    let against = &first.behaviour;
    let mut costs = findings_only_in(column, first);
    if column.against_first.is_none() && costs.is_empty() {
        return format!("Its cost relative to {against} is unknown");
    }
    if column.verdicts.total() == 1 && costs.is_empty() {
        return format!("One seed cannot show its cost relative to {against}");
    }

    let increase = |metric: &Metric| {
        let difference = against_first(column, *metric)?;
        (difference.mean > 0.0 && matters(*metric, column, first)).then(|| {
            let more = change(*metric, difference.mean);
            match metric.unit() {
                MetricUnit::Count if *metric == Metric::BusiestNode => {
                    format!("peak load {more} requests per 10 ms")
                }
                MetricUnit::Runs | MetricUnit::Nanos => format!("{} {more}", metric.words()),
                MetricUnit::Count => format!("{} {more} per run", metric.words()),
            }
        })
    };
    costs.extend(COSTS.iter().filter_map(increase));
    // Only if none of the usual costs has risen are the other metrics worth naming.
    if costs.is_empty() {
        costs.extend(Metric::ALL.iter().filter_map(increase));
    }

    let fixed = findings_only_in(first, column).join(", ");
    match (costs.is_empty(), fixed.is_empty()) {
        (false, _) => format!("Its cost relative to {against}: {}", costs.join(", ")),
        (true, false) => format!(
            "No figure is significantly worse than under {against}, which alone has {fixed}"
        ),
        (true, true) => format!("No figure is significantly worse than under {against}"),
    }
}
