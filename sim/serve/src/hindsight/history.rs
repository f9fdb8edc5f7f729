//! Commands as operations of a history, for `stale-read` and `linearizability`.
//!
//! Those checks know strings that are set and counters that go up by one. A key is theirs if nothing
//! else was ever done to it: no option, transaction or script wrote it, and no command twice.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rebound_sim::client::{Saw, WriteRange};
use rebound_sim::valkey::{CallId, CommandKind, Value, WriteId};

use super::resends::Command;
use crate::transcript::{Exchange, Transcript};

/// A command as those checks want it.
#[derive(Copy, Clone, Debug)]
pub(super) struct Operation {
    pub key: u32,
    pub writes: WriteRange,
    pub saw: Saw,
}

/// The operations of a session. Their keys and writes are numbered without gaps, the writes in the order
/// in which they were issued. All other writes follow them.
#[derive(Debug)]
pub(crate) struct History {
    operations: BTreeMap<CallId, Operation>,
    /// The servers' number of each operation's write.
    stored: Vec<Option<WriteId>>,
    /// The name of each key.
    pub keys: Vec<String>,
    /// How many keys are left out.
    pub left_out: usize,
}

/// A plain command that was carried out.
struct Plain<'a> {
    call: CallId,
    exchange: &'a Exchange,
    key: u32,
    value: Option<WriteId>,
    write: Option<WriteId>,
}

impl History {
    pub(super) const EMPTY: History = History {
        operations: BTreeMap::new(),
        stored: Vec::new(),
        keys: Vec::new(),
        left_out: 0,
    };

    pub(super) fn of(transcript: &Transcript, commands: &[Command]) -> History {
        let plain = commands.iter().filter_map(|command| {
            let call = command.last().calls[0];
            let exchange = transcript.exchange(call);
            let (key, value) = exchange
                .subject
                .filter(|_| exchange.error_code().is_none())?;
            let write = exchange.writes.clone().next().map(WriteId);
            Some(Plain {
                call,
                exchange,
                key,
                value,
                write,
            })
        });
        let mut plain: Vec<Plain> = plain.collect();
        let left_out = other_keys(transcript, &plain);
        plain.retain(|it| !left_out.contains(&it.key));
        let mut history = History {
            left_out: left_out.len(),
            ..History::EMPTY
        };
        let writing = plain
            .iter()
            .filter(|it| it.exchange.kind != CommandKind::Get);
        let (mut numbers, mut values) = (BTreeMap::new(), BTreeMap::new());
        for (number, it) in (0..).map(WriteId).zip(writing) {
            history.stored.push(it.write);
            numbers.insert(
                it.call,
                WriteRange {
                    first: number,
                    count: 1,
                },
            );
            values.extend(it.write.map(|write| {
                let counted = transcript
                    .store
                    .counted(write)
                    .filter(|_| it.exchange.kind == CommandKind::Incr);
                (write, counted.map_or(Value::Text(number), Value::Number))
            }));
        }
        let mut keys = BTreeMap::new();
        for it in plain {
            let key = *keys.entry(it.key).or_insert_with(|| {
                history.keys.push(it.exchange.words[1].to_string());
                history.keys.len() as u32 - 1
            });
            let writes = numbers.get(&it.call).copied().unwrap_or(WriteRange::NONE);
            let saw = Saw::Value(it.value.map_or(Value::Absent, |write| values[&write]));
            history
                .operations
                .insert(it.call, Operation { key, writes, saw });
        }
        history
    }

    pub(super) fn operation(&self, command: &Command) -> Option<Operation> {
        self.operations.get(&command.last().calls[0]).copied()
    }

    /// What notes call these writes of servers, which are no operation's.
    pub(super) fn other_writes(&self, stored: &Range<u32>) -> WriteRange {
        WriteRange {
            first: WriteId(self.stored.len() as u32 + stored.start),
            count: stored.len().try_into().unwrap_or(u16::MAX),
        }
    }

    /// The way back, for any write.
    pub(crate) fn stored(&self, write: WriteId) -> Option<WriteId> {
        match write.0.checked_sub(self.stored.len() as u32) {
            Some(other) => Some(WriteId(other)),
            None => self.stored[write.0 as usize],
        }
    }
}

/// Keys that something else has written, or that were both set and counted.
fn other_keys(transcript: &Transcript, plain: &[Plain]) -> BTreeSet<u32> {
    let [set, counted] = [CommandKind::Set, CommandKind::Incr].map(|kind| {
        let own = plain.iter().filter(|it| it.exchange.kind == kind);
        own.map(|it| it.key).collect::<BTreeSet<u32>>()
    });
    let known: BTreeSet<WriteId> = plain.iter().filter_map(|it| it.write).collect();
    let others = transcript
        .store
        .writes()
        .filter(|(write, _)| !known.contains(write));
    others.map(|(_, key)| key).chain(&set & &counted).collect()
}
