//! The progress of `rebound test`: its current failovers, and a line for each row that has a result.

use indicatif::ProgressBar;
use itertools::Itertools;
use rebound_batch::Error;
use rebound_cli::exit::Failure;
use rebound_cli::interrupts;
use rebound_cli::output::{Output, print_message};
use rebound_cli::progress::ProgressBarUpdater;
use rebound_cli::progress::minutely::MinutelyLines;
use rebound_real_jobs::program_test;
use rebound_real_jobs::program_test::{
    TestError, TestOptions, TestProgress, TestReport, TestResult,
};
use rebound_trial::judge::TestAcceptance;

use crate::render::text::suite;

/// Runs a test. Ctrl-C or `SIGTERM` ends the runs in progress, and returns the finished ones.
pub fn test(
    options: &TestOptions,
    earlier: &[TestReport],
    accepted: &[TestAcceptance],
    out: &Output,
) -> Result<Result<TestResult, TestError>, Failure> {
    interrupts::enable_prompt_stop()?;
    let lines = MinutelyLines::new(out);

    let show = |bar: &ProgressBar, progress: &TestProgress| {
        let Some(runs) = progress.runs else {
            const STATUS: &str = "running the program without faults";
            lines.update(bar.elapsed(), STATUS);
            bar.set_message(format!("runs, {STATUS}"));
            return (0, 0);
        };

        // The table follows the last run at once.
        if runs.done < runs.total && !out.quiet() {
            for (program, mut row) in progress.changed_rows.iter().cloned() {
                row.accept(accepted);
                let program = (options.programs.len() > 1).then_some(program.as_str());
                bar.suspend(|| print_message(&suite::progress_line(program, &row)));
            }
        }

        let mut status = format!("runs, {} failed", runs.failed);
        if !progress.running.is_empty() {
            let names = progress.running.iter().map(|failover| failover.name());
            status += &format!(", running {}", names.unique().join(" and "));
        }
        lines.update(
            bar.elapsed(),
            &format!("{} of {} {status}", runs.done, runs.total),
        );
        bar.set_length(runs.total);
        bar.set_message(status);
        (0, runs.done)
    };

    let template = "{bar:16} {elapsed} {human_pos}/{human_len} {wide_msg}";
    let mut listener = ProgressBarUpdater::new(out.progress(0, template), &show);
    let result = program_test::test(
        options,
        earlier,
        &mut listener,
        rebound_host::cancel_programs,
    );
    drop(listener);

    if matches!(result, Err(TestError::Job(Error::Stopped))) {
        interrupts::exit_without_result();
    }
    if interrupts::interrupted() {
        print_message("interrupted: the report has only the runs that had finished");
    }
    Ok(result)
}
