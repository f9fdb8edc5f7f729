//! Reports the bytes that a program appends to its files, so that a log counts as output.

use std::path::{Path, PathBuf};

use crate::traced::{TracedKernel, TracedOutput};

/// A longer write is data, and not a message.
const MAX_MESSAGE_BYTES: usize = 64 << 10;

/// A write whose bytes have not been reported yet.
pub(in crate::traced) struct PendingAppend {
    path: PathBuf,
    /// The length of the file before it.
    offset: u64,
}

impl TracedKernel {
    /// Notes a write of `count` bytes to the end of a file, which Linux is about to execute.
    pub(super) fn before_append(&mut self, path: &Path, count: usize) {
        // A self-contained machine runs servers, whose append-only files are no logs.
        if self.is_isolated || self.is_followed(path) || count > MAX_MESSAGE_BYTES {
            return;
        }

        self.report_pending_append();
        if let Ok(file) = self.filesystem.open_tail(path)
            && let Ok(metadata) = file.metadata()
        {
            self.pending_append = Some(PendingAppend {
                path: path.to_owned(),
                offset: metadata.len(),
            });
        }
    }

    pub(in crate::traced) fn report_pending_append(&mut self) {
        let Some(PendingAppend { path, offset }) = self.pending_append.take() else {
            return;
        };
        // A program may remove the file, which then has no new bytes.
        if let Ok(bytes) = self.filesystem.read_tail(&path, offset, MAX_MESSAGE_BYTES) {
            self.output.push(TracedOutput::Logged { path, bytes });
        }
    }
}
