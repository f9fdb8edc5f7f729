//! Gives the shared handlers access to a server's current thread.

use std::os::fd::RawFd;
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;

use rebound_engine::Duration;
use rebound_preload::abi::{DATA_DIRECTORY, FIRST_VIRTUAL_FD};
use rustix::io::Errno;

use super::EmulatedKernel;
use super::thread_scheduler::ThreadWait;
use crate::calls::futex::FutexWaiter;
use crate::calls::log::CallLog;
use crate::calls::machine::ResourceLimits;
use crate::calls::time::NEVER;
use crate::calls::{
    AwaitedKernelEvent, BlockedCallProgress, CallDisposition, CallResult, Caller, SUCCESS,
    returning,
};
use crate::entropy::SeededEntropy;
use crate::error::{CallError, KernelError, unsupported};
use crate::files::{FileId, OpenFileTable};
use crate::memory::ProcessMemory;

impl Caller for EmulatedKernel {
    /// The simulator times slow loads and saves through a server's sleeps, so those must be exact.
    const TIMER_SLACK: u64 = 0;
    const HAS_LOCAL_SOCKETS: bool = false;

    fn process_id(&self) -> u32 {
        self.current_pid
    }

    fn memory(&self) -> &ProcessMemory {
        &self.processes[&self.current_pid].memory
    }

    fn files(&mut self) -> &mut OpenFileTable {
        &mut self.files
    }

    fn entropy(&mut self) -> &mut SeededEntropy {
        &mut self.entropy
    }

    fn futex_waiters(&mut self) -> &mut Vec<FutexWaiter> {
        &mut self.futex_waiters
    }

    fn call_log(&mut self) -> Option<&mut CallLog> {
        self.call_log.as_mut()
    }

    fn thread_id(&self) -> u32 {
        self.current_pid + self.current_slot as u32
    }

    fn host_name(&self) -> &str {
        "rebound"
    }

    fn working_directory(&self) -> &Path {
        DATA_DIRECTORY.as_ref()
    }

    fn resource_limits(&mut self) -> &mut ResourceLimits {
        &mut self.limits
    }

    fn clock(&self) -> u64 {
        self.channel.now.load(Relaxed)
    }

    fn clock_offset(&self, clock: libc::clockid_t) -> u64 {
        match clock {
            libc::CLOCK_REALTIME | libc::CLOCK_TAI => self.channel.wall_offset.load(Relaxed),
            _ => 0,
        }
    }

    fn emulated_file(&self, fd: RawFd) -> Result<Option<FileId>, Errno> {
        if (fd as usize) < FIRST_VIRTUAL_FD {
            Ok(None)
        } else {
            self.file_at(fd).map(Some)
        }
    }

    fn allocate_descriptor(&mut self, id: FileId, _: bool) -> Result<RawFd, CallError> {
        Ok(self.install(id)?)
    }

    fn control_descriptor(&mut self, fd: RawFd, command: i32, _: u64) -> CallResult {
        self.file_at(fd)?;
        match command {
            // A server cannot `exec`, so every descriptor may as well be close-on-exec.
            libc::F_GETFD => returning(libc::FD_CLOEXEC),
            libc::F_SETFD => SUCCESS,
            _ => unsupported(format!("fcntl with {command:#x}")),
        }
    }

    fn read_real_file(&mut self, _: RawFd) -> CallResult {
        Ok(CallDisposition::PassToLinux)
    }

    fn write_real_file(&mut self, _: RawFd, _: usize) -> CallResult {
        Ok(CallDisposition::PassToLinux)
    }

    fn progress(&mut self) -> &mut BlockedCallProgress {
        &mut self.thread().progress
    }

    fn block(&mut self, event: AwaitedKernelEvent) -> CallResult {
        let wait = match event {
            AwaitedKernelEvent::Deadline => ThreadWait::Sleep,
            AwaitedKernelEvent::Files(files) => ThreadWait::Files(files),
            AwaitedKernelEvent::WakeUp
            | AwaitedKernelEvent::Signals(_)
            | AwaitedKernelEvent::Unlock => ThreadWait::WakeUp,
        };
        let deadline = self.progress().deadline.unwrap_or(NEVER);
        Ok(self.suspend(wait, deadline))
    }

    /// The scheduler restarts every call but a sleep.
    fn block_restartable(&mut self, event: AwaitedKernelEvent) -> CallResult {
        self.block(event)
    }

    fn wake_thread(&mut self, id: u32) -> Result<(), KernelError> {
        for (slot, thread) in (0..).zip(&mut self.threads) {
            if let Some(thread) = thread.as_mut().filter(|thread| thread.pid + slot == id) {
                thread.wait = ThreadWait::Done(0);
                thread.deadline = 0;
            }
        }
        Ok(())
    }

    fn pace_write(&mut self, count: usize, result: Option<i64>) -> Option<CallDisposition> {
        let delay = Some(self.write_delay(self.current_pid, count))
            .filter(|delay| *delay > Duration::ZERO)?;
        // The time that the bytes take does not count against `SO_SNDTIMEO`.
        self.progress().deadline = None;
        Some(self.suspend(
            result.map_or(ThreadWait::Repeat, ThreadWait::Done),
            self.clock() + delay.as_nanos(),
        ))
    }
}
