//! The send buffer of a program's TCP socket, which holds each byte until the peer acknowledges it.

use super::{EmulatedFileKind, FileId, OpenFileTable, SOCKET_WINDOW};

/// `SO_SNDBUF` of a new connection, as measured on Linux 7.3 with an MTU of 1,500 bytes.
const INITIAL_CAPACITY: usize = 69_120;

impl OpenFileTable {
    /// Gives a connection a send buffer of Linux's size, which only
    /// [`acknowledge_sent`](Self::acknowledge_sent) drains.
    pub fn limit_send_buffer(&mut self, id: FileId) {
        if let Some(file) = self.open_mut(id)
            && let EmulatedFileKind::Stream(stream) = &mut file.kind
        {
            stream.send_buffer = Some(file.options.send_buffer.unwrap_or(INITIAL_CAPACITY));
        }
    }

    /// Returns the capacity of a connection's send buffer, if it is limited.
    pub fn send_buffer(&self, id: FileId) -> Option<usize> {
        self.stream(id)?.send_buffer
    }

    /// Returns whether an acknowledgement could wake a thread: the send buffer is too full to be
    /// writable, or a lingering `close` may wait for it to drain.
    pub fn awaits_acknowledgement(&self, id: FileId) -> bool {
        self.stream(id).is_some_and(|stream| {
            !stream.is_writable() || (stream.output_ended && stream.unread_bytes > 0)
        })
    }

    /// Frees `count` bytes of a send buffer. A FIN counts as one byte.
    pub fn acknowledge_sent(&mut self, id: FileId, count: usize) {
        let Some(file) = self.open_mut(id) else {
            return;
        };
        let EmulatedFileKind::Stream(stream) = &mut file.kind else {
            return;
        };

        let was_full = !stream.is_writable();
        stream.unread_bytes = stream.unread_bytes.saturating_sub(count);
        if was_full {
            // The buffer follows the congestion window, which grows by what is acknowledged while
            // the sender has more to send (`tcp_sndbuf_expand`). `SO_SNDBUF` turns that off.
            if file.options.send_buffer.is_none()
                && let Some(capacity) = &mut stream.send_buffer
            {
                *capacity = (*capacity + count).min(SOCKET_WINDOW);
            }
            self.notify(id);
        }
    }
}
