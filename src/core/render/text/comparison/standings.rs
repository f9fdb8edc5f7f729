//! The conclusion of a comparison of variants: the rows that no other row beats, and their prices.

use itertools::Itertools;
use rebound_batch::compare::{
    CompareReport, HarmRow, HarmTable, Metric, MetricUnit, RowStanding, VersionResults,
};
use rebound_sim::results::RunCoverage;
use rebound_trial::chance::DECIDING_SEEDS;

use super::conclusion::{COSTS, describe_verdicts};
use super::harms::{ENDLESS, too_few_seeds_note};
use super::rows::{spread, sum, value};
use super::variants::name;
use crate::render::document::{Document, gap, list, paragraph};

/// One row with its results.
struct RankedRow<'a> {
    standing: &'a RowStanding,
    harm: &'a HarmRow,
    results: &'a VersionResults,
}

/// Returns `true` if the rows belong to several cases.
pub fn is_grid(table: &HarmTable) -> bool {
    let standings = table.rows.iter().filter_map(|row| row.standing.as_ref());
    !standings.map(|standing| &standing.case).all_equal()
}

/// Returns `None` for `--suggest`, and for the reports of earlier releases.
pub fn document(report: &CompareReport) -> Option<Document> {
    let table = report.tables.first()?;
    let mut rows = Vec::new();
    for (harm, scenario) in table.rows.iter().zip(&report.scenarios) {
        rows.push(RankedRow {
            standing: harm.standing.as_ref()?,
            harm,
            results: scenario.versions.first()?,
        });
    }
    let is_ranked = !rows.iter().all(RankedRow::is_unbeaten);
    let untested = rows.iter().filter(|row| row.has_untested_rule());
    let untested = untested.map(|row| &row.harm.label).join(", ");

    let mut answer = String::new();
    let is_undecided = !is_ranked && too_few_seeds_note(table).is_some();
    if report.seeds.done < DECIDING_SEEDS || is_undecided {
        answer += &format!(
            "The seeds are too few to rank the rows. It takes {DECIDING_SEEDS} seeds with a \
             difference to show that a row is beaten: run more with --seeds. "
        );
    }
    if is_grid(table) {
        answer += &in_every_case(&rows, "clean", RankedRow::is_clean);
    }
    if !is_grid(table) {
        answer += "No other row beats these in every harm:";
    } else if is_ranked {
        answer += &in_every_case(&rows, "unbeaten", RankedRow::is_unbeaten);
        answer += "In each case, no other row beats these in every harm:";
    } else {
        answer += "These runs show no row to be beaten.";
        if rows.iter().any(|row| row.standing.is_hand_over_untested) {
            answer += " In some rows, no request tested the hand-over.";
        }
        rows.clear();
    }

    let mut text = paragraph(answer).classed("answer");
    for case in rows.chunk_by(|row, next| row.standing.case == next.standing.case) {
        let unbeaten = case.iter().filter(|row| row.is_unbeaten());
        text += is_grid(table).then(|| paragraph(&case[0].standing.case));
        text += list(unbeaten.map(RankedRow::describe));
    }
    if !untested.is_empty() {
        text += paragraph(format!(
            "Left out, because a part of the rule never ran: {untested}."
        ));
    }
    Some(text + gap())
}

/// Names the choices whose rows all have a `quality`.
fn in_every_case<'a>(
    rows: &[RankedRow<'a>],
    quality: &str,
    has_quality: fn(&RankedRow<'a>) -> bool,
) -> String {
    let mut choices: Vec<&String> = rows
        .iter()
        .map(|row| &row.standing.choice)
        .unique()
        .collect();
    for row in rows.iter().filter(|row| !has_quality(row)) {
        choices.retain(|choice| **choice != row.standing.choice);
    }

    match choices[..] {
        [] => format!("No choice is {quality} in every case. "),
        [only] => format!("Only {only} is {quality} in every case. "),
        _ => format!(
            "These are {quality} in every case: {}. ",
            choices.iter().join(", ")
        ),
    }
}

impl RankedRow<'_> {
    fn is_unbeaten(&self) -> bool {
        self.standing.beaten_by.is_empty() && !self.has_untested_rule()
    }

    fn has_untested_rule(&self) -> bool {
        let coverage = self.results.coverage.as_ref();
        coverage.is_some_and(RunCoverage::has_untested_rule)
    }

    fn is_clean(&self) -> bool {
        let verdicts = &self.results.verdicts;
        verdicts.clean == verdicts.total() && !self.standing.is_hand_over_untested
    }

    /// Gives the row's verdicts and all of its harm, since an unbeaten row need not be a safe one.
    fn describe(&self) -> String {
        let results = self.results;
        let verdicts = describe_verdicts(&results.verdicts);
        let mut text = format!("{}: {verdicts}", self.standing.choice);
        if !results.findings.is_empty() {
            text += &format!(" ({})", results.findings.keys().join(", "));
        }

        let cost = |metric: Metric| {
            let mut groups = self.harm.groups.iter();
            if groups.any(|group| group.endless.contains(metric.name())) {
                return Some(format!("{} {ENDLESS}", name(metric)));
            }
            let (figure, bound) = match metric.unit() {
                MetricUnit::Nanos => (spread(results, metric).max, "up to "),
                MetricUnit::Runs | MetricUnit::Count => (sum(results, metric), ""),
            };
            let text = value(metric.unit(), figure);
            (figure > 0).then(|| format!("{} {bound}{text}", name(metric)))
        };
        let mut costs: Vec<String> = COSTS.into_iter().filter_map(cost).collect();
        if self.harm.allows_stale_reads && sum(results, Metric::StaleReads) == 0 {
            costs.push("possible stale reads".to_owned());
        }
        if self.harm.has_unknown_loss() {
            costs.insert(0, "an unknown number of lost writes".to_owned());
        }
        if !costs.is_empty() {
            text += &format!(". Price: {}", costs.join("; "));
        }

        if self.standing.is_hand_over_untested {
            text += ". No request tested its hand-over";
        }
        text + "."
    }
}
