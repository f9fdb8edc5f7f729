//! The records of a history: the invocation or the completion of an operation.

use clojure_reader::edn::Edn;

use crate::error::ParseError;

/// The `:type` of a record.
#[derive(Copy, Clone, Debug, PartialEq, Eq, strum::Display, strum::EnumString)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum HistoryRecordType {
    /// The operation begins.
    Invoke,
    /// The operation took effect.
    Ok,
    /// The operation had no effect.
    Fail,
    /// The operation may have taken effect, and may still do so later.
    Info,
}

/// One entry of a history.
#[derive(Clone, Debug)]
pub(crate) struct HistoryRecord {
    /// Counted from 1.
    pub(crate) line: usize,
    pub(crate) process: i64,
    pub(crate) kind: HistoryRecordType,
    /// The value of `:f`.
    pub(crate) function: String,
    /// The value of `:key`, if the record has one.
    pub(crate) key: Option<Edn<'static>>,
    pub(crate) value: Edn<'static>,
}

impl HistoryRecord {
    /// Converts an EDN map. Returns `None` if `:process` is not a number, as for the nemesis.
    ///
    /// # Errors
    /// If the value is not a map, or a required field is missing or invalid.
    pub(crate) fn of(line: usize, map: Edn<'static>) -> Result<Option<HistoryRecord>, ParseError> {
        let map = strip_tags(map);
        let Edn::Map(_) = &map else {
            let expected = "a map with :process, :type and :f";
            return Err(ParseError::expected(line, expected, &abbreviate(&map)));
        };

        let field = |name: &'static str| map.get(&Edn::key(name));
        let keyword = |name: &'static str| match field(name) {
            Some(Edn::Key(value) | Edn::Str(value)) => Ok(value.to_string()),
            Some(other) => {
                let expected = format!("a keyword for :{name}");
                Err(ParseError::expected(line, &expected, &abbreviate(other)))
            }
            None => Err(ParseError::new(line, format!("the record has no :{name}"))),
        };

        let process = match field("process") {
            Some(Edn::Int(process)) => *process,
            Some(_) => return Ok(None),
            None => return Err(ParseError::new(line, "the record has no :process")),
        };
        let kind = keyword("type")?;
        let kind = kind.parse().map_err(|_| {
            let expected = ":invoke, :ok, :fail or :info for :type";
            ParseError::expected(line, expected, &format!(":{}", truncate(&kind)))
        })?;

        let value = |name| field(name).cloned().map(strip_tags);
        Ok(Some(HistoryRecord {
            line,
            process,
            kind,
            function: keyword("f")?,
            key: value("key"),
            value: value("value").unwrap_or(Edn::Nil),
        }))
    }

    /// Estimates the record's memory.
    pub(crate) fn memory_bytes(&self) -> usize {
        let values = self.key.iter().chain([&self.value]).map(heap_bytes);
        size_of::<HistoryRecord>() + allocated_bytes(self.function.len()) + values.sum::<usize>()
    }
}

/// Estimates the memory that an allocator needs for `bytes`.
fn allocated_bytes(bytes: usize) -> usize {
    bytes + 24
}

/// Estimates the memory that a value owns.
fn heap_bytes(value: &Edn<'_>) -> usize {
    const SLOT: usize = size_of::<Edn<'_>>();
    // A B-tree's nodes have eleven slots, and may be half empty.
    let tree = |len: usize| allocated_bytes((2 * len).max(11) * SLOT);
    if let Edn::Vector(items) = value {
        allocated_bytes(items.len() * SLOT) + items.iter().map(heap_bytes).sum::<usize>()
    } else if let Edn::Set(items) = value {
        tree(items.len()) + items.iter().map(heap_bytes).sum::<usize>()
    } else if let Edn::Map(pairs) = value {
        let items = pairs.keys().chain(pairs.values());
        2 * tree(pairs.len()) + items.map(heap_bytes).sum::<usize>()
    } else if let Edn::Tagged(tag, inner) = value {
        allocated_bytes(tag.len()) + allocated_bytes(SLOT) + heap_bytes(inner)
    } else if let Edn::Str(text) | Edn::Key(text) | Edn::Symbol(text) = value {
        allocated_bytes(text.len())
    } else {
        0
    }
}

/// Strips tags, since Clojure prints a record as a tagged map.
pub(crate) fn strip_tags(mut value: Edn<'static>) -> Edn<'static> {
    while let Edn::Tagged(_, inner) = &mut value {
        value = std::mem::replace(inner, Edn::Nil);
    }
    value
}

/// Formats a value for a message, truncated.
pub(crate) fn abbreviate(value: &Edn<'_>) -> String {
    truncate(&value.to_string())
}

/// Truncates a text for a message.
pub(crate) fn truncate(text: &str) -> String {
    const MAX_CHARS: usize = 60;
    match text.char_indices().nth(MAX_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
