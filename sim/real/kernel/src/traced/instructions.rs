//! Emulation of the instructions that reveal the real time or the real processor. They trap as
//! `SIGSEGV`.

use std::io;

use super::TracedKernel;
use crate::arch;
use crate::calls::Caller;

impl TracedKernel {
    /// Executes the current thread's next instruction if it is one of those, and returns whether it is.
    pub(super) fn emulate_instruction(&mut self) -> io::Result<bool> {
        let tracee = self.thread().tracee;
        let mut registers = tracee.registers()?;
        let is_server = self.current_profile().is_some();
        let read_clock = || self.shared.clock.read();

        let is_emulated =
            arch::emulate_instruction(&mut registers, self.memory(), is_server, read_clock);
        if is_emulated {
            tracee.set_registers(&registers)?;
        }
        Ok(is_emulated)
    }
}
