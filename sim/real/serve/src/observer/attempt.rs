//! One sending of a command, and its outcome.

use std::ops::Range;

use rebound_engine::Time;
use rebound_sim::client::CommandOutcome;
use rebound_sim::scenario::wire_evidence::AskingPlace;
use rebound_sim::valkey::{CommandKind, ErrorKind, ExternalRequestId, HashSlot};

use crate::classify::{RepeatEffect, is_subscription};

/// An index into the attempts of a run.
pub(crate) type AttemptId = u32;

/// A data request, a subscription or a whole transaction. A run keeps every one, so it is small.
#[derive(Clone, Debug)]
pub(crate) struct RequestAttempt {
    pub connection: u32,
    /// The thread that sent it, or zero under `serve`.
    pub thread: u32,
    /// The request that describes it. For a transaction, that is the first one with a key.
    pub request: ExternalRequestId,
    /// The request whose reply has decided its outcome.
    pub deciding_request: ExternalRequestId,
    pub asking: AskingPlace,
    /// A hash of its program and of all its arguments.
    pub fingerprint: u64,
    /// A hash of its script, or of the first command of its transaction. Otherwise zero.
    pub family: u32,
    pub slot: Option<HashSlot>,
    /// For a part of a broadcast, the first slot of the shard that it was sent to.
    pub broadcast_slot: Option<HashSlot>,
    pub kind: CommandKind,
    pub repeat_effect: RepeatEffect,
    /// False for a transaction whose `EXEC` or `DISCARD` was never sent.
    pub is_complete: bool,
    /// True once the client has read the whole reply from its socket.
    pub is_read: bool,
    pub begun: Time,
    /// The time at which a node executed it or blocked it, or [`Time::NEVER`].
    pub executed: Time,
    /// The time at which its reply arrived, or else its connection closed.
    pub ended: Time,
    pub outcome: AttemptOutcome,
    /// The IDs of the changes that it made.
    pub writes: Range<u32>,
}

impl RequestAttempt {
    /// Returns whether it has an `ASKING`, even one in the wrong place.
    pub(crate) fn is_asking(&self) -> bool {
        self.asking != AskingPlace::Absent
    }

    pub(crate) fn has_failed(&self) -> bool {
        matches!(
            self.outcome,
            AttemptOutcome::Redirected(_) | AttemptOutcome::Failed(_)
        )
    }

    /// Returns whether a server has answered it with a redirect or another error.
    pub(crate) fn is_refused(&self) -> bool {
        matches!(
            self.outcome,
            AttemptOutcome::Redirected(_) | AttemptOutcome::Failed(CommandOutcome::Error(_))
        )
    }

    pub(crate) fn is_served(&self) -> bool {
        matches!(
            self.outcome,
            AttemptOutcome::Served | AttemptOutcome::Declined | AttemptOutcome::Cancelled
        )
    }

    pub(crate) fn was_executed(&self) -> bool {
        self.executed != Time::NEVER
    }

    /// Returns a slot of the only shard that can serve it.
    pub(crate) fn shard_slot(&self) -> Option<HashSlot> {
        self.slot.or(self.broadcast_slot)
    }

    /// Returns the script or function that it calls.
    pub(crate) fn script(&self) -> Option<u32> {
        Some(self.family).filter(|hash| *hash != 0 && self.kind != CommandKind::Exec)
    }

    /// Returns true for a blocking pop or a subscription.
    pub(crate) fn is_wait(&self) -> bool {
        self.kind.is_blocking_pop() || is_subscription(self.kind)
    }
}

/// The outcome of an attempt.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum AttemptOutcome {
    /// It had no reply when its client closed the connection, or when the run ended.
    Unanswered,
    /// It got a result, or an error that it would get without a failover too.
    Served,
    /// A healthy server did not run it: its script was not loaded, or its transaction was aborted.
    Declined,
    /// It reached a healthy server, and the client did not wait for the reply.
    Cancelled,
    /// It counts as no command: the server does not know it, or the client stopped before it could
    /// have reached one.
    Withdrawn,
    /// It got the redirect with this index.
    Redirected(u32),
    Failed(CommandOutcome),
}

impl AttemptOutcome {
    /// A failure with an error that the model does not have. Findings quote the reply.
    pub(crate) const OTHER_ERROR: AttemptOutcome =
        AttemptOutcome::Failed(CommandOutcome::Error(ErrorKind::Other));

    /// Returns the outcome of a command whose last attempt has this one, unless it is unfinished.
    pub(crate) fn for_command(self) -> Option<CommandOutcome> {
        match self {
            AttemptOutcome::Served | AttemptOutcome::Declined | AttemptOutcome::Cancelled => {
                Some(CommandOutcome::Served)
            }
            AttemptOutcome::Redirected(_) => Some(CommandOutcome::Redirect),
            AttemptOutcome::Failed(outcome) => Some(outcome),
            AttemptOutcome::Unanswered | AttemptOutcome::Withdrawn => None,
        }
    }
}
