//! Wrappers that run the model checker and the mutation tests with a progress bar.

use indicatif::ProgressBar;
use rebound_cli::exit::Failure;
use rebound_cli::interrupts;
use rebound_cli::output::Output;
use rebound_cli::progress::ProgressBarUpdater;
use rebound_cli::render::text::format::count;
use rebound_explore::{ExploreOptions, ExploreProgress, ExploreReport};
use rebound_mutate::{MutateOptions, MutateProgress, MutateReport};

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
    Ok(rebound_mutate::mutate(options, &mut observer)?)
}
