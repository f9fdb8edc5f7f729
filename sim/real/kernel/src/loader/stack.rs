//! The stack of a new process, as the System V ABI defines it.

use std::env::consts::ARCH;
use std::ops::Range;
use std::{fs, io};

use rebound_preload::layout::CEILING;

use super::AuxiliaryValues;
use super::elf::ElfImage;
use crate::arch;
use crate::memory::{Address, words_to_bytes};

/// The strings and the vectors each take a multiple of this size, so that the length of a path or of
/// the environment does not move the program's stack frames.
const BLOCK_BYTES: u64 = 64 << 10;

/// The contents of a new stack, and their addresses.
pub(super) struct InitialStack {
    pub(super) pointer: Address,
    /// `argc`, `argv`, `envp` and the auxiliary vector, which begin at `pointer`.
    pub(super) vectors: Vec<u8>,
    /// The bytes that the vectors point to, which begin with the arguments.
    pub(super) strings: Vec<u8>,
    pub(super) arguments: Range<Address>,
    pub(super) environment: Range<Address>,
    pub(super) auxiliary_vector: Range<Address>,
}

/// Returns the addresses of consecutive C strings that begin at `start`.
fn string_addresses(strings: &[u8], mut start: Address) -> Vec<Address> {
    let ends = memchr::memchr_iter(0, strings).map(move |index| start + index as u64 + 1);
    ends.map(|end| std::mem::replace(&mut start, end)).collect()
}

impl InitialStack {
    /// Copies the arguments, the environment and the auxiliary vector that Linux has given a process.
    pub(super) fn build(
        real_pid: i32,
        executable: &ElfImage,
        interpreter: Option<&ElfImage>,
        values: &AuxiliaryValues<'_>,
    ) -> io::Result<InitialStack> {
        let read = |name: &str| fs::read(format!("/proc/{real_pid}/{name}"));
        let argument_text = read("cmdline")?;
        let environment_text = read("environ")?;

        // The strings are at the top of the stack.
        let program = [values.program, b"\0"].concat();
        let platform = [ARCH.as_bytes(), b"\0"].concat();
        let parts = [
            &argument_text,
            &environment_text,
            &program,
            &platform,
            values.random_bytes,
        ];
        let strings = parts.concat();
        // The rounding keeps the length of a path or of the environment from moving stack frames.
        let mut next = CEILING - (strings.len() as u64).next_multiple_of(BLOCK_BYTES);
        let [arguments, environment, program, platform, random] = parts.map(|part| {
            let start = next;
            next += part.len() as u64;
            start..next
        });

        // Below them are `argc`, `argv`, `envp` and the auxiliary vector.
        let argv = string_addresses(&argument_text, arguments.start);
        let envp = string_addresses(&environment_text, environment.start);
        let mut words = [&[argv.len() as u64], &argv[..], &[0], &envp, &[0]].concat();
        let auxiliary_offset = size_of_val(&words[..]) as u64;
        if let Some(vdso) = values.vdso {
            words.extend([libc::AT_SYSINFO_EHDR, vdso]);
        }

        // Linux's entries are copied, with the addresses of the new layout.
        for entry in read("auxv")?.as_chunks::<8>().0.as_chunks::<2>().0 {
            let [key, original] = entry.map(u64::from_le_bytes);
            let value = match key {
                // The real vDSO is left out. Its replacement, if there is one, was added above.
                libc::AT_SYSINFO_EHDR => continue,
                libc::AT_PHDR => executable.program_headers,
                libc::AT_ENTRY => executable.entry,
                libc::AT_BASE => interpreter.map_or(0, |image| image.bias),
                libc::AT_EXECFN => program.start,
                libc::AT_PLATFORM => platform.start,
                libc::AT_RANDOM => random.start,
                _ => arch::mask_features(key, original),
            };
            words.extend([key, value]);
        }

        let vectors = words_to_bytes(&words);
        let pointer = arguments.start - (vectors.len() as u64).next_multiple_of(BLOCK_BYTES);
        Ok(InitialStack {
            pointer,
            auxiliary_vector: pointer + auxiliary_offset..pointer + vectors.len() as u64,
            vectors,
            strings,
            arguments,
            environment,
        })
    }
}
