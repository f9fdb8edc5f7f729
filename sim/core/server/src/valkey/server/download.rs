//! The timeout of the thread that downloads a snapshot from 9.0 on
//! (`replicaReceiveRDBFromPrimaryToDisk`, 9.1.2, replication.c).
//!
//! While the primary writes a snapshot to its disk, the thread reads newlines with `syncReadLine`.
//! That call ignores `repl-timeout`. It blocks in `read`, waits as long again for the socket, and
//! then fails even if data have arrived.

use rebound_engine::{Duration, Time};

/// `CONFIG_REPL_SYNCIO_TIMEOUT`
const SYNC_IO_TIMEOUT: Duration = Duration::secs(5);

/// The download thread's wait for the first line of a snapshot.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum HeaderWait {
    /// No thread is waiting. It starts at the first newline.
    #[default]
    Idle,
    Reading {
        since: Time,
    },
    /// The read has timed out, so the next data end the download.
    Overdue {
        since: Time,
    },
    /// The next `replicationCron` reconnects (`handleBioThreadFinishedRDBDownload`).
    Failed,
}

impl HeaderWait {
    /// Handles data from the primary, which lead to `next`. Returns `false` if they are too late.
    pub(super) fn receive(&mut self, next: HeaderWait) -> bool {
        let in_time = matches!(self, HeaderWait::Idle | HeaderWait::Reading { .. });
        *self = if in_time { next } else { HeaderWait::Failed };
        in_time
    }

    /// Applies the timeouts that have expired by `now`.
    pub(super) fn expire(&mut self, now: Time) {
        match *self {
            HeaderWait::Reading { since } if since + SYNC_IO_TIMEOUT <= now => {
                *self = HeaderWait::Overdue {
                    since: since + SYNC_IO_TIMEOUT,
                };
            }
            HeaderWait::Overdue { since } if since + SYNC_IO_TIMEOUT <= now => {
                *self = HeaderWait::Failed;
            }
            HeaderWait::Idle
            | HeaderWait::Reading { .. }
            | HeaderWait::Overdue { .. }
            | HeaderWait::Failed => {}
        }
    }

    /// Restarts the read after the process was stopped. Its data have waited in the socket.
    pub(super) fn resume(&mut self, now: Time) {
        if let HeaderWait::Reading { since } = self {
            *since = now;
        }
    }
}
