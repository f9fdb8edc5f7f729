//! The library that Rebound preloads into an unmodified Valkey or Redis server.
//!
//! The library takes over the server's clock and forwards its system calls to the simulator, which
//! acts as the kernel. A seccomp filter traps the calls that do not pass through an overridden libc
//! function. Only one thread runs at a time, either a server's or the simulator's.
//!
//! The crate is compiled twice. With `--cfg preload` it is the *guest*: a `no_std` shared library.
//! Otherwise it is the simulator's safe interface to that library: [`LIBRARY`], [`SharedMemoryChannel`] and
//! [`PreloadProcessBuilder`]. On platforms other than Linux on x86-64 or Arm64 the crate is empty.

#![cfg(all(
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64")
))]
#![cfg_attr(preload, no_std)]

/// Defines constants of one type.
macro_rules! constants {
    ($type:ty: $($name:ident = $value:expr),* $(,)?) => {
        $(pub(crate) const $name: $type = $value;)*
    };
}

pub mod abi;
pub mod arch;
#[cfg(not(preload))]
mod channel;
#[cfg(not(preload))]
mod clock_page;
#[cfg(preload)]
mod guest;
pub mod layout;
#[cfg(not(preload))]
pub mod mapping_base;
#[cfg(any(preload, test))]
mod paths;
#[cfg(not(preload))]
pub mod platform;
mod seccomp;
#[cfg(not(preload))]
mod spawn;
mod syscall;
#[cfg(not(preload))]
pub mod traced;
#[cfg(not(preload))]
pub mod trap_sharing;

#[cfg(not(preload))]
pub use {channel::SharedMemoryChannel, spawn::PreloadProcessBuilder};

/// The guest, as an ELF shared object.
#[cfg(not(preload))]
pub static LIBRARY: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/librebound_preload.so"));

#[cfg(test)]
mod tests {
    use super::LIBRARY;

    /// Reads a little-endian field of the ELF file.
    fn field(offset: usize, bytes: usize) -> usize {
        let digits = LIBRARY[offset..][..bytes].iter().rev();
        digits.fold(0, |value, byte| value << 8 | usize::from(*byte))
    }

    #[test]
    fn the_guest_maps_32_pages_whatever_its_code_size() {
        const PT_LOAD: usize = 1;
        let (e_phoff, e_phentsize, e_phnum) = (field(32, 8), field(54, 2), field(56, 2));
        let ends = (0..e_phnum)
            .map(|index| e_phoff + index * e_phentsize)
            .filter(|header| field(*header, 4) == PT_LOAD)
            // `p_vaddr` plus `p_memsz`
            .map(|header| field(header + 16, 8) + field(header + 40, 8));
        assert_eq!(ends.max().map(|end| end.div_ceil(4_096)), Some(32));
    }
}
