//! Runs, waits for and kills the real threads of a traced program.
//!
//! All real processes are children of the simulator, in one process group. Their virtual parents
//! and groups are emulated, so no process can detach itself or be left behind as a zombie.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io;
use std::path::Path;

use rebound_preload::traced::{Registers, Tracee, TraceeStatus, spawn_traced, wait_for_group};
use rebound_preload::trap_sharing::stop_sharing_traps;

use super::watchdog::SpinWatchdog;
use crate::error::KernelError;
use crate::memory::ProcessMemory;
use crate::spin::{self, SpinProbe};
use crate::support;

/// The status after the watchdog's interruption. A program's own `SIGSTOP` never reaches Linux.
const INTERRUPTED: TraceeStatus = TraceeStatus::Signal(libc::SIGSTOP);

/// The threads whose statuses a wait accepts.
#[derive(Copy, Clone)]
pub(super) enum WaitScope {
    /// Every thread. Linux looks at each of them twice.
    Machine,
    /// Only the awaited one. The wait would never end if that were the first thread of its process, or
    /// executed a program: both need the other threads to be reaped.
    Thread,
}

/// The pace of spin probes. A probe costs as much as several milliseconds of computation, so each one
/// that finds no spin makes the next ones rarer.
#[derive(Default)]
struct ProbeBackoff {
    /// The probes since the last one that found a spin.
    failures: u32,
}

impl ProbeBackoff {
    /// Returns the watchdog's ticks until the next probe.
    fn ticks(&self) -> u32 {
        2 << self.failures.min(7)
    }

    /// Limits the wait for a spin that follows a long computation.
    fn begin_computation(&mut self) {
        self.failures = self.failures.min(3);
    }
}

/// The real threads of one machine. Dropping it kills and reaps them.
pub(super) struct Tracer {
    group_leader: Tracee,
    /// The threads that have stopped at least once and have not been reaped.
    alive: BTreeSet<Tracee>,
    pub(super) watchdog: SpinWatchdog,
    backoff: ProbeBackoff,
}

/// Returns the error for a stop that the protocol of `ptrace` does not allow at this point.
pub(super) fn unexpected_stop(status: TraceeStatus) -> KernelError {
    io::Error::other(format!("Linux reported the status {status:?}")).into()
}

impl Tracer {
    /// Starts a program, and returns its thread, stopped before its first instruction.
    pub(super) fn spawn(
        program: &Path,
        arguments: &[OsString],
        environment: &[OsString],
        memory_limit: u64,
    ) -> Result<(Tracer, Tracee), KernelError> {
        let watchdog = SpinWatchdog::start(memory_limit).map_err(KernelError::Spawn)?;
        let tracee = spawn_traced(program, arguments, environment, &support::absent_calls())
            .map_err(KernelError::of_spawn)?;
        let mut tracer = Tracer {
            group_leader: tracee,
            alive: BTreeSet::from([tracee]),
            watchdog,
            backoff: ProbeBackoff::default(),
        };
        // A seccomp policy, such as systemd's, may kill the caller of `ptrace`.
        if tracer.wait_for(tracee, WaitScope::Machine)? == TraceeStatus::Killed(libc::SIGSYS) {
            return Err(KernelError::PtraceForbidden);
        }
        tracee.trace_descendants()?;
        Ok((tracer, tracee))
    }

    fn next_status(
        &mut self,
        awaited: Tracee,
        scope: WaitScope,
    ) -> io::Result<(Tracee, TraceeStatus)> {
        let (tracee, status) = match scope {
            WaitScope::Machine => wait_for_group(self.group_leader)?,
            WaitScope::Thread => (awaited, awaited.wait()?),
        };
        if matches!(status, TraceeStatus::Exited | TraceeStatus::Killed(_)) {
            self.alive.remove(&tracee);
        } else if status == TraceeStatus::Signal(libc::SIGSTOP) {
            self.alive.insert(tracee);
        }
        Ok((tracee, status))
    }

    fn wait_for(&mut self, tracee: Tracee, scope: WaitScope) -> Result<TraceeStatus, KernelError> {
        self.watchdog.arm(tracee);
        let status = loop {
            match self.next_status(tracee, scope) {
                Ok((reporter, status)) if reporter == tracee => break Ok(status),
                // `execve` gives its caller the ID of the process's first thread.
                Ok((_, TraceeStatus::Executed)) => {
                    self.alive.remove(&tracee);
                    break Ok(TraceeStatus::Executed);
                }
                Ok(_) => {}
                Err(error) => break Err(error),
            }
        };
        self.watchdog.disarm()?;
        let status = status?;
        // A simulated `SIGKILL` goes through `kill`, so this one is real.
        if status == TraceeStatus::Killed(libc::SIGKILL) {
            return Err(KernelError::Killed);
        }
        Ok(status)
    }

    /// Runs a thread until its next stop. It receives `signal`, unless that is zero.
    pub(super) fn resume(
        &mut self,
        tracee: Tracee,
        signal: i32,
    ) -> Result<TraceeStatus, KernelError> {
        tracee.resume(signal)?;
        let status = self.wait_for(tracee, WaitScope::Machine)?;
        // An interruption that has lost the race with another signal.
        if status == INTERRUPTED {
            self.resume(tracee, 0)
        } else {
            Ok(status)
        }
    }

    /// Like [`resume`](Self::resume), but returns `None` if the thread spins until another one runs.
    pub(super) fn resume_unless_spinning(
        &mut self,
        tracee: Tracee,
        scope: WaitScope,
        mut signal: i32,
        memory: &ProcessMemory,
    ) -> Result<Option<TraceeStatus>, KernelError> {
        self.backoff.begin_computation();
        loop {
            self.watchdog.interrupt_after(self.backoff.ticks());
            tracee.resume(std::mem::take(&mut signal))?;
            let status = self.wait_for(tracee, scope)?;
            if status != INTERRUPTED {
                if self.watchdog.end_computation() && status == TraceeStatus::CallEntry {
                    // The pending interruption would make Linux restart or cut short the call.
                    self.enter_call_again(tracee, tracee.registers()?)?;
                }
                return Ok(Some(status));
            }

            self.backoff.failures += 1;
            match spin::probe(tracee, memory)? {
                SpinProbe::Spinning => break,
                SpinProbe::Progressing | SpinProbe::Stopped(INTERRUPTED) => {}
                SpinProbe::Stopped(status) => {
                    self.watchdog.end_computation();
                    return Ok(Some(status));
                }
            }
        }

        self.backoff = ProbeBackoff::default();
        self.watchdog.end_computation();
        Ok(None)
    }

    /// Takes a thread that is stopped in a system call back to the entry of `call`.
    pub(super) fn enter_call_again(
        &mut self,
        tracee: Tracee,
        mut call: Registers,
    ) -> Result<(), KernelError> {
        let result = call.rewind_call();
        call.finish_call(result);
        tracee.set_registers(&call)?;
        // No handler may run while the thread's own call has no result.
        let mask = tracee.signal_mask()?;
        tracee.set_signal_mask(u64::MAX)?;
        let status = self.resume(tracee, 0)?;
        if status != TraceeStatus::CallEntry {
            return Err(unexpected_stop(status));
        }
        Ok(tracee.set_signal_mask(mask)?)
    }

    /// Makes Linux execute `call` instead of the call at whose entry the thread has stopped.
    pub(super) fn start_call(
        &mut self,
        tracee: Tracee,
        call: &Registers,
    ) -> Result<TraceeStatus, KernelError> {
        tracee.set_registers(call)?;
        self.continue_call(tracee)
    }

    /// Runs a thread until the end of its call, or the next event within it.
    pub(super) fn continue_call(&mut self, tracee: Tracee) -> Result<TraceeStatus, KernelError> {
        tracee.resume_call()?;
        self.wait_for(tracee, WaitScope::Machine)
    }

    /// Returns the thread that `parent` has just created, once it has stopped.
    pub(super) fn adopt_child_of(&mut self, parent: Tracee) -> Result<Tracee, KernelError> {
        let child = parent.new_child()?;
        if self.alive.insert(child) {
            self.wait_for(child, WaitScope::Machine)?;
        }
        self.continue_call(parent)?;
        Ok(child)
    }

    /// Kills and reaps the process whose first thread is `leader`.
    pub(super) fn kill(&mut self, leader: Tracee) {
        // Until a thread is reaped, its ID cannot belong to another.
        if self.alive.contains(&leader) && leader.send_signal(libc::SIGKILL).is_ok() {
            while self.alive.contains(&leader)
                && self.next_status(leader, WaitScope::Machine).is_ok()
            {}
        }
        self.alive.remove(&leader);
    }
}

impl Drop for Tracer {
    fn drop(&mut self) {
        while let Some(tracee) = self.alive.first() {
            self.kill(*tracee);
        }
        stop_sharing_traps();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_probes_delay_those_of_the_next_computation_by_a_bounded_time() {
        let first_ticks_after = |failures| {
            let mut backoff = ProbeBackoff { failures };
            backoff.begin_computation();
            backoff.ticks()
        };

        assert_eq!([0, 1, 2, 3, 100].map(first_ticks_after), [2, 4, 8, 16, 16]);
        assert_eq!(ProbeBackoff { failures: 100 }.ticks(), 256);
    }
}
