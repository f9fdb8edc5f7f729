//! Export of a run's history in Jepsen's EDN format, one map per line.

use std::collections::BTreeSet;

use clojure_reader::edn::Edn;
use rebound_engine::Time;

use crate::record::HistoryRecordType;
use crate::search::{InvokeOrReturnEvent, boundary_events};
use crate::single::{Action, Operation, Value};

/// An operation of a run, with the labels for its export.
#[derive(Clone, Debug)]
pub struct LabelledRegisterOperation {
    /// The key's number.
    pub key: u32,
    /// The operation.
    pub operation: Operation,
    /// The name of the client.
    pub client: String,
    /// The command that the operation belongs to.
    pub command: String,
    /// The name of the node that replied.
    pub node: Option<String>,
}

/// Formats operations as a Jepsen history.
///
/// Each becomes a transaction of one step: `[:r key value]`, `[:w key value]` or `[:incr key
/// value]`. A written value is the write's number as a string, to distinguish it from a counter.
/// Processes do not correspond to clients, because a Jepsen process has one open operation at a
/// time and stops after an unknown outcome.
pub fn to_edn(operations: &[LabelledRegisterOperation]) -> String {
    let spans = operations.iter().map(|operation| &operation.operation);
    let boundaries =
        boundary_events(spans.map(|operation| (operation.invoked, operation.returned)));

    // An operation that never returns is completed as `:info`, after everything else.
    let records = boundaries.iter().map(|boundary| {
        let InvokeOrReturnEvent {
            at,
            is_return,
            index,
        } = *boundary;
        let kind = if is_return {
            HistoryRecordType::Ok
        } else {
            HistoryRecordType::Invoke
        };
        (at, kind, index)
    });
    let end = boundaries.last().map_or(Time::ZERO, |boundary| boundary.at);
    let unknown = (0..operations.len())
        .filter(|index| operations[*index].operation.returned == Time::NEVER)
        .map(|index| (end, HistoryRecordType::Info, index));

    // Each invocation takes the lowest process that is free, or else a new one.
    let mut text = String::new();
    let mut free = BTreeSet::new();
    let mut processes = vec![0; operations.len()];
    let mut process_count = 0;
    for (number, (at, kind, index)) in records.chain(unknown).enumerate() {
        match kind {
            HistoryRecordType::Invoke => {
                processes[index] = free.pop_first().unwrap_or(process_count);
                process_count = process_count.max(processes[index] + 1);
            }
            HistoryRecordType::Ok => {
                free.insert(processes[index]);
            }
            HistoryRecordType::Fail | HistoryRecordType::Info => {}
        }
        text += &format_record(number, at, processes[index], kind, &operations[index]);
    }
    text
}

fn format_record(
    number: usize,
    at: Time,
    process: u32,
    kind: HistoryRecordType,
    labelled: &LabelledRegisterOperation,
) -> String {
    let completed = kind == HistoryRecordType::Ok;
    let step = match labelled.operation.action {
        Action::Read(value) => format!(":r {} {}", labelled.key, format_read(value, completed)),
        Action::Write(value) => format!(":w {} \"{value}\"", labelled.key),
        Action::Remove => format!(":w {} nil", labelled.key),
        Action::Increment(Some(value)) if completed => format!(":incr {} {value}", labelled.key),
        Action::Increment(_) => format!(":incr {} nil", labelled.key),
    };

    let text = |text: &str| Edn::string(text.to_owned());
    let mut line = format!(
        "{{:index {number}, :time {}, :process {process}, :type :{kind}, :f :txn, \
         :value [[{step}]], :client {}, :command {}",
        at.nanos(),
        text(&labelled.client),
        text(&labelled.command)
    );
    if completed && let Some(node) = &labelled.node {
        line.push_str(&format!(", :node {}", text(node)));
    }
    line.push_str("}\n");
    line
}

fn format_read(value: Value, completed: bool) -> String {
    match value {
        _ if !completed => "nil".to_owned(),
        Value::Absent => "nil".to_owned(),
        Value::Text(value) => format!("\"{value}\""),
        Value::Number(value) => value.to_string(),
        Value::Foreign => ":foreign".to_owned(),
    }
}
