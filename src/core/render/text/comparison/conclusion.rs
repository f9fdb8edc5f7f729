//! Words the conclusion of `rebound compare`: the failed checks, remaining problems and costs of
//! each server version.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use itertools::Itertools;
use rebound_batch::compare::{
    FindingChange, FindingTrend, HarmTable, Metric, MetricUnit, ScenarioComparison, VersionResults,
};
use rebound_sim::results::{CheckId, VerdictCounts};
use rebound_sim::scenario::scenario_arguments;

use super::harms::{changes_of, describe_changes};
use super::rows::{ComparisonRow, against_first, change, mean, row_of_numbers, spread};
use crate::render::document::{Document, list};
use crate::render::report::command_line::for_seed;
use crate::render::text::format::{count, detection_limit, grouped};
use crate::render::text::summary::step_count;

/// A difference below this fraction of the baseline's mean is negligible.
pub const NEGLIGIBLE: f64 = 0.01;

/// The metrics that count as a remedy's cost: those that an application or an operator feels.
pub(super) const COSTS: [Metric; 10] = [
    Metric::LostWrites,
    Metric::WritesAtRisk,
    Metric::DuplicateWrites,
    Metric::StaleReads,
    Metric::Failed,
    Metric::Unfinished,
    Metric::ReadOutage,
    Metric::WriteOutage,
    Metric::FlaggedClients,
    Metric::FullResyncs,
];

/// Returns the checks with a finding under any behaviour, most frequent first.
fn checks(scenario: &ScenarioComparison) -> Vec<&str> {
    let mut runs: BTreeMap<&str, u64> = BTreeMap::new();
    for (check, found) in scenario.versions.iter().flat_map(|column| &column.findings) {
        *runs.entry(check).or_default() += found.runs;
    }
    // The sort is stable, so ties stay in alphabetical order.
    let checks = runs.into_iter().sorted_by_key(|(_, runs)| Reverse(*runs));
    checks.map(|(check, _)| check).collect()
}

/// Returns a row for each check, with the number of runs that it flagged under each behaviour.
pub fn flagged_by(scenario: &ScenarioComparison) -> Vec<ComparisonRow> {
    let row = |check: &str| {
        let found = scenario.versions.iter();
        let found = found.map(|column| column.findings.get(check));
        let runs = found.map(|found| found.map_or(0, |found| found.runs));
        row_of_numbers(check.to_owned(), MetricUnit::Count, runs)
    };
    checks(scenario).into_iter().map(row).collect()
}

/// Words the largest significant change of an outage, for better or worse. One seed shows none.
fn largest_change(scenario: &ScenarioComparison) -> Option<String> {
    let (first, others) = scenario.versions.split_first()?;
    let real = (others
        .iter()
        .cartesian_product([Metric::ReadOutage, Metric::WriteOutage]))
    .filter(|(column, metric)| matters(*metric, column, first, &[]));
    let (column, metric, by) = real
        .filter_map(|(column, metric)| Some((column, metric, against_first(column, metric)?)))
        .max_by_key(|(.., by)| by.mean.abs() as u64)?;
    Some(format!(
        "Under {}, the {} of a run is on average {} {} than under {}.",
        column.version,
        metric.words(),
        mean(metric.unit(), by.mean.abs()),
        if by.mean < 0.0 { "shorter" } else { "longer" },
        first.version
    ))
}

/// Gives the `largest_change`, the behaviours that are clean, and the checks that flag the others.
pub fn conclusion(scenario: &ScenarioComparison, harms: Option<&HarmTable>) -> String {
    let names = |select: fn(&VerdictCounts) -> bool| {
        let columns = scenario
            .versions
            .iter()
            .filter(|column| select(&column.verdicts));
        columns.map(|column| &column.version).join(", ")
    };
    let clean = names(|verdicts| verdicts.clean == verdicts.total());
    let flagged = names(|verdicts| verdicts.flagged > 0);
    let inconclusive = names(|verdicts| verdicts.flagged == 0 && verdicts.inconclusive > 0);

    let has_own_versions = harms.is_some_and(|harms| harms.own_versions.is_some());
    let mut sentences = vec![if !clean.is_empty() {
        format!("Every run is clean under {clean}.")
    } else if has_own_versions {
        "No row is clean in every run, but the rows do not vary every process.".to_owned()
    } else {
        "No version is clean in every run.".to_owned()
    }];
    if !flagged.is_empty() {
        let checks = checks(scenario).join(", ");
        sentences.push(format!("Runs are flagged under {flagged} (by {checks})."));
    }
    if !inconclusive.is_empty() {
        sentences.push(format!("Runs are inconclusive under {inconclusive}."));
    }

    let failed_step = scenario.versions.iter().find_map(|column| {
        let step = column.steps.iter().find(|step| step.failed > 0)?;
        Some(format!("Under {}: {}", column.version, step_count(step)))
    });
    if let Some(sentence) = failed_step {
        sentences.push(sentence);
    }

    // Findings matter more than the length of an outage.
    let place = if flagged.is_empty() {
        0
    } else {
        sentences.len()
    };
    if let Some(change) = largest_change(scenario) {
        sentences.insert(place, change);
    }

    let mut verdicts = scenario.versions.iter().map(|column| &column.verdicts);
    if let Some(clean) = verdicts.find(|verdicts| verdicts.clean == verdicts.total()) {
        sentences.extend(detection_limit(clean.total()));
    }
    sentences.join(" ")
}

/// Returns the command that shows the first behaviour that is not clean.
pub fn next_command(scenario: &ScenarioComparison) -> Option<String> {
    let mut columns = scenario.versions.iter();
    let flagged = columns
        .clone()
        .find_map(|column| Some((column, column.worst_seed.as_ref()?)));
    let (column, seed) = flagged.or_else(|| {
        columns.find_map(|column| {
            let step = column.steps.iter().find(|step| step.failed > 0)?;
            Some((column, &step.example.as_ref()?.seed))
        })
    })?;
    Some(run_command(scenario, column, seed))
}

/// Returns the command that repeats one run.
pub(super) fn run_command(
    scenario: &ScenarioComparison,
    column: &VersionResults,
    seed: &str,
) -> String {
    let file = scenario_arguments(&scenario.scenario_path, &scenario.overrides_to_reproduce());
    for_seed("run", &file, seed, &column.version)
}

/// Lists each behaviour with a summary of its findings and costs. The reports of earlier
/// releases have no `harms`.
pub fn sentences(scenario: &ScenarioComparison, harms: Option<&HarmTable>) -> Document {
    let columns = &scenario.versions;
    let sentences = columns.iter().enumerate().map(|(index, column)| {
        let changes = changes_of(harms, index);
        let mut sentences = describe_findings(column, changes);
        if index > 0 {
            sentences.extend(describe_cost(
                column,
                &columns[0],
                changes.unwrap_or_default(),
            ));
        }
        format!("{}: {}", column.version, sentences.join(" "))
    });
    list(sentences)
}

/// Returns the sentences about a behaviour's verdicts and findings. With `changes`, they compare
/// the findings with the baseline's.
fn describe_findings(column: &VersionResults, changes: Option<&[FindingChange]>) -> Vec<String> {
    let mut verdicts = describe_verdicts(&column.verdicts);
    if spread(column, Metric::FlaggedClients).max > 0 {
        let chain = count(spread(column, Metric::LongestChain).max, "redirect");
        verdicts += &format!(", with up to {chain} for one command");
    }

    let mut sentences = vec![format!("{verdicts}.")];
    if let Some(changes) = changes {
        sentences.extend(describe_changes(changes));
    } else if !column.findings.is_empty() {
        let findings = column.findings.iter();
        let mut findings =
            findings.map(|(check, found)| format!("{check} in {}", count(found.runs, "run")));
        sentences.push(format!("Found: {}.", findings.join(", ")));
    }
    sentences
}

pub(super) fn describe_verdicts(verdicts: &VerdictCounts) -> String {
    let runs = verdicts.total();
    let all = count(runs, "run");
    let mut text = match (verdicts.flagged, verdicts.clean) {
        (0, 0) => format!("{all}, all inconclusive"),
        (0, clean) if clean == runs => format!("no finding in {all}"),
        (0, clean) => format!("no finding in {} of {all}", grouped(clean)),
        (flagged, _) => format!("flagged in {} of {all}", grouped(flagged)),
    };
    if verdicts.inconclusive > 0 && verdicts.inconclusive < runs {
        text += &format!(", {} inconclusive", grouped(verdicts.inconclusive));
    }
    text
}

/// Returns whether a metric differs from the baseline's significantly and by more than
/// [`NEGLIGIBLE`]. The conclusion and the charts share this test, so that they agree.
///
/// The t test misses a change in skewed counts, so the exact test in `changes` can also establish it.
pub fn matters(
    metric: Metric,
    column: &VersionResults,
    first: &VersionResults,
    changes: &[FindingChange],
) -> bool {
    let Some(difference) = against_first(column, metric) else {
        return false;
    };
    // A version under which a step fails has met another failover.
    let failed_steps = |column: &VersionResults| {
        let steps = column.steps.iter().filter(|step| step.failed > 0);
        steps.map(|step| step.index).collect_vec()
    };
    if failed_steps(column) != failed_steps(first) {
        return false;
    }

    let all = column.against_first.iter().flatten();
    let tests = all.filter(|(_, difference)| difference.is_noisy()).count();

    let trends = if difference.mean < 0.0 {
        [FindingTrend::Gone, FindingTrend::Rarer]
    } else {
        [FindingTrend::New, FindingTrend::MoreFrequent]
    };
    let is_confirmed = |change: &FindingChange| {
        let is_own = check_of(metric).is_some_and(|check| check.name() == change.check);
        (is_own || metric == Metric::Flagged) && trends.contains(&change.trend)
    };

    let is_significant = difference.is_significant(column.verdicts.total(), tests)
        || changes.iter().any(is_confirmed);
    is_significant && difference.mean.abs() > spread(first, metric).mean * NEGLIGIBLE
}

/// Returns the check whose findings a metric counts or measures.
const fn check_of(metric: Metric) -> Option<CheckId> {
    match metric {
        Metric::FlaggedClients | Metric::Bounces | Metric::LongestChain => Some(CheckId::Bounce),
        Metric::Failed => Some(CheckId::ErrorSurfaced),
        Metric::LostWrites | Metric::LostWriteRuns => Some(CheckId::LostWrite),
        Metric::TwoPrimaries | Metric::TwoPrimariesRuns => Some(CheckId::TwoPrimaries),
        Metric::StaleReads | Metric::StaleReadRuns => Some(CheckId::StaleRead),
        Metric::DuplicateWrites => Some(CheckId::DuplicateWrite),
        Metric::Flagged
        | Metric::Hops
        | Metric::WritesAtRisk
        | Metric::Unfinished
        | Metric::HandOver
        | Metric::ReadOutage
        | Metric::WriteOutage
        | Metric::Postponed
        | Metric::LongestPostponement
        | Metric::FullResyncs
        | Metric::PartialResyncs
        | Metric::Connections
        | Metric::BusiestNode
        | Metric::Rush => None,
    }
}

/// Lists each increase of a cost that [`matters`]. Without one there is no sentence, because a few
/// seeds cannot show that a remedy is free.
fn describe_cost(
    column: &VersionResults,
    first: &VersionResults,
    changes: &[FindingChange],
) -> Option<String> {
    let increase = |metric: Metric| {
        let difference = against_first(column, metric)?;
        if difference.mean <= 0.0 || !matters(metric, column, first, changes) {
            return None;
        }

        let more = change(metric, difference.mean);
        Some(match metric.unit() {
            MetricUnit::Runs => format!("{} {more}", metric.words()),
            MetricUnit::Nanos => format!("{} {more} on average", metric.words()),
            MetricUnit::Count => format!("{} {more} per run", metric.words()),
        })
    };
    let costs = COSTS.into_iter().filter_map(increase).join(", ");
    (!costs.is_empty()).then(|| format!("Cost: {costs}."))
}
