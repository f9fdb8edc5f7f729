//! Runs a traced program's threads one at a time, and charges virtual time for their calls.

use rebound_engine::Time;
use rebound_preload::traced::{Tracee, TraceeStatus};
use rebound_preload::trap_sharing::share_traps;

use super::threads::{TracedThread, TracedThreadState};
use super::tracer::{WaitScope, unexpected_stop};
use super::{TracedKernel, TracedOutput};
use crate::arch::{self, Sysno};
use crate::calls::time::{NEVER, UPTIME};
use crate::calls::{AwaitedKernelEvent, BlockedCallProgress, CallDisposition, Caller};
use crate::error::{CallError, KernelError, errno_result};

/// The nanoseconds for which a machine runs ahead of the world before its turn ends.
const TIME_SLICE: u64 = 100_000;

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

fn moves_bytes(number: Sysno) -> bool {
    use Sysno::{read, readv, recvmsg, sendmsg, write, writev};
    [read, readv, recvmsg, write, writev, sendmsg].contains(&number)
}

impl TracedKernel {
    /// Returns the number of system calls so far that wait, take virtual time or move bytes. The
    /// others mostly find and load code, so their number varies between installations.
    pub fn working_calls(&self) -> u64 {
        self.working_calls
    }

    /// Returns when a thread can next run if no input arrives. The time may be in the past.
    pub fn next_turn(&self) -> Time {
        let threads = self.threads.values().map(|thread| self.ready_at(thread));
        match threads.min().map(|at| at.min(self.next_timer())) {
            None | Some(NEVER) => Time::NEVER,
            Some(at) => Time(at.max(self.clock()).saturating_sub(UPTIME)),
        }
    }

    fn ready_at(&self, thread: &TracedThread) -> u64 {
        match self.unblocked_at(thread) {
            at if at == NEVER || self.processes[&thread.pid].is_stopped => NEVER,
            at => at.max(thread.not_before),
        }
    }

    /// Returns whether only a delay can keep a thread from running at `now`.
    pub(super) fn is_unblocked(&self, thread: &TracedThread, now: u64) -> bool {
        self.unblocked_at(thread) <= now && !self.processes[&thread.pid].is_stopped
    }

    fn unblocked_at(&self, thread: &TracedThread) -> u64 {
        match &thread.state {
            TracedThreadState::Runnable => 0,
            TracedThreadState::SuspendedFor(_) => NEVER,
            TracedThreadState::Blocked(_) | TracedThreadState::Spinning if thread.is_woken => 0,
            TracedThreadState::Spinning => NEVER,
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
    pub fn run(&mut self, now: Time) -> Result<Vec<TracedOutput>, KernelError> {
        let start = UPTIME + now.nanos();
        self.shared
            .clock
            .advance(start.saturating_sub(self.clock()));
        let end = start + TIME_SLICE;
        if let Some(first) = self.processes.get_mut(&self.first_pid) {
            first.started_at.get_or_insert(start);
        }
        if let Some(tracker) = &mut self.delays {
            tracker.turn = now;
        }

        while self.clock() < end {
            self.fire_timers()?;
            self.route_output()?;
            let Some((tid, pid)) = self.choose_thread() else {
                self.costs = CallCostMeter::default();
                self.tracer.watchdog.note_idle();
                break;
            };
            self.current_tid = tid;
            self.current_pid = pid;
            self.run_thread(end)?;
        }
        self.report_appended_lines();
        self.report_pending_append();
        Ok(std::mem::take(&mut self.output))
    }

    /// Returns the IDs of a random ready thread and of its process.
    fn choose_thread(&mut self) -> Option<(u32, u32)> {
        self.track_ready_threads();

        let now = self.clock();
        let ready: Vec<(u32, u32)> = (self.threads.iter())
            .filter(|(_, thread)| self.ready_at(thread) <= now)
            .map(|(tid, thread)| (*tid, thread.pid))
            .collect();
        let calm = self.calm_choice(&ready);
        if !self.follows_seed() {
            return calm;
        }

        let chosen = self.schedule.choose(&ready);
        if let Some((passed_over, _)) = calm
            && calm != chosen
        {
            self.track_departure(passed_over);
        }
        chosen
    }

    /// Keeps a thread that has become ready off the processor for a moment. Returns whether it does.
    pub(super) fn delay_wake_up(&mut self, tid: u32) -> bool {
        self.track_wake_up(tid);
        if !self.follows_seed() {
            return false;
        }

        let now = self.clock();
        let thread = self.threads.get_mut(&tid).expect("the thread is alive");
        let slowness = self.processes[&thread.pid].slowness;
        thread.not_before = now + self.schedule.draw_wake_up_delay(slowness);

        let is_delayed = thread.not_before > now;
        if is_delayed {
            self.track_departure(tid);
        }
        is_delayed
    }

    /// Decides whether the current thread loses the processor after a call that others can notice.
    fn is_preempted(&mut self) -> bool {
        let now = self.clock();
        let thread = self.thread();

        // The calls that load code must not count, because their number varies between installations.
        let is_noticeable = matches!(
            arch::call_of(thread.registers.call_number()),
            Some(
                Sysno::write
                    | Sysno::writev
                    | Sysno::sendto
                    | Sysno::sendmsg
                    | Sysno::recvfrom
                    | Sysno::futex
                    | Sysno::kill
                    | arch::RENAME
                    | Sysno::fsync
                    | Sysno::fdatasync
            )
        );
        if !is_noticeable {
            return false;
        }

        thread.calls_without_waiting += 1;
        let calls = thread.calls_without_waiting;
        let may_stall = now >= thread.no_stall_before;

        let place = self.track_call();
        if place.is_some_and(|names| self.stall_if_named(names)) {
            return true;
        }

        // `throttle` slows a thread that never waits, such as a load generator. A server is exempt:
        // it generates no load, and a test waits only seconds for it to write a snapshot.
        let pause = self.schedule.throttle(calls);
        if pause > 0 && !self.is_in_server() {
            self.stall(now, pause);
            return true;
        }
        if !self.follows_seed() {
            return false;
        }

        let slowness = self.process().slowness;
        let Some(stall) = self.schedule.draw_preemption(may_stall, slowness) else {
            return false;
        };
        self.stall(now, stall);
        if let Some(names) = place {
            self.track_stall(names);
            self.track_departure(self.current_tid);
        }
        true
    }

    fn stall(&mut self, now: u64, length: u64) {
        // Stalls take at most a fifth of a thread's time, so that it still makes progress.
        let thread = self.thread();
        thread.not_before = now + length;
        thread.no_stall_before = thread.no_stall_before.max(now + 5 * length);
    }

    /// Runs the current thread up to its next stop. Returns `None` if it spins instead.
    fn resume_thread(&mut self, signal: i32) -> Result<Option<TraceeStatus>, KernelError> {
        share_traps();

        let tracee = self.thread().tracee;
        if self.threads.len() == 1 && self.next_timer() == NEVER {
            return self.tracer.resume(tracee, signal).map(Some);
        }

        let process = &self.processes[&self.current_pid];
        let scope = if tracee == process.leader {
            WaitScope::Machine
        } else {
            WaitScope::Thread
        };
        let status = self
            .tracer
            .resume_unless_spinning(tracee, scope, signal, &process.memory)?;
        if status.is_none() {
            let now = self.clock();
            let thread = self.thread();
            // Each probe takes real time, so a long wait is looked at less and less often.
            thread.not_before = now + (10_000 << thread.spins.min(14));
            thread.state = TracedThreadState::Spinning;
            thread.is_woken = false;
            thread.spins += 1;
        }
        Ok(status)
    }

    /// Runs the current thread until it blocks, yields or ends, or until the clock reaches `end`.
    fn run_thread(&mut self, end: u64) -> Result<(), KernelError> {
        let mut is_in_call = matches!(self.thread().state, TracedThreadState::Blocked(_));
        if !std::mem::take(&mut self.thread().was_delayed)
            && is_in_call
            && self.delay_wake_up(self.current_tid)
        {
            self.thread().was_delayed = true;
            return Ok(());
        }
        self.track_run();

        for thread in self
            .threads
            .values_mut()
            .filter(|thread| thread.state == TracedThreadState::Spinning)
        {
            thread.state = TracedThreadState::Runnable;
        }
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
    fn run_to_next_call(&mut self) -> Result<bool, KernelError> {
        /// The faults in a row that show a handler which does not remove their cause.
        const MAX_TRAPS: u64 = 400_000;

        let tracee = self.thread().tracee;
        let mut signal = 0;
        let start = self.clock();
        self.shared
            .clock
            .yield_after(self.schedule.readings_per_switch);

        for traps in 0.. {
            // A loop that polls the processor's counter yields as one that polls the clock does.
            if traps >= self.schedule.readings_per_switch && signal == 0 && self.clock() > start {
                self.shared
                    .clock
                    .advance(self.costs.charge(Sysno::sched_yield));
                break;
            }

            let mut status = self.resume_thread(signal)?;
            // A breakpoint must not count as a trap, which would change the schedule.
            while self.step_over_breakpoint(status)? {
                status = self.resume_thread(0)?;
            }
            let Some(status) = status else {
                break;
            };

            match status {
                TraceeStatus::CallEntry => {
                    self.enter_call(tracee, start)?;
                    return Ok(true);
                }
                TraceeStatus::Signal(_) if traps > MAX_TRAPS => {
                    return Err(KernelError::FaultLoop(signal));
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

    /// Records the call at whose entry the current thread has stopped, and charges virtual time for
    /// it. The thread has been running since `start`.
    fn enter_call(&mut self, tracee: Tracee, start: u64) -> Result<(), KernelError> {
        let thread = self.thread();
        let registers = tracee.registers()?;
        thread.registers = registers;
        thread.progress = BlockedCallProgress::default();
        thread.has_left_call = false;
        thread.spins = 0;

        let charged = match arch::call_of(registers.call_number()) {
            // A server polls like this between two slices of a busy script. At the usual cost, a
            // test that waits for 200 ms would compute for many real seconds.
            Some(arch::EPOLL_WAIT)
                if registers.arguments()[3] as i32 == 0 && self.is_in_server() =>
            {
                Sysno::sched_yield
            }
            number => number.unwrap_or(Sysno::getpid),
        };
        let cost = self.costs.charge(charged);
        self.working_calls += u64::from(cost > 0 || moves_bytes(charged));
        self.shared.clock.advance(cost);
        self.process_mut().processor_time += self.clock() - start;

        self.report_log_line();
        self.track_log_line();
        Ok(())
    }

    /// Tries the call of the current thread. Returns whether the thread keeps the processor.
    fn attempt_call(&mut self, end: u64) -> Result<bool, KernelError> {
        if self.hold_request() {
            return Ok(false);
        }

        let thread = self.thread();
        thread.state = TracedThreadState::Runnable;
        thread.is_woken = false;

        let (result, yields) = match self.serve_call() {
            Ok(CallDisposition::Return(result)) => (result, false),
            Ok(CallDisposition::Yield(result)) => (result, true),
            // Linux has executed another call in place of this one, so the thread must repeat it.
            Ok(CallDisposition::PassToLinux) if self.thread().has_left_call => {
                (self.thread().registers.rewind_call(), false)
            }
            Ok(CallDisposition::PassToLinux) if !self.is_preempted() && self.clock() < end => {
                return Ok(true);
            }
            // The call must reach Linux before another thread runs.
            Ok(CallDisposition::PassToLinux) => {
                let tracee = self.thread().tracee;
                return self.tracer.continue_call(tracee).map(|_| false);
            }
            Ok(CallDisposition::Reschedule) => return Ok(false),
            Err(CallError::Errno(errno)) => (errno_result(errno), false),
            Err(CallError::Unsupported(call, errno)) => {
                self.list_unsupported(call);
                (errno_result(errno), false)
            }
            Err(CallError::Fatal(error)) => return Err(error),
        };

        // The call may have killed its own process.
        if !self.threads.contains_key(&self.current_tid) {
            return Ok(false);
        }
        let yields = self.is_preempted() || yields || self.process().is_stopped;
        self.thread().finish_call(result)?;
        Ok(!yields && self.clock() < end)
    }

    /// Adds a call or an option that is not simulated to the report.
    pub(super) fn list_unsupported(&mut self, call: String) {
        const MAX_LISTED: usize = 100;
        if self.unsupported_calls.len() < MAX_LISTED {
            self.unsupported_calls.insert(call);
        }
    }
}
