//! The records of a history: the invocation or the completion of an operation.

use clojure_reader::edn::Edn;
use clojure_reader::error::Error;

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
        let map = untagged(map);
        let Edn::Map(_) = &map else {
            let expected = "a map with :process, :type and :f";
            return Err(ParseError::expected(line, expected, &abbreviate(&map)));
        };
        let field = |name: &str| map.get(&Edn::key(name.to_owned()));
        let named = |name: &str| match field(name) {
            Some(Edn::Key(value)) => Ok(value.to_string()),
            Some(Edn::Str(value)) => Ok(value.to_string()),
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
        let kind = named("type")?;
        let kind = kind.parse().map_err(|_| {
            let expected = ":invoke, :ok, :fail or :info for :type";
            ParseError::expected(line, expected, &format!(":{}", truncate(&kind)))
        })?;
        let value = |name| field(name).cloned().map(untagged);
        Ok(Some(HistoryRecord {
            line,
            process,
            kind,
            function: named("f")?,
            key: value("key"),
            value: value("value").unwrap_or(Edn::Nil),
        }))
    }
}

/// The nesting limit for values. Histories need only a few levels, and traversals are recursive.
const MAX_DEPTH: usize = 100;

/// Takes ownership of a value that was parsed at `line` and `column`.
///
/// # Errors
/// If parsing failed, or the value is nested too deeply.
pub(crate) fn checked_value(
    line: usize,
    column: usize,
    read: Result<Edn<'_>, Error>,
) -> Result<Edn<'static>, ParseError> {
    let value = read.map_err(|error| ParseError::from_edn(&error, line, column))?;
    let mut ahead = vec![(&value, 0)];
    while let Some((value, depth)) = ahead.pop() {
        if depth > MAX_DEPTH {
            let what = format!("a value is nested more than {MAX_DEPTH} levels deep");
            return Err(ParseError::new(line, what));
        }
        let below = depth + 1;
        if let Edn::Vector(items) | Edn::List(items) = value {
            ahead.extend(items.iter().map(|item| (item, below)));
        } else if let Edn::Set(items) = value {
            ahead.extend(items.iter().map(|item| (item, below)));
        } else if let Edn::Map(pairs) = value {
            let both = pairs.iter().flat_map(|(key, value)| [key, value]);
            ahead.extend(both.map(|item| (item, below)));
        } else if let Edn::Tagged(_, inner) = value {
            ahead.push((inner, below));
        }
    }
    Ok(value.into_owned())
}

/// Strips tags, since Clojure prints a record as a tagged map.
pub(crate) fn untagged(mut value: Edn<'static>) -> Edn<'static> {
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
