//! Reports the bytes that a program appends to its files, so that a log counts as output.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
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
        if let Ok(metadata) = self.filesystem.locate(path.to_owned()).metadata()
            && metadata.is_file()
        {
            self.pending_append = Some(PendingAppend {
                path: path.to_owned(),
                offset: metadata.len(),
            });
        }
    }

    pub(in crate::traced) fn report_pending_append(&mut self) {
        let Some(append) = self.pending_append.take() else {
            return;
        };
        // A program may remove the file, which then has no new bytes.
        if let Ok(bytes) = self.read_appended(&append) {
            let path = append.path;
            self.output.push(TracedOutput::Logged { path, bytes });
        }
    }

    fn read_appended(&self, append: &PendingAppend) -> io::Result<Vec<u8>> {
        let located = self.filesystem.locate(append.path.clone());
        let mut bytes = Vec::new();
        if located.metadata()?.is_file() {
            let mut file = File::open(&located.real_path)?;
            file.seek(SeekFrom::Start(append.offset))?;
            file.take(MAX_MESSAGE_BYTES as u64)
                .read_to_end(&mut bytes)?;
        }
        Ok(bytes)
    }
}
