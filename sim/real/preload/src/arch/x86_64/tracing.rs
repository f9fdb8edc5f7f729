//! The registers and the vDSO of a traced program on x86-64.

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
    options(att_syntax),
);

/// The general registers of a thread: `struct user_regs_struct`, without the segment registers at its
/// end. Nothing here changes those, and Linux is slow to transfer them.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
#[repr(C)]
pub struct Registers {
    r15_to_rbp: [u64; 5],
    pub rbx: u64,
    r11: u64,
    r10: u64,
    r9: u64,
    r8: u64,
    pub rax: u64,
    pub rcx: u64,
    pub rdx: u64,
    rsi: u64,
    rdi: u64,
    /// The number of the system call in progress.
    orig_rax: u64,
    pub instruction_pointer: u64,
    cs_and_flags: [u64; 2],
    pub stack_pointer: u64,
}

const _: () = assert!(size_of::<Registers>() == 20 * 8);

impl Registers {
    /// The note type and the size of each register set in the structure: `NT_PRSTATUS`.
    pub(crate) const SETS: [(u64, u64); 1] = [(1, size_of::<Registers>() as u64)];
    /// `NT_X86_XSTATE`
    pub(crate) const EXTENDED_VECTOR_SET: u64 = 0x202;

    /// Returns the number of the current system call, or a negative value outside a system call.
    pub fn call_number(&self) -> i64 {
        self.orig_rax as i64
    }

    /// Returns the arguments of a system call.
    pub fn arguments(&self) -> [u64; 6] {
        [self.rdi, self.rsi, self.rdx, self.r10, self.r8, self.r9]
    }

    /// Returns the result of a system call.
    pub fn result(&self) -> i64 {
        self.rax as i64
    }

    /// Returns these registers with another system call. Missing arguments are zero.
    #[must_use]
    pub fn with_call<const N: usize>(mut self, number: u64, given: [u64; N]) -> Registers {
        let mut arguments = [0; 6];
        arguments[..N].copy_from_slice(&given);
        [self.rdi, self.rsi, self.rdx, self.r10, self.r8, self.r9] = arguments;
        self.orig_rax = number;
        self.rax = number;
        self
    }

    /// Gives the call its result. Linux then neither executes nor restarts it.
    pub fn finish_call(&mut self, result: i64) {
        self.orig_rax = u64::MAX;
        self.rax = result as u64;
    }

    /// Moves back to the system call instruction. Returns the result with which the call must
    /// finish for that instruction to repeat it.
    pub fn rewind_call(&mut self) -> i64 {
        self.instruction_pointer -= super::SYSTEM_CALL.len() as u64;
        self.call_number()
    }
}

/// Executes `cpuid`, and returns `eax`, `ebx`, `ecx` and `edx`.
#[allow(unused_unsafe, reason = "the intrinsic is unsafe in Rust 1.91")]
pub fn cpuid(leaf: u32, subleaf: u32) -> [u32; 4] {
    // SAFETY: Every x86-64 processor has the instruction.
    let result = unsafe { core::arch::x86_64::__cpuid_count(leaf, subleaf) };
    [result.eax, result.ebx, result.ecx, result.edx]
}
