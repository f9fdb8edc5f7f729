//! The guest's assembly code and signal frames.
//!
//! The code includes the few routines that compiled Rust expects from a C library. They are hidden,
//! so they neither replace the server's versions nor depend on them. The guest's initializer runs
//! before libc's.

#[cfg(target_arch = "x86_64")]
mod x86_64;

#[cfg(target_arch = "x86_64")]
pub(super) use x86_64::*;
