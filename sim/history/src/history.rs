//! A history: what processes did to an object, from the records of their beginnings and ends.

use std::collections::BTreeMap;

use clojure_reader::edn::{self, Edn};
use rebound_engine::Time;

use crate::mistake::Mistake;
use crate::object::{ObjectKind, is_keyed, pair};
use crate::read::records;
use crate::record::{Record, Stage, cut, owned, shortened, untagged};
use crate::store::{Action, Call, Effect};
use crate::values::{ValueId, Values};

/// What a history is taken for.
#[derive(Clone, Debug, Default)]
pub struct Reading {
    /// The kind of object; if absent, it is guessed from the operations.
    pub object: Option<ObjectKind>,
    /// What it holds at first, in EDN; without it, nothing.
    pub initial: Option<String>,
}

/// An operation, as the history tells it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Told {
    /// Who did it.
    pub process: i64,
    /// What it did, such as `read` or `cas [1 2]`.
    pub what: String,
    /// What it returned, if it is known.
    pub returned: Option<String>,
    /// The line on which it begins.
    pub begins: usize,
    /// The line on which it ends, if it does.
    pub ends: Option<usize>,
}

/// How many operations there are, by what became of them.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Took effect.
    pub ok: usize,
    /// Had no effect.
    pub failed: usize,
    /// May have taken effect, or not.
    pub unknown: usize,
}

/// What processes did to an object.
#[derive(Clone, Debug)]
pub struct History {
    /// The object.
    pub object: ObjectKind,
    /// The operations by their outcome.
    pub counts: Counts,
    pub(crate) initial: ValueId,
    /// The names of keys; nothing where there is only one object.
    pub(crate) keys: Vec<Edn<'static>>,
    pub(crate) values: Values,
    /// Operations that say or may have changed something.
    pub(crate) calls: Vec<Call>,
    /// Of each of these.
    pub(crate) told: Vec<Told>,
}

impl History {
    /// Reads a history: EDN as Jepsen has it, or the lines of its log. A text without operations is a
    /// history, too.
    ///
    /// # Errors
    /// If something cannot be read, or does not fit to the object: names the place.
    pub fn read(text: &str, reading: &Reading) -> Result<History, Mistake> {
        let records = records(text)?;
        let object = match reading.object {
            Some(object) => object,
            None => ObjectKind::guess(&records)?,
        };
        let mut values = Values::new();
        let initial = match &reading.initial {
            Some(_) if object == ObjectKind::Mutex => {
                let what = "an initial value is given, but a mutex is free at first";
                return Err(Mistake::of_reading(what));
            }
            Some(initial) => {
                let initial = owned(1, 1, edn::read_string(initial)).map_err(|mistake| {
                    let why = format!("the initial value is not valid EDN: {}", mistake.what);
                    Mistake::of_reading(why)
                })?;
                values.id(initial)
            }
            None if object == ObjectKind::Kv => values.id(Edn::string("")),
            None => ValueId::NIL,
        };
        let mut reader = Reader {
            history: History {
                object,
                counts: Counts::default(),
                initial,
                keys: Vec::new(),
                values,
                calls: Vec::new(),
                told: Vec::new(),
            },
            keyed: is_keyed(object, &records),
            numbers: BTreeMap::new(),
        };
        reader.pair_up(&records)?;
        Ok(reader.history)
    }
}

/// A history in the making.
struct Reader {
    history: History,
    /// Whether values are pairs of a key and a value.
    keyed: bool,
    numbers: BTreeMap<Edn<'static>, u32>,
}

impl Reader {
    /// Finds the end of each operation.
    fn pair_up(&mut self, records: &[Record]) -> Result<(), Mistake> {
        let mut open: BTreeMap<i64, usize> = BTreeMap::new();
        let mut ends: BTreeMap<usize, usize> = BTreeMap::new();
        for (at, record) in records.iter().enumerate() {
            let process = record.process;
            if record.stage == Stage::Invoke {
                if let Some(before) = open.insert(process, at) {
                    let before = records[before].line;
                    return Err(Mistake::new(
                        record.line,
                        format!(
                            "process {process} begins an operation, but its last one, of line \
                             {before}, has not ended"
                        ),
                    ));
                }
                continue;
            }
            let begun = open.remove(&process).ok_or_else(|| {
                let what = format!("process {process} ends an operation that it did not begin");
                Mistake::new(record.line, what)
            })?;
            if records[begun].function != record.function {
                let [found, expected] = [record, &records[begun]].map(|one| cut(&one.function));
                return Err(Mistake::new(
                    record.line,
                    format!("process {process} ends :{found}, but :{expected} is expected"),
                ));
            }
            ends.insert(begun, at);
        }
        for (at, record) in records.iter().enumerate() {
            if record.stage == Stage::Invoke {
                let end = ends.get(&at).map(|end| (*end, &records[*end]));
                self.add(at, record, end)?;
            }
        }
        Ok(())
    }

    fn add(
        &mut self,
        at: usize,
        begin: &Record,
        end: Option<(usize, &Record)>,
    ) -> Result<(), Mistake> {
        let object = self.history.object;
        if !object.functions().contains(&begin.function.as_str()) {
            return Err(self.foreign(begin));
        }
        let stage = end.map_or(Stage::Info, |(_, end)| end.stage);
        let counts = &mut self.history.counts;
        match stage {
            Stage::Fail => {
                counts.failed += 1;
                return Ok(());
            }
            Stage::Ok => counts.ok += 1,
            Stage::Info | Stage::Invoke => counts.unknown += 1,
        }
        let known = end.filter(|_| stage == Stage::Ok);
        let action = self.action(begin, known.map(|(_, end)| end))?;
        let looks = action.iter().all(|(_, effect)| effect.only_looks());
        if action.is_empty() || (looks && known.is_none()) {
            return Ok(());
        }
        let reads = ["read", "get", "txn"].contains(&begin.function.as_str());
        let what = match (reads && begin.function != "txn", &begin.value) {
            (false, value) if *value != Edn::Nil => {
                format!("{} {}", begin.function, shortened(value))
            }
            _ => begin.function.clone(),
        };
        let returned = known
            .filter(|_| reads)
            .map(|(_, end)| shortened(&end.value));
        self.history.calls.push(Call {
            invoked: Time(at as u64),
            returned: known.map_or(Time::NEVER, |(at, _)| Time(at as u64)),
            action,
        });
        self.history.told.push(Told {
            process: begin.process,
            what,
            returned,
            begins: begin.line,
            ends: end.map(|(_, end)| end.line),
        });
        Ok(())
    }

    fn key(&mut self, name: Edn<'static>) -> u32 {
        let next = self.history.keys.len() as u32;
        let number = *self.numbers.entry(name.clone()).or_insert(next);
        if number == next {
            self.history.keys.push(name);
        }
        number
    }

    /// What an operation did, and was told if it has a known end.
    fn action(&mut self, begin: &Record, end: Option<&Record>) -> Result<Action, Mistake> {
        let told = end.map(|end| (end.line, end.value.clone()));
        if begin.function == "txn" {
            let (line, steps) = told.unwrap_or((begin.line, begin.value.clone()));
            return self.transaction(line, steps, end.is_some());
        }
        let (mut value, mut told) = (begin.value.clone(), told);
        let key = if self.keyed {
            let expected = "a pair of a key and a value";
            let [key, inner] = pair(begin.line, &value, expected)?;
            value = inner;
            if let Some((line, whole)) = &mut told {
                let [_, inner] = pair(*line, whole, expected)?;
                *whole = inner;
            }
            key
        } else {
            begin.key.clone().unwrap_or(Edn::Nil)
        };
        let key = self.key(key);
        let values = &mut self.history.values;
        let effect = match begin.function.as_str() {
            "read" | "get" => told.and_then(|(_, told)| self.seen(told)),
            "write" | "put" => Some(Effect::Write(values.id(value))),
            "append" if matches!(value, Edn::Str(_)) => Some(Effect::Append(values.id(value))),
            "append" => {
                let found = shortened(&value);
                let what = format!("{found} is appended, but a string is expected");
                return Err(Mistake::new(begin.line, what));
            }
            "cas" => {
                let [from, to] = pair(begin.line, &value, "a pair of the old and the new value")?;
                Some(Effect::Swap(values.id(from), values.id(to)))
            }
            "acquire" => Some(Effect::Swap(ValueId::NIL, values.id(Edn::key("held")))),
            "release" => Some(Effect::Swap(values.id(Edn::key("held")), ValueId::NIL)),
            _ => return Err(self.foreign(begin)),
        };
        Ok(effect.map(|effect| (key, effect)).into_iter().collect())
    }

    /// What a read was told. Where something is held from the beginning, `nil` says that it is not
    /// known what was read.
    fn seen(&mut self, told: Edn<'static>) -> Option<Effect> {
        if told != Edn::Nil {
            return Some(Effect::Read(self.history.values.id(told)));
        }
        let nothing = self.history.object == ObjectKind::Kv || self.history.initial == ValueId::NIL;
        nothing.then_some(Effect::Read(self.history.initial))
    }

    /// Reads and writes that took effect together.
    fn transaction(
        &mut self,
        line: usize,
        steps: Edn<'static>,
        known: bool,
    ) -> Result<Action, Mistake> {
        let expected = "steps such as [:r key value] and [:w key value]";
        let wrong = |found: &Edn<'_>| {
            let found = shortened(found);
            Mistake::new(line, format!("{found}, but {expected} are expected"))
        };
        let (Edn::Vector(list) | Edn::List(list)) = &steps else {
            return Err(wrong(&steps));
        };
        let mut action = Action::new();
        for step in list {
            let step = untagged(step.clone());
            let (Edn::Vector(parts) | Edn::List(parts)) = &step else {
                return Err(wrong(&step));
            };
            let [Edn::Key(function), key, value] = &parts[..] else {
                return Err(wrong(&step));
            };
            let value = value.clone();
            let effect = match &**function {
                "r" | "read" if known => self.seen(value),
                "r" | "read" => None,
                "w" | "write" => Some(Effect::Write(self.history.values.id(value))),
                "incr" => {
                    let told = known.then(|| self.history.values.id(value));
                    Some(Effect::Increment(told))
                }
                _ => return Err(wrong(&step)),
            };
            if let Some(effect) = effect {
                action.push((self.key(key.clone()), effect));
            }
        }
        Ok(action)
    }

    /// An operation that the object does not have.
    fn foreign(&self, record: &Record) -> Mistake {
        let found = cut(&record.function);
        let object = self.history.object;
        let expected = object.functions().join(", :");
        Mistake::new(
            record.line,
            format!(
                "the operation :{found}, but a {} has only :{expected}",
                object.name()
            ),
        )
    }
}
