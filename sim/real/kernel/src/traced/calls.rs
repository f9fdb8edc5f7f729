//! Dispatches the system calls of a traced program, and serves those that belong to no family.

use std::sync::LazyLock;

use rebound_preload::layout::{ALLOCATION_AREA, LIBRARY_AREA};

use super::{
    TracedKernel, credentials, descriptors, filesystem, processes, shared_segments, signals,
    timers, waiting,
};
use crate::arch::{self, Sysno};
use crate::calls::{
    CallHandler, CallResult, Caller, HandlerTable, PASS_TO_LINUX, SUCCESS, returning, system_calls,
};
use crate::error::unsupported;

static HANDLERS: LazyLock<HandlerTable<TracedKernel>> = LazyLock::new(|| {
    HandlerTable::new([
        credentials::handlers(),
        descriptors::handlers(),
        filesystem::handlers(),
        processes::handlers(),
        shared_segments::handlers(),
        signals::handlers(),
        timers::handlers(),
        waiting::handlers(),
        handlers(),
    ])
});

fn handlers() -> Vec<CallHandler<TracedKernel>> {
    system_calls! { kernel: TracedKernel;
        prctl(option, value, capacity) => kernel.prctl(option, value, capacity),
        mmap() => kernel.place_mapping(),
        msync() => PASS_TO_LINUX,
        mincore() => PASS_TO_LINUX,
        mlock() => SUCCESS,
        munlock() => SUCCESS,
        mlockall() => SUCCESS,
        munlockall() => SUCCESS,
    }
}

impl TracedKernel {
    /// Makes one attempt at the call in which the current thread is stopped.
    pub(super) fn serve_call(&mut self) -> CallResult {
        if let Some(length) = self.muted_length() {
            return returning(length as i64);
        }
        let registers = self.thread().registers;
        match arch::call_of(registers.call_number()) {
            Some(number) => HANDLERS.serve(self, number, registers.arguments()),
            None => unsupported(format!("number {}", registers.call_number())),
        }
    }

    /// Chooses the address of a mapped file or a large allocation. No other `mmap` is trapped.
    fn place_mapping(&mut self) -> CallResult {
        let mut arguments = self.thread().registers.arguments();
        let [_, length, _, flags, ..] = arguments;
        let process = self.process_mut();
        arguments[0] = if flags & libc::MAP_ANONYMOUS as u64 == 0 {
            LIBRARY_AREA.next_hint(&mut process.library_offset, length)
        } else {
            ALLOCATION_AREA.next_hint(&mut process.allocation_offset, length)
        };
        returning(self.execute_on_linux(Sysno::mmap, arguments)?)
    }

    fn prctl(&mut self, option: i32, value: u64, capacity: usize) -> CallResult {
        const PR_GET_AUXV: i32 = 0x4155_5856;
        match option {
            libc::PR_SET_NAME | libc::PR_GET_NAME | libc::PR_GET_DUMPABLE => PASS_TO_LINUX,
            libc::PR_SET_PDEATHSIG => {
                self.process_mut().parent_death_signal =
                    self.signal_from_caller(value as i32, libc::SI_USER)?;
                SUCCESS
            }
            // Linux has this option only since 6.4.
            PR_GET_AUXV => {
                let vector = std::fs::read(self.process().real_proc_path("auxv"))?;
                self.memory()
                    .write(value, &vector[..vector.len().min(capacity)])?;
                returning(vector.len() as i64)
            }
            // The support table admits no other option that has an effect.
            _ => SUCCESS,
        }
    }
}

#[cfg(test)]
mod tests {
    use rebound_preload::traced::UNTRAPPED_CALLS;

    use super::*;
    use crate::support::{self, Support};

    #[test]
    fn the_table_lists_exactly_the_calls_that_are_served() {
        for number in Sysno::iter() {
            let Some(real_number) = arch::find_number(number) else {
                continue;
            };
            let is_served =
                HANDLERS.get(number).is_some() || UNTRAPPED_CALLS.contains(&real_number);
            let is_listed = matches!(
                support::of_call(number),
                Some(Support::Exact | Support::Approximate(_))
            );
            assert_eq!(is_served, is_listed, "{number}");
        }
    }
}
