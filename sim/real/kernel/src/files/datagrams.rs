//! Datagram sockets. They reach their own machine and the simulated resolver.

use std::collections::VecDeque;
use std::net::SocketAddrV4;

use rustix::io::Errno;

use super::{
    AttachmentId, ERROR, EmulatedFileKind, FileId, KernelOutput, OpenFileTable, READABLE,
    ReceivedMessage, SOCKET_WINDOW, SocketAddress, SocketDestination, WRITABLE,
};

const DNS_PORT: u16 = 53;
const MAX_UDP_BYTES: usize = 65_507;
/// The part of a receive buffer that a datagram takes besides its data, roughly.
const OVERHEAD_BYTES: usize = 256;

/// The state of a UDP, netlink or Unix datagram socket, or the queue of an inotify instance.
#[derive(Debug, Default)]
pub(crate) struct EmulatedDatagramSocket {
    pub(super) peer: Option<SocketDestination>,
    /// The destination of the latest query, which is also the source of replies.
    name_server: Option<SocketAddrV4>,
    pub(super) inbox: VecDeque<ReceivedMessage>,
    queued_bytes: usize,
    /// The error that the next call reports, and thereby clears.
    pub(super) error: Option<Errno>,
}

impl EmulatedDatagramSocket {
    pub(super) fn readiness(&self) -> u32 {
        WRITABLE | self.inbox.front().map_or(0, |_| READABLE) | self.error.map_or(0, |_| ERROR)
    }

    pub(super) fn take(&mut self, capacity: usize, peeks: bool) -> Result<ReceivedMessage, Errno> {
        self.error.take().map_or(Ok(()), Err)?;
        let mut message = self.inbox.pop_front().ok_or(Errno::AGAIN)?;
        if peeks {
            self.inbox.push_front(message.clone());
            message.attachment = None;
        } else {
            self.queued_bytes -= message.bytes.len() + OVERHEAD_BYTES;
        }
        message.truncated_bytes = message.bytes.len().saturating_sub(capacity);
        message.bytes.truncate(capacity);
        Ok(message)
    }
}

impl OpenFileTable {
    pub(crate) fn datagram_socket(&mut self, id: FileId) -> Option<&mut EmulatedDatagramSocket> {
        let EmulatedFileKind::Datagram(socket) = &mut self.open_mut(id)?.kind else {
            return None;
        };
        Some(socket)
    }

    pub(crate) fn connect_datagram_socket(
        &mut self,
        id: FileId,
        peer: Option<SocketDestination>,
    ) -> Result<(), Errno> {
        match peer {
            Some(SocketDestination::Inet(to)) => {
                self.bind_if_unbound(id)?;
                self.get(id).local = self.source_address(id, *to.ip());
            }
            Some(SocketDestination::Unix(other)) => {
                self.get(id).unix.peer_name = Some(self.get(other).unix.name.clone())
            }
            None => self.get(id).unix.peer_name = None,
        }
        self.datagram_socket(id).ok_or(Errno::NOTSOCK)?.peer = peer;
        Ok(())
    }

    /// Sends a datagram to `destination`, or else to the peer. Returns the receiver if that is a
    /// Unix domain socket.
    pub(crate) fn send_datagram(
        &mut self,
        id: FileId,
        destination: Option<&SocketDestination>,
        bytes: &[u8],
    ) -> Result<Option<FileId>, Errno> {
        let socket = self.datagram_socket(id).ok_or(Errno::NOTSOCK)?;
        socket.error.take().map_or(Ok(()), Err)?;
        match destination
            .copied()
            .or(socket.peer)
            .ok_or(Errno::DESTADDRREQ)?
        {
            SocketDestination::Inet(to) => self.send_udp(id, to, bytes).map(|()| None),
            SocketDestination::Unix(receiver) => {
                let source = self.get(id).is_bound.then(|| self.local_address(id));
                self.queue_datagram(receiver, bytes, source)
                    .map(|()| Some(receiver))
            }
        }
    }

    /// Sends a datagram to a socket of this machine or to the resolver. Any other is lost.
    fn send_udp(&mut self, id: FileId, to: SocketAddrV4, bytes: &[u8]) -> Result<(), Errno> {
        if bytes.len() > MAX_UDP_BYTES {
            return Err(Errno::MSGSIZE);
        }
        self.bind_if_unbound(id)?;

        let source = self.source_address(id, *to.ip());
        let is_local = self.is_local(*to.ip());
        let receiver = self
            .bound_to(to.port(), libc::SOCK_DGRAM)
            .find(|(other, file)| {
                is_local
                    && file.covers(*to.ip())
                    && self.peer(*other).is_none_or(|peer| peer == source)
            })
            .map(|(other, _)| other);

        let socket = self.datagram_socket(id).ok_or(Errno::NOTSOCK)?;
        if let Some(receiver) = receiver {
            // UDP drops what a full receive buffer cannot hold.
            let _ = self.queue_datagram(receiver, bytes, Some(SocketAddress::Inet(source)));
        } else if to.port() == DNS_PORT {
            // The simulated resolver answers at any address, and its reply must come from that one.
            socket.name_server = Some(to);
            self.output.push(KernelOutput::DnsQuery {
                socket: id,
                bytes: bytes.to_vec(),
            });
        } else if is_local && socket.peer.is_some() {
            // By default, Linux reports ICMP's "port unreachable" only to a connected socket.
            socket.error = Some(Errno::CONNREFUSED);
            self.notify(id);
        }
        Ok(())
    }

    fn queue_datagram(
        &mut self,
        id: FileId,
        bytes: &[u8],
        source: Option<SocketAddress>,
    ) -> Result<(), Errno> {
        let socket = self.datagram_socket(id).ok_or(Errno::CONNREFUSED)?;
        if socket.queued_bytes >= SOCKET_WINDOW {
            return Err(Errno::AGAIN);
        }
        socket.queued_bytes += bytes.len() + OVERHEAD_BYTES;
        socket.inbox.push_back(ReceivedMessage {
            source,
            ..bytes.to_vec().into()
        });
        self.notify(id);
        Ok(())
    }

    pub(crate) fn attach_to_last_datagram(&mut self, id: FileId, attachment: AttachmentId) {
        if let Some(last) = self
            .datagram_socket(id)
            .and_then(|socket| socket.inbox.back_mut())
        {
            last.attachment = Some(attachment);
        }
    }

    /// Delivers a datagram from the resolver or the kernel, unless the socket is closed or full.
    pub fn receive_datagram(&mut self, id: FileId, bytes: &[u8]) {
        let name_server = self
            .datagram_socket(id)
            .and_then(|socket| socket.name_server);
        let source = name_server.map_or(SocketAddress::Netlink, SocketAddress::Inet);
        let _ = self.queue_datagram(id, bytes, Some(source));
    }
}
