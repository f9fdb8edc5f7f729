//! Interrupts or kills a traced thread that does not stop, while the simulator waits for it.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rebound_preload::traced::Tracee;

use crate::error::KernelError;
use crate::procfs::{is_thread_asleep, processor_seconds, resident_mebibytes, thread_nanos};

/// The processor time that a thread may use between two stops, and the real time that it may sleep.
const LIMIT_SECONDS: u64 = 10;
/// The processor time that a process may use before all threads of its machine are blocked again.
const BUSY_LIMIT_SECONDS: u64 = 60;
const CHECKS_PER_SECOND: u64 = 4;
const TICKS_PER_CHECK: u64 = 50;

static IS_CANCELLED: AtomicBool = AtomicBool::new(false);

/// Makes every present and future machine of this process fail at once, even if it only computes.
pub fn cancel_all() {
    IS_CANCELLED.store(true, Ordering::Relaxed);
}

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
    /// The ticks until the awaited thread is interrupted, or zero once it has been.
    ticks_to_interruption: Option<u32>,
    /// The awaited thread's processor time at the previous tick.
    nanos_at_tick: Option<u64>,
    ticks: u64,
    memory_limit: u64,
    verdict: Option<KernelError>,
}

impl WatchdogState {
    /// Checks are counted instead of timed, so that suspending Rebound does not end the run.
    fn exceeded_limit(&mut self, tracee: Tracee) -> Option<KernelError> {
        let id = tracee.real_id();
        let seconds = processor_seconds(id)?;
        self.checks_asleep += u64::from(is_thread_asleep(format!("/proc/{id}").as_ref()));
        if let Err(error) = self.check_memory(tracee) {
            Some(error)
        } else if self.checks_asleep > LIMIT_SECONDS * CHECKS_PER_SECOND {
            Some(KernelError::WaitsOutside(LIMIT_SECONDS))
        } else if seconds >= *self.seconds_at_resume.get_or_insert(seconds) + LIMIT_SECONDS {
            Some(KernelError::Computing(LIMIT_SECONDS))
        } else {
            (seconds
                >= *self.seconds_at_wake_up.entry(tracee).or_insert(seconds) + BUSY_LIMIT_SECONDS)
                .then_some(KernelError::NeverIdle(BUSY_LIMIT_SECONDS))
        }
    }

    fn check_memory(&self, tracee: Tracee) -> Result<(), KernelError> {
        if resident_mebibytes(tracee.real_id()) > Some(self.memory_limit) {
            return Err(KernelError::MemoryLimit(self.memory_limit));
        }
        Ok(())
    }

    fn tick(&mut self) {
        let Some(tracee) = self.awaited else {
            return;
        };

        if IS_CANCELLED.load(Ordering::Relaxed) {
            // The signal fails only if the process has already ended.
            let _ = tracee.send_signal(libc::SIGKILL);
            return;
        }

        if let Some(ticks @ 1..) = &mut self.ticks_to_interruption {
            // On a busy machine, most slow threads only wait for a processor, and need no probe.
            let nanos = thread_nanos(tracee.real_id());
            let may_have_run = nanos.is_none() || nanos != self.nanos_at_tick;
            self.nanos_at_tick = nanos;
            *ticks -= u32::from(may_have_run);
            if *ticks == 0 {
                // No thread can block this signal. It fails only if the process has ended.
                let _ = tracee.send_signal(libc::SIGSTOP);
            }
        }

        self.ticks += 1;
        if self.ticks.is_multiple_of(TICKS_PER_CHECK)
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
    pub(super) fn start(memory_limit: u64) -> io::Result<SpinWatchdog> {
        const PERIOD: Duration = Duration::from_millis(1_000 / CHECKS_PER_SECOND / TICKS_PER_CHECK);
        let (alive, dropped) = mpsc::channel();
        let watchdog = SpinWatchdog {
            watched: Arc::new(Mutex::new(WatchdogState {
                memory_limit,
                ..WatchdogState::default()
            })),
            _alive: alive,
        };
        let watched = Arc::clone(&watchdog.watched);
        std::thread::Builder::new().spawn(move || {
            while dropped.recv_timeout(PERIOD) == Err(RecvTimeoutError::Timeout) {
                lock(&watched).tick();
            }
        })?;
        Ok(watchdog)
    }

    pub(super) fn arm(&self, tracee: Tracee) {
        lock(&self.watched).awaited = Some(tracee);
    }

    /// Ends a wait. Fails if the watchdog has killed the process meanwhile.
    pub(super) fn disarm(&self) -> Result<(), KernelError> {
        let mut state = lock(&self.watched);
        state.awaited = None;
        if IS_CANCELLED.load(Ordering::Relaxed) {
            return Err(KernelError::Cancelled);
        }

        // An interruption must not restart the limits.
        if state.ticks_to_interruption != Some(0) {
            state.seconds_at_resume = None;
            state.checks_asleep = 0;
        }
        state.verdict.take().map_or(Ok(()), Err)
    }

    /// Stops the next awaited thread with `SIGSTOP` if it runs for this long.
    pub(super) fn interrupt_after(&self, ticks: u32) {
        lock(&self.watched).ticks_to_interruption = Some(ticks);
    }

    /// Cancels the interruption, and returns whether it has already been sent.
    pub(super) fn end_computation(&self) -> bool {
        let mut state = lock(&self.watched);
        state.seconds_at_resume = None;
        state.checks_asleep = 0;
        state.ticks_to_interruption.take() == Some(0)
    }

    /// Checks a process that is about to exit, which the periodic checks may have missed.
    pub(super) fn check_memory(&self, tracee: Tracee) -> Result<(), KernelError> {
        lock(&self.watched).check_memory(tracee)
    }

    /// Records that all threads of the machine are blocked.
    pub(super) fn note_idle(&self) {
        lock(&self.watched).seconds_at_wake_up.clear();
    }
}
