//! Wrappers that run the library's batch operations with a progress bar and Ctrl-C handling.

use std::ops::ControlFlow;

use indicatif::{HumanDuration, ProgressBar};
use rebound_batch::audit::{AuditOptions, AuditProgress, AuditResult};
use rebound_batch::benchmark::{BenchmarkOptions, BenchmarkReport};
use rebound_batch::cause::{
    DelayConclusion, DelaySearchProgress, RootCauseOptions, RootCauseReport, cause,
};
use rebound_batch::check::RegressionCheckProgress;
use rebound_batch::compare::{CompareProgress, CompareResult};
use rebound_batch::pool::break_if;
use rebound_batch::swarm::FaultSearchResult;
use rebound_batch::trials::TrialProgress;
use rebound_batch::{
    CompareOptions, FaultSearchOptions, MutateOptions, MutateProgress, MutateReport,
    ProgressListener, Seeds, ShrinkOptions, ShrinkProgress, ShrinkReport, SweepOptions,
    SweepProgress, SweepResult,
};
use rebound_explore::{ExploreOptions, ExploreProgress, ExploreReport};
use rebound_sim::scenario::escape;

use self::minutely::MinutelyLines;
pub use self::test::test;
use crate::exit::Failure;
use crate::interrupts;
use crate::output::{Output, print_message};
use crate::render::text::format::{count, rate};
use crate::writer;

mod minutely;
mod test;
mod title_bar;

/// The progress bar of a sweep or a search.
const SEEDS_TEMPLATE: &str = "{bar:8} {human_pos}/{human_len} seeds ETA {eta}  {wide_msg}";

/// Runs a sweep. The first Ctrl-C stops it after the seeds in progress.
pub fn sweep(options: &SweepOptions, out: &Output) -> Result<SweepResult, Failure> {
    interrupts::enable_graceful_stop()?;
    let bar = out.progress(options.seeds.count(), SEEDS_TEMPLATE);
    let mut observer = ProgressBarUpdater::new(bar, &show_seeds);
    let result = rebound_batch::sweep(options, &mut observer)?;
    if result.report.seeds.done < options.seeds.count() {
        writer::mark_unfinished();
    }
    Ok(result)
}

/// Runs a swarm search. The first Ctrl-C stops it after the seeds in progress.
pub fn swarm(options: &FaultSearchOptions, out: &Output) -> Result<FaultSearchResult, Failure> {
    interrupts::enable_graceful_stop()?;
    let bar = out.progress(options.seeds.count(), SEEDS_TEMPLATE);
    let mut observer = ProgressBarUpdater::new(bar, &show_seeds);
    let result = rebound_batch::swarm(options, &mut observer);
    if !result.complete {
        writer::mark_unfinished();
    }
    Ok(result)
}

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
    Ok(rebound_batch::audit::audit(options, &mut observer)?)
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

/// Calls `run` with a listener for drills. The first Ctrl-C stops them.
pub fn drills<T>(
    out: &Output,
    run: impl FnOnce(&mut ProgressBarUpdater<'_, TrialProgress>) -> T,
) -> Result<T, Failure> {
    interrupts::enable_graceful_stop()?;
    let lines = MinutelyLines::new(out);
    let show = |bar: &ProgressBar, progress: &TrialProgress| {
        let status = format!("drills, {} failed", progress.failed);
        lines.update(
            bar.elapsed(),
            &format!("{} of {} {status}", progress.done, progress.total),
        );
        bar.set_length(progress.total);
        bar.set_message(status);
        (0, progress.done)
    };
    let bar = out.progress(0, "{bar:24} {human_pos}/{human_len} {msg}  {elapsed}");
    Ok(run(&mut ProgressBarUpdater::new(bar, &show)))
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
    Ok(rebound_batch::benchmark::benchmark(options, &mut observer))
}

/// Runs a comparison. The first Ctrl-C stops it, and gives a report of the finished seeds.
pub fn compare(options: &CompareOptions, out: &Output) -> Result<CompareResult, Failure> {
    interrupts::enable_graceful_stop()?;
    let each = (options.versions.len() * options.plans.len()) as u64;
    let runs = options.seeds.count().saturating_mul(each);
    let template = "{bar:24} {human_pos}/{human_len} runs  {per_sec}  ETA {eta}  {msg}";
    let show = |bar: &ProgressBar, progress: &CompareProgress| {
        if let Some(plan) = options.plans.get(progress.scenario) {
            bar.set_message(plan.name.clone());
        }
        (progress.resumed, progress.runs)
    };
    let mut observer = ProgressBarUpdater::new(out.progress(runs, template), &show);
    Ok(rebound_batch::compare(options, &mut observer)?)
}

/// Searches the delays of a program without a scenario. The first Ctrl-C ends the search.
pub fn delays(options: &RootCauseOptions, out: &Output) -> Result<RootCauseReport, Failure> {
    interrupts::enable_graceful_stop()?;
    let lines = MinutelyLines::new(out);
    let show = |bar: &ProgressBar, progress: &DelaySearchProgress| {
        // The bar stays empty until the seed's delays have been counted.
        let expected = match progress.expected_runs {
            0 => u64::MAX,
            runs => runs.max(progress.runs + 1),
        };
        let status = format!("comparing runs, {}", count(progress.runs, "run"));
        lines.update(bar.elapsed(), &status);
        bar.set_message(status);
        (0, 100 * progress.runs / expected)
    };

    let bar = out.progress(100, "{bar:24} {percent}%  {msg}  {elapsed}");
    let mut observer = ProgressBarUpdater::new(bar, &show);
    let report = cause(options, &mut observer)?;
    let conclusion = report.delays.as_ref().map(|delays| delays.conclusion);
    if conclusion == Some(DelayConclusion::OutOfTime) {
        writer::mark_unfinished();
    }
    Ok(report)
}

/// Minimises a run. The first Ctrl-C returns the smallest run so far.
pub fn shrink(options: &ShrinkOptions, out: &Output) -> Result<ShrinkReport, Failure> {
    interrupts::enable_graceful_stop()?;
    let lines = MinutelyLines::new(out);
    let show = |bar: &ProgressBar, progress: &ShrinkProgress| {
        let status = if options.case.plan.is_self_contained() {
            "turning delays off".to_owned()
        } else {
            format!(
                "smallest so far: {}, {}, {}",
                count(progress.size.clients, "client"),
                count(progress.size.steps, "step"),
                count(progress.size.choices, "choice")
            )
        };
        let runs = count(progress.trials, "run");
        lines.update(bar.elapsed(), &format!("{runs} tried, {status}"));
        bar.set_message(status);
        (0, progress.trials)
    };
    let template = "{spinner} {pos} runs tried  {msg}";
    let mut observer = ProgressBarUpdater::new(out.progress(0, template), &show);
    let report = rebound_batch::shrink(options, &mut observer)?;
    if !report.complete {
        writer::mark_unfinished();
    }
    Ok(report)
}

/// Runs the model checker. The first Ctrl-C returns the results so far.
pub fn explore(options: &ExploreOptions, out: &Output) -> Result<ExploreReport, Failure> {
    interrupts::enable_graceful_stop()?;
    let show = |bar: &ProgressBar, progress: &ExploreProgress| {
        bar.set_message(format!(
            "{} deep, with {} of {} each",
            progress.depth,
            count(progress.bounds.clients.into(), "client"),
            count(progress.bounds.commands.into(), "command")
        ));
        (0, progress.states)
    };
    let template = "{spinner} {human_pos} states  {msg}";
    let mut observer = ProgressBarUpdater::new(out.progress(0, template), &show);
    Ok(rebound_explore::explore(options, &mut observer)?)
}

/// Runs the mutation tests. The first Ctrl-C returns the results so far.
pub fn mutate(options: &MutateOptions, out: &Output) -> Result<MutateReport, Failure> {
    interrupts::enable_graceful_stop()?;
    let template = "{bar:24} {human_pos}/{human_len} models tried  ETA {eta}";
    let show = |bar: &ProgressBar, progress: &MutateProgress| {
        bar.set_length(progress.of);
        (0, progress.tried)
    };
    let mut observer = ProgressBarUpdater::new(out.progress(0, template), &show);
    Ok(rebound_batch::mutate(options, &mut observer)?)
}

/// Returns the listener of a check or a retest. The first Ctrl-C returns the finished items.
pub fn of_check(
    out: &Output,
) -> Result<ProgressBarUpdater<'static, RegressionCheckProgress>, Failure> {
    fn show(bar: &ProgressBar, progress: &RegressionCheckProgress) -> (u64, u64) {
        bar.set_length(progress.of as u64);
        for item in &progress.failed {
            let scenario = escape(&item.scenario);
            bar.println(format!("FAILED  {scenario} under {}", item.version));
        }
        (0, progress.judged as u64)
    }

    interrupts::enable_graceful_stop()?;
    let template = "{bar:24} {human_pos}/{human_len} checked  ETA {eta}";
    Ok(ProgressBarUpdater::new(out.progress(0, template), &show))
}

/// Drives a progress bar, and clears it on drop.
pub struct ProgressBarUpdater<'a, P> {
    bar: ProgressBar,
    /// Updates the bar's message and length. Returns the work resumed from a checkpoint, which is
    /// excluded from the ETA, and the work done since.
    show: &'a dyn Fn(&ProgressBar, &P) -> (u64, u64),
    started: bool,
}

impl<'a, P> ProgressBarUpdater<'a, P> {
    fn new(bar: ProgressBar, show: &'a dyn Fn(&ProgressBar, &P) -> (u64, u64)) -> Self {
        ProgressBarUpdater {
            bar,
            show,
            started: false,
        }
    }
}

impl<P> Drop for ProgressBarUpdater<'_, P> {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
        if !self.bar.is_hidden() {
            title_bar::clear();
        }
    }
}

impl<P> ProgressListener<P> for ProgressBarUpdater<'_, P> {
    /// Moves the bar, and breaks after Ctrl-C.
    fn progress(&mut self, progress: &P) -> ControlFlow<()> {
        let (resumed, done) = (self.show)(&self.bar, progress);
        if let Some(length) = self.bar.length().filter(|length| *length > 0)
            && !self.bar.is_hidden()
        {
            title_bar::show((resumed + done) as u128 * 100 / length as u128);
        }

        // Resumed work took no time, so it must not count towards the estimate.
        if !self.started {
            self.started = true;
            self.bar.set_position(resumed);
            self.bar.reset_eta();
        }
        self.bar.set_position(resumed + done);

        break_if(interrupts::interrupted())
    }

    fn warn(&mut self, message: &str) {
        print_message(message);
    }
}

fn show_seeds(bar: &ProgressBar, progress: &SweepProgress) -> (u64, u64) {
    if !bar.is_hidden() {
        let seconds = progress.elapsed.as_secs_f64().max(1e-9);
        let per_second = |n: u64| rate(n as f64 / seconds);
        bar.set_message(format!(
            "{} seeds/s  {} events/s  {} flagged",
            per_second(progress.seeds),
            per_second(progress.events),
            progress.flagged
        ));
    }
    (progress.resumed, progress.seeds)
}
