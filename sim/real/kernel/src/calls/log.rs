//! A log of a machine's system calls. The first difference between two logs shows where two runs
//! diverge.

use std::fmt::Display;
use std::fs::File;
use std::io::{BufWriter, Write};

use rebound_engine::Time;

use super::{CallDisposition, CallResult};
use crate::arch::Sysno;
use crate::error::{CallError, KernelError};

/// The destination of one machine's log. The log has no paths and no data, which may be secret.
pub struct CallLog(BufWriter<File>);

impl CallLog {
    pub fn new(file: File) -> CallLog {
        CallLog(BufWriter::new(file))
    }

    /// Records one attempt at a call. `arguments` has only the registers that the handler reads,
    /// because the others can differ between equal runs.
    pub(crate) fn record(
        &mut self,
        now: Time,
        thread: u32,
        number: Sysno,
        arguments: &[u64],
        result: &CallResult,
    ) -> Result<(), KernelError> {
        let outcome: &dyn Display = match result {
            Ok(CallDisposition::Return(value) | CallDisposition::Yield(value)) => value,
            Ok(CallDisposition::PassToLinux) => &"passed to Linux",
            Ok(CallDisposition::Reschedule) => &"suspended",
            Err(CallError::Unsupported(..)) => &"unsupported",
            Err(error) => error,
        };
        writeln!(
            self.0,
            "{} {thread} {number} {arguments:x?} = {outcome}",
            now.nanos()
        )
        .map_err(KernelError::CallLog)
    }
}
