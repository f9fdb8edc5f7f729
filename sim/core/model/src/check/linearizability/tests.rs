//! Tests of the `linearizability` check.

use super::operation::OperationEffect;
use super::operations::OperationCommandAndNode;
use super::*;
use crate::check::testing::{plan, read, write};
use crate::check::{CheckId, Checks};
use rebound_client::ClientId;
use rebound_engine::Duration;
use rebound_server::valkey::{CommandKind, StoredValue, WriteId};

const ON: &str = r#"{"linearizability": {"enabled": true}}"#;

fn at(millis: u64) -> Time {
    Time::ZERO + Duration::millis(millis)
}

fn operation(from: u64, until: u64, action: OperationEffect) -> ClientOperation {
    ClientOperation {
        key: 5,
        invoked_at: at(from),
        returned_at: at(until),
        action,
    }
}

/// Returns the findings for SETs of key 5, and GETs that each return the value of one SET.
fn found(checks: &str, sets: &[(u64, u64)], gets: &[(u32, u64, u64)]) -> Vec<RawFinding> {
    let mut checks = Checks::new(&plan(checks), |check| check == CheckId::Linearizability);
    let mut events = Vec::new();
    for (number, (from, until)) in sets.iter().enumerate() {
        let until = Some(at(*until));
        events.extend(write(CommandKind::Set, number as u32, 5, at(*from), until));
    }
    for (told, from, until) in gets {
        let value = StoredValue::Text(WriteId(*told));
        events.push((at(*until), read(5, value, at(*from), at(*until))));
    }
    events.sort_by_key(|(at, _)| *at);
    for (at, event) in events {
        checks.observe(at, &event);
    }
    let ending = RunEnd {
        at: at(1_000),
        healed_at: at(0),
        nodes: Vec::new(),
        unfinished: Vec::new(),
    };
    checks.end(&ending);
    checks.take_findings()
}

#[test]
fn a_finding_names_the_few_operations_that_show_it() {
    let sets = [(0, 10), (20, 30), (40, 50), (60, 70)];
    let gets = [(0, 11, 12), (1, 31, 32), (1, 51, 52), (3, 80, 81)];
    let found = found(ON, &sets, &gets);
    assert_eq!(found.len(), 1);
    assert_eq!((found[0].cause, found[0].at), (Cause::NoOrder, at(52)));
    assert_eq!(
        found[0].why,
        "The operations on key 5 are not linearizable: the 5 before this one can be ordered, but not together with this one. 3 of them show it: \
         SET #1 of app/0 (0.020000s to 0.030000s, at `old`); \
         SET #2 of app/0 (0.040000s to 0.050000s, at `old`); \
         GET #99 of app/0 (0.051000s to 0.052000s, at `old`) returned what SET #1 of app/0 wrote."
    );
}

#[test]
fn overwritten_deletions_are_omitted() {
    let mut all: Vec<ClientOperation> = (0..10)
        .map(|n| operation(n * 10, n * 10 + 5, OperationEffect::Remove))
        .collect();
    all.push(operation(200, 210, OperationEffect::Write(WriteId(0))));
    all.push(operation(
        220,
        230,
        OperationEffect::Read(StoredValue::Absent),
    ));
    let origin = OperationCommandAndNode {
        command: (ClientId(0), 0, CommandKind::Get),
        from: None,
    };
    let (last, why) = explain::describe(&plan(ON), &all, |_| &origin);
    assert_eq!(last, 11);
    assert!(
        why.contains("the 11 before this one can be ordered"),
        "{why}"
    );
    assert!(why.contains(" 2 of them show it"), "{why}");
}

#[test]
fn a_linearizable_history_is_clean() {
    assert_eq!(
        found(ON, &[(0, 10), (20, 30)], &[(0, 25, 26), (1, 27, 40)]),
        []
    );
}

#[test]
fn it_is_off_unless_turned_on() {
    assert_eq!(found("{}", &[(0, 10), (20, 30)], &[(0, 40, 41)]), []);
}

#[test]
fn a_key_that_is_not_decided_is_counted() {
    let sets: Vec<(u64, u64)> = (0..129).map(|_| (0, 10)).collect();
    let found = found(ON, &sets, &[]);
    assert_eq!((found.len(), found[0].cause), (1, Cause::Undecided));
    assert_eq!(
        found[0].why,
        "linearizability is not decided for key 5: 129 operations on it were open at once, and the \
         limit is 128."
    );
}
