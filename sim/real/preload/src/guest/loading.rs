//! The guest's part in giving a server fixed addresses.
//!
//! Linux has loaded the server at random addresses. The simulator loads it a second time into the
//! same process, through the system calls that this module makes for it. The first copy of the guest
//! stays in memory, and places the libraries until the second copy has installed its own handler.

use core::sync::atomic::{AtomicU64, Ordering::Relaxed};

use super::{arch, runtime, scheduling, signals, start};
use crate::abi::SharedMemoryLayout;
use crate::abi::request::{ENTER, LOADING};
use crate::layout::{ALLOCATION_AREA, LIBRARY_AREA};
use crate::seccomp::{ALLOW, SeccompFilter, TRAP};
use crate::syscall::{self as sys, Arguments, syscall};

/// Makes the simulator's calls, and then starts the program again.
///
/// # Safety
/// No other thread may exist, because the calls unmap the executable.
pub(super) unsafe fn reload(shared: &SharedMemoryLayout, pid: u64) -> ! {
    let mut result = 0;
    let [entry, stack, ..] = loop {
        scheduling::request(shared, LOADING, [pid, result as u64]);
        let arguments = (shared.arguments.each_ref()).map(|register| register.load(Relaxed));
        match shared.call.load(Relaxed) {
            ENTER => break arguments,
            // SAFETY: The simulator leaves this library, its stack and the channel in place.
            number => result = unsafe { syscall(number, arguments) },
        }
    };
    signals::install();
    if SeccompFilter::new().on_placed_mapping(TRAP).install(ALLOW) < 0 {
        runtime::abort("the kernel refused Rebound's seccomp filter\n");
    }
    // SAFETY: The simulator has prepared the code and the stack as `execve` does.
    unsafe { arch::enter_program(entry, stack) }
}

/// Serves a trapped `mmap`.
///
/// # Safety
/// The arguments must be valid for the call, and must not ask for a fixed address.
pub(super) unsafe fn mmap(mut arguments: Arguments) -> i64 {
    static OFFSET: AtomicU64 = AtomicU64::new(0);
    // Each copy of the guest has its own offset, so each needs its own area.
    let area = start::shared().map_or(LIBRARY_AREA, |_| ALLOCATION_AREA);
    let mut offset = OFFSET.load(Relaxed);
    arguments[0] = area.next_hint(&mut offset, arguments[1]);
    OFFSET.store(offset, Relaxed);
    // SAFETY: Linux ignores a hint that overlaps another mapping.
    unsafe { syscall(sys::MMAP, arguments) }
}
