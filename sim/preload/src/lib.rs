//! The library that Rebound preloads into an unmodified Valkey or Redis server.
//!
//! The library takes over the server's clock and forwards its system calls to the simulator, which
//! acts as the kernel. A seccomp filter traps the calls that do not pass through an overridden libc
//! function. Only one thread runs at a time, either a server's or the simulator's.
//!
//! The crate is compiled twice. With `--cfg preload` it is the *guest*: a `no_std` shared library.
//! Otherwise it is the simulator's safe interface to that library: [`LIBRARY`], [`SharedMemoryChannel`] and
//! [`preload`]. On platforms other than Linux on x86-64 the crate is empty.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![cfg_attr(preload, no_std)]

pub mod abi;
#[cfg(not(preload))]
mod channel;
#[cfg(preload)]
mod guest;
#[cfg(any(preload, test))]
mod paths;
mod seccomp;
#[cfg(not(preload))]
mod spawn;
mod syscall;

#[cfg(not(preload))]
pub use {channel::SharedMemoryChannel, spawn::preload};

/// The guest, as an ELF shared object.
#[cfg(not(preload))]
pub static LIBRARY: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/librebound_preload.so"));
