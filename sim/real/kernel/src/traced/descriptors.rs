//! The descriptor tables of a traced program, and the calls that copy and close descriptors.
//!
//! A real placeholder stands behind each emulated file, so that Linux chooses the numbers and keeps
//! the close-on-exec flags.

use std::os::fd::RawFd;

use rustix::io::Errno;

use super::TracedKernel;
use super::filesystem::OpenRealFile;
use super::timers::KernelTimerId;
use crate::arch::Sysno;
use crate::calls::time::SECOND;
use crate::calls::{
    AwaitedKernelEvent, CallHandler, CallResult, Caller, PASS_TO_LINUX, SUCCESS, returning,
    system_calls,
};
use crate::error::CallError;
use crate::files::{DRAINED, FileId};

pub(super) fn handlers() -> Vec<CallHandler<TracedKernel>> {
    system_calls! { kernel: TracedKernel;
        close(fd) => kernel.close(fd),
        close_range(first, last, flags) => kernel.close_range(first, last, flags),
        dup(fd) => kernel.duplicate(Sysno::dup, fd, [0; 2]),
        dup2(fd, new) => kernel.duplicate(Sysno::dup2, fd, [new, 0]),
        dup3(fd, new, flags) => kernel.duplicate(Sysno::dup3, fd, [new, flags]),
    }
}

/// The file that a descriptor refers to.
#[derive(Clone, Debug)]
pub(super) enum DescriptorTarget {
    Emulated(FileId),
    Real(OpenRealFile),
}

impl DescriptorTarget {
    pub(super) fn real_mut(&mut self) -> Option<&mut OpenRealFile> {
        match self {
            DescriptorTarget::Emulated(_) => None,
            DescriptorTarget::Real(file) => Some(file),
        }
    }
}

impl TracedKernel {
    pub(super) fn descriptor(&self, fd: RawFd) -> Result<&DescriptorTarget, Errno> {
        self.process().descriptors.get(&fd).ok_or(Errno::BADF)
    }

    /// Counts one more descriptor for a file.
    pub(super) fn retain(&mut self, target: &DescriptorTarget) {
        if let DescriptorTarget::Emulated(id) = target {
            self.files.get(*id).references += 1;
        }
    }

    /// Counts one descriptor less for a file, and closes the file with the last.
    pub(super) fn release(&mut self, target: DescriptorTarget) {
        match target {
            DescriptorTarget::Real(file) => self.on_real_file_closed(file),
            DescriptorTarget::Emulated(id) => {
                self.files.release(id);
                if self.files.open(id).is_none() {
                    self.timers.remove(&KernelTimerId::Timerfd(id));
                    self.release_undeliverable_files();
                }
            }
        }
    }

    pub(super) fn forget_descriptor(&mut self, fd: i32) {
        if let Some(target) = self.process_mut().descriptors.remove(&fd) {
            self.release(target);
        }
    }

    /// Drops the descriptors that Linux has closed in `execve` or `close_range`.
    pub(super) fn forget_closed_descriptors(&mut self) {
        let process = self.process();
        let is_closed = |fd: &i32| !process.real_proc_path(&format!("fd/{fd}")).is_symlink();
        let closed: Vec<i32> = process
            .descriptors
            .keys()
            .copied()
            .filter(is_closed)
            .collect();
        for fd in closed {
            self.forget_descriptor(fd);
        }
    }

    fn close(&mut self, fd: RawFd) -> CallResult {
        if let Some(event) = self.linger(fd)? {
            return self.block(event);
        }
        self.forget_descriptor(fd);
        PASS_TO_LINUX
    }

    fn close_range(&mut self, first: u32, last: u32, flags: u32) -> CallResult {
        let flags = flags & libc::CLOSE_RANGE_CLOEXEC;
        self.execute_on_linux(Sysno::close_range, [first, last, flags].map(u64::from))?;
        self.forget_closed_descriptors();
        SUCCESS
    }

    /// Records the target of a descriptor that Linux has returned.
    pub(super) fn install(
        &mut self,
        fd: i64,
        target: DescriptorTarget,
    ) -> Result<RawFd, CallError> {
        if let Some(replaced) = self.process_mut().descriptors.insert(fd as RawFd, target) {
            self.release(replaced);
        }
        if fd as u64 >= self.process().limits.open_files() {
            self.withdraw(fd as RawFd)?;
            return Err(Errno::MFILE.into());
        }
        Ok(fd as RawFd)
    }

    /// Closes a descriptor that the program has not seen yet.
    pub(super) fn withdraw(&mut self, fd: RawFd) -> Result<(), CallError> {
        self.forget_descriptor(fd);
        self.execute_on_linux(Sysno::close, [fd as u64]).map(drop)
    }

    /// Executes a call that returns a copy of `fd`, with two further arguments.
    pub(super) fn duplicate(&mut self, number: Sysno, fd: RawFd, rest: [i32; 2]) -> CallResult {
        let target = self.descriptor(fd)?.clone();
        let copy = self.execute_on_linux(
            number,
            [fd, rest[0], rest[1]].map(|argument| argument as u64),
        )?;
        self.retain(&target);
        returning(self.install(copy, target)?)
    }

    /// Sends the FIN of a socket that is being closed with a linger time. Returns the event for which
    /// `close` must wait, even on a non-blocking socket, unless that time is over.
    fn linger(&mut self, fd: RawFd) -> Result<Option<AwaitedKernelEvent>, CallError> {
        let Ok(Some(id)) = self.emulated_file(fd) else {
            return Ok(None);
        };
        let Some(seconds @ 1..) = self.files.linger_seconds(id) else {
            return Ok(None);
        };
        let is_on_network = self.files.send_buffer(id).is_some() && self.files.peer(id).is_some();
        if !is_on_network || self.files.get(id).references > 1 || self.files.has_input(id) {
            return Ok(None);
        }
        self.files.shut_down(id, false, true);
        let deadline = self.deadline_after(u64::from(seconds) * SECOND);
        let is_over = self.files.poll(id, DRAINED) != 0
            || self.has_timed_out(deadline)
            || self.interrupting_signal()?.is_some();
        Ok((!is_over).then(|| AwaitedKernelEvent::Files(vec![(id, DRAINED)])))
    }
}
