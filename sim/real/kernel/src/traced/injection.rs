//! Makes a traced thread execute system calls of the kernel's choice, in place of its own.

use rebound_preload::traced::TraceeStatus;
use rustix::io::Errno;

use super::TracedKernel;
use super::tracer::unexpected_stop;
use crate::arch::{self, Sysno};
use crate::error::{CallError, KernelError};

impl TracedKernel {
    /// Makes Linux execute this call instead of the current one, up to its first stop.
    pub(super) fn start_on_linux<const N: usize>(
        &mut self,
        number: Sysno,
        arguments: [u64; N],
    ) -> Result<TraceeStatus, KernelError> {
        let thread = self.thread();
        let tracee = thread.tracee;
        let call = thread
            .registers
            .with_call(arch::number_of(number), arguments);
        if std::mem::replace(&mut thread.has_left_call, true) {
            // The filter need not trap `call`, so the thread enters one that it does trap.
            self.tracer
                .enter_call_again(tracee, call.with_call(arch::number_of(Sysno::getpid), []))?;
        }
        self.tracer.start_call(tracee, &call)
    }

    /// Returns the result of the call that Linux has ended with `status`.
    pub(super) fn result_from_linux(&mut self, status: TraceeStatus) -> Result<i64, CallError> {
        if status != TraceeStatus::CallExit {
            return Err(unexpected_stop(status).into());
        }
        match self.thread().tracee.registers()?.result() {
            error @ -4_095..0 => Err(match Errno::from_raw_os_error(-error as i32) {
                // The other errors, such as `EMFILE`, can be the program's own doing.
                errno @ (Errno::NOSPC | Errno::DQUOT | Errno::NFILE) => {
                    KernelError::Exhausted(errno.into()).into()
                }
                errno => errno.into(),
            }),
            result => Ok(result),
        }
    }

    /// Makes Linux execute this call instead of the current one.
    pub(super) fn execute_on_linux<const N: usize>(
        &mut self,
        number: Sysno,
        arguments: [u64; N],
    ) -> Result<i64, CallError> {
        let status = self.start_on_linux(number, arguments)?;
        self.result_from_linux(status)
    }
}
