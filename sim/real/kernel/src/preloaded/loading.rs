//! Connects the [`loader`] to the guest of a server that has just been spawned.

use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::atomic::Ordering::Relaxed;

use rebound_preload::abi::request::{ENTER, HELLO, LOADING};
use rebound_preload::layout::STACK_BYTES;
use rebound_preload::mapping_base::MappingBase;
use rustix::process::{Pid, Resource, Rlimit, prlimit};

use super::{EmulatedKernel, process};
use crate::arch;
use crate::entropy::SeededEntropy;
use crate::error::{KernelError, ProcessExit};
use crate::loader::{self, AuxiliaryValues};

impl EmulatedKernel {
    /// Moves the server to fixed addresses, and returns the arguments of its [`HELLO`].
    pub(super) fn load_server(
        &self,
        program: &Path,
        directory: &Path,
        seed: u64,
        address_salt: u64,
    ) -> Result<[u64; 6], KernelError> {
        let [real_pid, ..] = self.await_request(LOADING, directory)?;
        // To lower the base of its mappings, the server was started with a huge stack limit.
        if MappingBase::of_children() == MappingBase::Lowered {
            // The C library sizes the stacks of threads by the real limit. The call fails if a
            // wrapper script has set a smaller one, which then stays.
            let pid = Pid::from_raw(real_pid as i32);
            let limit = Rlimit {
                current: Some(STACK_BYTES),
                maximum: Some(STACK_BYTES),
            };
            let _ = prlimit(pid, Resource::Stack, limit);
        }

        let values = AuxiliaryValues {
            program: program.as_os_str().as_bytes(),
            random_bytes: &SeededEntropy::new(seed).next_bytes(16),
            vdso: None,
        };
        let entry = loader::reload(
            real_pid as i32,
            &values,
            address_salt,
            STACK_BYTES,
            &mut |number, arguments| {
                self.instruct_guest(arch::number_of(number), &arguments);
                let [_, result, ..] = self.await_request(LOADING, directory)?;
                Ok(result as i64)
            },
        )?;

        self.instruct_guest(ENTER, &[entry.instruction, entry.stack]);
        self.await_request(HELLO, directory)
    }

    fn instruct_guest(&self, number: u64, arguments: &[u64]) {
        self.channel.call.store(number, Relaxed);
        for (register, argument) in self.channel.arguments.iter().zip(arguments) {
            register.store(*argument, Relaxed);
        }
        self.grant_turn(0);
    }

    fn await_request(&self, number: u64, directory: &Path) -> Result<[u64; 6], KernelError> {
        let request = self.await_call(None)?.filter(|call| call.number == number);
        request.map(|call| call.arguments).ok_or_else(|| {
            let status = process::exit_of(self.spawned_pid).unwrap_or(ProcessExit::Unknown);
            process::not_hosted_error(status, directory)
        })
    }
}
