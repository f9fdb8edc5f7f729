//! The handlers of the system calls that both transports serve, in one file for each family.
//!
//! A handler never waits. It suspends its thread through the [`Caller`], and runs again from the
//! start once the awaited event has happened.

mod caller;
pub(crate) mod descriptors;
mod dispatch;
pub(crate) mod futex;
mod interfaces;
pub(crate) mod log;
pub(crate) mod machine;
mod messages;
pub(crate) mod polling;
mod socket_options;
mod sockets;
pub(crate) mod time;
pub(crate) mod transfers;

pub(crate) use self::caller::{AwaitedKernelEvent, BlockedCallProgress, Caller};
pub(crate) use self::dispatch::{CallHandler, FromRegister, HandlerTable, system_calls};
use crate::error::CallError;

/// The outcome of one attempt at a system call.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum CallDisposition {
    Return(i64),
    /// The call returns this result, and the scheduler chooses a thread again.
    Yield(i64),
    /// Linux executes the call as it is.
    PassToLinux,
    /// The handler has blocked or ended the thread, or has set its registers.
    Reschedule,
}

pub(crate) type CallResult = Result<CallDisposition, CallError>;

pub(crate) const SUCCESS: CallResult = Ok(CallDisposition::Return(0));
pub(crate) const PASS_TO_LINUX: CallResult = Ok(CallDisposition::PassToLinux);

/// Makes a call return `value`.
pub(crate) fn returning(value: impl Into<i64>) -> CallResult {
    Ok(CallDisposition::Return(value.into()))
}

fn shared_families<C: Caller>() -> [Vec<CallHandler<C>>; 9] {
    [
        descriptors::handlers(),
        futex::handlers(),
        machine::handlers(),
        messages::handlers(),
        polling::handlers(),
        socket_options::handlers(),
        sockets::handlers(),
        time::handlers(),
        transfers::handlers(),
    ]
}
