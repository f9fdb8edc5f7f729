//! The `SIGSYS` handler that serves trapped system calls, and the delivery of virtual signals.

use core::sync::atomic::Ordering::Relaxed;

use super::arch::KernelUcontext;
use super::scheduling::request;
use super::{breakpoints, counter, dispatch, loading, start};
use crate::abi::{
    SharedMemoryLayout,
    request::{KILLED, SPINNING},
};
use crate::arch::BREAKPOINT_ADVANCE;
use crate::syscall::{self as sys, Arguments, syscall};

/// The kernel kills a process that traps while the signal is blocked, so no mask may contain these.
const TRAP_SIGNALS: u64 = 1 << (sys::SIGSYS - 1)
    | 1 << (sys::SIGTRAP - 1)
    | (counter::IS_TRAPPED as u64) << (sys::SIGSEGV - 1);

pub(super) const SIG_DFL: u64 = 0;
pub(super) const SIG_IGN: u64 = 1;
const SA_RESTORER: u64 = 0x0400_0000;

/// The kernel's `struct sigaction`.
#[derive(Copy, Clone)]
#[repr(C)]
pub(super) struct KernelSigaction {
    pub(super) handler: u64,
    pub(super) flags: u64,
    restorer: u64,
    mask: u64,
}

unsafe extern "C" {
    fn __restore_rt();
}

impl KernelSigaction {
    pub(super) const DEFAULT: KernelSigaction = KernelSigaction {
        handler: SIG_DFL,
        flags: 0,
        restorer: 0,
        mask: 0,
    };

    /// Returns the action that runs one of the guest's handlers.
    pub(super) fn of_guest(handler: *const ()) -> KernelSigaction {
        const SA_SIGINFO: u64 = 4;
        // A handler of the server may run inside ours and trap again.
        const SA_NODEFER: u64 = 0x4000_0000;
        KernelSigaction {
            handler: handler as u64,
            flags: SA_SIGINFO | SA_RESTORER | SA_NODEFER,
            restorer: __restore_rt as *const () as u64,
            mask: 0,
        }
    }
}

/// Sets the action for `signal` if one is given, and returns the previous one.
pub(super) fn swap_action(signal: u64, new: Option<&KernelSigaction>) -> KernelSigaction {
    let mut old = KernelSigaction::DEFAULT;
    let new = new.map_or(0, |action| core::ptr::from_ref(action) as u64);
    // SAFETY: Both pointers are valid, and the handlers that the guest passes are sound.
    unsafe { syscall(sys::RT_SIGACTION, [signal, new, &raw mut old as u64, 8]) };
    old
}

/// Installs the handlers for trapped calls and for breakpoints.
pub(super) fn install() {
    let trap = KernelSigaction::of_guest(on_trap as *const ());
    swap_action(sys::SIGSYS, Some(&trap));
    let breakpoint = KernelSigaction::of_guest(on_breakpoint as *const ());
    swap_action(sys::SIGTRAP, Some(&breakpoint));
    // `wait4` is simulated, so the real kernel must reap the children.
    let ignore = KernelSigaction {
        handler: SIG_IGN,
        ..KernelSigaction::DEFAULT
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
    if counter::IS_TRAPPED && signal == sys::SIGSEGV {
        let previous = counter::swap_fault_action(action);
        if old != 0 {
            // SAFETY: The pointer refers to an action.
            unsafe { (old as *mut KernelSigaction).write(previous) };
        }
        return 0;
    }

    // The server may read the actions of these two signals, but not replace them.
    action.take_if(|_| matches!(signal, sys::SIGSYS | sys::SIGTRAP));

    let new = action.as_mut().map_or(0, |action| {
        action.mask &= !TRAP_SIGNALS;
        // The handler would return to the real vDSO, whose random address a stack trace shows.
        if action.flags & SA_RESTORER == 0 {
            action.flags |= SA_RESTORER;
            action.restorer = __restore_rt as *const () as u64;
        }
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

    let action = if counter::IS_TRAPPED && signal == sys::SIGSEGV {
        counter::swap_fault_action(None)
    } else {
        swap_action(signal, None)
    };
    match action.handler {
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
