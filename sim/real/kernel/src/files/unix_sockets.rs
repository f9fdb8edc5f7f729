//! The names, the connections and the credentials of Unix domain sockets.

use rustix::io::Errno;

use super::{EmulatedFileKind, FileId, OpenFileTable, SocketDestination};

/// The identity of a name. Several paths can lead to one socket file.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum UnixSocketKey {
    Abstract(Vec<u8>),
    Inode(u64),
}

/// The names of a socket and of its peer, as they were given to `bind`.
#[derive(Debug, Default)]
pub(super) struct UnixSocketNames {
    pub(super) name: Vec<u8>,
    pub(super) peer_name: Option<Vec<u8>>,
}

/// A process with its effective IDs, as `SO_PEERCRED` reports it.
#[derive(Copy, Clone, Debug)]
pub(crate) struct SocketCredentials {
    pub(crate) pid: u32,
    pub(crate) user: u32,
    pub(crate) group: u32,
}

impl SocketCredentials {
    /// The answer of a socket that has no credentials, such as any TCP socket (`cred_to_ucred`).
    pub(crate) const NONE: SocketCredentials = SocketCredentials {
        pid: 0,
        user: u32::MAX,
        group: u32::MAX,
    };

    pub(crate) fn to_ucred(self) -> Vec<u8> {
        [self.pid, self.user, self.group]
            .map(u32::to_le_bytes)
            .concat()
    }
}

impl OpenFileTable {
    pub(crate) fn bind_unix(
        &mut self,
        id: FileId,
        name: Vec<u8>,
        key: UnixSocketKey,
    ) -> Result<(), Errno> {
        if self
            .unix_names
            .get(&key)
            .is_some_and(|owner| self.open(*owner).is_some())
        {
            return Err(Errno::ADDRINUSE);
        }
        self.unix_names.insert(key, id);
        let file = self.get(id);
        file.unix.name = name;
        file.is_bound = true;
        Ok(())
    }

    /// Returns the socket that `sender` reaches by a name.
    pub(crate) fn find_unix_socket(
        &mut self,
        sender: FileId,
        key: &UnixSocketKey,
    ) -> Result<FileId, Errno> {
        let id = *self.unix_names.get(key).ok_or(Errno::CONNREFUSED)?;
        let socket_type = self.open(id).ok_or(Errno::CONNREFUSED)?.socket_type;
        if socket_type == self.get(sender).socket_type {
            Ok(id)
        } else {
            Err(Errno::PROTOTYPE)
        }
    }

    pub(crate) fn pair_unix_sockets(&mut self, ends @ [one, other]: [FileId; 2]) {
        for (end, peer) in [(one, other), (other, one)] {
            self.get(end).unix.peer_name = Some(self.get(peer).unix.name.clone());
            if let Some(socket) = self.datagram_socket(end) {
                socket.peer = Some(SocketDestination::Unix(peer));
            } else {
                self.get(end).kind = EmulatedFileKind::Stream(Default::default());
                self.link(ends);
            }
            self.notify(end);
        }
    }

    /// Connects the socket `id` of the process `client` to a listener.
    pub(crate) fn connect_unix(
        &mut self,
        id: FileId,
        listener: FileId,
        client: SocketCredentials,
    ) -> Result<(), Errno> {
        let file = self.get(listener);
        if !matches!(file.kind, EmulatedFileKind::Listener(_)) {
            return Err(Errno::CONNREFUSED);
        }

        let local = file.local;
        let server = file.peer_credentials;
        let accepted = self.queue_at(listener, local, None);
        self.pair_unix_sockets([id, accepted]);

        // The client sees the process that has called `listen`, whichever one accepts.
        self.get(id).peer_credentials = server;
        self.get(accepted).peer_credentials = client;
        Ok(())
    }

    /// Returns the other end of a Unix domain connection.
    pub(crate) fn unix_peer(&self, id: FileId) -> Option<FileId> {
        self.open(id).filter(|file| file.family == libc::AF_UNIX)?;
        self.local_peers.get(&id).copied()
    }
}
