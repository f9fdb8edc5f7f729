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
    let is_counter_operation = |operation: &Operation| {
        matches!(operation.action, Action::Increment(None)) || returned_count(operation).is_some()
    };
    if !history.iter().all(is_counter_operation) {
        return None;
    }

    // Look for one other operation whose count contradicts this one's.
    let (count, increments) = returned_count(&history[last])?;
    let other = (0..history.len()).find(|index| {
        let other = &history[*index];
        let Some((other_count, other_increments)) = returned_count(other) else {
            return false;
        };
        if *index == last {
            return false;
        }

        let is_returned_twice = other_increments && increments && other_count == count;
        // A later operation must see at least the same count, and a higher one if it increments.
        let is_below_earlier =
            other.returned < history[last].invoked && count < other_count + u32::from(increments);
        let is_above_later = history[last].returned < other.invoked
            && other_count < count + u32::from(other_increments);
        is_returned_twice || is_below_earlier || is_above_later
    });
    if let Some(other) = other {
        return Some(IncrHistoryViolation::Between(other, last));
    }

    // No count can exceed the number of increments that had been issued when it was returned.
    let issued = history
        .iter()
        .filter(|operation| matches!(operation.action, Action::Increment(_)))
        .filter(|operation| operation.invoked <= history[last].returned)
        .count();
    (count as usize > issued).then_some(IncrHistoryViolation::TooMany(last, issued))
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
