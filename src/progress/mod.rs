//! What takes long says how far it is on a terminal, and batches are stopped by Ctrl-C.

use std::ops::ControlFlow;
use std::sync::Arc;

use indicatif::ProgressBar;
use rebound_batch::check::{CheckError, CheckProgress, Checks};
use rebound_batch::compare::{CompareProgress, Compared};
use rebound_batch::swarm::Swarmed;
use rebound_batch::{
    CheckOptions, CompareOptions, MutateOptions, MutateProgress, MutateReport, Observer,
    ShrinkOptions, ShrinkProgress, ShrinkReport, SwarmOptions, SweepOptions, SweepProgress, Swept,
};
use rebound_explore::{ExploreOptions, ExploreProgress, ExploreReport};
use rebound_sim::scenario::{Plan, plain};
use rebound_sim::valkey::Behaviour;

use crate::exit::Failure;
use crate::interrupts;
use crate::output::{Output, complain};
use crate::render::text::format::{count, rate};

mod title_bar;

/// Sweeps; the first Ctrl-C ends it after the seeds in hand.
///
/// # Errors
/// As [`rebound_batch::sweep()`].
pub fn sweep(options: &SweepOptions, out: &Output) -> Result<Swept, Failure> {
    interrupts::listen()?;
    let seeds = options.seeds.count();
    let template = "{bar:24} {human_pos}/{human_len} seeds  {msg}  ETA {eta}";
    let mut watcher = Watcher::new(out, seeds, template, &[]);
    let swept = rebound_batch::sweep(options, &mut watcher);
    watcher.end();
    Ok(swept?)
}

/// Searches; the first Ctrl-C ends it after the seeds in hand.
///
/// # Errors
/// As [`rebound_batch::swarm()`].
pub fn swarm(options: &SwarmOptions, out: &Output) -> Result<Swarmed, Failure> {
    interrupts::listen()?;
    let seeds = options.seeds.count();
    let template = "{bar:24} {human_pos}/{human_len} seeds  {msg}  ETA {eta}";
    let mut watcher = Watcher::new(out, seeds, template, &[]);
    let swarmed = rebound_batch::swarm(options, &mut watcher);
    watcher.end();
    Ok(swarmed?)
}

/// Compares; if the state is kept, the first Ctrl-C ends it after the seeds in hand.
///
/// # Errors
/// As [`rebound_batch::compare()`].
pub fn compare(options: &CompareOptions, out: &Output) -> Result<Compared, Failure> {
    if options.resume.is_some() {
        interrupts::listen()?;
    }
    let each = (options.behaviours.len() * options.plans.len()) as u64;
    let runs = options.seeds.count().saturating_mul(each);
    let template = "{bar:24} {human_pos}/{human_len} runs  {per_sec}  ETA {eta}  {msg}";
    let mut watcher = Watcher::new(out, runs, template, &options.plans);
    let compared = rebound_batch::compare(options, &mut watcher);
    watcher.end();
    Ok(compared?)
}

/// Shrinks; the first Ctrl-C ends it with the smallest run so far.
///
/// # Errors
/// As [`rebound_batch::shrink()`].
pub fn shrink(options: &ShrinkOptions, out: &Output) -> Result<ShrinkReport, Failure> {
    interrupts::listen()?;
    let mut watcher = Watcher::new(out, 0, "{spinner} {pos} runs tried  {msg}", &[]);
    let shrunk = rebound_batch::shrink(options, &mut watcher);
    watcher.end();
    Ok(shrunk?)
}

/// Explores; the first Ctrl-C ends it with what was found.
///
/// # Errors
/// As [`rebound_explore::explore()`].
pub fn explore(options: &ExploreOptions, out: &Output) -> Result<ExploreReport, Failure> {
    interrupts::listen()?;
    let mut watcher = Watcher::new(out, 0, "{spinner} {human_pos} states  {msg}", &[]);
    let explored = rebound_explore::explore(options, &mut watcher);
    watcher.end();
    Ok(explored?)
}

/// Breaks the model; the first Ctrl-C ends it.
///
/// # Errors
/// As [`rebound_batch::mutate()`].
pub fn mutate(options: &MutateOptions, out: &Output) -> Result<MutateReport, Failure> {
    interrupts::listen()?;
    let template = "{bar:24} {human_pos}/{human_len} models tried  ETA {eta}";
    let mut watcher = Watcher::new(out, 0, template, &[]);
    let report = rebound_batch::mutate(options, &mut watcher);
    watcher.end();
    Ok(report?)
}

/// Checks.
///
/// # Errors
/// As [`rebound_batch::check()`].
pub fn check(
    options: &CheckOptions,
    servers: Option<&'static Behaviour>,
    out: &Output,
) -> Result<Checks, CheckError> {
    let template = "{bar:24} {human_pos}/{human_len} checked  ETA {eta}";
    let mut watcher = Watcher::new(out, 0, template, &[]);
    let checks = match servers {
        Some(servers) => rebound_batch::check::check_real_servers(options, servers, &mut watcher),
        None => rebound_batch::check(options, &mut watcher),
    };
    watcher.end();
    checks
}

/// Shows how far the work is.
struct Watcher<'a> {
    bar: ProgressBar,
    plans: &'a [Arc<Plan>],
    begun: bool,
}

impl Watcher<'_> {
    fn new<'a>(out: &Output, length: u64, template: &str, plans: &'a [Arc<Plan>]) -> Watcher<'a> {
        Watcher {
            bar: out.progress(length, template),
            plans,
            begun: false,
        }
    }

    /// Takes the bar away.
    fn end(&self) {
        self.bar.finish_and_clear();
        if !self.bar.is_hidden() {
            title_bar::clear();
        }
    }

    /// Moves the bar. What was done before this program began says nothing about its speed.
    fn show(&mut self, before: u64, since: u64) -> ControlFlow<()> {
        if let Some(length) = self.bar.length().filter(|length| *length > 0)
            && !self.bar.is_hidden()
        {
            title_bar::show((before + since) as u128 * 100 / length as u128);
        }
        if !self.begun {
            self.begun = true;
            self.bar.set_position(before);
            self.bar.reset_eta();
        }
        self.bar.set_position(before + since);
        if interrupts::interrupted() {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    }
}

impl Observer<SweepProgress> for Watcher<'_> {
    fn progress(&mut self, progress: &SweepProgress) -> ControlFlow<()> {
        if !self.bar.is_hidden() {
            let seconds = progress.elapsed.as_secs_f64().max(1e-9);
            let per_second = |n: u64| rate(n as f64 / seconds);
            self.bar.set_message(format!(
                "{} seeds/s  {} events/s  {} flagged",
                per_second(progress.seeds),
                per_second(progress.events),
                progress.flagged
            ));
        }
        self.show(progress.resumed, progress.seeds)
    }

    fn warn(&mut self, message: &str) {
        complain(message);
    }
}

impl Observer<ShrinkProgress> for Watcher<'_> {
    fn progress(&mut self, progress: &ShrinkProgress) -> ControlFlow<()> {
        if !self.bar.is_hidden() {
            let size = progress.size;
            self.bar.set_message(format!(
                "smallest so far: {}, {}, {}",
                count(size.clients, "client"),
                count(size.steps, "step"),
                count(size.choices, "choice")
            ));
        }
        self.show(0, progress.trials)
    }

    fn warn(&mut self, message: &str) {
        complain(message);
    }
}

impl Observer<ExploreProgress> for Watcher<'_> {
    fn progress(&mut self, progress: &ExploreProgress) -> ControlFlow<()> {
        if !self.bar.is_hidden() {
            let bounds = progress.bounds;
            self.bar.set_message(format!(
                "{} deep, with {} of {} each",
                progress.depth,
                count(bounds.clients.into(), "client"),
                count(bounds.commands.into(), "command")
            ));
        }
        self.show(0, progress.states)
    }

    fn warn(&mut self, message: &str) {
        complain(message);
    }
}

impl Observer<CompareProgress> for Watcher<'_> {
    fn progress(&mut self, progress: &CompareProgress) -> ControlFlow<()> {
        if !self.bar.is_hidden()
            && let Some(plan) = self.plans.get(progress.scenario)
        {
            self.bar.set_message(plan.name.clone());
        }
        self.show(progress.resumed, progress.runs)
    }

    fn warn(&mut self, message: &str) {
        complain(message);
    }
}

impl Observer<MutateProgress> for Watcher<'_> {
    fn progress(&mut self, progress: &MutateProgress) -> ControlFlow<()> {
        self.bar.set_length(progress.of);
        self.show(0, progress.tried)
    }

    fn warn(&mut self, message: &str) {
        complain(message);
    }
}

impl Observer<CheckProgress> for Watcher<'_> {
    fn progress(&mut self, progress: &CheckProgress) -> ControlFlow<()> {
        self.bar.set_length(progress.of as u64);
        for item in &progress.failed {
            let scenario = plain(&item.scenario);
            self.bar
                .println(format!("FAILED  {scenario} under {}", item.behaviour));
        }
        self.show(0, progress.judged as u64)
    }

    fn warn(&mut self, message: &str) {
        complain(message);
    }
}
