//! A lenient tokenizer for bracketed groups, strings and words. JSON, JSON Lines, EDN and command
//! lines share this structure, which suffices to mutate them without breaking their syntax.

use std::ops::Range;

/// The byte ranges of a text's values and entries.
#[derive(Debug, Default)]
pub(crate) struct Spans {
    /// Groups with their brackets, strings with their quotes, words.
    pub values: Vec<Range<usize>>,
    /// The spans between brackets, commas and top-level line breaks.
    pub entries: Vec<Range<usize>>,
}

/// A bracketed group that is still open.
struct OpenGroup {
    from: usize,
    /// The start of the enclosing entry.
    entry: usize,
}

impl Spans {
    /// Tokenizes a text, which may be malformed.
    pub fn of(text: &str) -> Spans {
        let bytes = text.as_bytes();
        let mut spans = Spans::default();
        let mut open: Vec<OpenGroup> = Vec::new();
        let (mut at, mut entry) = (0, 0);
        while let Some(byte) = bytes.get(at) {
            let from = at;
            at += 1;
            match byte {
                b'[' | b'{' | b'(' => {
                    open.push(OpenGroup { from, entry });
                    entry = at;
                }
                b']' | b'}' | b')' => {
                    spans.entry(text, entry..from);
                    if let Some(group) = open.pop() {
                        spans.values.push(group.from..at);
                        entry = group.entry;
                    }
                }
                b',' => {
                    spans.entry(text, entry..from);
                    entry = at;
                }
                b'\n' if open.is_empty() => {
                    spans.entry(text, entry..from);
                    entry = at;
                }
                b'"' => {
                    at = end_of_string(bytes, at);
                    spans.values.push(from..at);
                    // The colon after a name belongs to neither the name nor the value.
                    at += usize::from(bytes.get(at) == Some(&b':'));
                }
                byte if byte.is_ascii_whitespace() => {}
                _ => {
                    let ends =
                        |byte: &u8| byte.is_ascii_whitespace() || b"[]{}(),\"".contains(byte);
                    at += bytes[at..].iter().take_while(|byte| !ends(byte)).count();
                    spans.values.push(from..at);
                }
            }
        }
        spans.entry(text, entry..text.len());
        spans
    }

    fn entry(&mut self, text: &str, range: Range<usize>) {
        if !text[range.clone()].trim().is_empty() {
            self.entries.push(range);
        }
    }
}

/// Returns the offset after the closing quote of the string whose contents begin at `at`.
fn end_of_string(bytes: &[u8], mut at: usize) -> usize {
    while let Some(byte) = bytes.get(at) {
        match byte {
            b'"' => return at + 1,
            b'\\' => at += 2,
            _ => at += 1,
        }
    }
    bytes.len()
}

/// Returns the name of an entry such as `"at": "1s"`, including its quotes.
pub(crate) fn name(entry: &str) -> Option<&str> {
    let entry = entry.trim_start();
    let end = end_of_string(entry.strip_prefix('"')?.as_bytes(), 0) + 1;
    entry[end..].starts_with(':').then(|| &entry[..end])
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(text: &str, ranges: Vec<Range<usize>>) -> Vec<&str> {
        ranges.into_iter().map(|range| text[range].trim()).collect()
    }

    #[test]
    fn all_texts_have_values_and_entries() {
        for (text, values, entries) in [
            (
                r#"{"a": [1, "x\"]"], "b":true}"#,
                &[
                    r#""a""#,
                    "1",
                    r#""x\"]""#,
                    r#"[1, "x\"]"]"#,
                    r#""b""#,
                    "true",
                ][..],
                &["1", r#""x\"]""#, r#""a": [1, "x\"]"]"#, r#""b":true"#][..],
            ),
            (
                "{:f :read}\n{:f nil}",
                &[":f", ":read", "{:f :read}", ":f", "nil", "{:f nil}"],
                &[":f :read", "{:f :read}", ":f nil", "{:f nil}"],
            ),
            ("SET 5 x", &["SET", "5", "x"], &["SET 5 x"]),
            ("]\"é", &["\"é"], &["]\"é"]),
        ] {
            let mut spans = Spans::of(text);
            spans
                .values
                .retain(|value| !(value.len() == text.len() && text.starts_with('{')));
            spans
                .entries
                .retain(|entry| !(entry.len() == text.len() && text.starts_with('{')));
            assert_eq!(texts(text, spans.values), values, "{text}");
            assert_eq!(texts(text, spans.entries), entries, "{text}");
        }
    }

    #[test]
    fn an_entry_has_its_name() {
        assert_eq!(name(r#" "a\"": 5"#), Some(r#""a\"""#));
        assert_eq!(name(r#""a""#), None);
        assert_eq!(name("\"a"), None);
    }
}
