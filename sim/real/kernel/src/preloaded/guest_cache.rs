//! The shared memory from which the preloaded library serves frequent system calls by itself.
//!
//! A call has the same result with and without the cache, so the cache never changes a trace.

use std::sync::atomic::Ordering::Relaxed;

use rebound_preload::abi::{EPOLL_EVENT_BYTES, JOURNAL_EPOLL, JOURNAL_FILE, JOURNAL_READ};

use super::EmulatedKernel;
use super::calls::Syscall;
use crate::arch::Sysno;
use crate::calls::{Caller, returning};
use crate::error::KernelError;
use crate::files::{FileId, encode_address};

/// The most bytes of one socket that `epoll_wait` copies to the read-ahead buffer.
const READ_AHEAD_LIMIT: usize = 32 << 10;

impl EmulatedKernel {
    /// Updates the cached state of the files that have changed.
    pub(super) fn publish_descriptors(&mut self) {
        while let Some(id) = self.files.changed_files.pop() {
            if let Some((fd, permitted)) = self.files.journal_permit(id) {
                let descriptor = &self.channel.descriptors[fd];
                descriptor.writable.store(permitted, Relaxed);
                let peer = self.files.peer(id).map_or(0, encode_address);
                descriptor.peer.store(peer, Relaxed);
                let epoll = self.files.watcher_fd(id).unwrap_or(0);
                descriptor.epoll.store(epoll as u32, Relaxed);
            }
        }
    }

    /// Clears the cached state of a descriptor that the server has closed.
    pub(super) fn forget_descriptor(&self, fd: usize) {
        let descriptor = &self.channel.descriptors[fd];
        descriptor.writable.store(false, Relaxed);
        descriptor.peer.store(0, Relaxed);
        if self.channel.epoll.load(Relaxed) as usize == fd {
            self.channel.epoll.store(0, Relaxed);
        }
    }

    /// Completes an `epoll_wait`: stores the events and copies of the readable data in the channel.
    pub(super) fn report_events(&mut self, pid: u32, epoll: FileId, call: Syscall) -> i64 {
        self.end_read_ahead();
        self.files.list_events(epoll, &mut self.events);

        let ready = &self.events;
        let events = &self.channel.events;
        let read_ahead = &self.channel.read_ahead;
        events.clear();
        // The cache describes only the server, not its forked children.
        if pid == self.server_pid {
            self.channel.epoll.store(call.arguments[0] as u32, Relaxed);
        }

        let capacity = (call.arguments[2] as u32 as usize).min(events.free() / EPOLL_EVENT_BYTES);
        for (fd, interest) in ready.iter().take(capacity) {
            self.files.consume_edge(epoll, *fd);
            events.append(&interest.to_event());

            // Either all that a read can return is copied or nothing, so that the cache never
            // changes the length of a read.
            if pid == self.server_pid
                && let Some(stream) = self.files.stream(interest.file)
                && (1..=READ_AHEAD_LIMIT.min(read_ahead.free())).contains(&stream.readable_bytes())
            {
                let descriptor = &self.channel.descriptors[*fd as usize];
                descriptor.start.store(read_ahead.used() as u32, Relaxed);
                for part in stream.peek(stream.readable_bytes()) {
                    read_ahead.append(part);
                }
                descriptor.end.store(read_ahead.used() as u32, Relaxed);
                let drained = self.files.would_drain(interest.file);
                descriptor.drained.store(drained, Relaxed);
                self.read_ahead.push(*fd as usize);
            }
        }
        ready.len().min(capacity) as i64
    }

    /// Applies the calls that the guest (the preloaded library) has served itself and journaled.
    pub(super) fn replay_journal(&mut self, pid: u32) -> Result<(), KernelError> {
        let mut journal = std::mem::take(&mut self.journal);
        let used = self.channel.journal.used();
        // The buffer never shrinks, so that it is not zeroed again for each turn.
        journal.resize(used.max(journal.len()), 0);
        self.channel.journal.read(0, &mut journal[..used]);
        self.channel.journal.clear();

        let mut rest = &journal[..used];
        while let Some((header, tail)) = rest.split_first_chunk() {
            // A header has the descriptor, and a length whose flag bits give the kind of call.
            let header = u64::from_le_bytes(*header);
            let fd = header as u32;
            let length = (header >> 32) as u32;
            if length & JOURNAL_FILE != 0 {
                self.replay_file_call(pid, fd, (length & !JOURNAL_FILE).into());
                rest = tail;
                continue;
            }

            let is_read = length & JOURNAL_READ != 0;
            let is_epoll_change = length & JOURNAL_EPOLL != 0;
            let count = (length & !(JOURNAL_READ | JOURNAL_EPOLL)) as usize;
            let payload_bytes = if is_read { 0 } else { count.min(tail.len()) };
            let (payload, next_entries) = tail.split_at(payload_bytes);
            rest = next_entries;

            if self.call_log.is_some() && !is_epoll_change {
                let number = if is_read { Sysno::read } else { Sysno::write };
                self.log_call(number, &[fd.into()], &returning(count as i64))?;
            }

            match self.file_at(fd as i32) {
                Ok(id) if is_read => self.files.consume(id, count),
                Ok(id) if is_epoll_change => self.modify_interest(fd, id, payload),
                Ok(id) => {
                    // The read-ahead of the pipe's other end would lack these bytes.
                    if self.files.stream(id).is_some_and(|end| end.pipe.is_some()) {
                        self.end_read_ahead();
                    }
                    // The guest had a permit, so the write cannot fail.
                    let _ = self.files.write(id, payload);
                }
                Err(_) => {}
            }
        }

        self.journal = journal;
        Ok(())
    }

    /// Discards the copies of the readable data, which the sockets may no longer match.
    pub(super) fn end_read_ahead(&mut self) {
        self.channel.read_ahead.clear();
        for fd in self.read_ahead.drain(..) {
            let descriptor = &self.channel.descriptors[fd];
            descriptor.start.store(0, Relaxed);
            descriptor.end.store(0, Relaxed);
            descriptor.drained.store(false, Relaxed);
        }
    }

    /// Applies a journaled `EPOLL_CTL_MOD` with its `struct epoll_event`.
    fn modify_interest(&mut self, fd: u32, file: FileId, event: &[u8]) {
        if let Ok(epoll) = self.file_at(self.channel.epoll.load(Relaxed) as i32)
            && let Some(events) = event.first_chunk()
            && let Some(data) = event.last_chunk()
        {
            let interest = (u32::from_le_bytes(*events), u64::from_le_bytes(*data));
            self.files.watch(epoll, fd, file, Some(interest));
        }
    }
}
