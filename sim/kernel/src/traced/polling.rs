//! `poll`, `select` and `epoll` for a traced program.

use rebound_preload::abi::MAX_FDS;
use rustix::io::Errno;
use syscalls::Sysno;

use super::TracedKernel;
use super::calls::{CallDisposition, SUCCESS, TracedCallResult};
use super::scheduler::AwaitedKernelEvent;
use super::timers::TimeStruct;
use crate::FileId;
use crate::files::{EmulatedFileKind, READABLE, WRITABLE};
use crate::scheduler::NEVER;

/// The timeout argument of a polling call.
#[derive(Copy, Clone)]
enum PollTimeout {
    /// Negative for none.
    Millis(i32),
    /// The address of a structure, or zero for none.
    At(u64, TimeStruct),
}

impl TracedKernel {
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "Linux has hundreds of calls"
    )]
    pub(super) fn polling_call(
        &mut self,
        number: Sysno,
        arguments: [u64; 6],
    ) -> Option<TracedCallResult> {
        type Poller = fn(&mut TracedKernel, [u64; 6], bool) -> TracedCallResult;
        use PollTimeout::{At, Millis};
        use TimeStruct::{Timespec, Timeval};
        let [_, _, third, fourth, fifth, sixth] = arguments;
        let (poller, timeout, signal_mask): (Poller, _, _) = match number {
            Sysno::epoll_ctl => return Some(self.epoll_ctl(arguments)),
            Sysno::poll => (Self::poll, Millis(third as i32), 0),
            Sysno::ppoll => (Self::poll, At(third, Timespec), fourth),
            Sysno::select => (Self::select, At(fifth, Timeval), 0),
            Sysno::pselect6 => {
                let [mask] = self.memory().read_words(sixth).unwrap_or_default();
                (Self::select, At(fifth, Timespec), mask)
            }
            Sysno::epoll_wait => (Self::epoll_wait, Millis(fourth as i32), 0),
            Sysno::epoll_pwait => (Self::epoll_wait, Millis(fourth as i32), fifth),
            Sysno::epoll_pwait2 => (Self::epoll_wait, At(fourth, Timespec), fifth),
            _ => return None,
        };
        self.thread().progress.signal_mask = signal_mask;
        let mut attempt = || {
            let nanos = match timeout {
                Millis(..0) | At(0, _) => NEVER,
                Millis(millis) => millis as u64 * 1_000_000,
                At(address, layout) => layout.decode(self.memory().read_words(address)?),
            };
            let has_timed_out = self.has_timed_out(self.deadline_after(nanos));
            if let At(address, layout) = timeout
                && number != Sysno::epoll_pwait2
            {
                let left = self.call_time_left();
                self.memory().write(address, &layout.encode(left))?;
            }
            poller(self, arguments, has_timed_out)
        };
        Some(attempt())
    }

    /// Returns which of `events` a descriptor is ready for, and adds it to `awaited`.
    fn poll_descriptor(
        &self,
        fd: u64,
        events: u32,
        awaited: &mut Vec<(FileId, u32)>,
    ) -> Result<u32, Errno> {
        let Some(id) = self.emulated_file(fd)? else {
            // A regular file is always ready.
            return Ok(events & (READABLE | WRITABLE));
        };
        awaited.push((id, events));
        Ok(self.files.poll(id, events))
    }

    fn poll(&mut self, [address, count, ..]: [u64; 6], has_timed_out: bool) -> TracedCallResult {
        let mut entries = self
            .memory()
            .read(address, 8 * (count as u32 as usize).min(MAX_FDS))?;
        let (mut awaited, mut ready) = (Vec::new(), 0);
        for entry in entries.as_chunks_mut::<8>().0 {
            // `struct pollfd`: the descriptor, the wanted events, the returned events.
            let word = u64::from_le_bytes(*entry);
            let returned =
                match self.poll_descriptor(word, ((word >> 32) as u16).into(), &mut awaited) {
                    Ok(events) => events as i16,
                    Err(_) if (word as i32) < 0 => 0,
                    Err(_) => libc::POLLNVAL,
                };
            ready += i64::from(returned != 0);
            entry[6..].copy_from_slice(&returned.to_le_bytes());
        }
        if ready == 0 && !has_timed_out {
            return self.block(AwaitedKernelEvent::Files(awaited));
        }
        self.memory().write(address, &entries)?;
        Ok(CallDisposition::Return(ready))
    }

    fn select(
        &mut self,
        [count, readers, writers, urgent, ..]: [u64; 6],
        has_timed_out: bool,
    ) -> TracedCallResult {
        let count = (count as u32 as usize).min(MAX_FDS);
        let (mut awaited, mut ready) = (Vec::new(), 0);
        // No socket ever has urgent data.
        let mut results = vec![(urgent, vec![0; count.div_ceil(8)])];
        let sets = [(readers, READABLE), (writers, WRITABLE)].into_iter();
        for (address, events) in sets.filter(|(address, _)| *address != 0) {
            let mut set = self.memory().read(address, count.div_ceil(8))?;
            for fd in 0..count {
                let (byte, bit) = (&mut set[fd / 8], 1 << (fd % 8));
                if *byte & bit != 0 && self.poll_descriptor(fd as u64, events, &mut awaited)? != 0 {
                    ready += 1;
                } else {
                    *byte &= !bit;
                }
            }
            results.push((address, set));
        }
        if ready == 0 && !has_timed_out {
            return self.block(AwaitedKernelEvent::Files(awaited));
        }
        for (address, set) in results {
            self.memory().write(address, &set)?;
        }
        Ok(CallDisposition::Return(ready))
    }

    fn epoll_at(&mut self, fd: u64) -> Result<FileId, Errno> {
        let file = self.emulated_file(fd)?;
        file.filter(|id| matches!(self.files.get(*id).kind, EmulatedFileKind::Epoll(_)))
            .ok_or(Errno::INVAL)
    }

    fn epoll_ctl(&mut self, [epoll, operation, fd, event, ..]: [u64; 6]) -> TracedCallResult {
        let (epoll, file) = (
            self.epoll_at(epoll)?,
            self.emulated_file(fd)?.ok_or(Errno::PERM)?,
        );
        let interest = match (
            operation as i32,
            self.files.is_watched(epoll, fd as u32, file),
        ) {
            (libc::EPOLL_CTL_ADD, true) => return Err(Errno::EXIST.into()),
            (libc::EPOLL_CTL_MOD | libc::EPOLL_CTL_DEL, false) => return Err(Errno::NOENT.into()),
            (libc::EPOLL_CTL_DEL, true) => None,
            _ if self.files.encloses(file, epoll) => return Err(Errno::LOOP.into()),
            _ => {
                let [data] = self.memory().read_words(event + 4)?;
                Some((self.memory().read_u32(event)?, data))
            }
        };
        self.files.watch(epoll, fd as u32, file, interest);
        SUCCESS
    }

    fn epoll_wait(
        &mut self,
        [fd, to, capacity, ..]: [u64; 6],
        has_timed_out: bool,
    ) -> TracedCallResult {
        let (epoll, mut ready, mut bytes) = (self.epoll_at(fd)?, Vec::new(), Vec::new());
        self.files.list_events(epoll, &mut ready);
        if ready.is_empty() && !has_timed_out {
            return self.block(AwaitedKernelEvent::Files(vec![(epoll, READABLE)]));
        }
        ready.truncate(capacity as u32 as usize);
        for (fd, interest) in &ready {
            self.files.mark_reported(epoll, *fd);
            bytes.extend(interest.events.to_le_bytes());
            bytes.extend(interest.data.to_le_bytes());
        }
        self.memory().write(to, &bytes)?;
        Ok(CallDisposition::Return(ready.len() as i64))
    }
}
