//! Construction of a [`History`] by pairing each invocation record with its completion.

use std::collections::BTreeMap;

use clojure_reader::edn::Edn;
use rebound_engine::Time;

use crate::call::{KeyEffect, KeyEffects, KeyedOperation};
use crate::edn::EdnReader;
use crate::error::ParseError;
use crate::object::{HistoryDataType, is_keyed, split_pair};
use crate::parse::parse_records;
use crate::record::{HistoryRecord, HistoryRecordType, abbreviate, strip_tags, truncate};
use crate::values::{EdnValueInterner, ValueId};

/// Options for [`History::read`].
#[derive(Clone, Debug, Default)]
pub struct HistoryParseOptions {
    /// The kind of object. If `None`, it is inferred from the operations.
    pub object: Option<HistoryDataType>,
    /// The object's initial value, in EDN. If `None`, the object starts empty.
    pub initial: Option<String>,
}

/// An operation as it appears in the history's text, for reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OperationSourceText {
    /// The ID of the process that invoked it.
    pub process: i64,
    /// The function and its argument, such as `read` or `cas [1 2]`.
    pub what: String,
    /// The returned value, if known.
    pub returned: Option<String>,
    /// The line of the invocation.
    pub begins: usize,
    /// The line of the completion, if there is one.
    pub ends: Option<usize>,
}

/// The number of operations with each outcome.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct OperationOutcomeCounts {
    /// Operations that took effect (`:ok`).
    pub ok: usize,
    /// Operations that had no effect (`:fail`).
    pub failed: usize,
    /// Operations that may have taken effect (`:info`, or no completion).
    pub unknown: usize,
}

/// A parsed history of concurrent operations on an object.
#[derive(Clone, Debug)]
pub struct History {
    /// The kind of object.
    pub object: HistoryDataType,
    /// The number of operations with each outcome.
    pub counts: OperationOutcomeCounts,
    pub(crate) initial: ValueId,
    /// The name of each key, or a single `nil` if the history has no keys.
    pub(crate) keys: Vec<Edn<'static>>,
    pub(crate) values: EdnValueInterner,
    /// The operations that observed a value or may have changed one.
    pub(crate) calls: Vec<KeyedOperation>,
    /// Parallel to `calls`.
    pub(crate) summaries: Vec<OperationSourceText>,
}

impl History {
    /// Parses a history in Jepsen's EDN or log format. An empty text is an empty history.
    ///
    /// # Errors
    /// If the text is malformed, or an operation does not suit the object. The error has the
    /// position.
    pub fn read(text: &str, options: &HistoryParseOptions) -> Result<History, ParseError> {
        let records = parse_records(text)?;
        let object = match options.object {
            Some(object) => object,
            None => HistoryDataType::infer(&records)?,
        };

        let mut values = EdnValueInterner::new();
        let initial = match &options.initial {
            Some(_) if object == HistoryDataType::Mutex => {
                let what = "a mutex takes no initial value: it always starts unlocked";
                return Err(ParseError::in_options(what));
            }
            Some(initial) => {
                let initial = EdnReader::new(initial, 0, 1).read().map_err(|error| {
                    let why = format!("the initial value is not valid EDN: {}", error.what);
                    ParseError::in_options(why)
                })?;
                values.id(initial)
            }
            None if object == HistoryDataType::Kv => values.id(Edn::string("")),
            None => ValueId::NIL,
        };

        let mut builder = HistoryBuilder {
            history: History {
                object,
                counts: OperationOutcomeCounts::default(),
                initial,
                keys: Vec::new(),
                values,
                calls: Vec::new(),
                summaries: Vec::new(),
            },
            keyed: is_keyed(object, &records),
            key_indexes: BTreeMap::new(),
        };
        builder.add_all(&records)?;
        Ok(builder.history)
    }
}

/// A builder of a [`History`].
struct HistoryBuilder {
    history: History,
    /// True if each value is a `[key value]` pair.
    keyed: bool,
    key_indexes: BTreeMap<Edn<'static>, u32>,
}

impl HistoryBuilder {
    /// Matches each invocation with its completion, and adds the operations.
    fn add_all(&mut self, records: &[HistoryRecord]) -> Result<(), ParseError> {
        let mut open: BTreeMap<i64, usize> = BTreeMap::new();
        let mut completions: BTreeMap<usize, usize> = BTreeMap::new();
        for (at, record) in records.iter().enumerate() {
            let process = record.process;
            if record.kind == HistoryRecordType::Invoke {
                if let Some(before) = open.insert(process, at) {
                    let before = records[before].line;
                    return Err(ParseError::new(
                        record.line,
                        format!(
                            "process {process} invokes an operation while its previous one, on \
                             line {before}, is still open"
                        ),
                    ));
                }
                continue;
            }

            let invocation = open.remove(&process).ok_or_else(|| {
                let what =
                    format!("process {process} completes an operation that it did not invoke");
                ParseError::new(record.line, what)
            })?;
            if records[invocation].function != record.function {
                let [found, expected] =
                    [record, &records[invocation]].map(|record| truncate(&record.function));
                let what =
                    format!("process {process} completes :{found}, but it invoked :{expected}");
                return Err(ParseError::new(record.line, what));
            }
            completions.insert(invocation, at);
        }

        // Operations are added in the order of their invocations.
        for (at, record) in records.iter().enumerate() {
            if record.kind == HistoryRecordType::Invoke {
                let end = completions.get(&at).map(|end| (*end, &records[*end]));
                self.add(at, record, end)?;
            }
        }
        Ok(())
    }

    /// Counts the operation that record number `at` invokes, and adds it if it can matter.
    fn add(
        &mut self,
        at: usize,
        begin: &HistoryRecord,
        end: Option<(usize, &HistoryRecord)>,
    ) -> Result<(), ParseError> {
        let object = self.history.object;
        if !object
            .supported_functions()
            .contains(&begin.function.as_str())
        {
            return Err(self.unsupported_error(begin));
        }

        // In Jepsen, `:fail` means that the operation had no effect, and `:info` that it may have.
        let kind = end.map_or(HistoryRecordType::Info, |(_, end)| end.kind);
        let counts = &mut self.history.counts;
        match kind {
            HistoryRecordType::Fail => {
                counts.failed += 1;
                return Ok(());
            }
            HistoryRecordType::Ok => counts.ok += 1,
            HistoryRecordType::Info | HistoryRecordType::Invoke => counts.unknown += 1,
        }

        let success = if kind == HistoryRecordType::Ok {
            end
        } else {
            None
        };
        let action = self.operation_effects(begin, success.map(|(_, end)| end))?;
        // A read of unknown outcome has neither changed nor shown anything.
        let read_only = action.iter().all(|(_, effect)| effect.is_read_only());
        if action.is_empty() || (read_only && success.is_none()) {
            return Ok(());
        }

        let is_read = matches!(begin.function.as_str(), "read" | "get");
        let what = if is_read || begin.value == Edn::Nil {
            begin.function.clone()
        } else {
            format!("{} {}", begin.function, abbreviate(&begin.value))
        };
        let returned = if is_read || begin.function == "txn" {
            success.map(|(_, end)| abbreviate(&end.value))
        } else {
            None
        };

        // Only the order of the records matters, so their positions serve as times.
        self.history.calls.push(KeyedOperation {
            invoked_at: Time(at as u64),
            returned_at: success.map_or(Time::NEVER, |(at, _)| Time(at as u64)),
            action,
        });
        self.history.summaries.push(OperationSourceText {
            process: begin.process,
            what,
            returned,
            begins: begin.line,
            ends: end.map(|(_, end)| end.line),
        });
        Ok(())
    }

    fn intern_key(&mut self, name: Edn<'static>) -> u32 {
        let next = self.history.keys.len() as u32;
        let number = *self.key_indexes.entry(name.clone()).or_insert(next);
        if number == next {
            self.history.keys.push(name);
        }
        number
    }

    /// Returns an operation's effects. `end` is its completion, if it succeeded.
    fn operation_effects(
        &mut self,
        begin: &HistoryRecord,
        end: Option<&HistoryRecord>,
    ) -> Result<KeyEffects, ParseError> {
        let mut observed = end.map(|end| (end.line, end.value.clone()));
        if begin.function == "txn" {
            let (line, steps) = observed.unwrap_or((begin.line, begin.value.clone()));
            return self.transaction_effects(line, steps, end.is_some());
        }

        // In a keyed history, each value is a pair of the key and the value proper.
        let mut value = begin.value.clone();
        let key = if self.keyed {
            let expected = "a pair of a key and a value";
            let [key, inner] = split_pair(begin.line, &value, expected)?;
            value = inner;
            if let Some((line, whole)) = &mut observed {
                let [_, inner] = split_pair(*line, whole, expected)?;
                *whole = inner;
            }
            key
        } else {
            begin.key.clone().unwrap_or(Edn::Nil)
        };
        let key = self.intern_key(key);

        let values = &mut self.history.values;
        let effect = match begin.function.as_str() {
            "read" | "get" => observed.and_then(|(_, observed)| self.read_effect(observed)),
            "write" | "put" => Some(KeyEffect::Write(values.id(value))),
            "append" if matches!(value, Edn::Str(_)) => Some(KeyEffect::Append(values.id(value))),
            "append" => {
                return Err(ParseError::expected(
                    begin.line,
                    "a string to append",
                    &abbreviate(&value),
                ));
            }
            "cas" => {
                let [from, to] =
                    split_pair(begin.line, &value, "a pair of the old and the new value")?;
                Some(KeyEffect::Swap(values.id(from), values.id(to)))
            }
            // A mutex is a register that holds nil while it is unlocked.
            "acquire" => Some(KeyEffect::Swap(ValueId::NIL, values.id(Edn::key("held")))),
            "release" => Some(KeyEffect::Swap(values.id(Edn::key("held")), ValueId::NIL)),
            _ => return Err(self.unsupported_error(begin)),
        };
        Ok(effect.map(|effect| (key, effect)).into_iter().collect())
    }

    /// Returns the effect of a read. If the object has an initial value, `nil` means that the
    /// result is unknown, so the read has no effect.
    fn read_effect(&mut self, observed: Edn<'static>) -> Option<KeyEffect> {
        if observed != Edn::Nil {
            return Some(KeyEffect::Read(self.history.values.id(observed)));
        }
        let nothing =
            self.history.object == HistoryDataType::Kv || self.history.initial == ValueId::NIL;
        nothing.then_some(KeyEffect::Read(self.history.initial))
    }

    /// Returns the effects of a `:txn`, which apply atomically. Reads count only on success.
    fn transaction_effects(
        &mut self,
        line: usize,
        steps: Edn<'static>,
        has_succeeded: bool,
    ) -> Result<KeyEffects, ParseError> {
        let expected = "steps such as [:r key value] and [:w key value]";
        let malformed = |found: &Edn<'_>| ParseError::expected(line, expected, &abbreviate(found));
        let Edn::Vector(list) = &steps else {
            return Err(malformed(&steps));
        };

        let mut action = KeyEffects::new();
        for step in list {
            let step = strip_tags(step.clone());
            let Edn::Vector(parts) = &step else {
                return Err(malformed(&step));
            };
            let [Edn::Key(function), key, value] = &parts[..] else {
                return Err(malformed(&step));
            };

            let value = value.clone();
            let effect = match &**function {
                "r" | "read" if has_succeeded => self.read_effect(value),
                "r" | "read" => None,
                "w" | "write" => Some(KeyEffect::Write(self.history.values.id(value))),
                "incr" => {
                    let observed = has_succeeded.then(|| self.history.values.id(value));
                    Some(KeyEffect::Increment(observed))
                }
                _ => return Err(malformed(&step)),
            };
            if let Some(effect) = effect {
                action.push((self.intern_key(key.clone()), effect));
            }
        }
        Ok(action)
    }

    /// Returns the error for an operation that the object does not support.
    fn unsupported_error(&self, record: &HistoryRecord) -> ParseError {
        let found = truncate(&record.function);
        let object = self.history.object;
        let expected = object.supported_functions().join(", :");
        let name = object.name();
        let what = format!("unsupported operation :{found}: a {name} has only :{expected}");
        ParseError::new(record.line, what)
    }
}
