//! A small assembler for seccomp filters, which works without allocation.

#![allow(dead_code, reason = "the guest and the simulator each use a subset")]

use crate::arch::{ABSENT_ADVICE, ELF_MACHINE};
use crate::layout::HUGE_PAGE_BYTES;
use crate::syscall::{EINVAL, MADVISE, MMAP, PR_SET_NO_NEW_PRIVS, PRCTL, SECCOMP, syscall};

pub(crate) const ALLOW: u32 = 0x7fff_0000;
pub(crate) const TRAP: u32 = 0x0003_0000;
pub(crate) const TRACE: u32 = 0x7ff0_0000;
const KILL_PROCESS: u32 = 0x8000_0000;

/// Returns the action that fails a call with `errno`.
pub(crate) const fn fail_with(errno: i64) -> u32 {
    0x0005_0000 | errno as u32
}

// Classic BPF opcodes.
const LOAD: u16 = 0x20;
const JUMP_IF_EQUAL: u16 = 0x15;
const JUMP_IF_AT_LEAST: u16 = 0x35;
const JUMP_IF_SET: u16 = 0x45;
const RETURN: u16 = 0x06;

// Offsets in `struct seccomp_data`.
const NUMBER: u32 = 0;
const ARCHITECTURE: u32 = 4;
const INSTRUCTION_POINTER: u32 = 8;
const FIRST_ARGUMENT: u32 = 16;

/// The native interface, with the flags for 64 bits and little-endian.
const AUDIT_ARCH: u32 = 0xc000_0000 | ELF_MACHINE as u32;

/// `struct sock_filter`: opcode, instructions to skip if true and if false, operand.
#[derive(Copy, Clone)]
#[repr(C)]
struct BpfInstruction(u16, u8, u8, u32);

/// A list of rules, of which the first that matches decides.
pub(crate) struct SeccompFilter {
    program: [BpfInstruction; 128],
    len: usize,
}

impl SeccompFilter {
    /// Starts a filter that kills a process for using the 32-bit system call interface.
    pub(crate) fn new() -> SeccompFilter {
        let empty = SeccompFilter {
            program: [BpfInstruction(0, 0, 0, 0); 128],
            len: 0,
        };
        empty.with([
            BpfInstruction(LOAD, 0, 0, ARCHITECTURE),
            BpfInstruction(JUMP_IF_EQUAL, 1, 0, AUDIT_ARCH),
            BpfInstruction(RETURN, 0, 0, KILL_PROCESS),
        ])
    }

    fn with<const N: usize>(mut self, instructions: [BpfInstruction; N]) -> SeccompFilter {
        self.program[self.len..][..N].copy_from_slice(&instructions);
        self.len += N;
        self
    }

    /// Allows every call that returns to `address`.
    pub(crate) fn allow_from(self, address: u64) -> SeccompFilter {
        self.with([
            BpfInstruction(LOAD, 0, 0, INSTRUCTION_POINTER),
            BpfInstruction(JUMP_IF_EQUAL, 0, 3, address as u32),
            BpfInstruction(LOAD, 0, 0, INSTRUCTION_POINTER + 4),
            BpfInstruction(JUMP_IF_EQUAL, 0, 1, (address >> 32) as u32),
            BpfInstruction(RETURN, 0, 0, ALLOW),
        ])
    }

    /// Allows the call `number` if its first argument has `flag` set.
    pub(crate) fn allow_with_flag(self, number: u64, flag: u64) -> SeccompFilter {
        self.with([
            BpfInstruction(LOAD, 0, 0, NUMBER),
            BpfInstruction(JUMP_IF_EQUAL, 0, 3, number as u32),
            BpfInstruction(LOAD, 0, 0, FIRST_ARGUMENT),
            BpfInstruction(JUMP_IF_SET, 0, 1, flag as u32),
            BpfInstruction(RETURN, 0, 0, ALLOW),
        ])
    }

    /// Takes `action` for an `mmap` that belongs in a [`MappingArea`](crate::layout::MappingArea):
    /// it leaves the address to Linux, and maps a file or at least a huge page.
    pub(crate) fn on_placed_mapping(self, action: u32) -> SeccompFilter {
        const MAP_ANONYMOUS: u32 = 0x20;
        /// `MAP_FIXED`, `MAP_32BIT` and `MAP_FIXED_NOREPLACE`.
        const RESTRICTS_ADDRESS: u32 = 0x10_0050;
        let [address, length, flags] = [0, 1, 3].map(|index| FIRST_ARGUMENT + 8 * index);
        self.with([
            BpfInstruction(LOAD, 0, 0, NUMBER),
            BpfInstruction(JUMP_IF_EQUAL, 0, 12, MMAP as u32),
            BpfInstruction(LOAD, 0, 0, address),
            BpfInstruction(JUMP_IF_EQUAL, 0, 10, 0),
            BpfInstruction(LOAD, 0, 0, address + 4),
            BpfInstruction(JUMP_IF_EQUAL, 0, 8, 0),
            BpfInstruction(LOAD, 0, 0, flags),
            BpfInstruction(JUMP_IF_SET, 6, 0, RESTRICTS_ADDRESS),
            BpfInstruction(JUMP_IF_SET, 0, 4, MAP_ANONYMOUS),
            BpfInstruction(LOAD, 0, 0, length + 4),
            BpfInstruction(JUMP_IF_EQUAL, 0, 2, 0),
            BpfInstruction(LOAD, 0, 0, length),
            BpfInstruction(JUMP_IF_AT_LEAST, 0, 1, HUGE_PAGE_BYTES as u32),
            BpfInstruction(RETURN, 0, 0, action),
        ])
    }

    /// Fails an `madvise` with [`ABSENT_ADVICE`], as a Linux without that feature does.
    pub(crate) fn refuse_absent_advice(self) -> SeccompFilter {
        let Some(advice) = ABSENT_ADVICE else {
            return self;
        };
        self.with([
            BpfInstruction(LOAD, 0, 0, NUMBER),
            BpfInstruction(JUMP_IF_EQUAL, 0, 3, MADVISE as u32),
            BpfInstruction(LOAD, 0, 0, FIRST_ARGUMENT + 8 * 2),
            BpfInstruction(JUMP_IF_EQUAL, 0, 1, advice),
            BpfInstruction(RETURN, 0, 0, fail_with(EINVAL)),
        ])
    }

    /// Takes `action` for each of the calls `numbers`.
    pub(crate) fn on(self, numbers: &[u64], action: u32) -> SeccompFilter {
        let loaded = self.with([BpfInstruction(LOAD, 0, 0, NUMBER)]);
        numbers.iter().fold(loaded, |filter, number| {
            filter.with([
                BpfInstruction(JUMP_IF_EQUAL, 0, 1, *number as u32),
                BpfInstruction(RETURN, 0, 0, action),
            ])
        })
    }

    /// Installs the filter on the calling thread, with `default` for all other calls. Returns 0 or
    /// a negated `errno`.
    pub(crate) fn install(self, default: u32) -> i64 {
        const SET_MODE_FILTER: u64 = 1;
        // Older kernels otherwise turn on slow speculation mitigations for filtered processes.
        const FLAG_SPEC_ALLOW: u64 = 4;
        let filter = self.with([BpfInstruction(RETURN, 0, 0, default)]);
        // `struct sock_fprog`: a 16-bit length, padding, and a pointer.
        let program = [filter.len as u64, filter.program.as_ptr() as u64];
        // SAFETY: The kernel only reads `program` and the instructions, which outlive the call.
        unsafe {
            syscall(PRCTL, [PR_SET_NO_NEW_PRIVS, 1]);
            let program = program.as_ptr() as u64;
            syscall(SECCOMP, [SET_MODE_FILTER, FLAG_SPEC_ALLOW, program])
        }
    }
}
