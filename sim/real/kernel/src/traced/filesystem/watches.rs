//! The effects of a change to a file: new time stamps, and events for inotify.

use std::ffi::OsStr;
use std::os::fd::RawFd;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use rustix::io::Errno;

use super::LastSymlink;
use crate::calls::{CallHandler, CallResult, Caller, SUCCESS, returning, system_calls};
use crate::files::{EmulatedFileKind, FileId};
use crate::memory::Address;
use crate::traced::TracedKernel;

/// The events that add or remove a name in a directory.
const NAME_EVENTS: u32 = libc::IN_CREATE | libc::IN_DELETE | libc::IN_MOVE;

/// A watch of an inotify instance.
#[derive(Copy, Clone)]
struct Watch {
    descriptor: u32,
    mask: u32,
}

/// The watches of one machine.
#[derive(Default)]
pub(super) struct WatchTable {
    /// By inode number and instance.
    watches: std::collections::BTreeMap<(u64, FileId), Watch>,
    last_descriptor: u32,
    /// Connects the two events of a rename.
    last_cookie: u32,
}

pub(super) fn handlers() -> Vec<CallHandler<TracedKernel>> {
    system_calls! { kernel: TracedKernel;
        inotify_init() => kernel.create_inotify(0),
        inotify_init1(flags) => kernel.create_inotify(flags),
        inotify_add_watch(fd, path, mask) => kernel.add_watch(fd, path, mask),
        inotify_rm_watch(fd, descriptor) => kernel.remove_watch(fd, descriptor),
    }
}

/// Returns a `struct inotify_event`.
fn encode_event(watch: Watch, event: u32, cookie: u32, name: Option<&OsStr>) -> Vec<u8> {
    const HEADER_BYTES: usize = size_of::<libc::inotify_event>();
    let padded = name.map_or(0, |name| (name.len() + 1).next_multiple_of(HEADER_BYTES));
    let mut bytes = [watch.descriptor, event, cookie, padded as u32]
        .map(u32::to_le_bytes)
        .concat();
    bytes.extend(name.unwrap_or_default().as_bytes());
    bytes.resize(HEADER_BYTES + padded, 0);
    bytes
}

impl TracedKernel {
    /// An instance is a queue of datagrams without a socket family.
    fn create_inotify(&mut self, flags: i32) -> CallResult {
        let id = self
            .files
            .create(EmulatedFileKind::Datagram(Default::default()));
        self.files.get(id).family = libc::AF_UNSPEC;
        returning(self.install_emulated(id, flags)?)
    }

    fn inotify_at(&mut self, fd: RawFd) -> Result<FileId, Errno> {
        let file = self.emulated_file(fd)?;
        file.filter(|id| self.files.get(*id).family == libc::AF_UNSPEC)
            .ok_or(Errno::INVAL)
    }

    fn add_watch(&mut self, fd: RawFd, path: Address, mask: u32) -> CallResult {
        let instance = self.inotify_at(fd)?;
        let last = if mask & libc::IN_DONT_FOLLOW == 0 {
            LastSymlink::Follow
        } else {
            LastSymlink::Keep
        };
        let file = self.resolve_at(libc::AT_FDCWD, path, last)?;
        if !file.metadata()?.is_dir() && mask & libc::IN_ONLYDIR != 0 {
            return Err(Errno::NOTDIR.into());
        }

        let inode = self.filesystem.inode_of(&file);
        let table = &mut self.filesystem.watches;
        let watch = table.watches.entry((inode, instance)).or_insert_with(|| {
            table.last_descriptor += 1;
            Watch {
                descriptor: table.last_descriptor,
                mask,
            }
        });
        watch.mask = if mask & libc::IN_MASK_ADD == 0 {
            mask
        } else {
            mask | watch.mask
        };
        returning(watch.descriptor)
    }

    fn remove_watch(&mut self, fd: RawFd, descriptor: u32) -> CallResult {
        let instance = self.inotify_at(fd)?;
        let watches = &mut self.filesystem.watches.watches;
        let mut removed = watches.extract_if(.., |(_, owner), watch| {
            *owner == instance && watch.descriptor == descriptor
        });
        let (_, watch) = removed.next().ok_or(Errno::INVAL)?;
        self.files
            .receive_datagram(instance, &encode_event(watch, libc::IN_IGNORED, 0, None));
        SUCCESS
    }

    /// Sends an event to the watches of `inode`, and removes those that it ends.
    fn send_event(&mut self, inode: u64, event: u32, name: Option<&OsStr>) {
        let table = &mut self.filesystem.watches;
        // The two events of a rename share a cookie.
        table.last_cookie += u32::from(event & libc::IN_MOVED_FROM != 0);
        let cookie = if event & libc::IN_MOVE == 0 {
            0
        } else {
            table.last_cookie
        };

        let ended = table.watches.extract_if(
            (inode, FileId(0))..=(inode, FileId(u32::MAX)),
            |(_, instance), watch| {
                let is_wanted = watch.mask & event & libc::IN_ALL_EVENTS != 0;
                if is_wanted {
                    self.files
                        .receive_datagram(*instance, &encode_event(*watch, event, cookie, name));
                }
                event == libc::IN_DELETE_SELF || (is_wanted && watch.mask & libc::IN_ONESHOT != 0)
            },
        );

        let ended: Vec<_> = ended.collect();
        for ((_, instance), watch) in ended {
            self.files
                .receive_datagram(instance, &encode_event(watch, libc::IN_IGNORED, 0, None));
        }
    }

    fn stamp(&mut self, inode: u64, changes_contents: bool) {
        let now = Some(self.time_on(libc::CLOCK_REALTIME));
        let attributes = self.filesystem.inodes.attributes.entry(inode).or_default();
        attributes.changed = now;
        if changes_contents {
            attributes.modified = now;
        }
    }

    /// Records a change of the file at a virtual path. `event` is one of inotify's, as its directory
    /// gets it.
    pub(super) fn on_file_changed(&mut self, path: &Path, inode: u64, event: u32) {
        // After any change but a write, a path may lead to another file.
        if event != libc::IN_MODIFY {
            self.filesystem.tails.clear();
        }
        if event != libc::IN_CLOSE_WRITE {
            self.stamp(inode, event == libc::IN_MODIFY);
        }
        match event & !libc::IN_ISDIR {
            libc::IN_CREATE | libc::IN_MOVED_TO => {}
            libc::IN_DELETE => self.send_event(inode, libc::IN_DELETE_SELF, None),
            libc::IN_MOVED_FROM => self.send_event(inode, libc::IN_MOVE_SELF, None),
            _ => self.send_event(inode, event, None),
        }
        // Looking up the directory would slow down every write.
        if event & NAME_EVENTS == 0 && self.filesystem.watches.watches.is_empty() {
            return;
        }
        let directory = self
            .filesystem
            .locate(path.parent().unwrap_or(path).to_owned());
        let directory = self.filesystem.inode_of(&directory);
        if event & NAME_EVENTS != 0 {
            self.stamp(directory, true);
        }
        self.send_event(directory, event, path.file_name());
    }
}
