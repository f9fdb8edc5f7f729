//! The calls on a socket that servers and traced programs share. None of them suspends a thread.

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};

use rustix::io::Errno;
use syscalls::Sysno;

use super::calls::SyscallError;
use super::files::{EmulatedFileKind, EmulatedStreamEnd, TCP_CLOSE};
use super::guest_cache::{AF_INET, encode_address};
use super::memory::ProcessMemory;
use super::{FileId, OpenFileTable};

/// A socket, with the memory of the process that makes a call on it.
pub(crate) struct CallerSocket<'a> {
    pub(crate) files: &'a mut OpenFileTable,
    pub(crate) memory: &'a ProcessMemory,
    pub(crate) id: FileId,
}

/// The handler of a call that never blocks.
pub(crate) type ImmediateSocketCall =
    fn(&mut CallerSocket<'_>, [u64; 6]) -> Result<i64, SyscallError>;

/// Returns the handler of a call that never blocks and whose first argument is a socket.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "Linux has hundreds of calls"
)]
pub(crate) fn handler_of(number: Sysno) -> Option<ImmediateSocketCall> {
    Some(match number {
        Sysno::bind => |socket, [_, address, ..]| {
            let address = socket.read_address(address)?;
            let local = &mut socket.files.get(socket.id).local;
            if address.port() != 0 {
                local.set_port(address.port());
            }
            if address.ip().is_loopback() {
                local.set_ip(*address.ip());
            }
            Ok(0)
        },
        Sysno::listen => |socket, [_, backlog, ..]| {
            socket.files.listen(socket.id, backlog as u32 as usize)?;
            Ok(0)
        },
        Sysno::shutdown => |socket, [_, how, ..]| match how as i32 {
            how @ (libc::SHUT_RD | libc::SHUT_WR | libc::SHUT_RDWR) => {
                let (input, output) = (how != libc::SHUT_WR, how != libc::SHUT_RD);
                let is_unconnected = socket.is_unconnected();
                socket.files.shut_down(socket.id, input, output);
                if is_unconnected {
                    Err(Errno::NOTCONN.into())
                } else {
                    Ok(0)
                }
            }
            _ => Err(Errno::INVAL.into()),
        },
        Sysno::getsockname => |socket, [_, to, size, ..]| {
            let local = socket.files.get(socket.id).local;
            socket.write_address(local, to, size)?;
            Ok(0)
        },
        Sysno::getpeername => |socket, [_, to, size, ..]| {
            let peer = socket.files.peer(socket.id).ok_or(Errno::NOTCONN)?;
            socket.write_address(peer, to, size)?;
            Ok(0)
        },
        Sysno::setsockopt => |socket, arguments| socket.set_option(arguments),
        Sysno::getsockopt => |socket, arguments| socket.get_option(arguments),
        Sysno::sendmmsg => |socket, arguments| socket.send_datagrams(arguments),
        _ => return None,
    })
}

impl CallerSocket<'_> {
    /// Returns whether this is a TCP socket whose connection has not begun, or is over.
    fn is_unconnected(&mut self) -> bool {
        let file = self.files.get(self.id);
        let is_over = matches!(&file.kind, EmulatedFileKind::Stream(stream) if stream.tcp_state() == TCP_CLOSE);
        file.family == libc::AF_INET && (is_over || matches!(file.kind, EmulatedFileKind::Socket))
    }

    fn read_address(&self, address: u64) -> Result<SocketAddrV4, SyscallError> {
        let [word] = self.memory.read_words(address)?;
        if word as u16 != AF_INET {
            return Err(Errno::AFNOSUPPORT.into());
        }
        let ip = Ipv4Addr::from(u32::from_be((word >> 32) as u32));
        Ok(SocketAddrV4::new(ip, u16::from_be((word >> 16) as u16)))
    }

    fn write_address(&self, address: SocketAddrV4, to: u64, size: u64) -> io::Result<()> {
        self.write_encoded_address(&u128::from(encode_address(address)).to_le_bytes(), to, size)
    }

    /// Writes as much of a `struct sockaddr` as the `socklen_t` at `size` allows, and updates that.
    pub(crate) fn write_encoded_address(
        &self,
        encoded: &[u8],
        to: u64,
        size: u64,
    ) -> io::Result<()> {
        if to == 0 {
            return Ok(());
        }
        let capacity = self.memory.read_u32(size)? as usize;
        self.memory
            .write(to, &encoded[..capacity.min(encoded.len())])?;
        self.memory
            .write(size, &(encoded.len() as u32).to_le_bytes())
    }

    /// Writes the source address of received data. Only a datagram has one.
    pub(crate) fn write_source(&mut self, to: u64, size: u64) -> io::Result<()> {
        match self
            .files
            .datagram_socket(self.id)
            .and_then(|socket| socket.peer)
        {
            Some(peer) => self.write_address(peer, to, size),
            None => self.write_encoded_address(&[], to, size),
        }
    }

    /// Serves `FIONREAD`.
    pub(crate) fn write_readable_bytes(&mut self, to: u64) -> io::Result<()> {
        let count = match self.files.datagram_socket(self.id) {
            Some(socket) => socket.inbox.front().map(Vec::len),
            None => self
                .files
                .stream(self.id)
                .map(EmulatedStreamEnd::readable_bytes),
        };
        self.memory
            .write(to, &(count.unwrap_or(0) as u32).to_le_bytes())
    }

    /// Takes the next connection of a listener, if one waits, and writes its peer's address.
    pub(crate) fn accept(&mut self, to: u64, size: u64) -> Result<Option<FileId>, SyscallError> {
        let EmulatedFileKind::Listener(backlog) = &mut self.files.get(self.id).kind else {
            return Err(Errno::INVAL.into());
        };
        let socket = backlog.pop_front();
        if let Some(peer) = socket.and_then(|socket| self.files.stream(socket)?.peer) {
            self.write_address(peer, to, size)?;
        }
        Ok(socket)
    }

    /// Starts or polls a connection attempt. Returns false if the caller must wait for its outcome.
    pub(crate) fn connect(&mut self, address: u64) -> Result<bool, SyscallError> {
        let pending = match self.files.take_connect_result(self.id) {
            None => {
                let to = self.read_address(address)?;
                if let Some(socket) = self.files.datagram_socket(self.id) {
                    socket.peer = Some(to);
                    return Ok(true);
                }
                self.files.connect(self.id, to);
                Errno::INPROGRESS
            }
            Some(Err(Errno::ALREADY)) => Errno::ALREADY,
            Some(Err(error)) => return Err(error.into()),
            Some(Ok(())) => return Ok(true),
        };
        if self.files.get(self.id).nonblocking {
            return Err(pending.into());
        }
        Ok(false)
    }

    /// Directs a UDP socket to the address of a `sendto` or `sendmsg`, if the call has one.
    pub(crate) fn set_destination(&mut self, address: u64) -> Result<(), SyscallError> {
        if address != 0 && self.files.datagram_socket(self.id).is_some() {
            self.connect(address)?;
        }
        Ok(())
    }

    /// Serves `sendmmsg`, with which glibc sends its queries for A and AAAA records.
    fn send_datagrams(&mut self, [_, headers, count, ..]: [u64; 6]) -> Result<i64, SyscallError> {
        let count = u64::from(count as u32);
        for header in (0..count).map(|index| headers + index * size_of::<libc::mmsghdr>() as u64) {
            let [destination, _, list, parts] = self.memory.read_words(header)?;
            self.set_destination(destination)?;
            let buffers = self.memory.read_buffer_list(list, parts)?;
            let sent = self
                .files
                .write(self.id, &self.memory.gather(&buffers, 0)?)? as u32;
            let length_field = header + size_of::<libc::msghdr>() as u64;
            self.memory.write(length_field, &sent.to_le_bytes())?;
        }
        Ok(count as i64)
    }
}
