//! The descriptor tables of a traced program, and the calls that create and configure descriptors.
//!
//! A real placeholder stands behind each emulated file, so that Linux chooses the numbers and keeps
//! the close-on-exec flags.

use rustix::io::Errno;
use syscalls::Sysno;

use super::TracedKernel;
use super::calls::{CallDisposition, PASS_TO_LINUX, SUCCESS, TracedCallResult, unsupported};
use super::filesystem::OpenRealFile;
use super::timers::KernelTimerId;
use crate::FileId;
use crate::files::{EmulatedCounter, EmulatedEpoll, EmulatedFileKind};
use crate::socket_calls;

/// The file that a descriptor refers to.
#[derive(Clone, Debug)]
pub(super) enum DescriptorTarget {
    Emulated(FileId),
    Real(OpenRealFile),
}

/// Keeps `O_CLOEXEC`, which has the same value in the flags of every call.
fn close_on_exec_flag(flags: u64) -> u64 {
    flags & libc::O_CLOEXEC as u64
}

impl TracedKernel {
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "Linux has hundreds of calls"
    )]
    pub(super) fn descriptor_call(
        &mut self,
        number: Sysno,
        arguments: [u64; 6],
    ) -> Option<TracedCallResult> {
        let [first, second, third, fourth, ..] = arguments;
        let epoll = || EmulatedFileKind::Epoll(EmulatedEpoll::default());
        let eventfd = |flags: u64| {
            EmulatedFileKind::Counter(EmulatedCounter {
                value: (first as u32).into(),
                is_semaphore: flags as i32 & libc::EFD_SEMAPHORE != 0,
            })
        };
        Some(match number {
            Sysno::close => self.close(first),
            Sysno::close_range => self.close_range(first, second, third),
            Sysno::dup | Sysno::dup2 | Sysno::dup3 => self.duplicate(number, arguments),
            Sysno::fcntl => self.fcntl(arguments),
            Sysno::ioctl => self.ioctl(arguments),
            Sysno::epoll_create => self.open_emulated(epoll(), 0),
            Sysno::epoll_create1 => self.open_emulated(epoll(), first),
            Sysno::eventfd => self.open_emulated(eventfd(0), 0),
            Sysno::eventfd2 => self.open_emulated(eventfd(second), second),
            Sysno::pipe => self.open_pair(first, 0, |kernel| kernel.files.create_pipe()),
            Sysno::pipe2 => self.open_pair(first, second, |kernel| kernel.files.create_pipe()),
            Sysno::socketpair => self.open_pair(fourth, second, |kernel| {
                kernel.loopback.create_socket_pair(&mut kernel.files)
            }),
            Sysno::socket => self.socket(arguments),
            Sysno::connect => self.connect(arguments),
            Sysno::accept => self.accept(first, [second, third], 0),
            Sysno::accept4 => self.accept(first, [second, third], fourth),
            _ => self.immediate_socket_call(number, socket_calls::handler_of(number)?, arguments),
        })
    }

    pub(super) fn descriptor(&self, fd: u64) -> Result<&DescriptorTarget, Errno> {
        self.process()
            .descriptors
            .get(&(fd as i32))
            .ok_or(Errno::BADF)
    }

    /// Returns the emulated file of a descriptor, or `None` for a real file.
    pub(super) fn emulated_file(&self, fd: u64) -> Result<Option<FileId>, Errno> {
        Ok(match self.descriptor(fd)? {
            DescriptorTarget::Emulated(id) => Some(*id),
            DescriptorTarget::Real(_) => None,
        })
    }

    /// Returns the `S_IFMT` bits of an emulated file.
    pub(super) fn file_type(&self, id: FileId) -> u32 {
        match self.files.open(id).map(|file| &file.kind) {
            Some(EmulatedFileKind::Stream(stream)) if stream.pipe.is_some() => libc::S_IFIFO,
            Some(
                EmulatedFileKind::Socket
                | EmulatedFileKind::Listener(_)
                | EmulatedFileKind::Stream(_)
                | EmulatedFileKind::Datagram(_),
            ) => libc::S_IFSOCK,
            Some(EmulatedFileKind::Random) => libc::S_IFCHR,
            Some(EmulatedFileKind::Epoll(_) | EmulatedFileKind::Counter(_)) | None => 0,
        }
    }

    /// Counts one more descriptor for a file.
    pub(super) fn retain(&mut self, target: &DescriptorTarget) {
        if let DescriptorTarget::Emulated(id) = target {
            self.files.get(*id).references += 1;
        }
    }

    /// Counts one descriptor less for a file, and closes the file with the last.
    pub(super) fn release(&mut self, target: DescriptorTarget) {
        if let DescriptorTarget::Emulated(id) = target {
            self.files.release(id);
            if self.files.open(id).is_none() {
                self.timers.remove(&KernelTimerId::Timerfd(id));
            }
        }
    }

    fn forget_descriptor(&mut self, fd: i32) {
        if let Some(target) = self.process_mut().descriptors.remove(&fd) {
            self.release(target);
        }
    }

    /// Drops the descriptors that Linux has closed in `execve` or `close_range`.
    pub(super) fn forget_closed_descriptors(&mut self) {
        let process = self.process();
        let is_closed = |fd: &i32| !process.real_proc_path(&format!("fd/{fd}")).is_symlink();
        let closed: Vec<i32> = process
            .descriptors
            .keys()
            .copied()
            .filter(is_closed)
            .collect();
        for fd in closed {
            self.forget_descriptor(fd);
        }
    }

    fn close(&mut self, fd: u64) -> TracedCallResult {
        if let Some(event) = self.linger(fd)? {
            return self.block(event);
        }
        self.forget_descriptor(fd as i32);
        PASS_TO_LINUX
    }

    fn close_range(&mut self, first: u64, last: u64, flags: u64) -> TracedCallResult {
        let flags = flags & u64::from(libc::CLOSE_RANGE_CLOEXEC);
        self.execute_on_linux(Sysno::close_range, [first, last, flags])?;
        self.forget_closed_descriptors();
        SUCCESS
    }

    /// Records the target of a descriptor that Linux has returned, and returns it to the program.
    pub(super) fn install(&mut self, fd: i64, target: DescriptorTarget) -> CallDisposition {
        if let Some(replaced) = self.process_mut().descriptors.insert(fd as i32, target) {
            self.release(replaced);
        }
        CallDisposition::Return(fd)
    }

    /// Gives a new emulated file a descriptor. `flags` may have `O_CLOEXEC` and `O_NONBLOCK`.
    pub(super) fn install_emulated(&mut self, id: FileId, flags: u64) -> TracedCallResult {
        self.files.get(id).nonblocking = flags as i32 & libc::O_NONBLOCK != 0;
        let fd = (self.execute_on_linux(Sysno::eventfd2, [0, close_on_exec_flag(flags)]))
            .inspect_err(|_| self.release(DescriptorTarget::Emulated(id)))?;
        Ok(self.install(fd, DescriptorTarget::Emulated(id)))
    }

    pub(super) fn open_emulated(&mut self, kind: EmulatedFileKind, flags: u64) -> TracedCallResult {
        let id = self.files.create(kind);
        self.install_emulated(id, flags)
    }

    fn open_pair(
        &mut self,
        result: u64,
        flags: u64,
        create: fn(&mut TracedKernel) -> [FileId; 2],
    ) -> TracedCallResult {
        self.execute_on_linux(Sysno::pipe2, [result, close_on_exec_flag(flags)])?;
        for (address, id) in [result, result + 4].into_iter().zip(create(self)) {
            self.files.get(id).nonblocking = flags as i32 & libc::O_NONBLOCK != 0;
            self.install(
                self.memory().read_u32(address)?.into(),
                DescriptorTarget::Emulated(id),
            );
        }
        SUCCESS
    }

    /// Executes a call that returns a copy of the descriptor in its first argument.
    pub(super) fn duplicate(&mut self, number: Sysno, arguments: [u64; 6]) -> TracedCallResult {
        let target = self.descriptor(arguments[0])?.clone();
        let fd = self.execute_on_linux(number, arguments)?;
        self.retain(&target);
        Ok(self.install(fd, target))
    }

    fn fcntl(&mut self, arguments @ [fd, command, value, ..]: [u64; 6]) -> TracedCallResult {
        match (command as i32, self.emulated_file(fd)?) {
            (libc::F_DUPFD | libc::F_DUPFD_CLOEXEC, _) => self.duplicate(Sysno::fcntl, arguments),
            (libc::F_GETFL, Some(id)) => {
                let access = match self.files.stream(id).filter(|stream| stream.pipe.is_some()) {
                    Some(pipe) if pipe.is_read_end_of_pipe => libc::O_RDONLY,
                    Some(_) => libc::O_WRONLY,
                    None => libc::O_RDWR,
                };
                let nonblocking = libc::O_NONBLOCK * i32::from(self.files.get(id).nonblocking);
                Ok(CallDisposition::Return((access | nonblocking).into()))
            }
            (libc::F_SETFL, Some(id)) => {
                self.files.get(id).nonblocking = value as i32 & libc::O_NONBLOCK != 0;
                SUCCESS
            }
            (libc::F_GETPIPE_SZ | libc::F_SETPIPE_SZ, Some(_)) => {
                Ok(CallDisposition::Return(1 << 16))
            }
            (
                libc::F_GETFD
                | libc::F_SETFD
                | libc::F_GETFL
                | libc::F_SETFL
                | libc::F_GETLK
                | libc::F_OFD_GETLK
                | libc::F_ADD_SEALS
                | libc::F_GET_SEALS,
                _,
            ) => PASS_TO_LINUX,
            (libc::F_SETLK | libc::F_OFD_SETLK, _) => {
                self.lock_file(Sysno::fcntl, [fd, command, value], false)
            }
            // Each of these commands follows its non-blocking form.
            (libc::F_SETLKW | libc::F_OFD_SETLKW, _) => {
                self.lock_file(Sysno::fcntl, [fd, command - 1, value], true)
            }
            (command, _) => unsupported(format!("fcntl with command {command}")),
        }
    }

    fn ioctl(&mut self, [fd, request, value, ..]: [u64; 6]) -> TracedCallResult {
        match (request as u32 as libc::Ioctl, self.emulated_file(fd)?) {
            (libc::FIONBIO, Some(id)) => {
                self.files.get(id).nonblocking = self.memory().read_u32(value)? != 0
            }
            (libc::FIONREAD, Some(id)) => self.socket_of(id).write_readable_bytes(value)?,
            (libc::FIONBIO | libc::FIONREAD | libc::FIOCLEX | libc::FIONCLEX, _) => {
                return PASS_TO_LINUX;
            }
            (_, Some(_)) => return self.interface_ioctl((request as u32).into(), value),
            _ => return Err(Errno::NOTTY.into()),
        }
        SUCCESS
    }
}
