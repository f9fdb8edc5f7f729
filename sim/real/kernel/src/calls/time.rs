//! Sleeps, and the time structures of system calls. Times are in nanoseconds.

use rebound_engine::Time;
use rustix::io::Errno;

use super::{
    AwaitedKernelEvent, CallDisposition, CallHandler, CallResult, Caller, SUCCESS, system_calls,
};
use crate::error::CallError;
use crate::memory::{Address, ProcessMemory, words_to_bytes};

pub(crate) const SECOND: u64 = 1_000_000_000;
/// The deadline of a thread that has none.
pub(crate) const NEVER: u64 = u64::MAX;
/// The monotonic clock of a machine at `Time::ZERO`.
pub(crate) const UPTIME: u64 = 86_400 * SECOND;
/// Linux's default of `timer_slack_ns`.
pub(crate) const DEFAULT_TIMER_SLACK: u64 = 50_000;

pub(super) fn handlers<C: Caller>() -> Vec<CallHandler<C>> {
    system_calls! { caller: C;
        nanosleep(duration, left) => sleep(caller, duration, None, left),
        clock_nanosleep(clock, flags: i32, time, left) => match flags & libc::TIMER_ABSTIME {
            0 => sleep(caller, time, None, left),
            _ => sleep(caller, time, Some(clock), 0),
        },
        clock_getres(_clock: i32, to) => caller.succeed_with(to, &TimeStruct::Timespec.encode(1)),
        sched_yield() => Ok(CallDisposition::Yield(0)),
    }
}

/// Converts a reading of the monotonic clock to the simulator's time.
pub(crate) fn simulated_time(clock: u64) -> Time {
    Time(clock.saturating_sub(UPTIME))
}

/// A C structure of seconds and a fraction. The discriminant is the unit of the fraction.
#[derive(Copy, Clone)]
pub(crate) enum TimeStruct {
    Timespec = 1,
    Timeval = 1_000,
}

impl TimeStruct {
    pub(crate) fn read(self, memory: &ProcessMemory, address: Address) -> Result<u64, CallError> {
        let [seconds, fraction] = memory.read_words(address)?;
        if (seconds as i64) < 0 || (fraction as i64) < 0 {
            return Err(Errno::INVAL.into());
        }
        Ok(seconds
            .saturating_mul(SECOND)
            .saturating_add(fraction.saturating_mul(self as u64)))
    }

    pub(crate) fn encode(self, nanos: u64) -> Vec<u8> {
        words_to_bytes(&[nanos / SECOND, nanos % SECOND / self as u64])
    }
}

/// Returns the duration until `time`, which is one already unless it is absolute on a clock.
pub(crate) fn duration_until(
    caller: &impl Caller,
    time: u64,
    absolute_on: Option<libc::clockid_t>,
) -> u64 {
    time.saturating_sub(absolute_on.map_or(0, |clock| caller.clock() + caller.clock_offset(clock)))
}

/// Reads a `struct timespec` as a deadline. A null pointer means none. A call that is attempted again
/// keeps the deadline of its first attempt.
pub(crate) fn read_deadline(
    caller: &mut impl Caller,
    timespec: Address,
    absolute_on: Option<libc::clockid_t>,
) -> Result<u64, CallError> {
    if let Some(deadline) = caller.progress().deadline {
        return Ok(deadline);
    }
    if timespec == 0 {
        return Ok(NEVER);
    }
    let time = TimeStruct::Timespec.read(caller.memory(), timespec)?;
    Ok(caller.deadline_after(duration_until(caller, time, absolute_on)))
}

/// Returns the time until the deadline of the current call.
pub(super) fn time_left(caller: &mut impl Caller) -> u64 {
    let deadline = caller.progress().deadline.unwrap_or(0);
    deadline.saturating_sub(caller.clock() + DEFAULT_TIMER_SLACK)
}

fn sleep(
    caller: &mut impl Caller,
    time: Address,
    absolute_on: Option<libc::clockid_t>,
    remaining: Address,
) -> CallResult {
    // Even a sleep of zero lets other threads run.
    let deadline = read_deadline(caller, time, absolute_on)?.max(caller.deadline_after(1));
    if caller.has_timed_out(deadline) {
        return SUCCESS;
    }
    caller
        .block(AwaitedKernelEvent::Deadline)
        .or_else(|interrupted| {
            let left = TimeStruct::Timespec.encode(time_left(caller));
            caller.memory().write(remaining, &left)?;
            Err(interrupted)
        })
}
