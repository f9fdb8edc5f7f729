//! The capacity of pipes, and named pipes, which can have any number of ends.

use std::collections::VecDeque;

use rustix::io::Errno;

use super::{
    ERROR, EmulatedFileKind, FileId, HANG_UP, OpenFileTable, PAIRED, PIPE_WINDOW, READABLE,
    WRITABLE, events_if,
};

/// One `open` of a named pipe.
#[derive(Copy, Clone, Debug)]
pub(crate) struct NamedPipeEnd {
    inode: u64,
    /// `O_RDONLY`, `O_WRONLY` or `O_RDWR`.
    pub(super) access: i32,
    /// True if the pipe has had a reader and a writer at once since this end was opened.
    was_paired: bool,
}

/// A named pipe that is open.
#[derive(Debug, Default)]
pub(super) struct NamedPipe {
    bytes: VecDeque<u8>,
    /// Each end with its access mode.
    ends: Vec<(FileId, i32)>,
}

impl NamedPipe {
    fn has_reader(&self) -> bool {
        self.ends
            .iter()
            .any(|(_, access)| *access != libc::O_WRONLY)
    }

    fn has_writer(&self) -> bool {
        self.ends
            .iter()
            .any(|(_, access)| *access != libc::O_RDONLY)
    }
}

impl OpenFileTable {
    pub(crate) fn pipe_capacity(&self, id: FileId) -> Result<usize, Errno> {
        if self.file_type(id) != libc::S_IFIFO {
            return Err(Errno::BADF);
        }
        Ok(self
            .stream(id)
            .and_then(|pipe| pipe.pipe_capacity)
            .unwrap_or(PIPE_WINDOW))
    }

    /// Serves `F_SETPIPE_SZ`, and returns the new capacity. A named pipe keeps its own.
    pub(crate) fn resize_pipe(&mut self, id: FileId, wanted: usize) -> Result<usize, Errno> {
        /// The default of `fs.pipe-max-size`.
        const MAX_CAPACITY: usize = 1 << 20;
        if wanted > MAX_CAPACITY {
            return Err(Errno::PERM);
        }
        let capacity = wanted.max(libc::PIPE_BUF).next_power_of_two();
        if let Some(other) = self.stream(id).and_then(|stream| stream.pipe) {
            for end in [id, other] {
                self.update(end, |stream| stream.pipe_capacity = Some(capacity));
            }
        }
        self.pipe_capacity(id)
    }

    /// Opens an end of a named pipe. A blocking `open` must then wait for the event [`PAIRED`].
    pub(crate) fn open_named_pipe(&mut self, inode: u64, flags: i32) -> Result<FileId, Errno> {
        let access = flags & libc::O_ACCMODE;
        if access == libc::O_WRONLY
            && flags & libc::O_NONBLOCK != 0
            && !self
                .named_pipes
                .get(&inode)
                .is_some_and(NamedPipe::has_reader)
        {
            return Err(Errno::NXIO);
        }
        let id = self.create(EmulatedFileKind::NamedPipe(NamedPipeEnd {
            inode,
            access,
            was_paired: false,
        }));
        self.change_named_pipe(inode, |pipe| pipe.ends.push((id, access)));
        Ok(id)
    }

    pub(super) fn close_named_pipe(&mut self, id: FileId, end: NamedPipeEnd) {
        self.change_named_pipe(end.inode, |pipe| {
            pipe.ends.retain(|(other, _)| *other != id)
        });
        self.named_pipes.retain(|_, pipe| !pipe.ends.is_empty());
    }

    fn change_named_pipe(&mut self, inode: u64, change: impl FnOnce(&mut NamedPipe)) {
        let pipe = self.named_pipes.entry(inode).or_default();
        change(pipe);
        let is_paired = pipe.has_reader() && pipe.has_writer();
        for (id, _) in pipe.ends.clone() {
            if let EmulatedFileKind::NamedPipe(end) = &mut self.get(id).kind {
                end.was_paired |= is_paired;
            }
            self.notify(id);
        }
    }

    pub(super) fn named_pipe_end(&self, id: FileId) -> Option<NamedPipeEnd> {
        let EmulatedFileKind::NamedPipe(end) = self.open(id)?.kind else {
            return None;
        };
        Some(end)
    }

    pub(super) fn named_pipe_length(&self, end: NamedPipeEnd) -> usize {
        self.named_pipes[&end.inode].bytes.len()
    }

    pub(super) fn named_pipe_readiness(&self, end: NamedPipeEnd) -> u32 {
        let pipe = &self.named_pipes[&end.inode];
        events_if(
            end.access != libc::O_WRONLY && !pipe.bytes.is_empty(),
            READABLE,
        ) | events_if(
            end.access != libc::O_RDONLY && PIPE_WINDOW - pipe.bytes.len() >= libc::PIPE_BUF,
            WRITABLE,
        ) | events_if(
            end.was_paired,
            PAIRED | events_if(!pipe.has_writer(), HANG_UP) | events_if(!pipe.has_reader(), ERROR),
        )
    }

    pub(super) fn read_named_pipe(
        &mut self,
        end: NamedPipeEnd,
        capacity: usize,
        peeks: bool,
    ) -> Result<Vec<u8>, Errno> {
        let pipe = &self.named_pipes[&end.inode];
        if pipe.bytes.is_empty() && pipe.has_writer() {
            return Err(Errno::AGAIN);
        }
        let bytes: Vec<u8> = pipe.bytes.iter().take(capacity).copied().collect();
        if !peeks && !bytes.is_empty() {
            self.change_named_pipe(end.inode, |pipe| drop(pipe.bytes.drain(..bytes.len())));
        }
        Ok(bytes)
    }

    pub(super) fn write_named_pipe(
        &mut self,
        end: NamedPipeEnd,
        bytes: &[u8],
    ) -> Result<usize, Errno> {
        if !self.named_pipes[&end.inode].has_reader() {
            return Err(Errno::PIPE);
        }
        let count = bytes.len().min(PIPE_WINDOW - self.named_pipe_length(end));
        self.change_named_pipe(end.inode, |pipe| pipe.bytes.extend(&bytes[..count]));
        Ok(count)
    }
}
