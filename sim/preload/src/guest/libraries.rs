//! Keeps the libraries that a server loads from its directory under the guest's control.
//!
//! With `RTLD_DEEPBIND`, such a library would bind to libc ahead of the guest. It would then read the
//! real clock, and start threads that the simulator does not schedule.

use core::ffi::c_void;

use super::runtime;

const RTLD_DEEPBIND: i32 = 8;

extern "C" fn libc_dlopen() -> *mut c_void {
    runtime::libc_function(c"dlopen")
}

/// Clears the flag for a path that begins with a dot. It jumps to libc's function, which finds the
/// caller's search path by the return address.
#[unsafe(naked)]
#[unsafe(no_mangle)]
unsafe extern "C" fn dlopen(path: *const u8, flags: i32) -> *mut c_void {
    core::arch::naked_asm!(
        "test rdi, rdi",
        "jz 2f",
        "cmp byte ptr [rdi], {dot}",
        "jne 2f",
        "and esi, {other_flags}",
        "2:",
        "push rdi",
        "push rsi",
        // A third push aligns the stack.
        "push rsi",
        "call {libc_dlopen}",
        "pop rsi",
        "pop rsi",
        "pop rdi",
        "jmp rax",
        dot = const b'.',
        other_flags = const !RTLD_DEEPBIND,
        libc_dlopen = sym libc_dlopen,
    )
}
