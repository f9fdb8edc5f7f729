//! The futexes of a traced program.

use rustix::io::Errno;

use super::calls::{CallDisposition, TracedCallResult, unsupported};
use super::scheduler::AwaitedKernelEvent;
use super::{TracedKernel, TracedKernelError};

/// A thread that is blocked on a futex.
pub(super) struct FutexWaiter {
    tid: u32,
    pub(super) pid: u32,
    address: u64,
    /// True if the futex may be in memory that other processes have mapped.
    is_shared: bool,
}

impl TracedKernel {
    pub(super) fn futex(
        &mut self,
        [address, operation, value, timeout, _, bits]: [u64; 6],
    ) -> TracedCallResult {
        let (operation, value) = (operation as i32, value as u32);
        let is_shared = operation & libc::FUTEX_PRIVATE_FLAG == 0;
        let count = match operation & libc::FUTEX_CMD_MASK {
            command @ (libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET) => {
                let clock = match operation & libc::FUTEX_CLOCK_REALTIME {
                    0 => libc::CLOCK_MONOTONIC,
                    _ => libc::CLOCK_REALTIME,
                };
                let (tid, pid) = (self.current_tid, self.current_pid);
                let waiter = FutexWaiter {
                    tid,
                    pid,
                    address,
                    is_shared,
                };
                let absolute_on = (command == libc::FUTEX_WAIT_BITSET).then_some(clock);
                return self.wait_on_futex(waiter, value, timeout, absolute_on);
            }
            libc::FUTEX_WAKE => value as usize,
            libc::FUTEX_WAKE_BITSET if bits as u32 == u32::MAX => value as usize,
            // A waiter must tolerate a spurious wake-up, so waking all is a valid implementation.
            libc::FUTEX_WAKE_BITSET | libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => usize::MAX,
            command => return unsupported(format!("futex with operation {command}")),
        };
        Ok(CallDisposition::Return(
            self.wake_futex(address, count, is_shared)? as i64,
        ))
    }

    fn wait_on_futex(
        &mut self,
        waiter: FutexWaiter,
        expected: u32,
        timeout: u64,
        absolute_on: Option<i32>,
    ) -> TracedCallResult {
        if self.thread().progress.deadline.is_some() {
            self.futex_waiters.retain(|other| other.tid != waiter.tid);
        } else if self.memory().read_u32(waiter.address)? != expected {
            return Err(Errno::AGAIN.into());
        }
        if self.has_timed_out(self.read_deadline(timeout, absolute_on)?) {
            return Err(Errno::TIMEDOUT.into());
        }
        let disposition = self.block_restartable(AwaitedKernelEvent::WakeUp)?;
        if disposition == CallDisposition::Reschedule {
            self.futex_waiters.push(waiter);
        }
        Ok(disposition)
    }

    /// Wakes up to `limit` of the current process's waiters, and returns their number.
    ///
    /// Another process may have a shared futex at another address, but at the same offset in its
    /// page. All such waiters wake up too.
    pub(super) fn wake_futex(
        &mut self,
        address: u64,
        limit: usize,
        is_shared: bool,
    ) -> Result<usize, TracedKernelError> {
        const PAGE: u64 = 4_096;
        let (pid, mut count) = (self.current_pid, 0);
        let woken = self.futex_waiters.extract_if(.., |waiter| {
            if waiter.pid != pid {
                return is_shared && waiter.is_shared && waiter.address % PAGE == address % PAGE;
            }
            let wakes = waiter.address == address && count < limit;
            count += usize::from(wakes);
            wakes
        });
        for waiter in woken {
            (self
                .threads
                .get_mut(&waiter.tid)
                .expect("a waiter is alive"))
            .finish_call(0)?;
        }
        Ok(count)
    }
}
