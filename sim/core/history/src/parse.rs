//! Parsers for Jepsen's two history formats: EDN, and the lines of logs and of `history.txt`.

use std::borrow::Cow;

use clojure_reader::edn::Edn;

use crate::edn::EdnReader;
use crate::error::ParseError;
use crate::record::{HistoryRecord, HistoryRecordType, truncate};

/// The limit on the estimated memory of a history's records.
const MAX_BYTES: usize = 1 << 30;

/// Parses the records of a text, in order.
///
/// # Errors
/// If the text is in neither format, a record is malformed, or the history is too large.
pub(crate) fn parse_records(text: &str) -> Result<Vec<HistoryRecord>, ParseError> {
    // Without a line feed, carriage returns end the lines.
    let text = if text.contains('\r') && !text.contains('\n') {
        Cow::Owned(text.replace('\r', "\n"))
    } else {
        Cow::Borrowed(text)
    };
    let mut records = BoundedRecordList::default();
    if is_edn(&text) {
        parse_edn(&text, &mut records)?;
    } else {
        parse_log(&text, &mut records)?;
    }
    Ok(records.records)
}

/// The records so far, within the memory limit.
#[derive(Default)]
struct BoundedRecordList {
    records: Vec<HistoryRecord>,
    bytes: usize,
}

impl BoundedRecordList {
    fn push(&mut self, record: HistoryRecord) -> Result<(), ParseError> {
        self.bytes += record.memory_bytes();
        if self.bytes > MAX_BYTES {
            let what = format!(
                "the history takes more than {} GiB of memory: split it by key",
                MAX_BYTES >> 30
            );
            return Err(ParseError::new(record.line, what));
        }
        self.records.push(record);
        Ok(())
    }
}

/// Tells EDN from a log, which may begin with `[main]` or with a `# heading`.
fn is_edn(text: &str) -> bool {
    let mut lines = text.lines().map(str::trim_start);
    let first = lines.find(|line| !line.is_empty() && !line.starts_with(';'));
    match first.map(str::as_bytes) {
        Some([b'[', second, ..]) => !second.is_ascii_alphanumeric(),
        Some([b'#', second, ..]) => !matches!(second, b' ' | b'#'),
        Some([b'[' | b'(' | b'{' | b',', ..]) | None => true,
        Some(_) => false,
    }
}

/// Parses maps, either bare or inside one vector or list. They are parsed one at a time, so that
/// each record has a line number, and the fields that do not matter are never held together.
fn parse_edn(text: &str, records: &mut BoundedRecordList) -> Result<(), ParseError> {
    let mut reader = EdnReader::new(text, 0, 1);
    let closing_bracket = match reader.peek()? {
        Some('[') => Some(']'),
        Some('(') => Some(')'),
        Some(_) | None => None,
    };
    let opening_line = reader.line();
    reader.advance(closing_bracket.map_or(0, char::len_utf8));

    loop {
        let next = reader.peek()?;
        let line = reader.line();
        if next == closing_bracket {
            break;
        }
        if next.is_none()
            && let Some(end) = closing_bracket
        {
            let what =
                format!("unexpected end of input: expected `{end}` to close line {opening_line}");
            return Err(ParseError::new(line, what));
        }
        if let Some(record) = HistoryRecord::of(line, reader.read()?)? {
            records.push(record)?;
        }
    }

    reader.advance(closing_bracket.map_or(0, char::len_utf8));
    match reader.peek()? {
        None => Ok(()),
        Some(found) => Err(ParseError::new(
            reader.line(),
            format!("unexpected `{found}` after the end of the history"),
        )),
    }
}

/// Parses the lines that are records, and skips all others.
fn parse_log(text: &str, records: &mut BoundedRecordList) -> Result<(), ParseError> {
    for (number, line) in (1..).zip(text.lines()) {
        if let Some(record) = parse_log_line(number, line)? {
            records.push(record)?;
        }
    }
    if records.records.is_empty() {
        let found = text.trim_start().lines().next().unwrap_or_default();
        let expected = "a history (EDN that begins with `[` or `{`, or lines such as \
                        `3 :ok :read 1` from jepsen.log or history.txt)";
        let found = format!("`{}`", truncate(found));
        return Err(ParseError::expected(1, expected, &found));
    }
    Ok(())
}

/// Parses one log line. Returns `None` if it is not a record. An error message may follow the value.
fn parse_log_line(number: usize, line: &str) -> Result<Option<HistoryRecord>, ParseError> {
    let Some((process, kind, rest)) = find_record(line) else {
        return Ok(None);
    };
    let (function, value) = split_word(rest);
    let function = function.strip_prefix(':').ok_or_else(|| {
        ParseError::expected(number, "a keyword", &format!("`{}`", truncate(rest)))
    })?;
    let mut reader = EdnReader::new(line, line.len() - value.len(), number);
    let value = match reader.peek()? {
        Some(_) => reader.read()?,
        None => Edn::Nil,
    };
    Ok(Some(HistoryRecord {
        line: number,
        process,
        kind,
        function: function.to_owned(),
        key: None,
        value,
    }))
}

/// Finds a process and a type, such as `3 :ok`, at the start of a line or of its log message.
/// Returns them with the rest of the line.
///
/// Depending on Jepsen's version and log pattern, the message follows `jepsen.util -`,
/// `jepsen.util:` or `jepsen.util`.
fn find_record(line: &str) -> Option<(i64, HistoryRecordType, &str)> {
    let mut rest = line.trim_start();
    let mut may_begin = true;
    while !rest.is_empty() {
        let (word, after) = split_word(rest);
        if may_begin
            && let Ok(process) = word.parse()
            && let (kind, rest) = split_word(after)
            && let Some(Ok(kind)) = kind.strip_prefix(':').map(str::parse)
        {
            return Some((process, kind, rest));
        }
        may_begin = word == "-" || word.ends_with(':') || word.starts_with("jepsen.");
        rest = after;
    }
    None
}

/// Splits off the first word, and the white space after it.
fn split_word(text: &str) -> (&str, &str) {
    let (word, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    (word, rest.trim_start())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(text: &str) -> Vec<String> {
        let show = |one: HistoryRecord| {
            let (line, process, function) = (one.line, one.process, one.function);
            format!("{line}: {process} {} {function} {}", one.kind, one.value)
        };
        let records = parse_records(text).unwrap_or_else(|error| panic!("{text}: {error}"));
        records.into_iter().map(show).collect()
    }

    #[test]
    fn records_are_found_behind_each_log_prefix() {
        for prefix in [
            "",
            "INFO  jepsen.util - ",
            "2025-03-04 05:06:07,890{GMT}\tINFO\t[jepsen worker 7] jepsen.print: ",
            "INFO [2025-03-04 05:06:07,890] jepsen worker 7 - jepsen.util ",
            "[worker 7] INFO jepsen.util - ",
        ] {
            for end in ["\n", "\r\n", "\r"] {
                let lines = [
                    "12\t:invoke\t:cas\t[1 \"a - b\"]",
                    ":nemesis\t:info\t:start\t[3 :ok :read]",
                    "12\t:info\t:cas\t[1 2]\tindeterminate: 4 :ok :read (timeout",
                    "{:count 5 :ok 3}",
                    "3   :ok :release",
                ];
                let text = lines.map(|line| format!("{prefix}{line}{end}")).concat();
                let expected = [
                    "1: 12 invoke cas [1 \"a - b\"]",
                    "3: 12 info cas [1 2]",
                    "5: 3 ok release nil",
                ];
                assert_eq!(parsed(&text), expected, "{text}");
            }
        }
    }

    #[test]
    fn a_record_can_be_discarded_anywhere() {
        let record = "{:process 4 :type :invoke :f :write :value 9N :took 0.5M}";
        for (open, close) in [("", ""), ("[", "]"), ("(", ")")] {
            let text = format!("#_0 {open}#_{record}\n{record} #_{record}{close} #_0");
            assert_eq!(parsed(&text), ["2: 4 invoke write 9"]);
        }
    }

    #[test]
    fn the_memory_of_records_is_bounded() {
        let mut list = BoundedRecordList {
            bytes: MAX_BYTES - 1_000,
            ..BoundedRecordList::default()
        };
        let text = format!("0 :invoke :write 1\n0 :ok :write [{}]", "0 ".repeat(40));
        let error = parse_log(&text, &mut list).unwrap_err().to_string();
        assert!(error.starts_with("line 2: the history takes more than 1 GiB"));
    }
}
