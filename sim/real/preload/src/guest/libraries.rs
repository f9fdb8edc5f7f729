//! Keeps the libraries that a server loads from its directory under the guest's control.
//!
//! With `RTLD_DEEPBIND`, such a library would bind to libc ahead of the guest. It would then read the
//! real clock, and start threads that the simulator does not schedule.

use core::ffi::c_void;

use super::runtime;

/// The `dlopen` in `arch` clears this flag.
pub(super) const RTLD_DEEPBIND: i32 = 8;

pub(super) extern "C" fn libc_dlopen() -> *mut c_void {
    runtime::libc_function(c"dlopen")
}
