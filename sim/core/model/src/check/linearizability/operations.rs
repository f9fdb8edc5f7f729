//! The operations of a run, collected from its trace.

use std::sync::Arc;

use super::operation::{ClientOperation, OperationEffect};
use crate::check::history::{CommandRef, CompletedRead, HistoryCheckScope, HistoryEvent};
use crate::trace::{Event, Record, Sink};
use rebound_client::{ReadResult, WriteRange, WrittenKeys};
use rebound_engine::{Time, memory};
use rebound_history::LabelledRegisterOperation;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{Addr, StoredValue, WriteId};

/// The command behind an operation, and the node that replied.
#[derive(Copy, Clone, Debug)]
pub(super) struct OperationCommandAndNode {
    pub(super) command: CommandRef,
    /// The node that acknowledged it or returned the value.
    pub(super) from: Option<Addr>,
}

/// The operations that the check covers. Writes are appended when issued, reads when they return.
#[derive(Default)]
pub(super) struct CheckedOperations {
    scope: HistoryCheckScope,
    pub(super) operations: Vec<ClientOperation>,
    /// Parallel to `operations`.
    pub(super) origin: Vec<OperationCommandAndNode>,
    /// Indexed by [`WriteId`]: the index in `operations`, if the write is covered.
    writes: Vec<Option<u32>>,
}

impl CheckedOperations {
    pub(super) fn new(plan: &Plan) -> CheckedOperations {
        let exempts_readonly = !plan.checks.linearizability.readonly_clients;
        CheckedOperations {
            scope: HistoryCheckScope::new(plan, |group| exempts_readonly && group.policy.readonly),
            ..CheckedOperations::default()
        }
    }

    pub(super) fn memory(&self) -> u64 {
        memory::of_list::<ClientOperation>(self.operations.len())
            + memory::of_list::<OperationCommandAndNode>(self.origin.len())
            + memory::of_list::<Option<u32>>(self.writes.len())
    }

    pub(super) fn reset(&mut self) {
        self.operations.clear();
        self.origin.clear();
        self.writes.clear();
    }

    #[inline]
    pub(super) fn observe(&mut self, now: Time, event: &Event) {
        match HistoryEvent::of(now, event) {
            Some(HistoryEvent::Issued {
                command,
                writes,
                keys,
            }) => self.on_issued(now, command, writes, keys),
            Some(HistoryEvent::Read(read)) => self.read(now, read),
            Some(HistoryEvent::Served { writes, from, saw }) => {
                self.on_acknowledged(now, writes, from, saw)
            }
            None => {}
        }
    }

    fn on_issued(&mut self, now: Time, command: CommandRef, writes: WriteRange, keys: WrittenKeys) {
        // `writes` is indexed by write ID, so a write that is not checked gets an entry too.
        for position in 0..writes.count {
            let write = WriteId(writes.first.0 + u32::from(position));
            let key = keys.key(position);
            let Some(action) = OperationEffect::of_write(command.2, write) else {
                self.writes.push(None);
                continue;
            };
            if !self.scope.covers_key(key) {
                self.writes.push(None);
                continue;
            }

            self.writes.push(Some(self.operations.len() as u32));
            self.operations.push(ClientOperation {
                key,
                invoked_at: now,
                returned_at: Time::NEVER,
                action,
            });
            self.origin.push(OperationCommandAndNode {
                command,
                from: None,
            });
        }
    }

    fn on_acknowledged(&mut self, now: Time, writes: WriteRange, from: Addr, saw: ReadResult) {
        for write in writes.first.0..writes.first.0.saturating_add(u32::from(writes.count)) {
            let Some(Some(position)) = self.writes.get(write as usize) else {
                continue;
            };
            let position = *position as usize;
            let operation = &mut self.operations[position];
            operation.returned_at = now;
            if let OperationEffect::Increment(count) = &mut operation.action
                && let ReadResult::Value(StoredValue::Number(number)) = saw
            {
                *count = Some(number);
            }
            self.origin[position].from = Some(from);
        }
    }

    fn read(&mut self, returned: Time, read: CompletedRead) {
        if !self.scope.covers_read(&read) {
            return;
        }
        self.operations.push(ClientOperation {
            key: read.key,
            invoked_at: read.issued_at,
            returned_at: returned,
            action: OperationEffect::Read(read.value),
        });
        self.origin.push(OperationCommandAndNode {
            command: read.command,
            from: Some(read.from),
        });
    }
}

/// Returns the name of the node at `from`, or the address if no node listens there.
pub(super) fn answered_by(plan: &Plan, from: Addr) -> String {
    let node = plan.addresses.node(from);
    node.map_or_else(
        || plan.addresses.text(from),
        |node| plan.node_name(node).to_owned(),
    )
}

/// A [`Sink`] that collects the operations which `linearizability` covers, even if that check is
/// off.
pub struct OperationHistorySink {
    plan: Arc<Plan>,
    operations: CheckedOperations,
}

impl OperationHistorySink {
    /// Creates an empty history for a run of `plan`.
    pub fn new(plan: &Arc<Plan>) -> OperationHistorySink {
        OperationHistorySink {
            plan: Arc::clone(plan),
            operations: CheckedOperations::new(plan),
        }
    }

    /// Formats the history as EDN, for `check-history` and third-party checkers.
    pub fn edn(&self) -> String {
        let all = self
            .operations
            .operations
            .iter()
            .zip(&self.operations.origin);
        let recorded = all.map(|(operation, origin)| {
            let (client, number, kind) = origin.command;
            LabelledRegisterOperation {
                key: operation.key,
                operation: operation.to_history(),
                client: self.plan.client_name(client),
                command: format!("{} #{number}", kind.name()),
                node: origin.from.map(|from| answered_by(&self.plan, from)),
            }
        });
        rebound_history::to_edn(&recorded.collect::<Vec<_>>())
    }
}

impl Sink for OperationHistorySink {
    fn record(&mut self, record: &Record) {
        self.operations.observe(record.at, &record.event);
    }
}
