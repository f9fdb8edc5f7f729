//! The fast linearizability check for a single key whose written values are all distinct.
//!
//! Such a history is converted for [`crate::single`], which stays cheap at any concurrency.

use std::collections::BTreeSet;

use clojure_reader::edn::Edn;

use crate::call::{KeyEffect, KeyedOperation, UnlinearizableOperation};
use crate::search::SearchLimitReached;
use crate::single::{
    Action, Operation, Value, first_violation, is_linearizable, prefix_until, prepare,
};
use crate::values::{EdnValueInterner, ValueId};

/// Converts the calls, or returns `None` if they need the general search.
pub(crate) fn to_operations(
    calls: &[KeyedOperation],
    initial: ValueId,
    values: &EdnValueInterner,
) -> Option<Vec<Operation>> {
    // `single` assumes that the key is absent at first.
    if initial != ValueId::NIL {
        return None;
    }
    let effects: Option<Vec<KeyEffect>> = calls.iter().map(one_effect).collect();
    let effects = effects?;

    // Each value must identify its write, so a counter's key must not be set to a number either.
    let is_counter = effects
        .iter()
        .any(|effect| matches!(effect, KeyEffect::Increment(_)));
    let mut written = BTreeSet::new();
    for effect in &effects {
        let fits = match effect {
            KeyEffect::Write(ValueId::NIL) | KeyEffect::Read(_) | KeyEffect::Increment(_) => true,
            KeyEffect::Write(value) => {
                let is_number = matches!(values.get(*value), Edn::Int(_));
                written.insert(*value) && !(is_counter && is_number)
            }
            KeyEffect::Swap(..) | KeyEffect::Append(_) => false,
        };
        if !fits {
            return None;
        }
    }

    let read = |value: ValueId| match number_of(values.get(value)) {
        _ if value == ValueId::NIL => Value::Absent,
        _ if written.contains(&value) => Value::Text(value.number()),
        Some(number) if is_counter => Value::Number(number),
        Some(_) | None => Value::Foreign,
    };
    let operation = |(call, effect): (&KeyedOperation, &KeyEffect)| {
        let action = match effect {
            KeyEffect::Read(value) => Action::Read(read(*value)),
            KeyEffect::Write(ValueId::NIL) => Action::Remove,
            KeyEffect::Write(value) => Action::Write(value.number()),
            KeyEffect::Increment(None) => Action::Increment(None),
            KeyEffect::Increment(Some(observed)) => {
                Action::Increment(Some(number_of(values.get(*observed))?))
            }
            KeyEffect::Swap(..) | KeyEffect::Append(_) => return None,
        };
        Some(Operation {
            invoked: call.invoked_at,
            returned: call.returned_at,
            action,
        })
    };
    calls.iter().zip(&effects).map(operation).collect()
}

fn one_effect(call: &KeyedOperation) -> Option<KeyEffect> {
    match &call.action[..] {
        [(_, effect)] => Some(*effect),
        _ => None,
    }
}

/// Returns the value as a counter, if it is one.
fn number_of(value: &Edn<'_>) -> Option<u32> {
    let Edn::Int(number) = value else {
        return None;
    };
    u32::try_from(*number).ok()
}

/// Returns the first operation that cannot be linearized, if any.
///
/// # Errors
/// If the search reaches a limit.
pub(crate) fn check(
    all: &[Operation],
    values: &EdnValueInterner,
) -> Result<Option<UnlinearizableOperation>, SearchLimitReached> {
    let fine = is_linearizable(&without_indexes(prepare(all)))?;
    Ok((!fine).then(|| explain_violation(all, values)))
}

fn without_indexes(prepared: Vec<(usize, Operation)>) -> Vec<Operation> {
    prepared.into_iter().map(|(_, one)| one).collect()
}

/// Finds the first violation of a non-linearizable history, and the values that a read in its place
/// could have returned.
fn explain_violation(all: &[Operation], values: &EdnValueInterner) -> UnlinearizableOperation {
    let last = first_violation(all);
    let ends = all[last].returned;
    let mut history = all.to_vec();
    let possible = |value: &Value| {
        history[last].action = Action::Read(*value);
        is_linearizable(&without_indexes(prefix_until(&history, ends))) == Ok(true)
    };
    let possible = candidate_values(all, last).into_iter().filter(possible);
    let named = possible.map(|value| match value {
        Value::Absent | Value::Foreign => vec![Edn::Nil],
        Value::Text(number) => vec![values.get(ValueId::from_number(number)).clone()],
        Value::Number(number) => vec![Edn::Int(i64::from(number))],
    });
    UnlinearizableOperation {
        last,
        possible: named.collect(),
    }
}

/// Returns the values that operation `last` might have seen: all except those that were certainly
/// overwritten before its invocation.
fn candidate_values(all: &[Operation], last: usize) -> BTreeSet<Value> {
    let Operation {
        invoked, returned, ..
    } = all[last];
    // A write that returned before this time was overwritten before `last` began.
    let latest_overwrite = all
        .iter()
        .filter(|operation| {
            operation.returned < invoked && !matches!(operation.action, Action::Read(_))
        })
        .map(|operation| operation.invoked)
        .max();

    let mut values = BTreeSet::from([Value::Absent]);
    let mut increments = 0;
    for operation in all.iter().filter(|operation| operation.invoked < returned) {
        let overwritten =
            latest_overwrite.is_some_and(|latest_overwrite| operation.returned < latest_overwrite);
        match operation.action {
            Action::Write(value) if !overwritten => {
                values.insert(Value::Text(value));
            }
            Action::Increment(_) => {
                increments += 1;
                values.insert(Value::Number(increments));
            }
            Action::Write(_) | Action::Read(_) | Action::Remove => {}
        }
    }
    values
}
