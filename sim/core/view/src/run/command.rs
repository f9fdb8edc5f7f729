//! A client command's state, reconstructed from the trace.

use std::collections::VecDeque;

use super::network::SentMessageId;
use rebound_engine::Time;
use rebound_sim::client::CommandOutcome;
use rebound_sim::valkey::{Addr, CommandKind, ErrorKind, GateVerdict, NodeId};

/// The maximum length of [`TrackedCommand::path`].
const HOPS_KEPT: usize = 12;

/// A redirect that a client has followed.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct Hop {
    /// The time at which the client followed the redirect.
    pub at: Time,
    /// The node that sent the redirect.
    pub from: NodeId,
    /// The redirect's target.
    pub to: Addr,
}

/// The latest event in a command's life.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum CommandStatus {
    Issued,
    /// The command passed all gates. Its reply is in flight, or it blocks, or it is queued in a
    /// transaction.
    Passed(NodeId),
    Postponed(NodeId),
    Redirected(NodeId, Addr),
    Rejected(NodeId, ErrorKind),
    Forwarded(NodeId, Addr),
    /// The client follows a redirect.
    Follows(NodeId, Addr),
    /// A real client sends the command to this address, which the redirect did not name.
    Diverts(NodeId, Addr),
    /// The client ignores a stale redirect.
    Ignores(NodeId),
}

/// The reason that a command is at a server's gates.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) enum CommandAttemptKind {
    /// The command is new, or was redirected or forwarded.
    First,
    /// The client resent the command.
    Again,
    /// The server retries a command that it postponed.
    Resumed,
    /// The server handles one part of a transaction.
    Part,
}

/// A delivery: its record number, and the message's ID if its sending was observed.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(crate) struct MessageDelivery {
    pub record: u64,
    pub flight: Option<SentMessageId>,
}

/// A command, tracked from its issue until the record after its end.
#[derive(Clone, Debug)]
pub struct TrackedCommand {
    /// The client's sequence number for the command.
    pub number: u32,
    /// The command's kind.
    pub kind: CommandKind,
    /// The time of issue.
    pub issued_at: Time,
    /// The number of redirects followed.
    pub hops: u32,
    /// The number of those redirects that were bounces.
    pub bounces: u32,
    /// The first 12 redirects.
    pub path: Vec<Hop>,
    /// The outcome, if the latest record ends the command.
    pub outcome: Option<CommandOutcome>,
    /// `true` if a server has ever postponed the command.
    pub postponed: bool,
    /// The time of the latest progress.
    pub(crate) progressed_at: Time,
    pub(crate) now: CommandStatus,
    /// The latest redirect that the client has received but not followed.
    pub(super) redirect: Option<MessageDelivery>,
    /// The number of first attempts seen. An attempt beyond `hops + 1` is a resend.
    attempts: u32,
    /// The gate decisions whose replies have not arrived, with their record numbers.
    decisions: VecDeque<(NodeId, u64)>,
}

impl TrackedCommand {
    pub(super) fn issued(number: u32, kind: CommandKind, at: Time) -> TrackedCommand {
        TrackedCommand {
            number,
            kind,
            issued_at: at,
            hops: 0,
            bounces: 0,
            path: Vec::new(),
            outcome: None,
            postponed: false,
            progressed_at: at,
            now: CommandStatus::Issued,
            redirect: None,
            attempts: 0,
            decisions: VecDeque::new(),
        }
    }

    /// Applies a gate decision about the command or a part of it.
    pub(super) fn on_gate(
        &mut self,
        (at, record): (Time, u64),
        node: NodeId,
        kind: CommandKind,
        verdict: GateVerdict,
    ) -> CommandAttemptKind {
        // A command of another kind is a part of this transaction. The issue and each redirect
        // account for one attempt, so any further attempt is a resend.
        let resumed = matches!(self.now, CommandStatus::Postponed(by) if by == node);
        let attempt = if resumed {
            CommandAttemptKind::Resumed
        } else if self.kind != kind {
            CommandAttemptKind::Part
        } else if self.attempts > self.hops && !matches!(self.now, CommandStatus::Forwarded(..)) {
            CommandAttemptKind::Again
        } else {
            CommandAttemptKind::First
        };
        if matches!(
            attempt,
            CommandAttemptKind::First | CommandAttemptKind::Again
        ) {
            self.attempts = self.hops + 1;
        }

        self.progressed_at = at;
        self.now = match verdict {
            GateVerdict::Passed => CommandStatus::Passed(node),
            GateVerdict::Postponed(_) => CommandStatus::Postponed(node),
            GateVerdict::Redirected(_, to) => CommandStatus::Redirected(node, to),
            GateVerdict::Rejected(_, error) => CommandStatus::Rejected(node, error),
            GateVerdict::Forwarded { to, .. } => CommandStatus::Forwarded(node, to),
        };

        match verdict {
            GateVerdict::Postponed(_) => self.postponed = true,
            GateVerdict::Passed
            | GateVerdict::Redirected(..)
            | GateVerdict::Rejected(..)
            | GateVerdict::Forwarded { .. } => {
                self.decisions.push_back((node, record));
            }
        }
        attempt
    }

    /// Matches a reply from `node` to its gate decision, and returns that record's number.
    pub(super) fn on_reply(&mut self, node: NodeId) -> Option<u64> {
        let first = self.decisions.iter().position(|(by, _)| *by == node)?;
        self.decisions.remove(first).map(|(_, record)| record)
    }

    /// Discards the pending decisions of `node`, whose replies are lost with the connection.
    pub(super) fn cut_off(&mut self, node: NodeId) {
        self.decisions.retain(|(by, _)| *by != node);
    }

    /// Applies a hop, and returns the delivery of the redirect that caused it.
    pub(super) fn on_hop(
        &mut self,
        at: Time,
        (from, to): (NodeId, Addr),
        hops: u32,
        bounce: bool,
    ) -> Option<MessageDelivery> {
        self.progressed_at = at;
        self.hops = hops;
        self.bounces += u32::from(bounce);
        self.now = CommandStatus::Follows(from, to);
        if self.path.len() < HOPS_KEPT {
            self.path.push(Hop { at, from, to });
        }
        self.redirect.take()
    }

    pub(super) fn on_diverted(&mut self, from: NodeId, to: Addr) {
        self.now = CommandStatus::Diverts(from, to);
    }

    pub(super) fn on_ignored_redirect(&mut self, at: Time, from: NodeId) {
        self.progressed_at = at;
        self.now = CommandStatus::Ignores(from);
    }
}
