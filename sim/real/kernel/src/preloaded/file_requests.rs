//! Serves the preloaded library's reports of what a server does with its files.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use rebound_engine::Duration;
use rebound_preload::abi::{DATA_DIRECTORY, FIRST_VIRTUAL_FD, request};
use rustix::io::Errno;

use super::calls::Syscall;
use super::{Delays, EmulatedKernel, ServerDiskOrLogEvent};
use crate::calls::{CallResult, Caller, SUCCESS};
use crate::disk::{DiskChangeId, DiskEvent};
use crate::error::errno_result;
use crate::files::KernelOutput;

/// Returns a server's path relative to its private directory, unless it lies outside.
fn relative_path(path: &str) -> Option<Arc<str>> {
    let rest = match path.strip_prefix(DATA_DIRECTORY) {
        Some(rest) if rest.starts_with('/') => rest,
        Some(_) | None if path.starts_with('/') => return None,
        Some(_) | None => path,
    };
    let parts = rest.split('/').filter(|part| !matches!(*part, "" | "."));
    let parts: Vec<&str> = parts.collect();
    (!parts.contains(&"..")).then(|| parts.join("/").into())
}

impl EmulatedKernel {
    /// Serves a request about a file. Returns `None` for any other request.
    pub(super) fn file_request(
        &mut self,
        pid: u32,
        call: Syscall,
        delays: Delays<'_>,
    ) -> Option<CallResult> {
        let [first, second, third, ..] = call.arguments;
        let now = self.now();
        let descriptor = (pid, first as u32);

        match call.number {
            request::FILE_WRITE => return Some(self.write_file(pid, call, delays)),
            request::FILE_RENAME => return Some(self.rename_file(pid, call, delays)),
            request::FILE_SYNC => return Some(self.begin_sync(pid, first)),
            request::FILE_SYNCED => self.end_sync(pid, first, DiskChangeId(second)),
            request::FILE_OPENED => {
                if let Some(path) = self.private_path(second) {
                    self.disk.on_opened(now, descriptor, path, third);
                    // In the server, the library may now journal writes to it without a request.
                    self.permit_journaling(descriptor, true);
                }
            }
            request::FILE_CLOSED => {
                self.permit_journaling(descriptor, false);
                let event = self.disk.on_closed(descriptor);
                self.report(event);
            }
            request::FILE_DUPLICATED => {
                let copy = (pid, second as u32);
                let is_writable = self.disk.on_duplicated(descriptor, copy);
                self.permit_journaling(copy, is_writable);
            }
            request::FILE_TRUNCATED => self.disk.on_truncated(descriptor, second),
            // The next call may destroy the file's contents, which a power loss must restore.
            request::FILE_DISCARDING => match self.private_path(first) {
                Some(path) => self.disk.before_discarding(&path),
                None => self.disk.discarded_contents = None,
            },
            request::FILE_UNLINKED => {
                let path = self.private_path(first);
                let event = path.and_then(|path| self.disk.on_unlinked(now, path));
                self.report(event);
            }
            _ => return None,
        }
        Some(SUCCESS)
    }

    /// Applies a call that the guest has journaled: a write of `count` bytes, or with 0 an `fsync`.
    pub(super) fn replay_file_call(&mut self, pid: u32, fd: u32, count: u64) {
        if count == 0 {
            self.end_sync(pid, fd.into(), self.disk.cache.next_id());
        } else {
            let event = self.disk.on_written(self.now(), (pid, fd), count);
            self.report(event);
        }
    }

    /// Tells the guest whether it must report each call on a file as it happens.
    pub(super) fn publish_disk_state(&self) {
        // A journaled call has already succeeded, so it cannot be refused or delayed.
        let watched = self.watch_files || self.disk.is_impaired(self.now());
        self.channel.watch_files.store(watched, Relaxed);
    }

    fn permit_journaling(&self, (pid, fd): (u32, u32), permitted: bool) {
        if pid == self.server_pid && (fd as usize) < FIRST_VIRTUAL_FD {
            (self.channel.descriptors[fd as usize].writable).store(permitted, Relaxed);
        }
    }

    fn report(&mut self, events: impl IntoIterator<Item = DiskEvent>) {
        (self.files.output).extend(events.into_iter().map(KernelOutput::Disk));
    }

    fn private_path(&self, address: u64) -> Option<Arc<str>> {
        relative_path(&self.memory().read_path(address).ok()?)
    }

    /// Serves the two reports of a write: the first asks how many bytes the disk admits, and the
    /// second says how many were written.
    fn write_file(&mut self, pid: u32, call: Syscall, delays: Delays<'_>) -> CallResult {
        let [fd, is_done, count, ..] = call.arguments;
        let descriptor = (pid, fd as u32);
        let path = (self.disk.open_files.get(&descriptor)).map(|file| Arc::clone(&file.path));
        let name = path.as_deref().map_or("", file_name);

        if is_done == 0 {
            let admitted = self.disk.writable_bytes(descriptor, count);
            let result = admitted.map_or(errno_result(Errno::NOSPC), |count| count as i64);
            return Ok(self.return_after(delays(ServerDiskOrLogEvent::Writing(name)), result));
        }

        let event = self.disk.on_written(self.now(), descriptor, count);
        if pid == self.server_pid {
            self.report(event);
        }
        Ok(self.return_after(delays(ServerDiskOrLogEvent::Wrote(name)), 0))
    }

    fn rename_file(&mut self, pid: u32, call: Syscall, delays: Delays<'_>) -> CallResult {
        let [to, is_done, from, ..] = call.arguments;
        let path = self.memory().read_path(to)?;
        let event = if is_done == 0 {
            ServerDiskOrLogEvent::Writing
        } else {
            self.files.output.push(KernelOutput::Renamed);
            if let Some((from, to)) = self.private_path(from).zip(relative_path(&path))
                && from != to
            {
                let events = self.disk.on_renamed(self.now(), from, to);
                self.report(events);
            }
            ServerDiskOrLogEvent::Wrote
        };
        let delay = delays(event(file_name(&path)));
        // A rename publishes a child's work, so it waits until the child is due to finish.
        Ok(self.return_after(delay.max(self.child_time_left(pid)), 0))
    }

    /// Begins an `fsync`. It covers the changes so far, so its result is the ID of the next one.
    fn begin_sync(&mut self, pid: u32, fd: u64) -> CallResult {
        if self.file_at(fd as i32).is_ok() || matches!(fd as u32, 1 | 2) {
            return Err(Errno::INVAL.into());
        }
        if fd as u32 as usize >= FIRST_VIRTUAL_FD || self.process(pid).path_of(fd).is_none() {
            return Err(Errno::BADF.into());
        }
        let latency = self.disk.sync_latency.unwrap_or(Duration::ZERO);
        self.disk.busy_until = self.disk.busy_until.max(self.now() + latency);
        Ok(self.return_after(latency, self.disk.cache.next_id().0 as i64))
    }

    fn end_sync(&mut self, pid: u32, fd: u64, end: DiskChangeId) {
        let mut inode = (self.disk.open_files.get(&(pid, fd as u32))).map(|file| file.inode);
        // A directory or a file can also be synced through a descriptor that is open for reading.
        if inode.is_none()
            && let Some(path) = self.process(pid).path_of(fd)
        {
            if path.is_dir() {
                return self.disk.cache.sync(None, end);
            }
            let root = self.disk.directory.canonicalize().unwrap_or_default();
            let relative = path
                .strip_prefix(root)
                .ok()
                .and_then(|relative| relative.to_str());
            inode = relative
                .and_then(|relative| self.disk.inodes.get(relative))
                .copied();
        }
        let event = inode.map(|inode| self.disk.on_synced(inode, end));
        self.report(event);
    }
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}
