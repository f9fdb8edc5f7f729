//! Reports the messages between a machine's processes, and the logs of its servers.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;

use super::Arrival;
use super::names::{Place, PlaceNames};
use super::requests::LocalWrite;
use crate::calls::Caller;
use crate::files::{FileId, KernelOutput};
use crate::traced::descriptors::DescriptorTarget;
use crate::traced::substitution::ImageRole;
use crate::traced::{TracedKernel, TracedOutput};

/// The most bytes of a message that are reported. A reply to `INFO` fits.
const MAX_MESSAGE_BYTES: usize = 16 << 10;

/// Something that a process has done within its machine. They are numbered from zero.
pub enum MachineObservation {
    Listens(u16),
    /// It has written `length` bytes to a connection, which begin with `start`.
    Sent {
        thread: u32,
        receiver: Option<u32>,
        start: Vec<u8>,
        length: usize,
    },
    /// It is a server, and has written this to its log, wherever that goes.
    Logged(Vec<u8>),
}

impl TracedKernel {
    pub(super) fn observe(&mut self, observation: MachineObservation) {
        if let Some(tracker) = &mut self.delays {
            tracker.observations += 1;
            self.output
                .push(TracedOutput::Observed(self.current_pid, observation));
        }
    }

    pub(in crate::traced) fn track_fork(&mut self, child: u32) {
        if let Some(tracker) = &mut self.delays {
            tracker
                .namer
                .on_fork(self.current_pid, self.current_tid, child);
        }
    }

    pub(in crate::traced) fn track_exec(&mut self, program_name: &OsStr) {
        let is_server = self.process().role == ImageRole::Server;
        if let Some(tracker) = &mut self.delays {
            let namer = &mut tracker.namer;
            namer.on_exec(self.current_pid, program_name.as_bytes(), is_server);
        }
    }

    pub(in crate::traced) fn track_exit(&mut self, pid: u32, parent: u32) {
        if let Some(tracker) = &mut self.delays {
            tracker.namer.on_exit(pid, parent);
            tracker.holders.retain(|_, holder| *holder != pid);

            let last_line = tracker.logs.take_rest(pid);
            if !last_line.is_empty() {
                tracker.observations += 1;
                let observation = MachineObservation::Logged(last_line);
                self.output.push(TracedOutput::Observed(pid, observation));
            }
        }
    }

    /// Observes an output of the current thread's call, before it is delivered.
    pub(in crate::traced) fn track_output(&mut self, output: &KernelOutput) {
        let Some(tracker) = &mut self.delays else {
            return;
        };

        if let KernelOutput::Listening { port, up: true } = *output {
            tracker.listeners.insert(port, self.current_pid);
            self.observe(MachineObservation::Listens(port));
        } else if let KernelOutput::Connect { to, .. } = output
            && self.files.is_local(*to.ip())
            && let Some(&listener) = tracker.listeners.get(&to.port())
        {
            self.track_connection(listener);
        } else if let KernelOutput::Wrote { socket, bytes, .. } = output
            && let Some(peer) = self.files.local_peer(*socket)
        {
            let receiver = self.holder_of(peer);
            if let Some(receiver) = receiver {
                self.track_arrival(receiver, bytes);
            }
            self.track_write(&LocalWrite {
                socket: *socket,
                peer,
                sender: self.current_pid,
                receiver,
                bytes,
            });
            self.observe(MachineObservation::Sent {
                thread: self.current_tid,
                receiver,
                start: bytes[..bytes.len().min(MAX_MESSAGE_BYTES)].to_vec(),
                length: bytes.len(),
            });
        } else if let KernelOutput::Read { socket, count } = *output {
            self.track_read(socket, count);
        }
    }

    fn track_arrival(&mut self, receiver: u32, message: &[u8]) {
        let at = self.clock();
        if let Some(tracker) = &mut self.delays
            && tracker.namer.is_server(receiver)
        {
            let names = tracker.namer.on_arrival(receiver, message);
            tracker.unread.entry(receiver).or_insert(Arrival {
                names,
                at,
                observation: tracker.observations,
            });
            self.hold_server_if_named(receiver, names);
        }
    }

    fn track_connection(&mut self, listener: u32) {
        let at = self.clock();
        if let Some(tracker) = &mut self.delays
            && tracker.namer.is_server(listener)
        {
            let names = tracker.namer.on_connect(listener);
            tracker.unaccepted.entry(listener).or_insert(Arrival {
                names,
                at,
                observation: tracker.observations,
            });
            self.hold_server_if_named(listener, names);
        }
    }

    /// Delays the main thread of a server, which has the ID of its process.
    fn hold_server_if_named(&mut self, server: u32, names: PlaceNames) {
        let now = self.clock();
        if let Some(tracker) = &mut self.delays
            && tracker.named_delay(names).is_some()
            && server != self.current_tid
        {
            tracker.begin_wait(server, server, Place::WakeUp, names, now);
            self.hold_if_named(server, names);
        }
    }

    /// Returns the oldest process that has `socket` open, or else the one that has yet to accept it.
    pub(super) fn holder_of(&mut self, socket: FileId) -> Option<u32> {
        let tracker = self.delays.as_mut()?;
        if let Some(holder) = tracker.holders.get(&socket) {
            return Some(*holder);
        }

        let is_socket = |target: &DescriptorTarget| matches!(target, DescriptorTarget::Emulated(id) if *id == socket);
        let mut processes = self.processes.iter();
        match processes.find(|(_, process)| process.descriptors.values().any(is_socket)) {
            Some((pid, _)) => Some(*tracker.holders.entry(socket).or_insert(*pid)),
            None => {
                let port = self.files.open(socket)?.local.port();
                tracker.listeners.get(&port).copied()
            }
        }
    }
}
