//! Extracts client reads and writes from the trace, for `stale-read` and `linearizability`.

use crate::trace::Event;
use rebound_client::{ClientEvent, ClientId, CommandOutcome, ReadResult, WriteRange, WrittenKeys};
use rebound_engine::Time;
use rebound_scenario::scenario::{ClientGroup, Plan};
use rebound_server::valkey::{Addr, CommandKind, StoredValue};

/// A command: its client, its sequence number within that client, and its kind.
pub(crate) type CommandRef = (ClientId, u32, CommandKind);

/// A value that a client read.
#[derive(Copy, Clone, Debug)]
pub(super) struct CompletedRead {
    pub command: CommandRef,
    pub from: Addr,
    pub key: u32,
    pub value: StoredValue,
    pub issued_at: Time,
}

/// One event of the read and write history.
#[derive(Copy, Clone, Debug)]
pub(super) enum HistoryEvent {
    /// A command was issued. It may write.
    Issued {
        command: CommandRef,
        writes: WriteRange,
        keys: WrittenKeys,
    },
    /// A value was read.
    Read(CompletedRead),
    /// A command other than `GET` was served. It may have written.
    Served {
        writes: WriteRange,
        from: Addr,
        saw: ReadResult,
    },
}

impl HistoryEvent {
    /// Converts a trace event, if it belongs to the history.
    #[inline(always)]
    pub(super) fn of(now: Time, event: &Event) -> Option<HistoryEvent> {
        match *event {
            Event::Client(
                client,
                ClientEvent::Issued {
                    command,
                    kind,
                    writes,
                    keys,
                    ..
                },
            ) => Some(HistoryEvent::Issued {
                command: (client, command, kind),
                writes,
                keys,
            }),
            Event::Client(
                client,
                ClientEvent::Ended {
                    command,
                    kind,
                    outcome: CommandOutcome::Served,
                    took,
                    writes,
                    from,
                    key,
                    saw,
                    ..
                },
            ) => Some(match saw {
                ReadResult::Value(value) if kind == CommandKind::Get => {
                    HistoryEvent::Read(CompletedRead {
                        command: (client, command, kind),
                        from,
                        key,
                        value,
                        issued_at: Time(now.0 - took.0),
                    })
                }
                ReadResult::Value(_) | ReadResult::Nothing | ReadResult::Elements(_) => {
                    HistoryEvent::Served { writes, from, saw }
                }
            }),
            Event::Client(
                client,
                ClientEvent::Element {
                    command,
                    from,
                    key,
                    value,
                    took,
                },
            ) => Some(HistoryEvent::Read(CompletedRead {
                command: (client, command, CommandKind::MGet),
                from,
                key,
                value,
                issued_at: Time(now.0 - took.0),
            })),
            Event::Client(
                _,
                ClientEvent::Ended { .. }
                | ClientEvent::Hop { .. }
                | ClientEvent::Ignored { .. }
                | ClientEvent::Heard { .. }
                | ClientEvent::SubscriptionLost { .. },
            )
            | Event::Net(_)
            | Event::Node(..)
            | Event::Sentinel { .. }
            | Event::Fault { .. } => None,
        }
    }
}

/// The readers and keys that a history check covers.
#[derive(Clone, Debug, Default)]
pub(super) struct HistoryCheckScope {
    /// Indexed by client: `true` if its reads count.
    readers: Vec<bool>,
    /// The keys that the operator writes, sorted. The clients' history of them is incomplete.
    foreign: Vec<u32>,
}

impl HistoryCheckScope {
    /// Covers the writes of all clients, and the reads of the groups that are not exempt.
    pub(super) fn new(plan: &Plan, is_exempt: impl Fn(&ClientGroup) -> bool) -> HistoryCheckScope {
        let groups = plan.groups.iter();
        let readers =
            groups.flat_map(|group| std::iter::repeat_n(!is_exempt(group), group.count as usize));
        let written = plan.operators_commands();
        let written = written.filter(|command| command.write().is_some());
        let mut foreign: Vec<u32> = written.filter_map(|command| command.key()).collect();
        foreign.sort_unstable();
        foreign.dedup();
        HistoryCheckScope {
            readers: readers.collect(),
            foreign,
        }
    }

    #[inline]
    pub(super) fn covers_read(&self, read: &CompletedRead) -> bool {
        self.readers[read.command.0.0 as usize] && self.covers_key(read.key)
    }

    #[inline]
    pub(super) fn covers_key(&self, key: u32) -> bool {
        self.foreign.is_empty() || self.foreign.binary_search(&key).is_err()
    }
}
