//! The connections whose two ends are on one machine. They have no delay.

use std::net::{Ipv4Addr, SocketAddrV4};

use rustix::io::Errno;

use super::{FileId, KernelOutput, OpenFileTable};

impl OpenFileTable {
    pub(super) fn link(&mut self, [one, other]: [FileId; 2]) {
        self.local_peers.extend([(one, other), (other, one)]);
    }

    pub(crate) fn local_peer(&self, socket: FileId) -> Option<FileId> {
        self.local_peers.get(&socket).copied()
    }

    fn connect_locally(&mut self, socket: FileId, mut to: SocketAddrV4) -> Option<()> {
        if to.ip().is_unspecified() {
            to.set_ip(Ipv4Addr::LOCALHOST);
        }
        if !self.is_local(*to.ip()) {
            return None;
        }

        let listener = self.listener_for(to)?;
        let accepted = self.queue_at(listener, to, Some(self.open(socket)?.local));
        self.link([socket, accepted]);
        self.complete_connect(socket);
        Some(())
    }

    /// Delivers an output to the other end. Returns `None` if that is not on this machine.
    pub(crate) fn deliver_locally(&mut self, output: &KernelOutput) -> Option<()> {
        match output {
            KernelOutput::Connect { socket, to } => self.connect_locally(*socket, *to)?,
            KernelOutput::Wrote { socket, bytes, .. } => {
                self.receive(*self.local_peers.get(socket)?, bytes, None)
            }
            KernelOutput::Read { socket, count } => {
                self.acknowledge(*self.local_peers.get(socket)?, *count);
            }
            KernelOutput::HalfClosed(socket) => self.end_input(*self.local_peers.get(socket)?),
            KernelOutput::Reset(socket) => {
                let peer = self.local_peers.remove(socket)?;
                self.fail(peer, Errno::CONNRESET);
            }
            KernelOutput::Closed(socket) => {
                let peer = self.local_peers.remove(socket)?;
                self.finish(peer);
                // Only TCP needs a round trip to learn that its writes are refused.
                let is_unix = self
                    .open(peer)
                    .is_some_and(|file| file.family == libc::AF_UNIX);
                self.update(peer, |stream| stream.output_ended |= is_unix);
            }
            KernelOutput::Listening { .. }
            | KernelOutput::Received { .. }
            | KernelOutput::Keepalive(..)
            | KernelOutput::DnsQuery { .. }
            | KernelOutput::Log(_)
            | KernelOutput::Renamed
            | KernelOutput::Disk(_)
            | KernelOutput::Exited { .. } => return None,
        }
        Some(())
    }
}
