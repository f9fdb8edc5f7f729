//! A lenient decoder for the escapes of URLs, string literals and HTML, which keeps positions.
//!
//! Encoders differ in which characters they escape, so the escaped forms of a secret cannot be listed.

use std::iter::successors;
use std::ops::Range;

/// Enough for a URL in JSON in a quoted string.
const MAX_LAYERS: usize = 3;

const NAMED_ESCAPES: [(&str, u8); 9] = [
    (r"\n", b'\n'),
    (r"\r", b'\r'),
    (r"\t", b'\t'),
    (r"'\''", b'\''),
    ("&amp;", b'&'),
    ("&apos;", b'\''),
    ("&gt;", b'>'),
    ("&lt;", b'<'),
    ("&quot;", b'"'),
];

/// A text after one or more rounds of decoding.
pub(super) struct UnescapedText {
    pub(super) bytes: Vec<u8>,
    /// The position in the original text of each byte, and of the end.
    origins: Vec<usize>,
}

impl UnescapedText {
    pub(super) fn original_range(&self, range: Range<usize>) -> Range<usize> {
        self.origins[range.start]..self.origins[range.end]
    }
}

/// Returns `text` after each round of decoding that changes it.
pub(super) fn unescaped_layers(text: &[u8]) -> impl Iterator<Item = UnescapedText> {
    let next = |outer: &UnescapedText| unescape(&outer.bytes, |at| outer.origins[at]);
    successors(unescape(text, |at| at), next).take(MAX_LAYERS)
}

fn unescape(text: &[u8], origin_of: impl Fn(usize) -> usize) -> Option<UnescapedText> {
    // Text without an escape needs no decoded copy.
    (0..text.len()).find_map(|at| leading_escape(&text[at..]))?;

    let mut bytes = Vec::new();
    let mut origins = Vec::new();
    let mut rest = text;
    while let [first, others @ ..] = rest {
        let origin = origin_of(text.len() - rest.len());
        if let Some((decoded, after)) = leading_escape(rest) {
            bytes.extend(decoded);
            rest = after;
        } else {
            bytes.push(*first);
            rest = others;
        }
        origins.resize(bytes.len(), origin);
    }

    origins.push(origin_of(text.len()));
    Some(UnescapedText { bytes, origins })
}

/// Decodes the escape at the start of `text`, and also returns what follows it.
fn leading_escape(text: &[u8]) -> Option<(Vec<u8>, &[u8])> {
    let (code_point, rest) = match text {
        [b'%', rest @ ..] | [b'\\', b'x', rest @ ..] => {
            return number(rest, 2, 16).map(|(byte, rest)| (vec![byte as u8], rest));
        }
        [b'\\', b'u', b'{', rest @ ..] => number_before(b'}', rest, 16)?,
        [b'\\', b'u', rest @ ..] => utf16_escape(rest)?,
        [b'\\', mark, rest @ ..] if !mark.is_ascii_alphanumeric() => {
            return Some((vec![*mark], rest));
        }
        [b'&', b'#', b'x' | b'X', rest @ ..] => number_before(b';', rest, 16)?,
        [b'&', b'#', rest @ ..] => number_before(b';', rest, 10)?,
        [b'\\' | b'&' | b'\'', ..] => NAMED_ESCAPES.iter().find_map(|(name, byte)| {
            Some((u32::from(*byte), text.strip_prefix(name.as_bytes())?))
        })?,
        _ => return None,
    };
    Some((char::from_u32(code_point)?.to_string().into_bytes(), rest))
}

/// Decodes the digits after JSON's `\u`, with the second half of a surrogate pair.
fn utf16_escape(text: &[u8]) -> Option<(u32, &[u8])> {
    let (high, rest) = number(text, 4, 16)?;
    if char::from_u32(high).is_some() {
        return Some((high, rest));
    }
    let (low, rest) = number(rest.strip_prefix(br"\u")?, 4, 16)?;
    let decoded = char::decode_utf16([high as u16, low as u16]).next()?.ok()?;
    Some((decoded.into(), rest))
}

fn number(text: &[u8], digits: usize, radix: u32) -> Option<(u32, &[u8])> {
    let (digits, rest) = text.split_at_checked(digits)?;
    Some((
        u32::from_str_radix(str::from_utf8(digits).ok()?, radix).ok()?,
        rest,
    ))
}

fn number_before(end: u8, text: &[u8], radix: u32) -> Option<(u32, &[u8])> {
    const MAX_DIGITS: usize = 7;
    let digits = text
        .iter()
        .take(MAX_DIGITS + 1)
        .position(|byte| *byte == end)?;
    number(text, digits, radix).map(|(value, rest)| (value, &rest[1..]))
}
