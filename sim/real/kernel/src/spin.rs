//! Recognizes a thread that spins until another thread changes memory.
//!
//! A real timer decides when to look, but not what is found. A thread counts as spinning only if one
//! round of its loop restores all registers and all memory, so that it would repeat forever. It then
//! stops at one fixed point of the loop, wherever the timer has caught it.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;

use rebound_preload::traced::{Registers, Tracee, TraceeStatus};
use xxhash_rust::xxh3::Xxh3;

use crate::arch;
use crate::memory::ProcessMemory;
use crate::procfs;

/// The longest loop that is recognized.
const MAX_INSTRUCTIONS: usize = 200;
const PAGE: usize = 4_096;
/// A sanitizer's shadow memory is larger, and has too many pages to look up.
const MAX_MAPPING_BYTES: u64 = 64 << 30;

/// The result of stepping through a thread's instructions.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum SpinProbe {
    Spinning,
    Progressing,
    /// An instruction has stopped the thread for another reason, which the caller must handle.
    Stopped(TraceeStatus),
}

/// Examines a thread that `ptrace` has stopped. No other thread of its machine may be running.
pub(crate) fn probe(tracee: Tracee, memory: &ProcessMemory) -> io::Result<SpinProbe> {
    // Linux would remove the program's handler if a step raised `SIGTRAP` while that is blocked.
    let mask = tracee.signal_mask()?;
    tracee.set_signal_mask(mask & !(1 << (libc::SIGTRAP - 1)))?;
    let outcome = match park_in_cycle(tracee, memory) {
        Ok(()) => SpinProbe::Spinning,
        Err(ProbeEnd::Progressing) => SpinProbe::Progressing,
        Err(ProbeEnd::Stopped(status)) => SpinProbe::Stopped(status),
        Err(ProbeEnd::Failed(error)) => return Err(error),
    };
    tracee.set_signal_mask(mask).map(|()| outcome)
}

enum ProbeEnd {
    Progressing,
    Stopped(TraceeStatus),
    Failed(io::Error),
}

impl From<io::Error> for ProbeEnd {
    fn from(error: io::Error) -> ProbeEnd {
        ProbeEnd::Failed(error)
    }
}

fn step(tracee: Tracee, memory: &ProcessMemory) -> Result<Registers, ProbeEnd> {
    let registers = tracee.registers()?;
    let is_in_call = registers.call_number() >= 0;
    if is_in_call || !arch::can_step(memory, registers.instruction_pointer) {
        return Err(ProbeEnd::Progressing);
    }
    let status = tracee.step()?;
    if status != TraceeStatus::Signal(libc::SIGTRAP) {
        return Err(ProbeEnd::Stopped(status));
    }
    Ok(tracee.registers()?)
}

fn park_in_cycle(tracee: Tracee, memory: &ProcessMemory) -> Result<(), ProbeEnd> {
    let mut seen = Vec::new();
    let cycle = loop {
        let registers = step(tracee, memory)?;
        if let Some(start) = seen.iter().position(|earlier| *earlier == registers) {
            break &seen[start..];
        }
        if seen.len() == MAX_INSTRUCTIONS {
            return Err(ProbeEnd::Progressing);
        }
        seen.push(registers);
    };

    // A loop that counts in memory can repeat its registers at one instruction. Another round rules
    // that out before the hash, which reads the whole process.
    repeat_cycle(tracee, memory, cycle)?;

    let before = hash_of_state(tracee, memory)?;
    repeat_cycle(tracee, memory, cycle)?;
    if hash_of_state(tracee, memory)? != before {
        return Err(ProbeEnd::Progressing);
    }
    // The cycle's registers are all different, so their minimum names one point of it.
    let distance = (0..cycle.len())
        .min_by_key(|index| cycle[*index])
        .unwrap_or(0);
    (0..distance).try_for_each(|_| step(tracee, memory).map(drop))
}

/// Steps through one round from the cycle's start, and fails unless all registers repeat.
fn repeat_cycle(
    tracee: Tracee,
    memory: &ProcessMemory,
    cycle: &[Registers],
) -> Result<(), ProbeEnd> {
    for expected in cycle[1..].iter().chain(&cycle[..1]) {
        if step(tracee, memory)? != *expected {
            return Err(ProbeEnd::Progressing);
        }
    }
    Ok(())
}

/// Hashes the vector registers, and every writable page that is in memory or swapped out.
fn hash_of_state(tracee: Tracee, memory: &ProcessMemory) -> Result<u128, ProbeEnd> {
    const PAGES_PER_READ: usize = 64;
    let directory = format!("/proc/{}", tracee.real_id());
    let page_map = File::open(format!("{directory}/pagemap"))?;
    let mut hasher = Xxh3::new();
    hasher.update(&tracee.vector_registers()?);
    for line in String::from_utf8_lossy(&fs::read(format!("{directory}/maps"))?).lines() {
        let Some((mut address, end)) = writable_range(line) else {
            continue;
        };
        if end - address > MAX_MAPPING_BYTES {
            return Err(ProbeEnd::Progressing);
        }
        let mut entries = vec![[0; 8]; (end - address) as usize / PAGE];
        page_map.read_exact_at(entries.as_flattened_mut(), address / PAGE as u64 * 8)?;
        // The two highest bits of an entry mean "present" and "swapped".
        let exists = |entry: &[u8; 8]| u64::from_le_bytes(*entry) >> 62 != 0;
        let runs = entries.chunk_by(|entry, next| exists(entry) == exists(next));
        for pages in runs.flat_map(|run| run.chunks(PAGES_PER_READ)) {
            if exists(&pages[0]) {
                hasher.update(&memory.read(address, pages.len() * PAGE)?);
            }
            address += (pages.len() * PAGE) as u64;
        }
    }
    Ok(hasher.digest128())
}

/// Parses a line of `/proc/PID/maps`.
fn writable_range(line: &str) -> Option<(u64, u64)> {
    let range = procfs::mapped_range(line)?;
    let permissions = line.split(' ').nth(1)?;
    permissions
        .contains('w')
        .then_some((range.start, range.end))
}
