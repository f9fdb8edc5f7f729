//! Emulation of system calls on sockets, pipes, epoll instances and the random devices.

use std::net::{Ipv4Addr, SocketAddrV4};

use rebound_engine::Duration;
use rebound_preload::abi::{FIRST_VIRTUAL_FD, MAX_FDS, UNSUPPORTED_EPOLL_FLAGS};
use rustix::io::Errno;
use syscalls::Sysno;

use super::calls::{SUCCESS, SyscallError, SyscallOutcome, SyscallResult, unsupported};
use super::files::{EmulatedEpoll, EmulatedFileKind, READABLE, WRITABLE};
use super::guest_cache::{AF_INET, encode_address};
use super::keepalive::{SO_KEEPALIVE, TCP_KEEPCNT, TCP_KEEPIDLE, TCP_KEEPINTVL};
use super::scheduler::{NEVER, ThreadWait};
use super::{EmulatedKernel, FileId, KernelOutput};

/// Also `SOCK_NONBLOCK`.
const O_NONBLOCK: u64 = 0o4000;
const SOL_SOCKET: u32 = 1;
const TCP_NODELAY: (u32, u32) = (6, 1);
const MSG_PEEK: u32 = 0x2;
const MSG_DONTWAIT: u32 = 0x40;
const MSG_NOSIGNAL: u32 = 0x4000;

/// The most bytes that one call copies from or to the server's memory.
const TRANSFER_LIMIT: usize = 4 << 20;
/// Linux's default timer slack (`timer_slack_ns`).
const TIMER_SLACK: u64 = 50_000;

impl EmulatedKernel {
    /// Serves a call on descriptors. Returns `None` for any other call.
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "Linux has hundreds of calls"
    )]
    pub(super) fn descriptor_call(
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
            Sysno::bind => EmulatedKernel::bind,
            Sysno::listen => |kernel, _, id, [_, backlog, ..]| {
                kernel
                    .files
                    .listen(id, backlog as u32 as usize)
                    .map_or_else(|errno| Err(errno.into()), |()| SUCCESS)
            },
            Sysno::accept => |kernel, pid, id, [fd, to, size, ..]| {
                kernel.accept(pid, id, [fd, to, size, 0, 0, 0])
            },
            Sysno::accept4 => EmulatedKernel::accept,
            Sysno::connect => EmulatedKernel::connect,
            Sysno::shutdown => EmulatedKernel::shut_down,
            Sysno::getsockname => |kernel, pid, id, [_, to, size, ..]| {
                let local = kernel.files.get(id).local;
                kernel.write_address(pid, local, to, size)
            },
            Sysno::getpeername => EmulatedKernel::peer_name,
            Sysno::setsockopt => EmulatedKernel::set_option,
            Sysno::getsockopt => EmulatedKernel::get_option,
            Sysno::epoll_ctl => EmulatedKernel::epoll_ctl,
            Sysno::epoll_wait => |kernel, _, id, [_, _, _, timeout, ..]| {
                Ok(SyscallOutcome::Block(
                    ThreadWait::Epoll(id),
                    kernel.deadline_in(timeout),
                ))
            },
            _ => return None,
        };
        Some(match self.file_at(pid, first) {
            Ok(id) => handler(self, pid, id, arguments),
            Err(errno) => Err(errno.into()),
        })
    }

    pub(super) fn file_at(&self, pid: u32, fd: u64) -> Result<FileId, Errno> {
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

    pub(super) fn open(&mut self, pid: u32, kind: EmulatedFileKind, flags: u64) -> SyscallResult {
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
        self.process(pid).write(result, &ends.to_le_bytes())?;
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

    fn shut_down(&mut self, _: u32, id: FileId, [_, how, ..]: [u64; 6]) -> SyscallResult {
        const SHUT_RD: u32 = 0;
        const SHUT_WR: u32 = 1;
        const SHUT_RDWR: u32 = 2;
        let how = how as u32;
        if how > SHUT_RDWR {
            return Err(Errno::INVAL.into());
        }
        self.files.shut_down(id, how != SHUT_WR, how != SHUT_RD);
        SUCCESS
    }

    fn read(
        &mut self,
        pid: u32,
        id: FileId,
        [_, buffer, capacity, flags, ..]: [u64; 6],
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
        self.process(pid).write(buffer, &bytes)?;
        Ok(SyscallOutcome::Return(bytes.len() as i64))
    }

    /// Copies the data of a `write` or `writev` out of the server.
    pub(super) fn copy_written_bytes(
        &mut self,
        pid: u32,
        number: Sysno,
        [_, buffer, count, ..]: [u64; 6],
    ) -> Result<Vec<u8>, SyscallError> {
        let process = self.process(pid);
        if number != Sysno::writev {
            return Ok(process.read(buffer, (count as usize).min(TRANSFER_LIMIT))?);
        }
        let mut bytes = Vec::new();
        for index in 0..u64::from(count as u32) {
            let [address, length] = process.read_words(buffer + 16 * index)?;
            bytes.extend(
                process.read(address, (length as usize).min(TRANSFER_LIMIT - bytes.len()))?,
            );
        }
        Ok(bytes)
    }

    /// Serves `write`, `sendto` or `writev` for the thread in `slot`. A blocking call is served
    /// repeatedly, until all of its bytes are written.
    pub(super) fn write(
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

    fn read_address(&mut self, pid: u32, address: u64) -> Result<SocketAddrV4, SyscallError> {
        let [word] = self.process(pid).read_words(address)?;
        if word as u16 != AF_INET {
            return Err(Errno::AFNOSUPPORT.into());
        }
        let ip = Ipv4Addr::from(u32::from_be((word >> 32) as u32));
        Ok(SocketAddrV4::new(ip, u16::from_be((word >> 16) as u16)))
    }

    fn write_address(
        &mut self,
        pid: u32,
        address: SocketAddrV4,
        to: u64,
        size: u64,
    ) -> SyscallResult {
        let encoded = u128::from(encode_address(address)).to_le_bytes();
        let process = self.process(pid);
        if to != 0 {
            let capacity = process.read_u32(size)? as usize;
            process.write(to, &encoded[..capacity.min(encoded.len())])?;
            process.write(size, &(encoded.len() as u32).to_le_bytes())?;
        }
        SUCCESS
    }

    fn peer_name(&mut self, pid: u32, id: FileId, [_, to, size, ..]: [u64; 6]) -> SyscallResult {
        let peer = self.files.peer(id).ok_or(Errno::NOTCONN)?;
        self.write_address(pid, peer, to, size)
    }

    fn bind(&mut self, pid: u32, id: FileId, [_, address, ..]: [u64; 6]) -> SyscallResult {
        let port = self.read_address(pid, address)?.port();
        if port != 0 {
            self.files.get(id).local.set_port(port);
        }
        SUCCESS
    }

    fn accept(
        &mut self,
        pid: u32,
        id: FileId,
        [_, to, size, flags, ..]: [u64; 6],
    ) -> SyscallResult {
        let EmulatedFileKind::Listener(backlog) = &mut self.files.get(id).kind else {
            return Err(Errno::INVAL.into());
        };
        let Some(socket) = backlog.pop_front() else {
            return self.block_on(id, READABLE, Errno::AGAIN);
        };
        if let Some(peer) = self.files.stream(socket).and_then(|stream| stream.peer) {
            self.write_address(pid, peer, to, size)?;
        }
        Ok(SyscallOutcome::Return(self.install(pid, socket, flags)?))
    }

    fn connect(&mut self, pid: u32, id: FileId, [_, address, ..]: [u64; 6]) -> SyscallResult {
        let nonblocking = self.files.get(id).nonblocking;
        let pending = match self.files.stream(id) {
            None => {
                let to = self.read_address(pid, address)?;
                self.files.connect(id, to);
                Errno::INPROGRESS
            }
            Some(stream) if stream.connecting => Errno::ALREADY,
            // Linux reports the outcome of the attempt to the next `connect`.
            Some(stream) if stream.failed => {
                let error = self.files.take_error(id);
                return Err(error.unwrap_or(Errno::CONNABORTED).into());
            }
            Some(_) => return SUCCESS,
        };
        self.block_on(
            id,
            WRITABLE,
            if nonblocking { pending } else { Errno::AGAIN },
        )
    }

    fn set_option(
        &mut self,
        pid: u32,
        id: FileId,
        [_, level, name, value, ..]: [u64; 6],
    ) -> SyscallResult {
        const SO_RCVTIMEO: (u32, u32) = (SOL_SOCKET, 20);
        const SO_SNDTIMEO: (u32, u32) = (SOL_SOCKET, 21);
        match (level as u32, name as u32) {
            TCP_NODELAY => self.files.get(id).nodelay = self.process(pid).read_u32(value)? != 0,
            option @ (SO_RCVTIMEO | SO_SNDTIMEO) => {
                let [seconds, micros] = self.process(pid).read_words(value)?;
                let timeout = seconds.saturating_mul(1_000_000).saturating_add(micros);
                let index = usize::from(option == SO_SNDTIMEO);
                self.files.get(id).timeouts[index] = timeout.saturating_mul(1_000);
            }
            option @ (SO_KEEPALIVE | TCP_KEEPIDLE | TCP_KEEPINTVL | TCP_KEEPCNT) => {
                let value = self.process(pid).read_u32(value)?;
                self.files.get(id).keepalive.set(option, value)?;
                let changed = KernelOutput::Keepalive(id, self.files.keepalive(id));
                self.files.output.push(changed);
            }
            // The other options change nothing in the simulated network.
            _ => {}
        }
        SUCCESS
    }

    fn get_option(
        &mut self,
        pid: u32,
        id: FileId,
        [_, level, name, value, size, _]: [u64; 6],
    ) -> SyscallResult {
        const SO_ERROR: (u32, u32) = (SOL_SOCKET, 4);
        let answer = match (level as u32, name as u32) {
            SO_ERROR => self.files.take_error(id).map_or(0, Errno::raw_os_error),
            TCP_NODELAY => self.files.get(id).nodelay.into(),
            SO_KEEPALIVE => self.files.keepalive(id).is_some().into(),
            (level, name) => return unsupported(format!("getsockopt({level}, {name})")),
        };
        let process = self.process(pid);
        let length = process.read_u32(size)?.min(4);
        process.write(value, &answer.to_le_bytes()[..length as usize])?;
        process.write(size, &length.to_le_bytes())?;
        SUCCESS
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
            let process = self.process(pid);
            let (events, [data]) = (process.read_u32(event)?, process.read_words(event + 4)?);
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
            let [word] = self.process(pid).read_words(entry)?;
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
            self.process(pid)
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
