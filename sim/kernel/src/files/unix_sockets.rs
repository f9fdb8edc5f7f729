//! The names and the connections of Unix domain sockets.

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

    pub(crate) fn connect_unix(&mut self, id: FileId, listener: FileId) -> Result<(), Errno> {
        let file = self.get(listener);
        if !matches!(file.kind, EmulatedFileKind::Listener(_)) {
            return Err(Errno::CONNREFUSED);
        }

        let local = file.local;
        let accepted = self.queue_at(listener, local, None);
        self.pair_unix_sockets([id, accepted]);
        Ok(())
    }

    /// Returns the other end of a Unix domain connection.
    pub(crate) fn unix_peer(&self, id: FileId) -> Option<FileId> {
        self.open(id).filter(|file| file.family == libc::AF_UNIX)?;
        self.local_peers.get(&id).copied()
    }
}
