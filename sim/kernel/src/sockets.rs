//! Emulation of system calls on sockets, pipes, epoll instances and the random devices.

use rebound_engine::Duration;
use rebound_preload::abi::{FIRST_VIRTUAL_FD, MAX_FDS, UNSUPPORTED_EPOLL_FLAGS};
use rustix::io::Errno;
use syscalls::Sysno;

use super::calls::{SUCCESS, SyscallError, SyscallOutcome, SyscallResult, unsupported};
use super::files::{EmulatedEpoll, EmulatedFileKind, READABLE, WRITABLE};
use super::guest_cache::AF_INET;
use super::memory::TRANSFER_LIMIT;
use super::scheduler::{NEVER, ThreadWait};
use super::socket_calls::{self, CallerSocket, ImmediateSocketCall};
use super::{EmulatedKernel, FileId};

/// Also `SOCK_NONBLOCK`.
const O_NONBLOCK: u64 = 0o4000;
const MSG_PEEK: u32 = 0x2;
const MSG_DONTWAIT: u32 = 0x40;
const MSG_NOSIGNAL: u32 = 0x4000;

/// Linux's default timer slack (`timer_slack_ns`).
pub(crate) const TIMER_SLACK: u64 = 50_000;

impl EmulatedKernel {
    /// Serves a call on descriptors. Returns `None` for any other call.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "Linux has hundreds of calls"
    )]
    pub(crate) fn descriptor_call(
        &mut self,
        pid: u32,
        number: Sysno,
        arguments: [u64; 6],
    ) -> Option<SyscallResult> {
        type SocketCallHandler = fn(&mut EmulatedKernel, u32, FileId, [u64; 6]) -> SyscallResult;
        let [first, second, ..] = arguments;
        let handler: SocketCallHandler = match number {
            Sysno::socket => return Some(self.socket(pid, arguments)),
            Sysno::pipe => return Some(self.pipe(pid, first, 0)),
            Sysno::pipe2 => return Some(self.pipe(pid, first, second)),
            Sysno::poll => return Some(self.poll(pid, arguments)),
            Sysno::epoll_create | Sysno::epoll_create1 => {
                return Some(self.open(pid, EmulatedFileKind::Epoll(EmulatedEpoll::default()), 0));
            }
            Sysno::ioctl => return Some(Err(Errno::NOTTY.into())),
            Sysno::read => {
                |kernel, pid, id, [fd, to, size, ..]| kernel.read(pid, id, [fd, to, size, 0, 0, 0])
            }
            Sysno::recvfrom => EmulatedKernel::read,
            Sysno::close => EmulatedKernel::close,
            Sysno::fcntl => EmulatedKernel::fcntl,
            Sysno::accept => |kernel, pid, id, [fd, to, size, ..]| {
                kernel.accept(pid, id, [fd, to, size, 0, 0, 0])
            },
            Sysno::accept4 => EmulatedKernel::accept,
            Sysno::connect => EmulatedKernel::connect,
            Sysno::epoll_ctl => EmulatedKernel::epoll_ctl,
            Sysno::epoll_wait => |kernel, _, id, [_, _, _, timeout, ..]| {
                Ok(SyscallOutcome::Block(
                    ThreadWait::Epoll(id),
                    kernel.deadline_in(timeout),
                ))
            },
            _ => return Some(self.socket_call(pid, socket_calls::handler_of(number)?, arguments)),
        };
        Some(match self.file_at(pid, first) {
            Ok(id) => handler(self, pid, id, arguments),
            Err(errno) => Err(errno.into()),
        })
    }

    pub(crate) fn file_at(&self, pid: u32, fd: u64) -> Result<FileId, Errno> {
        let index = (fd as u32 as usize).wrapping_sub(FIRST_VIRTUAL_FD);
        let entry = self.processes[&pid].descriptors.get(index);
        entry.copied().flatten().ok_or(Errno::BADF)
    }

    /// Gives a file the lowest free descriptor.
    fn install(&mut self, pid: u32, id: FileId, flags: u64) -> Result<i64, Errno> {
        let descriptors = &mut self.process(pid).descriptors;
        let free = descriptors.iter().position(Option::is_none);
        let index = free.unwrap_or(descriptors.len());
        let fd = FIRST_VIRTUAL_FD + index;
        if fd == MAX_FDS {
            self.files.release(id);
            return Err(Errno::MFILE);
        }
        descriptors.resize(descriptors.len().max(index + 1), None);
        descriptors[index] = Some(id);
        let file = self.files.get(id);
        file.nonblocking = flags & O_NONBLOCK != 0;
        // The guest's cache describes only the server's own descriptors.
        file.server_fd = (pid == self.server_pid).then_some(fd);
        self.files.notify(id);
        Ok(fd as i64)
    }

    pub(crate) fn open(&mut self, pid: u32, kind: EmulatedFileKind, flags: u64) -> SyscallResult {
        let id = self.files.create(kind);
        Ok(SyscallOutcome::Return(self.install(pid, id, flags)?))
    }

    fn socket(&mut self, pid: u32, [family, kind, ..]: [u64; 6]) -> SyscallResult {
        const SOCK_STREAM: u64 = 1;
        // The simulated machines have only TCP over IPv4. The resolver also ends up here.
        if family as u16 != AF_INET || kind & 0xf != SOCK_STREAM {
            return Err(Errno::AFNOSUPPORT.into());
        }
        self.open(pid, EmulatedFileKind::Socket, kind)
    }

    fn pipe(&mut self, pid: u32, result: u64, flags: u64) -> SyscallResult {
        let [reader, writer] = self.files.create_pipe();
        let ends = self.install(pid, reader, flags)? | self.install(pid, writer, flags)? << 32;
        self.memory(pid).write(result, &ends.to_le_bytes())?;
        SUCCESS
    }

    fn close(&mut self, pid: u32, id: FileId, [fd, ..]: [u64; 6]) -> SyscallResult {
        let fd = fd as u32 as usize;
        self.process(pid).descriptors[fd - FIRST_VIRTUAL_FD] = None;
        if pid == self.server_pid {
            self.files.get(id).server_fd = None;
            self.forget_descriptor(fd);
        }
        self.files.release(id);
        SUCCESS
    }

    fn fcntl(&mut self, _: u32, id: FileId, [_, command, value, ..]: [u64; 6]) -> SyscallResult {
        const F_GETFD: u32 = 1;
        const F_SETFD: u32 = 2;
        const F_GETFL: u32 = 3;
        const F_SETFL: u32 = 4;
        const O_RDWR: u64 = 2;
        let file = self.files.get(id);
        match command as u32 {
            // A hosted server cannot `exec`, so every descriptor may as well be close-on-exec.
            F_GETFD => Ok(SyscallOutcome::Return(1)),
            F_SETFD => SUCCESS,
            F_GETFL => Ok(SyscallOutcome::Return(
                (O_RDWR | (O_NONBLOCK * u64::from(file.nonblocking))) as i64,
            )),
            F_SETFL => {
                file.nonblocking = value & O_NONBLOCK != 0;
                SUCCESS
            }
            command => unsupported(format!("fcntl with command {command}")),
        }
    }

    /// Suspends a call that would block, unless the file is non-blocking.
    fn block_on(&mut self, id: FileId, events: u32, errno: Errno) -> SyscallResult {
        let now = self.clock();
        let file = self.files.get(id);
        if errno != Errno::AGAIN || file.nonblocking {
            return Err(errno.into());
        }
        let deadline = match file.timeouts[usize::from(events == WRITABLE)] {
            0 => NEVER,
            timeout => now.saturating_add(timeout),
        };
        Ok(SyscallOutcome::Block(
            ThreadWait::Files(vec![(id, events)]),
            deadline,
        ))
    }

    fn socket_of(&mut self, pid: u32, id: FileId) -> CallerSocket<'_> {
        CallerSocket {
            files: &mut self.files,
            memory: &self.processes[&pid].memory,
            id,
        }
    }

    fn socket_call(
        &mut self,
        pid: u32,
        handler: ImmediateSocketCall,
        arguments: [u64; 6],
    ) -> SyscallResult {
        let id = self.file_at(pid, arguments[0])?;
        handler(&mut self.socket_of(pid, id), arguments).map(SyscallOutcome::Return)
    }

    fn read(
        &mut self,
        pid: u32,
        id: FileId,
        [_, buffer, capacity, flags, source, size]: [u64; 6],
    ) -> SyscallResult {
        let (capacity, flags) = ((capacity as usize).min(TRANSFER_LIMIT), flags as u32);
        if flags & !(MSG_PEEK | MSG_DONTWAIT | MSG_NOSIGNAL) != 0 {
            return unsupported(format!("recv with the flags {flags:#x}"));
        }
        if buffer == 0 && capacity > 0 && self.files.has_input(id) {
            return Err(Errno::FAULT.into());
        }
        let result = if let EmulatedFileKind::Random = self.files.get(id).kind {
            Ok(self.entropy.next_bytes(capacity))
        } else if flags & MSG_PEEK != 0 {
            self.files.peek(id, capacity)
        } else {
            self.files.read(id, capacity)
        };
        let bytes = match result {
            Ok(bytes) => bytes,
            Err(errno) if flags & MSG_DONTWAIT != 0 => return Err(errno.into()),
            Err(errno) => return self.block_on(id, READABLE, errno),
        };
        self.memory(pid).write(buffer, &bytes)?;
        self.socket_of(pid, id).write_source(source, size)?;
        Ok(SyscallOutcome::Return(bytes.len() as i64))
    }

    /// Copies the data of a `write` or `writev` out of the server.
    pub(crate) fn copy_written_bytes(
        &mut self,
        pid: u32,
        number: Sysno,
        [_, buffer, count, ..]: [u64; 6],
    ) -> Result<Vec<u8>, SyscallError> {
        let memory = self.memory(pid);
        Ok(if number == Sysno::writev {
            memory.gather(&memory.read_buffer_list(buffer, count)?, 0)?
        } else {
            memory.read(buffer, (count as usize).min(TRANSFER_LIMIT))?
        })
    }

    /// Serves `write`, `sendto` or `writev` for the thread in `slot`. A blocking call is served
    /// repeatedly, until all of its bytes are written.
    pub(crate) fn write(
        &mut self,
        slot: usize,
        number: Sysno,
        mut arguments: [u64; 6],
    ) -> SyscallResult {
        let (pid, done) = (self.thread(slot).pid, self.thread(slot).written_bytes);
        let id = self.file_at(pid, arguments[0])?;
        let dont_wait = number == Sysno::sendto && arguments[3] as u32 & MSG_DONTWAIT != 0;
        let blocks = !dont_wait && !self.files.get(id).nonblocking;
        match self.files.poll(id, WRITABLE) {
            0 if blocks => return self.block_on(id, WRITABLE, Errno::AGAIN),
            0 => return Err(Errno::AGAIN.into()),
            _ => {}
        }
        let (bytes, left) = if number == Sysno::writev {
            let mut bytes = self.copy_written_bytes(pid, number, arguments)?;
            bytes.drain(..done.min(bytes.len()));
            let left = bytes.len();
            (bytes, left)
        } else {
            arguments[1] += done as u64;
            arguments[2] -= done as u64;
            (
                self.copy_written_bytes(pid, number, arguments)?,
                arguments[2] as usize,
            )
        };
        let count = match self.files.write(id, &bytes) {
            Err(_) if done > 0 => return Ok(SyscallOutcome::Return(done as i64)),
            result => result?,
        };
        let delay = self.write_delay(pid, count);
        if count == left || !blocks {
            return Ok(self.return_after(delay, (done + count) as i64));
        }
        self.thread(slot).written_bytes += count;
        if delay > Duration::ZERO {
            let until = self.clock() + delay.as_nanos();
            return Ok(SyscallOutcome::Block(ThreadWait::Repeat, until));
        }
        self.block_on(id, WRITABLE, Errno::AGAIN)
    }

    fn accept(
        &mut self,
        pid: u32,
        id: FileId,
        [_, to, size, flags, ..]: [u64; 6],
    ) -> SyscallResult {
        match self.socket_of(pid, id).accept(to, size)? {
            Some(socket) => Ok(SyscallOutcome::Return(self.install(pid, socket, flags)?)),
            None => self.block_on(id, READABLE, Errno::AGAIN),
        }
    }

    fn connect(&mut self, pid: u32, id: FileId, [_, address, ..]: [u64; 6]) -> SyscallResult {
        if self.socket_of(pid, id).connect(address)? {
            SUCCESS
        } else {
            self.block_on(id, WRITABLE, Errno::AGAIN)
        }
    }

    fn epoll_ctl(
        &mut self,
        pid: u32,
        epoll: FileId,
        [_, operation, fd, event, ..]: [u64; 6],
    ) -> SyscallResult {
        const EPOLL_CTL_ADD: u32 = 1;
        const EPOLL_CTL_DEL: u32 = 2;
        let file = self.file_at(pid, fd)?;
        let adds = operation as u32 == EPOLL_CTL_ADD;
        if adds == self.files.is_watched(epoll, fd as u32, file) {
            return Err(if adds { Errno::EXIST } else { Errno::NOENT }.into());
        }
        let mut interest = None;
        if operation as u32 != EPOLL_CTL_DEL {
            let memory = self.memory(pid);
            let (events, [data]) = (memory.read_u32(event)?, memory.read_words(event + 4)?);
            if events & UNSUPPORTED_EPOLL_FLAGS != 0 {
                return unsupported("epoll_ctl with EPOLLET or EPOLLONESHOT");
            }
            interest = Some((events, data));
        }
        self.files.watch(epoll, fd as u32, file, interest);
        SUCCESS
    }

    /// Converts a timeout in milliseconds, where a negative one means none.
    fn deadline_in(&self, timeout: u64) -> u64 {
        match u64::try_from(timeout as i32) {
            Ok(0) => self.clock(),
            Ok(millis) => self.clock() + millis * 1_000_000 + TIMER_SLACK,
            Err(_) => NEVER,
        }
    }

    fn poll(&mut self, pid: u32, [entries, count, timeout, ..]: [u64; 6]) -> SyscallResult {
        const POLLNVAL: u32 = 0x20;
        let (mut awaited, mut ready) = (Vec::new(), 0);
        for entry in (0..count.min(MAX_FDS as u64)).map(|index| entries + 8 * index) {
            // `struct pollfd`: the descriptor, the wanted events, the returned events.
            let [word] = self.memory(pid).read_words(entry)?;
            let events = u32::from((word >> 32) as u16);
            let returned = match self.file_at(pid, word) {
                Ok(id) => {
                    awaited.push((id, events));
                    self.files.poll(id, events)
                }
                Err(_) if (word as i32) < 0 => 0,
                // A regular file is always ready.
                Err(_) if (word as u32 as usize) < FIRST_VIRTUAL_FD => events,
                Err(_) => POLLNVAL,
            };
            ready += i64::from(returned != 0);
            self.memory(pid)
                .write(entry + 6, &(returned as u16).to_le_bytes())?;
        }
        if ready > 0 {
            return Ok(SyscallOutcome::Return(ready));
        }
        Ok(SyscallOutcome::Block(
            ThreadWait::Files(awaited),
            self.deadline_in(timeout),
        ))
    }
}
