//! Reads that respect the boundaries of messages, and the descriptors that travel with those.

use std::ops::Range;

use rustix::io::Errno;

use super::{FileId, OpenFileTable, SocketAddress};

/// A set of descriptors in flight. The transport keeps their files.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct AttachmentId(pub(crate) u64);

/// The result of one read.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReceivedMessage {
    pub(crate) bytes: Vec<u8>,
    /// The length of the part that did not fit.
    pub(crate) truncated_bytes: usize,
    pub(crate) source: Option<SocketAddress>,
    pub(crate) attachment: Option<AttachmentId>,
}

impl From<Vec<u8>> for ReceivedMessage {
    fn from(bytes: Vec<u8>) -> ReceivedMessage {
        ReceivedMessage {
            bytes,
            ..ReceivedMessage::default()
        }
    }
}

/// A part of a stream's inbox at whose end a read stops.
#[derive(Debug)]
pub(super) struct StreamRecord {
    /// Counted from the first byte that the stream has ever received.
    range: Range<usize>,
    attachment: Option<AttachmentId>,
}

impl OpenFileTable {
    /// Marks the next `count` bytes that a Unix domain connection receives as one message.
    pub(crate) fn announce_record(
        &mut self,
        id: FileId,
        count: usize,
        attachment: Option<AttachmentId>,
    ) {
        if attachment.is_some()
            || self
                .open(id)
                .is_some_and(|file| file.socket_type == libc::SOCK_SEQPACKET)
        {
            self.update(id, |stream| {
                let start = stream.consumed_bytes + stream.inbox.len();
                stream.records.push_back(StreamRecord {
                    range: start..start + count,
                    attachment,
                });
            });
        }
    }

    /// Reads up to `capacity` bytes. If the caller only `peeks`, they stay in the file.
    pub(crate) fn take_message(
        &mut self,
        id: FileId,
        capacity: usize,
        peeks: bool,
    ) -> Result<ReceivedMessage, Errno> {
        if let Some(socket) = self.datagram_socket(id) {
            return socket.take(capacity, peeks);
        }
        if let Some(end) = self.named_pipe_end(id) {
            return self.read_named_pipe(end, capacity, peeks).map(Into::into);
        }

        // A read stops at the end of the first record. `SOCK_SEQPACKET` discards what does not fit.
        let stream = self.stream(id).ok_or(Errno::NOTCONN)?;
        let boundary = stream
            .records
            .front()
            .map(|record| record.range.end - stream.consumed_bytes);
        let mut message =
            ReceivedMessage::from(self.peek(id, capacity.min(boundary.unwrap_or(capacity)))?);
        if let Some(length) = boundary
            && self.get(id).socket_type == libc::SOCK_SEQPACKET
        {
            message.truncated_bytes = length - message.bytes.len();
        }

        let count = message.bytes.len() + message.truncated_bytes;
        if !peeks && count > 0 {
            self.consume(id, count);
        }
        if !peeks && boundary.is_some() {
            // A record's descriptors are delivered with the first read that reaches into it.
            let attachment = self.update(id, |stream| {
                stream
                    .records
                    .front()
                    .filter(|record| record.range.start < stream.consumed_bytes)?;
                stream.records.pop_front()?.attachment
            });
            message.attachment = attachment.flatten();
        }
        Ok(message)
    }
}
