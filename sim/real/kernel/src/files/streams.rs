//! The state of one end of a connection or of a pipe.

use std::collections::VecDeque;
use std::net::SocketAddrV4;

use rustix::io::Errno;

use super::records::StreamRecord;
use super::{
    DRAINED, ERROR, FileId, HANG_UP, PEER_HANG_UP, PIPE_WINDOW, READABLE, SOCKET_WINDOW, TCP_CLOSE,
    WRITABLE, events_if,
};

/// The outcome of a connection attempt, as far as `connect` has returned it.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub(super) enum ReportedConnectOutcome {
    Pending,
    #[default]
    Connected,
    Failed,
}

/// One end of a TCP connection or of a pipe.
#[derive(Debug, Default)]
pub(crate) struct EmulatedStreamEnd {
    pub(crate) peer: Option<SocketAddrV4>,
    /// The other end, if this is a pipe.
    pub(crate) pipe: Option<FileId>,
    pub(crate) is_read_end_of_pipe: bool,
    pub(crate) connecting: bool,
    pub(super) reported: ReportedConnectOutcome,
    pub(super) inbox: VecDeque<u8>,
    /// The bytes that have been read from the inbox.
    pub(super) consumed_bytes: usize,
    pub(super) records: VecDeque<StreamRecord>,
    /// The result of `F_SETPIPE_SZ`.
    pub(super) pipe_capacity: Option<usize>,
    /// The length at which the next read stops, to split a message over two reads.
    pub(super) split: Option<usize>,
    /// Bytes that this end has written and the other end has not read.
    pub(super) unread_bytes: usize,
    /// The capacity of the send buffer, if `unread_bytes` counts unacknowledged bytes instead.
    pub(super) send_buffer: Option<usize>,
    /// The other end has closed.
    pub(super) peer_closed: bool,
    /// No more bytes will arrive.
    pub(super) input_ended: bool,
    /// No more bytes can be written.
    pub(super) output_ended: bool,
    /// This end has been shut down in both directions.
    pub(super) shut_down: bool,
    /// The connection has been reset, or has failed in another way.
    pub(crate) failed: bool,
    /// The error that the next call reports, and thereby clears.
    pub(super) error: Option<Errno>,
}

impl EmulatedStreamEnd {
    pub(super) fn free_capacity(&self) -> usize {
        let window = self
            .pipe
            .map_or(SOCKET_WINDOW, |_| self.pipe_capacity.unwrap_or(PIPE_WINDOW));
        self.send_buffer
            .unwrap_or(window)
            .saturating_sub(self.unread_bytes)
    }

    /// A third of a send buffer must be free (`sk_stream_is_writeable`), or one page of a pipe.
    pub(super) fn is_writable(&self) -> bool {
        match self.pipe {
            Some(_) => self.free_capacity() >= libc::PIPE_BUF,
            None => self.free_capacity() > self.send_buffer.unwrap_or(0) / 3,
        }
    }

    /// Returns the state of the connection as `TCP_INFO` numbers it.
    pub(crate) fn tcp_state(&self) -> u8 {
        const ESTABLISHED: u8 = 1;
        const SYN_SENT: u8 = 2;
        const FIN_WAIT2: u8 = 5;
        const CLOSE_WAIT: u8 = 8;
        match (self.peer_closed, self.output_ended) {
            _ if self.connecting => SYN_SENT,
            _ if self.failed => TCP_CLOSE,
            (true, true) => TCP_CLOSE,
            (true, false) => CLOSE_WAIT,
            (false, true) => FIN_WAIT2,
            (false, false) => ESTABLISHED,
        }
    }

    pub(super) fn is_over(&self) -> bool {
        self.input_ended || self.output_ended
    }

    pub(super) fn fail(&mut self, error: Errno) {
        if !std::mem::replace(&mut self.failed, true) {
            self.error = Some(error);
        }
        self.connecting = false;
        self.input_ended = true;
        self.output_ended = true;
    }

    /// Returns how many bytes a read can return now.
    pub(crate) fn readable_bytes(&self) -> usize {
        self.split.unwrap_or(self.inbox.len())
    }

    /// Returns the first `count` bytes of the inbox, in two parts.
    pub(crate) fn peek(&self, count: usize) -> [&[u8]; 2] {
        let (front, back) = self.inbox.as_slices();
        let in_front = count.min(front.len());
        [&front[..in_front], &back[..count - in_front]]
    }

    /// Returns the events of `tcp_poll` or `pipe_poll` (Linux 6.18).
    pub(super) fn readiness(&self) -> u32 {
        let has_data = events_if(!self.inbox.is_empty(), READABLE);
        let has_room = events_if(!self.connecting && self.is_writable(), WRITABLE);
        match self.pipe {
            Some(_) if self.is_read_end_of_pipe => has_data | events_if(self.peer_closed, HANG_UP),
            Some(_) => has_room | events_if(self.peer_closed, ERROR),
            None => {
                has_data
                    | has_room
                    | events_if(self.input_ended, READABLE | PEER_HANG_UP)
                    | events_if(self.peer_closed || self.output_ended, WRITABLE)
                    | events_if(self.input_ended && self.output_ended, HANG_UP)
                    | events_if(self.error.is_some(), ERROR)
                    | events_if(self.unread_bytes == 0, DRAINED)
            }
        }
    }
}
