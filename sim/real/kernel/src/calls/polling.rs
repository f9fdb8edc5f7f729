//! `poll`, `select` and `epoll`.

use std::os::fd::RawFd;

use rebound_preload::abi::MAX_FDS;
use rebound_preload::arch::EPOLL_DATA_OFFSET;
use rustix::io::Errno;

use self::PollTimeout::{Constant, Millis, Updated};
use super::descriptors::open_emulated;
use super::time::{DEFAULT_TIMER_SLACK, NEVER, TimeStruct, time_left};
use super::{
    AwaitedKernelEvent, CallHandler, CallResult, Caller, SUCCESS, returning, system_calls,
};
use crate::error::CallError;
use crate::files::{EmulatedFileKind, FileId, READABLE, WRITABLE};
use crate::memory::Address;

/// The timeout argument of a polling call. A negative number or a null pointer means none.
#[derive(Copy, Clone)]
pub(crate) enum PollTimeout {
    Millis(i32),
    /// A structure that receives the remaining time.
    Updated(Address, TimeStruct),
    /// A `struct timespec`.
    Constant(Address),
}

pub(super) fn handlers<C: Caller>() -> Vec<CallHandler<C>> {
    use TimeStruct::{Timespec, Timeval};
    system_calls! { caller: C;
        poll(entries, count, timeout) => poll(caller, entries, count, Millis(timeout)),
        ppoll(entries, count, timeout, mask) => {
            poll(masking(caller, mask), entries, count, Updated(timeout, Timespec))
        },
        select(count, readers, writers, urgent, timeout) => {
            select(caller, count, [readers, writers, urgent], Updated(timeout, Timeval))
        },
        pselect6(count, readers, writers, urgent, timeout, mask_and_size) => {
            let [mask] = caller.memory().read_words(mask_and_size).unwrap_or_default();
            let sets = [readers, writers, urgent];
            select(masking(caller, mask), count, sets, Updated(timeout, Timespec))
        },
        epoll_create() => create_epoll(caller, 0),
        epoll_create1(flags) => create_epoll(caller, flags),
        epoll_ctl(epoll, operation, fd, event) => epoll_ctl(caller, epoll, operation, fd, event),
        epoll_wait(fd, to, capacity, timeout) => {
            epoll_wait(caller, fd, to, capacity, Millis(timeout))
        },
        epoll_pwait(fd, to, capacity, timeout, mask) => {
            epoll_wait(masking(caller, mask), fd, to, capacity, Millis(timeout))
        },
        epoll_pwait2(fd, to, capacity, timeout, mask) => {
            epoll_wait(masking(caller, mask), fd, to, capacity, Constant(timeout))
        },
    }
}

fn masking<C: Caller>(caller: &mut C, signal_mask: Address) -> &mut C {
    caller.progress().signal_mask = signal_mask;
    caller
}

impl PollTimeout {
    pub(crate) fn deadline(self, caller: &impl Caller) -> Result<u64, CallError> {
        let nanos = match self {
            Millis(..0) | Updated(0, _) | Constant(0) => NEVER,
            Millis(millis) => millis as u64 * 1_000_000,
            Updated(address, layout) => layout.read(caller.memory(), address)?,
            Constant(address) => TimeStruct::Timespec.read(caller.memory(), address)?,
        };
        let slack = if nanos == 0 { 0 } else { DEFAULT_TIMER_SLACK };
        Ok((caller.clock() + slack).saturating_add(nanos))
    }

    fn has_passed(self, caller: &mut impl Caller) -> Result<bool, CallError> {
        let deadline = self.deadline(caller)?;
        let has_passed = caller.has_timed_out(deadline);
        if let Updated(address, layout) = self {
            let left = layout.encode(time_left(caller));
            caller.memory().write(address, &left)?;
        }
        Ok(has_passed)
    }
}

/// Returns which of `events` a descriptor is ready for, and adds it to `awaited`.
fn poll_descriptor(
    caller: &mut impl Caller,
    fd: RawFd,
    events: u32,
    awaited: &mut Vec<(FileId, u32)>,
) -> Result<u32, Errno> {
    let Some(id) = caller.emulated_file(fd)? else {
        // A regular file is always ready.
        return Ok(events & (READABLE | WRITABLE));
    };
    awaited.push((id, events));
    Ok(caller.files().poll(id, events))
}

/// Serves `poll`. It blocks until a descriptor is ready or the timeout has passed.
fn poll(
    caller: &mut impl Caller,
    address: Address,
    count: u32,
    timeout: PollTimeout,
) -> CallResult {
    let has_timed_out = timeout.has_passed(caller)?;
    let mut entries = caller
        .memory()
        .read(address, 8 * (count as usize).min(MAX_FDS))?;

    let mut awaited = Vec::new();
    let mut ready = 0;
    for entry in entries.as_chunks_mut::<8>().0 {
        // `struct pollfd`: the descriptor, the wanted events, the returned events.
        let word = u64::from_le_bytes(*entry);
        let fd = word as RawFd;
        let wanted = (word >> 32) as u16;
        let returned = match poll_descriptor(caller, fd, wanted.into(), &mut awaited) {
            Ok(events) => events as i16,
            Err(_) if fd < 0 => 0,
            Err(_) => libc::POLLNVAL,
        };
        ready += i64::from(returned != 0);
        entry[6..].copy_from_slice(&returned.to_le_bytes());
    }

    if ready == 0 && !has_timed_out {
        return caller.block(AwaitedKernelEvent::Files(awaited));
    }
    caller.memory().write(address, &entries)?;
    returning(ready)
}

/// Serves `select`. The sets are written back, with only their ready descriptors, once a
/// descriptor is ready or the timeout has passed.
fn select(
    caller: &mut impl Caller,
    count: u32,
    [readers, writers, urgent]: [Address; 3],
    timeout: PollTimeout,
) -> CallResult {
    let has_timed_out = timeout.has_passed(caller)?;
    let count = (count as usize).min(MAX_FDS);

    let mut awaited = Vec::new();
    let mut ready = 0;
    // No socket ever has urgent data.
    let mut results = vec![(urgent, vec![0; count.div_ceil(8)])];
    let sets = [(readers, READABLE), (writers, WRITABLE)].into_iter();
    for (address, events) in sets.filter(|(address, _)| *address != 0) {
        let mut set = caller.memory().read(address, count.div_ceil(8))?;
        for fd in 0..count {
            let byte = &mut set[fd / 8];
            let bit = 1 << (fd % 8);
            let is_wanted = *byte & bit != 0;
            if is_wanted && poll_descriptor(caller, fd as RawFd, events, &mut awaited)? != 0 {
                ready += 1;
            } else {
                *byte &= !bit;
            }
        }
        results.push((address, set));
    }

    if ready == 0 && !has_timed_out {
        return caller.block(AwaitedKernelEvent::Files(awaited));
    }
    for (address, set) in results {
        caller.memory().write(address, &set)?;
    }
    returning(ready)
}

fn create_epoll(caller: &mut impl Caller, flags: i32) -> CallResult {
    open_emulated(caller, EmulatedFileKind::Epoll(Default::default()), flags)
}

pub(crate) fn epoll_at(caller: &mut impl Caller, fd: RawFd) -> Result<FileId, Errno> {
    let file = caller.emulated_file(fd)?;
    file.filter(|id| matches!(caller.files().get(*id).kind, EmulatedFileKind::Epoll(_)))
        .ok_or(Errno::INVAL)
}

fn epoll_ctl(
    caller: &mut impl Caller,
    epoll: RawFd,
    operation: i32,
    fd: RawFd,
    event: Address,
) -> CallResult {
    let epoll = epoll_at(caller, epoll)?;
    let file = caller.emulated_file(fd)?.ok_or(Errno::PERM)?;
    let interest = match (operation, caller.files().is_watched(epoll, fd as u32, file)) {
        (libc::EPOLL_CTL_ADD, true) => return Err(Errno::EXIST.into()),
        (libc::EPOLL_CTL_MOD | libc::EPOLL_CTL_DEL, false) => return Err(Errno::NOENT.into()),
        (libc::EPOLL_CTL_DEL, true) => None,
        _ if caller.files().encloses(file, epoll) => return Err(Errno::LOOP.into()),
        (libc::EPOLL_CTL_ADD | libc::EPOLL_CTL_MOD, _) => {
            let [data] = caller
                .memory()
                .read_words(event + EPOLL_DATA_OFFSET as u64)?;
            Some((caller.memory().read_u32(event)?, data))
        }
        _ => return Err(Errno::INVAL.into()),
    };
    caller.files().watch(epoll, fd as u32, file, interest);
    SUCCESS
}

fn epoll_wait(
    caller: &mut impl Caller,
    fd: RawFd,
    to: Address,
    capacity: u32,
    timeout: PollTimeout,
) -> CallResult {
    let has_timed_out = timeout.has_passed(caller)?;
    let epoll = epoll_at(caller, fd)?;
    let mut ready = Vec::new();
    caller.files().list_events(epoll, &mut ready);
    if ready.is_empty() && !has_timed_out {
        return caller.block(AwaitedKernelEvent::Files(vec![(epoll, READABLE)]));
    }

    ready.truncate(capacity as usize);
    let mut bytes = Vec::new();
    for (fd, interest) in &ready {
        caller.files().mark_reported(epoll, *fd);
        bytes.extend(interest.to_event());
    }
    caller.memory().write(to, &bytes)?;
    returning(ready.len() as i64)
}
