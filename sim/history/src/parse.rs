//! Parsers for Jepsen's two history formats: EDN and log lines.

use clojure_reader::edn;

use crate::error::ParseError;
use crate::record::{HistoryRecord, HistoryRecordType, checked_value, truncate};

/// Parses the records of a text, in order.
///
/// # Errors
/// If the text is in neither format, or a record is malformed.
pub(crate) fn records(text: &str) -> Result<Vec<HistoryRecord>, ParseError> {
    let mut cursor = TextCursor {
        text,
        at: 0,
        line: 1,
        line_start: 0,
    };
    cursor.skip_blanks();
    match cursor.rest().chars().next() {
        None => Ok(Vec::new()),
        Some('[' | '(' | '{' | '#') => parse_edn(cursor),
        Some(_) => parse_log(text),
    }
}

/// A position in a text.
struct TextCursor<'a> {
    text: &'a str,
    at: usize,
    line: usize,
    /// The byte offset of the current line.
    line_start: usize,
}

impl<'a> TextCursor<'a> {
    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    fn column(&self) -> usize {
        self.text[self.line_start..self.at].chars().count() + 1
    }

    fn advance(&mut self, bytes: usize) {
        let passed = &self.text[self.at..self.at + bytes];
        if let Some(last) = passed.rfind('\n') {
            self.line += passed.matches('\n').count();
            self.line_start = self.at + last + 1;
        }
        self.at += bytes;
    }

    /// Skips white space, commas and comments.
    fn skip_blanks(&mut self) {
        loop {
            let rest = self.rest();
            let blank = |c: char| c.is_whitespace() || c == ',' || c == '\u{feff}';
            let bytes = match rest.strip_prefix(';') {
                Some(_) => rest.find('\n').unwrap_or(rest.len()),
                None => rest.len() - rest.trim_start_matches(blank).len(),
            };
            if bytes == 0 {
                return;
            }
            self.advance(bytes);
        }
    }
}

/// Parses maps, either bare or inside one vector or list. They are parsed one at a time, so that
/// each record has a line number.
fn parse_edn(mut cursor: TextCursor<'_>) -> Result<Vec<HistoryRecord>, ParseError> {
    let (opened, closes) = (cursor.line, closing(cursor.rest()));
    if closes.is_some() {
        cursor.advance(1);
    }
    let mut records = Vec::new();
    loop {
        cursor.skip_blanks();
        let rest = cursor.rest();
        if rest.is_empty() {
            return match closes {
                None => Ok(records),
                Some(end) => Err(ParseError::new(
                    cursor.line,
                    format!("unexpected end of input: expected `{end}` to close line {opened}"),
                )),
            };
        }
        if closes.is_some_and(|end| rest.starts_with(end)) {
            cursor.advance(1);
            cursor.skip_blanks();
            return match cursor.rest().chars().next() {
                None => Ok(records),
                Some(found) => Err(ParseError::new(
                    cursor.line,
                    format!("unexpected `{found}` after the end of the history"),
                )),
            };
        }
        let mut left = rest;
        let map = edn::read(rest).map(|(map, after)| {
            left = after;
            map
        });
        let map = checked_value(cursor.line, cursor.column(), map)?;
        records.extend(HistoryRecord::of(cursor.line, map)?);
        cursor.advance(rest.len() - left.len());
    }
}

/// Returns the closing delimiter if the text begins with a vector or a list.
fn closing(text: &str) -> Option<char> {
    match text.chars().next() {
        Some('[') => Some(']'),
        Some('(') => Some(')'),
        _ => None,
    }
}

/// Parses lines such as `INFO  jepsen.util - 3  :ok  :read  1`, and skips all others.
fn parse_log(text: &str) -> Result<Vec<HistoryRecord>, ParseError> {
    let mut records = Vec::new();
    for (number, line) in text.lines().enumerate() {
        records.extend(parse_log_line(number + 1, line)?);
    }
    if records.is_empty() {
        let found = text.trim_start().lines().next().unwrap_or_default();
        let expected = "a history (EDN that begins with `[` or `{`, or log lines such as \
                        `INFO jepsen.util - 3 :ok :read 1`)";
        return Err(ParseError::expected(
            1,
            expected,
            &format!("`{}`", truncate(found)),
        ));
    }
    Ok(records)
}

/// Parses one log line. Returns `None` if it is not a record.
fn parse_log_line(number: usize, line: &str) -> Result<Option<HistoryRecord>, ParseError> {
    let Some((_, message)) = line.split_once(" - ") else {
        return Ok(None);
    };
    let mut words = message.trim_start().splitn(2, char::is_whitespace);
    let process = words.next().and_then(|word| word.parse::<i64>().ok());
    let rest = words.next().unwrap_or_default().trim_start();
    let mut words = rest.splitn(2, char::is_whitespace);
    let keyword = |word: Option<&str>| Some(word?.strip_prefix(':')?.to_owned());
    let kind = keyword(words.next()).and_then(|name| name.parse::<HistoryRecordType>().ok());
    let (Some(process), Some(kind)) = (process, kind) else {
        return Ok(None);
    };
    let rest = words.next().unwrap_or_default().trim_start();
    let mut words = rest.splitn(2, char::is_whitespace);
    let function = keyword(words.next()).ok_or_else(|| {
        ParseError::expected(number, "a keyword", &format!("`{}`", truncate(rest)))
    })?;
    let value = words.next().unwrap_or("nil");
    let column = line.len() - value.len() + 1;
    let value = checked_value(number, column, edn::read_string(value))?;
    Ok(Some(HistoryRecord {
        line: number,
        process,
        kind,
        function,
        key: None,
        value,
    }))
}
