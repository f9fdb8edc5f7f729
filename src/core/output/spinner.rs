//! A spinner for work that has no steps to count. It turns into a bar during a long run.

use std::convert::Infallible;
use std::io::IsTerminal;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;

use indicatif::{MultiProgress, ProgressBar, ProgressStyle};
use rebound_batch::verify::with_run_progress;
use rebound_sim::world::RunProgress;

use super::{Output, sanitize};

const TICK: Duration = Duration::from_millis(100);
/// Work shows a spinner, and a run shows a bar, once it has taken this many ticks.
const DELAY_TICKS: u32 = 5;
const BAR_TEMPLATE: &str = "{bar:24} {prefix}  ETA {eta}  {wide_msg}";

impl Output {
    /// Calls `work`, and shows its progress with `label` on a terminal if it takes a while.
    pub fn with_spinner<T>(&self, label: &str, work: impl FnOnce() -> T) -> T {
        self.with_preview(label, &[], work)
    }

    /// Like [`Self::with_spinner`], but also shows lines that the output will have after `work`.
    pub fn with_preview<T>(&self, label: &str, preview: &[String], work: impl FnOnce() -> T) -> T {
        if self.quiet() || !std::io::stderr().is_terminal() {
            return work();
        }

        let mut work = Some(work);
        let mut result = None;
        show_during(label, preview, &mut || {
            result = work.take().map(|work| work())
        });
        result.expect("the work is called once")
    }
}

/// Shows the progress from a second thread. It is not generic, so that the thread's code is compiled
/// once.
fn show_during(label: &str, preview: &[String], work: &mut dyn FnMut()) {
    let progress = &Arc::new(RunProgress::default());
    thread::scope(|scope| {
        // Nothing is sent: dropping the sender signals the end, even if `work` panics.
        let (_running, finished) = channel();
        scope.spawn(move || show(&sanitize::message(label), preview, progress, &finished));
        with_run_progress(progress, work);
    });
}

/// Updates the display on every tick until `finished` is closed. Nothing appears for short work,
/// and only a run that itself takes a while gets a bar.
fn show(label: &str, preview: &[String], progress: &RunProgress, finished: &Receiver<Infallible>) {
    let mut shown: Option<Vec<ProgressBar>> = None;
    let mut ticks = 0;
    let mut run = 0;
    let mut run_ticks = 0;

    while finished.recv_timeout(TICK) == Err(RecvTimeoutError::Timeout) {
        ticks += 1;
        if run != progress.runs_started() {
            run = progress.runs_started();
            run_ticks = 0;
        }
        run_ticks += 1;
        if ticks < DELAY_TICKS && preview.is_empty() {
            continue;
        }

        let bar = &shown.get_or_insert_with(|| open_display(preview))[0];
        if run > 0 && run_ticks >= DELAY_TICKS {
            show_run(bar, label, progress);
        } else {
            bar.set_style(ProgressStyle::default_spinner());
            bar.set_position(0);
            bar.reset_eta();
            bar.set_message(label.to_owned());
        }
        bar.tick();
    }

    for line in shown.iter().flatten() {
        line.finish_and_clear();
    }
}

/// Returns the spinner, followed by the lines of the preview.
fn open_display(preview: &[String]) -> Vec<ProgressBar> {
    let display = MultiProgress::new();
    let mut lines = vec![display.add(ProgressBar::new_spinner())];

    for text in preview {
        let style = ProgressStyle::with_template("{wide_msg}").expect("the template is valid");
        let line = display.add(ProgressBar::new_spinner().with_style(style));
        line.set_message(sanitize::message(text));
        lines.push(line);
    }
    lines
}

/// Shows the virtual time of the current run.
fn show_run(bar: &ProgressBar, label: &str, progress: &RunProgress) {
    let planned = progress.planned().nanos();
    let now = progress.now().nanos().min(planned);
    if let Ok(style) = ProgressStyle::with_template(BAR_TEMPLATE) {
        bar.set_style(style);
    }
    let [now_s, planned_s] = [now, planned].map(|nanos| nanos as f64 / 1e9);
    bar.set_prefix(format!("{now_s:.1}s of {planned_s:.1}s"));
    bar.set_length(planned);
    bar.set_position(now);
    // A flagged run is repeated to verify it, and pages take several passes.
    bar.set_message(match progress.runs_started() {
        1 => label.to_owned(),
        pass => format!("{label}, pass {pass}"),
    });
}
