//! Wrappers that run audits, benchmarks and tests with a progress bar and Ctrl-C handling.

mod test;

use indicatif::{HumanDuration, ProgressBar};
use rebound_batch::Seeds;
use rebound_cli::exit::Failure;
use rebound_cli::interrupts;
use rebound_cli::output::Output;
use rebound_cli::progress::ProgressBarUpdater;
use rebound_cli::progress::minutely::MinutelyLines;
use rebound_cli::render::text::format::count;
use rebound_real_jobs::audit::{AuditOptions, AuditProgress, AuditResult};
use rebound_real_jobs::benchmark::{BenchmarkOptions, BenchmarkReport};

pub use self::test::test;

/// Runs an audit. The first Ctrl-C returns the results so far.
pub fn audit(options: &AuditOptions, out: &Output) -> Result<AuditResult, Failure> {
    interrupts::enable_graceful_stop()?;
    let began = std::time::Instant::now();

    // The bar counts seeds if there is a range of them, and otherwise seconds.
    let seconds = options.max_time.map_or(0, |time| time.as_secs());
    let length = options.seeds.as_ref().map_or(seconds, Seeds::count);
    let lines = MinutelyLines::new(out);
    let show = |bar: &ProgressBar, progress: &AuditProgress| {
        if progress.is_in_suite {
            const STATUS: &str = "running the test suite";
            lines.update(progress.elapsed, STATUS);
            bar.set_message(STATUS);
            return (0, 0);
        }

        let status = format!(
            "{}, {}",
            count(progress.runs, "run"),
            found_so_far(progress)
        );
        let seeds = count(progress.resumed + progress.seeds, "seed");
        lines.update(began.elapsed(), &format!("{seeds} finished, {status}"));
        // There is no estimate before the first seed has finished.
        bar.set_message(if options.seeds.is_some() && progress.seeds == 0 {
            status
        } else {
            format!("ETA {:#}  {status}", HumanDuration(bar.eta()))
        });

        match options.seeds {
            Some(_) => (progress.resumed, progress.seeds),
            None => (0, progress.elapsed.as_secs().min(seconds)),
        }
    };

    let bar = out.progress(length, "{bar:24} {percent}%  {wide_msg}");
    let mut observer = ProgressBarUpdater::new(bar, &show);
    Ok(rebound_real_jobs::audit::audit(options, &mut observer)?)
}

fn found_so_far(progress: &AuditProgress) -> String {
    match (progress.regressions.first(), &progress.suspect) {
        (Some(symptom), _) => match progress.regression_seed {
            Some(seed) => format!("worse in seed {seed}: {symptom}"),
            None => format!("worse: {symptom}"),
        },
        (None, Some(suspect)) => format!("suspect in seed {}: {}", suspect.seed, suspect.symptom),
        (None, None) => "nothing confirmed yet".to_owned(),
    }
}

/// Runs the benchmark of builds. The first Ctrl-C returns the finished seeds.
pub fn benchmark(
    options: &BenchmarkOptions,
    out: &Output,
) -> Result<(BenchmarkReport, Result<(), rebound_batch::Error>), Failure> {
    interrupts::enable_graceful_stop()?;
    let lines = MinutelyLines::new(out);
    let total_runs = options.seeds.count() as f64 * options.cases.len() as f64;

    let show = |bar: &ProgressBar, (seeds, work): &(u64, u64)| {
        let status = format!("{} on each build", count(*seeds, "run"));
        lines.update(bar.elapsed(), &status);
        bar.set_message(status);

        // The benchmark ends with its time, its work or its seeds, so the bar shows the furthest.
        let share_of_time = options
            .max_time
            .map_or(0.0, |limit| bar.elapsed().div_duration_f64(limit));
        let share_of_work = options
            .max_work
            .map_or(0.0, |limit| *work as f64 / limit as f64);
        let share_of_runs = *seeds as f64 / total_runs;
        let share = share_of_time.max(share_of_work).max(share_of_runs);
        let percent = (100.0 * share).min(100.0);
        (0, percent as u64)
    };

    let mut observer =
        ProgressBarUpdater::new(out.progress(100, "{bar:24} {percent}%  {msg}"), &show);
    Ok(rebound_real_jobs::benchmark::benchmark(
        options,
        &mut observer,
    ))
}
