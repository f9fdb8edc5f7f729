//! Gives the shared handlers access to a traced program's current thread.

use std::os::fd::RawFd;
use std::path::Path;

use rustix::io::Errno;

use super::descriptors::DescriptorTarget;
use super::signals::QueuedSignal;
use super::threads::TracedThreadState;
use super::{TracedKernel, TracedOutput};
use crate::arch::Sysno;
use crate::calls::futex::FutexWaiter;
use crate::calls::log::CallLog;
use crate::calls::machine::{MACHINE_MEMORY_BYTES, ResourceLimits};
use crate::calls::time::{DEFAULT_TIMER_SLACK, NEVER};
use crate::calls::{
    AwaitedKernelEvent, BlockedCallProgress, CallDisposition, CallResult, Caller, PASS_TO_LINUX,
    returning,
};
use crate::entropy::SeededEntropy;
use crate::error::{CallError, KernelError};
use crate::files::{AttachmentId, FileId, OpenFileTable, SocketCredentials};
use crate::memory::ProcessMemory;

impl Caller for TracedKernel {
    const TIMER_SLACK: u64 = DEFAULT_TIMER_SLACK;
    const HAS_LOCAL_SOCKETS: bool = true;

    fn process_id(&self) -> u32 {
        self.current_pid
    }

    fn memory(&self) -> &ProcessMemory {
        &self.processes[&self.current_pid].memory
    }

    fn machine_memory_bytes(&self) -> u64 {
        if self.is_in_jvm() {
            self.jvm_machine_bytes
        } else {
            MACHINE_MEMORY_BYTES
        }
    }

    fn files(&mut self) -> &mut OpenFileTable {
        &mut self.files
    }

    fn entropy(&mut self) -> &mut SeededEntropy {
        match (self.is_in_server(), &mut self.substitution) {
            (true, Some(substitution)) => &mut substitution.entropy,
            (false, _) | (_, None) => &mut self.entropy,
        }
    }

    fn futex_waiters(&mut self) -> &mut Vec<FutexWaiter> {
        &mut self.futex_waiters
    }

    fn call_log(&mut self) -> Option<&mut CallLog> {
        self.call_log.as_mut()
    }

    fn thread_id(&self) -> u32 {
        self.current_tid
    }

    fn host_name(&self) -> &str {
        &self.host_name
    }

    fn working_directory(&self) -> &Path {
        &self.process().working_directory
    }

    fn resource_limits(&mut self) -> &mut ResourceLimits {
        &mut self.process_mut().limits
    }

    fn clock(&self) -> u64 {
        self.shared.clock.now()
    }

    fn clock_offset(&self, clock: libc::clockid_t) -> u64 {
        self.shared.clock.offset_of(clock)
    }

    fn emulated_file(&self, fd: RawFd) -> Result<Option<FileId>, Errno> {
        Ok(match self.descriptor(fd)? {
            DescriptorTarget::Emulated(id) => Some(*id),
            DescriptorTarget::Real(_) => None,
        })
    }

    fn allocate_descriptor(&mut self, id: FileId, close_on_exec: bool) -> Result<RawFd, CallError> {
        let flags = libc::O_CLOEXEC as u64 * u64::from(close_on_exec);
        let placeholder = self
            .execute_on_linux(Sysno::eventfd2, [0, flags])
            .inspect_err(|_| self.release(DescriptorTarget::Emulated(id)))?;
        self.install(placeholder, DescriptorTarget::Emulated(id))
    }

    fn control_descriptor(&mut self, fd: RawFd, command: i32, value: u64) -> CallResult {
        match command {
            libc::F_DUPFD | libc::F_DUPFD_CLOEXEC => {
                self.duplicate(Sysno::fcntl, fd, [command, value as i32])
            }
            libc::F_GETLK
            | libc::F_SETLK
            | libc::F_SETLKW
            | libc::F_OFD_GETLK
            | libc::F_OFD_SETLK
            | libc::F_OFD_SETLKW => self.lock_range(fd, command, value),
            _ => PASS_TO_LINUX,
        }
    }

    fn read_real_file(&mut self, fd: RawFd) -> CallResult {
        self.follow_private_copy(fd).and(PASS_TO_LINUX)
    }

    fn write_real_file(&mut self, fd: RawFd, count: usize) -> CallResult {
        self.execute_write(fd, count)
    }

    fn progress(&mut self) -> &mut BlockedCallProgress {
        &mut self.thread().progress
    }

    fn block(&mut self, event: AwaitedKernelEvent) -> CallResult {
        if self.interrupting_signal()?.is_some() {
            return self.interrupt_call();
        }
        self.thread().calls_without_waiting = 0;
        self.thread().state = TracedThreadState::Blocked(event);
        Ok(CallDisposition::Reschedule)
    }

    fn block_restartable(&mut self, event: AwaitedKernelEvent) -> CallResult {
        match (self.interrupting_signal()?, self.progress().transferred) {
            (Some(_), count @ 1..) => returning(count as i64),
            (Some(signal), _)
                if self.process().signal_actions.restarts_calls(signal)
                    && matches!(self.progress().deadline, None | Some(NEVER)) =>
            {
                returning(self.thread().registers.rewind_call())
            }
            _ => self.block(event),
        }
    }

    fn wake_thread(&mut self, tid: u32) -> Result<(), KernelError> {
        self.delay_wake_up(tid);
        self.threads
            .get_mut(&tid)
            .expect("a waiter is alive")
            .finish_call(0)
    }

    fn on_approximation(&mut self, name: &'static str) {
        self.approximations.insert(name);
    }

    fn on_time_limits_changed(&mut self, socket: FileId) {
        self.output.push(TracedOutput::TimeLimits(
            socket,
            self.files.time_limits(socket),
        ));
    }

    fn on_broken_pipe(&mut self) -> Result<(), KernelError> {
        self.signal_thread(self.current_tid, QueuedSignal::of_kernel(libc::SIGPIPE))
    }

    fn socket_file(&mut self, path: &Path, creates: bool) -> Result<u64, CallError> {
        self.socket_inode(path, creates)
    }

    fn socket_credentials(&mut self) -> SocketCredentials {
        let [user, group] = self.credentials().effective();
        SocketCredentials {
            pid: self.current_pid,
            user,
            group,
        }
    }

    fn attach_descriptors(
        &mut self,
        descriptors: &[RawFd],
        receiver: FileId,
    ) -> Result<AttachmentId, CallError> {
        self.hold_passed_files(descriptors, receiver)
    }

    fn receive_descriptors(
        &mut self,
        attachment: AttachmentId,
        limit: usize,
        close_on_exec: bool,
    ) -> Result<(Vec<RawFd>, bool), CallError> {
        self.install_passed_files(attachment, limit, close_on_exec)
    }

    fn take_signal(&mut self, mask: u64) -> Option<Vec<u8>> {
        self.dequeue_signal(mask)
            .map(QueuedSignal::to_signalfd_siginfo)
    }
}
