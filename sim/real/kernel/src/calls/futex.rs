//! Waiting on futexes, and waking their waiters.

use rustix::io::Errno;

use super::time::read_deadline;
use super::{
    AwaitedKernelEvent, CallDisposition, CallHandler, CallResult, Caller, returning, system_calls,
};
use crate::error::KernelError;
use crate::memory::Address;

/// A thread that is blocked on a futex.
pub(crate) struct FutexWaiter {
    pub(crate) tid: u32,
    pub(crate) pid: u32,
    address: Address,
    /// True if the futex may be in memory that other processes have mapped.
    pub(crate) is_shared: bool,
}

pub(super) fn handlers<C: Caller>() -> Vec<CallHandler<C>> {
    system_calls! { caller: C;
        futex(address, operation: i32, value: u32, timeout) => {
            let is_shared = operation & libc::FUTEX_PRIVATE_FLAG == 0;
            match operation & libc::FUTEX_CMD_MASK {
                libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET => {
                    wait(caller, address, operation, value, timeout)
                }
                libc::FUTEX_WAKE => returning(wake(caller, address, value, is_shared)?),
                // A waiter must tolerate a spurious wake-up, so waking all is valid.
                _ => returning(wake(caller, address, u32::MAX, is_shared)?),
            }
        },
    }
}

/// Serves `FUTEX_WAIT` and `FUTEX_WAIT_BITSET`. Only the latter has an absolute timeout.
fn wait(
    caller: &mut impl Caller,
    address: Address,
    operation: i32,
    expected: u32,
    timeout: Address,
) -> CallResult {
    let tid = caller.thread_id();
    let pid = caller.process_id();

    // A blocked call is attempted again when it wakes. Only the first attempt compares the value.
    if caller.progress().deadline.is_some() {
        caller.futex_waiters().retain(|other| other.tid != tid);
    } else if caller.memory().read_u32(address)? != expected {
        return Err(Errno::AGAIN.into());
    }

    let clock = match operation & libc::FUTEX_CLOCK_REALTIME {
        0 => libc::CLOCK_MONOTONIC,
        _ => libc::CLOCK_REALTIME,
    };
    let absolute_on =
        (operation & libc::FUTEX_CMD_MASK == libc::FUTEX_WAIT_BITSET).then_some(clock);
    let deadline = read_deadline(caller, timeout, absolute_on)?;
    if caller.has_timed_out(deadline) {
        return Err(Errno::TIMEDOUT.into());
    }

    let disposition = caller.block_restartable(AwaitedKernelEvent::WakeUp)?;
    if disposition == CallDisposition::Reschedule {
        let is_shared = operation & libc::FUTEX_PRIVATE_FLAG == 0;
        caller.futex_waiters().push(FutexWaiter {
            tid,
            pid,
            address,
            is_shared,
        });
    }
    Ok(disposition)
}

/// Wakes up to `limit` of the current process's waiters, and returns their number.
///
/// Another process may have a shared futex at another address, but at the same offset in its page.
/// All such waiters wake up too.
pub(crate) fn wake(
    caller: &mut impl Caller,
    address: Address,
    limit: u32,
    is_shared: bool,
) -> Result<u32, KernelError> {
    const PAGE: u64 = 4_096;
    let pid = caller.process_id();
    let mut count = 0;
    wake_matching(caller, |waiter| {
        if waiter.pid != pid {
            return is_shared && waiter.is_shared && waiter.address % PAGE == address % PAGE;
        }
        let wakes = waiter.address == address && count < limit;
        count += u32::from(wakes);
        wakes
    })?;
    Ok(count)
}

pub(crate) fn wake_matching(
    caller: &mut impl Caller,
    matches: impl FnMut(&mut FutexWaiter) -> bool,
) -> Result<(), KernelError> {
    let woken: Vec<_> = caller.futex_waiters().extract_if(.., matches).collect();
    for waiter in &woken {
        caller.wake_thread(waiter.tid)?;
    }
    Ok(())
}
