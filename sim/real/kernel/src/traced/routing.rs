//! Carries out the effects of a call on other files, and collects what leaves the machine.

use rustix::io::Errno;

use super::{TracedKernel, TracedOutput};
use crate::error::KernelError;
use crate::files::{EmulatedFileKind, KernelOutput};

impl TracedKernel {
    /// Delivers the pending outputs that stay on this machine, and reports the others.
    pub(super) fn route_output(&mut self) -> Result<(), KernelError> {
        let mut outputs = std::mem::take(&mut self.deferred_connects);
        outputs.append(&mut self.files.output);

        for output in outputs {
            if let KernelOutput::Connect { socket, to } = output {
                let is_connecting = self
                    .files
                    .stream(socket)
                    .is_some_and(|stream| stream.connecting);
                if !is_connecting {
                    continue;
                }
                // A local connection attempt is repeated until the listener's backlog has room.
                if self.files.is_local(*to.ip()) && self.files.is_backlog_full(to.port()) {
                    self.deferred_connects.push(output);
                    continue;
                }
            }

            self.report_local_write(&output);
            self.track_output(&output);
            if self.files.deliver_locally(&output).is_some() {
                continue;
            }
            if self.is_isolated
                && let KernelOutput::Connect { socket, .. } = &output
            {
                self.files.fail(*socket, Errno::CONNREFUSED);
            } else {
                self.output.push(TracedOutput::Socket {
                    process: self.current_pid,
                    thread: self.current_tid,
                    output,
                });
            }
        }

        self.refresh_derived_files();
        // Only a server's guest caches the state of files.
        self.files.changed_files.clear();
        self.read_standard_output()
    }

    fn refresh_derived_files(&mut self) {
        self.derived_files
            .retain(|id| self.files.open(*id).is_some());
        for id in &self.derived_files {
            let is_ready = match self.files.open(*id).map(|file| &file.kind) {
                Some(EmulatedFileKind::Signals { pid, mask, .. }) => {
                    self.pending_signals(*pid) & mask != 0
                }
                Some(EmulatedFileKind::Process { pid, .. }) => !self.processes.contains_key(pid),
                _ => false,
            };
            if let EmulatedFileKind::Signals {
                is_pending: was_ready,
                ..
            }
            | EmulatedFileKind::Process {
                has_exited: was_ready,
                ..
            } = &mut self.files.get(*id).kind
                && std::mem::replace(was_ready, is_ready) != is_ready
            {
                self.files.notify(*id);
            }
        }
    }
}
