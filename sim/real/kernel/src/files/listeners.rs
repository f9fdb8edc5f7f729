//! Listening sockets, and their queues of connections.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddrV4};

use rustix::io::Errno;

use super::addresses::ephemeral_port;
use super::{EmulatedFileKind, EmulatedStreamEnd, File, FileId, KernelOutput, OpenFileTable};

impl OpenFileTable {
    fn listeners_on(&self, port: u16) -> impl Iterator<Item = (FileId, &File)> {
        self.bound_to(port, libc::SOCK_STREAM)
            .filter(|(_, file)| matches!(file.kind, EmulatedFileKind::Listener(_)))
    }

    /// Returns the listener for the next connection. With `SO_REUSEPORT`, there can be several.
    pub(super) fn listener_for(&self, to: SocketAddrV4) -> Option<FileId> {
        let candidates = || {
            self.listeners_on(to.port())
                .filter(|(_, file)| file.covers(*to.ip()))
        };
        // Linux also chooses by a hash of the connection.
        let hash = xxhash_rust::xxh3::xxh3_64(&self.next_id().0.to_le_bytes()) as usize;
        candidates()
            .nth(hash.checked_rem(candidates().count())?)
            .map(|(id, _)| id)
    }

    pub(crate) fn listen(&mut self, id: FileId, backlog: usize) -> Result<(), Errno> {
        /// The default of `net.core.somaxconn`.
        const MAX_BACKLOG: usize = 4_096;
        let file = self.get(id);
        file.backlog = backlog.min(MAX_BACKLOG);
        if matches!(file.kind, EmulatedFileKind::Listener(_)) {
            return Ok(());
        }
        if !matches!(file.kind, EmulatedFileKind::Socket) {
            return Err(if file.socket_type == libc::SOCK_DGRAM {
                Errno::OPNOTSUPP
            } else {
                Errno::INVAL
            });
        }
        if file.family == libc::AF_INET {
            self.bind_if_unbound(id)?;
            let local = self.get(id).local;
            self.check_available(id, local)?;
            self.report_if_no_listener(local.port(), true);
        }
        self.get(id).kind = EmulatedFileKind::Listener(VecDeque::new());
        Ok(())
    }

    fn report_if_no_listener(&mut self, port: u16, up: bool) {
        if self.listeners_on(port).next().is_none() {
            self.output.push(KernelOutput::Listening { port, up });
        }
    }

    /// Resets the connections that wait at a listener, if `id` is one, and closes its port.
    pub(super) fn stop_listening(&mut self, id: FileId) {
        let file = self.get(id);
        let EmulatedFileKind::Listener(backlog) = &mut file.kind else {
            return;
        };

        let backlog = std::mem::take(backlog);
        let port = file.local.port();
        file.kind = EmulatedFileKind::Socket;
        if file.family == libc::AF_INET {
            self.report_if_no_listener(port, false);
        }

        for socket in backlog {
            self.output.push(KernelOutput::Reset(socket));
            self.release(socket);
        }
        self.notify(id);
    }

    /// Returns whether `port` drops SYNs, because too many connections wait to be accepted. Linux
    /// queues one more than the backlog (`sk_acceptq_is_full`, 6.18).
    pub fn is_backlog_full(&self, port: u16) -> bool {
        self.listeners_on(port).any(|(_, file)| matches!(&file.kind, EmulatedFileKind::Listener(queue) if queue.len() > file.backlog))
    }

    /// Returns whether another machine can connect to `port`.
    pub fn listens_on_network(&self, port: u16) -> bool {
        self.listeners_on(port)
            .any(|(_, file)| file.covers(self.address))
    }

    /// Returns whether a listener takes the connections to exactly this address.
    pub fn listens_at(&self, address: SocketAddrV4) -> bool {
        self.listener_for(address).is_some()
    }

    /// Queues a connection from `peer` to exactly this address, if a listener takes it.
    pub fn queue_incoming_at(&mut self, to: SocketAddrV4, peer: Ipv4Addr) -> Option<FileId> {
        let listener = self.listener_for(to)?;
        let peer = SocketAddrV4::new(peer, ephemeral_port(self.next_id()));
        Some(self.queue_at(listener, to, Some(peer)))
    }

    /// Queues a connection from `peer` for `accept`. Returns `None` if nothing listens on `port`.
    pub fn queue_incoming(&mut self, port: u16, peer: Ipv4Addr) -> Option<FileId> {
        let local = SocketAddrV4::new(
            if peer.is_loopback() {
                peer
            } else {
                self.address
            },
            port,
        );
        // The simulator's own connections come from loopback, whatever the listener is bound to.
        let listener = self
            .listener_for(local)
            .or_else(|| Some(self.listeners_on(port).next()?.0))?;
        let peer = SocketAddrV4::new(peer, ephemeral_port(self.next_id()));
        Some(self.queue_at(listener, local, Some(peer)))
    }

    /// Creates the accepting end of a connection, which inherits the listener's options.
    pub(super) fn queue_at(
        &mut self,
        listener: FileId,
        local: SocketAddrV4,
        peer: Option<SocketAddrV4>,
    ) -> FileId {
        let id = self.create(EmulatedFileKind::Stream(EmulatedStreamEnd {
            peer,
            ..EmulatedStreamEnd::default()
        }));
        let parent = self.get(listener);
        if let EmulatedFileKind::Listener(backlog) = &mut parent.kind {
            backlog.push_back(id);
        }

        let family = parent.family;
        let socket_type = parent.socket_type;
        let keepalive = parent.keepalive;
        let options = parent.options.clone();
        let name = parent.unix.name.clone();

        let file = self.get(id);
        file.family = family;
        file.socket_type = socket_type;
        file.keepalive = keepalive;
        file.options = options;
        file.unix.name = name;
        file.local = local;

        self.notify(listener);
        id
    }

    pub(super) fn waits_to_be_accepted(&self, id: FileId) -> bool {
        let mut listeners = self
            .open(id)
            .into_iter()
            .flat_map(|file| self.listeners_on(file.local.port()));
        listeners.any(|(_, listener)| matches!(&listener.kind, EmulatedFileKind::Listener(queue) if queue.contains(&id)))
    }
}
