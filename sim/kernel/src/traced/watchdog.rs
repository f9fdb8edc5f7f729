//! Kills a traced process that neither stops nor ends, while the simulator is blocked in `wait4`.

use std::collections::BTreeMap;
use std::io;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rebound_preload::traced::Tracee;

use super::TracedKernelError;
use crate::process::{is_thread_asleep, processor_seconds};

/// The processor time that a thread may use between two stops, and the real time that it may sleep.
const LIMIT_SECONDS: u64 = 10;
/// The processor time that a process may use before all threads of its machine are blocked again.
const BUSY_LIMIT_SECONDS: u64 = 60;
const CHECKS_PER_SECOND: u64 = 4;

/// The processor and sleep times that the watchdog has sampled.
#[derive(Default)]
struct WatchdogState {
    /// The thread that the simulator waits for.
    awaited: Option<Tracee>,
    /// Its process's processor time at the first check of this wait.
    seconds_at_resume: Option<u64>,
    /// For each thread, its process's processor time at the first check since the machine was idle.
    seconds_at_wake_up: BTreeMap<Tracee, u64>,
    checks_asleep: u64,
    verdict: Option<TracedKernelError>,
}

impl WatchdogState {
    /// Checks are counted instead of timed, so that suspending Rebound does not end the run.
    fn exceeded_limit(&mut self, tracee: Tracee) -> Option<TracedKernelError> {
        let id = tracee.real_id();
        let seconds = processor_seconds(id)?;
        self.checks_asleep += u64::from(is_thread_asleep(format!("/proc/{id}").as_ref()));
        if self.checks_asleep > LIMIT_SECONDS * CHECKS_PER_SECOND {
            Some(TracedKernelError::Asleep(LIMIT_SECONDS))
        } else if seconds >= *self.seconds_at_resume.get_or_insert(seconds) + LIMIT_SECONDS {
            Some(TracedKernelError::Spinning(LIMIT_SECONDS))
        } else {
            (seconds
                >= *self.seconds_at_wake_up.entry(tracee).or_insert(seconds) + BUSY_LIMIT_SECONDS)
                .then_some(TracedKernelError::NeverIdle(BUSY_LIMIT_SECONDS))
        }
    }

    fn check(&mut self) {
        if let Some(tracee) = self.awaited
            && let Some(verdict) = self.exceeded_limit(tracee)
        {
            self.verdict = Some(verdict);
            // The signal fails only if the process has already ended.
            let _ = tracee.send_signal(libc::SIGKILL);
        }
    }
}

fn lock(watched: &Mutex<WatchdogState>) -> MutexGuard<'_, WatchdogState> {
    watched.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A thread that limits each wait for a tracee. It ends when this is dropped.
pub(super) struct SpinWatchdog {
    watched: Arc<Mutex<WatchdogState>>,
    _alive: mpsc::Sender<()>,
}

impl SpinWatchdog {
    pub(super) fn start() -> io::Result<SpinWatchdog> {
        const PERIOD: Duration = Duration::from_millis(1_000 / CHECKS_PER_SECOND);
        let (alive, dropped) = mpsc::channel();
        let watchdog = SpinWatchdog {
            watched: Arc::default(),
            _alive: alive,
        };
        let watched = Arc::clone(&watchdog.watched);
        std::thread::Builder::new().spawn(move || {
            while dropped.recv_timeout(PERIOD) == Err(RecvTimeoutError::Timeout) {
                lock(&watched).check();
            }
        })?;
        Ok(watchdog)
    }

    pub(super) fn arm(&self, tracee: Tracee) {
        lock(&self.watched).awaited = Some(tracee);
    }

    /// Ends a wait. Fails if the watchdog has killed the process meanwhile.
    pub(super) fn disarm(&self) -> Result<(), TracedKernelError> {
        let mut state = lock(&self.watched);
        (state.awaited, state.seconds_at_resume, state.checks_asleep) = (None, None, 0);
        state.verdict.take().map_or(Ok(()), Err)
    }

    /// Records that all threads of the machine are blocked.
    pub(super) fn note_idle(&self) {
        lock(&self.watched).seconds_at_wake_up.clear();
    }
}
