//! Schedules a real server's threads one at a time, passing control between them and the simulator.

use std::sync::atomic::Ordering::Relaxed;

use rebound_engine::Time;
use rebound_preload::abi::{HandOffFutex, MAX_THREADS, RESTART, request};
use rebound_preload::trap_sharing::stop_sharing_traps;
use rustix::io::Errno;
use rustix::thread::{futex, sched_yield};

use super::calls::Syscall;
use super::{Delays, EmulatedKernel, process};
use crate::arch::Sysno;
use crate::calls::time::{NEVER, UPTIME};
use crate::calls::{BlockedCallProgress, CallDisposition, Caller, returning};
use crate::error::{KernelError, ProcessExit, errno_result};
use crate::files::{FileId, KernelOutput};
use crate::procfs;

/// The rate at which the simulator polls a thread that has not called back.
pub(super) const CHECKS_PER_SECOND: u64 = 50;
/// The processor time that a thread may use between two system calls.
pub(super) const SPIN_SECONDS: u64 = 10;
/// The real time that a thread may take between two system calls, however loaded the machine is.
const STALL_SECONDS: u64 = 60;
/// The real time for which all threads of the running process may sleep.
const SLEEP_SECONDS: u64 = 2;
/// The system calls that a machine may make in one turn.
const CALLS_PER_TURN: u64 = 500_000;

/// The event that wakes a suspended thread before its deadline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ThreadWait {
    /// Only the deadline. The call then returns this result.
    Done(i64),
    /// Only the deadline, or a signal.
    Sleep,
    /// Only the deadline. The call is then repeated.
    Repeat,
    Epoll(FileId),
    /// Any of these events on these files. The call is then repeated.
    Files(Vec<(FileId, u32)>),
    /// A wake-up by another thread.
    WakeUp,
    /// The end of a child. The call is then repeated.
    Child,
    /// Only the deadline, which is now unless the thread is idle.
    Preempted,
    /// Another thread runs.
    Spinning,
}

/// A thread that is suspended in a call.
#[derive(Debug)]
pub(super) struct SuspendedThread {
    /// The virtual ID of its process.
    pub(super) pid: u32,
    pub(super) wait: ThreadWait,
    /// On the machine's monotonic clock.
    pub(super) deadline: u64,
    pub(super) call: Syscall,
    pub(crate) progress: BlockedCallProgress,
    /// True if its turn is over, even if it is ready again.
    yielded: bool,
    /// Its readings of the clock since anything last happened.
    pub(super) polled_readings: u32,
}

impl SuspendedThread {
    pub(super) fn new(pid: u32, wait: ThreadWait, deadline: u64) -> SuspendedThread {
        SuspendedThread {
            pid,
            wait,
            deadline,
            call: Syscall::default(),
            progress: BlockedCallProgress::default(),
            yielded: false,
            polled_readings: 0,
        }
    }
}

impl EmulatedKernel {
    /// Returns when a thread can next run if no input arrives. The time may be in the past.
    pub fn next_turn(&self) -> Time {
        let ready = (0..self.threads.len()).map(|slot| self.ready_at(slot));
        match ready.min() {
            None | Some(NEVER) => Time::NEVER,
            Some(at) => Time(at.saturating_sub(UPTIME)),
        }
    }

    /// Returns whether the server's main thread is between two iterations of its event loop.
    pub fn is_polling(&self) -> bool {
        matches!(&self.threads[0], Some(thread) if matches!(thread.wait, ThreadWait::Epoll(_)))
    }

    /// Makes `epoll_wait` fail with `EINTR`, as Linux does after `SIGSTOP` and `SIGCONT`.
    pub fn interrupt(&mut self) {
        for thread in self.threads.iter_mut().flatten() {
            if let ThreadWait::Epoll(_) = thread.wait {
                thread.wait = ThreadWait::Done(errno_result(Errno::INTR));
                thread.deadline = 0;
            }
        }
    }

    /// Sends `SIGTERM` to the server, which handles it in its next turn.
    pub fn terminate(&mut self) {
        const SIGTERM: i32 = 15;
        if let Some(server) = self.processes.get_mut(&self.server_pid) {
            server.pending_signal = Some(SIGTERM);
        }
    }

    /// Runs one turn at `now`: each ready thread continues until it blocks, the main thread for one
    /// iteration of its event loop.
    pub fn run(&mut self, now: Time, delays: Delays<'_>) -> Result<(), KernelError> {
        // Readings in the last turn may have moved the clock past `now`, and it must not go back.
        self.channel.now.fetch_max(UPTIME + now.nanos(), Relaxed);
        self.publish_disk_state();
        // More input may have arrived since the last turn.
        self.end_read_ahead();
        // Threads can finish their reads in any order, so the priority socket needs its own iteration.
        if self.preemption.is_some()
            && self.is_polling()
            && self
                .files
                .priority_socket
                .is_some_and(|socket| self.files.has_input(socket))
        {
            self.files.reports_only_priority = true;
            let result = self.run_ready_threads(delays);
            self.files.reports_only_priority = false;
            if result.is_err() || !self.is_polling() {
                return result;
            }
        }
        self.run_ready_threads(delays)
    }

    fn run_ready_threads(&mut self, delays: Delays<'_>) -> Result<(), KernelError> {
        for thread in self.threads.iter_mut().flatten() {
            thread.yielded = false;
        }
        if let Some(preemption) = &mut self.preemption {
            preemption.begin_turn();
        }
        let mut calls = 0;
        while !self.end_turn_if_busy()
            && let Some(slot) = self.choose_thread()
        {
            self.current_slot = slot;
            self.current_pid = self.thread().pid;
            let mut outcome = self.complete_call(delays)?;
            while let Some(result) = outcome {
                calls += 1;
                if calls > CALLS_PER_TURN {
                    return Err(KernelError::Busy(CALLS_PER_TURN));
                }
                outcome = self.resume(result, delays)?;
            }
        }
        Ok(())
    }

    pub(super) fn thread(&mut self) -> &mut SuspendedThread {
        self.threads[self.current_slot]
            .as_mut()
            .expect("the thread is alive")
    }

    /// Suspends the current thread, at most until `deadline`.
    pub(super) fn suspend(&mut self, wait: ThreadWait, deadline: u64) -> CallDisposition {
        // The main thread may be waiting for the result of another thread's poll.
        let polls_for_main = self.preemption.is_some()
            && self.current_slot != 0
            && matches!(wait, ThreadWait::Epoll(_));
        if polls_for_main && let Some(preemption) = &mut self.preemption {
            preemption.count_poll();
        }
        let thread = self.thread();
        // Virtual time passes only between turns, so a thread that polls or sleeps must not run twice
        // in one.
        thread.yielded = !polls_for_main
            && matches!(
                wait,
                ThreadWait::Epoll(_) | ThreadWait::Sleep | ThreadWait::Done(_) | ThreadWait::Repeat
            );
        thread.wait = wait;
        thread.deadline = deadline;
        CallDisposition::Reschedule
    }

    /// Returns a slot that no thread uses.
    pub(super) fn free_slot(&mut self) -> Result<usize, KernelError> {
        let free = self.threads.iter().position(Option::is_none);
        let slot = free.unwrap_or(self.threads.len());
        if slot == MAX_THREADS {
            let call = format!("clone for more than {MAX_THREADS} threads");
            return Err(KernelError::Unsupported(call));
        }
        self.threads
            .resize_with(self.threads.len().max(slot + 1), || None);
        Ok(slot)
    }

    pub(super) fn can_run(&self, slot: usize) -> bool {
        matches!(&self.threads[slot], Some(thread) if !thread.yielded)
            && self.ready_at(slot) <= self.clock()
    }

    /// Returns the signal that the thread in `slot` must handle. Signals go to a process's first
    /// thread, and a forked child has no other.
    fn pending_signal_for(&self, slot: usize, pid: u32) -> Option<i32> {
        if slot != 0 && pid == self.server_pid {
            return None;
        }
        self.processes.get(&pid)?.pending_signal
    }

    #[inline]
    fn ready_at(&self, slot: usize) -> u64 {
        let Some(thread) = &self.threads[slot] else {
            return NEVER;
        };
        // A server's background threads are nearly always in this state.
        if matches!(thread.wait, ThreadWait::WakeUp)
            && self.pending_signal_for(slot, thread.pid).is_none()
        {
            return thread.deadline;
        }
        self.ready_at_after_polling(slot, thread)
    }

    fn ready_at_after_polling(&self, slot: usize, thread: &SuspendedThread) -> u64 {
        let ready = match &thread.wait {
            ThreadWait::Epoll(epoll) => self.files.has_events(*epoll),
            ThreadWait::Files(files) => {
                (files.iter()).any(|(id, events)| self.files.poll(*id, *events) != 0)
            }
            ThreadWait::Child => self.processes.values().any(|child| child.exit.is_some()),
            ThreadWait::Done(_)
            | ThreadWait::Sleep
            | ThreadWait::Repeat
            | ThreadWait::WakeUp
            | ThreadWait::Preempted
            | ThreadWait::Spinning => false,
        };
        if ready || self.pending_signal_for(slot, thread.pid).is_some() {
            0
        } else {
            thread.deadline
        }
    }

    /// Finishes the call in which a ready thread is suspended.
    fn complete_call(&mut self, delays: Delays<'_>) -> Result<Option<i64>, KernelError> {
        let thread = self.thread();
        let pid = thread.pid;
        let call = thread.call;
        let wait = std::mem::replace(&mut thread.wait, ThreadWait::Sleep);
        let written = thread.progress.transferred as i64;

        // A pending signal ends the wait. The call then keeps its result, fails, or is restarted.
        if let Some(signal) = self.pending_signal_for(self.current_slot, pid) {
            let tid = self.thread_id();
            self.futex_waiters.retain(|waiter| waiter.tid != tid);
            self.process(pid).pending_signal = None;
            self.channel.signal.store(signal as u32, Relaxed);
            return Ok(Some(match wait {
                ThreadWait::Done(result) => result,
                ThreadWait::Preempted | ThreadWait::Spinning => 0,
                ThreadWait::Sleep | ThreadWait::Epoll(_) => errno_result(Errno::INTR),
                ThreadWait::Files(_) | ThreadWait::Repeat if written > 0 => written,
                ThreadWait::Files(_)
                | ThreadWait::Repeat
                | ThreadWait::WakeUp
                | ThreadWait::Child => RESTART,
            }));
        }

        match wait {
            ThreadWait::Done(result) => Ok(Some(result)),
            ThreadWait::Sleep | ThreadWait::Preempted | ThreadWait::Spinning => Ok(Some(0)),
            ThreadWait::Epoll(epoll) => {
                let count = self.report_events(pid, epoll, call);
                self.log_call(Sysno::epoll_wait, &call.arguments[..4], &returning(count))?;
                Ok(Some(count))
            }
            ThreadWait::Repeat | ThreadWait::Files(_) | ThreadWait::WakeUp | ThreadWait::Child => {
                self.serve(delays)
            }
        }
    }

    /// Lets a thread run from the end of one call to the start of the next, and serves that.
    fn resume(&mut self, result: i64, delays: Delays<'_>) -> Result<Option<i64>, KernelError> {
        let slot = self.current_slot;
        let pid = self.current_pid;
        self.publish_descriptors();
        self.begin_slice();

        let channel = &self.channel;
        channel.thread.store(slot as u32, Relaxed);
        channel.pid.store(pid, Relaxed);
        // The library's cache of descriptors describes only the server, not its forked children.
        channel.cached.store(pid == self.server_pid, Relaxed);
        let has_children = pid == self.server_pid && self.processes.len() > 1;
        channel.has_children.store(has_children, Relaxed);
        channel.result.store(result, Relaxed);

        self.grant_turn(slot);
        let call = self.await_call(Some(pid))?;
        let was_interrupted = matches!(
            call,
            Some(Syscall {
                number: request::PREEMPTED | request::SPINNING,
                ..
            })
        );
        // A thread that was interrupted may still have made calls, which the journal shows.
        self.end_slice(self.channel.journal.used() > 0 || !was_interrupted);

        // The journaled calls came before this one, and count even if the process has died since.
        self.replay_journal(pid)?;
        let Some(call) = call else {
            // Only the spawned program is a real child of the simulator, and has an exit status here.
            let real_exit = if pid == self.server_pid {
                process::exit_of(self.spawned_pid)
            } else {
                None
            };
            return match real_exit.unwrap_or(ProcessExit::Unknown) {
                // A simulated `SIGKILL` goes through `exit`, so this one is real.
                ProcessExit::Signal(9) => Err(KernelError::Killed),
                exit @ (ProcessExit::Signal(_)
                | ProcessExit::Code(_)
                | ProcessExit::Unknown
                | ProcessExit::Spun(_)) => {
                    self.exit(pid, exit);
                    Ok(None)
                }
            };
        };

        let thread = self.thread();
        thread.call = call;
        thread.progress = BlockedCallProgress::default();
        self.serve(delays)
    }

    /// Lets the thread in `slot` run.
    pub(super) fn grant_turn(&self, slot: usize) {
        // A server lacks the traps of a traced program, which may have had the previous turn.
        stop_sharing_traps();

        let hand_off = &self.channel.to_thread[slot];
        if hand_off.grant() {
            // If the wake-up fails, the thread never calls back, and `await_call` reports that.
            let _ = futex::wake(hand_off.word(), futex::Flags::empty(), 1);
        }
    }

    /// Waits for the next call of process `pid`, or for the first call of the spawned program.
    /// Returns `None` if the process dies instead.
    pub(super) fn await_call(&self, pid: Option<u32>) -> Result<Option<Syscall>, KernelError> {
        const CHECK: futex::Timespec = futex::Timespec {
            tv_sec: 0,
            tv_nsec: (1_000_000_000 / CHECKS_PER_SECOND) as i64,
        };

        let hand_off = &self.channel.to_simulator;
        // The server shares this processor. Yielding to it saves a sleep and a wake-up.
        if !hand_off.is_granted() {
            sched_yield();
        }

        // Checks are counted instead of timed, so that suspending Rebound does not end the run.
        let mut checks = 0;
        let mut checks_asleep = 0;
        let mut first_seconds = None;
        let mut probe_error = None;
        while !hand_off.try_take() {
            let flags = futex::Flags::empty();
            let waited = futex::wait(hand_off.word(), flags, HandOffFutex::SLEEPING, Some(&CHECK));
            if waited != Err(Errno::TIMEDOUT) {
                continue;
            }

            // No call has come for a whole interval: check for a dead, spinning or stalled process.
            let (dead, real_pid) = match pid.map(|pid| &self.processes[&pid]) {
                Some(running) => (running.is_dead(), running.real_pid()),
                None => (
                    process::exit_of(self.spawned_pid).is_some(),
                    self.spawned_pid.as_raw_pid(),
                ),
            };
            if dead {
                return Ok(None);
            }
            if pid.is_none() {
                process::check_early_output(self.spawned_pid)?;
            }

            // A failed probe matters only if the thread never calls back.
            let is_probe_due = checks < 4 || checks % 8 == 0;
            if is_probe_due && let Err(error) = self.interrupt_if_spinning() {
                probe_error = Some(error);
            }

            // If a debugger may stop the server, checks do not count, which turns the limits off.
            checks += u64::from(!self.may_be_debugged);
            if checks > STALL_SECONDS * CHECKS_PER_SECOND {
                return Err(KernelError::Stalled(STALL_SECONDS));
            }

            // Until the server is hosted, a wrapper script may be waiting for its own children.
            let sleeps = checks > 0 && pid.is_some() && procfs::is_asleep(real_pid);
            checks_asleep = if sleeps { checks_asleep + 1 } else { 0 };
            if checks_asleep > SLEEP_SECONDS * CHECKS_PER_SECOND {
                return Err(KernelError::Asleep);
            }

            if checks > 0
                && let Some(seconds) = procfs::processor_seconds(real_pid)
                && seconds > *first_seconds.get_or_insert(seconds) + SPIN_SECONDS
            {
                return Err(probe_error.unwrap_or(KernelError::Spinning(SPIN_SECONDS)));
            }
        }

        Ok(Some(Syscall {
            number: self.channel.call.load(Relaxed),
            arguments: (self.channel.arguments.each_ref()).map(|register| register.load(Relaxed)),
        }))
    }

    /// Ends a process. The server's children die with it, as they would with their container.
    pub(super) fn exit(&mut self, pid: u32, exit: ProcessExit) -> CallDisposition {
        let child = pid != self.server_pid;
        let ending = |other: u32| other == pid || !child;
        self.futex_waiters.retain(|waiter| !ending(waiter.pid));
        for thread in &mut self.threads {
            thread.take_if(|thread| ending(thread.pid));
        }
        for (_, process) in self
            .processes
            .iter_mut()
            .filter(|(other, _)| ending(**other))
        {
            process.kill();
            process.exit = Some(exit);
            for id in process.descriptors.drain(..).flatten() {
                self.files.release(id);
            }
        }
        if !child {
            self.processes.clear();
        }
        self.files.output.push(KernelOutput::Exited { child, exit });
        CallDisposition::Reschedule
    }
}
