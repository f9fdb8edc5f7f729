//! The headline of a benchmark, and the sentences about one case.

use std::cmp::Reverse;

use itertools::Itertools;
use rebound_cli::render::text::format::{count, short_span};
use rebound_real_jobs::benchmark::{BenchmarkRow, BuildComparison};
use rebound_sim::scenario::{escape, truncate};
use rebound_trial::benchmark::BenchmarkMeasure::{
    Bounces, LongDelay, LostWrites, NoRecovery, Outage, Pause,
};
use rebound_trial::benchmark::{
    BenchmarkRun, BuildDifference, FailoverPhase, LONG_DELAY, MeanChange, RegressionCheck,
};

use super::reach;

/// The most characters of a run's error in the headline. Its row has all of it.
const MAX_REASON: usize = 200;

pub fn phase_name(phase: FailoverPhase) -> &'static str {
    match phase {
        FailoverPhase::FirstPing => "detection (first unanswered PING)",
        FailoverPhase::Timeout => "detection (timeout)",
        FailoverPhase::Agreement => "detection (agreement)",
        FailoverPhase::ElectionDelay => "election delay",
        FailoverPhase::Votes => "votes",
        FailoverPhase::Promotion => "promotion",
        FailoverPhase::HandOver => "hand-over",
        FailoverPhase::Restart => "restart",
        FailoverPhase::Propagation => "propagation",
        FailoverPhase::Client => "client",
        FailoverPhase::Other => "other waits",
    }
}

/// Formats the size of a mean. Finer digits than 10 ms would only show the client's luck.
pub fn mean_span(nanos: i64) -> String {
    const STEP: u64 = 10_000_000;
    short_span((nanos.unsigned_abs() + STEP / 2) / STEP * STEP)
}

pub fn signed(nanos: i64) -> String {
    let size = mean_span(nanos);
    if size == mean_span(0) {
        size
    } else if nanos < 0 {
        format!("-{size}")
    } else {
        format!("+{size}")
    }
}

/// Formats a change, as in "+3.1s (+2.2s, +4s)".
pub fn with_interval(mean: &MeanChange) -> String {
    let change = signed(mean.change_ns);
    match mean.interval_ns {
        Some([low, high]) => format!("{change} ({}, {})", signed(low), signed(high)),
        None => change,
    }
}

pub(super) fn longer_or_shorter(is_longer: bool) -> &'static str {
    if is_longer { "longer" } else { "shorter" }
}

fn doubt(is_confirmed: bool) -> &'static str {
    if is_confirmed {
        ""
    } else {
        " That may be chance."
    }
}

/// Words a difference without its subject, as in "940ms sooner".
pub(super) fn change(difference: &BuildDifference) -> String {
    let size = difference.change.unsigned_abs();
    let [time, number] = if difference.is_worse() {
        ["later", "more"]
    } else {
        ["sooner", "fewer"]
    };
    let change = match difference.measure {
        NoRecovery => return format!("{number} runs that never recover"),
        Outage => return format!("{} {time}", mean_span(difference.change)),
        Pause => {
            let length = longer_or_shorter(difference.is_worse());
            return format!("{} {length} pause", short_span(size));
        }
        LongDelay => format!("over {LONG_DELAY} {time}"),
        LostWrites => count(size, &format!("{number} lost write")),
        Bounces => count(size, &format!("{number} bounce")),
    };

    let most = difference.better.max(difference.worse);
    if most < difference.seeds {
        format!("{change} in {most} of {} seeds", difference.seeds)
    } else {
        change
    }
}

/// Names the phase that has changed most, and the responsible rule of a model.
fn cause(row: &BenchmarkRow, difference: &BuildDifference) -> String {
    let Some(part) = row.result.main_phase(difference.change) else {
        return String::new();
    };
    let mut text = format!(
        " The phase that changed most is {}: {}.",
        phase_name(part.phase),
        signed(part.mean.change_ns)
    );
    if let Some(rule) = row.rule
        && difference.measure == Outage
    {
        text += &format!(" The model's rule {rule} accounts for most of the change.");
    }
    text
}

pub(super) fn of_difference(row: &BenchmarkRow, difference: &BuildDifference) -> String {
    let BenchmarkRow {
        case,
        event,
        result,
        ..
    } = row;
    let change = change(difference);

    match difference.measure {
        Outage => format!(
            "{event} {change} on average ({case}).{}",
            cause(row, difference)
        ),
        LongDelay => format!("{event} {change} ({case}).{}", cause(row, difference)),
        Pause => {
            let means = result.mean_pause.iter().flat_map(|pause| pause.means_ns);
            let means = means
                .map(|nanos| short_span(nanos.unsigned_abs()))
                .join(" → ");
            format!("The primary holds writes for {means} on average in a hand-over ({case}).")
        }
        LostWrites | Bounces => format!("A run of {case} has {change}."),
        NoRecovery => {
            let builds = result.builds.iter().flatten();
            let counts = builds.map(|build| build.never_recovered).join(" → ");
            format!(
                "The failover {case} has {change}: {counts} of {}.",
                result.measured_seeds
            )
        }
    }
}

/// The sentence about the tail already stands for a suspected long delay.
pub(super) fn of_suspicion(row: &BenchmarkRow) -> Option<String> {
    let suspicion = row
        .result
        .suspicion
        .filter(|harm| harm.measure != LongDelay)?;
    let doubt = doubt(row.check == RegressionCheck::Failed);
    Some(of_difference(row, &suspicion) + doubt)
}

pub(super) fn of_likely_change(row: &BenchmarkRow) -> Option<String> {
    let likely = row.result.likely_change?;
    Some(format!(
        "Not yet confirmed: {}",
        of_difference(row, &likely)
    ))
}

pub(super) fn of_tail(row: &BenchmarkRow) -> Option<String> {
    let tail = row.result.tail?;
    let [old, new] = tail.p95_ns.map(mean_span);
    let direction = longer_or_shorter(tail.change_ns() > 0);

    let is_confirmed = row
        .result
        .differences
        .iter()
        .any(|difference| difference.measure == LongDelay);
    let doubt = doubt(is_confirmed);
    Some(format!(
        "The tail of {} is {direction}: p95 outage {old} → {new}.{doubt}",
        row.case
    ))
}

/// Says how small a difference could have been seen.
fn without_difference(rows: &[BenchmarkRow]) -> String {
    let resolutions = rows
        .iter()
        .filter_map(|row| row.result.resolution_ns())
        .collect_vec();

    let mut results = rows.iter().map(|row| &row.result);
    if results.any(|result| result.suspicion.is_some() || result.has_open_change()) {
        "No difference is confirmed.".to_owned()
    } else if let Some(&coarsest) = resolutions.iter().max() {
        format!(
            "No difference was found. The mean change of the outage is at most {} in {} of {}.",
            mean_span(coarsest as i64),
            resolutions.len(),
            count(rows.len() as u64, "failover")
        )
    } else {
        "Too few seeds were measured to see a difference of any size.".to_owned()
    }
}

/// Counts the cases with a run that was not measured, and gives the first reason.
fn of_unmeasured(comparison: &BuildComparison) -> Option<String> {
    let first_obstacle = |row: &BenchmarkRow| {
        let runs = row.result.runs.iter();
        let mut runs = runs.flat_map(|pair| pair.iter().zip(&comparison.builds));
        runs.find_map(|(run, build)| match run {
            BenchmarkRun::Measured(_) => None,
            BenchmarkRun::NotMeasured(why) => {
                let why = truncate(why.lines().next().unwrap_or_default(), MAX_REASON);
                let why = why.trim_end_matches(['.', ':']);
                Some(format!("{} on {}: {why}.", row.case, build.label))
            }
        })
    };

    let obstacles = comparison
        .cases
        .iter()
        .filter_map(first_obstacle)
        .collect_vec();
    let first = obstacles.first()?;
    Some(format!(
        "A run could not be measured in {} of {}, such as {first}",
        obstacles.len(),
        count(comparison.cases.len() as u64, "failover")
    ))
}

/// Names the largest change of a phase in a case whose other phases hide it, or make up for it.
fn of_hidden_phase(rows: &[BenchmarkRow]) -> Option<String> {
    let (row, part) = rows
        .iter()
        .flat_map(|row| row.result.phases.iter().map(move |part| (row, part)))
        .filter(|(_, part)| part.mean.is_significant())
        .max_by_key(|(_, part)| part.mean.change_ns.abs())?;
    Some(format!(
        "A phase of {} has changed, however: {}, by {}.",
        row.case,
        phase_name(part.phase),
        with_interval(&part.mean)
    ))
}

/// Explains an exit code other than 0.
fn of_exit_code(rows: &[BenchmarkRow]) -> Option<String> {
    let worst = rows.iter().map(|row| row.check).max()?;
    let decisive = rows.iter().filter(|row| row.check == worst);
    let names = decisive.map(|row| &row.case).join(", ");

    Some(match (worst, rows[0].result.criteria.max_regression) {
        (RegressionCheck::Passed, _) => return None,
        (RegressionCheck::Failed, None) => {
            format!("The second build fails, because it is worse in {names}.")
        }
        (RegressionCheck::Failed, Some(limit)) => {
            format!("--max-regression {limit} fails in {names}.")
        }
        (RegressionCheck::Undecided, Some(limit)) => {
            format!("--max-regression {limit} is undecided in {names}.")
        }
        (RegressionCheck::Undecided, None) => format!("The result is inconclusive in {names}."),
    })
}

/// Explains a comparison that has no confirmed difference. A reason why it could not have found one
/// comes first.
fn without_result(comparison: &BuildComparison) -> Vec<String> {
    let mut sentences = Vec::new();
    if !comparison.has_compared_failover() {
        sentences.push("No failover could be compared.".to_owned());
        sentences.extend(of_unmeasured(comparison));
        return sentences;
    }

    sentences.extend(of_unmeasured(comparison));
    if !comparison.misses_patch() {
        sentences.push(without_difference(&comparison.cases));
    }
    sentences.extend(reach::of_patch(comparison));
    sentences.extend(of_hidden_phase(&comparison.cases));
    sentences.extend(reach::of_unknown_reach(comparison));
    sentences
}

/// Returns the largest loss and the largest gain, and then any doubts.
pub fn headline(comparison: &BuildComparison) -> String {
    let rows = &comparison.cases;
    let mut sentences = comparison
        .leading_differences()
        .into_iter()
        .map(|(index, difference)| of_difference(&rows[index], &difference))
        .collect_vec();
    let has_failed = rows.iter().any(|row| row.check == RegressionCheck::Failed);
    let has_result = !sentences.is_empty() || has_failed;
    if has_result {
        sentences.extend(reach::of_patch(comparison));
        sentences.extend(of_unmeasured(comparison));
    } else {
        sentences = without_result(comparison);
    }

    // A suspicion is new harm in too few seeds to be significant. The mean leaves out the runs that
    // never recovered, so a gain must not come before that harm.
    if let Some(suspicion) = rows.iter().find_map(of_suspicion) {
        let mut differences = rows.iter().flat_map(|row| &row.result.differences);
        let has_loss = differences.any(BuildDifference::is_worse);
        sentences.insert(usize::from(has_loss), suspicion);
    }

    // Confirmed gains must not hide a larger loss that needs a few more seeds.
    let likely = rows
        .iter()
        .filter_map(|row| Some((row, row.result.likely_change?.change)));
    if let Some((row, 1..)) = likely.max_by_key(|(_, change)| *change) {
        sentences.extend(of_likely_change(row));
    }

    // Name the tail (95th percentile) that grew the most, or else the one that shrank the most.
    let tails = rows
        .iter()
        .filter_map(|row| Some((row, row.result.tail?.change_ns())));
    if let Some((row, _)) = tails.min_by_key(|(_, change)| (*change < 0, Reverse(change.abs()))) {
        sentences.extend(of_tail(row));
    }
    sentences.extend(of_exit_code(rows));
    escape(&sentences.join(" "))
}
