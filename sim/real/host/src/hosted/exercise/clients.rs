//! The loopback connections over which `exercise` talks to one process.
//!
//! A connection carries one batch at a time. `ROLE` before and after a batch's writes gives their
//! place in the replication stream.

use std::collections::BTreeMap;
use std::ops::Range;

use rebound_engine::{Duration, Time};
use rebound_kernel::{FileId, OpenFileTable};

use super::batch::CommandWords;
use super::rows::RowKind;
use crate::hosted::admin::AdminConnection;
use crate::hosted::launch::RealServerInstance;
use crate::hosted::launch::command_table::ServerCommandTable;
use crate::hosted::relay::OtherBlockedClients;
use crate::hosted::reply_count::SurplusReply;
use crate::reply::Resp;

/// The connections that stay blocked for as long as the node serves their keys. There is one for
/// each blocking row.
pub(super) const PARKED: Range<usize> = 0..9;

/// The rows that each of the other connections takes. A pause holds up a writer at its first write,
/// so there are several, and reads have their own.
const ACTIVE: [RowKind; 7] = [
    RowKind::Block,
    RowKind::Block,
    RowKind::Write,
    RowKind::Write,
    RowKind::Write,
    RowKind::Read,
    RowKind::Wait,
];

const CONNECTIONS: usize = PARKED.end + ACTIVE.len();

/// The purpose of a command in a batch.
#[derive(Clone, Debug)]
pub(super) enum BatchPart {
    Ignored,
    /// `SELECT` of the highest database that the workload uses.
    DatabaseProbe,
    /// `ROLE`, before the writes.
    Opening,
    /// A command of a row, with its name and whether it may write.
    Command(String, bool),
    /// `ROLE`, after the writes.
    Closing,
    /// `WAIT` or `WAITAOF`.
    Wait(String),
}

/// A reply on one of the connections.
pub(crate) struct ExerciseReply {
    pub(super) connection: usize,
    pub(super) part: BatchPart,
    pub(super) reply: Resp,
}

/// The progress of a connection's last batch.
#[derive(Debug, Default)]
pub(super) struct BatchProgress {
    /// The number in the hash tag of its keys.
    pub(super) tag: u32,
    pub(super) database: u64,
    /// The node's replication ID when the batch was sent.
    pub(super) replid: String,
    /// The name of its last command.
    pub(super) last_command: String,
    /// The node's offset before the writes, if it was a primary.
    pub(super) offset_before: Option<u64>,
    /// The node's offset after the writes and the time, if they have moved the offset.
    pub(super) offset_after: Option<(u64, Time)>,
    /// The names of the writes that have succeeded since `offset_before`.
    pub(super) writes: Vec<String>,
    /// True if the last write before `offset_before` has succeeded.
    pub(super) was_writable: bool,
    /// The time at which its last command blocked, while it is blocked.
    pub(super) blocked_at: Option<Time>,
    /// The time for which the node has run without serving the key of the blocked command.
    pub(super) unserved_for: Duration,
}

/// The connections to one process. Each opens when it is first used.
pub(crate) struct ExerciseClients {
    connections: [AdminConnection<BatchPart>; CONNECTIONS],
    pub(super) batches: [BatchProgress; CONNECTIONS],
    /// Whether the node has databases other than 0, once it has said so.
    pub(super) has_databases: Option<bool>,
    /// The last reply to each command whose reply a later command needs.
    pub(super) payloads: BTreeMap<String, Vec<u8>>,
    /// The time of the process's last turn, and its count of streamed bytes then.
    pub(super) last_turn: (Time, u64),
    /// The commands of rows that the checks have yet to see, each after its connection and its database.
    pub(crate) newly_sent: Vec<(usize, u64, CommandWords)>,
}

impl ExerciseClients {
    pub(super) fn new(server: &RealServerInstance) -> ExerciseClients {
        ExerciseClients {
            connections: std::array::from_fn(|_| server.admin_connection()),
            batches: Default::default(),
            has_databases: None,
            payloads: BTreeMap::new(),
            last_turn: (Time::ZERO, 0),
            newly_sent: Vec::new(),
        }
    }

    fn position(&self, socket: FileId) -> Option<usize> {
        (self.connections.iter()).position(|connection| connection.socket == Some(socket))
    }

    pub(crate) fn owns(&self, socket: FileId) -> bool {
        self.position(socket).is_some()
    }

    /// Takes bytes from the server and returns the replies that they complete.
    pub(crate) fn receive(
        &mut self,
        socket: FileId,
        bytes: &[u8],
    ) -> Result<Vec<ExerciseReply>, String> {
        let Some(connection) = self.position(socket) else {
            return Ok(Vec::new());
        };
        let replies = self.connections[connection].receive(bytes)?.into_iter();
        Ok(replies
            .map(|(part, reply)| ExerciseReply {
                connection,
                part,
                reply,
            })
            .collect())
    }

    pub(crate) fn take_surplus(&mut self, socket: FileId) -> Option<SurplusReply> {
        self.connections[self.position(socket)?].take_surplus()
    }

    /// Forgets a connection that the server has closed, and returns its number.
    pub(crate) fn close(&mut self, socket: FileId) -> Option<usize> {
        self.position(socket)
            .inspect(|connection| self.connections[*connection].reset())
    }

    /// Returns the time at which a connection blocked, if it still is blocked.
    pub(super) fn blocked_at(&self, connection: usize) -> Option<Time> {
        let blocked_at = self.batches[connection].blocked_at?;
        (!self.is_idle(connection)).then_some(blocked_at)
    }

    /// Returns the connections that are blocked on a key.
    pub(super) fn blocked_on_keys(&self) -> impl Iterator<Item = usize> {
        (0..CONNECTIONS).filter(|index| {
            Self::row_kind_of(*index) == RowKind::Block && self.blocked_at(*index).is_some()
        })
    }

    /// Returns how many connections are blocked, and how many of those have a timeout.
    pub(crate) fn count_blocked(&self) -> OtherBlockedClients {
        let blocked = || (0..CONNECTIONS).filter(|index| self.blocked_at(*index).is_some());
        OtherBlockedClients {
            count: blocked().count(),
            with_timeout: blocked().filter(|index| !PARKED.contains(index)).count(),
        }
    }

    pub(super) fn is_idle(&self, connection: usize) -> bool {
        self.connections[connection].is_idle()
    }

    pub(super) fn row_kind_of(connection: usize) -> RowKind {
        (connection.checked_sub(PARKED.end)).map_or(RowKind::Block, |index| ACTIVE[index])
    }

    /// Returns an idle connection for rows of this kind, other than a parked one.
    pub(super) fn idle_connection(&self, kind: RowKind) -> Option<usize> {
        (PARKED.end..CONNECTIONS)
            .find(|index| Self::row_kind_of(*index) == kind && self.is_idle(*index))
    }

    /// Queues a command that prepares a connection for its next batch.
    pub(super) fn prepare(&mut self, connection: usize, words: &[&str], part: BatchPart) {
        self.connections[connection].send(words, part);
    }

    /// Sends a batch on an idle connection.
    pub(super) fn send(
        &mut self,
        connection: usize,
        commands: &[CommandWords],
        mut batch: BatchProgress,
        table: &ServerCommandTable,
        files: &mut OpenFileTable,
    ) {
        let kind = Self::row_kind_of(connection);
        let link = &mut self.connections[connection];

        for (index, words) in commands.iter().enumerate() {
            let is_last = index + 1 == commands.len();
            let Some((name, command)) = table.find(words) else {
                continue;
            };

            // A blocking command writes long after the commands before it.
            let opens = match kind {
                RowKind::Write | RowKind::Wait => index == 0,
                RowKind::Block => is_last,
                RowKind::Read => false,
            };
            if opens {
                link.send(&["ROLE"], BatchPart::Opening);
            }

            if kind == RowKind::Wait && is_last {
                link.send(&["ROLE"], BatchPart::Closing);
                link.send(words, BatchPart::Wait(name.clone()));
            } else {
                let runs_others = ["EXEC", "EVAL", "EVALSHA", "FCALL"].contains(&name.as_str());
                let may_write = runs_others || command.has_flag("write");
                link.send(words, BatchPart::Command(name.clone(), may_write));
            }

            batch.last_command.clone_from(name);
            self.newly_sent
                .push((connection, batch.database, words.clone()));
        }

        if matches!(kind, RowKind::Write | RowKind::Block) {
            link.send(&["ROLE"], BatchPart::Closing);
        }
        link.flush(files);
        self.batches[connection] = batch;
    }
}
