//! The primitives with which the simulator runs any program under `ptrace`, without the guest.

mod launch;
mod ptrace;
mod vdso;

pub use crate::arch::Registers;
pub use launch::{UNTRAPPED_CALLS, spawn_traced};
pub use ptrace::{Tracee, TraceeStatus, wait_for_group};
pub use vdso::VirtualClockImage;
