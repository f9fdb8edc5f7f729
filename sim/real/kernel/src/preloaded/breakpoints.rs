//! The simulator's side of the one-shot breakpoints that measure line coverage.

use std::sync::atomic::Ordering::Relaxed;

use rebound_preload::arch::BREAKPOINT;

use super::EmulatedKernel;

impl EmulatedKernel {
    /// Sets breakpoints at ascending distances from `aeMain`, before the server's first turn. The
    /// caller keeps to [`MAX_BREAKPOINTS`](rebound_preload::abi::MAX_BREAKPOINTS).
    pub fn set_breakpoints(&self, offsets: &[i32]) {
        for (breakpoint, offset) in self.channel.breakpoints.iter().zip(offsets) {
            breakpoint.offset.store(*offset, Relaxed);
        }
        (self.channel.breakpoint_count).store(offsets.len() as u32, Relaxed);
    }

    /// Returns whether the breakpoint at `index` has been hit, and if so sets it again in the server.
    /// No thread may be running.
    pub fn take_breakpoint_hit(&self, index: usize) -> bool {
        let breakpoint = &self.channel.breakpoints[index];
        let was_hit = breakpoint.hit.swap(false, Relaxed);
        if was_hit && let Some(server) = self.processes.get(&self.server_pid) {
            let address = self
                .code_address
                .wrapping_add_signed(breakpoint.offset.load(Relaxed).into());
            // The write fails only if the process has ended, and then it needs no breakpoint.
            let _ = server.memory.write(address, &BREAKPOINT.to_le_bytes());
        }
        was_hit
    }

    /// Returns, for each breakpoint, whether the server or one of its children has hit it.
    pub fn breakpoint_hits(&self) -> impl Iterator<Item = bool> {
        let breakpoints = self.channel.active_breakpoints().iter();
        breakpoints.map(|breakpoint| breakpoint.hit.load(Relaxed))
    }
}
