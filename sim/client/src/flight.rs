//! A logical command from its issue to its end, and what is noted of both.

use super::generate::Generated;
use super::note::{CommandOutcome, Note, Saw, WriteRange, WrittenKeys};
use super::spec::ClientSpec;
use rebound_engine::{Duration, Time};
use rebound_server::valkey::{Addr, Command, CommandKind, ErrorKind, HashSlot, Redirect, WriteId};

/// What is sent for a logical command.
#[derive(Copy, Clone, Debug, Hash)]
pub(super) enum Body {
    Single(Command),
    /// MULTI, commands on the keys from `keys` on, EXEC.
    Transaction {
        keys: u32,
        at: u32,
        first: WriteId,
    },
}

/// What has come back for a logical command.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Answer {
    None,
    Served,
    Failed(ErrorKind),
    Redirected(Redirect),
}

/// A logical command.
#[derive(Copy, Clone, Debug, Hash)]
pub(super) struct Flight {
    pub number: u32,
    pub kind: CommandKind,
    pub body: Body,
    /// Its first key; zero if it has none.
    pub key: u32,
    /// The slot of its keys, if it has any and the client's servers are a cluster.
    pub slot: Option<HashSlot>,
    pub issued_at: Time,
    /// How long the application had waited by then, since it may not have more open.
    pub queued: Duration,
    pub worker: u16,
    pub writes: WriteRange,
    pub answer: Answer,
    /// Who replied last, and what that said about the data.
    pub from: Addr,
    pub saw: Saw,
    pub hops: u32,
    pub bounces: u32,
    /// Nodes that redirected it, one bit each. An address without a node redirects nothing.
    pub redirected_by: u64,
    /// Where its last redirect pointed, if no node has that address: a name leads anywhere.
    pub by_name: Option<Addr>,
}

impl Flight {
    /// A command that is issued as soon as it is wanted, by a client whose primary is `from`.
    #[inline(always)]
    pub(super) fn new(
        number: u32,
        made: &Generated,
        worker: u16,
        issued_at: Time,
        from: Addr,
    ) -> Flight {
        Flight {
            number,
            kind: made.kind,
            body: made.body,
            key: made.key,
            slot: made.slot,
            issued_at,
            queued: Duration::ZERO,
            worker,
            writes: made.writes,
            answer: Answer::None,
            from,
            saw: Saw::Nothing,
            hops: 0,
            bounces: 0,
            redirected_by: 0,
            by_name: None,
        }
    }

    /// The note of its issue.
    #[inline(always)]
    pub(super) fn issued(&self, spec: &ClientSpec) -> Note {
        Note::Issued {
            command: self.number,
            kind: self.kind,
            writes: self.writes,
            keys: match self.body {
                Body::Single(_) => WrittenKeys::one(self.key),
                Body::Transaction { keys: base, at, .. } => WrittenKeys {
                    base,
                    at,
                    of: spec.workload.keys,
                },
            },
            queued_us: u32::try_from(self.queued.0 / 1_000).unwrap_or(u32::MAX),
        }
    }

    /// The note of its end.
    #[inline(always)]
    pub(super) fn ended(&self, now: Time, outcome: CommandOutcome) -> Note {
        Note::Ended {
            command: self.number,
            kind: self.kind,
            outcome,
            hops: self.hops,
            bounces: self.bounces,
            took: now.since(self.issued_at),
            writes: self.writes,
            from: self.from,
            key: match self.body {
                Body::Single(Command::Subscribe(channel)) => channel,
                Body::Single(_) | Body::Transaction { .. } => self.key,
            },
            saw: self.saw,
        }
    }
}
