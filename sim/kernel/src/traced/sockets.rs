//! Creates, binds and connects the sockets of a traced program.
//!
//! A Unix domain socket is a TCP socket whose name stands for a loopback port, and a netlink socket
//! is a UDP socket that the kernel answers.

use std::ffi::OsString;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;

use rustix::io::Errno;
use syscalls::Sysno;

use super::calls::{CallDisposition, SUCCESS, TracedCallResult};
use super::error::TracedCallError;
use super::interfaces::NETLINK_ADDRESS;
use super::scheduler::AwaitedKernelEvent;
use super::{TracedKernel, TracedOutput};
use crate::FileId;
use crate::files::{DRAINED, EmulatedFileKind, READABLE, WRITABLE};
use crate::socket_calls::{CallerSocket, ImmediateSocketCall};
use crate::socket_options::ignored_option_name;

/// The address of a Unix domain socket.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum UnixSocketName {
    Abstract(Vec<u8>),
    Path(PathBuf),
}

impl TracedKernel {
    fn socket_id(&self, fd: u64) -> Result<FileId, Errno> {
        let file = self.emulated_file(fd)?;
        file.filter(|id| self.file_type(*id) == libc::S_IFSOCK)
            .ok_or(Errno::NOTSOCK)
    }

    pub(super) fn socket_of(&mut self, id: FileId) -> CallerSocket<'_> {
        CallerSocket {
            files: &mut self.files,
            memory: &self.processes[&self.current_pid].memory,
            id,
        }
    }

    pub(super) fn socket(
        &mut self,
        [family, kind_and_flags, protocol, ..]: [u64; 6],
    ) -> TracedCallResult {
        let id = self.files.create(
            match (family as i32, kind_and_flags as i32 & 0xf, protocol as i32) {
                (libc::AF_INET, libc::SOCK_STREAM, _) | (libc::AF_UNIX, ..) => {
                    EmulatedFileKind::Socket
                }
                (libc::AF_INET, libc::SOCK_DGRAM, _)
                | (libc::AF_NETLINK, _, libc::NETLINK_ROUTE) => {
                    EmulatedFileKind::Datagram(Default::default())
                }
                _ => return Err(Errno::AFNOSUPPORT.into()),
            },
        );
        self.files.get(id).family = family as i32;
        self.install_emulated(id, kind_and_flags)
    }

    fn read_unix_name(&self, address: u64, length: u64) -> io::Result<UnixSocketName> {
        const FAMILY_BYTES: usize = 2;
        let length = (length as u32 as usize).clamp(FAMILY_BYTES, size_of::<libc::sockaddr_un>());
        let mut name = self.memory().read(address, length)?.split_off(FAMILY_BYTES);
        Ok(match memchr::memchr(0, &name).unwrap_or(name.len()) {
            0 => UnixSocketName::Abstract(name),
            end => {
                name.truncate(end);
                UnixSocketName::Path(
                    self.process()
                        .working_directory
                        .join(OsString::from_vec(name)),
                )
            }
        })
    }

    fn bind_unix(&mut self, id: FileId, address: u64, length: u64) -> TracedCallResult {
        let name = self.read_unix_name(address, length)?;
        if let UnixSocketName::Path(path) = &name {
            self.filesystem.create_socket_file(path)?;
        }
        let encoded = self.memory().read(
            address,
            (length as u32 as usize).min(size_of::<libc::sockaddr_un>()),
        )?;
        self.loopback.unix_names.insert(name, (id, encoded));
        SUCCESS
    }

    pub(super) fn connect(&mut self, [fd, address, length, ..]: [u64; 6]) -> TracedCallResult {
        let id = self.socket_id(fd)?;
        if self.files.get(id).family == libc::AF_UNIX {
            let name = self.read_unix_name(address, length)?;
            let (bound, _) = self.loopback.unix_names.get(&name).ok_or(Errno::NOENT)?;
            let listener = self
                .files
                .open(*bound)
                .filter(|file| matches!(file.kind, EmulatedFileKind::Listener(_)));
            let port = listener.ok_or(Errno::CONNREFUSED)?.local.port();
            self.files
                .connect(id, SocketAddrV4::new(Ipv4Addr::LOCALHOST, port));
        } else if !self.socket_of(id).connect(address)? {
            return match self.block_on_file(id, WRITABLE, 0) {
                // The attempt goes on after `SO_SNDTIMEO`.
                Err(TracedCallError::Errno(Errno::AGAIN)) => Err(Errno::INPROGRESS.into()),
                result => result,
            };
        }
        SUCCESS
    }

    pub(super) fn accept(
        &mut self,
        fd: u64,
        [address, size]: [u64; 2],
        flags: u64,
    ) -> TracedCallResult {
        let id = self.socket_id(fd)?;
        let Some(socket) = self.socket_of(id).accept(address, size)? else {
            return self.block_on_file(id, READABLE, 0);
        };
        self.files.get(socket).family = self.files.get(id).family;
        self.write_non_ip_address(socket, address, size)?;
        self.install_emulated(socket, flags)
    }

    /// Writes the address of a netlink or Unix domain socket. Does nothing for an IP socket.
    pub(super) fn write_non_ip_address(
        &mut self,
        id: FileId,
        to: u64,
        size: u64,
    ) -> io::Result<()> {
        let encoded = match self.files.get(id).family {
            libc::AF_NETLINK => NETLINK_ADDRESS.to_vec(),
            libc::AF_UNIX => (self
                .loopback
                .unix_names
                .values()
                .find(|(bound, _)| *bound == id))
            .map_or(vec![libc::AF_UNIX as u8, 0], |(_, encoded)| encoded.clone()),
            _ => return Ok(()),
        };
        self.socket_of(id).write_encoded_address(&encoded, to, size)
    }

    /// Sets an option, and tells the network or the report of it.
    fn set_ip_option(
        &mut self,
        id: FileId,
        arguments @ [_, level, name, ..]: [u64; 6],
    ) -> TracedCallResult {
        let (option, old_limits) = ((level as i32, name as i32), self.files.time_limits(id));
        self.socket_of(id).set_option(arguments)?;
        let limits = self.files.time_limits(id);
        if limits != old_limits {
            self.output.push(TracedOutput::TimeLimits(id, limits));
        }
        // A port can always be reused, and UDP carries only the resolver's queries.
        let could_matter = option != (libc::SOL_SOCKET, libc::SO_REUSEADDR)
            && self.files.datagram_socket(id).is_none();
        if could_matter && self.files.get(id).options.ignored.contains_key(&option) {
            self.list_unsupported(format!(
                "setsockopt with {} (ignored)",
                ignored_option_name(option)
            ));
        }
        SUCCESS
    }

    /// Sends the FIN of a socket that is being closed with a linger time. Returns the event for which
    /// `close` must wait, even on a non-blocking socket, unless that time is over.
    pub(super) fn linger(
        &mut self,
        fd: u64,
    ) -> Result<Option<AwaitedKernelEvent>, TracedCallError> {
        let Ok(Some(id)) = self.emulated_file(fd) else {
            return Ok(None);
        };
        let Some(seconds @ 1..) = self.files.linger_seconds(id) else {
            return Ok(None);
        };
        let is_on_network = self.files.send_buffer(id).is_some() && self.files.peer(id).is_some();
        if !is_on_network || self.files.get(id).references > 1 || self.files.has_input(id) {
            return Ok(None);
        }
        self.files.shut_down(id, false, true);
        let deadline = self.deadline_after(u64::from(seconds) * 1_000_000_000);
        let is_over = self.files.poll(id, DRAINED) != 0
            || self.has_timed_out(deadline)
            || self.interrupting_signal()?.is_some();
        Ok((!is_over).then(|| AwaitedKernelEvent::Files(vec![(id, DRAINED)])))
    }

    pub(super) fn immediate_socket_call(
        &mut self,
        number: Sysno,
        handler: ImmediateSocketCall,
        arguments @ [fd, second, third, ..]: [u64; 6],
    ) -> TracedCallResult {
        let id = self.socket_id(fd)?;
        match (number, self.files.get(id).family) {
            (Sysno::bind, libc::AF_UNIX) => return self.bind_unix(id, second, third),
            (Sysno::bind, libc::AF_NETLINK) => {}
            (Sysno::getsockname | Sysno::getpeername, libc::AF_UNIX | libc::AF_NETLINK) => {
                self.write_non_ip_address(id, second, third)?
            }
            (Sysno::setsockopt, libc::AF_INET) => return self.set_ip_option(id, arguments),
            _ => {
                return Ok(CallDisposition::Return(handler(
                    &mut self.socket_of(id),
                    arguments,
                )?));
            }
        }
        SUCCESS
    }
}
