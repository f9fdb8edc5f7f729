//! System V shared memory. Each segment is a memfd of Rebound's, so none outlives its machine.

use std::collections::BTreeMap;
use std::fs::File;
use std::os::fd::AsRawFd;

use rebound_preload::layout::LIBRARY_AREA;
use rustix::fs::{MemfdFlags, memfd_create};
use rustix::io::Errno;

use super::TracedKernel;
use super::processes::TracedProcess;
use crate::arch::Sysno;
use crate::calls::{CallHandler, CallResult, Caller, SUCCESS, returning, system_calls};
use crate::error::{CallError, unsupported};
use crate::memory::{Address, words_to_bytes};

/// Each segment takes one of Rebound's own descriptors.
const MAX_SEGMENTS: usize = 128;
const MAX_TOTAL_BYTES: u64 = 1 << 30;
/// The bit of the mode that `IPC_RMID` sets. The segment then lasts while a process has it attached.
const SHM_DEST: i32 = 0o1000;

struct Segment {
    file: File,
    key: i32,
    size: u64,
    mode: i32,
    owner: [u32; 2],
    creator: u32,
}

/// The segments of one machine.
#[derive(Default)]
pub(super) struct SharedSegments {
    by_id: BTreeMap<i32, Segment>,
    last_id: i32,
}

pub(super) fn handlers() -> Vec<CallHandler<TracedKernel>> {
    system_calls! { kernel: TracedKernel;
        shmget(key, size, flags) => kernel.get_segment(key, size, flags),
        shmat(id, address, flags) => kernel.attach_segment(id, address, flags),
        shmdt(address) => kernel.detach_segment(address),
        shmctl(id, command, to) => kernel.control_segment(id, command, to),
    }
}

/// Returns the address and the segment of each attachment. Linux tracks them across `fork` and `exec`.
fn attachments(process: &TracedProcess) -> Vec<(Address, i32)> {
    // A process that is exiting has no mappings.
    let maps = std::fs::read(process.real_proc_path("maps")).unwrap_or_default();
    let parse = |line: &str| {
        let id = line.split_once("/memfd:SYSV-")?.1.split(' ').next()?;
        Some((
            u64::from_str_radix(line.split_once('-')?.0, 16).ok()?,
            id.parse().ok()?,
        ))
    };
    String::from_utf8_lossy(&maps)
        .lines()
        .filter_map(parse)
        .collect()
}

impl TracedKernel {
    /// Frees the removed segments that are no longer attached. Returns the ID of each attachment.
    fn collect_segments(&mut self) -> Vec<i32> {
        let attached: Vec<i32> = self
            .processes
            .values()
            .flat_map(attachments)
            .map(|(_, id)| id)
            .collect();
        self.segments
            .by_id
            .retain(|id, segment| segment.mode & SHM_DEST == 0 || attached.contains(id));
        attached
    }

    /// Serves `shmget`: returns the ID of the segment with `key`, or creates one.
    fn get_segment(&mut self, key: i32, size: u64, flags: i32) -> CallResult {
        self.collect_segments();
        let owner = self.credentials().effective();
        let segments = &mut self.segments;
        let is_private = key == libc::IPC_PRIVATE;
        let creates = flags & libc::IPC_CREAT != 0;
        let used: u64 = segments.by_id.values().map(|segment| segment.size).sum();

        let existing = segments
            .by_id
            .iter()
            .find(|(_, segment)| !is_private && segment.key == key);
        match existing {
            Some(_) if creates && flags & libc::IPC_EXCL != 0 => Err(Errno::EXIST.into()),
            Some((_, segment)) if size > segment.size => Err(Errno::INVAL.into()),
            Some((id, _)) => returning(*id),
            None if !creates && !is_private => Err(Errno::NOENT.into()),
            None if size == 0 => Err(Errno::INVAL.into()),
            None if segments.by_id.len() == MAX_SEGMENTS || size > MAX_TOTAL_BYTES - used => {
                Err(Errno::NOSPC.into())
            }
            None => {
                segments.last_id += 1;
                let file = File::from(memfd_create(
                    format!("SYSV-{}", segments.last_id),
                    MemfdFlags::CLOEXEC,
                )?);
                file.set_len(size)?;
                let segment = Segment {
                    file,
                    key,
                    size,
                    mode: flags & 0o777,
                    owner,
                    creator: self.current_pid,
                };
                segments.by_id.insert(segments.last_id, segment);
                returning(segments.last_id)
            }
        }
    }

    /// Serves `shmat`: makes the program open the segment's memfd through `/proc`, and map it.
    fn attach_segment(&mut self, id: i32, address: Address, flags: i32) -> CallResult {
        // A mapping of a read-only descriptor cannot be made writable later.
        let (protection, access) = match flags {
            0 => (libc::PROT_READ | libc::PROT_WRITE, libc::O_RDWR),
            libc::SHM_RDONLY => (libc::PROT_READ, libc::O_RDONLY),
            _ => return unsupported(format!("shmat with the flags {flags:#o}")),
        };

        self.collect_segments();
        let segment = self.segments.by_id.get(&id).ok_or(Errno::INVAL)?;
        let size = segment.size;
        let link = format!(
            "/proc/{}/fd/{}",
            std::process::id(),
            segment.file.as_raw_fd()
        );

        let (address, sharing) = match address {
            0 => (
                LIBRARY_AREA.next_hint(&mut self.process_mut().library_offset, size),
                libc::MAP_SHARED,
            ),
            given => (given, libc::MAP_SHARED | libc::MAP_FIXED_NOREPLACE),
        };

        let path = self.shared.stage_string(link.as_bytes())?;
        let fd = self
            .execute_on_linux(Sysno::openat, [libc::AT_FDCWD as u64, path, access as u64])?
            as u64;
        let mapped = self.execute_on_linux(
            Sysno::mmap,
            [address, size, protection as u64, sharing as u64, fd, 0],
        );
        self.execute_on_linux(Sysno::close, [fd])?;

        if matches!(mapped, Err(CallError::Errno(Errno::EXIST))) {
            return Err(Errno::INVAL.into());
        }
        returning(mapped?)
    }

    fn detach_segment(&mut self, address: Address) -> CallResult {
        let attached = attachments(self.process())
            .into_iter()
            .find(|(start, _)| *start == address);
        let size = attached
            .and_then(|(_, id)| self.segments.by_id.get(&id))
            .ok_or(Errno::INVAL)?
            .size;
        returning(self.execute_on_linux(Sysno::munmap, [address, size])?)
    }

    /// Serves `shmctl`. A removed segment loses its key at once, but stays while it is attached.
    fn control_segment(&mut self, id: i32, command: i32, to: Address) -> CallResult {
        let attached = self
            .collect_segments()
            .iter()
            .filter(|other| **other == id)
            .count();
        let segment = self.segments.by_id.get_mut(&id).ok_or(Errno::INVAL)?;

        match command {
            libc::IPC_RMID => {
                segment.mode |= SHM_DEST;
                segment.key = libc::IPC_PRIVATE;
            }
            libc::IPC_STAT => {
                // The fields of `struct shmid_ds`: its `ipc_perm`, and then the rest.
                let [user, group] = segment.owner;
                let permissions = [
                    segment.key as u32,
                    user,
                    group,
                    user,
                    group,
                    segment.mode as u32,
                ];
                let mut bytes = permissions.map(u32::to_le_bytes).concat();
                bytes.resize(size_of::<libc::ipc_perm>(), 0);
                bytes.extend(words_to_bytes(&[
                    segment.size,
                    0,
                    0,
                    0,
                    segment.creator.into(),
                    attached as u64,
                    0,
                    0,
                ]));
                self.memory().write(to, &bytes)?;
            }
            _ => return unsupported(format!("shmctl with the command {command}")),
        }
        SUCCESS
    }
}
