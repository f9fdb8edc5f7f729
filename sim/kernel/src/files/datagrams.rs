//! UDP sockets. The only service that they reach is the simulated resolver.

use std::collections::VecDeque;
use std::net::SocketAddrV4;

use rustix::io::Errno;

use super::{EmulatedFileKind, FileId, KernelOutput, OpenFileTable};

const DNS_PORT: u16 = 53;

/// The state of a UDP socket.
#[derive(Debug, Default)]
pub(crate) struct EmulatedDatagramSocket {
    /// The address of the latest `connect` or `sendto`, which is also the source of replies.
    pub(crate) peer: Option<SocketAddrV4>,
    pub(crate) inbox: VecDeque<Vec<u8>>,
}

impl OpenFileTable {
    pub(crate) fn datagram_socket(&mut self, id: FileId) -> Option<&mut EmulatedDatagramSocket> {
        let EmulatedFileKind::Datagram(socket) = &mut self.open_mut(id)?.kind else {
            return None;
        };
        Some(socket)
    }

    /// Sends a datagram to the socket's peer. It is lost unless it goes to the port of DNS.
    pub(super) fn send_datagram(&mut self, socket: FileId, bytes: &[u8]) -> Result<usize, Errno> {
        if self.peer(socket).ok_or(Errno::DESTADDRREQ)?.port() == DNS_PORT {
            let bytes = bytes.to_vec();
            self.output.push(KernelOutput::DnsQuery { socket, bytes });
        }
        Ok(bytes.len())
    }

    /// Delivers a datagram, if the socket is still open.
    pub fn receive_datagram(&mut self, id: FileId, bytes: &[u8]) {
        if let Some(socket) = self.datagram_socket(id) {
            socket.inbox.push_back(bytes.to_vec());
            self.notify(id);
        }
    }
}
