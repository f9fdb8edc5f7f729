//! Gives the tracer's thread the instruction traps of its tracees, which makes a stop cheaper.
//!
//! On x86-64, the traps of `rdtsc` and `cpuid` are bits in the processor's control registers. Linux
//! rewrites those at each switch between two threads whose traps differ, and in a virtual machine
//! each write exits to the hypervisor. That can cost four times as much as the rest of a stop.
//!
//! The simulator itself rarely needs either instruction. When it does, as in reading the real clock,
//! a handler of `SIGSEGV` turns the traps off, and the instruction is repeated.

use std::cell::Cell;
use std::ffi::c_int;
use std::sync::OnceLock;
use std::{mem, ptr};

use crate::syscall::{self as sys, syscall};

const ARCH_SET_CPUID: u64 = 0x1012;

/// The action for a fault that no trap explains, such as Rust's report of a stack overflow.
static PREVIOUS_ACTION: OnceLock<libc::sigaction> = OnceLock::new();

thread_local! {
    static IS_SHARING: Cell<bool> = const { Cell::new(false) };
}

/// Turns the traps on for the calling thread, which is about to run a tracee.
///
/// Call [`stop_sharing_traps`] before the thread starts another program, which would inherit them.
pub fn share_traps() {
    if cfg!(target_arch = "x86_64") && !IS_SHARING.get() {
        PREVIOUS_ACTION.get_or_init(install_fault_handler);
        set_traps(true);
    }
}

/// Undoes [`share_traps`]. A switch to a thread without the traps is then cheap again.
pub fn stop_sharing_traps() {
    if IS_SHARING.get() {
        set_traps(false);
    }
}

fn set_traps(is_on: bool) {
    let counter_mode = if is_on {
        libc::PR_TSC_SIGSEGV
    } else {
        libc::PR_TSC_ENABLE
    };
    IS_SHARING.set(is_on);

    // SAFETY: The calls only change attributes of the thread. The second fails on a processor that
    // cannot trap `cpuid`, where it has also failed for the tracees.
    unsafe {
        syscall(sys::PRCTL, [sys::PR_SET_TSC, counter_mode as u64]);
        syscall(sys::ARCH_PRCTL, [ARCH_SET_CPUID, u64::from(!is_on)]);
    }
}

/// Asks Linux, because a new thread inherits the traps of its creator.
fn has_traps() -> bool {
    let mut counter_mode: c_int = 0;
    let address = &raw mut counter_mode as u64;
    // SAFETY: The kernel writes one `int`.
    unsafe { syscall(sys::PRCTL, [libc::PR_GET_TSC as u64, address]) };
    counter_mode == libc::PR_TSC_SIGSEGV
}

/// Returns the action that it has replaced.
fn install_fault_handler() -> libc::sigaction {
    // SAFETY: All zeros is a valid action, and `on_fault` is async-signal-safe.
    unsafe {
        let mut action: libc::sigaction = mem::zeroed();
        action.sa_sigaction = on_fault as *const () as usize;
        action.sa_flags = libc::SA_ONSTACK;

        let mut previous = mem::zeroed();
        libc::sigaction(libc::SIGSEGV, &action, &mut previous);
        previous
    }
}

/// Linux repeats the instruction afterwards, so a real fault ends in the previous action.
extern "C" fn on_fault(signal: c_int) {
    if has_traps() {
        set_traps(false);
    } else if let Some(previous) = PREVIOUS_ACTION.get() {
        // SAFETY: The action was in force before.
        unsafe { libc::sigaction(signal, previous, ptr::null_mut()) };
    }
}

#[cfg(test)]
#[cfg(target_arch = "x86_64")]
#[expect(clippy::disallowed_types, reason = "the real clock is the subject")]
mod tests {
    use std::process::Command;
    use std::time::Instant;

    use super::*;

    fn read_counter() -> u64 {
        // SAFETY: Every x86-64 processor has the instruction.
        unsafe { core::arch::x86_64::_rdtsc() }
    }

    #[test]
    fn a_trapped_instruction_turns_the_traps_off_and_gets_its_real_result() {
        let vendor = crate::arch::cpuid(0, 0);
        let start = Instant::now();

        share_traps();
        assert!(has_traps());
        assert!(read_counter() > 0);
        assert!(!has_traps());

        share_traps();
        assert!(has_traps());
        assert_eq!(crate::arch::cpuid(0, 0), vendor);
        assert!(Instant::now() >= start);
    }

    #[test]
    fn a_thread_that_inherits_the_traps_can_read_the_counter() {
        share_traps();
        let child = std::thread::spawn(|| (read_counter() > 0, has_traps()));
        assert_eq!(child.join().unwrap(), (true, false));
    }

    #[test]
    fn a_program_starts_once_the_sharing_has_stopped() {
        share_traps();
        stop_sharing_traps();
        assert!(!has_traps());
        assert!(Command::new("true").status().unwrap().success());
    }

    #[test]
    fn a_stack_overflow_is_still_reported() {
        const IN_CHILD: &str = "REBOUND_TEST_OVERFLOW";
        fn recurse(depth: u64) -> u64 {
            let frame = std::hint::black_box([depth; 64]);
            if frame[0] == u64::MAX {
                return 0;
            }
            recurse(depth + 1) + std::hint::black_box(frame)[1]
        }
        if std::env::var_os(IN_CHILD).is_some() {
            share_traps();
            recurse(0);
        }

        let output = Command::new("sh")
            .args(["-c", "ulimit -c 0; exec \"$0\" a_stack_overflow_is_still"])
            .arg(std::env::current_exe().unwrap())
            .env(IN_CHILD, "1")
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(text.contains("has overflowed its stack"), "{text}");
    }
}
