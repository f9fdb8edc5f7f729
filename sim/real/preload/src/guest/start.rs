//! The preloaded library's initializer, which sets up system call interception in servers only.

use core::ffi::c_char;
use core::sync::atomic::{AtomicPtr, Ordering::Relaxed};

use super::arch::weak_address;
use super::{breakpoints, counter, loading, runtime, scheduling, signals};
use crate::abi::request::{HELLO, LOADING};
use crate::abi::{CHANNEL_FD, FIRST_VIRTUAL_FD, SharedMemoryLayout};
use crate::seccomp::{ALLOW, SeccompFilter, TRAP, fail_with};
use crate::syscall::{self as sys, syscall, trusted_address};

/// The calls that go straight to the real kernel. They manage the process's own memory and
/// threads, or use a file that is already open.
const UNTRAPPED: &[u64] = &[
    sys::MMAP,
    sys::MUNMAP,
    sys::MREMAP,
    sys::MPROTECT,
    sys::MADVISE,
    sys::MINCORE,
    sys::BRK,
    sys::MEMBARRIER,
    sys::RT_SIGRETURN,
    sys::SIGALTSTACK,
    sys::SET_ROBUST_LIST,
    sys::SET_TID_ADDRESS,
    sys::RSEQ,
    sys::PRCTL,
    sys::ARCH_PRCTL,
    sys::FSTAT,
    sys::LSEEK,
    sys::PREAD64,
    sys::FLOCK,
    sys::FCHMOD,
    sys::GETDENTS64,
    sys::UMASK,
    sys::GETUID,
    sys::GETEUID,
    sys::GETGID,
    sys::GETEGID,
];

static SHARED: AtomicPtr<SharedMemoryLayout> = AtomicPtr::new(core::ptr::null_mut());

/// Returns the shared memory, or `None` if this process is not the server.
pub(super) fn shared() -> Option<&'static SharedMemoryLayout> {
    // SAFETY: The pointer is null or refers to a mapping that is never removed. `SharedMemoryLayout` is not
    // `Sync`, but threads use its buffers only while they are scheduled, one at a time.
    unsafe { SHARED.load(Relaxed).as_ref() }
}

/// Returns the address of the server's event loop, or 0 in any other program.
///
/// Valkey and Redis link with `-rdynamic`, so even a stripped binary exports `aeMain`. A wrapper
/// script's shell, and the tools that it runs, load the guest too and must behave as usual.
pub(super) fn event_loop_address() -> u64 {
    weak_address!("aeMain")
}

/// Initializes `AddressSanitizer`, if the server has it. It would do that itself a moment later,
/// when the filter hides the files in `/proc` that hold its options and the bounds of the stack.
fn initialize_sanitizer() {
    let address = weak_address!("__asan_init");
    // SAFETY: The function takes no arguments, and is written to run before libc's initializer and
    // to be called again.
    unsafe {
        let initialize = core::mem::transmute::<u64, Option<unsafe extern "C" fn()>>(address);
        if let Some(initialize) = initialize {
            initialize();
        }
    }
}

/// Maps the memory that the simulator shares with this process.
fn map_channel() -> &'static SharedMemoryLayout {
    const READ_WRITE: u64 = 3;
    const MAP_SHARED: u64 = 1;
    let bytes = size_of::<SharedMemoryLayout>() as u64;
    // SAFETY: The mapping is new.
    let address = unsafe { syscall(sys::MMAP, [0, bytes, READ_WRITE, MAP_SHARED, CHANNEL_FD]) };
    if address < 0 {
        runtime::abort("the server did not inherit Rebound's shared memory\n");
    }
    // SAFETY: The simulator has initialized the memory, and the mapping is never removed.
    unsafe { &*(address as *const SharedMemoryLayout) }
}

/// The server's only environment variable. `setproctitle` writes to it while copying it.
static mut TIME_ZONE: [u8; 8] = *b"TZ=UTC0\0";

type Initializer = unsafe extern "C" fn(i32, u64, *mut [*const c_char; 2]);

#[used]
#[unsafe(link_section = ".init_array")]
static INITIALIZER: Initializer = initialize;

unsafe extern "C" fn initialize(_argc: i32, _argv: u64, environment: *mut [*const c_char; 2]) {
    const PR_SET_PTRACER: u64 = 0x5961_6d61;
    const PR_SET_PTRACER_ANY: u64 = u64::MAX;

    // Only a server has an event loop. Any other program is left alone.
    if event_loop_address() == 0 {
        return;
    }

    scheduling::die_with_parent();
    let shared = map_channel();
    // SAFETY: Neither call touches memory.
    let pid = unsafe {
        // Lets the user attach a debugger under Yama's default policy.
        syscall(sys::PRCTL, [PR_SET_PTRACER, PR_SET_PTRACER_ANY]);
        syscall(sys::GETPID, []) as u64
    };

    if shared.call.load(Relaxed) == LOADING {
        // SAFETY: The server has not started a thread yet.
        unsafe { loading::reload(shared, pid) };
    }
    initialize_sanitizer();

    // SAFETY: The environment has at least `LD_PRELOAD` and its terminator, and nothing has read
    // it yet. The server has not opened any descriptor.
    unsafe {
        // The server copies its environment to the heap, where it would shift other addresses.
        environment.write([(&raw const TIME_ZONE).cast(), core::ptr::null()]);
        // Inherited descriptors would change the numbers of the server's files.
        for fd in 3..FIRST_VIRTUAL_FD as u64 {
            syscall(sys::CLOSE, [fd]);
        }
        syscall(sys::CLOSE, [CHANNEL_FD]);
        // The loader has read this library from the next descriptor.
        syscall(sys::CLOSE, [CHANNEL_FD + 1]);
    }

    SHARED.store(core::ptr::from_ref(shared).cast_mut(), Relaxed);
    signals::install();
    counter::trap_reads();
    let filter = SeccompFilter::new()
        .allow_from(trusted_address())
        .on(UNTRAPPED, ALLOW)
        // `pthread_create` has already reserved a slot for a thread. A `fork` traps.
        .allow_with_flag(sys::CLONE, sys::CLONE_THREAD)
        // A filter cannot read the flags of `clone3`. This error makes libc use `clone`.
        .on(&[sys::CLONE3], fail_with(sys::ENOSYS));
    if filter.install(TRAP) < 0 {
        runtime::abort("the kernel refused Rebound's seccomp filter\n");
    }

    scheduling::request(shared, HELLO, [pid, event_loop_address()]);
    // SAFETY: The simulator has filled the table from this executable, and no thread exists yet.
    unsafe { breakpoints::insert(shared, event_loop_address()) };
}
