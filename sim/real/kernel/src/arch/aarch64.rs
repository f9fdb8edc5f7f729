//! The kernel's definitions for Arm64.

use std::sync::LazyLock;

use rebound_preload::arch::{Registers, SERVER_TICK_NANOS, emulate_counter};
use syscalls::aarch64::Sysno as NativeSysno;

use super::Sysno;
use crate::memory::{Address, ProcessMemory};

/// The architecture's name in messages.
pub(crate) const NAME: &str = "Arm64";
/// The contents of `/proc/cpuinfo`. Implementer 0 is reserved for software.
pub(crate) const CPU_INFO: &str = "processor\t: 0\nBogoMIPS\t: 2000.00\nFeatures\t: fp asimd\n\
    CPU implementer\t: 0x00\nCPU architecture: 8\nCPU variant\t: 0x0\nCPU part\t: 0x000\n\
    CPU revision\t: 0\n\n";

/// True if `execve` undoes `PR_SET_TSC`.
pub(crate) const EXEC_ENDS_COUNTER_TRAP: bool = true;

/// The calls behind the C library's functions of these names.
pub(crate) const EPOLL_WAIT: Sysno = Sysno::epoll_pwait;
pub(crate) const RENAME: Sysno = Sysno::renameat;

/// [`mask_features`] hides `RNDR` without a call.
pub(crate) const HIDE_RANDOM_INSTRUCTIONS: Option<(Sysno, [u64; 2])> = None;

/// `PR_PAC_SET_ENABLED_KEYS` for all four address keys. Each `exec` draws them at random, and
/// compiled code signs its return addresses with them without checking for the feature.
pub(crate) const DISABLE_POINTER_KEYS: Option<(Sysno, [u64; 6])> =
    Some((Sysno::prctl, [60, 0xf, 0, 0, 0, 0]));

/// The features that Neoverse N1 and Apple M1 share, so that libraries choose the same code on
/// those and on later processors. That leaves out the ID registers, `RNDR`, SVE, SME, BTI and MTE.
const VISIBLE_FEATURES: u64 = libc::HWCAP_FP
    | libc::HWCAP_ASIMD
    | libc::HWCAP_AES
    | libc::HWCAP_PMULL
    | libc::HWCAP_SHA1
    | libc::HWCAP_SHA2
    | libc::HWCAP_CRC32
    | libc::HWCAP_ATOMICS
    | libc::HWCAP_FPHP
    | libc::HWCAP_ASIMDHP
    | libc::HWCAP_ASIMDRDM
    | libc::HWCAP_LRCPC
    | libc::HWCAP_ASIMDDP;

/// Returns the value that a program sees for an entry of the auxiliary vector.
pub(crate) fn mask_features(key: u64, value: u64) -> u64 {
    const AT_HWCAP3: u64 = 29;
    const AT_HWCAP4: u64 = 30;
    match key {
        libc::AT_HWCAP => value & VISIBLE_FEATURES,
        libc::AT_HWCAP2 | AT_HWCAP3 | AT_HWCAP4 => 0,
        _ => value,
    }
}

/// The calls by their real numbers.
static CALLS: LazyLock<Vec<Option<Sysno>>> = LazyLock::new(|| {
    let call_with = |number| match NativeSysno::new(number)?.name() {
        "fstatat" => Some(Sysno::newfstatat),
        name => name.parse().ok(),
    };
    (0..NativeSysno::table_size()).map(call_with).collect()
});

pub(crate) fn call_of(number: i64) -> Option<Sysno> {
    *CALLS.get(number as usize)?
}

pub(crate) fn find_number(call: Sysno) -> Option<u64> {
    let number = CALLS.iter().position(|other| *other == Some(call))?;
    Some(number as u64)
}

/// Converts the last two arguments of `clone` to or from the order `child_tid`, `tls`.
pub(crate) fn reorder_clone_arguments([fourth, fifth]: [Address; 2]) -> [Address; 2] {
    [fifth, fourth]
}

/// Returns whether a single step executes the instruction at `address` as a free run would.
pub(crate) fn can_step(memory: &ProcessMemory, address: Address) -> bool {
    let Ok(instruction) = memory.read_u32(address) else {
        // The step reports the fault.
        return true;
    };

    // `svc` and `brk` need the transport.
    let raises_exception = instruction >> 24 == 0xd4;
    // Each step clears the exclusive monitor, so such a store would always fail. Its retries would
    // look like a spin, although the thread is about to make progress.
    let is_store_exclusive = instruction & 0x3fe0_0000 == 0x0800_0000;
    let is_store_exclusive_pair = instruction & 0xbfe0_0000 == 0x8820_0000;
    !(raises_exception || is_store_exclusive || is_store_exclusive_pair)
}

/// Executes the next instruction if it reads the time counter or its frequency, and returns whether
/// it does.
pub(crate) fn emulate_instruction(
    registers: &mut Registers,
    memory: &ProcessMemory,
    is_server: bool,
    read_clock: impl Fn() -> u64,
) -> bool {
    let Ok(instruction) = memory.read_u32(registers.instruction_pointer) else {
        return false;
    };
    let tick_nanos = if is_server { SERVER_TICK_NANOS } else { 1 };

    let is_emulated = emulate_counter(instruction, &mut registers.general, tick_nanos, read_clock);
    if is_emulated {
        registers.instruction_pointer += size_of_val(&instruction) as u64;
    }
    is_emulated
}
