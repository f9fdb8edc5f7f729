//! The memory layout and constants that the simulator shares with the preloaded library.
//!
//! A guest thread stores a system call in [`SharedMemoryLayout`], wakes the simulator and sleeps
//! until it gets the result. Two caches reduce a turn of the event loop to one such round trip:
//! `epoll_wait` returns copies of the readable data, and calls that cannot fail collect in a
//! journal.

use core::cell::UnsafeCell;
use core::sync::atomic::Ordering::{Acquire, Relaxed, Release};
use core::sync::atomic::{AtomicBool, AtomicI32, AtomicI64, AtomicU32, AtomicU64};

use crate::arch::{self, AtomicCodeUnit, copy_shared_bytes};

/// The maximum number of live threads in a server and its children.
pub const MAX_THREADS: usize = 64;
/// The lowest descriptor that the simulator assigns. Real files have lower ones.
pub const FIRST_VIRTUAL_FD: usize = 32;
/// One more than the highest descriptor that the simulator assigns.
pub const MAX_FDS: usize = 1 << 16;
/// The capacity of [`SharedMemoryLayout::journal`], in bytes.
pub const JOURNAL_BYTES: usize = 1 << 18;
/// The capacity of [`SharedMemoryLayout::breakpoints`].
pub const MAX_BREAKPOINTS: usize = 1 << 19;
/// The size of `struct epoll_event`, in bytes.
pub const EPOLL_EVENT_BYTES: usize = arch::EPOLL_DATA_OFFSET + size_of::<u64>();
/// The path under which a server sees its private directory.
pub const DATA_DIRECTORY: &str = "/data";
/// Set in the length of a journal entry that records a read.
pub const JOURNAL_READ: u32 = 1 << 31;
/// Set in the length of a journal entry that records `EPOLL_CTL_MOD` on
/// [`SharedMemoryLayout::epoll`]. Its bytes are the `struct epoll_event`.
pub const JOURNAL_EPOLL: u32 = 1 << 30;
/// Set in the length of a journal entry that records a write of that many bytes to a real file, or
/// with a length of zero an `fsync`. No bytes follow.
pub const JOURNAL_FILE: u32 = 1 << 29;
/// The flags `EPOLLONESHOT` and `EPOLLET`, which the journal does not carry.
pub const UNSUPPORTED_EPOLL_FLAGS: u32 = 3 << 30;
/// The result that makes the guest repeat a call after it has handled a signal.
pub const RESTART: i64 = i64::MIN;

/// The descriptor on which the guest inherits the shared memory. It lies above those that a
/// wrapper script uses, and below the usual limits on open files.
pub(crate) const CHANNEL_FD: u64 = 100;

/// Requests to the simulator that are not Linux system calls.
pub mod request {
    /// The guest has started. Arguments: its real process ID and an address in the server's code.
    pub const HELLO: u64 = 1_000;
    /// Returns the slot of a new thread.
    pub const NEW_THREAD: u64 = 1_001;
    /// The guest has forked. Arguments: the slot from [`RESERVE_CHILD`] and the child's real
    /// process ID. Returns its virtual process ID.
    pub const FORKED: u64 = 1_002;
    /// Returns the slot for the thread of a child that is about to be forked.
    pub const RESERVE_CHILD: u64 = 1_003;
    /// Returns a descriptor that reads seeded random bytes.
    pub const OPEN_RANDOM: u64 = 1_004;
    /// The guest has read from a file. Arguments: the descriptor and the number of bytes.
    pub const FILE_READ: u64 = 1_005;
    /// A write to a file. Arguments: the descriptor, 0 before the write or 1 after it, and the
    /// number of bytes. Before the write, returns how many of them fit on the disk.
    pub const FILE_WRITE: u64 = 1_006;
    /// A rename. Arguments: the address of the new name, 0 before the rename or 1 after its
    /// success, and the address of the old name.
    pub const FILE_RENAME: u64 = 1_007;
    /// The process has received a fatal signal. Argument: the signal. Does not return.
    pub const KILLED: u64 = 1_008;
    /// The real machine has run out of a resource. Argument: `errno`. Does not return.
    pub const EXHAUSTED: u64 = 1_009;
    /// The thread is ending. Does not return.
    pub const THREAD_RETURNED: u64 = 1_010;
    /// The thread has used up its readings of the clock.
    pub const PREEMPTED: u64 = 1_011;
    /// The simulator has found the thread in a spin loop, and has sent it `SIGSYS`.
    pub const SPINNING: u64 = 1_012;
    /// The guest is ready to make a real system call for the loader. Arguments: its real process ID
    /// and the result of the previous call. The simulator replaces the request with the next call.
    ///
    /// The guest begins with this request if it finds this number in the channel.
    pub const LOADING: u64 = 1_013;
    /// The simulator's last answer to [`LOADING`]. Arguments: the entry point and the stack pointer.
    pub const ENTER: u64 = 1_014;
    /// A file has been opened for writing. Arguments: the descriptor, the address of the path and
    /// the flags.
    pub const FILE_OPENED: u64 = 1_100;
    /// A file has been closed. Argument: the descriptor.
    pub const FILE_CLOSED: u64 = 1_101;
    /// An `fsync` begins. Argument: the descriptor. Returns the argument for [`FILE_SYNCED`].
    pub const FILE_SYNC: u64 = 1_102;
    /// An `fsync` ends. Arguments: the descriptor and the result of [`FILE_SYNC`].
    pub const FILE_SYNCED: u64 = 1_103;
    /// A file has been truncated. Arguments: the descriptor and the new length.
    pub const FILE_TRUNCATED: u64 = 1_104;
    /// The next call may destroy a file's contents. Argument: the address of the path.
    pub const FILE_DISCARDING: u64 = 1_105;
    /// A file has been removed. Argument: the address of the path.
    pub const FILE_UNLINKED: u64 = 1_106;
    /// A file's descriptor has been duplicated. Arguments: the original and the copy.
    pub const FILE_DUPLICATED: u64 = 1_107;
    /// Resolves a host name. Arguments: its address and its length. Returns an IPv4 address, or
    /// fails with `EAGAIN` after a timeout.
    pub const RESOLVE: u64 = 1_200;
}

/// A futex on which one thread waits for its turn to run.
///
/// The woken thread often preempts the one that woke it, and finishes before that one sleeps. The
/// futex therefore records whether anyone sleeps, which saves the system call that wakes nobody.
#[repr(C)]
pub struct HandOffFutex(AtomicU32);

impl HandOffFutex {
    const GRANTED: u32 = 1;
    /// The value to pass to `FUTEX_WAIT`.
    pub const SLEEPING: u32 = 2;

    /// Returns the word to pass to the `futex` system call.
    pub fn word(&self) -> &AtomicU32 {
        &self.0
    }

    /// Lets the waiting thread run. Returns whether the caller must also wake it.
    #[must_use]
    pub fn grant(&self) -> bool {
        self.0.swap(Self::GRANTED, Release) == Self::SLEEPING
    }

    /// Returns whether a grant is pending, without announcing a sleep.
    pub fn is_granted(&self) -> bool {
        self.0.load(Relaxed) == Self::GRANTED
    }

    /// Consumes a pending grant. On `false`, the caller must wait on the futex and retry.
    #[must_use]
    pub fn try_take(&self) -> bool {
        let granted = self.0.swap(Self::SLEEPING, Acquire) == Self::GRANTED;
        if granted {
            // No other grant can come before this thread hands control back.
            self.0.store(0, Relaxed);
        }
        granted
    }
}

/// An append-only byte buffer in shared memory.
///
/// Its users take turns. If they do not, they see wrong bytes, but every access stays in bounds
/// and is atomic.
#[repr(C)]
pub struct SharedByteBuffer<const N: usize> {
    len: AtomicU32,
    bytes: UnsafeCell<[u8; N]>,
}

impl<const N: usize> SharedByteBuffer<N> {
    /// Returns the number of bytes in the buffer.
    pub fn used(&self) -> usize {
        // The other process can store any value here.
        (self.len.load(Relaxed) as usize).min(N)
    }

    /// Returns the number of bytes that can still be appended.
    pub fn free(&self) -> usize {
        N - self.used()
    }

    /// Empties the buffer.
    pub fn clear(&self) {
        self.len.store(0, Relaxed);
    }

    /// Appends `bytes` if all of them fit, and returns whether they did.
    pub fn append(&self, bytes: &[u8]) -> bool {
        // SAFETY: A slice is valid for reading.
        unsafe { self.append_from(bytes.as_ptr(), bytes.len()) }
    }

    /// Like [`append`](Self::append), for bytes that may be uninitialized.
    ///
    /// # Safety
    /// `from` must be valid for reading `count` bytes.
    pub(crate) unsafe fn append_from(&self, from: *const u8, count: usize) -> bool {
        let used = self.used();
        if count > N - used {
            return false;
        }
        // SAFETY: The range of the buffer is in bounds, and the caller vouches for the other.
        unsafe { copy_shared_bytes(from, self.bytes.get().cast::<u8>().add(used), count) };
        self.len.store((used + count) as u32, Relaxed);
        true
    }

    /// Fills `into` from `offset` on if the buffer has that many bytes, and returns whether it has.
    pub fn read(&self, offset: usize, into: &mut [u8]) -> bool {
        // SAFETY: A mutable slice is valid for writing.
        unsafe { self.read_to(offset, into.as_mut_ptr(), into.len()) }
    }

    /// Like [`read`](Self::read), into memory that may be uninitialized.
    ///
    /// # Safety
    /// `to` must be valid for writing `count` bytes.
    pub(crate) unsafe fn read_to(&self, offset: usize, to: *mut u8, count: usize) -> bool {
        if offset.saturating_add(count) > self.used() {
            return false;
        }
        // SAFETY: The range of the buffer is in bounds, and the caller vouches for the other.
        unsafe { copy_shared_bytes(self.bytes.get().cast::<u8>().add(offset), to, count) };
        true
    }
}

/// The descriptor state that lets the guest serve a call without the simulator.
#[repr(C)]
pub struct SharedFdFastPathState {
    /// The offset in [`SharedMemoryLayout::read_ahead`] of the next unread byte.
    pub start: AtomicU32,
    /// The offset after the last one.
    pub end: AtomicU32,
    /// True if a read after `end` fails with `EAGAIN`.
    pub drained: AtomicBool,
    /// True if the send buffer has room for a full journal, or if the descriptor is a real file
    /// that is open for writing.
    pub writable: AtomicBool,
    /// The descriptor of an epoll instance that watches this one, or 0.
    pub epoll: AtomicU32,
    /// The first eight bytes of the peer's `struct sockaddr_in`, or 0 unless the descriptor is a
    /// connected socket.
    pub peer: AtomicU64,
}

/// A breakpoint that each process removes from its code at the first hit.
#[repr(C)]
pub struct SharedBreakpoint {
    /// Its distance from `aeMain`, in bytes.
    pub offset: AtomicI32,
    /// The code that it has replaced.
    pub original: AtomicCodeUnit,
    /// True if a process has hit it.
    pub hit: AtomicBool,
}

/// The memory that one server, its children and the simulator share. All zeros is a valid value.
#[repr(C)]
pub struct SharedMemoryLayout {
    /// Granted when a call is waiting for the simulator.
    pub to_simulator: HandOffFutex,
    /// Granted, by thread slot, when that thread may run.
    pub to_thread: [HandOffFutex; MAX_THREADS],
    /// The slot of the running thread.
    pub thread: AtomicU32,
    /// The virtual ID of the running process.
    pub pid: AtomicU32,
    /// The monotonic clock, in nanoseconds. Each reading advances it.
    pub now: AtomicU64,
    /// The wall clock minus the monotonic clock, in nanoseconds.
    pub wall_offset: AtomicU64,
    /// The number of the system call or [`request`].
    pub call: AtomicU64,
    /// The call's arguments.
    pub arguments: [AtomicU64; 6],
    /// The call's result, or a negated `errno`.
    pub result: AtomicI64,
    /// A signal that the thread must handle before it returns the result, or 0.
    pub signal: AtomicU32,
    /// True if `descriptors` describes the running process. It never describes a forked child.
    pub cached: AtomicBool,
    /// True if the running process has a child that it has not waited for.
    pub has_children: AtomicBool,
    /// True if the guest reports reads and writes of files at once, and does not journal them.
    pub watch_files: AtomicBool,
    /// The cached state of each descriptor.
    pub descriptors: [SharedFdFastPathState; MAX_FDS],
    /// The descriptor of the server's last `epoll_wait`, or 0 if it has none that is open.
    pub epoll: AtomicU32,
    /// The result of `epoll_wait`.
    pub events: SharedByteBuffer<{ EPOLL_EVENT_BYTES * 4_096 }>,
    /// Copies of the data that sockets have ready. The next call invalidates them, unless it only
    /// switches threads.
    pub read_ahead: SharedByteBuffer<{ 1 << 20 }>,
    /// The calls that the guest has served since the last one that it forwarded. Each entry is a
    /// descriptor and a length, both `u32`, followed by the bytes unless the length has
    /// [`JOURNAL_READ`] or [`JOURNAL_FILE`] set.
    pub journal: SharedByteBuffer<JOURNAL_BYTES>,
    /// The number of `breakpoints` in use. It does not change after [`request::HELLO`] returns.
    pub breakpoint_count: AtomicU32,
    /// The breakpoints, by ascending offset.
    pub breakpoints: [SharedBreakpoint; MAX_BREAKPOINTS],
    /// The readings of the clock until the running thread is preempted, or 0 for no limit.
    pub readings_left: AtomicU32,
    /// The ID that Linux has given the thread in each slot but the first.
    pub real_thread_ids: [AtomicI32; MAX_THREADS],
    /// The nanoseconds that a reading of the clock takes beyond the usual ones.
    pub clock_step: AtomicU64,
}

impl SharedMemoryLayout {
    /// Returns the breakpoints in use.
    pub fn active_breakpoints(&self) -> &[SharedBreakpoint] {
        let count = self.breakpoint_count.load(Relaxed) as usize;
        &self.breakpoints[..count.min(MAX_BREAKPOINTS)]
    }
}
