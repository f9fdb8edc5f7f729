//! The decoding of files.

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8};

/// The text of a file, without a byte order mark, and with LF in place of CR LF.
#[derive(Debug)]
pub struct DecodedText<'a> {
    text: Cow<'a, str>,
    encoding: &'static Encoding,
    has_malformed_bytes: bool,
}

/// The reason that a file is not text. It displays as the rest of a sentence that starts with the
/// file's name, and never quotes the file, which may hold a password.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotText {
    #[error("is not {encoding} text (line {line}): save it as UTF-8")]
    Malformed { encoding: &'static str, line: usize },
    #[error(
        "has a zero byte (line {line}), like a binary file or UTF-16 without a byte order mark: \
         expected UTF-8 text"
    )]
    ZeroByte { line: usize },
}

/// Decodes a file in UTF-8, or in the UTF-16 that its byte order mark names.
pub fn decode(bytes: &[u8]) -> DecodedText<'_> {
    let (mut text, encoding, has_malformed_bytes) = UTF_8.decode(bytes);
    if text.contains('\r') {
        text = text.replace("\r\n", "\n").into();
    }
    DecodedText {
        text,
        encoding,
        has_malformed_bytes,
    }
}

impl<'a> DecodedText<'a> {
    /// Returns the text of a format in which every character counts.
    ///
    /// # Errors
    /// If a byte is malformed or zero.
    pub fn strict(self) -> Result<Cow<'a, str>, NotText> {
        let encoding = self.encoding.name();
        let has_malformed_bytes = self.has_malformed_bytes;
        // A zero byte explains the malformed ones, so it is reported first.
        let text = self.lossy()?;

        if has_malformed_bytes && let Some(line) = line_of(&text, char::REPLACEMENT_CHARACTER) {
            return Err(NotText::Malformed { encoding, line });
        }
        Ok(text)
    }

    /// Returns the text of a format that consists of bytes, such as `valkey.conf` or a patch, whose
    /// comments can have any encoding. U+FFFD stands for each malformed byte.
    ///
    /// # Errors
    /// If a byte is zero.
    pub fn lossy(self) -> Result<Cow<'a, str>, NotText> {
        match line_of(&self.text, '\0') {
            Some(line) => Err(NotText::ZeroByte { line }),
            None => Ok(self.text),
        }
    }

    /// Like [`lossy`](Self::lossy), for bytes that need not be text.
    pub fn unchecked(self) -> Cow<'a, str> {
        self.text
    }
}

/// Returns a value as text, in which each byte that is not UTF-8 has a character of its own. Two
/// values, such as passwords, are then equal only if a server finds them equal.
pub fn distinct_text(bytes: &[u8]) -> String {
    /// The first of 256 characters for private use.
    const FIRST_STAND_IN: u32 = 0x10_0000;

    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        let malformed = chunk.invalid().iter();
        text.push_str(chunk.valid());
        text.extend(malformed.filter_map(|byte| char::from_u32(FIRST_STAND_IN + u32::from(*byte))));
    }
    text
}

/// Returns whether a file begins with a byte order mark, which [`decode`] removes.
pub fn has_byte_order_mark(bytes: &[u8]) -> bool {
    Encoding::for_bom(bytes).is_some()
}

/// Returns the first line with `char`, counted from 1.
fn line_of(text: &str, char: char) -> Option<usize> {
    let (before, _) = text.split_once(char)?;
    Some(before.split('\n').count())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_and_line_ends_leave_no_trace() {
        for bytes in [
            &b"\xc3\xa9\n"[..],
            b"\xef\xbb\xbf\xc3\xa9\r\n",
            b"\xff\xfe\xe9\0\r\0\n\0",
            b"\xfe\xff\0\xe9\0\n",
        ] {
            assert_eq!(decode(bytes).strict().unwrap(), "é\n", "{bytes:?}");
        }
    }

    #[test]
    fn an_error_names_the_encoding_and_the_line() {
        let malformed = |encoding, line| NotText::Malformed { encoding, line };
        for (bytes, error) in [
            (&b"a\nb\xe9\n"[..], malformed("UTF-8", 2)),
            (b"\xff\xfea\0b", malformed("UTF-16LE", 1)),
            (b"\xe9\0\n\0", NotText::ZeroByte { line: 1 }),
        ] {
            assert_eq!(decode(bytes).strict(), Err(error));
        }
    }

    #[test]
    fn a_format_of_bytes_may_have_a_comment_in_another_encoding() {
        let text = decode(b"# caf\xe9\nport 1").lossy().unwrap();
        assert_eq!(text, "# caf\u{fffd}\nport 1");
    }
}
