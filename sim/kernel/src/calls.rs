//! Dispatches a real server's system calls, and emulates those for threads, processes and logging.

use std::io;
use std::sync::atomic::Ordering::Relaxed;

use rebound_engine::Duration;
use rebound_preload::abi::request;
use rustix::io::Errno;
use syscalls::Sysno;

use super::files::EmulatedFileKind;
use super::memory::ProcessMemory;
use super::process::SandboxedServerProcess;
use super::scheduler::{NEVER, SuspendedThread, ThreadWait, errno_result};
use super::{
    Delays, EmulatedKernel, EmulatedKernelError, KernelOutput, ProcessExit, ServerDiskOrLogEvent,
    UPTIME,
};

/// The size at which a log ends the run, in MiB.
const LOG_LIMIT: usize = 8;

/// A system call or a request of the preloaded library.
#[derive(Copy, Clone, Debug, Default)]
pub(crate) struct Syscall {
    pub(crate) number: u64,
    pub(crate) arguments: [u64; 6],
}

impl Syscall {
    /// Returns the result of the call if it waits for a file until its deadline.
    pub(crate) fn timeout_result(self) -> i64 {
        if self.number == Sysno::poll.id() as u64 {
            0
        } else {
            errno_result(Errno::AGAIN)
        }
    }
}

/// The effect of a system call on the calling thread.
#[derive(Debug)]
pub(crate) enum SyscallOutcome {
    Return(i64),
    /// The thread waits, at most until the deadline.
    Block(ThreadWait, u64),
    /// The thread's process has ended.
    Exited,
}

/// A call that did not succeed.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub(crate) enum SyscallError {
    /// The server sees this error.
    Errno(#[from] Errno),
    /// The run ends.
    Fatal(#[from] EmulatedKernelError),
}

/// The only real I/O in a call is access to the server's memory.
impl From<io::Error> for SyscallError {
    fn from(_: io::Error) -> SyscallError {
        SyscallError::Errno(Errno::FAULT)
    }
}

pub(crate) type SyscallResult = Result<SyscallOutcome, SyscallError>;

pub(crate) const SUCCESS: SyscallResult = Ok(SyscallOutcome::Return(0));

pub(crate) fn unsupported(call: impl Into<String>) -> SyscallResult {
    Err(EmulatedKernelError::Unsupported(call.into()).into())
}

/// Converts a `struct timespec` to nanoseconds.
fn timespec_to_nanos([seconds, nanos]: [u64; 2]) -> u64 {
    seconds.saturating_mul(1_000_000_000).saturating_add(nanos)
}

impl EmulatedKernel {
    pub(crate) fn process(&mut self, pid: u32) -> &mut SandboxedServerProcess {
        self.processes.get_mut(&pid).expect("the process is alive")
    }

    pub(crate) fn memory(&self, pid: u32) -> &ProcessMemory {
        &self.processes[&pid].memory
    }

    /// Carries out a call of the thread in `slot`.
    pub(crate) fn serve(
        &mut self,
        slot: usize,
        call: Syscall,
        delays: Delays<'_>,
    ) -> Result<SyscallOutcome, EmulatedKernelError> {
        let pid = self.thread(slot).pid;
        // The numbers of requests lie above those of Linux.
        let result = match Sysno::new(call.number as usize) {
            Some(number) => self.serve_system_call(slot, number, call.arguments, delays),
            None if call.number == request::RESOLVE => self.begin_lookup(slot, call.arguments),
            None => self.serve_request(pid, call, delays),
        };
        result.or_else(|error| match error {
            SyscallError::Errno(errno) => Ok(SyscallOutcome::Return(errno_result(errno))),
            SyscallError::Fatal(error) => Err(error),
        })
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "Linux has hundreds of calls"
    )]
    fn serve_system_call(
        &mut self,
        slot: usize,
        number: Sysno,
        arguments: [u64; 6],
        delays: Delays<'_>,
    ) -> SyscallResult {
        let pid = self.thread(slot).pid;
        let [first, second, third, ..] = arguments;
        match number {
            Sysno::write | Sysno::writev if matches!(first as u32, 1 | 2) => {
                let bytes = self.copy_written_bytes(pid, number, arguments)?;
                self.log(&bytes, delays)
            }
            Sysno::write | Sysno::sendto | Sysno::writev => self.write(slot, number, arguments),
            Sysno::futex => self.futex(pid, arguments),
            Sysno::nanosleep => self.sleep(pid, first, None),
            Sysno::clock_nanosleep => {
                const TIMER_ABSTIME: u64 = 1;
                let absolute = (second & TIMER_ABSTIME != 0).then_some(first as u32 == 0);
                self.sleep(pid, third, absolute)
            }
            Sysno::sched_yield => Ok(SyscallOutcome::Block(ThreadWait::Sleep, self.clock())),
            Sysno::wait4 => self.wait_for_child(pid, arguments),
            Sysno::kill => self.send_signal(pid, first as u32, second as i32),
            // Only `raise` and `abort` use this, so the target is the calling thread.
            Sysno::tgkill => self.send_signal(pid, pid, third as i32),
            Sysno::gettid => Ok(SyscallOutcome::Return(i64::from(pid) + slot as i64)),
            Sysno::getppid if pid == self.server_pid => Ok(SyscallOutcome::Return(1)),
            Sysno::getppid => Ok(SyscallOutcome::Return(self.server_pid.into())),
            Sysno::exit_group => Ok(self.exit(pid, ProcessExit::Code(first as i32 & 0xff))),
            _ => (self.descriptor_call(pid, number, arguments))
                .or_else(|| self.information_call(pid, number, arguments))
                .unwrap_or_else(|| unsupported(number.name())),
        }
    }

    fn serve_request(&mut self, pid: u32, call: Syscall, delays: Delays<'_>) -> SyscallResult {
        let [first, second, ..] = call.arguments;
        match call.number {
            request::NEW_THREAD => {
                let slot = self.free_slot()?;
                self.threads[slot] = Some(SuspendedThread::new(pid, ThreadWait::Done(0), 0));
                Ok(SyscallOutcome::Return(slot as i64))
            }
            request::RESERVE_CHILD => Ok(SyscallOutcome::Return(self.free_slot()? as i64)),
            request::FORKED => self.adopt_child(pid, second),
            request::OPEN_RANDOM => self.open(pid, EmulatedFileKind::Random, 0),
            request::FILE_READ => {
                let (name, size) = self
                    .process(pid)
                    .file_name_and_size(first)
                    .unwrap_or_default();
                let (name, bytes) = (name.as_str(), second);
                Ok(self.return_after(delays(ServerDiskOrLogEvent::Read { name, bytes, size }), 0))
            }
            request::KILLED => Ok(self.exit(pid, ProcessExit::Signal(first as i32))),
            request::EXHAUSTED => Err(EmulatedKernelError::Exhausted(
                io::Error::from_raw_os_error(first as i32),
            )
            .into()),
            request::THREAD_RETURNED => unsupported("exit (of a single thread)"),
            number => (self.file_request(pid, call, delays))
                .unwrap_or_else(|| unsupported(format!("number {number}"))),
        }
    }

    /// Returns the time until the process `pid` is due to finish, if it is a forked child.
    pub(crate) fn child_time_left(&self, pid: u32) -> Duration {
        if pid == self.server_pid {
            return Duration::ZERO;
        }
        Duration(self.child_deadline.saturating_sub(self.clock()))
    }

    /// Returns how long a write of `bytes` to a pipe or socket takes. A forked child waits for
    /// their share of `fork_delay`.
    pub(crate) fn write_delay(&self, pid: u32, bytes: usize) -> Duration {
        let share = self
            .child_output_bytes
            .map_or(0, |total| self.fork_delay.as_nanos() / total * bytes as u64);
        Duration(share).min(self.child_time_left(pid))
    }

    /// Returns `result` to the calling thread after `delay`.
    pub(crate) fn return_after(&self, delay: Duration, result: i64) -> SyscallOutcome {
        if delay == Duration::ZERO {
            SyscallOutcome::Return(result)
        } else {
            SyscallOutcome::Block(ThreadWait::Done(result), self.clock() + delay.as_nanos())
        }
    }

    /// Stops counting a line that takes no memory, because it was folded.
    pub fn exempt_from_log_limit(&mut self, line: &str) {
        self.logged_bytes = self.logged_bytes.saturating_sub(line.len() + 1);
    }

    fn log(&mut self, bytes: &[u8], delays: Delays<'_>) -> SyscallResult {
        self.logged_bytes += bytes.len();
        if self.logged_bytes > LOG_LIMIT << 20 {
            return Err(EmulatedKernelError::LogFlood(LOG_LIMIT).into());
        }
        let mut delay = Duration::ZERO;
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.partial_line.extend_from_slice(part);
            if part.ends_with(b"\n") {
                let line = String::from_utf8_lossy(self.partial_line.trim_ascii_end()).into_owned();
                self.partial_line.clear();
                delay += delays(ServerDiskOrLogEvent::Logged(&line));
                self.files.output.push(KernelOutput::Log(line));
            }
        }
        Ok(self.return_after(delay, bytes.len() as i64))
    }

    /// Reads a `struct timespec` as a deadline. `absolute` is `None` for a duration, and otherwise
    /// says whether the time is on the wall clock.
    fn read_deadline(
        &mut self,
        pid: u32,
        timespec: u64,
        absolute: Option<bool>,
    ) -> io::Result<u64> {
        if timespec == 0 {
            return Ok(NEVER);
        }
        let time = timespec_to_nanos(self.memory(pid).read_words(timespec)?);
        Ok(match absolute {
            None => self.clock().saturating_add(time),
            Some(true) => time.saturating_sub(self.channel.wall_offset.load(Relaxed)),
            Some(false) => time,
        }
        .max(UPTIME))
    }

    fn sleep(&mut self, pid: u32, timespec: u64, absolute: Option<bool>) -> SyscallResult {
        let deadline = self.read_deadline(pid, timespec, absolute)?;
        Ok(SyscallOutcome::Block(ThreadWait::Sleep, deadline))
    }

    fn futex(
        &mut self,
        pid: u32,
        [address, operation, value, timeout, ..]: [u64; 6],
    ) -> SyscallResult {
        const WAIT: u64 = 0;
        const WAKE: u64 = 1;
        const WAIT_BITSET: u64 = 9;
        const WAKE_BITSET: u64 = 10;
        const CLOCK_REALTIME: u64 = 256;
        // The bits above the command are `FUTEX_PRIVATE_FLAG` and `FUTEX_CLOCK_REALTIME`.
        match operation & 0x7f {
            command @ (WAIT | WAIT_BITSET) => {
                if self.memory(pid).read_u32(address)? != value as u32 {
                    return Err(Errno::AGAIN.into());
                }
                let absolute = (command == WAIT_BITSET).then_some(operation & CLOCK_REALTIME != 0);
                let deadline = self.read_deadline(pid, timeout, absolute)?;
                Ok(SyscallOutcome::Block(ThreadWait::Futex(address), deadline))
            }
            WAKE | WAKE_BITSET => {
                let waiters = (self.threads.iter_mut().flatten()).filter(|thread| {
                    thread.pid == pid && thread.wait == ThreadWait::Futex(address)
                });
                let mut woken = 0;
                for thread in waiters.take(value as u32 as usize) {
                    (thread.wait, thread.deadline) = (ThreadWait::Done(0), 0);
                    woken += 1;
                }
                Ok(SyscallOutcome::Return(woken))
            }
            command => unsupported(format!("futex with operation {command}")),
        }
    }

    /// Registers a forked child, which waits in the slot that its parent has just reserved.
    fn adopt_child(&mut self, parent: u32, real_pid: u64) -> SyscallResult {
        let descriptors = self.process(parent).descriptors.clone();
        for id in descriptors.iter().flatten() {
            self.files.get(*id).references += 1;
        }
        // `gettid` adds a slot below `MAX_THREADS` to the process ID, so the gap keeps IDs distinct.
        self.last_pid += 100;
        let (pid, slot) = (self.last_pid, self.free_slot()?);
        self.processes
            .insert(pid, SandboxedServerProcess::attach(real_pid, descriptors)?);
        self.child_deadline = self.clock() + self.fork_delay.as_nanos();
        let starts = match self.child_output_bytes {
            Some(_) => self.clock(),
            None => self.child_deadline,
        };
        self.threads[slot] = Some(SuspendedThread::new(pid, ThreadWait::Done(0), starts));
        Ok(SyscallOutcome::Return(pid.into()))
    }

    fn wait_for_child(
        &mut self,
        pid: u32,
        [wanted, status, options, ..]: [u64; 6],
    ) -> SyscallResult {
        const WNOHANG: u64 = 1;
        let children: Vec<(u32, Option<ProcessExit>)> = (self.processes.iter())
            .filter(|(child, _)| pid == self.server_pid && **child != pid)
            .filter(|(child, _)| wanted as i32 <= 0 || **child == wanted as u32)
            .map(|(child, process)| (*child, process.exit))
            .collect();
        let ended = children
            .iter()
            .find_map(|(child, exit)| Some((*child, (*exit)?)));
        match ended {
            Some((child, exit)) => {
                const SIGSEGV: i32 = 11;
                let encoded = match exit {
                    ProcessExit::Code(code) => code << 8,
                    ProcessExit::Signal(signal) => signal,
                    ProcessExit::Unknown | ProcessExit::Spun(_) => SIGSEGV,
                };
                self.processes.remove(&child);
                self.memory(pid).write(status, &encoded.to_le_bytes())?;
                Ok(SyscallOutcome::Return(child.into()))
            }
            None if children.is_empty() => Err(Errno::CHILD.into()),
            None if options & WNOHANG != 0 => SUCCESS,
            None => Ok(SyscallOutcome::Block(ThreadWait::Child, NEVER)),
        }
    }

    fn send_signal(&mut self, sender: u32, target: u32, signal: i32) -> SyscallResult {
        const SIGKILL: i32 = 9;
        let process = self.processes.get_mut(&target).ok_or(Errno::SRCH)?;
        if signal == 0 || process.exit.is_some() {
            return SUCCESS;
        }
        if signal == SIGKILL {
            let outcome = self.exit(target, ProcessExit::Signal(signal));
            if target == sender || target == self.server_pid {
                return Ok(outcome);
            }
        } else if target == sender {
            // A signal to the caller is handled before the call returns.
            self.channel.signal.store(signal as u32, Relaxed);
        } else {
            process.pending_signal = Some(signal);
        }
        SUCCESS
    }
}
