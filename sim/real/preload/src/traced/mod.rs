//! The primitives with which the simulator runs any program under `ptrace`, without the guest.

mod launch;
mod ptrace;
mod trap_sharing;
mod vdso;

pub use crate::arch::Registers;
pub use launch::{UNTRAPPED_CALLS, spawn_traced};
pub use ptrace::{Tracee, TraceeStatus, wait_for_group};
pub use trap_sharing::{share_traps, stop_sharing_traps};
pub use vdso::VirtualClockImage;
