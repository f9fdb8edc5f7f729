//! The kernel's definitions for x86-64.

use rebound_preload::arch::{Registers, cpuid};

use super::Sysno;
use crate::memory::{Address, ProcessMemory};

/// The architecture's name in messages.
pub(crate) const NAME: &str = "x86-64";
/// The contents of `/proc/cpuinfo`.
pub(crate) const CPU_INFO: &str = "processor\t: 0\nmodel name\t: Rebound @ 1.00GHz\ncpu MHz\t\t: 1000.000\nflags\t\t: fpu constant_tsc\n\n";

/// True if `execve` undoes `PR_SET_TSC`.
pub(crate) const EXEC_ENDS_COUNTER_TRAP: bool = false;

/// The calls behind the C library's functions of these names.
pub(crate) const EPOLL_WAIT: Sysno = Sysno::epoll_wait;
pub(crate) const RENAME: Sysno = Sysno::rename;

/// The call without which a program can discover `RDRAND`: `ARCH_SET_CPUID` makes `cpuid` trap.
pub(crate) const HIDE_RANDOM_INSTRUCTIONS: Option<(Sysno, [u64; 2])> =
    Some((Sysno::arch_prctl, [0x1012, 0]));

/// The processor does not sign pointers.
pub(crate) const DISABLE_POINTER_KEYS: Option<(Sysno, [u64; 6])> = None;

/// Returns the value that a program sees for an entry of the auxiliary vector.
pub(crate) fn mask_features(_key: u64, value: u64) -> u64 {
    value
}

pub(crate) fn call_of(number: i64) -> Option<Sysno> {
    Sysno::new(number as usize)
}

pub(crate) fn find_number(call: Sysno) -> Option<u64> {
    Some(call.id() as u64)
}

/// Converts the last two arguments of `clone` to or from the order `child_tid`, `tls`.
pub(crate) fn reorder_clone_arguments(arguments: [Address; 2]) -> [Address; 2] {
    arguments
}

/// Returns whether a single step executes the instruction at `address` as a free run would.
pub(crate) fn can_step(memory: &ProcessMemory, address: Address) -> bool {
    // `syscall` and `int3` need the transport, and `pushf` would show the trap flag.
    !matches!(
        memory.read(address, 2).as_deref(),
        Ok([0x0f, 0x05] | [0xcc | 0x9c, _])
    )
}

/// Returns the result of `cpuid` without the sources of randomness and the identity of the core.
fn masked_cpuid(leaf: u32, subleaf: u32) -> [u32; 4] {
    const RDRAND: u32 = 1 << 30;
    const RTM_AND_RDSEED: u32 = 1 << 11 | 1 << 18;
    const RDPID: u32 = 1 << 22;
    const APIC_ID: u32 = 0xff << 24;
    let [eax, ebx, ecx, edx] = cpuid(leaf, subleaf);
    match (leaf, subleaf) {
        (1, _) => [eax, ebx & !APIC_ID, ecx & !RDRAND, edx],
        (7, 0) => [eax, ebx & !RTM_AND_RDSEED, ecx & !RDPID, edx],
        // The topology leaves have the x2APIC ID in `edx`.
        (0xb | 0x1f | 0x8000_0026, _) => [eax, ebx, ecx, 0],
        // AMD's core and node IDs.
        (0x8000_001e, _) => [0; 4],
        _ => [eax, ebx, ecx, edx],
    }
}

/// Executes the next instruction if it is `cpuid`, `rdtsc` or `rdtscp`, and returns whether it is.
pub(crate) fn emulate_instruction(
    registers: &mut Registers,
    memory: &ProcessMemory,
    _is_server: bool,
    read_clock: impl Fn() -> u64,
) -> bool {
    // The time stamp counter runs at 1 GHz.
    let read_counter = || {
        let now = read_clock();
        (now & u64::from(u32::MAX), now >> 32)
    };
    let code = memory.read(registers.instruction_pointer, 3);

    registers.instruction_pointer += match code.as_deref() {
        Ok([0x0f, 0xa2, _]) => {
            [registers.rax, registers.rbx, registers.rcx, registers.rdx] =
                masked_cpuid(registers.rax as u32, registers.rcx as u32).map(u64::from);
            2
        }
        Ok([0x0f, 0x31, _]) => {
            (registers.rax, registers.rdx) = read_counter();
            2
        }
        Ok([0x0f, 0x01, 0xf9]) => {
            (registers.rax, registers.rdx) = read_counter();
            registers.rcx = 0;
            3
        }
        _ => return false,
    };
    true
}
