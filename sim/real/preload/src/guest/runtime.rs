//! Access to the server's C library, and the guest's way of failing.

use core::ffi::{CStr, c_char, c_void};

use crate::syscall::{EXIT_GROUP, syscall};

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
