//! Short counterexamples for keys that are only incremented and read.

use rebound_history::single::{Action, Operation, Value};

/// The reason why a counter's history is not linearizable.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum IncrHistoryViolation {
    /// The operations at these two indices contradict each other.
    Between(usize, usize),
    /// The operation at this index returned more than this number of increments issued by its end.
    TooMany(usize, usize),
}

/// Returns the counter value that an operation got back, and whether the operation incremented it.
fn returned_count(operation: &Operation) -> Option<(u32, bool)> {
    match operation.action {
        Action::Increment(returned_count) => Some((returned_count?, true)),
        Action::Read(Value::Number(number)) => Some((number, false)),
        Action::Read(Value::Absent) => Some((0, false)),
        Action::Read(Value::Text(_) | Value::Foreign) | Action::Write(_) | Action::Remove => None,
    }
}

/// Finds a contradiction that involves `history[last]`. Returns `None` if the key is no pure
/// counter.
pub(super) fn find_contradiction(
    history: &[Operation],
    last: usize,
) -> Option<IncrHistoryViolation> {
    let counts = |operation: &Operation| {
        matches!(operation.action, Action::Increment(None)) || returned_count(operation).is_some()
    };
    if !history.iter().all(counts) {
        return None;
    }
    let (own, own_adds) = returned_count(&history[last])?;
    let other = (0..history.len()).find(|index| {
        let other = &history[*index];
        let Some((number, adds)) = returned_count(other) else {
            return false;
        };
        if *index == last {
            return false;
        }
        let twice = adds && own_adds && number == own;
        let before = other.returned < history[last].invoked;
        let after = history[last].returned < other.invoked;
        // A later operation must see at least the same count, and a higher one if it increments.
        twice
            || before && own < number + u32::from(own_adds)
            || after && number < own + u32::from(adds)
    });
    if let Some(other) = other {
        return Some(IncrHistoryViolation::Between(other, last));
    }
    let added = |one: &&Operation| matches!(one.action, Action::Increment(_));
    let by_then = history.iter().filter(added);
    let issued = by_then.filter(|one| one.invoked <= history[last].returned);
    let issued = issued.count();
    (own as usize > issued).then_some(IncrHistoryViolation::TooMany(last, issued))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rebound_engine::Time;

    fn one(action: Action, from: u64, until: u64) -> Operation {
        Operation {
            invoked: Time(from),
            returned: Time(until),
            action,
        }
    }

    fn incr(returned_count: u32, from: u64, until: u64) -> Operation {
        one(Action::Increment(Some(returned_count)), from, until)
    }

    #[test]
    fn two_increments_cannot_return_the_same_value() {
        let history = [incr(1, 0, 9), incr(2, 1, 5), incr(2, 2, 6)];
        assert_eq!(
            find_contradiction(&history, 2),
            Some(IncrHistoryViolation::Between(1, 2))
        );
        assert_eq!(find_contradiction(&history, 0), None);
    }

    #[test]
    fn a_counter_cannot_decrease() {
        let read = one(Action::Read(Value::Number(1)), 20, 21);
        let history = [incr(1, 0, 1), incr(2, 5, 6), read];
        assert_eq!(
            find_contradiction(&history, 2),
            Some(IncrHistoryViolation::Between(1, 2))
        );
        let same = one(Action::Read(Value::Number(2)), 20, 21);
        assert_eq!(find_contradiction(&[history[0], history[1], same], 2), None);
    }

    #[test]
    fn an_increment_that_is_carried_out_twice_is_noticed() {
        let history = [incr(1, 0, 1), incr(3, 5, 6), incr(4, 8, 9)];
        assert_eq!(
            find_contradiction(&history, 1),
            Some(IncrHistoryViolation::TooMany(1, 2))
        );
    }

    #[test]
    fn other_writes_are_not_counted_with() {
        let history = [one(Action::Remove, 0, 1), incr(7, 5, 6)];
        assert_eq!(find_contradiction(&history, 1), None);
    }
}
