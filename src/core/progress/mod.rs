//! Wrappers that run the library's batch operations with a progress bar and Ctrl-C handling.

use std::ops::ControlFlow;

use indicatif::ProgressBar;
use rebound_batch::cause::{
    DelayConclusion, DelaySearchProgress, RootCauseOptions, RootCauseReport, cause,
};
use rebound_batch::check::RegressionCheckProgress;
use rebound_batch::compare::{CompareProgress, CompareResult};
use rebound_batch::pool::break_if;
use rebound_batch::swarm::FaultSearchResult;
use rebound_batch::{
    CompareOptions, FaultSearchOptions, ProgressListener, ShrinkOptions, ShrinkProgress,
    ShrinkReport, SweepOptions, SweepProgress, SweepResult,
};
use rebound_sim::scenario::escape;

use self::minutely::MinutelyLines;
use crate::exit::Failure;
use crate::interrupts;
use crate::output::{Output, print_message};
use crate::render::text::format::{count, rate};
use crate::writer;

pub mod minutely;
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
    pub fn new(bar: ProgressBar, show: &'a dyn Fn(&ProgressBar, &P) -> (u64, u64)) -> Self {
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
