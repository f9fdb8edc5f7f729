//! Separates the traffic that stays on a traced program's machine from the traffic that leaves it.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use rustix::io::Errno;

use super::sockets::UnixSocketName;
use super::{TracedKernel, TracedKernelError, TracedOutput};
use crate::files::{EmulatedFileKind, EmulatedStreamEnd};
use crate::{FileId, KernelOutput, OpenFileTable};

/// The socket pairs of a machine, and its connections to its own ports. They have no delay.
pub(super) struct LoopbackConnections {
    pub(super) own_address: Ipv4Addr,
    /// The socket that was last bound to each name, with its `struct sockaddr_un`.
    pub(super) unix_names: BTreeMap<UnixSocketName, (FileId, Vec<u8>)>,
    /// The other end of each local socket that has not been closed.
    peers: BTreeMap<FileId, FileId>,
}

impl LoopbackConnections {
    pub(super) fn new(own_address: Ipv4Addr) -> LoopbackConnections {
        LoopbackConnections {
            own_address,
            unix_names: BTreeMap::new(),
            peers: BTreeMap::new(),
        }
    }

    pub(super) fn create_socket_pair(&mut self, files: &mut OpenFileTable) -> [FileId; 2] {
        let [one, other] =
            [(); 2].map(|()| files.create(EmulatedFileKind::Stream(EmulatedStreamEnd::default())));
        for end in [one, other] {
            files.get(end).family = libc::AF_UNIX;
        }
        self.peers.extend([(one, other), (other, one)]);
        [one, other]
    }

    /// Delivers an output to the other end. Returns `None` if that is not on this machine.
    fn deliver(&mut self, files: &mut OpenFileTable, output: &KernelOutput) -> Option<()> {
        match output {
            KernelOutput::Connect { socket, to } => {
                let is_local = |ip: &Ipv4Addr| {
                    ip.is_loopback() || ip.is_unspecified() || *ip == self.own_address
                };
                // Linux would retransmit the SYN while the backlog is full, so it has no limit here.
                let accepted = files.queue_incoming(to.port(), Some(*to.ip()).filter(is_local)?)?;
                self.peers
                    .extend([(*socket, accepted), (accepted, *socket)]);
                files.complete_connect(*socket);
            }
            KernelOutput::Wrote { socket, bytes, .. } => {
                files.receive(*self.peers.get(socket)?, bytes, None)
            }
            KernelOutput::Read { socket, count } => {
                files.acknowledge(*self.peers.get(socket)?, *count);
            }
            KernelOutput::HalfClosed(socket) => files.end_input(*self.peers.get(socket)?),
            KernelOutput::Reset(socket) => files.fail(self.peers.remove(socket)?, Errno::CONNRESET),
            KernelOutput::Closed(socket) => files.finish(self.peers.remove(socket)?),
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

impl TracedKernel {
    /// Carries out the effects of the latest call on the other ends of its files.
    pub(super) fn route_output(&mut self) -> Result<(), TracedKernelError> {
        for output in std::mem::take(&mut self.files.output) {
            if self.loopback.deliver(&mut self.files, &output).is_none() {
                let (process, thread) = (self.current_pid, self.current_tid);
                self.output.push(TracedOutput::Socket {
                    process,
                    thread,
                    output,
                });
            }
        }
        // Only a server's guest caches the state of files.
        self.files.changed_files.clear();
        self.read_standard_output()
    }
}
