//! The registers and the vDSO of a traced program on Arm64.

use std::mem::offset_of;

use crate::clock_page::{ClockPage, PROCESSOR_CLOCKS, STEP, WALL_CLOCKS};

core::arch::global_asm!(
    include_str!("../vdso_headers.s"),
    include_str!("vdso.s"),
    machine = const super::ELF_MACHINE,
    now = const offset_of!(ClockPage, now),
    wall_offset = const offset_of!(ClockPage, wall_offset),
    readings_left = const offset_of!(ClockPage, readings_left),
    processor_clocks = const PROCESSOR_CLOCKS,
    step = const STEP,
    wall_clocks = const WALL_CLOCKS,
);

/// The general registers of a thread, `struct user_pt_regs`, and the number of its system call.
///
/// At [`CallExit`](crate::traced::TraceeStatus::CallExit), Linux shows 1 in `x7` and ignores a
/// change to it. Registers that are read there must not be restored at another kind of stop.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[repr(C)]
pub struct Registers {
    /// `x0` to `x30`
    pub general: [u64; 31],
    /// `sp`
    pub stack_pointer: u64,
    /// `pc`
    pub instruction_pointer: u64,
    processor_state: u64,
    call_number: i32,
}

impl Registers {
    /// The note type and the size of each register set in the structure: `NT_PRSTATUS` and
    /// `NT_ARM_SYSTEM_CALL`.
    pub(crate) const SETS: [(u64, u64); 2] =
        [(1, offset_of!(Registers, call_number) as u64), (0x404, 4)];
    /// `NT_ARM_SVE`
    pub(crate) const EXTENDED_VECTOR_SET: u64 = 0x405;

    /// Returns the number of the current system call, or a negative value outside a system call.
    pub fn call_number(&self) -> i64 {
        self.call_number.into()
    }

    /// Returns the arguments of a system call. Its result replaces the first.
    pub fn arguments(&self) -> [u64; 6] {
        std::array::from_fn(|index| self.general[index])
    }

    /// Returns the result of a system call.
    pub fn result(&self) -> i64 {
        self.general[0] as i64
    }

    /// Returns these registers with another system call. Missing arguments are zero.
    #[must_use]
    pub fn with_call<const N: usize>(mut self, number: u64, given: [u64; N]) -> Registers {
        let arguments = &mut self.general[..6];
        arguments.fill(0);
        arguments[..N].copy_from_slice(&given);
        self.general[8] = number;
        self.call_number = number as i32;
        self
    }

    /// Gives the call its result. Linux then neither executes nor restarts it.
    pub fn finish_call(&mut self, result: i64) {
        self.call_number = -1;
        self.general[0] = result as u64;
    }

    /// Moves back to the system call instruction. Returns the result with which the call must
    /// finish for that instruction to repeat it.
    pub fn rewind_call(&mut self) -> i64 {
        self.instruction_pointer -= super::SYSTEM_CALL.len() as u64;
        self.arguments()[0] as i64
    }
}
