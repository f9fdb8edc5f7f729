//! Operations on one key.

use rebound_engine::Time;
use rebound_history::single;
use rebound_server::valkey::{CommandKind, Value, WriteEffect, WriteId};

/// The effect or result of an operation.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// Returns this value.
    Read(Value),
    /// Sets the key to the value of this write.
    Write(WriteId),
    /// Deletes the key.
    Remove,
    /// Adds one and returns this number, or `None` if it was not acknowledged.
    Increment(Option<u32>),
}

impl Action {
    /// Returns the action of a write by a command of `kind`, or `None` if the check ignores it.
    pub(super) fn of_write(kind: CommandKind, write: WriteId) -> Option<Action> {
        match kind.writes() {
            WriteEffect::Sets => Some(Action::Write(write)),
            WriteEffect::Removes => Some(Action::Remove),
            WriteEffect::Increments => Some(Action::Increment(None)),
            WriteEffect::Nothing | WriteEffect::Otherwise => None,
        }
    }
}

/// An operation, from the issue of its command to the reply.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct Operation {
    pub(super) key: u32,
    pub(super) invoked: Time,
    /// [`Time::NEVER`] if the outcome is unknown: it may take effect any time after `invoked`, or
    /// not at all.
    pub(super) returned: Time,
    pub(super) action: Action,
}

impl Operation {
    /// Converts the operation for the search in `rebound-history`.
    pub(super) fn to_history(self) -> single::Operation {
        let action = match self.action {
            Action::Read(Value::Absent) => single::Action::Read(single::Value::Absent),
            Action::Read(Value::Text(write)) => single::Action::Read(single::Value::Text(write.0)),
            Action::Read(Value::Number(number)) => {
                single::Action::Read(single::Value::Number(number))
            }
            Action::Read(Value::List(_) | Value::Stream(_)) => {
                single::Action::Read(single::Value::Foreign)
            }
            Action::Write(write) => single::Action::Write(write.0),
            Action::Remove => single::Action::Remove,
            Action::Increment(count) => single::Action::Increment(count),
        };
        single::Operation {
            invoked: self.invoked,
            returned: self.returned,
            action,
        }
    }
}
