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

use super::TracedKernel;
use super::calls::{CallDisposition, SUCCESS, TracedCallResult};
use super::interfaces::NETLINK_ADDRESS;
use crate::kernel::FileId;
use crate::kernel::files::{EmulatedFileKind, READABLE, WRITABLE};
use crate::kernel::socket_calls::{CallerSocket, ImmediateSocketCall};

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
            return self.block_on_file(id, WRITABLE, 0);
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
            // A library may fail if it cannot set this option, which changes the length of an outage.
            (Sysno::setsockopt, _)
                if (second as i32, third as i32) == (libc::SOL_TCP, libc::TCP_USER_TIMEOUT) =>
            {
                self.unsupported_calls
                    .insert("setsockopt with TCP_USER_TIMEOUT (ignored)".to_owned());
            }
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
