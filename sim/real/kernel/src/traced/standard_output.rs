//! Splits a traced program's standard output and standard error into lines.

use std::collections::BTreeMap;

use super::descriptors::DescriptorTarget;
use super::filesystem::OpenRealFile;
use super::{TracedKernel, TracedOutput};
use crate::error::KernelError;
use crate::files::{FileId, OpenFileTable};

const MAX_MEBIBYTES: usize = 8;
const MAX_LINES: usize = 100_000;

/// One of the two streams to which a program prints.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum StandardStream {
    Output,
    Error,
}

/// The streams in the order of their pipes.
const STREAMS: [StandardStream; 2] = [StandardStream::Output, StandardStream::Error];

/// The read ends of the two pipes.
pub(super) struct StandardOutputReader {
    /// Each pipe with its incomplete last line.
    pipes: [(FileId, Vec<u8>); 2],
    writers: [FileId; 2],
    total_bytes: usize,
    total_lines: usize,
}

impl StandardOutputReader {
    /// Creates the pipes. Also returns the descriptors of the first process.
    pub(super) fn create(
        files: &mut OpenFileTable,
    ) -> (StandardOutputReader, BTreeMap<i32, DescriptorTarget>) {
        let pipes = [files.create_pipe(), files.create_pipe()];
        let input = DescriptorTarget::Real(OpenRealFile::null_device());
        let [output, error] = pipes.map(|[_, writer]| DescriptorTarget::Emulated(writer));
        let reader = StandardOutputReader {
            pipes: pipes.map(|[reader, _]| (reader, Vec::new())),
            writers: pipes.map(|[_, writer]| writer),
            total_bytes: 0,
            total_lines: 0,
        };
        (reader, (0..).zip([input, output, error]).collect())
    }

    pub(super) fn has_writer(&self, file: FileId) -> bool {
        self.writers.contains(&file)
    }

    fn read_lines(
        &mut self,
        files: &mut OpenFileTable,
        output: &mut Vec<(StandardStream, Vec<u8>)>,
    ) -> Result<(), KernelError> {
        for ((pipe, line), stream) in self.pipes.iter_mut().zip(STREAMS) {
            if !files.has_input(*pipe) {
                continue;
            }
            let bytes = files.read(*pipe, usize::MAX).unwrap_or_default();
            self.total_bytes += bytes.len();
            for part in bytes.split_inclusive(|byte| *byte == b'\n') {
                line.extend_from_slice(part);
                if part.ends_with(b"\n") {
                    self.total_lines += 1;
                    output.push((stream, std::mem::take(line)));
                }
            }
        }
        if self.total_bytes > MAX_MEBIBYTES << 20 {
            Err(KernelError::OutputFlood(format!("{MAX_MEBIBYTES} MiB")))
        } else if self.total_lines > MAX_LINES {
            Err(KernelError::OutputFlood(format!("{MAX_LINES} lines")))
        } else {
            Ok(())
        }
    }
}

impl TracedKernel {
    /// Reports the lines that the current process has completed, even if they exceed a limit.
    pub(super) fn read_standard_output(&mut self) -> Result<(), KernelError> {
        let mut lines = Vec::new();
        let result = self.standard_output.read_lines(&mut self.files, &mut lines);
        self.report_lines(lines);
        result
    }

    /// Reports the last lines, which have no line feed.
    pub(super) fn flush_standard_output(&mut self) {
        let mut lines = Vec::new();
        for ((_, line), stream) in self.standard_output.pipes.iter_mut().zip(STREAMS) {
            if !line.is_empty() {
                lines.push((stream, std::mem::take(line)));
            }
        }
        self.report_lines(lines);
    }

    fn report_lines(&mut self, lines: Vec<(StandardStream, Vec<u8>)>) {
        let process = self.current_pid;
        self.output
            .extend(lines.into_iter().map(|(stream, bytes)| TracedOutput::Line {
                process,
                stream,
                bytes,
            }));
    }

    /// Returns the output that no turn has returned, such as that of a failed one.
    pub fn take_remaining_output(&mut self) -> Vec<TracedOutput> {
        self.flush_standard_output();
        std::mem::take(&mut self.output)
    }
}
