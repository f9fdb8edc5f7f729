//! Follows one file as `tail -f` does, so that each of its lines has a virtual time.

use std::path::{Path, PathBuf};

use crate::traced::{TracedKernel, TracedOutput};

/// The progress through the followed file.
#[derive(Default)]
pub(in crate::traced) struct FollowedFile {
    path: PathBuf,
    /// The end of the bytes that have been reported.
    offset: u64,
    /// The process that has written since then.
    writer: Option<u32>,
}

impl TracedKernel {
    /// Reports the lines that are appended to a virtual path, as [`TracedOutput::Appended`].
    pub fn follow_file(&mut self, path: &Path) {
        path.clone_into(&mut self.followed.path);
    }

    pub(super) fn is_followed(&self, path: &Path) -> bool {
        path == self.followed.path
    }

    /// Notes a write that Linux is about to execute.
    pub(super) fn before_write(&mut self, path: &Path) {
        if self.is_followed(path) {
            self.report_appended_lines();
            self.followed.writer = Some(self.current_pid);
        }
    }

    pub(in crate::traced) fn report_appended_lines(&mut self) {
        let Some(process) = self.followed.writer.take() else {
            return;
        };
        let FollowedFile { path, offset, .. } = &self.followed;
        // A program may remove the file, which then has no new lines.
        let Ok(added) = self.filesystem.read_tail(path, *offset, usize::MAX) else {
            return;
        };
        for line in added.split_inclusive(|byte| *byte == b'\n') {
            self.followed.offset += line.len() as u64;
            self.output.push(TracedOutput::Appended {
                process,
                bytes: line.to_vec(),
            });
        }
    }

    /// Starts at the beginning again, if `path` is the followed file.
    pub(super) fn before_truncation(&mut self, path: &Path) {
        if self.is_followed(path) {
            self.report_appended_lines();
            self.followed.offset = 0;
        }
    }
}
