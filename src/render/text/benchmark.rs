//! The table and the sentences of the benchmark of builds, which all of its formats share.

use std::cmp::Reverse;

use itertools::Itertools;
use rebound_batch::benchmark::{BenchmarkReport, BenchmarkRow, BuildComparison};
use rebound_sim::results::Verdict;
use rebound_sim::scenario::escape;
use rebound_trial::benchmark::BenchmarkMeasure::{
    Bounces, LongDelay, LostWrites, NoRecovery, Outage,
};
use rebound_trial::benchmark::{BenchmarkRun, BuildDifference, BuildSummary, LONG_DELAY};
use rebound_trial::figures::OutageLength;

use super::format::{count, grouped, in_verdict_colour, labelled, short_span, wrap};
use super::trial::{self, TrialRow, TrialTable};
use crate::output::Output;

const COLUMNS: [&str; 8] = [
    "case",
    "seeds",
    "median outage",
    "p95 outage",
    "never recovered",
    "lost writes",
    "bounces",
    "result",
];

pub fn title(comparison: &BuildComparison) -> String {
    let [old, new] = &comparison.builds;
    escape(&format!("{} against {}", new.label, old.label))
}

fn largest_first(
    comparison: &BuildComparison,
) -> impl Iterator<Item = (&BenchmarkRow, &BuildDifference)> {
    let rows = comparison.cases.iter();
    let all = rows.flat_map(|row| row.result.differences.iter().map(move |it| (row, it)));
    all.sorted_by_key(|(_, it)| Reverse(it.size()))
}

/// Words a difference without its subject, as in "940ms sooner".
fn change(difference: &BuildDifference) -> String {
    let size = difference.change.unsigned_abs();
    let [time, number] = if difference.is_worse() {
        ["later", "more"]
    } else {
        ["sooner", "fewer"]
    };
    let change = match difference.measure {
        NoRecovery => return format!("{number} runs that never recover"),
        Outage => format!("{} {time}", short_span(size)),
        LongDelay => format!("over {LONG_DELAY} {time}"),
        LostWrites => count(size, &format!("{number} lost write")),
        Bounces => count(size, &format!("{number} bounce")),
    };
    match difference.better.max(difference.worse) {
        most if most < difference.seeds => {
            format!("{change} in {most} of {} seeds", difference.seeds)
        }
        _ => change,
    }
}

fn sentence(row: &BenchmarkRow, difference: &BuildDifference) -> String {
    let (BenchmarkRow { case, event, .. }, change) = (row, change(difference));
    let [seeds, _, tail, never, ..] = figures(row);
    match difference.measure {
        Outage => format!("{event} {change} ({case})."),
        LongDelay => format!("{event} {change} ({case}, p95 outage {tail})."),
        NoRecovery => format!("The case {case} has {change}: {never} of {seeds}."),
        LostWrites | Bounces => format!("A run of {case} has {change}."),
    }
}

/// Returns the largest difference, and the largest one for the worse if that is another. Without a
/// difference, it says how small a one could have been seen.
pub fn headline(comparison: &BuildComparison) -> String {
    let (rows, mut all) = (&comparison.cases, largest_first(comparison));
    let resolutions = rows
        .iter()
        .filter_map(|it| it.result.resolution_ns())
        .sorted()
        .collect_vec();
    let suspect = rows
        .iter()
        .find_map(|row| Some(sentence(row, &row.result.suspicion?)));
    let mut text = if let Some((row, largest)) = all.next() {
        let cost = all.find(|(_, it)| it.is_worse() && !largest.is_worse());
        sentence(row, largest)
            + &String::from_iter(
                cost.map(|(row, it)| format!(" There is a cost. {}", sentence(row, it))),
            )
    } else if suspect.is_some() {
        "No difference is confirmed.".to_owned()
    } else if !rows.iter().any(|it| it.result.is_measured()) {
        "No failover could be compared.".to_owned()
    } else if let Some(&coarsest) = resolutions.last() {
        format!(
            "No difference was found. The median change of the outage is at most {} in {} of {}, so a larger one would have been seen there.",
            short_span(coarsest),
            resolutions.len(),
            count(rows.len() as u64, "case")
        )
    } else {
        "Too few seeds were measured to see a difference of any size.".to_owned()
    };
    text.extend(suspect.map(|it| format!(" {it} That may be chance.")));
    let failed = rows.iter().filter(|it| !it.result.is_conclusive()).count();
    text.extend((failed > 0).then(|| {
        format!(
            " The result is inconclusive in {}.",
            count(failed as u64, "case")
        )
    }));
    text
}

/// Returns the cells between the name and the result. A figure that both builds share stands once.
fn figures(row: &BenchmarkRow) -> [String; 6] {
    let both = |cell: &dyn Fn(&BuildSummary) -> String| {
        let builds = row.result.builds.as_ref();
        builds.map_or("?".to_owned(), |it| it.iter().map(cell).dedup().join(" → "))
    };
    let time = |nanos: Option<u64>| nanos.map_or("never".to_owned(), short_span);
    [
        row.result.measured_seeds.to_string(),
        both(&|it| time(it.median_ns)),
        both(&|it| time(it.p95_ns)),
        both(&|it| it.never_recovered.to_string()),
        both(&|it| it.lost_writes.map_or("?".to_owned(), grouped)),
        both(&|it| grouped(it.bounces)),
    ]
}

fn table_row(row: &BenchmarkRow) -> TrialRow {
    let (result, differences) = (&row.result, &row.result.differences);
    let mut phrases = Vec::from_iter((!result.is_conclusive()).then(|| "inconclusive".to_owned()));
    phrases.extend(differences.iter().map(|it| {
        format!(
            "{}: {}",
            if it.is_worse() { "WORSE" } else { "better" },
            change(it)
        )
    }));
    if phrases.is_empty() {
        let few = if result.is_equal_so_far() {
            "equal in"
        } else {
            "open after"
        };
        phrases.push(result.resolution_ns().map_or(
            format!("{few} {}", count(result.measured_seeds as u64, "seed")),
            |it| format!("within {}", short_span(it)),
        ));
    }
    let tone = if differences.iter().any(BuildDifference::is_worse) {
        Some(Verdict::Flagged)
    } else if !result.is_conclusive() {
        Some(Verdict::Inconclusive)
    } else {
        differences.first().map(|_| Verdict::Clean)
    };
    let outage = (result.builds.as_ref()).map(|[_, new]| {
        new.median_ns
            .map_or(OutageLength::NeverEnds, OutageLength::Ns)
    });
    TrialRow {
        name: row.case.to_owned(),
        figures: figures(row).into(),
        result: phrases.join("; "),
        tone,
        outage,
    }
}

pub fn table(comparison: &BuildComparison) -> TrialTable {
    TrialTable {
        columns: &COLUMNS,
        main_figures: &[1, 2],
        counts: &[3, 4, 5],
        bar: 1,
        rows: comparison.cases.iter().map(table_row).collect(),
    }
}

/// Returns the worst seed of each build, and the confidence interval.
pub fn details(comparison: &BuildComparison, row: &BenchmarkRow) -> Vec<String> {
    let (result, mut facts) = (&row.result, Vec::new());
    for (index, build) in comparison.builds.iter().enumerate() {
        let runs = result
            .runs
            .iter()
            .map(|pair| &pair[index])
            .zip(row.first_seed..);
        let worst = runs
            .min_by_key(|(run, _)| run.sample().map(|it| (it.recovered, Reverse(it.outage_ns))));
        let label = &build.label;
        facts.extend(worst.map(|(run, seed)| match run {
            BenchmarkRun::NotMeasured(why) => {
                format!("Seed {seed} was not measured on {label}. {why}")
            }
            BenchmarkRun::Measured(it) if it.recovered => {
                format!("{label} is slowest in seed {seed}.")
            }
            BenchmarkRun::Measured(_) => {
                format!("{label} does not complete the failover in seed {seed}.")
            }
        }));
    }
    facts.extend(
        result
            .outage_change_ns
            .filter(|it| *it != [0, 0])
            .map(|interval| {
                let [low, high] = interval.map(|it| {
                    format!(
                        "{}{}",
                        if it < 0 { '-' } else { '+' },
                        short_span(it.unsigned_abs())
                    )
                });
                format!("The median change of the outage is between {low} and {high}.")
            }),
    );
    facts.iter().map(|it| escape(it)).collect()
}

/// Returns the details of each row that has a difference or a failure.
pub fn notable_details(comparison: &BuildComparison) -> impl Iterator<Item = String> {
    let rows = comparison
        .cases
        .iter()
        .filter(|it| !it.result.runs.is_empty() && table_row(it).tone.is_some());
    rows.map(|row| format!("{}: {}", row.case, details(comparison, row).join(" ")))
}

/// Explains the table.
pub fn legend(report: &BenchmarkReport, comparison: &BuildComparison) -> String {
    let [old, new] = comparison.builds.each_ref().map(|it| {
        if it.label == it.behaviour {
            it.label.clone()
        } else {
            format!("{} ({})", it.label, it.behaviour)
        }
    });
    let mut text = String::from_iter(
        report
            .interrupted
            .then_some("The benchmark was stopped, so these are the seeds that had finished. "),
    );
    text += &format!(
        "Arrows lead from {old} to {new}. Counts are totals over the seeds. Only \"better\" and \"WORSE\" are \
         significant, and \"within\" bounds the median change of the outage."
    );
    text.extend(
        (report.first_seed != "0").then(|| format!(" The first seed is {}.", report.first_seed)),
    );
    let is_open = comparison.cases.iter().any(|it| {
        it.result.suspicion.is_some()
            || it.result.is_measured() && it.result.resolution_ns().is_none()
    });
    text.extend(
        is_open.then_some(" For more seeds, raise --max-time or --seeds, or select a --case."),
    );
    escape(&text)
}

pub fn text(out: &Output, report: &BenchmarkReport) -> String {
    let mut parts = report.comparisons.iter().map(|comparison| {
        let (table, headline) = (table(comparison), headline(comparison));
        let verdict = wrap(&format!("{headline} ({})", title(comparison)), "");
        let verdict = table.tone().map_or(verdict.trim_end().to_owned(), |it| {
            in_verdict_colour(out, it, verdict.trim_end())
        });
        let mut body = format!("\n{}", table.text(out));
        if !out.quiet() || !report.is_conclusive() {
            body += &format!("\n{}", wrap(&legend(report, comparison), ""));
            body.extend(notable_details(comparison).map(|it| labelled("  -", 4, &it)));
        }
        trial::between_verdicts(&verdict, &body)
    });
    parts.join("\n")
}
