//! Operations on one key.

use rebound_engine::Time;
use rebound_history::single;
use rebound_server::valkey::{CommandKind, Value, WriteId, Writes};

/// What an operation does.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// Returns this value.
    Read(Value),
    /// Sets the value that is known by this write.
    Write(WriteId),
    /// Leaves the key without a value.
    Remove,
    /// Adds one, and returns this number; nothing if it is not known to have happened.
    Increment(Option<u32>),
}

impl Action {
    /// What a write of a command of this kind does; none for those that are not looked at.
    pub(super) fn of_write(kind: CommandKind, write: WriteId) -> Option<Action> {
        match kind.writes() {
            Writes::Sets => Some(Action::Write(write)),
            Writes::Removes => Some(Action::Remove),
            Writes::Increments => Some(Action::Increment(None)),
            Writes::Nothing | Writes::Otherwise => None,
        }
    }
}

/// An operation, from the issue of its command to its end.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub(super) struct Operation {
    pub(super) key: u32,
    pub(super) invoked: Time,
    /// Never, if its outcome is unknown: it takes effect at any time from its issue on, or not.
    pub(super) returned: Time,
    pub(super) action: Action,
}

impl Operation {
    /// What it is to the search.
    pub(super) fn plain(&self) -> single::Operation {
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
            Action::Increment(told) => single::Action::Increment(told),
        };
        single::Operation {
            invoked: self.invoked,
            returned: self.returned,
            action,
        }
    }
}
