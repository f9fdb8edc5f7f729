//! Recognises the writes of a server to its log. The program chooses the log's file, which may be
//! `/dev/null`, and may delete it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use super::MachineObservation;
use crate::arch::{self, Sysno};
use crate::calls::Caller;
use crate::memory::RemoteBuffer;
use crate::traced::TracedKernel;
use crate::traced::descriptors::DescriptorTarget;

/// A longer write is data, unless its file is known to be a log.
const MAX_FIRST_LINE_BYTES: usize = 16 << 10;

/// Text without a line break is reported once it has this length.
const MAX_PARTIAL_LINE_BYTES: usize = 1 << 20;

/// The first line of a crash report. A quiet server has logged nothing before it.
const CRASH_REPORT_START: &str = "BUG REPORT START";

#[derive(Default)]
pub(super) struct ServerLogTracker {
    /// The files that have had a line of a log. Every later write of a server to them is one too,
    /// since most lines of a crash report have no prefix.
    files: BTreeSet<PathBuf>,
    /// By process: the start of a line. A signal handler writes a line in several parts.
    partial_lines: BTreeMap<u32, Vec<u8>>,
}

impl ServerLogTracker {
    /// Adds a write of the process `pid`, and returns the lines that it completes.
    fn append(&mut self, pid: u32, bytes: &[u8]) -> Vec<u8> {
        let pending = self.partial_lines.entry(pid).or_default();
        pending.extend(bytes);

        let complete = match bytes.iter().rposition(|byte| *byte == b'\n') {
            Some(last) => pending.len() - bytes.len() + last + 1,
            None if pending.len() > MAX_PARTIAL_LINE_BYTES => pending.len(),
            None => 0,
        };
        pending.drain(..complete).collect()
    }

    /// Returns the incomplete last line of a process that has ended.
    pub(super) fn take_rest(&mut self, pid: u32) -> Vec<u8> {
        self.partial_lines.remove(&pid).unwrap_or_default()
    }
}

impl TracedKernel {
    /// Reports the current call if a server writes to its log with it.
    pub(in crate::traced) fn track_log_line(&mut self) {
        let pid = self.current_pid;
        let tracker = self.delays.as_ref();
        if !tracker.is_some_and(|tracker| tracker.namer.is_server(pid)) {
            return;
        }

        if let Some(bytes) = self.read_log_write()
            && let Some(tracker) = &mut self.delays
        {
            let lines = tracker.logs.append(pid, &bytes);
            if !lines.is_empty() {
                self.observe(MachineObservation::Logged(lines));
            }
        }
    }

    /// Returns the bytes of the current call, if it writes them to a log.
    fn read_log_write(&mut self) -> Option<Vec<u8>> {
        let registers = self.thread().registers;
        let [fd, address, count, ..] = registers.arguments();
        let call = arch::call_of(registers.call_number())?;
        if !matches!(call, Sysno::write | Sysno::writev) {
            return None;
        }

        let is_standard_stream = matches!(fd, 1 | 2);
        let file = match self.descriptor(fd as i32).ok()? {
            DescriptorTarget::Real(file) => Some(file.path().to_owned()),
            // The machine's own output is reported already.
            DescriptorTarget::Emulated(id) if self.standard_output.has_writer(*id) => return None,
            DescriptorTarget::Emulated(_) if is_standard_stream => None,
            DescriptorTarget::Emulated(_) => return None,
        };

        // `backtrace_symbols_fd` writes a stack trace with `writev`.
        let buffers = if call == Sysno::writev {
            self.memory().read_buffer_list(address, count).ok()?
        } else {
            let length = count as usize;
            vec![RemoteBuffer { address, length }]
        };

        let known_files = &self.delays.as_ref()?.logs.files;
        if is_standard_stream || known_files.contains(file.as_ref()?) {
            return self.memory().gather(&buffers, 0).ok();
        }

        let length: usize = buffers.iter().map(|buffer| buffer.length).sum();
        if length > MAX_FIRST_LINE_BYTES {
            return None;
        }
        let bytes = self.memory().gather(&buffers, 0).ok()?;
        if !is_signed_by(self.current_pid, &bytes) && !starts_crash_report(&bytes) {
            return None;
        }
        self.delays.as_mut()?.logs.files.extend(file);
        Some(bytes)
    }
}

/// Returns whether `bytes` are a line of a log: text whose first number is the ID of its writer.
fn is_signed_by(pid: u32, bytes: &[u8]) -> bool {
    // The AOF's commands begin with `*` and a count, which can equal an ID.
    let is_line = !bytes.starts_with(b"*") && bytes.ends_with(b"\n") && bytes.contains(&b' ');
    let mut numbers = bytes.split(|byte| !byte.is_ascii_digit());
    let first = numbers.find(|number| !number.is_empty());
    is_line && first == Some(pid.to_string().as_bytes())
}

fn starts_crash_report(bytes: &[u8]) -> bool {
    let text = str::from_utf8(bytes).unwrap_or_default().trim_start();
    text.starts_with("===") && text.contains(CRASH_REPORT_START)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_line_has_its_writers_id_in_any_format() {
        assert!(is_signed_by(42, b"42:M 01 Jan 2026 * Ready\n"));
        assert!(is_signed_by(42, b"pid=42 role=primary message=Ready\n"));

        assert!(!is_signed_by(42, b"*3\r\n$3\r\nSET\r\n$2\r\n42 \r\n"));
        assert!(!is_signed_by(42, b"*42\r\n$4\r\nSADD\r\n$3\r\na b\r\n"));
        assert!(!is_signed_by(42, b"42\n"));
    }

    #[test]
    fn the_parts_of_a_line_are_joined() {
        let mut logs = ServerLogTracker::default();
        assert_eq!(logs.append(1, b"1:signal-"), b"");
        assert_eq!(logs.append(2, b"other\n"), b"other\n");
        assert_eq!(logs.append(1, b"handler\nlast"), b"1:signal-handler\n");
        assert_eq!(logs.take_rest(1), b"last");
    }
}
