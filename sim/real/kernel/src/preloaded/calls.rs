//! Dispatches a real server's system calls, and emulates those for threads, processes and logging.

use std::io;
use std::sync::LazyLock;
use std::sync::atomic::Ordering::Relaxed;

use rebound_engine::Duration;
use rebound_preload::abi::request;
use rustix::io::Errno;

use super::process::SandboxedServerProcess;
use super::thread_scheduler::{SuspendedThread, ThreadWait};
use super::{Delays, EmulatedKernel, ServerDiskOrLogEvent};
use crate::arch::{self, Sysno};
use crate::calls::descriptors::open_emulated;
use crate::calls::polling::{PollTimeout, epoll_at};
use crate::calls::time::NEVER;
use crate::calls::{
    CallDisposition, CallHandler, CallResult, Caller, HandlerTable, SUCCESS, returning,
    system_calls,
};
use crate::error::{CallError, KernelError, ProcessExit, errno_result, unsupported};
use crate::files::{EmulatedFileKind, KernelOutput};
use crate::memory::{Address, RemoteBuffer};

static HANDLERS: LazyLock<HandlerTable<EmulatedKernel>> =
    LazyLock::new(|| HandlerTable::new([handlers()]));

/// The calls that depend on how this transport keeps descriptors and processes.
fn handlers() -> Vec<CallHandler<EmulatedKernel>> {
    system_calls! { kernel: EmulatedKernel;
        close(fd) => kernel.close(fd),
        wait4(child, status, options) => kernel.wait_for_child(child, status, options),
        kill(target, signal) => kernel.send_signal(target, signal),
        // Only `raise` and `abort` use this, so the target is the calling thread.
        tgkill(_pid: u32, _tid: u32, signal) => kernel.send_signal(kernel.current_pid, signal),
        gettid() => returning(kernel.thread_id()),
        getppid() => {
            returning(if kernel.current_pid == kernel.server_pid { 1 } else { kernel.server_pid })
        },
        exit_group(code: i32) => Ok(kernel.exit(kernel.current_pid, ProcessExit::Code(code & 0xff))),
        setitimer(_which: i32, value: Address) => {
            let disarms = value == 0 || kernel.memory().read_words(value)? == [0; 4];
            if disarms { SUCCESS } else { unsupported("setitimer") }
        },
    }
}

/// The size at which a log ends the run, in MiB.
const LOG_LIMIT: usize = 8;

/// A system call or a request of the preloaded library.
#[derive(Copy, Clone, Debug, Default)]
pub(super) struct Syscall {
    pub(super) number: u64,
    pub(super) arguments: [u64; 6],
}

impl EmulatedKernel {
    pub(super) fn process(&mut self, pid: u32) -> &mut SandboxedServerProcess {
        self.processes.get_mut(&pid).expect("the process is alive")
    }

    /// Makes one attempt at the current thread's call. Returns its result, unless the thread is now
    /// suspended or has ended.
    pub(super) fn serve(&mut self, delays: Delays<'_>) -> Result<Option<i64>, KernelError> {
        let call = self.thread().call;
        // The numbers of requests lie above those of Linux.
        let system_call = arch::call_of(call.number as i64);
        // An I/O thread reads what the main thread has polled, so a thread switch keeps the read-ahead.
        if call.number != request::PREEMPTED && system_call != Some(Sysno::futex) {
            self.end_read_ahead();
        }
        let result = match system_call {
            Some(number) => self.serve_system_call(number, call.arguments, delays),
            None => self.serve_request(self.current_pid, call, delays),
        };
        match result {
            Ok(CallDisposition::Return(result)) => Ok(Some(result)),
            Ok(CallDisposition::Yield(result)) => {
                self.suspend(ThreadWait::Done(result), self.clock());
                Ok(None)
            }
            Ok(CallDisposition::Reschedule) => Ok(None),
            // The guest has already made the calls on real files that it knows.
            Ok(CallDisposition::PassToLinux) => Err(KernelError::Unsupported(format!(
                "number {} on a file",
                call.number
            ))),
            Err(CallError::Errno(errno)) => Ok(Some(errno_result(errno))),
            Err(CallError::Unsupported(call, _)) => Err(KernelError::Unsupported(call)),
            Err(CallError::Fatal(error)) => Err(error),
        }
    }

    fn serve_system_call(
        &mut self,
        number: Sysno,
        arguments: [u64; 6],
        delays: Delays<'_>,
    ) -> CallResult {
        let [fd, address, count, timeout, ..] = arguments;
        match (number, fd as i32) {
            (Sysno::write | Sysno::writev, libc::STDOUT_FILENO | libc::STDERR_FILENO) => {
                let buffers = if number == Sysno::writev {
                    self.memory().read_buffer_list(address, count)?
                } else {
                    vec![RemoteBuffer {
                        address,
                        length: count as usize,
                    }]
                };
                self.log(&self.memory().gather(&buffers, 0)?, delays)
            }
            // The result goes through the guest's cache.
            (Sysno::epoll_pwait, fd) => {
                let epoll = epoll_at(self, fd)?;

                // Valkey looks at its urgent sockets within an iteration, through an instance that
                // the main one watches (`aeProcessQoSEvents`, 9.2.2, ae.c:532).
                if timeout as i32 == 0 && self.files.watcher_fd(epoll).is_some() {
                    let call = self.thread().call;
                    return returning(self.report_events(self.current_pid, epoll, call));
                }

                // Any other wait ends the turn.
                let deadline = PollTimeout::Millis(timeout as i32).deadline(self)?;
                Ok(self.suspend(ThreadWait::Epoll(epoll), deadline))
            }
            _ => HANDLERS.serve(self, number, arguments),
        }
    }

    /// Serves a request of the preloaded library that is not a Linux system call.
    fn serve_request(&mut self, pid: u32, call: Syscall, delays: Delays<'_>) -> CallResult {
        let [first, second, ..] = call.arguments;
        match call.number {
            request::NEW_THREAD => {
                let slot = self.free_slot()?;
                self.threads[slot] = Some(SuspendedThread::new(pid, ThreadWait::Done(0), 0));
                Ok(CallDisposition::Return(slot as i64))
            }
            request::RESERVE_CHILD => Ok(CallDisposition::Return(self.free_slot()? as i64)),
            request::FORKED => self.adopt_child(pid, second),
            request::OPEN_RANDOM => open_emulated(self, EmulatedFileKind::Random, 0),
            request::RESOLVE => self.begin_lookup(first, second),
            request::FILE_READ => {
                let (name, size) = self
                    .process(pid)
                    .file_name_and_size(first)
                    .unwrap_or_default();
                let event = ServerDiskOrLogEvent::Read {
                    name: name.as_str(),
                    bytes: second,
                    size,
                };
                Ok(self.return_after(delays(event), 0))
            }
            request::KILLED => Ok(self.exit(pid, ProcessExit::Signal(first as i32))),
            request::EXHAUSTED => {
                Err(KernelError::Exhausted(io::Error::from_raw_os_error(first as i32)).into())
            }
            request::THREAD_RETURNED => self.end_thread(),
            request::PREEMPTED => self.preempt(),
            request::SPINNING => self.suspend_spinning_thread(),
            number => (self.file_request(pid, call, delays))
                .unwrap_or_else(|| unsupported(format!("number {number}"))),
        }
    }

    /// Returns the time until the process `pid` is due to finish, if it is a forked child.
    pub(super) fn child_time_left(&self, pid: u32) -> Duration {
        if pid == self.server_pid {
            return Duration::ZERO;
        }
        Duration(self.child_deadline.saturating_sub(self.clock()))
    }

    /// Returns how long a write of `bytes` to a pipe or socket takes. A forked child waits for
    /// their share of `fork_delay`.
    pub(super) fn write_delay(&self, pid: u32, bytes: usize) -> Duration {
        let share = self
            .child_output_bytes
            .map_or(0, |total| self.fork_delay.as_nanos() / total * bytes as u64);
        Duration(share).min(self.child_time_left(pid))
    }

    /// Returns `result` to the calling thread after `delay`.
    pub(super) fn return_after(&mut self, delay: Duration, result: i64) -> CallDisposition {
        if delay == Duration::ZERO {
            CallDisposition::Return(result)
        } else {
            self.suspend(ThreadWait::Done(result), self.clock() + delay.as_nanos())
        }
    }

    /// Stops counting a line that takes no memory, because it was folded.
    pub fn exempt_from_log_limit(&mut self, line: &str) {
        self.logged_bytes = self.logged_bytes.saturating_sub(line.len() + 1);
    }

    fn log(&mut self, bytes: &[u8], delays: Delays<'_>) -> CallResult {
        self.logged_bytes += bytes.len();
        if self.logged_bytes > LOG_LIMIT << 20 {
            return Err(KernelError::LogFlood(LOG_LIMIT).into());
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

    /// Registers a forked child, which waits in the slot that its parent has just reserved.
    fn adopt_child(&mut self, parent: u32, real_pid: u64) -> CallResult {
        let descriptors = self.process(parent).descriptors.clone();
        for id in descriptors.iter().flatten() {
            self.files.get(*id).references += 1;
        }

        // `gettid` adds a slot below `MAX_THREADS` to the process ID, so the gap keeps IDs distinct.
        self.last_pid += 100;
        let pid = self.last_pid;
        let slot = self.free_slot()?;
        self.processes
            .insert(pid, SandboxedServerProcess::attach(real_pid, descriptors)?);

        self.child_deadline = self.clock() + self.fork_delay.as_nanos();
        let starts_at = match self.child_output_bytes {
            Some(_) => self.clock(),
            None => self.child_deadline,
        };
        self.threads[slot] = Some(SuspendedThread::new(pid, ThreadWait::Done(0), starts_at));
        Ok(CallDisposition::Return(pid.into()))
    }

    fn wait_for_child(&mut self, wanted: i32, status: Address, options: i32) -> CallResult {
        let pid = self.current_pid;
        let children: Vec<(u32, Option<ProcessExit>)> = (self.processes.iter())
            .filter(|(child, _)| pid == self.server_pid && **child != pid)
            .filter(|(child, _)| wanted <= 0 || **child == wanted as u32)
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
                self.memory().write(status, &encoded.to_le_bytes())?;
                Ok(CallDisposition::Return(child.into()))
            }
            None if children.is_empty() => Err(Errno::CHILD.into()),
            None if options & libc::WNOHANG != 0 => SUCCESS,
            None => Ok(self.suspend(ThreadWait::Child, NEVER)),
        }
    }

    fn send_signal(&mut self, target: u32, signal: i32) -> CallResult {
        let sender = self.current_pid;
        let process = self.processes.get_mut(&target).ok_or(Errno::SRCH)?;
        if signal == 0 || process.exit.is_some() {
            return SUCCESS;
        }
        if signal == libc::SIGKILL {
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
