//! Reads a node's resyncs from its links, for a binary whose log does not tell them.
//!
//! `syncCommand` (9.1.2, replication.c) answers a partial resync or a refusal at once, but a full
//! resync only when its snapshot begins. A `PSYNC` without an answer is therefore a full resync.

use std::collections::{BTreeMap, BTreeSet};

use rebound_kernel::FileId;
use rebound_sim::valkey::Resync;

use super::failover::command_lines;
use crate::hosted::observe::status::NodeStatus;

#[derive(Debug)]
struct ArrivedPsync {
    replica: usize,
    how: Resync,
    was_read: bool,
}

/// The `PSYNC` requests to one process.
#[derive(Debug, Default)]
pub(super) struct LinkResyncReader {
    status: NodeStatus,
    requests: BTreeMap<FileId, ArrivedPsync>,
    /// The main channels of dual-channel resyncs, whose second `PSYNC` belongs to the first.
    main_channels: BTreeSet<FileId>,
}

impl LinkResyncReader {
    pub(super) fn on_status(&mut self, status: &NodeStatus) {
        self.status.clone_from(status);
    }

    pub(super) fn on_bytes_arrived(&mut self, socket: FileId, replica: usize, bytes: &[u8]) {
        let lines = command_lines(bytes, "PSYNC").unwrap_or_default();
        let [_, _, _, _, replid, _, next, ..] = lines[..] else {
            return;
        };
        let previous = self
            .status
            .previous
            .as_ref()
            .filter(|(previous_id, _)| previous_id == replid);
        let how = match previous {
            _ if replid == "?" => Resync::NoHistory,
            Some((_, last)) if next.parse().is_ok_and(|next: u64| next > last + 1) => {
                Resync::AheadOfHistory
            }
            None if replid != self.status.replid => Resync::OtherHistory,
            Some(_) | None => Resync::NotInBacklog,
        };
        if !self.main_channels.remove(&socket) {
            self.requests.insert(
                socket,
                ArrivedPsync {
                    replica,
                    how,
                    was_read: false,
                },
            );
        }
    }

    pub(super) fn on_read(&mut self, socket: FileId) {
        self.requests
            .entry(socket)
            .and_modify(|request| request.was_read = true);
    }

    pub(super) fn on_bytes_written(&mut self, socket: FileId, bytes: &[u8]) {
        if bytes.starts_with(b"+CONTINUE") {
            self.requests
                .entry(socket)
                .and_modify(|request| request.how = Resync::Partial);
        } else if bytes.starts_with(b"+DUALCHANNELSYNC") {
            self.main_channels.insert(socket);
        } else if bytes.starts_with(b"-") {
            self.requests.remove(&socket);
        }
    }

    /// Returns the resyncs that the iteration has granted, each with the index of its replica.
    pub(super) fn end_iteration(&mut self) -> impl Iterator<Item = (usize, Resync)> {
        let granted = self.requests.extract_if(.., |_, request| request.was_read);
        granted.map(|(_, request)| (request.replica, request.how))
    }
}
