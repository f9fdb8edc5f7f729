//! The progress bar of drills.

use indicatif::ProgressBar;
use rebound_batch::trials::TrialProgress;
use rebound_cli::exit::Failure;
use rebound_cli::interrupts;
use rebound_cli::output::Output;
use rebound_cli::progress::ProgressBarUpdater;
use rebound_cli::progress::minutely::MinutelyLines;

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
