//! Runs a traced program's threads one at a time, and charges virtual time for their calls.

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_preload::traced::{Registers, Tracee, TraceeStatus};
use rustix::io::Errno;
use syscalls::Sysno;

use super::calls::{CallDisposition, TracedCallResult};
use super::error::TracedCallError;
use super::signals::QueuedSignal;
use super::tracer::unexpected_stop;
use super::{TracedKernel, TracedKernelError, TracedOutput};
use crate::scheduler::{NEVER, errno_result};
use crate::{FileId, UPTIME};

/// The nanoseconds for which a machine runs ahead of the world before its turn ends.
const TIME_SLICE: u64 = 100_000;

/// The event on which a blocked call is tried again before its deadline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum AwaitedKernelEvent {
    /// Any of these events on these files.
    Files(Vec<(FileId, u32)>),
    /// Another thread sets [`TracedThread::is_woken`], as it does for a signal or a child's exit.
    WakeUp,
    /// One of this set of signals, in `sigtimedwait`.
    Signals(u64),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum TracedThreadState {
    /// Its last call has a result.
    Runnable,
    /// It is stopped at the entry of a call.
    Blocked(AwaitedKernelEvent),
    /// It continues when the process with this ID executes a program or ends, as after `vfork`.
    SuspendedFor(u32),
}

/// The state that a blocking call keeps from one attempt to the next.
#[derive(Debug, Default)]
pub(super) struct BlockedCallProgress {
    /// Set by the first attempt that blocks.
    pub(super) deadline: Option<u64>,
    /// The bytes that the call has read or written.
    pub(super) transferred: usize,
    /// The address of the signal mask that applies during the call, or zero.
    pub(super) signal_mask: u64,
}

/// A thread of a traced program.
#[derive(Debug)]
pub(super) struct TracedThread {
    pub(super) pid: u32,
    pub(super) tracee: Tracee,
    pub(super) state: TracedThreadState,
    /// As they were at the entry of its latest call.
    pub(super) registers: Registers,
    pub(super) progress: BlockedCallProgress,
    pub(super) is_woken: bool,
    /// The signals that Linux has queued for it, by number.
    pub(super) signals: BTreeMap<i32, QueuedSignal>,
    /// The address of the futex that its exit clears and wakes.
    pub(super) clear_child_tid: u64,
}

impl TracedThread {
    pub(super) fn new(pid: u32, tracee: Tracee) -> TracedThread {
        TracedThread {
            pid,
            tracee,
            state: TracedThreadState::Runnable,
            registers: Registers::default(),
            progress: BlockedCallProgress::default(),
            is_woken: false,
            signals: BTreeMap::new(),
            clear_child_tid: 0,
        }
    }

    /// Moves the thread back to its `syscall` instruction. Returns the result with which the call
    /// must finish for that instruction to repeat it.
    pub(super) fn rewind_call(&mut self) -> i64 {
        self.registers.rip -= 2;
        self.registers.orig_rax as i64
    }

    /// Gives the thread's call its result. If Linux has not executed the call, it skips it.
    pub(super) fn finish_call(&mut self, result: i64) -> Result<(), TracedKernelError> {
        (self.registers.orig_rax, self.registers.rax) = (u64::MAX, result as u64);
        self.state = TracedThreadState::Runnable;
        Ok(self.tracee.set_registers(&self.registers)?)
    }
}

/// Decides how much virtual time a call takes. Computation takes none, so these costs are what lets
/// a program that never blocks reach its timeouts.
#[derive(Debug, Default)]
pub(super) struct CallCostMeter {
    /// The calls since all threads were last blocked.
    busy_calls: u64,
    consecutive_yields: u32,
}

impl CallCostMeter {
    /// Returns the cost in nanoseconds.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "Linux has hundreds of calls"
    )]
    fn charge(&mut self, number: Sysno) -> u64 {
        /// More calls than any start-up makes.
        const POLLING_THRESHOLD: u64 = 100_000;
        self.busy_calls += 1;
        let yields = std::mem::take(&mut self.consecutive_yields);
        match number {
            Sysno::sched_yield => {
                self.consecutive_yields = (yields + 1).min(10);
                1_000 << yields
            }
            _ if self.busy_calls > POLLING_THRESHOLD => TIME_SLICE,
            Sysno::futex
            | Sysno::poll
            | Sysno::ppoll
            | Sysno::select
            | Sysno::pselect6
            | Sysno::epoll_wait
            | Sysno::epoll_pwait
            | Sysno::epoll_pwait2
            | Sysno::connect
            | Sysno::sendto
            | Sysno::recvfrom
            | Sysno::clock_gettime => 1_000,
            // Loading code is free, so that a trace does not depend on the length of `PATH` or on
            // the state of a bytecode cache.
            _ => 0,
        }
    }
}

impl TracedKernel {
    /// Returns when a thread can next run if no input arrives. The time may be in the past.
    pub fn next_turn(&self) -> Time {
        let threads = self.threads.values().map(|thread| self.ready_at(thread));
        match threads.min().map(|at| at.min(self.next_timer())) {
            None | Some(NEVER) => Time::NEVER,
            Some(at) => Time(at.max(self.clock()).saturating_sub(UPTIME)),
        }
    }

    fn ready_at(&self, thread: &TracedThread) -> u64 {
        match &thread.state {
            TracedThreadState::Runnable => 0,
            TracedThreadState::SuspendedFor(_) => NEVER,
            TracedThreadState::Blocked(_) if thread.is_woken => 0,
            TracedThreadState::Blocked(AwaitedKernelEvent::Files(files))
                if files
                    .iter()
                    .any(|(id, events)| self.files.poll(*id, *events) != 0) =>
            {
                0
            }
            TracedThreadState::Blocked(_) => thread.progress.deadline.unwrap_or(NEVER),
        }
    }

    /// Runs one turn at `now`, and returns its output.
    pub fn run(&mut self, now: Time) -> Result<Vec<TracedOutput>, TracedKernelError> {
        let start = UPTIME + now.nanos();
        self.shared
            .clock
            .advance(start.saturating_sub(self.clock()));
        let end = start + TIME_SLICE;
        while self.clock() < end {
            self.fire_timers()?;
            self.route_output()?;
            let Some((tid, pid)) = self.choose_thread() else {
                self.costs = CallCostMeter::default();
                self.tracer.watchdog.note_idle();
                break;
            };
            (self.current_tid, self.current_pid) = (tid, pid);
            self.run_thread(end)?;
        }
        Ok(std::mem::take(&mut self.output))
    }

    /// Returns the IDs of a random ready thread and of its process.
    fn choose_thread(&mut self) -> Option<(u32, u32)> {
        let now = self.clock();
        let ready: Vec<(u32, u32)> = (self.threads.iter())
            .filter(|(_, thread)| self.ready_at(thread) <= now)
            .map(|(tid, thread)| (*tid, thread.pid))
            .collect();
        match ready.len() as u64 {
            0 | 1 => ready.first().copied(),
            count => Some(ready[(self.schedule.next_u64() % count) as usize]),
        }
    }

    /// Runs the current thread until it blocks, yields or ends, or until the clock reaches `end`.
    fn run_thread(&mut self, end: u64) -> Result<(), TracedKernelError> {
        let mut is_in_call = self.thread().state != TracedThreadState::Runnable;
        loop {
            let continues = (is_in_call || self.run_to_next_call()?) && self.attempt_call(end)?;
            self.route_output()?;
            if !continues {
                return Ok(());
            }
            is_in_call = false;
        }
    }

    /// Runs the current thread up to the entry of a call. Returns false if it ends or yields first.
    fn run_to_next_call(&mut self) -> Result<bool, TracedKernelError> {
        /// The faults and trapped instructions after which a thread has used up its time slice.
        const TRAPS_PER_SLICE: usize = 4_096;
        let (tracee, mut signal) = (self.thread().tracee, 0);
        for traps in 0.. {
            if traps >= TRAPS_PER_SLICE && signal == 0 {
                self.shared.clock.advance(1_000 * TIME_SLICE);
                break;
            }
            match self.tracer.resume(tracee, signal)? {
                TraceeStatus::CallEntry => {
                    let (thread, registers) = (self.thread(), tracee.registers()?);
                    (thread.registers, thread.progress) =
                        (registers, BlockedCallProgress::default());
                    let number = Sysno::new(registers.orig_rax as usize);
                    (self.shared.clock).advance(self.costs.charge(number.unwrap_or(Sysno::getpid)));
                    return Ok(true);
                }
                TraceeStatus::Signal(_) if traps > 100 * TRAPS_PER_SLICE => {
                    return Err(TracedKernelError::FaultLoop(signal));
                }
                TraceeStatus::Signal(number) => signal = self.screen_signal(number)?,
                TraceeStatus::Killed(number) => {
                    self.end_process(self.current_pid, number)?;
                    break;
                }
                status @ (TraceeStatus::CallExit
                | TraceeStatus::Cloned
                | TraceeStatus::Executed
                | TraceeStatus::Exited) => {
                    return Err(unexpected_stop(status));
                }
            }
        }
        Ok(false)
    }

    /// Tries the call of the current thread. Returns whether the thread keeps the processor.
    fn attempt_call(&mut self, end: u64) -> Result<bool, TracedKernelError> {
        let thread = self.thread();
        (thread.state, thread.is_woken) = (TracedThreadState::Runnable, false);
        let (result, yields) = match self.serve_call() {
            Ok(CallDisposition::Return(result)) => (result, false),
            Ok(CallDisposition::Yield(result)) => (result, true),
            // The call must reach Linux before another thread runs, even after the time slice.
            Ok(CallDisposition::PassToLinux) if self.clock() < end => return Ok(true),
            Ok(CallDisposition::PassToLinux) => {
                let tracee = self.thread().tracee;
                return self.tracer.continue_call(tracee).map(|_| false);
            }
            Ok(CallDisposition::Reschedule) => return Ok(false),
            Err(TracedCallError::Errno(errno)) => (errno_result(errno), false),
            Err(TracedCallError::Unsupported(call)) => {
                self.list_unsupported(call);
                (errno_result(Errno::NOSYS), false)
            }
            Err(TracedCallError::Fatal(error)) => return Err(error),
        };
        // The call may have killed its own process.
        let Some(thread) = self.threads.get_mut(&self.current_tid) else {
            return Ok(false);
        };
        thread.finish_call(result)?;
        Ok(!yields && self.clock() < end)
    }

    /// Adds a call or an option that is not simulated to the report.
    pub(super) fn list_unsupported(&mut self, call: String) {
        const MAX_LISTED: usize = 100;
        if self.unsupported_calls.len() < MAX_LISTED {
            self.unsupported_calls.insert(call);
        }
    }

    /// Returns whether the current call has timed out. The deadline of its first attempt counts.
    pub(super) fn has_timed_out(&mut self, deadline: u64) -> bool {
        *self.thread().progress.deadline.get_or_insert(deadline) <= self.clock()
    }

    /// Suspends the current call until `event` or its deadline. A signal makes it fail with `EINTR`.
    pub(super) fn block(&mut self, event: AwaitedKernelEvent) -> TracedCallResult {
        if self.interrupting_signal()?.is_some() {
            return self.interrupt_call();
        }
        self.thread().state = TracedThreadState::Blocked(event);
        Ok(CallDisposition::Reschedule)
    }

    /// Like [`block`](Self::block), for a call that Linux repeats after a handler with `SA_RESTART`
    /// unless the call has a timeout.
    pub(super) fn block_restartable(&mut self, event: AwaitedKernelEvent) -> TracedCallResult {
        if let Some(signal) = self.interrupting_signal()?
            && self.process().signal_actions.restarts_calls(signal)
            && matches!(self.thread().progress.deadline, None | Some(NEVER))
        {
            return Ok(CallDisposition::Return(self.thread().rewind_call()));
        }
        self.block(event)
    }
}
