//! The table of the benchmark of builds, which all of its formats share.

pub mod reach;
pub mod sentences;

use std::cmp::Reverse;

use itertools::Itertools;
use rebound_batch::verify::RunSpec;
use rebound_cli::render::text::format::{count, grouped, short_span};
use rebound_cli::render::text::row::{
    RowCount, RowExplanation, RowFact, RowReason, RowSeverity, TrialRow,
};
use rebound_cli::render::text::trial;
use rebound_cli::render::text::trial::TrialTable;
use rebound_real_jobs::benchmark::{BenchmarkReport, BenchmarkRow, BuildComparison};
use rebound_sim::results::Verdict;
use rebound_sim::scenario::escape;
use rebound_trial::benchmark::BenchmarkMeasure::{LongDelay, LostWrites, NoRecovery};
use rebound_trial::benchmark::{
    BenchmarkRun, BuildDifference, BuildSummary, CaseVerdict, RegressionCheck,
};
use rebound_trial::figures::OutageLength;
use rebound_trial::judge::TrialResult;

use self::sentences::{mean_span, phase_name, with_interval};

const COLUMNS: [&str; 9] = [
    "failover",
    "seeds",
    "median outage",
    "mean change",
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

/// Returns the cells between the name and the result. A figure that both builds share stands once.
fn figures(row: &BenchmarkRow) -> [String; 7] {
    let both = |cell: &dyn Fn(&BuildSummary) -> String| {
        let builds = row.result.builds.as_ref();
        builds.map_or("?".to_owned(), |builds| {
            builds.iter().map(cell).dedup().join(" → ")
        })
    };
    let time = |nanos: Option<u64>| nanos.map_or("never".to_owned(), short_span);
    [
        row.result.measured_seeds.to_string(),
        both(&|build| time(build.median_ns)),
        row.result
            .mean_outage
            .as_ref()
            .map_or("?".to_owned(), with_interval),
        both(&|build| time(build.p95_ns)),
        both(&|build| build.never_recovered.to_string()),
        both(&|build| build.lost_writes.map_or("?".to_owned(), grouped)),
        both(&|build| grouped(build.bounces)),
    ]
}

/// Returns the counts among the [`figures`] of a row.
fn counts_of(row: &BenchmarkRow) -> Vec<RowCount> {
    let count = |figure: usize, of: fn(&BuildSummary) -> Option<u64>| match &row.result.builds {
        Some(builds) => RowCount::new(figure, &builds.iter().map(of).collect_vec()),
        None => RowCount::new(figure, &[None]),
    };
    vec![
        count(4, |build| Some(build.never_recovered as u64)),
        count(5, |build| build.lost_writes),
        count(6, |build| Some(build.bounces)),
    ]
}

/// Returns whether a row has a difference or a doubt, and so gets an explanation.
pub fn is_notable(row: &BenchmarkRow) -> bool {
    let result = &row.result;
    let has_changed = !result.differences.is_empty()
        || result.has_open_change()
        || result.phases.iter().any(|part| part.mean.is_significant());
    // A row that merely lacks seeds has nothing to explain.
    let has_doubt = row.check != RegressionCheck::Passed && row.verdict != CaseVerdict::Open;
    !result.runs.is_empty() && (has_changed || has_doubt)
}

fn result_cell(row: &BenchmarkRow) -> String {
    let result = &row.result;
    let seeds = count(result.measured_seeds as u64, "seed");
    let head = match row.verdict {
        CaseVerdict::Better => "better".to_owned(),
        CaseVerdict::Worse => "WORSE".to_owned(),
        CaseVerdict::Mixed => "MIXED".to_owned(),
        CaseVerdict::Inconclusive => "inconclusive".to_owned(),
        CaseVerdict::NeitherRecovers => "neither recovers".to_owned(),
        // The resolution is the size beyond which a change of the mean outage or pause would have
        // shown. An open case has too few seeds for such a bound, or to confirm a likely change.
        CaseVerdict::Unchanged | CaseVerdict::Open => match result.resolution_ns() {
            Some(nanos) if row.verdict == CaseVerdict::Unchanged => {
                format!("within {}", mean_span(nanos as i64))
            }
            None if result.is_equal_so_far() => format!("equal in {seeds}"),
            Some(_) | None => format!("open after {seeds}"),
        },
    };

    let mut changes = result
        .differences
        .iter()
        .map(sentences::change)
        .collect_vec();
    // A likely change is significant only without the correction for the other rows.
    if let Some(likely) = &result.likely_change {
        changes.push(format!("perhaps {}", sentences::change(likely)));
    }
    // The tail is the 95th percentile of the outage.
    if let Some(tail) = result.tail {
        let direction = sentences::longer_or_shorter(tail.change_ns() > 0);
        changes.push(format!("{direction} tail"));
    }

    if changes.is_empty() {
        head
    } else {
        format!("{head}: {}", changes.join("; "))
    }
}

/// An unchanged row has no rank, so it comes after the gains.
fn rank(row: &BenchmarkRow) -> Option<TrialResult> {
    let has_loss = row.result.differences.iter().any(BuildDifference::is_worse);
    let is_doubtful = row.result.may_be_slower()
        || matches!(row.verdict, CaseVerdict::Mixed | CaseVerdict::Inconclusive);

    if has_loss || row.check == RegressionCheck::Failed {
        Some(TrialResult::Failed)
    } else if is_doubtful || row.check == RegressionCheck::Undecided {
        Some(TrialResult::Inconclusive)
    } else {
        (row.verdict == CaseVerdict::Better).then_some(TrialResult::Ok)
    }
}

fn table_row(comparison: &BuildComparison, row: &BenchmarkRow) -> TrialRow {
    let result = &row.result;
    let rank = rank(row);
    let outage = (result.builds.as_ref()).map(|[_, new]| {
        new.median_ns
            .map_or(OutageLength::NeverEnds, OutageLength::Ns)
    });

    let mut explanations = Vec::new();
    let mut notes = Vec::new();
    if is_notable(row) {
        explanations.push(explain(comparison, row, result_cell(row)));
    } else if !result.runs.is_empty() {
        notes.push(details(comparison, row).join(" "));
    }

    TrialRow {
        name: escape(&row.case),
        figures: figures(row).into(),
        counts: counts_of(row),
        result: result_cell(row),
        tone: rank.map(trial::tone),
        outage,
        severity: RowSeverity::new(rank, None),
        explanations,
        notes,
        ..TrialRow::default()
    }
}

/// A benchmark measures builds, and so has no remedy.
fn explain(comparison: &BuildComparison, row: &BenchmarkRow, title: String) -> RowExplanation {
    let result = &row.result;
    let mut reasons = result
        .differences
        .iter()
        .map(|difference| sentences::of_difference(row, difference))
        .collect_vec();
    reasons.extend(sentences::of_likely_change(row));
    reasons.extend(sentences::of_tail(row));
    // A suspicion is harm that is new in the second build, in too few seeds to be significant.
    reasons.extend(sentences::of_suspicion(row));

    let mut evidence = Vec::new();
    if let Some(pause) = &result.mean_pause {
        let [old, new] = pause.means_ns.map(|nanos| short_span(nanos.unsigned_abs()));
        if old != new {
            let text = format!("at the primary: {old} → {new}, {}", with_interval(pause));
            evidence.push(RowFact::prose("pause", &text));
        }
    }
    for part in &result.phases {
        let [old, new] = part.mean.means_ns.map(mean_span);
        if old != new {
            let text = format!(
                "{}: {old} → {new}, {}",
                phase_name(part.phase),
                with_interval(&part.mean)
            );
            evidence.push(RowFact::prose("phase", &text));
        }
    }

    let details = details(comparison, row).join(" ");
    if reasons.is_empty() {
        reasons.push(details);
    } else {
        evidence.push(RowFact::prose("seeds", &details));
    }

    let seed = decisive_seed(row);
    let mut replay = row
        .first_runs
        .iter()
        .map(|run| RunSpec::new(run.plan.clone(), run.version, seed).replay())
        .collect_vec();

    // A replay lists events, and only `run` says which writes were lost and why.
    if let Some(loss) = worst_difference(row).filter(|worst| worst.measure == LostWrites) {
        // A difference is worse if the second build, at index 1, has more of it.
        let loser = &row.first_runs[usize::from(loss.is_worse())];
        replay.push(format!(
            "rebound run {} --seed {seed} {}",
            loser.plan.arguments(),
            loser.version.options()
        ));
    }

    RowExplanation {
        title,
        reasons: reasons.into_iter().map(RowReason::unique).collect(),
        evidence,
        replay,
        ..RowExplanation::default()
    }
}

/// Returns the largest loss of the second build, or else its largest gain.
fn worst_difference(row: &BenchmarkRow) -> Option<&BuildDifference> {
    let differences = row.result.differences.iter().chain(&row.result.suspicion);
    differences.max_by_key(|difference| (difference.is_worse(), difference.size()))
}

/// Returns a seed that was not measured, or else the one that shows the worst difference best.
fn decisive_seed(row: &BenchmarkRow) -> u64 {
    let result = &row.result;
    let (measure, is_worse) = match (worst_difference(row), result.mean_outage) {
        (Some(difference), _) => (difference.measure, difference.is_worse()),
        (None, Some(mean)) => (LongDelay, mean.change_ns > 0),
        (None, None) => (NoRecovery, true),
    };

    let figure = |run: &BenchmarkRun| Some(measure.figure(&run.sample()?).unwrap_or(0));
    let contrast = |[old, new]: &[BenchmarkRun; 2]| match figure(old).zip(figure(new)) {
        None => i64::MAX,
        Some((old, new)) if is_worse => new - old,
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
        main_figures: &[2, 3],
        bar: 1,
        rows: comparison
            .cases
            .iter()
            .map(|row| table_row(comparison, row))
            .collect(),
    }
}

/// Returns the colour of the headline. Rows that all pass can still say nothing about the build.
pub fn tone(comparison: &BuildComparison, table: &TrialTable) -> Option<Verdict> {
    let of_rows = table.tone();
    if comparison.check() == RegressionCheck::Undecided && of_rows != Some(Verdict::Flagged) {
        Some(Verdict::Inconclusive)
    } else {
        of_rows
    }
}

/// Returns the worst seed of each build.
fn details(comparison: &BuildComparison, row: &BenchmarkRow) -> Vec<String> {
    let mut facts = Vec::new();
    for (index, build) in comparison.builds.iter().enumerate() {
        let runs = row
            .result
            .runs
            .iter()
            .map(|pair| &pair[index])
            .zip(row.first_seed..);
        // Worst is a run that was not measured, then one that never recovered, then the longest outage.
        let worst = runs.min_by_key(|(run, _)| {
            run.sample()
                .map(|sample| (sample.recovered, Reverse(sample.outage_ns)))
        });
        let Some((run, seed)) = worst else {
            continue;
        };

        let label = &build.label;
        let fact = match run {
            BenchmarkRun::NotMeasured(why) => {
                format!("Seed {seed} was not measured on {label}. {why}")
            }
            BenchmarkRun::Measured(sample) if sample.recovered => {
                format!("{label} is slowest in seed {seed}.")
            }
            BenchmarkRun::Measured(_) => {
                format!("{label} does not complete the failover in seed {seed}.")
            }
        };
        facts.push(escape(&fact));
    }
    facts
}

/// Counts the cases by their results, as in "16 cases: 1 worse, 6 better".
pub fn totals(comparison: &BuildComparison) -> String {
    let words = [
        (CaseVerdict::Worse, "worse"),
        (CaseVerdict::Mixed, "mixed"),
        (CaseVerdict::Inconclusive, "inconclusive"),
        (CaseVerdict::Better, "better"),
        (CaseVerdict::Unchanged, "without a confirmed difference"),
        (CaseVerdict::NeitherRecovers, "in which neither recovers"),
        (CaseVerdict::Open, "with too few seeds"),
    ];
    let mut counts = words.into_iter().filter_map(|(verdict, word)| {
        let number = comparison
            .cases
            .iter()
            .filter(|row| row.verdict == verdict)
            .count();
        (number > 0).then(|| format!("{number} {word}"))
    });
    format!(
        "{}: {}.",
        count(comparison.cases.len() as u64, "failover"),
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
            .all(|row| row.first_runs[index].version.binaries().is_none());
        let model = if is_model { "the model of " } else { "" };
        if build.label == build.version {
            format!("{model}{}", build.label)
        } else {
            format!("{} ({model}{})", build.label, build.version)
        }
    });

    let mut text = String::new();
    if report.interrupted {
        text += "The benchmark was stopped, so these are the seeds that had finished. ";
    }
    text += &format!(
        "A pair of figures reads {old} → {new}. Counts are totals over the seeds. A mean change \
         has its confidence interval, and \"within\" bounds its size."
    );
    if report.first_seed != "0" {
        text += &format!(" The first seed is {}.", report.first_seed);
    }
    if comparison.cases.iter().any(|row| row.result.lacks_seeds()) {
        text += " For more seeds, pass --seeds or --max-time, or select a --failover.";
    }
    escape(&text)
}
