//! A bounded reader of EDN, with the extensions that Clojure's printer writes.
//!
//! Lists become vectors, because EDN makes them equal. A value that [`Edn`] cannot hold, such as a
//! big number, `##Inf` or a regular expression, becomes a symbol with its canonical spelling. That
//! is enough to compare and to print it.

use std::collections::{BTreeMap, BTreeSet};

use clojure_reader::edn::{self, Edn};

use crate::error::ParseError;
use crate::record::truncate;

/// The nesting limit. Histories need only a few levels, and traversals are recursive.
const MAX_DEPTH: usize = 100;

/// The limit on the values inside one record.
const MAX_VALUES: usize = 1_000_000;

/// A position in an EDN text.
pub(crate) struct EdnReader<'a> {
    text: &'a str,
    /// The byte offset in `text`.
    at: usize,
    line: usize,
    /// The number of values that the current outermost value contains so far.
    values: usize,
}

impl<'a> EdnReader<'a> {
    /// Creates a reader at the byte offset `at`, which is on the line with the number `line`.
    pub(crate) fn new(text: &'a str, at: usize, line: usize) -> EdnReader<'a> {
        EdnReader {
            text,
            at,
            line,
            values: 0,
        }
    }

    pub(crate) fn line(&self) -> usize {
        self.line
    }

    /// Returns the first character of the next value or closing delimiter.
    ///
    /// # Errors
    /// If a value that `#_` discards is malformed.
    pub(crate) fn peek(&mut self) -> Result<Option<char>, ParseError> {
        loop {
            self.values = 0;
            if !self.skip_ignored(0)? {
                return Ok(self.rest().chars().next());
            }
        }
    }

    /// Reads the next value.
    ///
    /// # Errors
    /// If the input ends, or the value is malformed or too large.
    pub(crate) fn read(&mut self) -> Result<Edn<'static>, ParseError> {
        self.peek()?;
        self.read_value(0)
    }

    pub(crate) fn advance(&mut self, bytes: usize) {
        let passed = self.rest()[..bytes].bytes();
        self.line += passed.filter(|byte| *byte == b'\n').count();
        self.at += bytes;
    }

    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    fn error(&self, what: impl Into<String>) -> ParseError {
        let line = self.text[..self.at].rsplit('\n').next().unwrap_or_default();
        ParseError {
            column: Some(line.chars().count() + 1),
            ..ParseError::new(self.line, what)
        }
    }

    /// Skips white space, and then one comment or discarded value. Returns true if there was one.
    fn skip_ignored(&mut self, depth: usize) -> Result<bool, ParseError> {
        let rest = self.rest().trim_start_matches(is_blank);
        self.advance(self.rest().len() - rest.len());
        match rest.as_bytes() {
            [b';', ..] => self.advance(rest.find('\n').unwrap_or(rest.len())),
            [b'#', b'_', ..] => {
                self.advance(2);
                self.read_value(depth + 1)?;
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Reads the next value, which is nested `depth` levels deep.
    fn read_value(&mut self, depth: usize) -> Result<Edn<'static>, ParseError> {
        self.values += 1;
        if depth > MAX_DEPTH {
            let what = format!("a value is nested more than {MAX_DEPTH} levels deep");
            return Err(self.error(what));
        }
        if self.values > MAX_VALUES {
            return Err(self.error(format!("a record has more than {MAX_VALUES} values")));
        }

        while self.skip_ignored(depth)? {}
        match self.rest().as_bytes() {
            [] => Err(self.error("unexpected end of input")),
            [found @ (b']' | b')' | b'}'), ..] => {
                Err(self.error(format!("unmatched `{}`", char::from(*found))))
            }
            [b'[', ..] => self.read_items("[", b']', depth).map(Edn::Vector),
            [b'(', ..] => self.read_items("(", b')', depth).map(Edn::Vector),
            [b'{', ..] => self.read_map(depth),
            [b'#', b'{', ..] => self.set(depth),
            [b'"', ..] => self.read_string(),
            [b'#', b'"', ..] => self.regular_expression(),
            // A symbolic value such as `##Inf`, or a Clojure var such as `#'name`.
            [b'#', b'#' | b'\'', ..] => self.read_token(|token| Some(parse_symbol(token))),
            [b'#', ..] => {
                let tag = self.read_token(parse_tag)?;
                Ok(Edn::tagged(tag, self.read_value(depth + 1)?))
            }
            [b'\\', ..] => self.read_token(parse_character).map(Edn::Char),
            _ => self.read_token(parse_literal),
        }
    }

    fn read_items(
        &mut self,
        open: &str,
        close: u8,
        depth: usize,
    ) -> Result<Vec<Edn<'static>>, ParseError> {
        self.advance(open.len());
        let mut items = Vec::new();
        loop {
            while self.skip_ignored(depth)? {}
            if self.text.as_bytes().get(self.at) == Some(&close) {
                self.advance(1);
                items.shrink_to_fit();
                return Ok(items);
            }
            items.push(self.read_value(depth + 1)?);
        }
    }

    fn read_map(&mut self, depth: usize) -> Result<Edn<'static>, ParseError> {
        let mut items = self.read_items("{", b'}', depth)?.into_iter();
        let mut map = BTreeMap::new();
        while let Some(key) = items.next() {
            let Some(value) = items.next() else {
                return Err(self.error("a map has a key without a value"));
            };
            if map.insert(key, value).is_some() {
                return Err(self.error("duplicate map key"));
            }
        }
        Ok(Edn::Map(map))
    }

    fn set(&mut self, depth: usize) -> Result<Edn<'static>, ParseError> {
        let items = self.read_items("#{", b'}', depth)?;
        let count = items.len();
        let set = BTreeSet::from_iter(items);
        if set.len() < count {
            return Err(self.error("duplicate set element"));
        }
        Ok(Edn::Set(set))
    }

    /// Returns the text between the quote at `start` in the rest and its closing quote.
    fn quoted_text(&self, start: usize) -> Result<&'a str, ParseError> {
        let inside = &self.rest()[start + 1..];
        let mut is_escaped = false;
        let end = inside.bytes().position(|byte| {
            let closes = byte == b'"' && !is_escaped;
            is_escaped = byte == b'\\' && !is_escaped;
            closes
        });
        end.map(|end| &inside[..end])
            .ok_or_else(|| self.error("unexpected end of input: the string is not closed"))
    }

    fn read_string(&mut self) -> Result<Edn<'static>, ParseError> {
        let raw = self.quoted_text(0)?;
        let text = unescape(raw).ok_or_else(|| self.error("the string has an invalid escape"))?;
        self.advance(raw.len() + 2);
        Ok(Edn::string(text))
    }

    fn regular_expression(&mut self) -> Result<Edn<'static>, ParseError> {
        let whole = &self.rest()[..self.quoted_text(1)?.len() + 3];
        self.advance(whole.len());
        Ok(parse_symbol(whole))
    }

    /// Reads up to the next delimiter, and converts that text.
    fn read_token<T>(&mut self, convert: impl Fn(&str) -> Option<T>) -> Result<T, ParseError> {
        let rest = self.rest();
        // A delimiter can itself be a character, as in `\]`.
        let start = if rest.starts_with('\\') { 2 } else { 1 };
        let mut chars = rest.char_indices().skip(start);
        let is_delimiter = |char| matches!(char, '(' | ')' | '[' | ']' | '{' | '}' | '"' | ';');
        let end = chars.find(|(_, char)| is_delimiter(*char) || is_blank(*char));
        let token = &rest[..end.map_or(rest.len(), |(end, _)| end)];
        let value = convert(token)
            .ok_or_else(|| self.error(format!("`{}` is not valid EDN", truncate(token))))?;
        self.advance(token.len());
        Ok(value)
    }
}

fn is_blank(char: char) -> bool {
    char.is_whitespace() || char == ','
}

fn parse_symbol(text: &str) -> Edn<'static> {
    Edn::symbol(text.to_owned())
}

/// Converts `#inst`, or the `#:namespace` before a map.
fn parse_tag(token: &str) -> Option<String> {
    let name = &token[1..];
    name.starts_with(|first: char| first.is_alphabetic() || first == ':')
        .then(|| name.to_owned())
}

/// Converts a keyword, a number, a symbol, a boolean or `nil`.
fn parse_literal(token: &str) -> Option<Edn<'static>> {
    if let Some(name) = token.strip_prefix(':') {
        return (!name.is_empty()).then(|| Edn::key(name.to_owned()));
    }
    if let Ok(number) = token.parse() {
        return Some(Edn::Int(number));
    }
    let value = edn::read_string(token).map(Edn::into_owned);
    value.ok().or_else(|| big_number(token))
}

/// Converts a decimal with `M`, or an integer that has `N` or exceeds 64 bits.
fn big_number(token: &str) -> Option<Edn<'static>> {
    let sign = if token.starts_with('-') { "-" } else { "" };
    let unsigned = token.strip_prefix(['+', '-']).unwrap_or(token);
    if let Some(decimal) = unsigned.strip_suffix('M') {
        decimal.parse::<f64>().ok()?;
        // Trailing zeros do not change the value.
        let digits = if decimal.contains('.') && !decimal.contains(['e', 'E']) {
            decimal.trim_end_matches('0').trim_end_matches('.')
        } else {
            decimal
        };
        return Some(Edn::symbol(format!("{sign}{digits}M")));
    }
    let digits = unsigned.strip_suffix('N').unwrap_or(unsigned);
    if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let number = format!("{sign}{digits}");
    Some(match number.parse() {
        Ok(small) => Edn::Int(small),
        Err(_) => Edn::symbol(number + "N"),
    })
}

/// Converts `\a`, `\newline` or `\u00e9`.
fn parse_character(token: &str) -> Option<char> {
    match &token[1..] {
        "newline" => Some('\n'),
        "return" => Some('\r'),
        "space" => Some(' '),
        "tab" => Some('\t'),
        "backspace" => Some('\x08'),
        "formfeed" => Some('\x0c'),
        name => match code_unit(name) {
            Some((unit, "")) => char::from_u32(unit.into()),
            Some(_) | None => name.parse().ok(),
        },
    }
}

/// Splits a UTF-16 code unit, such as `u00e9`, off the text after a backslash.
fn code_unit(text: &str) -> Option<(u16, &str)> {
    let (digits, rest) = text.strip_prefix('u')?.split_at_checked(4)?;
    Some((u16::from_str_radix(digits, 16).ok()?, rest))
}

/// Resolves the escapes of a string. Returns `None` if one is invalid.
fn unescape(mut raw: &str) -> Option<String> {
    let mut text = String::with_capacity(raw.len());
    while let Some((plain, escape)) = raw.split_once('\\') {
        text.push_str(plain);
        raw = &raw[plain.len()..];
        // Consecutive code units are decoded together, because two may form one character.
        let mut units = Vec::new();
        while let Some((unit, rest)) = raw.strip_prefix('\\').and_then(code_unit) {
            units.push(unit);
            raw = rest;
        }
        text.push_str(&String::from_utf16(&units).ok()?);
        if units.is_empty() {
            text.push(match escape.bytes().next()? {
                b'n' => '\n',
                b'r' => '\r',
                b't' => '\t',
                b'b' => '\x08',
                b'f' => '\x0c',
                same @ (b'\\' | b'"') => char::from(same),
                _ => return None,
            });
            raw = &escape[1..];
        }
    }
    text.push_str(raw);
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Edn<'static>, String> {
        let value = EdnReader::new(text, 0, 1).read();
        value.map_err(|error| error.to_string())
    }

    #[test]
    fn plain_edn_is_read_as_the_library_reads_it() {
        let text = r#"{:a/b [nil true -7 0x1f 1.5e3 2/3 x.y/z \] \space "é\"\\\n"] ; note
            "k" #{1 #_#_2 3 4}, :t #inst "2024-01-01", :n #:a{:b #object[X 0x7 "x"]} #_:end}"#;
        assert_eq!(read(text), Ok(edn::read_string(text).unwrap()));
    }

    #[test]
    fn spellings_of_one_value_are_equal() {
        for (one, other) in [
            ("7N", "7"),
            ("-99999999999999999999N", "-99999999999999999999"),
            ("+2.50M", "2.5M"),
            ("20.0M", "20M"),
            (r"\u00fc", r"\ü"),
            (r"\formfeed", r"\u000c"),
            (r#""\u00fc\ud83d\ude00\b\f!""#, "\"ü😀\x08\x0c!\""),
            ("(1 (2))", "[1 [2]]"),
        ] {
            assert_eq!(read(one).unwrap(), read(other).unwrap(), "{one}");
        }
    }

    #[test]
    fn values_beyond_the_library_stay_distinct_and_print_as_written() {
        let texts = [
            "99999999999999999998N",
            "99999999999999999999N",
            "2M",
            "20M",
            "1.5E+10M",
            "##Inf",
            "##-Inf",
            "##NaN",
            r#"#"\d+\"]""#,
            "#'app.core/f",
        ];
        let printed = texts.map(|text| read(text).unwrap().to_string());
        assert_eq!(printed, texts);
    }

    #[test]
    fn errors_have_a_position() {
        for (text, error) in [
            ("[é\n é 1x]", "line 2, column 4: `1x` is not valid EDN"),
            ("[1 2.5N]", "line 1, column 4: `2.5N` is not valid EDN"),
            (r"\uZZZZ", r"line 1, column 1: `\uZZZZ` is not valid EDN"),
            (r#" "\q""#, "line 1, column 2: the string has an invalid"),
            (r#""\ud83d""#, "line 1, column 1: the string has an invalid"),
            ("[\"a]", "line 1, column 2: unexpected end of input"),
            ("[1)", "line 1, column 3: unmatched `)`"),
            ("[#_]", "line 1, column 4: unmatched `]`"),
            ("{:a}", "line 1, column 5: a map has a key without a value"),
            ("{1 2 1N 3}", "line 1, column 11: duplicate map key"),
            ("#{1 1}", "line 1, column 7: duplicate set element"),
        ] {
            let found = read(text).unwrap_err();
            assert!(found.starts_with(error), "{text}: {found}");
        }
    }

    #[test]
    fn depth_and_size_are_bounded() {
        for opener in ["[", "#_", "#a "] {
            let error = read(&opener.repeat(100_000)).unwrap_err();
            assert!(error.contains("nested more than 100 levels"), "{error}");
        }
        let mut reader = EdnReader::new("[0 0]", 0, 1);
        reader.values = MAX_VALUES - 2;
        let error = reader.read_value(0).unwrap_err();
        assert_eq!(error.what, "a record has more than 1000000 values");
    }
}
