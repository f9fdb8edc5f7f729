//! Linearizable and non-linearizable histories, also compared with the `stateright` crate's tester.

use proptest::prelude::*;
use stateright::semantics::{ConsistencyTester, LinearizabilityTester, SequentialSpec};

use super::*;
use rebound_engine::Duration;

fn at(millis: u64) -> Time {
    Time::ZERO + Duration::millis(millis)
}

fn operation(from: u64, prefix_until: Option<u64>, action: Action) -> Operation {
    Operation {
        invoked: at(from),
        returned: prefix_until.map_or(Time::NEVER, at),
        action,
    }
}

fn set(write: u32, from: u64, prefix_until: u64) -> Operation {
    operation(from, Some(prefix_until), Action::Write(write))
}

fn get(value: Option<u32>, from: u64, prefix_until: u64) -> Operation {
    let value = value.map_or(Value::Absent, Value::Text);
    operation(from, Some(prefix_until), Action::Read(value))
}

fn verdict(history: &[Operation]) -> Result<bool, SearchLimitReached> {
    let prepared: Vec<Operation> = prepare(history).into_iter().map(|(_, one)| one).collect();
    is_linearizable(&prepared)
}

#[test]
fn reads_of_one_register_are_linearizable() {
    let history = [
        get(None, 0, 5),
        set(0, 10, 20),
        get(None, 11, 12),
        get(Some(0), 13, 14),
        get(Some(0), 30, 31),
        operation(40, Some(50), Action::Remove),
        get(None, 51, 52),
    ];
    assert_eq!(verdict(&history), Ok(true));
}

#[test]
fn an_overwritten_value_cannot_be_read_again() {
    let mut history = vec![set(0, 0, 10), set(1, 20, 30), get(Some(0), 40, 41)];
    assert_eq!(verdict(&history), Ok(false));
    // While the second write is under way, both may be read, but not the old one after the new.
    history[2] = get(Some(0), 25, 41);
    assert_eq!(verdict(&history), Ok(true));
    let back = [
        set(0, 0, 10),
        set(1, 20, 60),
        get(Some(1), 30, 31),
        get(Some(0), 40, 41),
    ];
    assert_eq!(verdict(&back), Ok(false));
}

#[test]
fn a_write_of_unknown_outcome_takes_effect_at_any_time_or_never() {
    let unknown = operation(0, None, Action::Write(0));
    for read in [get(None, 100, 101), get(Some(0), 100, 101)] {
        assert_eq!(verdict(&[unknown, read]), Ok(true));
    }
    let gone_again = [unknown, get(Some(0), 10, 11), get(None, 20, 21)];
    assert_eq!(verdict(&gone_again), Ok(false));
    let removal = operation(0, None, Action::Remove);
    let twice = [
        set(1, 1, 2),
        removal,
        get(None, 10, 11),
        set(2, 20, 21),
        get(None, 30, 31),
    ];
    assert_eq!(verdict(&twice), Ok(false));
    assert_eq!(verdict(&twice[..4]), Ok(true));
}

#[test]
fn a_counter_goes_up_by_one() {
    let incr = |observed, from, prefix_until| {
        operation(from, Some(prefix_until), Action::Increment(Some(observed)))
    };
    let lost = operation(5, None, Action::Increment(None));
    assert_eq!(verdict(&[incr(1, 0, 9), lost, incr(3, 10, 19)]), Ok(true));
    assert_eq!(verdict(&[incr(1, 0, 9), incr(3, 10, 19)]), Ok(false));
    assert_eq!(verdict(&[incr(2, 0, 9), incr(1, 5, 19)]), Ok(true));
    assert_eq!(verdict(&[incr(1, 0, 9), incr(1, 10, 19)]), Ok(false));
}

#[test]
fn an_unwritten_value_cannot_be_read() {
    assert_eq!(verdict(&[get(Some(7), 0, 1)]), Ok(false));
}

#[test]
fn many_writes_at_one_time_are_no_trouble() {
    let mut history: Vec<Operation> = (0..100).map(|write| set(write, 0, 100)).collect();
    history.extend((0..50).map(|read| get(Some(read * 2), 200 + u64::from(read), 300)));
    assert_eq!(verdict(&history[..101]), Ok(true));
    assert_eq!(verdict(&history), Ok(false));
}

#[test]
fn a_history_beyond_the_limits_is_undecided() {
    let many: Vec<Operation> = (0..129).map(|write| set(write, 0, 100)).collect();
    assert_eq!(verdict(&many), Err(SearchLimitReached::TooManyOpen(129)));
    let late = [
        set(0, 0, 100),
        set(1, 0, 100),
        get(Some(0), 50, 60),
        get(Some(1), 70, 80),
        get(Some(0), 90, 95),
    ];
    assert!(matches!(
        is_linearizable_within(&late, 1),
        Err(SearchLimitReached::TooLong(_))
    ));
    assert_eq!(is_linearizable(&late), Ok(false));
}

/// The register as a `stateright` specification.
#[derive(Clone, Debug)]
struct Register(Option<u32>);

#[derive(Clone, Debug)]
enum RegisterOp {
    Read,
    Write(u32),
    Remove,
}

impl SequentialSpec for Register {
    type Op = RegisterOp;
    /// The result of a read.
    type Ret = Option<Option<u32>>;

    fn invoke(&mut self, does: &RegisterOp) -> Self::Ret {
        match does {
            RegisterOp::Read => return Some(self.0),
            RegisterOp::Write(write) => self.0 = Some(*write),
            RegisterOp::Remove => self.0 = None,
        }
        None
    }
}

/// Returns the verdict of `stateright`, with each operation on its own thread.
fn reference(history: &[Operation]) -> bool {
    let mut boundaries: Vec<(Time, bool, usize)> = Vec::new();
    for (index, one) in history.iter().enumerate() {
        boundaries.push((one.invoked, false, index));
        if one.returned < Time::NEVER {
            boundaries.push((one.returned, true, index));
        }
    }
    boundaries.sort_unstable();
    let mut tester = LinearizabilityTester::new(Register(None));
    for (_, ends, index) in boundaries {
        let (does, observed) = match history[index].action {
            Action::Read(Value::Text(write)) => (RegisterOp::Read, Some(Some(write))),
            Action::Read(_) => (RegisterOp::Read, Some(None)),
            Action::Write(write) => (RegisterOp::Write(write), None),
            Action::Remove => (RegisterOp::Remove, None),
            Action::Increment(_) => unreachable!("not generated"),
        };
        if ends {
            tester.on_return(index, observed).expect("begun");
        } else {
            tester.on_invoke(index, does).expect("new");
        }
    }
    tester.is_consistent()
}

/// An operation without its result: the action, the times of its invocation, effect and completion,
/// and whether its outcome is known.
type Draft = (u8, u64, u64, u64, bool);

fn drafts(most: usize) -> impl Strategy<Value = Vec<Draft>> {
    let draft = (
        0..6_u8,
        0..40_u64,
        0..12_u64,
        0..12_u64,
        prop::bool::weighted(0.85),
    );
    prop::collection::vec(draft, 1..most)
}

/// Executes drafts on a register, which gives a linearizable history.
fn carried_out(drafts: &[Draft]) -> Vec<Operation> {
    let mut order: Vec<usize> = (0..drafts.len()).collect();
    order.sort_by_key(|index| (drafts[*index].1 + drafts[*index].2, *index));
    let mut register = Value::Absent;
    let mut history = vec![None; drafts.len()];
    for index in order {
        let (kind, from, effect, rest, known) = drafts[index];
        let action = match kind {
            0..3 => Action::Read(register),
            3 | 4 => Action::Write(index as u32),
            _ => Action::Remove,
        };
        match action {
            Action::Write(write) => register = Value::Text(write),
            Action::Remove => register = Value::Absent,
            Action::Read(_) | Action::Increment(_) => {}
        }
        let known = known || matches!(action, Action::Read(_));
        let prefix_until = known.then_some(from + effect + rest);
        history[index] = Some(operation(from, prefix_until, action));
    }
    history.into_iter().flatten().collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    #[test]
    fn the_history_of_a_real_register_is_linearizable(drafts in drafts(60)) {
        prop_assert_eq!(verdict(&carried_out(&drafts)), Ok(true));
    }

    /// With some reads corrupted, so that about half of the histories are wrong, the verdict
    /// matches that of exhaustive search.
    #[test]
    fn the_verdict_matches_exhaustive_search(
        drafts in drafts(8),
        lies in prop::collection::vec((0..8_usize, 0..9_usize), 0..3),
    ) {
        let mut history = carried_out(&drafts);
        for (index, observed) in lies {
            let written = match history.get(observed).map(|one| one.action) {
                Some(Action::Write(write)) => Value::Text(write),
                _ => Value::Absent,
            };
            if let Some(Operation { action: Action::Read(value), .. }) = history.get_mut(index) {
                *value = written;
            }
        }
        prop_assert_eq!(verdict(&history), Ok(reference(&history)));
    }
}
