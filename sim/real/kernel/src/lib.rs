//! A Linux kernel for unmodified programs, in virtual time. This crate is internal to Rebound, and
//! has no stable API.
//!
//! A machine runs one thread at a time and does no network I/O: bytes come in through its
//! [`OpenFileTable`] and leave as [`KernelOutput`]. Two transports bring it system calls:
//!
//! - [`EmulatedKernel`] gets them from a preloaded library. It is fast, and suits servers.
//! - [`traced::TracedKernel`] gets them through `ptrace`, and runs any process tree.
//!
//! Both check each call against the [`support`] table, and share the handlers in `calls`.

#![cfg(all(
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64")
))]

pub mod affinity;
mod arch;
mod calls;
#[cfg(test)]
mod comparison;
pub mod container;
pub mod directory;
mod disk;
mod entropy;
mod error;
mod files;
mod loader;
mod memory;
mod preloaded;
mod prerequisites;
mod procfs;
mod spin;
pub mod support;
pub mod traced;

pub use calls::log::CallLog;
pub use disk::{DiskChangeId, DiskEvent, EmulatedDisk, InodeNumber, PowerLossDamage, RenamedFile};
pub use error::{KernelError, MachineShortage, MissingPrerequisite, ProcessExit};
pub use files::{FileId, KernelOutput, OpenFileTable};
pub use preloaded::{Delays, EmulatedKernel, EmulatedKernelOptions, ServerDiskOrLogEvent};
