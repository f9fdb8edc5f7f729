//! The outcome of the replies that a server has written to its clients during one turn.

use rebound_kernel::FileId;
use rebound_net::HostId;
use rebound_sim::scenario::wire_evidence::PossibleWrite;
use rebound_sim::valkey::{ExternalRequestId, ReplOp, ReplicationStatus, Role, ServerEvent};

/// A fact that a reply shows.
pub(crate) enum ReplyOutcome {
    Event(ServerEvent),
    /// The node has executed a write of this client.
    Executed(HostId, ReplOp),
    /// The node has executed an external client's request that may have written.
    ExternalRequest(ExternalRequestId, PossibleWrite),
}

/// The decoded replies of one turn.
pub(crate) struct DecodedReplyBatch {
    /// The server's state before and after the turn.
    pub(crate) replication: [ReplicationStatus; 2],
    outcomes: Vec<ReplyOutcome>,
    /// The number of replies.
    pub(crate) count: u64,
    /// The number of postponed commands that have run.
    released_commands: u32,
    /// The first replication link that the server has written to, with those bytes.
    replicated: Option<(FileId, Vec<u8>)>,
}

impl DecodedReplyBatch {
    pub(crate) fn new(before: ReplicationStatus, after: ReplicationStatus) -> DecodedReplyBatch {
        DecodedReplyBatch {
            replication: [before, after],
            outcomes: Vec::new(),
            count: 0,
            released_commands: 0,
            replicated: None,
        }
    }

    /// Returns the server's state when it made a reply. A node that was promoted in this turn can
    /// have refused a command only before that.
    pub(super) fn replication_at_reply(&self, refused: bool) -> ReplicationStatus {
        let [before, after] = self.replication;
        let promoted = before.role == Role::Replica && after.role == Role::Primary;
        if promoted && refused { before } else { after }
    }

    /// Counts a reply, which may be to a command that a pause had postponed.
    pub(super) fn count_reply(&mut self, was_postponed: bool) {
        self.count += 1;
        self.released_commands += u32::from(was_postponed);
    }

    /// Takes bytes for a replica. All replicas get the same commands, so one link is enough.
    pub(super) fn add_replicated(&mut self, socket: FileId, bytes: &[u8]) {
        let (link, stream) = self.replicated.get_or_insert((socket, Vec::new()));
        if *link == socket {
            stream.extend_from_slice(bytes);
        }
    }

    /// Returns the part of the replication stream that accompanies these replies.
    pub(crate) fn replicated(&self) -> &[u8] {
        self.replicated.as_ref().map_or(&[], |(_, stream)| stream)
    }

    pub(super) fn push(&mut self, outcome: ReplyOutcome) {
        self.outcomes.push(outcome);
    }

    pub(crate) fn drain_outcomes(&mut self) -> impl Iterator<Item = ReplyOutcome> {
        self.outcomes.drain(..)
    }

    /// Returns the event for the postponed commands that have run since the last call.
    pub(crate) fn take_released(&mut self) -> Option<ServerEvent> {
        let commands = std::mem::take(&mut self.released_commands);
        (commands > 0).then_some(ServerEvent::Released {
            commands,
            peer: None,
        })
    }
}
