//! The parts of the kernel that depend on the processor's architecture.

#[cfg(target_arch = "aarch64")]
mod aarch64;
#[cfg(target_arch = "x86_64")]
mod x86_64;

/// The name of a system call. Every architecture uses the list of x86-64, which is the longest, so
/// an ID only indexes tables. [`call_of`] and [`number_of`] convert from and to real numbers.
pub(crate) use syscalls::x86_64::Sysno;

#[cfg(target_arch = "aarch64")]
pub(crate) use self::aarch64::*;
#[cfg(target_arch = "x86_64")]
pub(crate) use self::x86_64::*;

/// Returns the real number of a call that every architecture has.
pub(crate) fn number_of(call: Sysno) -> u64 {
    find_number(call).unwrap_or_else(|| panic!("{NAME} has no system call {call}"))
}
