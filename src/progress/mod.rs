//! Wrappers that run the library's batch operations with a progress bar and Ctrl-C handling.

use std::ops::ControlFlow;
use std::sync::Arc;

use indicatif::ProgressBar;
use rebound_batch::check::{CheckError, CheckProgress, CheckResults};
use rebound_batch::compare::{CompareProgress, CompareResult};
use rebound_batch::swarm::SwarmResult;
use rebound_batch::{
    CheckOptions, CompareOptions, MutateOptions, MutateProgress, MutateReport, ProgressListener,
    ShrinkOptions, ShrinkProgress, ShrinkReport, SwarmOptions, SweepOptions, SweepProgress,
    SweepResult,
};
use rebound_explore::{ExploreOptions, ExploreProgress, ExploreReport};
use rebound_sim::scenario::{Plan, escape};
use rebound_sim::valkey::Behaviour;

use crate::exit::Failure;
use crate::interrupts;
use crate::output::{Output, print_message};
use crate::render::text::format::{count, rate};

mod title_bar;

/// The progress bar of a sweep or a search.
const SEEDS_TEMPLATE: &str = "{bar:24} {human_pos}/{human_len} seeds  {msg}  ETA {eta}";

/// Runs a sweep. The first Ctrl-C stops it after the seeds in progress.
pub fn sweep(options: &SweepOptions, out: &Output) -> Result<SweepResult, Failure> {
    interrupts::enable_graceful_stop()?;
    let mut observer = ProgressObserver::new(out, options.seeds.count(), SEEDS_TEMPLATE, &[]);
    Ok(rebound_batch::sweep(options, &mut observer)?)
}

/// Runs a swarm search. The first Ctrl-C stops it after the seeds in progress.
pub fn swarm(options: &SwarmOptions, out: &Output) -> Result<SwarmResult, Failure> {
    interrupts::enable_graceful_stop()?;
    let mut observer = ProgressObserver::new(out, options.seeds.count(), SEEDS_TEMPLATE, &[]);
    Ok(rebound_batch::swarm(options, &mut observer)?)
}

/// Runs a comparison. With a checkpoint, the first Ctrl-C stops it after the seeds in progress.
pub fn compare(options: &CompareOptions, out: &Output) -> Result<CompareResult, Failure> {
    if options.resume.is_some() {
        interrupts::enable_graceful_stop()?;
    }
    let each = (options.behaviours.len() * options.plans.len()) as u64;
    let runs = options.seeds.count().saturating_mul(each);
    let template = "{bar:24} {human_pos}/{human_len} runs  {per_sec}  ETA {eta}  {msg}";
    let mut observer = ProgressObserver::new(out, runs, template, &options.plans);
    Ok(rebound_batch::compare(options, &mut observer)?)
}

/// Minimises a run. The first Ctrl-C returns the smallest run so far.
pub fn shrink(options: &ShrinkOptions, out: &Output) -> Result<ShrinkReport, Failure> {
    interrupts::enable_graceful_stop()?;
    let mut observer = ProgressObserver::new(out, 0, "{spinner} {pos} runs tried  {msg}", &[]);
    Ok(rebound_batch::shrink(options, &mut observer)?)
}

/// Runs the model checker. The first Ctrl-C returns the results so far.
pub fn explore(options: &ExploreOptions, out: &Output) -> Result<ExploreReport, Failure> {
    interrupts::enable_graceful_stop()?;
    let mut observer = ProgressObserver::new(out, 0, "{spinner} {human_pos} states  {msg}", &[]);
    Ok(rebound_explore::explore(options, &mut observer)?)
}

/// Runs the mutation tests. The first Ctrl-C stops them.
pub fn mutate(options: &MutateOptions, out: &Output) -> Result<MutateReport, Failure> {
    interrupts::enable_graceful_stop()?;
    let template = "{bar:24} {human_pos}/{human_len} models tried  ETA {eta}";
    let mut observer = ProgressObserver::new(out, 0, template, &[]);
    Ok(rebound_batch::mutate(options, &mut observer)?)
}

/// Checks a scenario folder against the model, or against `servers` if given.
pub fn check(
    options: &CheckOptions,
    servers: Option<&'static Behaviour>,
    out: &Output,
) -> Result<CheckResults, CheckError> {
    let template = "{bar:24} {human_pos}/{human_len} checked  ETA {eta}";
    let mut observer = ProgressObserver::new(out, 0, template, &[]);
    match servers {
        Some(servers) => rebound_batch::check::check_real_servers(options, servers, &mut observer),
        None => rebound_batch::check(options, &mut observer),
    }
}

/// Drives a progress bar, and clears it on drop.
struct ProgressObserver<'a> {
    bar: ProgressBar,
    plans: &'a [Arc<Plan>],
    started: bool,
}

impl ProgressObserver<'_> {
    fn new<'a>(
        out: &Output,
        length: u64,
        template: &str,
        plans: &'a [Arc<Plan>],
    ) -> ProgressObserver<'a> {
        ProgressObserver {
            bar: out.progress(length, template),
            plans,
            started: false,
        }
    }

    /// Moves the bar, and breaks after Ctrl-C. Work `resumed` from a checkpoint is excluded from
    /// the ETA.
    fn advance(&mut self, resumed: u64, done: u64) -> ControlFlow<()> {
        if let Some(length) = self.bar.length().filter(|length| *length > 0)
            && !self.bar.is_hidden()
        {
            title_bar::show((resumed + done) as u128 * 100 / length as u128);
        }
        if !self.started {
            self.started = true;
            self.bar.set_position(resumed);
            self.bar.reset_eta();
        }
        self.bar.set_position(resumed + done);
        if interrupts::interrupted() {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    }
}

impl Drop for ProgressObserver<'_> {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
        if !self.bar.is_hidden() {
            title_bar::clear();
        }
    }
}

impl<P: ProgressBarState> ProgressListener<P> for ProgressObserver<'_> {
    fn progress(&mut self, progress: &P) -> ControlFlow<()> {
        progress.show(self)
    }

    fn warn(&mut self, message: &str) {
        print_message(message);
    }
}

/// The progress of a batch operation, as a progress bar shows it.
trait ProgressBarState {
    /// Updates the bar, and breaks after Ctrl-C.
    fn show(&self, observer: &mut ProgressObserver<'_>) -> ControlFlow<()>;
}

impl ProgressBarState for SweepProgress {
    fn show(&self, observer: &mut ProgressObserver<'_>) -> ControlFlow<()> {
        if !observer.bar.is_hidden() {
            let seconds = self.elapsed.as_secs_f64().max(1e-9);
            let per_second = |n: u64| rate(n as f64 / seconds);
            observer.bar.set_message(format!(
                "{} seeds/s  {} events/s  {} flagged",
                per_second(self.seeds),
                per_second(self.events),
                self.flagged
            ));
        }
        observer.advance(self.resumed, self.seeds)
    }
}

impl ProgressBarState for ShrinkProgress {
    fn show(&self, observer: &mut ProgressObserver<'_>) -> ControlFlow<()> {
        if !observer.bar.is_hidden() {
            let size = self.size;
            observer.bar.set_message(format!(
                "smallest so far: {}, {}, {}",
                count(size.clients, "client"),
                count(size.steps, "step"),
                count(size.choices, "choice")
            ));
        }
        observer.advance(0, self.trials)
    }
}

impl ProgressBarState for ExploreProgress {
    fn show(&self, observer: &mut ProgressObserver<'_>) -> ControlFlow<()> {
        if !observer.bar.is_hidden() {
            let bounds = self.bounds;
            observer.bar.set_message(format!(
                "{} deep, with {} of {} each",
                self.depth,
                count(bounds.clients.into(), "client"),
                count(bounds.commands.into(), "command")
            ));
        }
        observer.advance(0, self.states)
    }
}

impl ProgressBarState for CompareProgress {
    fn show(&self, observer: &mut ProgressObserver<'_>) -> ControlFlow<()> {
        if !observer.bar.is_hidden()
            && let Some(plan) = observer.plans.get(self.scenario)
        {
            observer.bar.set_message(plan.name.clone());
        }
        observer.advance(self.resumed, self.runs)
    }
}

impl ProgressBarState for MutateProgress {
    fn show(&self, observer: &mut ProgressObserver<'_>) -> ControlFlow<()> {
        observer.bar.set_length(self.of);
        observer.advance(0, self.tried)
    }
}

impl ProgressBarState for CheckProgress {
    fn show(&self, observer: &mut ProgressObserver<'_>) -> ControlFlow<()> {
        observer.bar.set_length(self.of as u64);
        for item in &self.failed {
            let scenario = escape(&item.scenario);
            observer
                .bar
                .println(format!("FAILED  {scenario} under {}", item.behaviour));
        }
        observer.advance(0, self.judged as u64)
    }
}
