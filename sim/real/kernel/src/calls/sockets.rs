//! Creates, names, connects and shuts down sockets.

use std::ffi::OsStr;
use std::os::fd::RawFd;
use std::os::unix::ffi::OsStrExt;

use rustix::io::Errno;

use super::descriptors::install_pair;
use super::{CallHandler, CallResult, Caller, SUCCESS, returning, system_calls};
use crate::error::CallError;
use crate::files::{
    EmulatedFileKind, FileId, READABLE, SocketAddress, SocketDestination, TCP_CLOSE, UnixSocketKey,
    WRITABLE,
};
use crate::memory::Address;

/// The bits of a socket's type that are not flags.
const TYPE_MASK: i32 = 0xf;

pub(super) fn handlers<C: Caller>() -> Vec<CallHandler<C>> {
    system_calls! { caller: C;
        socket(family, kind, protocol) => {
            let id = create_socket(caller, family, kind, protocol)?;
            returning(caller.install_emulated(id, kind)?)
        },
        socketpair(family, kind, _protocol: i32, to) => socket_pair(caller, family, kind, to),
        bind(fd, address, size) => bind(caller, fd, address, size),
        listen(fd, backlog) => listen(caller, fd, backlog),
        connect(fd, address, size) => connect(caller, fd, address, size),
        accept(fd, to, size) => accept(caller, fd, to, size, 0),
        accept4(fd, to, size, flags) => accept(caller, fd, to, size, flags),
        shutdown(fd, how) => shut_down(caller, fd, how),
        getsockname(fd, to, size) => {
            let id = socket_at(caller, fd)?;
            let address = caller.files().local_address(id);
            write_address(caller, Some(&address), to, size).and(SUCCESS)
        },
        getpeername(fd, to, size) => {
            let id = socket_at(caller, fd)?;
            let address = caller.files().peer_address(id).ok_or(Errno::NOTCONN)?;
            write_address(caller, Some(&address), to, size).and(SUCCESS)
        },
    }
}

pub(super) fn socket_at(caller: &mut impl Caller, fd: RawFd) -> Result<FileId, Errno> {
    let file = caller.emulated_file(fd)?;
    file.filter(|id| caller.files().file_type(*id) == libc::S_IFSOCK)
        .ok_or(Errno::NOTSOCK)
}

fn create_socket<C: Caller>(
    caller: &mut C,
    family: i32,
    kind: i32,
    protocol: i32,
) -> Result<FileId, Errno> {
    let file = match (family, kind & TYPE_MASK, protocol) {
        (libc::AF_INET, libc::SOCK_STREAM, 0 | libc::IPPROTO_TCP) => EmulatedFileKind::Socket,
        _ if !C::HAS_LOCAL_SOCKETS => return Err(Errno::AFNOSUPPORT),
        (libc::AF_UNIX, libc::SOCK_STREAM | libc::SOCK_SEQPACKET, _) => EmulatedFileKind::Socket,
        (libc::AF_INET | libc::AF_UNIX, libc::SOCK_DGRAM, 0 | libc::IPPROTO_UDP)
        | (libc::AF_NETLINK, _, libc::NETLINK_ROUTE) => {
            EmulatedFileKind::Datagram(Default::default())
        }
        _ => return Err(Errno::PROTONOSUPPORT),
    };
    let id = caller.files().create(file);
    let file = caller.files().get(id);
    file.family = family;
    file.socket_type = kind & TYPE_MASK;
    Ok(id)
}

fn socket_pair(caller: &mut impl Caller, family: i32, kind: i32, to: Address) -> CallResult {
    if family != libc::AF_UNIX {
        return Err(Errno::OPNOTSUPP.into());
    }
    let ends = [
        create_socket(caller, family, kind, 0)?,
        create_socket(caller, family, kind, 0)?,
    ];
    caller.files().pair_unix_sockets(ends);

    let creator = caller.socket_credentials();
    for end in ends {
        caller.files().get(end).peer_credentials = creator;
    }
    install_pair(caller, ends, kind, to)
}

/// Reads a `struct sockaddr` of the socket's family.
fn read_address(
    caller: &mut impl Caller,
    id: FileId,
    address: Address,
    size: u32,
) -> Result<SocketAddress, CallError> {
    let bytes = caller
        .memory()
        .read(address, (size as usize).min(size_of::<libc::sockaddr_un>()))?;
    Ok(SocketAddress::decode(
        caller.files().get(id).family,
        &bytes,
    )?)
}

/// Writes as much of a `struct sockaddr` as the `socklen_t` at `size` allows, and updates that.
pub(super) fn write_address(
    caller: &impl Caller,
    address: Option<&SocketAddress>,
    to: Address,
    size: Address,
) -> Result<(), CallError> {
    if to == 0 {
        return Ok(());
    }

    let memory = caller.memory();
    let bytes = address.map(SocketAddress::encode).unwrap_or_default();
    let capacity = memory.read_u32(size)? as usize;
    memory.write(to, &bytes[..bytes.len().min(capacity)])?;
    memory.write(size, &(bytes.len() as u32).to_le_bytes())?;
    Ok(())
}

fn unix_key(
    caller: &mut impl Caller,
    name: &[u8],
    creates: bool,
) -> Result<UnixSocketKey, CallError> {
    Ok(match name {
        [] | [0, ..] => UnixSocketKey::Abstract(name.to_vec()),
        path => {
            UnixSocketKey::Inode(caller.socket_file(OsStr::from_bytes(path).as_ref(), creates)?)
        }
    })
}

fn resolve_destination(
    caller: &mut impl Caller,
    id: FileId,
    address: Address,
    size: u32,
) -> Result<Option<SocketDestination>, CallError> {
    Ok(match read_address(caller, id, address, size)? {
        SocketAddress::Inet(address) => Some(SocketDestination::Inet(address)),
        SocketAddress::Unix(name) => {
            let key = unix_key(caller, &name, false)?;
            Some(SocketDestination::Unix(
                caller.files().find_unix_socket(id, &key)?,
            ))
        }
        SocketAddress::Netlink => None,
    })
}

/// Reads the address of a `sendto` or `sendmsg`, which only a datagram socket uses.
pub(super) fn read_destination(
    caller: &mut impl Caller,
    id: FileId,
    address: Address,
    size: u32,
) -> Result<Option<SocketDestination>, CallError> {
    if address == 0 || size == 0 || caller.files().datagram_socket(id).is_none() {
        return Ok(None);
    }
    resolve_destination(caller, id, address, size)
}

fn bind(caller: &mut impl Caller, fd: RawFd, address: Address, size: u32) -> CallResult {
    let id = socket_at(caller, fd)?;
    if caller.files().get(id).is_bound {
        return Err(Errno::INVAL.into());
    }
    match read_address(caller, id, address, size)? {
        SocketAddress::Inet(address) => caller.files().bind(id, address)?,
        SocketAddress::Unix(mut name) => {
            if name.is_empty() {
                // See "Autobind feature" in unix(7).
                name = format!("\0{:05x}", id.0).into();
            }
            let key = unix_key(caller, &name, true)?;
            caller.files().bind_unix(id, name, key)?;
        }
        SocketAddress::Netlink => {}
    }
    SUCCESS
}

fn listen(caller: &mut impl Caller, fd: RawFd, backlog: u32) -> CallResult {
    let id = socket_at(caller, fd)?;
    caller.files().listen(id, backlog as usize)?;

    if caller.files().get(id).family == libc::AF_UNIX {
        let server = caller.socket_credentials();
        caller.files().get(id).peer_credentials = server;
    }
    SUCCESS
}

/// Serves `connect`. Only a TCP socket has to wait for the result.
fn connect(caller: &mut impl Caller, fd: RawFd, address: Address, size: u32) -> CallResult {
    let id = socket_at(caller, fd)?;
    if caller.files().datagram_socket(id).is_some() {
        let disconnects =
            caller.memory().read(address, 2)? == (libc::AF_UNSPEC as u16).to_le_bytes();
        let peer = if disconnects {
            None
        } else {
            resolve_destination(caller, id, address, size)?
        };
        caller.files().connect_datagram_socket(id, peer)?;
        return SUCCESS;
    }

    // Start an attempt, or collect the result of an earlier one. `pending` is the error for a
    // caller that cannot wait for it.
    let pending = match caller.files().take_connect_result(id) {
        None => match resolve_destination(caller, id, address, size)?.ok_or(Errno::INVAL)? {
            SocketDestination::Unix(listener) => {
                let client = caller.socket_credentials();
                caller.files().connect_unix(id, listener, client)?;
                return SUCCESS;
            }
            SocketDestination::Inet(to) => {
                caller.files().connect(id, to);
                Errno::INPROGRESS
            }
        },
        // A blocking call waits for the running attempt instead of failing.
        Some(Err(Errno::ALREADY)) if caller.may_block(id, 0) => Errno::INPROGRESS,
        Some(Err(error)) => return Err(error.into()),
        Some(Ok(())) => return SUCCESS,
    };

    match caller.block_on_file(id, WRITABLE, 0) {
        // The attempt goes on, also after `SO_SNDTIMEO`.
        Err(CallError::Errno(Errno::AGAIN)) => Err(pending.into()),
        result => result,
    }
}

fn accept(
    caller: &mut impl Caller,
    fd: RawFd,
    to: Address,
    size: Address,
    flags: i32,
) -> CallResult {
    let id = socket_at(caller, fd)?;
    let EmulatedFileKind::Listener(backlog) = &mut caller.files().get(id).kind else {
        return Err(Errno::INVAL.into());
    };
    let Some(socket) = backlog.pop_front() else {
        return caller.block_on_file(id, READABLE, 0);
    };
    let files = caller.files();
    // A connection that has been reset in the queue still names its peer here.
    let peer = files
        .stream(socket)
        .and_then(|stream| stream.peer)
        .map(SocketAddress::Inet)
        .or_else(|| files.peer_address(socket));
    let accepted = caller.install_emulated(socket, flags)?;
    write_address(caller, peer.as_ref(), to, size)?;
    returning(accepted)
}

fn shut_down(caller: &mut impl Caller, fd: RawFd, how: i32) -> CallResult {
    let id = socket_at(caller, fd)?;
    let files = caller.files();
    if !matches!(how, libc::SHUT_RD | libc::SHUT_WR | libc::SHUT_RDWR) {
        return Err(Errno::INVAL.into());
    }

    let is_over = files
        .stream(id)
        .is_some_and(|stream| stream.tcp_state() == TCP_CLOSE);
    let file = files.get(id);
    let is_unconnected =
        file.family == libc::AF_INET && (is_over || matches!(file.kind, EmulatedFileKind::Socket));

    files.shut_down(id, how != libc::SHUT_WR, how != libc::SHUT_RD);
    if is_unconnected {
        Err(Errno::NOTCONN.into())
    } else {
        SUCCESS
    }
}
