//! The few routines that compiled Rust expects from a C library.
//!
//! They are hidden, so they neither replace the server's versions nor depend on them. The guest's
//! initializer runs before libc's.

use core::ffi::{CStr, c_char, c_void};

use crate::syscall::{EXIT_GROUP, syscall};

core::arch::global_asm!(
    ".globl memcpy, memset, memcmp, bcmp, strlen, rust_eh_personality",
    ".hidden memcpy, memset, memcmp, bcmp, strlen, rust_eh_personality",
    "memcpy:",
    "mov rax, rdi",
    "mov rcx, rdx",
    "rep movsb",
    "ret",
    "memset:",
    "mov r8, rdi",
    "mov eax, esi",
    "mov rcx, rdx",
    "rep stosb",
    "mov rax, r8",
    "ret",
    "memcmp:",
    "bcmp:",
    "xor eax, eax",
    "mov rcx, rdx",
    "repe cmpsb",
    "je 2f",
    "movzx eax, byte ptr [rdi - 1]",
    "movzx ecx, byte ptr [rsi - 1]",
    "sub eax, ecx",
    "2:",
    "ret",
    "strlen:",
    "mov rax, -1",
    "3:",
    "inc rax",
    "cmp byte ptr [rdi + rax], 0",
    "jne 3b",
    "ret",
    "rust_eh_personality:",
    "ud2",
);

unsafe extern "C" {
    fn dlsym(handle: isize, name: *const c_char) -> *mut c_void;
}

/// Returns the address of a libc function that the guest overrides.
pub(super) fn libc_function(name: &CStr) -> *mut c_void {
    const RTLD_NEXT: isize = -1;
    // SAFETY: The name is a C string.
    let address = unsafe { dlsym(RTLD_NEXT, name.as_ptr()) };
    if address.is_null() {
        abort("the C library lacks a function that Rebound overrides\n");
    }
    address
}

/// Ends the process with `message` on the real standard error, which the simulator reports.
pub(super) fn abort(message: &str) -> ! {
    loop {
        // SAFETY: The kernel only reads `message`.
        unsafe {
            let text = message.as_ptr() as u64;
            syscall(crate::syscall::WRITE, [2, text, message.len() as u64]);
            syscall(EXIT_GROUP, [70]);
        }
    }
}

#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    abort("Rebound's preloaded library panicked\n")
}
