//! A spinner for work that has no steps to count, such as a single run.

use std::convert::Infallible;
use std::io::IsTerminal;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;

use indicatif::ProgressBar;

use super::{Output, sanitize};

/// Work that finishes sooner than this shows no spinner.
const DELAY: Duration = Duration::from_millis(500);
const TICK: Duration = Duration::from_millis(100);

impl Output {
    /// Calls `work`, and shows a spinner with `label` on a terminal if it takes a while.
    pub fn with_spinner<T>(&self, label: &str, work: impl FnOnce() -> T) -> T {
        if self.quiet() || !std::io::stderr().is_terminal() {
            return work();
        }
        thread::scope(|scope| {
            // Nothing is sent: dropping the sender signals the end, even if `work` panics.
            let (_running, finished) = channel();
            scope.spawn(move || spin(label, &finished));
            work()
        })
    }
}

fn spin(label: &str, finished: &Receiver<Infallible>) {
    let is_running_after = |wait| finished.recv_timeout(wait) == Err(RecvTimeoutError::Timeout);
    if is_running_after(DELAY) {
        let spinner = ProgressBar::new_spinner();
        spinner.set_message(sanitize::message(label));
        while is_running_after(TICK) {
            spinner.tick();
        }
        spinner.finish_and_clear();
    }
}
