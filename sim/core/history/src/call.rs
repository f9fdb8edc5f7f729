//! The operations of a parsed history, in the form that the linearizability checker uses.

use clojure_reader::edn::Edn;
use rebound_engine::Time;

use crate::values::ValueId;

/// The effect of an operation on one key.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum KeyEffect {
    /// Returns this value.
    Read(ValueId),
    /// Sets this value.
    Write(ValueId),
    /// Compare-and-set from the first value to the second.
    Swap(ValueId, ValueId),
    /// Appends to a string.
    Append(ValueId),
    /// Adds one, and returns this number if it is known.
    Increment(Option<ValueId>),
}

impl KeyEffect {
    /// Returns true if the effect never changes the value.
    pub(crate) fn is_read_only(self) -> bool {
        match self {
            KeyEffect::Read(_) => true,
            KeyEffect::Swap(from, to) => from == to,
            KeyEffect::Write(_) | KeyEffect::Append(_) | KeyEffect::Increment(_) => false,
        }
    }
}

/// An operation's effects with their key indexes, applied atomically and in order.
pub(crate) type KeyEffects = Vec<(u32, KeyEffect)>;

/// An operation with its interval.
#[derive(Clone, Debug)]
pub(crate) struct KeyedOperation {
    pub(crate) invoked_at: Time,
    /// `Time::NEVER` if the outcome is unknown.
    pub(crate) returned_at: Time,
    pub(crate) action: KeyEffects,
}

/// Returns a value as a string to append to. `nil` counts as empty.
pub(crate) fn text<'a>(value: &'a Edn<'static>) -> Option<&'a str> {
    if let Edn::Str(text) = value {
        return Some(text);
    }
    (*value == Edn::Nil).then_some("")
}

/// The index of an operation that cannot be linearized, and the values that the keys could have had
/// at that point.
pub(crate) struct UnlinearizableOperation {
    pub(crate) last: usize,
    pub(crate) possible: Vec<Vec<Edn<'static>>>,
}
