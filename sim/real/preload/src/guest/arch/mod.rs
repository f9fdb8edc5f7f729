//! The guest's assembly code and signal frames.
//!
//! The code includes the few routines that compiled Rust expects from a C library. They are hidden,
//! so they neither replace the server's versions nor depend on them. The guest's initializer runs
//! before libc's.

#[cfg(target_arch = "aarch64")]
mod aarch64;
#[cfg(target_arch = "x86_64")]
mod x86_64;

#[cfg(target_arch = "aarch64")]
pub(super) use aarch64::*;
#[cfg(target_arch = "x86_64")]
pub(super) use x86_64::*;

/// Executes the next instruction if it reads the processor's time counter, and returns whether it
/// does. The instruction must be readable.
type CounterEmulator = unsafe fn(&crate::abi::SharedMemoryLayout, &mut KernelUcontext) -> bool;
