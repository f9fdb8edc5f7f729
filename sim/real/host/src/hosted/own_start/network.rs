//! A network without faults, which connects the processes at their own addresses and ports.

use std::collections::{BTreeMap, VecDeque};
use std::net::{Ipv4Addr, SocketAddrV4};

use rebound_engine::{Duration, Time};
use rebound_kernel::directory::RunTempDir;
use rebound_kernel::{FileId, KernelOutput, OpenFileTable};
use rebound_sim::real::ServerError;
use rebound_sim::real::own_start::OwnStart;
use rustix::io::Errno;

use super::halt::Halt;
use super::process::Process;
use crate::hosted::launch::binary::VerifiedServerBinary;
use crate::hosted::launch::run_files::create_directory;

/// A replica that cannot log in dials again at once, so a faster network would multiply its work.
const LATENCY: Duration = Duration::millis(5);
/// The time that an iteration of an event loop takes at least.
const TURN: Duration = Duration::micros(20);
/// The bound on the work of processes that reconnect without a pause.
const MAX_TURNS: u64 = 3_000_000;

/// One end of a connection.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Socket {
    pub(super) process: usize,
    file: FileId,
}

/// Something that arrives at a socket.
enum Packet {
    Bytes(Vec<u8>),
    Close,
    Reset,
}

/// A connection of Rebound's own client.
struct ClientConnection {
    socket: Socket,
    received: Vec<u8>,
    is_closed: bool,
}

pub(super) struct Network<'a> {
    pub(super) deployment: &'a OwnStart,
    pub(super) processes: Vec<Process<'a>>,
    pub(super) now: Time,
    binary: &'a VerifiedServerBinary,
    /// The other end of each open connection between processes.
    peers: BTreeMap<Socket, Socket>,
    /// In the order of their arrival.
    packets: VecDeque<(Time, Socket, Packet)>,
    client: Option<ClientConnection>,
    starts: u64,
    turns: u64,
    /// Declared after `processes`, so that it outlives them.
    _directory: RunTempDir,
}

impl<'a> Network<'a> {
    /// Prepares the files of each process, and starts none.
    pub(super) fn new(
        binary: &'a VerifiedServerBinary,
        deployment: &'a OwnStart,
    ) -> Result<Self, ServerError> {
        let directory = create_directory()?;
        let mut processes = Vec::new();
        for (index, own) in deployment.processes.iter().enumerate() {
            let own_directory = directory.path().join(index.to_string());
            processes.push(Process::create(own, &own_directory)?);
        }

        Ok(Network {
            deployment,
            processes,
            now: Time::ZERO,
            binary,
            peers: BTreeMap::new(),
            packets: VecDeque::new(),
            client: None,
            starts: 0,
            turns: 0,
            _directory: directory,
        })
    }

    pub(super) fn name(&self, process: usize) -> &'a str {
        &self.deployment.processes[process].name
    }

    pub(super) fn start(&mut self, process: usize) -> Result<(), Halt> {
        self.starts += 1;
        Ok(self.processes[process].start(self.binary, self.starts)?)
    }

    pub(super) fn kill(&mut self, process: usize) {
        self.processes[process].kill();

        let sockets = self.peers.keys().filter(|socket| socket.process == process);
        for socket in sockets.copied().collect::<Vec<_>>() {
            self.close(socket, Packet::Reset);
        }
    }

    /// Returns the address of a host that a process or a client has been given.
    pub(super) fn resolve(&self, host: &str) -> Option<Ipv4Addr> {
        let name = host.to_ascii_lowercase();
        if name == "localhost" {
            return Some(Ipv4Addr::LOCALHOST);
        }
        let named = self.deployment.names.get(&name).copied();
        named.or(host.parse().ok())
    }

    pub(super) fn run_for(&mut self, span: Duration) -> Result<(), Halt> {
        let end = self.now + span;
        while self.advance(end)? {}
        Ok(())
    }

    /// Processes the next events. Returns false if none is due before `end`.
    pub(super) fn advance(&mut self, end: Time) -> Result<bool, Halt> {
        let kernels = self.processes.iter().flat_map(|process| &process.kernel);
        let turns = kernels.map(|kernel| kernel.next_turn());
        let arrival = self.packets.front().map(|(at, ..)| *at);
        let next = turns.chain(arrival).min().unwrap_or(Time::NEVER);
        if next > end || self.now > end {
            self.now = self.now.max(end);
            return Ok(false);
        }

        let now = self.now.max(next);
        self.now = now;
        while self.packets.front().is_some_and(|(at, ..)| *at <= now)
            && let Some((_, socket, packet)) = self.packets.pop_front()
        {
            self.deliver(socket, &packet);
        }
        for process in 0..self.processes.len() {
            self.give_turn(process)?;
        }
        self.now = now + TURN;
        Ok(true)
    }

    fn deliver(&mut self, socket: Socket, packet: &Packet) {
        let Some(files) = self.processes[socket.process].files() else {
            return;
        };
        match packet {
            Packet::Bytes(bytes) => files.receive(socket.file, bytes, None),
            Packet::Close => files.finish(socket.file),
            Packet::Reset => files.fail(socket.file, Errno::CONNRESET),
        }
    }

    /// Runs one iteration of a process's event loop, if it has anything to do.
    fn give_turn(&mut self, index: usize) -> Result<(), Halt> {
        let process = &mut self.processes[index];
        let Some(kernel) = &mut process.kernel else {
            return Ok(());
        };
        if kernel.next_turn() > self.now {
            return Ok(());
        }

        self.turns += 1;
        if self.turns > MAX_TURNS {
            let text = format!("the processes have run over {MAX_TURNS} iterations");
            return Err(ServerError::new(text).into());
        }
        if let Err(error) = kernel.run(self.now, &mut |_| Duration::ZERO) {
            return Err(process.kernel_failure(&error).into());
        }

        while let Some(lookup) = kernel.take_lookup() {
            let address = self.deployment.names.get(&lookup.name.to_ascii_lowercase());
            kernel.answer_lookup(&lookup, address.copied(), LATENCY);
        }
        for output in std::mem::take(&mut kernel.files.output) {
            self.carry_out(index, output)?;
        }
        Ok(())
    }

    fn carry_out(&mut self, process: usize, output: KernelOutput) -> Result<(), Halt> {
        let socket = |file| Socket { process, file };
        match output {
            KernelOutput::Listening { port, up: true } => self.check_port(process, port)?,
            KernelOutput::Connect { socket: file, to } => self.connect(socket(file), to),
            KernelOutput::Wrote {
                socket: file,
                bytes,
                ..
            } => self.send(socket(file), bytes),
            KernelOutput::Closed(file) => self.close(socket(file), Packet::Close),
            KernelOutput::Reset(file) => self.close(socket(file), Packet::Reset),
            KernelOutput::Log(line) => self.processes[process].log(&line),
            KernelOutput::Exited { child: false, .. } => {
                return Err(self.processes[process].explain_exit());
            }
            KernelOutput::Listening { up: false, .. }
            | KernelOutput::Exited { child: true, .. }
            | KernelOutput::Read { .. }
            | KernelOutput::Received { .. }
            | KernelOutput::Keepalive(..)
            | KernelOutput::HalfClosed(_)
            | KernelOutput::DnsQuery { .. }
            | KernelOutput::Renamed
            | KernelOutput::Disk(_) => {}
        }
        Ok(())
    }

    /// Returns the processes of a machine that listen at `address`.
    fn listeners(&self, machine: Ipv4Addr, address: SocketAddrV4) -> Vec<usize> {
        let listens = |index: &usize| {
            let process = &self.processes[*index];
            let mut kernels = process.kernel.iter();
            process.own.machine == machine && kernels.any(|kernel| kernel.files.listens_at(address))
        };
        (0..self.processes.len()).filter(listens).collect()
    }

    /// Each process has a kernel of its own, which cannot see that a neighbour has taken its port.
    fn check_port(&self, process: usize, port: u16) -> Result<(), Halt> {
        let machine = self.processes[process].own.machine;
        for ip in [machine, Ipv4Addr::LOCALHOST] {
            if let [first, second, ..] = self.listeners(machine, SocketAddrV4::new(ip, port))[..] {
                return Err(Halt::Exited(format!(
                    "{} and {} both need port {port} of one machine.",
                    self.name(first),
                    self.name(second)
                )));
            }
        }
        Ok(())
    }

    /// Opens a connection from the address `source` of a machine, and returns the accepting end.
    fn accept(
        &mut self,
        machine: Ipv4Addr,
        source: Ipv4Addr,
        mut to: SocketAddrV4,
    ) -> Result<Socket, Errno> {
        if to.ip().is_unspecified() {
            to.set_ip(Ipv4Addr::LOCALHOST);
        }
        let target = if to.ip().is_loopback() {
            machine
        } else {
            *to.ip()
        };

        // Linux has no route from the loopback interface to another machine.
        if source.is_loopback() && target != machine {
            return Err(Errno::INVAL);
        }
        let mut processes = self.processes.iter();
        if target != machine && processes.all(|process| process.own.machine != target) {
            return Err(Errno::HOSTUNREACH);
        }

        let listeners = self.listeners(target, to);
        let process = *listeners.first().ok_or(Errno::CONNREFUSED)?;
        let files = self.processes[process].files();
        let file = files.and_then(|files| files.queue_incoming_at(to, source));
        let file = file.ok_or(Errno::CONNREFUSED)?;
        Ok(Socket { process, file })
    }

    fn files_of(&mut self, socket: Socket) -> Option<&mut OpenFileTable> {
        self.processes[socket.process].files()
    }

    fn connect(&mut self, socket: Socket, to: SocketAddrV4) {
        let machine = self.processes[socket.process].own.machine;
        let files = self.files_of(socket);
        let Some(source) = files.and_then(|files| files.source_ip(socket.file)) else {
            return;
        };

        let accepted = self.accept(machine, source, to);
        if let Ok(peer) = accepted {
            self.peers.extend([(socket, peer), (peer, socket)]);
        }
        if let Some(files) = self.files_of(socket) {
            match accepted {
                Ok(_) => files.complete_connect(socket.file),
                Err(error) => files.fail(socket.file, error),
            }
        }
    }

    fn send(&mut self, socket: Socket, bytes: Vec<u8>) {
        if let Some(files) = self.files_of(socket) {
            files.acknowledge(socket.file, bytes.len());
        }

        if let Some(client) = &mut self.client
            && client.socket == socket
        {
            client.received.extend(bytes);
        } else if let Some(peer) = self.peers.get(&socket) {
            let arrival = self.now + LATENCY;
            self.packets
                .push_back((arrival, *peer, Packet::Bytes(bytes)));
        }
    }

    fn close(&mut self, socket: Socket, packet: Packet) {
        if let Some(client) = &mut self.client
            && client.socket == socket
        {
            client.is_closed = true;
        } else if let Some(peer) = self.peers.remove(&socket) {
            self.peers.remove(&peer);
            self.packets.push_back((self.now + LATENCY, peer, packet));
        }
    }

    /// Connects the client from its own machine, and returns the process that has accepted.
    pub(super) fn connect_client(&mut self, to: SocketAddrV4) -> Result<usize, Errno> {
        let machine = self.deployment.client;
        let source = if to.ip().is_loopback() {
            Ipv4Addr::LOCALHOST
        } else {
            machine
        };
        let socket = self.accept(machine, source, to)?;
        self.attach_client(socket);
        Ok(socket.process)
    }

    /// Connects the client from inside a process's machine, whichever addresses that has bound.
    pub(super) fn connect_locally(&mut self, process: usize) -> Result<(), Errno> {
        let port = self.processes[process].own.address.port();
        let files = self.processes[process].files();
        let file = files.and_then(|files| files.queue_incoming(port, Ipv4Addr::LOCALHOST));
        let file = file.ok_or(Errno::CONNREFUSED)?;
        self.attach_client(Socket { process, file });
        Ok(())
    }

    /// Replaces the client's connection.
    fn attach_client(&mut self, socket: Socket) {
        let earlier = self.client.replace(ClientConnection {
            socket,
            received: Vec::new(),
            is_closed: false,
        });
        if let Some(earlier) = earlier {
            self.deliver(earlier.socket, &Packet::Close);
        }
    }

    pub(super) fn send_from_client(&mut self, bytes: Vec<u8>) {
        if let Some(client) = &self.client {
            self.deliver(client.socket, &Packet::Bytes(bytes));
        }
    }

    /// Returns the bytes that the client has received since the last call, or `None` at their end.
    pub(super) fn receive_at_client(&mut self) -> Option<Vec<u8>> {
        let client = self.client.as_mut()?;
        if client.is_closed && client.received.is_empty() {
            return None;
        }
        Some(std::mem::take(&mut client.received))
    }
}
