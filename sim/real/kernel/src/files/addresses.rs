//! The addresses of sockets, and the rules by which sockets share a port.

use std::net::{Ipv4Addr, SocketAddrV4};

use rustix::io::Errno;

use super::{EmulatedFileKind, File, FileId, OpenFileTable};

/// Linux's default `ip_local_port_range`.
const FIRST_EPHEMERAL_PORT: u16 = 32_768;
const EPHEMERAL_PORTS: u32 = 28_232;

/// The contents of a `struct sockaddr`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SocketAddress {
    Inet(SocketAddrV4),
    /// A path, an abstract name that begins with a zero, or nothing.
    Unix(Vec<u8>),
    /// The kernel and all of a program's netlink sockets have port ID 0.
    Netlink,
}

/// The target of a connection or a datagram.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum SocketDestination {
    Inet(SocketAddrV4),
    Unix(FileId),
}

/// Returns the first eight bytes of a `struct sockaddr_in`. The other eight are zero.
pub(crate) fn encode_address(address: SocketAddrV4) -> u64 {
    let port = address.port().to_be();
    let ip = address.ip().to_bits().to_be();
    libc::AF_INET as u64 | u64::from(port) << 16 | u64::from(ip) << 32
}

/// Returns the port that a socket gets unless it asks for one.
pub(super) fn ephemeral_port(id: FileId) -> u16 {
    FIRST_EPHEMERAL_PORT + (id.0 % EPHEMERAL_PORTS) as u16
}

impl SocketAddress {
    pub(crate) fn decode(family: i32, bytes: &[u8]) -> Result<SocketAddress, Errno> {
        let (given, rest) = bytes.split_first_chunk().ok_or(Errno::INVAL)?;
        Ok(match family {
            _ if i32::from(u16::from_le_bytes(*given)) != family => return Err(Errno::AFNOSUPPORT),
            libc::AF_INET => {
                let [high, low, ip @ ..]: [u8; 6] = *rest.first_chunk().ok_or(Errno::INVAL)?;
                SocketAddress::Inet(SocketAddrV4::new(
                    ip.into(),
                    u16::from_be_bytes([high, low]),
                ))
            }
            libc::AF_UNIX => {
                let end_of_path = memchr::memchr(0, rest).filter(|end| *end > 0);
                SocketAddress::Unix(rest[..end_of_path.unwrap_or(rest.len())].to_vec())
            }
            _ => SocketAddress::Netlink,
        })
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        match self {
            SocketAddress::Inet(address) => {
                u128::from(encode_address(*address)).to_le_bytes().into()
            }
            SocketAddress::Unix(name) => {
                let mut bytes = [&(libc::AF_UNIX as u16).to_le_bytes()[..], name].concat();
                bytes.extend(matches!(name[..], [1..=u8::MAX, ..]).then_some(0));
                bytes
            }
            SocketAddress::Netlink => [libc::AF_NETLINK, 0, 0].map(i32::to_le_bytes).concat(),
        }
    }
}

impl File {
    /// Returns whether it receives what is sent to `ip`.
    pub(super) fn covers(&self, ip: Ipv4Addr) -> bool {
        self.local.ip().is_unspecified() || ip.is_unspecified() || *self.local.ip() == ip
    }
}

impl OpenFileTable {
    /// Returns the machine's address on the network.
    pub(crate) fn address(&self) -> Ipv4Addr {
        self.address
    }

    pub(crate) fn is_local(&self, ip: Ipv4Addr) -> bool {
        ip.is_loopback() || ip.is_unspecified() || ip == self.address
    }

    /// Returns the sockets of one type that are bound to `port`, oldest first.
    pub(super) fn bound_to(
        &self,
        port: u16,
        socket_type: i32,
    ) -> impl Iterator<Item = (FileId, &File)> {
        let bound = self
            .ports
            .range((port, FileId(0))..=(port, FileId(u32::MAX)));
        bound
            .filter_map(|(_, id)| Some((*id, self.open(*id)?)))
            .filter(move |(_, file)| file.socket_type == socket_type)
    }

    /// Fails if another socket keeps this one from `address` (`inet_csk_bind_conflict`).
    pub(super) fn check_available(&self, id: FileId, address: SocketAddrV4) -> Result<(), Errno> {
        let file = self.open(id).ok_or(Errno::BADF)?;
        let conflicts = |other: &File| {
            let both_have = |option| file.options.is_on(option) && other.options.is_on(option);
            let listens = matches!(other.kind, EmulatedFileKind::Listener(_));
            other.covers(*address.ip())
                && !both_have(libc::SO_REUSEPORT)
                && (listens || !both_have(libc::SO_REUSEADDR))
        };
        if self
            .bound_to(address.port(), file.socket_type)
            .any(|(other_id, other)| other_id != id && conflicts(other))
        {
            return Err(Errno::ADDRINUSE);
        }
        Ok(())
    }

    pub(crate) fn bind(&mut self, id: FileId, mut address: SocketAddrV4) -> Result<(), Errno> {
        if !self.is_local(*address.ip()) {
            return Err(Errno::ADDRNOTAVAIL);
        }
        if address.port() == 0 {
            let socket_type = self.get(id).socket_type;
            let mut ports =
                (0..EPHEMERAL_PORTS).map(|step| ephemeral_port(FileId(id.0.wrapping_add(step))));
            let free = ports.find(|port| self.bound_to(*port, socket_type).next().is_none());
            address.set_port(free.ok_or(Errno::ADDRINUSE)?);
        }
        self.check_available(id, address)?;
        self.ports.insert((address.port(), id));
        let file = self.get(id);
        file.local = address;
        file.is_bound = true;
        Ok(())
    }

    pub(super) fn bind_if_unbound(&mut self, id: FileId) -> Result<(), Errno> {
        if self.get(id).is_bound {
            return Ok(());
        }
        self.bind(id, SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0))
    }

    /// Returns the address from which a socket sends to `to`.
    pub(super) fn source_address(&mut self, id: FileId, to: Ipv4Addr) -> SocketAddrV4 {
        let route = if to.is_loopback() || to.is_unspecified() {
            Ipv4Addr::LOCALHOST
        } else {
            self.address
        };
        let file = self.get(id);
        if file.is_bound && !file.local.ip().is_unspecified() {
            file.local
        } else {
            SocketAddrV4::new(route, file.local.port())
        }
    }

    /// Returns the address from which a connection comes, if it is still open.
    pub fn source_ip(&self, id: FileId) -> Option<Ipv4Addr> {
        Some(*self.open(id)?.local.ip())
    }

    /// Serves `getsockname`.
    pub(crate) fn local_address(&mut self, id: FileId) -> SocketAddress {
        let has_address = self.get(id).is_bound || self.stream(id).is_some();
        let file = self.get(id);
        match file.family {
            libc::AF_UNIX => SocketAddress::Unix(file.unix.name.clone()),
            libc::AF_NETLINK => SocketAddress::Netlink,
            _ if has_address => SocketAddress::Inet(file.local),
            _ => SocketAddress::Inet(SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0)),
        }
    }

    /// Serves `getpeername`.
    pub(crate) fn peer_address(&self, id: FileId) -> Option<SocketAddress> {
        let file = self.open(id)?;
        match file.family {
            libc::AF_UNIX => file.unix.peer_name.clone().map(SocketAddress::Unix),
            libc::AF_NETLINK => Some(SocketAddress::Netlink),
            _ => self.peer(id).map(SocketAddress::Inet),
        }
    }
}
