//! Waiting for child processes, directly or through a pidfd.

use std::os::fd::RawFd;

use rustix::io::Errno;

use super::TracedKernel;
use super::processes::selects;
use super::signals::QueuedSignal;
use crate::calls::{
    AwaitedKernelEvent, CallHandler, CallResult, Caller, SUCCESS, returning, system_calls,
};
use crate::error::CallError;
use crate::files::EmulatedFileKind;
use crate::memory::Address;

pub(super) fn handlers() -> Vec<CallHandler<TracedKernel>> {
    system_calls! { kernel: TracedKernel;
        wait4(selector, status, options, usage) => kernel.wait4(selector, status, options, usage),
        waitid(kind, id, info, options) => kernel.waitid(kind, id, info, options),
        pidfd_open(pid, flags) => returning(kernel.open_pidfd(pid, flags)?),
    }
}

impl TracedKernel {
    pub(super) fn open_pidfd(&mut self, pid: u32, flags: i32) -> Result<RawFd, CallError> {
        let has_exited = self.zombies.contains_key(&pid);
        if !has_exited && !self.processes.contains_key(&pid) {
            return Err(if pid as i32 > 0 {
                Errno::SRCH
            } else {
                Errno::INVAL
            }
            .into());
        }
        let id = self
            .files
            .create(EmulatedFileKind::Process { pid, has_exited });
        self.derived_files.push(id);
        self.install_emulated(id, flags | libc::O_CLOEXEC)
    }

    pub(super) fn process_of_pidfd(&mut self, fd: RawFd) -> Result<i32, CallError> {
        let id = self.emulated_file(fd)?.ok_or_else(|| {
            CallError::Unsupported("a pidfd that is a file".to_owned(), Errno::BADF)
        })?;
        let EmulatedFileKind::Process { pid, .. } = self.files.get(id).kind else {
            return Err(Errno::BADF.into());
        };
        Ok(pid as i32)
    }

    /// Returns the ID and wait status of a selected child whose change `options` ask for.
    fn take_child_change(
        &mut self,
        selector: i32,
        options: i32,
    ) -> Result<Option<(u32, i32)>, Errno> {
        let selector = self.resolve_selector(selector);
        let caller = self.current_pid;
        let is_wanted =
            |pid: u32, parent: u32, group: u32| parent == caller && selects(selector, pid, group);
        let consumes = options & libc::WNOWAIT == 0;

        let exited = self
            .zombies
            .iter()
            .find(|(pid, child)| is_wanted(**pid, child.parent, child.group));
        if let Some((pid, status)) = exited.map(|(pid, child)| (*pid, child.wait_status))
            && options & libc::WEXITED != 0
        {
            if consumes {
                self.zombies.remove(&pid);
            }
            return Ok(Some((pid, status)));
        }

        // Otherwise a living child may have stopped or continued. Without one, waiting is an error.
        let mut living = self
            .processes
            .iter_mut()
            .filter(|(pid, child)| is_wanted(**pid, child.parent, child.group))
            .peekable();
        living.peek().ok_or(Errno::CHILD)?;
        for (pid, child) in living {
            let option = if child.is_stopped {
                libc::WUNTRACED
            } else {
                libc::WCONTINUED
            };
            if options & option != 0
                && let Some(status) = child.unreported_status
            {
                if consumes {
                    child.unreported_status = None;
                }
                return Ok(Some((*pid, status)));
            }
        }
        Ok(None)
    }

    fn wait4(
        &mut self,
        selector: i32,
        status: Address,
        options: i32,
        usage: Address,
    ) -> CallResult {
        match self.take_child_change(selector, options | libc::WEXITED)? {
            Some((pid, wait_status)) => {
                self.memory().write(status, &wait_status.to_le_bytes())?;
                self.memory()
                    .write(usage, &[0; size_of::<libc::rusage>()])?;
                returning(pid)
            }
            None if options & libc::WNOHANG != 0 => SUCCESS,
            None => self.block_restartable(AwaitedKernelEvent::WakeUp),
        }
    }

    fn waitid(&mut self, kind: u32, id: i32, info: Address, options: i32) -> CallResult {
        let selector = match kind {
            libc::P_ALL => -1,
            libc::P_PID => id,
            libc::P_PGID => id.wrapping_neg(),
            libc::P_PIDFD => self.process_of_pidfd(id)?,
            _ => return Err(Errno::INVAL.into()),
        };
        match self.take_child_change(selector, options)? {
            Some((pid, status)) => {
                self.succeed_with(info, &QueuedSignal::of_child(pid, status).to_siginfo())
            }
            None if options & libc::WNOHANG != 0 => {
                self.succeed_with(info, &[0; size_of::<libc::siginfo_t>()])
            }
            None => self.block_restartable(AwaitedKernelEvent::WakeUp),
        }
    }
}
