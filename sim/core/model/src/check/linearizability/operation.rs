//! The read and write operations on a key that make up a history for the linearizability check.

use rebound_engine::Time;
use rebound_history::single;
use rebound_server::valkey::{CommandKind, StoredValue, WriteEffect, WriteId};

/// The effect or result of an operation.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum OperationEffect {
    /// Returns this value.
    Read(StoredValue),
    /// Sets the key to the value of this write.
    Write(WriteId),
    /// Deletes the key.
    Remove,
    /// Adds one and returns this number, or `None` if it was not acknowledged.
    Increment(Option<u32>),
}

impl OperationEffect {
    /// Returns the action of a write by a command of `kind`, or `None` if the check ignores it.
    pub(super) fn of_write(kind: CommandKind, write: WriteId) -> Option<OperationEffect> {
        match kind.writes() {
            WriteEffect::Sets => Some(OperationEffect::Write(write)),
            WriteEffect::Removes => Some(OperationEffect::Remove),
            WriteEffect::Increments => Some(OperationEffect::Increment(None)),
            WriteEffect::Nothing | WriteEffect::Otherwise => None,
        }
    }
}

/// An operation, from the issue of its command to the reply.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct ClientOperation {
    pub(super) key: u32,
    pub(super) invoked_at: Time,
    /// [`Time::NEVER`] if the outcome is unknown: it may take effect any time after `invoked_at`,
    /// or not at all.
    pub(super) returned_at: Time,
    pub(super) action: OperationEffect,
}

impl ClientOperation {
    /// Converts the operation for the search in `rebound-history`.
    pub(super) fn to_history(self) -> single::Operation {
        let action = match self.action {
            OperationEffect::Read(StoredValue::Absent) => {
                single::Action::Read(single::Value::Absent)
            }
            OperationEffect::Read(StoredValue::Text(write)) => {
                single::Action::Read(single::Value::Text(write.0))
            }
            OperationEffect::Read(StoredValue::Number(number)) => {
                single::Action::Read(single::Value::Number(number))
            }
            OperationEffect::Read(StoredValue::List(_) | StoredValue::Stream(_)) => {
                single::Action::Read(single::Value::Foreign)
            }
            OperationEffect::Write(write) => single::Action::Write(write.0),
            OperationEffect::Remove => single::Action::Remove,
            OperationEffect::Increment(count) => single::Action::Increment(count),
        };
        single::Operation {
            invoked: self.invoked_at,
            returned: self.returned_at,
            action,
        }
    }
}
