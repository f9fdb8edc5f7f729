//! Emulation of the system calls that query system information. Every simulated machine gives the
//! same answers, because they reach `INFO` and travel over the network from there.

use std::io;

use rebound_preload::abi::{DATA_DIRECTORY, MAX_FDS};
use rustix::io::Errno;
use syscalls::Sysno;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::EmulatedKernel;
use super::calls::{SUCCESS, SyscallError, SyscallOutcome, SyscallResult, unsupported};
use super::memory::ProcessMemory;

/// The seeded source behind `/dev/urandom` and `getrandom`.
pub(crate) struct SeededEntropy {
    seed: u64,
    counter: u64,
}

impl SeededEntropy {
    pub(crate) fn new(seed: u64) -> SeededEntropy {
        SeededEntropy { seed, counter: 0 }
    }

    pub(crate) fn next_u64(&mut self) -> u64 {
        self.counter += 1;
        xxh3_64_with_seed(&self.counter.to_le_bytes(), self.seed)
    }

    pub(crate) fn next_bytes(&mut self, count: usize) -> Vec<u8> {
        let words = std::iter::repeat_with(|| self.next_u64());
        words.flat_map(u64::to_le_bytes).take(count).collect()
    }
}

pub(crate) fn words_to_bytes(values: &[u64]) -> Vec<u8> {
    values
        .iter()
        .flat_map(|value| value.to_le_bytes())
        .collect()
}

/// Returns a `struct rlimit`.
fn rlimit_struct(resource: u64) -> Vec<u8> {
    const RLIMIT_STACK: u32 = 3;
    const RLIMIT_NOFILE: u32 = 7;
    let value = match resource as u32 {
        RLIMIT_STACK => 8 << 20,
        RLIMIT_NOFILE => MAX_FDS as u64,
        _ => u64::MAX,
    };
    words_to_bytes(&[value, value])
}

/// Returns a `struct utsname`.
fn utsname_struct(host_name: &str) -> Vec<u8> {
    let fields = ["Linux", host_name, "6.1.0", "#1", "x86_64", "(none)"];
    (fields
        .iter()
        .flat_map(|field| field.bytes().take(64).chain([0; 65]).take(65)))
    .collect()
}

/// Returns a `struct sysinfo` with 16 GiB of memory, all free.
fn sysinfo_struct() -> Vec<u8> {
    words_to_bytes(&[0, 0, 0, 0, 16 << 30, 16 << 30, 0, 0, 0, 0, 1, 0, 0, 1])
}

/// Serves a call that asks about the machine. Returns `None` for any other call.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "Linux has hundreds of calls"
)]
pub(crate) fn describe_machine(
    memory: &ProcessMemory,
    entropy: &mut SeededEntropy,
    host_name: &str,
    number: Sysno,
    [first, second, third, fourth, ..]: [u64; 6],
) -> Option<io::Result<i64>> {
    let (address, bytes, result) = match number {
        Sysno::getrandom => {
            let count = second.min(1 << 20);
            (first, entropy.next_bytes(count as usize), count as i64)
        }
        Sysno::getrusage => (second, vec![0; 144], 0),
        Sysno::times => (first, vec![0; 32], 0),
        Sysno::uname => (first, utsname_struct(host_name), 0),
        Sysno::sysinfo => (first, sysinfo_struct(), 0),
        Sysno::getrlimit => (second, rlimit_struct(first), 0),
        Sysno::prlimit64 => (fourth, rlimit_struct(second), 0),
        Sysno::clock_getres => (second, words_to_bytes(&[0, 1]), 0),
        // One processor, number 0.
        Sysno::sched_getaffinity => (third, words_to_bytes(&[1]), 8),
        Sysno::getcpu => (first, vec![0; 4], 0),
        Sysno::setrlimit | Sysno::sched_setaffinity => return Some(Ok(0)),
        _ => return None,
    };
    Some(memory.write(address, &bytes).map(|()| result))
}

/// Serves `getcwd` with the answer `path`.
pub(crate) fn write_working_directory(
    memory: &ProcessMemory,
    path: &[u8],
    [to, capacity, ..]: [u64; 6],
) -> Result<i64, SyscallError> {
    if capacity <= path.len() as u64 {
        return Err(Errno::RANGE.into());
    }
    memory.write(to, &[path, &[0]].concat())?;
    Ok(path.len() as i64 + 1)
}

impl EmulatedKernel {
    /// Serves a server's call that asks about the machine. Returns `None` for any other call.
    pub(crate) fn information_call(
        &mut self,
        pid: u32,
        number: Sysno,
        arguments: [u64; 6],
    ) -> Option<SyscallResult> {
        if number == Sysno::setitimer {
            return Some(self.set_timer(pid, arguments[1]));
        }
        let memory = &self.processes[&pid].memory;
        let result = if number == Sysno::getcwd {
            write_working_directory(memory, DATA_DIRECTORY.as_bytes(), arguments)
        } else {
            describe_machine(memory, &mut self.entropy, "rebound", number, arguments)?
                .map_err(Into::into)
        };
        Some(result.map(SyscallOutcome::Return))
    }

    /// Accepts only the call that disarms a timer, which Valkey makes while its watchdog is off.
    fn set_timer(&mut self, pid: u32, value: u64) -> SyscallResult {
        if value == 0 || self.memory(pid).read_words(value)? == [0; 4] {
            SUCCESS
        } else {
            unsupported("setitimer (for watchdog-period)")
        }
    }
}
