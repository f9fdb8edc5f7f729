//! Reads, writes and copies of real files. Linux moves the bytes, and the kernel notes each change.

use std::os::fd::RawFd;

use rustix::io::Errno;

use crate::arch::{self, Sysno};
use crate::calls::transfers::{fail_write, total_length};
use crate::calls::{
    CallHandler, CallResult, Caller, PASS_TO_LINUX, SUCCESS, returning, system_calls,
};
use crate::error::{CallError, KernelError};
use crate::files::{READABLE, WRITABLE};
use crate::memory::Address;
use crate::traced::TracedKernel;

/// The most bytes that one `sendfile` or `splice` moves. The scratch memory must hold them.
const MAX_COPY_BYTES: usize = 1 << 20;

/// A descriptor, and the address of the offset to use in place of its own, or null.
type CopyEnd = (RawFd, Address);

pub(super) fn handlers() -> Vec<CallHandler<TracedKernel>> {
    system_calls! { kernel: TracedKernel;
        preadv(fd) => kernel.read_real_file(fd),
        pwrite64(fd, _from: Address, count) => kernel.write_real_file(fd, count),
        pwritev(fd, list, count) => {
            let buffers = kernel.memory().read_buffer_list(list, count)?;
            kernel.write_real_file(fd, total_length(&buffers))
        },
        ftruncate(fd) => {
            kernel.real_file(fd, Errno::INVAL)?;
            kernel.note_write(fd, 0)?;
            PASS_TO_LINUX
        },
        sendfile(to, from, offset, count) => kernel.copy((from, offset), (to, 0), count, 0),
        splice(from, from_offset, to, to_offset, count, flags) => {
            kernel.copy((from, from_offset), (to, to_offset), count, flags)
        },
        copy_file_range(from, from_offset, to, to_offset, count) => {
            kernel.real_file(from, Errno::INVAL)?;
            kernel.real_file(to, Errno::INVAL)?;
            kernel.copy((from, from_offset), (to, to_offset), count, 0)
        },
        // A program's files do not outlive its machine, so only the descriptor matters.
        sync() => SUCCESS,
        fsync(fd) => kernel.require_real_file(fd, Errno::INVAL),
        fdatasync(fd) => kernel.require_real_file(fd, Errno::INVAL),
        syncfs(fd) => kernel.require_real_file(fd, Errno::INVAL),
        readahead(fd) => kernel.require_real_file(fd, Errno::INVAL),
        sync_file_range(fd) => kernel.require_real_file(fd, Errno::SPIPE),
        fadvise64(fd) => kernel.require_real_file(fd, Errno::SPIPE),
    }
}

impl TracedKernel {
    fn require_real_file(&mut self, fd: RawFd, otherwise: Errno) -> CallResult {
        self.real_file(fd, otherwise)?;
        SUCCESS
    }

    /// Has Linux execute the current call, which writes `count` bytes. The run ends if the real disk
    /// does not take them, because the program would be blamed for the error.
    pub(in crate::traced) fn execute_write(&mut self, fd: RawFd, count: usize) -> CallResult {
        if !self.note_write(fd, count)? {
            return PASS_TO_LINUX;
        }

        let registers = self.thread().registers;
        let number = arch::call_of(registers.call_number()).ok_or(Errno::NOSYS)?;
        let cause = match self.execute_on_linux(number, registers.arguments()) {
            // Linux cuts a write to a regular file short when the disk fills up.
            Ok(written) if (written as usize) < count => Errno::NOSPC,
            Err(CallError::Errno(Errno::FBIG)) => Errno::FBIG,
            result => return returning(result?),
        };
        Err(KernelError::Exhausted(cause.into()).into())
    }

    /// Notes a write of `count` bytes. Returns whether it changes a file of the machine.
    fn note_write(&mut self, fd: RawFd, count: usize) -> Result<bool, CallError> {
        let file = self.real_file(fd, Errno::SPIPE)?;
        // A device such as `/dev/null` is not private.
        if !file.is_private || !file.is_writable {
            return Ok(false);
        }

        let path = file.path.clone();
        let inode = file.inode;
        // A shell's `>` sends a standard stream to a file without `O_APPEND`.
        let is_log = file.is_appending || matches!(fd, libc::STDOUT_FILENO | libc::STDERR_FILENO);

        self.filesystem.count_written_bytes(count as u64)?;
        if is_log {
            self.before_append(&path, count);
        }
        self.before_write(&path);
        self.on_file_changed(&path, inode, libc::IN_MODIFY);
        Ok(true)
    }

    /// Transfers bytes between a real file and the scratch memory, at the end's offset if it has one.
    fn transfer_staged(
        &mut self,
        number: Sysno,
        (fd, offset): CopyEnd,
        count: usize,
    ) -> Result<usize, CallError> {
        let [position] = match offset {
            0 => [self.descriptor_state(fd)?.offset],
            address => self.memory().read_words(address)?,
        };
        let list = self.shared.stage_buffer_list(count)?;
        Ok(self.execute_on_linux(number, [fd as u64, list, 1, position])? as usize)
    }

    fn advance(&mut self, (fd, offset): CopyEnd, count: usize) -> Result<(), CallError> {
        if offset == 0 {
            self.execute_on_linux(
                Sysno::lseek,
                [fd as u64, count as u64, libc::SEEK_CUR as u64],
            )?;
        } else {
            let [position] = self.memory().read_words(offset)?;
            self.memory()
                .write(offset, &(position + count as u64).to_le_bytes())?;
        }
        Ok(())
    }

    /// Moves up to `count` bytes between any two files. The source keeps what the sink does not take.
    fn copy(&mut self, from: CopyEnd, to: CopyEnd, count: usize, flags: u32) -> CallResult {
        let (from_fd, from_offset) = from;
        let (to_fd, to_offset) = to;
        let source = self.emulated_file(from_fd)?;
        let sink = self.emulated_file(to_fd)?;

        // An emulated file has no position.
        let seeks_source = source.is_some() && from_offset != 0;
        let seeks_sink = sink.is_some() && to_offset != 0;
        if seeks_source || seeks_sink {
            return Err(Errno::SPIPE.into());
        }

        let count = count.min(MAX_COPY_BYTES);
        let flags = if flags & libc::SPLICE_F_NONBLOCK == 0 {
            0
        } else {
            libc::MSG_DONTWAIT
        };
        if let Some(id) = sink
            && self.files.lacks_room(id, count)
        {
            return self.block_on_file(id, WRITABLE, flags);
        }

        // Read without consuming, because the sink may take fewer bytes.
        let bytes = match source.map(|id| (id, self.files.take_message(id, count, true))) {
            Some((id, Err(Errno::AGAIN))) => return self.block_on_file(id, READABLE, flags),
            // Callers fall back to `read` for a file such as `/dev/urandom`.
            Some((_, Err(Errno::NOTCONN))) => return Err(Errno::INVAL.into()),
            Some((_, message)) => message?.bytes,
            None => {
                self.follow_private_copy(from_fd)?;
                let count = self.transfer_staged(Sysno::preadv, from, count)?;
                self.shared.staged_bytes(count)?
            }
        };

        let count = match sink {
            _ if bytes.is_empty() => return SUCCESS,
            Some(id) => match self.files.write(id, &bytes) {
                Ok(count) => count,
                Err(errno) => return fail_write(self, errno, 0),
            },
            None => {
                self.note_write(to_fd, bytes.len())?;
                self.shared.stage_string(&bytes)?;
                let count = self.transfer_staged(Sysno::pwritev, to, bytes.len())?;
                self.advance(to, count)?;
                count
            }
        };

        // Consume what the sink has taken.
        match source {
            Some(id) => drop(self.files.take_message(id, count, false)?),
            None => self.advance(from, count)?,
        }
        returning(count as i64)
    }
}
