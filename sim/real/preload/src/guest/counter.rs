//! Traps a server's reads of the processor's time counter, on an architecture that needs it.
//!
//! They arrive as `SIGSEGV`. The guest therefore keeps its own handler for that signal, and calls
//! the server's for any other fault.

use super::arch::{COUNTER_EMULATOR, KernelUcontext};
use super::signals::{KernelSigaction, SIG_DFL, SIG_IGN, swap_action};
use super::{runtime, start};
use crate::syscall::{self as sys, syscall};

pub(super) const IS_TRAPPED: bool = COUNTER_EMULATOR.is_some();

/// The start of a `siginfo_t`: the signal, an `errno` and the code.
type SignalInfo = [i32; 3];
type Handler = unsafe extern "C" fn(i32, *const SignalInfo, *mut KernelUcontext);

/// Sets the server's action for `SIGSEGV` if one is given, and returns the previous one.
pub(super) fn swap_fault_action(new: Option<KernelSigaction>) -> KernelSigaction {
    static mut ACTION: KernelSigaction = KernelSigaction::DEFAULT;
    // SAFETY: Only one thread runs at a time, and no signal is raised here.
    unsafe {
        let old = ACTION;
        ACTION = new.unwrap_or(old);
        old
    }
}

/// Turns the trap on. Threads and children inherit it.
pub(super) fn trap_reads() {
    const SA_ONSTACK: u64 = 0x0800_0000;
    if !IS_TRAPPED {
        return;
    }

    // A sanitizer already has a handler, and a stack on which that can report a stack overflow.
    let mut action = KernelSigaction::of_guest(on_fault as *const ());
    action.flags |= SA_ONSTACK;
    swap_fault_action(Some(swap_action(sys::SIGSEGV, Some(&action))));

    // SAFETY: The call only changes an attribute of the thread.
    if unsafe { syscall(sys::PRCTL, [sys::PR_SET_TSC, sys::PR_TSC_SIGSEGV]) } < 0 {
        runtime::abort("the kernel refused to trap the processor's time counter\n");
    }
}

unsafe extern "C" fn on_fault(signal: i32, info: *const SignalInfo, context: *mut KernelUcontext) {
    const SI_KERNEL: i32 = 0x80;
    const SA_RESETHAND: u64 = 0x8000_0000;

    // SAFETY: Linux passes a `siginfo_t`.
    let [_, _, code] = unsafe { *info };
    if code == SI_KERNEL
        && let Some(shared) = start::shared()
        && let Some(emulate) = COUNTER_EMULATOR
        // SAFETY: Linux passes the context. An unreadable instruction has another code.
        && unsafe { emulate(shared, &mut *context) }
    {
        return;
    }

    let action = swap_fault_action(None);
    if let SIG_DFL | SIG_IGN = action.handler {
        // The instruction then faults again, which kills the process.
        swap_action(sys::SIGSEGV, Some(&KernelSigaction::DEFAULT));
        return;
    }

    if action.flags & SA_RESETHAND != 0 {
        swap_fault_action(Some(KernelSigaction::DEFAULT));
    }
    // SAFETY: The server has installed this handler, which gets the arguments of Linux.
    unsafe { core::mem::transmute::<u64, Handler>(action.handler)(signal, info, context) }
}
