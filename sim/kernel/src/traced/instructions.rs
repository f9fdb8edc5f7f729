//! Emulation of the instructions that reveal the real time or the real processor. They trap as
//! `SIGSEGV`.

use std::io;

use rebound_preload::traced::cpuid;

use super::TracedKernel;
use crate::calls::Caller;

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

impl TracedKernel {
    /// Executes the current thread's next instruction if it is `cpuid`, `rdtsc` or `rdtscp`, and
    /// returns whether it is.
    pub(super) fn emulate_instruction(&mut self) -> io::Result<bool> {
        let tracee = self.thread().tracee;
        let mut registers = tracee.registers()?;
        // The time stamp counter runs at 1 GHz.
        let read_counter = || {
            let now = self.shared.clock.read();
            (now & u64::from(u32::MAX), now >> 32)
        };
        registers.rip += match self.memory().read(registers.rip, 3).as_deref() {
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
                ((registers.rax, registers.rdx), registers.rcx) = (read_counter(), 0);
                3
            }
            _ => return Ok(false),
        };
        tracee.set_registers(&registers).map(|()| true)
    }
}
