//! Kills a traced process that neither stops nor ends, while the simulator is blocked in `wait4`.

use std::io;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rebound_preload::traced::Tracee;

use super::TracedKernelError;
use crate::kernel::process::{is_thread_asleep, processor_seconds};

/// The processor time that a thread may use between two stops, and the real time that it may sleep.
const LIMIT_SECONDS: u64 = 10;
const CHECKS_PER_SECOND: u64 = 4;

/// The thread that the simulator waits for, and what the checks have seen of it.
struct WatchedThread {
    tracee: Tracee,
    first_processor_seconds: Option<u64>,
    checks_asleep: u64,
    verdict: Option<TracedKernelError>,
}

impl WatchedThread {
    /// Checks are counted instead of timed, so that suspending Rebound does not end the run.
    fn check(&mut self) {
        let id = self.tracee.real_id();
        self.checks_asleep += u64::from(is_thread_asleep(format!("/proc/{id}").as_ref()));
        if self.checks_asleep > LIMIT_SECONDS * CHECKS_PER_SECOND {
            self.verdict = Some(TracedKernelError::Asleep(LIMIT_SECONDS));
        } else if let Some(seconds) = processor_seconds(id)
            && seconds >= *self.first_processor_seconds.get_or_insert(seconds) + LIMIT_SECONDS
        {
            self.verdict = Some(TracedKernelError::Spinning(LIMIT_SECONDS));
        }
        if self.verdict.is_some() {
            // The signal fails only if the process has already ended.
            let _ = self.tracee.send_signal(libc::SIGKILL);
        }
    }
}

fn lock(watched: &Mutex<Option<WatchedThread>>) -> MutexGuard<'_, Option<WatchedThread>> {
    watched.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A thread that limits each wait for a tracee. It ends when this is dropped.
pub(super) struct SpinWatchdog {
    watched: Arc<Mutex<Option<WatchedThread>>>,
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
                if let Some(thread) = &mut *lock(&watched) {
                    thread.check();
                }
            }
        })?;
        Ok(watchdog)
    }

    pub(super) fn arm(&self, tracee: Tracee) {
        *lock(&self.watched) = Some(WatchedThread {
            tracee,
            first_processor_seconds: None,
            checks_asleep: 0,
            verdict: None,
        });
    }

    /// Ends a wait. Fails if the watchdog has killed the process meanwhile.
    pub(super) fn disarm(&self) -> Result<(), TracedKernelError> {
        let watched = lock(&self.watched).take();
        watched
            .and_then(|thread| thread.verdict)
            .map_or(Ok(()), Err)
    }
}
