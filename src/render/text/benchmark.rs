//! The table and the sentences of the benchmark of builds, which all of its formats share.

use std::cmp::Reverse;

use itertools::Itertools;
use rebound_batch::benchmark::{BenchmarkReport, BenchmarkRow, BuildComparison};
use rebound_batch::verify::RunSpec;
use rebound_sim::results::Verdict;
use rebound_sim::scenario::escape;
use rebound_trial::benchmark::BenchmarkMeasure::{
    Bounces, LongDelay, LostWrites, NoRecovery, Outage,
};
use rebound_trial::benchmark::{BenchmarkRun, BuildDifference, BuildSummary, LONG_DELAY};
use rebound_trial::figures::OutageLength;
use rebound_trial::judge::TrialResult;

use super::format::{count, grouped, in_verdict_colour, short_span, wrap};
use super::row::{RowExplanation, RowFact, RowReason, RowSeverity, SharedExplanation, TrialRow};
use super::trial::{self, TrialTable};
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

/// Returns whether a row has a difference or a doubt, and so gets an explanation.
pub fn is_notable(row: &BenchmarkRow) -> bool {
    let result = &row.result;
    !result.runs.is_empty() && (!result.differences.is_empty() || !result.is_conclusive())
}

fn table_row(comparison: &BuildComparison, row: &BenchmarkRow) -> TrialRow {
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
    // An unchanged row has no rank, so it comes after the gains.
    let rank = if differences.iter().any(BuildDifference::is_worse) {
        Some(TrialResult::Failed)
    } else if !result.is_conclusive() {
        Some(TrialResult::Inconclusive)
    } else {
        differences.first().map(|_| TrialResult::Ok)
    };
    let outage = (result.builds.as_ref()).map(|[_, new]| {
        new.median_ns
            .map_or(OutageLength::NeverEnds, OutageLength::Ns)
    });

    let mut explanations = Vec::new();
    let mut notes = Vec::new();
    if is_notable(row) {
        explanations.push(explain(comparison, row, phrases.join("; ")));
    } else if !result.runs.is_empty() {
        notes.push(details(comparison, row).join(" "));
    }

    TrialRow {
        name: row.case.to_owned(),
        figures: figures(row).into(),
        result: phrases.join("; "),
        tone: rank.map(trial::tone),
        outage,
        severity: RowSeverity::new(rank, None),
        explanations,
        notes,
    }
}

/// A benchmark measures builds, and so has no remedy.
fn explain(comparison: &BuildComparison, row: &BenchmarkRow, title: String) -> RowExplanation {
    let result = &row.result;
    let mut reasons = result
        .differences
        .iter()
        .map(|difference| sentence(row, difference))
        .collect_vec();
    if let Some(suspicion) = &result.suspicion {
        reasons.push(format!("{} That may be chance.", sentence(row, suspicion)));
    }

    let mut evidence = Vec::new();
    let details = details(comparison, row).join(" ");
    if reasons.is_empty() {
        reasons.push(details);
    } else {
        evidence.push(RowFact::prose("seeds", &details));
    }

    let seed = decisive_seed(row);
    let replay = row
        .first_runs
        .iter()
        .map(|run| RunSpec::new(run.plan.clone(), run.behaviour, seed).replay());
    RowExplanation {
        title,
        reasons: reasons.into_iter().map(RowReason::unique).collect(),
        evidence,
        replay: replay.collect(),
        ..RowExplanation::default()
    }
}

/// Returns a seed that was not measured, or else the one that shows the worst difference best.
fn decisive_seed(row: &BenchmarkRow) -> u64 {
    let result = &row.result;
    let differences = result.differences.iter().chain(&result.suspicion);
    let worst = differences.max_by_key(|difference| (difference.is_worse(), difference.size()));

    let figure = |run: &BenchmarkRun| {
        let sample = run.sample()?;
        Some(i128::from(
            match worst.map_or(NoRecovery, |difference| difference.measure) {
                NoRecovery => u64::from(!sample.recovered),
                Outage | LongDelay => sample.outage_ns,
                LostWrites => sample.lost_writes.unwrap_or(0),
                Bounces => sample.bounces,
            },
        ))
    };
    let contrast = |[old, new]: &[BenchmarkRun; 2]| match figure(old).zip(figure(new)) {
        None => i128::MAX,
        Some((old, new)) if worst.is_none_or(BuildDifference::is_worse) => new - old,
        Some((old, new)) => old - new,
    };
    let index = result
        .runs
        .iter()
        .position_min_by_key(|pair| Reverse(contrast(pair)));
    row.first_seed + index.unwrap_or(0) as u64
}

pub fn table(comparison: &BuildComparison) -> TrialTable {
    TrialTable {
        columns: &COLUMNS,
        main_figures: &[1, 2],
        counts: &[3, 4, 5],
        bar: 1,
        rows: comparison
            .cases
            .iter()
            .map(|row| table_row(comparison, row))
            .collect(),
    }
}

/// Returns the worst seed of each build, and the confidence interval.
fn details(comparison: &BuildComparison, row: &BenchmarkRow) -> Vec<String> {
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

/// Counts the cases by their results, as in "16 cases: 1 worse, 6 better".
pub fn totals(table: &TrialTable) -> String {
    let words = [
        (Some(Verdict::Flagged), "worse"),
        (Some(Verdict::Inconclusive), "inconclusive"),
        (Some(Verdict::Clean), "better"),
        (None, "without a confirmed difference"),
    ];
    let mut counts = words.into_iter().filter_map(|(tone, word)| {
        let number = table.rows.iter().filter(|row| row.tone == tone).count();
        (number > 0).then(|| format!("{number} {word}"))
    });
    format!(
        "{}: {}.",
        count(table.rows.len() as u64, "case"),
        counts.join(", ")
    )
}

/// Explains the table.
pub fn legend(report: &BenchmarkReport, comparison: &BuildComparison) -> String {
    let [old, new] = [0, 1].map(|index| {
        let build = &comparison.builds[index];
        let is_model = comparison
            .cases
            .iter()
            .all(|row| row.first_runs[index].behaviour.binaries().is_none());
        let model = if is_model { "the model of " } else { "" };
        if build.label == build.behaviour {
            format!("{model}{}", build.label)
        } else {
            format!("{} ({model}{})", build.label, build.behaviour)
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
        let mut body = format!("{}\n{}", wrap(&totals(&table), ""), table.text(out));
        if !out.quiet() || !report.is_conclusive() {
            body += &format!("\n{}", wrap(&legend(report, comparison), ""));
            body += &SharedExplanation::text_of(&table.rows, out);
        }
        trial::between_verdicts(&verdict, &body)
    });
    parts.join("\n")
}
