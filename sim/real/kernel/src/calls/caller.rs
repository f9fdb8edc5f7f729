//! The interface through which a handler reaches the thread that has made a system call.

use std::os::fd::RawFd;
use std::path::Path;

use rustix::io::Errno;

use super::futex::FutexWaiter;
use super::log::CallLog;
use super::machine::{MACHINE_MEMORY_BYTES, ResourceLimits};
use super::time::{NEVER, simulated_time};
use super::{CallDisposition, CallResult, SUCCESS, returning};
use crate::arch::Sysno;
use crate::entropy::SeededEntropy;
use crate::error::{CallError, KernelError, unsupported};
use crate::files::{AttachmentId, FileId, OpenFileTable, SocketCredentials, WRITABLE};
use crate::memory::{Address, ProcessMemory};

/// The event on which a blocked call is tried again before its deadline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum AwaitedKernelEvent {
    /// Only the deadline.
    Deadline,
    /// Any of these events on these files.
    Files(Vec<(FileId, u32)>),
    /// Another thread wakes it, as for a futex, a signal or a child's exit.
    WakeUp,
    /// One of this set of signals, in `sigtimedwait`.
    Signals(u64),
    /// The release of any file lock.
    Unlock,
}

/// The state that a blocking call keeps from one attempt to the next.
#[derive(Debug, Default)]
pub(crate) struct BlockedCallProgress {
    /// Set by the first attempt that blocks.
    pub(crate) deadline: Option<u64>,
    /// The bytes that the call has read or written.
    pub(crate) transferred: usize,
    /// The signal mask that applies during the call, or null.
    pub(crate) signal_mask: Address,
    /// The descriptor of a named pipe that `open` will return once the other end is open.
    pub(crate) opened: Option<RawFd>,
}

/// A machine whose current thread is in a system call. Each transport implements this.
pub(crate) trait Caller: Sized {
    /// The nanoseconds by which a sleep or a timeout overruns.
    const TIMER_SLACK: u64;
    /// True if the machine has UDP, Unix domain and netlink sockets besides TCP.
    const HAS_LOCAL_SOCKETS: bool;

    fn process_id(&self) -> u32;
    fn thread_id(&self) -> u32;
    fn memory(&self) -> &ProcessMemory;
    fn files(&mut self) -> &mut OpenFileTable;
    fn entropy(&mut self) -> &mut SeededEntropy;
    fn host_name(&self) -> &str;
    fn working_directory(&self) -> &Path;
    fn resource_limits(&mut self) -> &mut ResourceLimits;
    /// Returns the monotonic clock, in nanoseconds.
    fn clock(&self) -> u64;
    /// Returns how far another clock is ahead of the monotonic one.
    fn clock_offset(&self, clock: libc::clockid_t) -> u64;

    /// Returns the emulated file of a descriptor, or `None` for a real file.
    fn emulated_file(&self, fd: RawFd) -> Result<Option<FileId>, Errno>;
    /// Gives a file the lowest free descriptor, or releases it if there is none.
    fn allocate_descriptor(&mut self, id: FileId, close_on_exec: bool) -> Result<RawFd, CallError>;
    /// Serves a command of `fcntl` that concerns the descriptor itself, or a real file.
    fn control_descriptor(&mut self, fd: RawFd, command: i32, value: u64) -> CallResult;
    /// Serves a read of a real file.
    fn read_real_file(&mut self, fd: RawFd) -> CallResult;
    /// Serves a write of `count` bytes to a real file.
    fn write_real_file(&mut self, fd: RawFd, count: usize) -> CallResult;

    fn progress(&mut self) -> &mut BlockedCallProgress;
    /// Suspends the call until `event` or its deadline. A signal makes it fail with `EINTR`.
    fn block(&mut self, event: AwaitedKernelEvent) -> CallResult;
    /// Like [`block`](Self::block), for a call that Linux repeats after a handler with `SA_RESTART`
    /// unless the call has a timeout, or has transferred some bytes.
    fn block_restartable(&mut self, event: AwaitedKernelEvent) -> CallResult;
    /// Returns the threads that wait on futexes, in the order in which they began.
    fn futex_waiters(&mut self) -> &mut Vec<FutexWaiter>;
    /// Makes the call in which another thread is blocked return zero.
    fn wake_thread(&mut self, thread: u32) -> Result<(), KernelError>;

    fn call_log(&mut self) -> Option<&mut CallLog>;

    fn log_call(
        &mut self,
        number: Sysno,
        arguments: &[u64],
        result: &CallResult,
    ) -> Result<(), KernelError> {
        let now = simulated_time(self.clock());
        let thread = self.thread_id();
        match self.call_log() {
            Some(log) => log.record(now, thread, number, arguments, result),
            None => Ok(()),
        }
    }

    /// Returns the size of the machine's memory, as the calling process sees it.
    fn machine_memory_bytes(&self) -> u64 {
        MACHINE_MEMORY_BYTES
    }

    /// Notes the use of an entry that the support table marks as approximate.
    fn on_approximation(&mut self, _name: &'static str) {}

    fn on_time_limits_changed(&mut self, _socket: FileId) {}

    /// Handles a write that fails with `EPIPE`, without `MSG_NOSIGNAL`.
    fn on_broken_pipe(&mut self) -> Result<(), KernelError> {
        Ok(())
    }

    /// Suspends the thread if a write of `count` bytes takes time. The call then returns `result`,
    /// or continues if it has none yet.
    fn pace_write(&mut self, _count: usize, _result: Option<i64>) -> Option<CallDisposition> {
        None
    }

    /// Returns the inode number of a Unix domain socket's file.
    fn socket_file(&mut self, _path: &Path, _creates: bool) -> Result<u64, CallError> {
        unsupported("a Unix domain socket")
    }

    /// Returns the identity that the calling thread gives to the peer of a Unix domain socket.
    fn socket_credentials(&mut self) -> SocketCredentials {
        SocketCredentials::NONE
    }

    /// Keeps the files of `descriptors` open until `receiver` reads them or is closed.
    fn attach_descriptors(
        &mut self,
        _descriptors: &[RawFd],
        _receiver: FileId,
    ) -> Result<AttachmentId, CallError> {
        unsupported("sendmsg with SCM_RIGHTS")
    }

    /// Gives descriptors to at most `limit` attached files, and closes the others. Also returns
    /// whether there were others.
    fn receive_descriptors(
        &mut self,
        _attachment: AttachmentId,
        _limit: usize,
        _close_on_exec: bool,
    ) -> Result<(Vec<RawFd>, bool), CallError> {
        unsupported("recvmsg with SCM_RIGHTS")
    }

    /// Takes a pending signal of the set `mask`, as a `struct signalfd_siginfo`.
    fn take_signal(&mut self, _mask: u64) -> Option<Vec<u8>> {
        None
    }

    /// Writes a call's output to the caller's memory, and makes the call return zero.
    fn succeed_with(&self, to: Address, bytes: &[u8]) -> CallResult {
        self.memory().write(to, bytes)?;
        SUCCESS
    }

    /// Gives a new emulated file a descriptor. `flags` may have `O_CLOEXEC` and `O_NONBLOCK`, which
    /// have the same values in every call.
    fn install_emulated(&mut self, id: FileId, flags: i32) -> Result<RawFd, CallError> {
        self.files().get(id).nonblocking = flags & libc::O_NONBLOCK != 0;
        self.allocate_descriptor(id, flags & libc::O_CLOEXEC != 0)
    }

    /// Returns the deadline of a call with this timeout.
    fn deadline_after(&self, timeout: u64) -> u64 {
        let slack = if timeout == 0 { 0 } else { Self::TIMER_SLACK };
        (self.clock() + slack).saturating_add(timeout)
    }

    /// Returns whether the call has timed out. The deadline of its first attempt counts.
    fn has_timed_out(&mut self, deadline: u64) -> bool {
        *self.progress().deadline.get_or_insert(deadline) <= self.clock()
    }

    /// Returns whether a call with these `MSG_` flags may wait for a file.
    fn may_block(&mut self, id: FileId, flags: i32) -> bool {
        flags & libc::MSG_DONTWAIT == 0 && !self.files().get(id).nonblocking
    }

    /// Suspends the call until a file is ready. A call that cannot wait any longer returns the bytes
    /// that it has transferred, if any.
    fn block_on_file(&mut self, id: FileId, events: u32, flags: i32) -> CallResult {
        let deadline = match self.files().get(id).timeouts[usize::from(events == WRITABLE)] {
            0 => NEVER,
            timeout => self.deadline_after(timeout),
        };
        if self.may_block(id, flags) && !self.has_timed_out(deadline) {
            return self.block_restartable(AwaitedKernelEvent::Files(vec![(id, events)]));
        }
        match self.progress().transferred {
            0 => Err(Errno::AGAIN.into()),
            count => returning(count as i64),
        }
    }
}
