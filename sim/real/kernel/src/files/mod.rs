//! The simulated kernel's open sockets, pipes and epoll instances. This module does no real I/O.

mod addresses;
mod counters;
mod datagrams;
mod epoll;
pub(crate) mod keepalive;
mod listeners;
mod loopback;
mod options;
mod pipes;
mod records;
mod send_buffer;
mod streams;
mod unix_sockets;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::{Ipv4Addr, SocketAddrV4};

use rebound_net::{CloseReason, ConnectFailure, TcpKeepalive, TcpTimeLimits};
use rebound_preload::abi::JOURNAL_BYTES;
use rustix::io::Errno;

use self::addresses::ephemeral_port;
pub(crate) use self::addresses::{SocketAddress, SocketDestination, encode_address};
pub(crate) use self::counters::EmulatedCounter;
use self::datagrams::EmulatedDatagramSocket;
pub(crate) use self::epoll::{EmulatedEpoll, EpollInterest};
use self::keepalive::KeepaliveSocketOptions;
use self::options::StoredSocketOptions;
use self::pipes::{NamedPipe, NamedPipeEnd};
pub(crate) use self::records::{AttachmentId, ReceivedMessage};
pub(crate) use self::streams::EmulatedStreamEnd;
use self::streams::ReportedConnectOutcome;
use self::unix_sockets::UnixSocketNames;
pub(crate) use self::unix_sockets::{SocketCredentials, UnixSocketKey};
use crate::disk::DiskEvent;
use crate::error::ProcessExit;

pub(crate) const READABLE: u32 = 0x01;
pub(crate) const WRITABLE: u32 = 0x04;
const ERROR: u32 = 0x08;
const HANG_UP: u32 = 0x10;
const PEER_HANG_UP: u32 = 0x2000;
/// `POLLRDNORM` and `POLLWRNORM` are `READABLE` and `WRITABLE`, shifted by this.
const NORMAL_DATA_SHIFT: u32 = 6;
/// The send buffer is empty. Linux has no such event; a lingering `close` waits for it.
pub(crate) const DRAINED: u32 = 1 << 20;
/// A named pipe has been open at both ends. Linux has no such event; `open` waits for it.
pub(crate) const PAIRED: u32 = 1 << 21;

/// The bytes that a socket may have sent and its peer not yet read. This is the default maximum of
/// Linux's send buffer (`tcp_wmem`).
pub(crate) const SOCKET_WINDOW: usize = 4 << 20;
/// The default capacity of a Linux pipe.
const PIPE_WINDOW: usize = 1 << 16;

/// The state of a TCP socket that has no connection.
pub(crate) const TCP_CLOSE: u8 = 7;

/// An open file description. An ID is never reused within a run.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct FileId(pub u32);

impl FileId {
    pub(crate) fn inode_number(self) -> u64 {
        u64::from(self.0) + 1
    }
}

/// Something that a machine has done, in the order in which it happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KernelOutput {
    /// It accepts connections on a port, or has stopped doing so.
    Listening {
        port: u16,
        up: bool,
    },
    /// It wants a connection.
    Connect {
        socket: FileId,
        to: SocketAddrV4,
    },
    /// It has written to a socket. With `TCP_NODELAY`, consecutive writes are one item.
    Wrote {
        socket: FileId,
        bytes: Vec<u8>,
        nodelay: bool,
    },
    /// It has read this many bytes, which opens the sender's window.
    Read {
        socket: FileId,
        count: usize,
    },
    /// Bytes have arrived on an accepted connection. See [`OpenFileTable::input_report_port`].
    Received {
        socket: FileId,
        bytes: Vec<u8>,
    },
    /// It has changed a socket's keepalive options.
    Keepalive(FileId, Option<TcpKeepalive>),
    /// It has ended its own direction of a connection, and can still read.
    HalfClosed(FileId),
    /// The `Closed` that follows sends a reset instead of a FIN.
    Reset(FileId),
    Closed(FileId),
    /// It has sent a datagram to a name server. [`OpenFileTable::receive_datagram`] answers.
    DnsQuery {
        socket: FileId,
        bytes: Vec<u8>,
    },
    Log(String),
    /// It has replaced a file by renaming another.
    Renamed,
    Disk(DiskEvent),
    /// The server or, if `child` is set, one of its children has ended.
    Exited {
        child: bool,
        exit: ProcessExit,
    },
}

#[derive(Debug)]
pub(crate) enum EmulatedFileKind {
    /// A socket that is neither listening nor connected.
    Socket,
    /// A listening socket with the connections that have not been accepted.
    Listener(VecDeque<FileId>),
    Stream(EmulatedStreamEnd),
    Datagram(EmulatedDatagramSocket),
    Epoll(EmulatedEpoll),
    /// An eventfd or a timerfd.
    Counter(EmulatedCounter),
    NamedPipe(NamedPipeEnd),
    /// A signalfd.
    Signals {
        pid: u32,
        mask: u64,
        is_pending: bool,
    },
    /// A pidfd.
    Process {
        pid: u32,
        has_exited: bool,
    },
    Random,
}

#[derive(Debug)]
pub(crate) struct File {
    pub(crate) kind: EmulatedFileKind,
    /// The descriptors, over all processes, that refer to it.
    pub(crate) references: u32,
    /// A socket's `AF_` constant.
    pub(crate) family: i32,
    /// A socket's `SOCK_` constant.
    pub(crate) socket_type: i32,
    pub(crate) is_bound: bool,
    unix: UnixSocketNames,
    /// `SO_PEERCRED`. A Unix domain listener has those of the process that has called `listen`.
    pub(crate) peer_credentials: SocketCredentials,
    pub(crate) local: SocketAddrV4,
    pub(crate) nonblocking: bool,
    pub(crate) nodelay: bool,
    pub(crate) keepalive: KeepaliveSocketOptions,
    pub(crate) options: StoredSocketOptions,
    /// The second argument of `listen`.
    backlog: usize,
    /// `SO_RCVTIMEO` and `SO_SNDTIMEO` in nanoseconds; 0 means no timeout.
    pub(crate) timeouts: [u64; 2],
    /// Its descriptor in the server's own process.
    pub(crate) server_fd: Option<usize>,
    /// The epoll instances that watch it, each with the descriptor that it uses.
    watchers: Vec<(FileId, u32)>,
}

/// The open files of a machine.
#[derive(Debug)]
pub struct OpenFileTable {
    address: Ipv4Addr,
    /// Every file that the machine has had, indexed by its ID minus `first_id`.
    files: Vec<Option<Box<File>>>,
    /// The IP sockets that are bound, by port.
    ports: BTreeSet<(u16, FileId)>,
    /// The socket that was last bound to each name.
    unix_names: BTreeMap<UnixSocketKey, FileId>,
    /// The other end of each open connection within the machine.
    local_peers: BTreeMap<FileId, FileId>,
    /// By inode number.
    named_pipes: BTreeMap<u64, NamedPipe>,
    /// True if a write to a failed connection is output, although it is never sent. Such a reply shows
    /// what a server has executed.
    pub(crate) reports_failed_writes: bool,
    first_id: FileId,
    /// Files whose cached state in the channel may be out of date.
    pub(crate) changed_files: Vec<FileId>,
    /// The socket that epoll reports before all others.
    pub priority_socket: Option<FileId>,
    /// True while epoll reports no other socket.
    pub(crate) reports_only_priority: bool,
    /// The port whose connections, except `priority_socket`, yield [`KernelOutput::Received`].
    pub input_report_port: Option<u16>,
    pub output: Vec<KernelOutput>,
}

impl OpenFileTable {
    /// Creates the table of a machine at `address`. IDs count up from `first_id`.
    pub fn new(address: Ipv4Addr, first_id: FileId) -> OpenFileTable {
        OpenFileTable {
            address,
            files: Vec::new(),
            ports: BTreeSet::new(),
            unix_names: BTreeMap::new(),
            local_peers: BTreeMap::new(),
            named_pipes: BTreeMap::new(),
            reports_failed_writes: true,
            first_id,
            changed_files: Vec::new(),
            priority_socket: None,
            reports_only_priority: false,
            input_report_port: None,
            output: Vec::new(),
        }
    }

    /// Returns the first ID that has not been used.
    pub fn next_id(&self) -> FileId {
        FileId(self.first_id.0 + self.files.len() as u32)
    }

    fn index(&self, id: FileId) -> usize {
        // The ID of an earlier process's file wraps to an index beyond the table.
        id.0.wrapping_sub(self.first_id.0) as usize
    }

    pub(crate) fn open(&self, id: FileId) -> Option<&File> {
        self.files.get(self.index(id))?.as_deref()
    }

    fn open_mut(&mut self, id: FileId) -> Option<&mut File> {
        let index = self.index(id);
        self.files.get_mut(index)?.as_deref_mut()
    }

    pub(crate) fn create(&mut self, kind: EmulatedFileKind) -> FileId {
        let id = self.next_id();
        let file = File {
            kind,
            references: 1,
            family: libc::AF_INET,
            socket_type: libc::SOCK_STREAM,
            is_bound: false,
            unix: UnixSocketNames::default(),
            peer_credentials: SocketCredentials::NONE,
            local: SocketAddrV4::new(self.address, ephemeral_port(id)),
            nonblocking: false,
            nodelay: false,
            keepalive: KeepaliveSocketOptions::default(),
            options: StoredSocketOptions::default(),
            backlog: 0,
            timeouts: [0; 2],
            server_fd: None,
            watchers: Vec::new(),
        };
        self.files.push(Some(Box::new(file)));
        id
    }

    /// Returns a file that a descriptor refers to.
    pub(crate) fn get(&mut self, id: FileId) -> &mut File {
        self.open_mut(id).expect("a descriptor keeps it open")
    }

    /// Returns the keepalive of a socket, if it is open and has any.
    pub fn keepalive(&self, id: FileId) -> Option<TcpKeepalive> {
        self.open(id)?.keepalive.timers_if_enabled()
    }

    pub fn time_limits(&self, id: FileId) -> TcpTimeLimits {
        let limits = self.open(id).map(|file| file.options.time_limits);
        limits.unwrap_or_default()
    }

    /// Returns the linger time of a TCP socket, if `SO_LINGER` is on.
    pub(crate) fn linger_seconds(&self, id: FileId) -> Option<u32> {
        let file = self.open(id).filter(|file| file.family == libc::AF_INET)?;
        file.options.linger_seconds
    }

    pub(crate) fn stream(&self, id: FileId) -> Option<&EmulatedStreamEnd> {
        let EmulatedFileKind::Stream(stream) = &self.open(id)?.kind else {
            return None;
        };
        Some(stream)
    }

    /// Changes a stream, if it is still open, and tells the epoll instances that watch it.
    fn update<T>(
        &mut self,
        id: FileId,
        change: impl FnOnce(&mut EmulatedStreamEnd) -> T,
    ) -> Option<T> {
        let EmulatedFileKind::Stream(stream) = &mut self.open_mut(id)?.kind else {
            return None;
        };
        let result = change(stream);
        self.notify(id);
        Some(result)
    }

    /// Returns which of `events` a file is ready for. Errors and hang-ups always count.
    pub(crate) fn poll(&self, id: FileId, events: u32) -> u32 {
        let ready = match self.open(id).map(|file| &file.kind) {
            Some(EmulatedFileKind::Stream(stream)) => stream.readiness(),
            Some(EmulatedFileKind::Listener(backlog)) if !backlog.is_empty() => READABLE,
            Some(EmulatedFileKind::Datagram(socket)) => socket.readiness(),
            Some(EmulatedFileKind::Counter(counter)) => {
                events_if(counter.value > 0, READABLE)
                    | events_if(counter.value < counters::MAX_COUNT, WRITABLE)
            }
            Some(EmulatedFileKind::NamedPipe(end)) => self.named_pipe_readiness(*end),
            Some(EmulatedFileKind::Signals { is_pending, .. }) => events_if(*is_pending, READABLE),
            Some(EmulatedFileKind::Process { has_exited, .. }) => events_if(*has_exited, READABLE),
            Some(EmulatedFileKind::Socket) => WRITABLE | HANG_UP,
            Some(EmulatedFileKind::Epoll(_)) if self.has_events(id) => READABLE,
            Some(EmulatedFileKind::Random) => READABLE,
            Some(EmulatedFileKind::Listener(_) | EmulatedFileKind::Epoll(_)) => 0,
            // Another thread has closed it.
            None => HANG_UP,
        };
        let normal_data = (ready & (READABLE | WRITABLE)) << NORMAL_DATA_SHIFT;
        (ready | normal_data) & (events | ERROR | HANG_UP)
    }

    /// Returns the server's descriptor for a file, and whether writes to it may be journaled.
    pub(crate) fn journal_permit(&self, id: FileId) -> Option<(usize, bool)> {
        let fd = self.open(id)?.server_fd?;
        let permitted = self.stream(id).is_some_and(|stream| {
            // The permit must hold for whatever the guest journals before its next forwarded call.
            !stream.connecting && !stream.is_over() && stream.free_capacity() >= JOURNAL_BYTES
        });
        Some((fd, permitted))
    }

    /// Returns the peer of a connected socket.
    pub(crate) fn peer(&self, id: FileId) -> Option<SocketAddrV4> {
        if let EmulatedFileKind::Datagram(socket) = &self.open(id)?.kind
            && let Some(SocketDestination::Inet(peer)) = socket.peer
        {
            return Some(peer);
        }
        let stream = self.stream(id)?;
        if stream.connecting || stream.failed {
            None
        } else {
            stream.peer
        }
    }

    /// Returns whether a read would fail with `EAGAIN` once the available bytes are gone.
    pub(crate) fn would_drain(&self, id: FileId) -> bool {
        let ends = |stream: &EmulatedStreamEnd| stream.split.is_none() && !stream.is_over();
        self.stream(id).is_some_and(ends) && self.open(id).is_some_and(|file| file.nonblocking)
    }

    /// Creates a pipe and returns its two ends.
    pub(crate) fn create_pipe(&mut self) -> [FileId; 2] {
        let ends =
            [(); 2].map(|()| self.create(EmulatedFileKind::Stream(EmulatedStreamEnd::default())));
        self.update(ends[0], |stream| stream.pipe = Some(ends[1]));
        self.update(ends[0], |stream| stream.is_read_end_of_pipe = true);
        self.update(ends[1], |stream| stream.pipe = Some(ends[0]));
        ends
    }

    pub(crate) fn connect(&mut self, id: FileId, to: SocketAddrV4) {
        self.get(id).local = self.source_address(id, *to.ip());
        self.get(id).kind = EmulatedFileKind::Stream(EmulatedStreamEnd {
            peer: Some(to),
            connecting: true,
            reported: ReportedConnectOutcome::Pending,
            ..EmulatedStreamEnd::default()
        });
        self.output.push(KernelOutput::Connect { socket: id, to });
    }

    /// Returns the result of another `connect` on a socket, or `None` if that starts an attempt. The
    /// outcome of an attempt is reported once (`__inet_stream_connect`).
    pub(crate) fn take_connect_result(&mut self, id: FileId) -> Option<Result<(), Errno>> {
        let EmulatedFileKind::Stream(stream) = &mut self.get(id).kind else {
            return None;
        };
        Some(match stream.reported {
            ReportedConnectOutcome::Failed => return None,
            ReportedConnectOutcome::Connected => Err(Errno::ISCONN),
            ReportedConnectOutcome::Pending if stream.connecting => Err(Errno::ALREADY),
            ReportedConnectOutcome::Pending if stream.failed => {
                stream.reported = ReportedConnectOutcome::Failed;
                Err(self.take_error(id).unwrap_or(Errno::CONNABORTED))
            }
            ReportedConnectOutcome::Pending => {
                stream.reported = ReportedConnectOutcome::Connected;
                Ok(())
            }
        })
    }

    /// Removes `count` bytes that the server has read from a stream.
    pub(crate) fn consume(&mut self, id: FileId, count: usize) {
        let pipe = self.update(id, |stream| {
            let count = count.min(stream.readable_bytes());
            stream.inbox.drain(..count);
            stream.consumed_bytes += count;
            stream.split = stream.split.map(|at| at - count).filter(|at| *at > 0);
            stream.pipe
        });
        match pipe.flatten() {
            Some(writer) => drop(self.acknowledge(writer, count)),
            None => self.output.push(KernelOutput::Read { socket: id, count }),
        }
    }

    /// Returns what [`read`](Self::read) would, and leaves the bytes in the stream.
    pub(crate) fn peek(&mut self, id: FileId, capacity: usize) -> Result<Vec<u8>, Errno> {
        let stream = self.stream(id).ok_or(Errno::NOTCONN)?;
        if stream.readable_bytes() > 0 {
            return Ok(stream.peek(capacity.min(stream.readable_bytes())).concat());
        }

        // A FIN hides a later error from the reader.
        let input_ended = stream.input_ended;
        if !stream.peer_closed
            && let Some(error) = self.take_error(id)
        {
            return Err(error);
        }
        if input_ended {
            Ok(Vec::new())
        } else {
            Err(Errno::AGAIN)
        }
    }

    /// Reads up to `capacity` bytes from a stream. No bytes mean the end of the stream.
    pub(crate) fn read(&mut self, id: FileId, capacity: usize) -> Result<Vec<u8>, Errno> {
        Ok(self.take_message(id, capacity, false)?.bytes)
    }

    /// Returns and clears a socket's pending error.
    pub(crate) fn take_error(&mut self, id: FileId) -> Option<Errno> {
        if let Some(socket) = self.datagram_socket(id) {
            return socket.error.take();
        }
        self.stream(id)?.error?;
        self.update(id, |stream| stream.error.take())?
    }

    /// Returns whether a write of `total` bytes must wait. A pipe never splits one of up to
    /// `PIPE_BUF` bytes, and `SOCK_SEQPACKET` splits none.
    pub(crate) fn lacks_room(&self, id: FileId, total: usize) -> bool {
        let (Some(file), Some(stream)) = (self.open(id), self.stream(id)) else {
            return self
                .named_pipe_end(id)
                .is_some_and(|end| end.access != libc::O_RDONLY)
                && self.poll(id, WRITABLE) == 0;
        };

        let is_atomic = if stream.pipe.is_some() {
            total <= libc::PIPE_BUF
        } else {
            file.socket_type == libc::SOCK_SEQPACKET
        };
        let needed = if is_atomic {
            total.clamp(1, SOCKET_WINDOW)
        } else {
            1
        };
        !stream.output_ended
            && !stream.peer_closed
            && (stream.connecting || stream.free_capacity() < needed)
    }

    /// Serves `FIONREAD`.
    pub(crate) fn readable_bytes(&mut self, id: FileId) -> usize {
        if let Some(socket) = self.datagram_socket(id) {
            return socket
                .inbox
                .front()
                .map_or(0, |datagram| datagram.bytes.len());
        }
        match self.named_pipe_end(id) {
            Some(end) => self.named_pipe_length(end),
            None => self.stream(id).map_or(0, EmulatedStreamEnd::readable_bytes),
        }
    }

    /// Returns `O_RDONLY`, `O_WRONLY` or `O_RDWR`.
    pub(crate) fn access_mode(&self, id: FileId) -> i32 {
        match self.stream(id) {
            Some(stream) if stream.is_read_end_of_pipe => libc::O_RDONLY,
            Some(stream) if stream.pipe.is_some() => libc::O_WRONLY,
            _ => self
                .named_pipe_end(id)
                .map_or(libc::O_RDWR, |end| end.access),
        }
    }

    /// Returns the `S_IFMT` bits of a file.
    pub(crate) fn file_type(&self, id: FileId) -> u32 {
        match self
            .open(id)
            .filter(|file| file.family != libc::AF_UNSPEC)
            .map(|file| &file.kind)
        {
            Some(
                EmulatedFileKind::Stream(EmulatedStreamEnd { pipe: Some(_), .. })
                | EmulatedFileKind::NamedPipe(_),
            ) => libc::S_IFIFO,
            Some(
                EmulatedFileKind::Socket
                | EmulatedFileKind::Listener(_)
                | EmulatedFileKind::Stream(_)
                | EmulatedFileKind::Datagram(_),
            ) => libc::S_IFSOCK,
            Some(EmulatedFileKind::Random) => libc::S_IFCHR,
            Some(
                EmulatedFileKind::Epoll(_)
                | EmulatedFileKind::Counter(_)
                | EmulatedFileKind::Signals { .. }
                | EmulatedFileKind::Process { .. },
            )
            | None => 0,
        }
    }

    /// Writes as many bytes as the window allows, and returns how many.
    pub(crate) fn write(&mut self, id: FileId, bytes: &[u8]) -> Result<usize, Errno> {
        if self.access_mode(id) == libc::O_RDONLY {
            return Err(Errno::BADF);
        }
        if let Some(end) = self.named_pipe_end(id) {
            return self.write_named_pipe(end, bytes);
        }

        let stream = self.stream(id).ok_or(Errno::NOTCONN)?;
        let pipe = stream.pipe;
        let failed = stream.failed;
        let is_peer_gone = failed || stream.peer_closed;
        let is_output_closed = stream.shut_down || (stream.output_ended && !failed);
        let is_broken_pipe = is_peer_gone && pipe.is_some();
        if is_output_closed || is_broken_pipe {
            return Err(Errno::PIPE);
        }
        if !is_peer_gone && (stream.connecting || stream.free_capacity() == 0) {
            return Err(Errno::AGAIN);
        }

        let room = if is_peer_gone {
            bytes.len()
        } else {
            stream.free_capacity()
        };
        let bytes = &bytes[..bytes.len().min(room)];
        let error = if failed {
            Some(self.take_error(id).unwrap_or(Errno::PIPE))
        } else {
            None
        };
        self.update(id, |stream| {
            stream.unread_bytes += bytes.len();
            if is_peer_gone {
                // The closed peer answers the first write with a reset, which fails the next.
                stream.fail(Errno::PIPE);
            }
        });

        // A preloaded server's failed write is reported anyway: it shows what has been executed.
        if !self.reports_failed_writes
            && let Some(error) = error
        {
            return Err(error);
        }

        match pipe {
            Some(reader) => self.receive(reader, bytes, None),
            None => self.report_write(id, bytes),
        }
        error.map_or(Ok(bytes.len()), Err)
    }

    /// Adds a socket's write to the output. Consecutive writes with `TCP_NODELAY` are merged.
    fn report_write(&mut self, id: FileId, bytes: &[u8]) {
        let nodelay = self.get(id).nodelay;
        if let Some(KernelOutput::Wrote {
            socket,
            bytes: previous,
            nodelay: true,
        }) = self.output.last_mut()
            && *socket == id
            && nodelay
        {
            previous.extend_from_slice(bytes);
        } else {
            self.output.push(KernelOutput::Wrote {
                socket: id,
                bytes: bytes.to_vec(),
                nodelay,
            });
        }
    }

    /// Ends one or both directions of a connection, even if a forked child still has it open.
    pub(crate) fn shut_down(&mut self, id: FileId, input: bool, output: bool) {
        if input {
            self.stop_listening(id);
        }
        // With `SO_LINGER`, `close` has yet to decide what becomes of unsent data.
        let closes = input && output && self.linger_seconds(id).is_none();
        // Any `shutdown` gives up an attempt.
        let closes = closes || self.stream(id).is_some_and(|stream| stream.connecting);
        let announced = self.update(id, |stream| {
            let is_first_fin = output && !stream.output_ended;
            stream.input_ended |= input || closes;
            stream.output_ended |= output || closes;
            stream.unread_bytes += usize::from(is_first_fin && stream.send_buffer.is_some());
            if closes {
                (!std::mem::replace(&mut stream.shut_down, true))
                    .then_some(KernelOutput::Closed(id))
            } else {
                is_first_fin.then_some(KernelOutput::HalfClosed(id))
            }
        });
        self.output.extend(announced.flatten());
    }

    /// Drops one reference to a file, and closes the file with the last.
    pub(crate) fn release(&mut self, id: FileId) {
        let file = self.get(id);
        file.references -= 1;
        if file.references > 0 {
            return;
        }

        for (epoll, fd) in file.watchers.clone() {
            self.watch(epoll, fd, id, None);
        }
        self.stop_listening(id);

        let index = self.index(id);
        let aborts = self.linger_seconds(id) == Some(0);
        let file = self.files[index].take().expect("it was open");
        self.ports.remove(&(file.local.port(), id));

        match file.kind {
            EmulatedFileKind::Stream(stream) => match stream.pipe {
                Some(other) => self.finish(other),
                // `shut_down` has already reported the close.
                None if stream.shut_down => {}
                None => {
                    // Linux resets a connection that is closed with unread input.
                    if aborts || !stream.inbox.is_empty() {
                        self.output.push(KernelOutput::Reset(id));
                    }
                    self.output.push(KernelOutput::Closed(id));
                }
            },
            EmulatedFileKind::NamedPipe(end) => self.close_named_pipe(id, end),
            EmulatedFileKind::Socket
            | EmulatedFileKind::Listener(_)
            | EmulatedFileKind::Signals { .. }
            | EmulatedFileKind::Process { .. }
            | EmulatedFileKind::Datagram(_)
            | EmulatedFileKind::Counter(_)
            | EmulatedFileKind::Epoll(_)
            | EmulatedFileKind::Random => {}
        }
    }

    /// Returns whether a socket has bytes that the server has not read.
    pub fn has_input(&self, id: FileId) -> bool {
        self.stream(id)
            .is_some_and(|stream| stream.readable_bytes() > 0)
    }

    /// Returns whether closing a socket sends a reset instead of a FIN: it has unread input or a
    /// linger time of zero, or still waits to be accepted.
    pub fn resets_on_close(&self, id: FileId) -> bool {
        self.has_input(id) || self.linger_seconds(id) == Some(0) || self.waits_to_be_accepted(id)
    }

    /// Completes a connection attempt.
    pub fn complete_connect(&mut self, id: FileId) {
        self.update(id, |stream| stream.connecting = false);
    }

    /// Delivers bytes. With `split`, a read stops after that many of them.
    pub fn receive(&mut self, id: FileId, bytes: &[u8], split: Option<usize>) {
        if let Some(port) = self.input_report_port
            && self.priority_socket != Some(id)
            && self.open(id).is_some_and(|file| file.local.port() == port)
        {
            self.output.push(KernelOutput::Received {
                socket: id,
                bytes: bytes.to_vec(),
            });
        }

        self.update(id, |stream| {
            let split = split.filter(|at| (1..bytes.len()).contains(at));
            stream.split = stream.split.or(split.map(|at| stream.inbox.len() + at));
            stream.inbox.extend(bytes);
        });
    }

    /// Records that the peer has read `count` bytes. Returns whether the window was full.
    pub fn acknowledge(&mut self, id: FileId, count: usize) -> bool {
        let was_full = self.update(id, |stream| {
            let was_full = stream.free_capacity() == 0;
            stream.unread_bytes = stream.unread_bytes.saturating_sub(count);
            was_full
        });
        was_full == Some(true)
    }

    /// Records that the peer has closed the connection.
    pub fn finish(&mut self, id: FileId) {
        self.update(id, |stream| {
            stream.peer_closed = true;
            stream.input_ended = true;
        });
    }

    /// Records that the peer has ended its direction of the connection, and still reads.
    pub fn end_input(&mut self, id: FileId) {
        self.update(id, |stream| stream.input_ended = true);
    }

    /// Records that the network has failed a connection attempt.
    pub fn fail_connect(&mut self, id: FileId, why: ConnectFailure) {
        match why {
            ConnectFailure::Refused => self.fail(id, Errno::CONNREFUSED),
            ConnectFailure::TimedOut => self.fail(id, Errno::TIMEDOUT),
        }
    }

    /// Records that the peer or the network has ended a connection.
    pub fn close_remotely(&mut self, id: FileId, how: CloseReason) {
        match how {
            CloseReason::Fin => self.finish(id),
            CloseReason::Reset => self.fail(id, Errno::CONNRESET),
            CloseReason::TimedOut => self.fail(id, Errno::TIMEDOUT),
        }
    }

    /// Fails a connection or a connection attempt.
    pub fn fail(&mut self, id: FileId, error: Errno) {
        self.update(id, |stream| stream.fail(error));
    }
}

fn events_if(condition: bool, events: u32) -> u32 {
    if condition { events } else { 0 }
}

#[cfg(test)]
mod tests;
