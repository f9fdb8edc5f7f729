//! Dispatches the system calls of a traced program.

use rebound_preload::traced::TraceeStatus;
use rustix::io::Errno;
use syscalls::Sysno;

use super::error::TracedCallError;
use super::tracer::unexpected_stop;
use super::{TracedKernel, TracedKernelError};
use crate::system::describe_machine;

/// The outcome of one attempt at a system call.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum CallDisposition {
    Return(i64),
    /// The call returns this result, and the scheduler chooses a thread again.
    Yield(i64),
    /// Linux executes the call as it is.
    PassToLinux,
    /// The handler has blocked or ended the thread, or has set its registers.
    Reschedule,
}

pub(super) type TracedCallResult = Result<CallDisposition, TracedCallError>;

pub(super) const SUCCESS: TracedCallResult = Ok(CallDisposition::Return(0));
pub(super) const PASS_TO_LINUX: TracedCallResult = Ok(CallDisposition::PassToLinux);

pub(super) fn unsupported<T>(call: impl Into<String>) -> Result<T, TracedCallError> {
    Err(TracedCallError::Unsupported(call.into()))
}

/// Calls that touch only the caller's memory or open files, and are too rare for the filter.
#[rustfmt::skip]
const HARMLESS_CALLS: &[Sysno] = &[
    Sysno::msync, Sysno::mincore, Sysno::rt_sigpending, Sysno::getresuid, Sysno::getresgid,
    Sysno::preadv, Sysno::ftruncate,
];

/// Calls that succeed without an effect. A program's files do not outlive its machine.
#[rustfmt::skip]
const IGNORED_CALLS: &[Sysno] = &[
    Sysno::fsync, Sysno::fdatasync, Sysno::sync, Sysno::syncfs, Sysno::sync_file_range,
    Sysno::fadvise64, Sysno::readahead, Sysno::chown, Sysno::fchown, Sysno::lchown, Sysno::fchownat,
    Sysno::mlock, Sysno::munlock, Sysno::mlockall, Sysno::munlockall, Sysno::setpriority,
    Sysno::sched_getscheduler, Sysno::sched_setscheduler, Sysno::sched_get_priority_min,
    Sysno::sched_get_priority_max, Sysno::getgroups, Sysno::setgroups, Sysno::setuid, Sysno::setgid,
    Sysno::setresuid, Sysno::setresgid, Sysno::listxattr, Sysno::llistxattr, Sysno::flistxattr,
];

/// Calls that older kernels lack. Runtimes probe for them and fall back, so they are not reported.
#[rustfmt::skip]
const OPTIONAL_CALLS: &[Sysno] = &[
    Sysno::clone3, Sysno::rseq, Sysno::io_uring_setup, Sysno::statx, Sysno::openat2,
    Sysno::pidfd_open, Sysno::pkey_alloc, Sysno::copy_file_range, Sysno::fchmodat2,
    Sysno::get_mempolicy, Sysno::mbind, Sysno::capget, Sysno::sched_getparam,
];

/// Calls that a file system need not support.
#[rustfmt::skip]
const OPTIONAL_FILE_CALLS: &[Sysno] = &[
    Sysno::getxattr, Sysno::lgetxattr, Sysno::fgetxattr, Sysno::setxattr, Sysno::lsetxattr,
    Sysno::fsetxattr, Sysno::fallocate,
];

impl TracedKernel {
    /// Makes one attempt at the call in which the current thread is stopped.
    pub(super) fn serve_call(&mut self) -> TracedCallResult {
        let registers = self.thread().registers;
        let Some(number) = Sysno::new(registers.orig_rax as usize) else {
            return unsupported(format!("number {}", registers.orig_rax));
        };
        let arguments = registers.arguments();
        let families = [
            Self::transfer_call,
            Self::polling_call,
            Self::process_call,
            Self::time_call,
            Self::descriptor_call,
            Self::file_call,
            Self::signal_call,
            Self::machine_call,
        ];
        let served = families
            .iter()
            .find_map(|serve| serve(self, number, arguments));
        served.unwrap_or_else(|| unsupported(number.name()))
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "Linux has hundreds of calls"
    )]
    fn machine_call(&mut self, number: Sysno, arguments: [u64; 6]) -> Option<TracedCallResult> {
        Some(match number {
            Sysno::prctl => self.prctl(arguments),
            Sysno::getuid | Sysno::geteuid | Sysno::getgid | Sysno::getegid => {
                Ok(CallDisposition::Return(self.user?.into()))
            }
            // The call returns 20 minus the nice value.
            Sysno::getpriority => Ok(CallDisposition::Return(20)),
            // Callers fall back to `read` and `write`.
            Sysno::sendfile | Sysno::splice => Err(Errno::INVAL.into()),
            _ if HARMLESS_CALLS.contains(&number) => PASS_TO_LINUX,
            _ if IGNORED_CALLS.contains(&number) => SUCCESS,
            _ if OPTIONAL_CALLS.contains(&number) => Err(Errno::NOSYS.into()),
            _ if OPTIONAL_FILE_CALLS.contains(&number) => Err(Errno::OPNOTSUPP.into()),
            _ => {
                let memory = &self.processes[&self.current_pid].memory;
                describe_machine(
                    memory,
                    &mut self.entropy,
                    &self.host_name,
                    number,
                    arguments,
                )?
                .map(CallDisposition::Return)
                .map_err(Into::into)
            }
        })
    }

    fn prctl(&mut self, [option, to, capacity, ..]: [u64; 6]) -> TracedCallResult {
        const PR_GET_AUXV: i32 = 0x4155_5856;
        match option as i32 {
            libc::PR_SET_NAME | libc::PR_GET_NAME | libc::PR_GET_DUMPABLE => PASS_TO_LINUX,
            libc::PR_SET_DUMPABLE
            | libc::PR_SET_PDEATHSIG
            | libc::PR_SET_TIMERSLACK
            | libc::PR_SET_NO_NEW_PRIVS => SUCCESS,
            // Linux's own copy of the vector points to the real vDSO.
            PR_GET_AUXV => {
                let vector = &self.process().auxiliary_vector;
                self.memory()
                    .write(to, &vector[..vector.len().min(capacity as usize)])?;
                Ok(CallDisposition::Return(vector.len() as i64))
            }
            _ => Err(Errno::INVAL.into()),
        }
    }

    /// Writes a call's output to the caller's memory, and makes the call return zero.
    pub(super) fn succeed_with(&self, address: u64, bytes: &[u8]) -> TracedCallResult {
        self.memory().write(address, bytes)?;
        SUCCESS
    }

    /// Makes Linux execute this call instead of the current one, up to its first stop.
    pub(super) fn start_on_linux<const N: usize>(
        &mut self,
        number: Sysno,
        arguments: [u64; N],
    ) -> Result<TraceeStatus, TracedKernelError> {
        let thread = self.thread();
        let (tracee, call) = (
            thread.tracee,
            thread.registers.with_call(number.id() as u64, arguments),
        );
        self.tracer.start_call(tracee, &call)
    }

    /// Returns the result of the call that Linux has ended with `status`.
    pub(super) fn result_from_linux(
        &mut self,
        status: TraceeStatus,
    ) -> Result<i64, TracedCallError> {
        if status != TraceeStatus::CallExit {
            return Err(unexpected_stop(status).into());
        }
        match self.thread().tracee.registers()?.rax as i64 {
            error @ -4_095..0 => Err(Errno::from_raw_os_error(-error as i32).into()),
            result => Ok(result),
        }
    }

    /// Makes Linux execute this call instead of the current one. A handler can do so only once, and
    /// cannot block afterwards.
    pub(super) fn execute_on_linux<const N: usize>(
        &mut self,
        number: Sysno,
        arguments: [u64; N],
    ) -> Result<i64, TracedCallError> {
        let status = self.start_on_linux(number, arguments)?;
        self.result_from_linux(status)
    }
}
