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

impl SessionOperationHistory {
    pub(super) fn of(
        all: &ClientCommands,
        store: &KeyspaceForRealClients,
    ) -> SessionOperationHistory {
        let facts = &all.facts;
        let simple = all.commands.iter().filter_map(|command| {
            let (id, attempt) = (command.last, facts.attempt(command.last));
            let &(key, value) = facts.subjects.get(&id)?;
            let is_error = facts
                .texts
                .reply(attempt.request)
                .is_some_and(|reply| reply.starts_with('-'));
            if is_error
                || attempt.kind == CommandKind::Exec
                || (attempt.is_served() && !all.is_acknowledged(id))
            {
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
        });
        let mut simple: Vec<SimpleKeyCommand> = simple.collect();
        let left_out = excluded_keys(store, &simple);
        simple.retain(|command| !left_out.contains(&command.key));
        let mut history = SessionOperationHistory {
            left_out: left_out.len(),
            ..SessionOperationHistory::default()
        };
        let writing = simple
            .iter()
            .filter(|command| command.attempt.kind != CommandKind::Get);
        let (mut numbers, mut values) = (BTreeMap::new(), BTreeMap::new());
        for (first, command) in (0..).map(WriteId).zip(writing) {
            history.server_write_ids.push(command.write);
            numbers.insert(command.id, WriteRange { first, count: 1 });
            if let Some(write) = command.write {
                let counted = store.counter_value(write);
                let counted = counted.filter(|_| command.attempt.kind == CommandKind::Incr);
                let value = counted.map_or(StoredValue::Text(first), StoredValue::Number);
                values.insert(write, value);
            }
        }
        let mut keys = BTreeMap::new();
        for command in simple {
            let key = *keys.entry(command.key).or_insert_with(|| {
                history.keys.push(
                    facts
                        .texts
                        .key(command.attempt.request)
                        .unwrap_or_default()
                        .to_owned(),
                );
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
        let own = simple.iter().filter(|command| command.attempt.kind == kind);
        own.map(|command| command.key).collect::<BTreeSet<u32>>()
    });
    let known: BTreeSet<WriteId> = simple.iter().filter_map(|command| command.write).collect();
    let writes = store.writes();
    let others = writes.filter(|(write, _)| !known.contains(write));
    others.map(|(_, key)| key).chain(&set & &counted).collect()
}
