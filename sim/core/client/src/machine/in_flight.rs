//! The state of a command between its issue and its completion, and the trace events for both.

use super::generate::{CommandOrTransaction, GeneratedCommand};
use crate::event::{ClientEvent, CommandOutcome, ReadResult, WriteRange, WrittenKeys};
use crate::spec::ClientSpec;
use rebound_engine::{Duration, Time};
use rebound_server::valkey::{Addr, Command, CommandKind, ErrorKind, HashSlot, Redirect};

/// The latest reply to a command, classified.
#[derive(Copy, Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum LastReplyKind {
    None,
    Served,
    Failed(ErrorKind),
    Redirected(Redirect),
}

/// A command or transaction that the application has issued and that has not completed.
#[derive(Copy, Clone, Debug, Hash)]
pub(super) struct InFlightCommand {
    pub number: u32,
    pub kind: CommandKind,
    pub body: CommandOrTransaction,
    /// The first key, or zero for a command without keys.
    pub key: u32,
    /// The hash slot of the keys, in a cluster.
    pub slot: Option<HashSlot>,
    pub issued_at: Time,
    /// Time spent in the application's backlog before the issue, because of `max_open`.
    pub queued_for: Duration,
    pub worker: u16,
    pub writes: WriteRange,
    pub answer: LastReplyKind,
    /// The sender of the latest reply.
    pub from: Addr,
    pub saw: ReadResult,
    pub hops: u32,
    pub bounces: u32,
    /// A bit set of the nodes below ID 64 that have redirected this command. The client's
    /// `redirectors` has the others.
    pub redirected_by: u64,
    /// The target of the last redirect, if it is a host name, which may resolve to any node.
    pub by_name: Option<Addr>,
}

impl InFlightCommand {
    /// Creates a command that spent no time in the backlog. `from` is the client's primary.
    #[inline]
    pub(super) const fn new(
        number: u32,
        generated: &GeneratedCommand,
        worker: u16,
        issued_at: Time,
        from: Addr,
    ) -> InFlightCommand {
        InFlightCommand {
            number,
            kind: generated.kind,
            body: generated.body,
            key: generated.key,
            slot: generated.slot,
            issued_at,
            queued_for: Duration::ZERO,
            worker,
            writes: generated.writes,
            answer: LastReplyKind::None,
            from,
            saw: ReadResult::Nothing,
            hops: 0,
            bounces: 0,
            redirected_by: 0,
            by_name: None,
        }
    }

    /// Returns the `Issued` trace event.
    #[inline]
    pub(super) fn issued_event(&self, spec: &ClientSpec) -> ClientEvent {
        ClientEvent::Issued {
            command: self.number,
            kind: self.kind,
            writes: self.writes,
            keys: match self.body {
                CommandOrTransaction::Single(_) => WrittenKeys::one(self.key),
                CommandOrTransaction::Transaction { keys: base, at, .. } => WrittenKeys {
                    base,
                    at,
                    of: spec.workload.keys,
                },
            },
            queued_us: u32::try_from(self.queued_for.0 / 1_000).unwrap_or(u32::MAX),
        }
    }

    /// Returns the `Ended` trace event.
    #[inline]
    pub(super) fn ended_event(&self, now: Time, outcome: CommandOutcome) -> ClientEvent {
        ClientEvent::Ended {
            command: self.number,
            kind: self.kind,
            outcome,
            hops: self.hops,
            bounces: self.bounces,
            took: now.since(self.issued_at),
            writes: self.writes,
            from: self.from,
            key: match self.body {
                CommandOrTransaction::Single(Command::Subscribe(channel)) => channel,
                CommandOrTransaction::Single(_) | CommandOrTransaction::Transaction { .. } => {
                    self.key
                }
            },
            saw: self.saw,
        }
    }
}
