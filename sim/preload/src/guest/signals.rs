//! The `SIGSYS` handler that serves trapped system calls, and the delivery of virtual signals.

use core::sync::atomic::Ordering::Relaxed;

use super::arch::KernelUcontext;
use super::scheduling::request;
use super::{breakpoints, dispatch, loading, start};
use crate::abi::{
    SharedMemoryLayout,
    request::{KILLED, SPINNING},
};
use crate::arch::BREAKPOINT_ADVANCE;
use crate::syscall::{self as sys, Arguments, syscall};

/// The kernel kills a process that traps while the signal is blocked, so no mask may contain these.
const TRAP_SIGNALS: u64 = 1 << (sys::SIGSYS - 1) | 1 << (sys::SIGTRAP - 1);

const SIG_DFL: u64 = 0;
const SIG_IGN: u64 = 1;

/// The kernel's `struct sigaction`.
#[derive(Copy, Clone, Default)]
#[repr(C)]
struct KernelSigaction {
    handler: u64,
    flags: u64,
    restorer: u64,
    mask: u64,
}

unsafe extern "C" {
    fn __restore_rt();
}

/// Sets the action for `signal` if one is given, and returns the previous one.
fn swap_action(signal: u64, new: Option<&KernelSigaction>) -> KernelSigaction {
    let mut old = KernelSigaction::default();
    let new = new.map_or(0, |action| core::ptr::from_ref(action) as u64);
    // SAFETY: Both pointers are valid, and the handlers that this module passes are sound.
    unsafe { syscall(sys::RT_SIGACTION, [signal, new, &raw mut old as u64, 8]) };
    old
}

/// Installs the handlers for trapped calls and for breakpoints.
pub(super) fn install() {
    const SA_SIGINFO: u64 = 4;
    const SA_RESTORER: u64 = 0x0400_0000;
    // A handler of the server may run inside ours and trap again.
    const SA_NODEFER: u64 = 0x4000_0000;
    let trap = KernelSigaction {
        handler: on_trap as *const () as u64,
        flags: SA_SIGINFO | SA_RESTORER | SA_NODEFER,
        restorer: __restore_rt as *const () as u64,
        mask: 0,
    };
    swap_action(sys::SIGSYS, Some(&trap));
    let handler = on_breakpoint as *const () as u64;
    swap_action(sys::SIGTRAP, Some(&KernelSigaction { handler, ..trap }));
    // `wait4` is simulated, so the real kernel must reap the children.
    let ignore = KernelSigaction {
        handler: SIG_IGN,
        ..KernelSigaction::default()
    };
    swap_action(sys::SIGCHLD, Some(&ignore));
}

unsafe extern "C" fn on_trap(_signal: i32, &[_, _, code]: &[i32; 3], context: &mut KernelUcontext) {
    /// The `si_code` of a trapped call.
    const SYS_SECCOMP: i32 = 1;
    let number = context.call_number();
    let arguments = context.arguments();
    if code == SYS_SECCOMP && number == sys::MMAP {
        // SAFETY: The server passed these arguments, and the filter traps no fixed mapping.
        context.set_result(unsafe { loading::mmap(arguments) });
        return;
    }
    let Some(shared) = start::shared() else {
        return;
    };
    if code != SYS_SECCOMP {
        request(shared, SPINNING, []);
        return;
    }
    // SAFETY: The server passed these arguments to the system call.
    let result = unsafe {
        // A real call would be undone when this handler returns and the saved mask is restored.
        if number == sys::RT_SIGPROCMASK {
            sigprocmask(&mut context.mask, arguments)
        } else {
            dispatch(shared, number, arguments)
        }
    };
    context.set_result(result);
}

unsafe extern "C" fn on_breakpoint(_signal: i32, _info: u64, context: &mut KernelUcontext) {
    let Some(shared) = start::shared() else {
        return;
    };
    context.instruction_pointer -= BREAKPOINT_ADVANCE;
    let address = context.instruction_pointer;
    // SAFETY: The initializer has inserted the breakpoints before any code of the server ran.
    if !unsafe { breakpoints::remove(shared, start::event_loop_address(), address) } {
        request(shared, KILLED, [sys::SIGTRAP]);
    }
}

/// Changes `mask`, which the kernel restores when the trap returns.
///
/// A new thread calls this before it is first scheduled, so it must not touch shared state.
///
/// # Safety
/// The arguments must be valid for the call.
unsafe fn sigprocmask(mask: &mut u64, [how, set, old, ..]: Arguments) -> i64 {
    const SIG_BLOCK: u32 = 0;
    const SIG_UNBLOCK: u32 = 1;
    let previous = *mask;
    // SAFETY: Each pointer is null or refers to a signal set.
    unsafe {
        if let Some(&set) = (set as *const u64).as_ref() {
            let wanted = match how as u32 {
                SIG_BLOCK => previous | set,
                SIG_UNBLOCK => previous & !set,
                _ => set,
            };
            *mask = wanted & !TRAP_SIGNALS;
        }
        if let Some(old) = (old as *mut u64).as_mut() {
            *old = previous;
        }
    }
    0
}

/// Changes a signal's action, but keeps the handlers of this module working.
///
/// # Safety
/// The arguments must be valid for the call.
pub(super) unsafe fn sigaction([signal, new, old, size, ..]: Arguments) -> i64 {
    // SAFETY: The pointer is null or refers to an action.
    let mut action = unsafe { (new as *const KernelSigaction).as_ref() }.copied();
    // The server may read the actions of these two signals, but not replace them.
    action.take_if(|_| matches!(signal, sys::SIGSYS | sys::SIGTRAP));

    let new = action.as_mut().map_or(0, |action| {
        action.mask &= !TRAP_SIGNALS;
        core::ptr::from_mut(action) as u64
    });
    // SAFETY: `new` is null or a copy of the caller's action.
    unsafe { syscall(sys::RT_SIGACTION, [signal, new, old, size]) }
}

/// Runs the server's handler for the signal that the simulator has posted, if any.
pub(super) fn deliver_pending(shared: &SharedMemoryLayout) {
    let signal = u64::from(shared.signal.swap(0, Relaxed));
    if signal == 0 {
        return;
    }
    match swap_action(signal, None).handler {
        SIG_IGN => {}
        SIG_DFL => {
            request(shared, KILLED, [signal]);
        }
        // SAFETY: The server installed the handler, and it runs at a system call.
        _ => unsafe {
            syscall(sys::TKILL, [syscall(sys::GETTID, []) as u64, signal]);
        },
    }
}
