//! Builds the operation history for the `stale-read` and `linearizability` checks from the traffic.
//!
//! Those checks model strings that are set and counters that grow by one. A key is included only if
//! nothing else was done to it: no write with options, in a transaction or in a script, and no
//! command executed twice.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rebound_sim::client::{ReadResult, WriteRange};
use rebound_sim::valkey::{CommandKind, StoredValue, WriteId};

use super::commands::ClientCommands;
use crate::commands::KeyspaceForRealClients;
use crate::observer::{AttemptId, RequestAttempt};

/// A command in the form that those checks need.
#[derive(Copy, Clone, Debug)]
pub(super) struct KeyHistoryOperation {
    pub key: u32,
    pub writes: WriteRange,
    pub saw: ReadResult,
}

/// The operations of a session. Their keys and writes are renumbered without gaps, the writes in
/// order of issue. All other writes are numbered after them.
#[derive(Debug, Default)]
pub(crate) struct SessionOperationHistory {
    operations: BTreeMap<AttemptId, KeyHistoryOperation>,
    /// The servers' ID of each operation's write.
    server_write_ids: Vec<Option<WriteId>>,
    /// The name of each key.
    pub keys: Vec<String>,
    /// The number of keys that are excluded.
    pub left_out: usize,
}

/// A successful `GET`, `SET`, `DEL` or `INCR` without options.
struct SimpleKeyCommand<'a> {
    id: AttemptId,
    attempt: &'a RequestAttempt,
    key: u32,
    value: Option<WriteId>,
    write: Option<WriteId>,
}

impl<'a> SimpleKeyCommand<'a> {
    /// Returns the command whose last attempt is `id`, if it has this form.
    fn of(all: &'a ClientCommands, id: AttemptId) -> Option<Self> {
        let facts = &all.facts;
        let attempt = facts.attempt(id);
        let &(key, value) = facts.subjects.get(&id)?;

        let is_error = facts
            .texts
            .reply(attempt.request)
            .is_some_and(|reply| reply.starts_with('-'));
        let is_unacknowledged = attempt.is_served() && !all.is_acknowledged(id);
        if is_error || attempt.kind == CommandKind::Exec || is_unacknowledged {
            return None;
        }

        let write = attempt.writes.clone().next().map(WriteId);
        Some(SimpleKeyCommand {
            id,
            attempt,
            key,
            value,
            write,
        })
    }
}

impl SessionOperationHistory {
    /// Collects the operations on the keys that the checks can model.
    pub(super) fn of(
        all: &ClientCommands,
        store: &KeyspaceForRealClients,
    ) -> SessionOperationHistory {
        let mut simple: Vec<SimpleKeyCommand> = all
            .commands
            .iter()
            .filter_map(|command| SimpleKeyCommand::of(all, command.last))
            .collect();
        let left_out = excluded_keys(store, &simple);
        simple.retain(|command| !left_out.contains(&command.key));
        let mut history = SessionOperationHistory {
            left_out: left_out.len(),
            ..SessionOperationHistory::default()
        };

        // Number the writes first, because each read refers to the write that it saw.
        let writing = simple
            .iter()
            .filter(|command| command.attempt.kind != CommandKind::Get);
        let mut numbers = BTreeMap::new();
        let mut values = BTreeMap::new();
        for (first, command) in (0..).map(WriteId).zip(writing) {
            history.server_write_ids.push(command.write);
            numbers.insert(command.id, WriteRange { first, count: 1 });
            if let Some(write) = command.write {
                let value = match store.counter_value(write) {
                    Some(count) if command.attempt.kind == CommandKind::Incr => {
                        StoredValue::Number(count)
                    }
                    _ => StoredValue::Text(first),
                };
                values.insert(write, value);
            }
        }

        // Number the keys in the order of their first use.
        let mut keys = BTreeMap::new();
        for command in simple {
            let key = *keys.entry(command.key).or_insert_with(|| {
                let name = all.facts.texts.key(command.attempt.request);
                history.keys.push(name.unwrap_or_default().to_owned());
                history.keys.len() as u32 - 1
            });
            let writes = numbers
                .get(&command.id)
                .copied()
                .unwrap_or(WriteRange::NONE);
            let saw = ReadResult::Value(
                command
                    .value
                    .map_or(StoredValue::Absent, |write| values[&write]),
            );
            history
                .operations
                .insert(command.id, KeyHistoryOperation { key, writes, saw });
        }
        history
    }

    pub(super) fn operation(&self, attempt: AttemptId) -> Option<KeyHistoryOperation> {
        self.operations.get(&attempt).copied()
    }

    /// Converts the servers' IDs of writes that belong to no operation to the IDs in trace events.
    pub(super) fn other_writes(&self, stored: &Range<u32>) -> WriteRange {
        WriteRange {
            first: WriteId(self.server_write_ids.len() as u32 + stored.start),
            count: stored.len().try_into().unwrap_or(u16::MAX),
        }
    }

    /// Converts a write ID in a trace event back to the servers' ID.
    pub(crate) fn to_server_write_id(&self, write: WriteId) -> Option<WriteId> {
        match write.0.checked_sub(self.server_write_ids.len() as u32) {
            Some(other) => Some(WriteId(other)),
            None => self.server_write_ids[write.0 as usize],
        }
    }
}

/// Returns the keys that something else has written, or that were both set and incremented.
fn excluded_keys(store: &KeyspaceForRealClients, simple: &[SimpleKeyCommand]) -> BTreeSet<u32> {
    let [set, counted] = [CommandKind::Set, CommandKind::Incr].map(|kind| {
        let of_kind = simple.iter().filter(|command| command.attempt.kind == kind);
        of_kind
            .map(|command| command.key)
            .collect::<BTreeSet<u32>>()
    });
    let known: BTreeSet<WriteId> = simple.iter().filter_map(|command| command.write).collect();
    let writes = store.writes();
    let others = writes.filter(|(write, _)| !known.contains(write));
    others.map(|(_, key)| key).chain(&set & &counted).collect()
}
