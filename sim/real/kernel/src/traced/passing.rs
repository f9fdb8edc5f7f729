//! The descriptors that are on their way over a Unix domain socket.

use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::path::Path;

use rustix::fs::{Mode, OFlags};

use super::TracedKernel;
use super::descriptors::DescriptorTarget;
use super::filesystem::{DescriptorState, OpenRealFile};
use crate::calls::Caller;
use crate::error::CallError;
use crate::files::{AttachmentId, FileId};

enum PassedFile {
    Emulated(FileId),
    /// The receiver opens the file again through the handle, even if it has lost its name.
    Real(OpenRealFile, OwnedFd, DescriptorState),
}

/// The files of one message.
pub(super) struct PassedFiles {
    receiver: FileId,
    files: Vec<PassedFile>,
}

impl TracedKernel {
    /// Keeps the files behind `descriptors` open while they are in transit to `receiver`.
    pub(super) fn hold_passed_files(
        &mut self,
        descriptors: &[RawFd],
        receiver: FileId,
    ) -> Result<AttachmentId, CallError> {
        let mut files = Vec::new();
        for fd in descriptors {
            let target = self.descriptor(*fd)?.clone();
            self.retain(&target);
            files.push(match target {
                DescriptorTarget::Emulated(id) => PassedFile::Emulated(id),
                DescriptorTarget::Real(file) => {
                    // The receiver reopens the file through this handle, even if it is unlinked.
                    let handle = rustix::fs::open(
                        self.real_link(*fd),
                        OFlags::PATH | OFlags::CLOEXEC,
                        Mode::empty(),
                    )?;
                    PassedFile::Real(file, handle, self.descriptor_state(*fd)?)
                }
            });
        }

        let id = AttachmentId(
            self.passed_files
                .last_key_value()
                .map_or(0, |(last, _)| last.0 + 1),
        );
        self.passed_files
            .insert(id, PassedFiles { receiver, files });
        Ok(id)
    }

    pub(super) fn install_passed_files(
        &mut self,
        id: AttachmentId,
        limit: usize,
        close_on_exec: bool,
    ) -> Result<(Vec<RawFd>, bool), CallError> {
        let mut files = self
            .passed_files
            .remove(&id)
            .map(|passed| passed.files)
            .unwrap_or_default();
        let has_surplus = files.len() > limit;
        self.release_passed(files.split_off(limit.min(files.len())));
        let descriptors = files.into_iter().map(|file| match file {
            PassedFile::Emulated(id) => self.allocate_descriptor(id, close_on_exec),
            PassedFile::Real(file, handle, mut state) => {
                state.close_on_exec = close_on_exec;
                let link = format!("/proc/{}/fd/{}", std::process::id(), handle.as_raw_fd());
                let fd = self.open_like(Path::new(&link), state)?;
                self.install(fd, DescriptorTarget::Real(file))
            }
        });
        Ok((descriptors.collect::<Result<_, _>>()?, has_surplus))
    }

    /// Closes the files whose receiving socket has been closed.
    pub(super) fn release_undeliverable_files(&mut self) {
        let orphans = self
            .passed_files
            .extract_if(.., |_, passed| self.files.open(passed.receiver).is_none());
        let files = orphans.flat_map(|(_, passed)| passed.files).collect();
        self.release_passed(files);
    }

    fn release_passed(&mut self, files: Vec<PassedFile>) {
        for file in files {
            self.release(match file {
                PassedFile::Emulated(id) => DescriptorTarget::Emulated(id),
                PassedFile::Real(file, ..) => DescriptorTarget::Real(file),
            });
        }
    }
}
