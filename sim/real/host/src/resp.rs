//! The RESP codec: encodes commands, splits replies into tokens, and decodes those of RESP2.

use crate::reply::Resp;

/// Encodes a command.
pub fn encode(words: &[impl AsRef<str>]) -> Vec<u8> {
    encode_bytes(words.iter().map(|word| word.as_ref().as_bytes()))
}

/// Encodes a command whose arguments need not be text.
pub(crate) fn encode_bytes<'a>(words: impl ExactSizeIterator<Item = &'a [u8]>) -> Vec<u8> {
    const TYPICAL_BYTES: usize = 64;
    let mut bytes = Vec::with_capacity(TYPICAL_BYTES);
    push_header(&mut bytes, b'*', words.len());
    for word in words {
        push_header(&mut bytes, b'$', word.len());
        bytes.extend_from_slice(word);
        bytes.extend_from_slice(b"\r\n");
    }
    bytes
}

/// Appends a type byte and a length, without the cost of `write!`.
fn push_header(bytes: &mut Vec<u8>, kind: u8, length: usize) {
    bytes.push(kind);
    let places = (0..=length.max(1).ilog10()).rev();
    bytes.extend(places.map(|place| b'0' + (length / 10_usize.pow(place) % 10) as u8));
    bytes.extend_from_slice(b"\r\n");
}

/// A header or a scalar of RESP2 or RESP3. The elements of an aggregate follow its header.
#[derive(Copy, Clone, Debug)]
pub struct RawRespToken<'a> {
    /// The type byte, such as `+` or `$`.
    pub kind: u8,
    /// The rest of the line, or the contents of a blob.
    pub text: &'a [u8],
    pub is_blob: bool,
    /// The number of values that belong to it.
    pub children: usize,
}

impl<'a> RawRespToken<'a> {
    /// Splits the first token off `bytes`, if all of it has arrived.
    pub fn split_off(bytes: &mut &'a [u8]) -> Option<RawRespToken<'a>> {
        let (&kind, line) = bytes.split_first()?;
        let end = line.windows(2).position(|pair| pair == b"\r\n")?;
        let mut text = &line[..end];
        let mut rest = &line[end + 2..];

        // A null has the length -1, which does not parse.
        let length = parse_number::<usize>(text);
        let is_blob = matches!(kind, b'$' | b'=' | b'!') && length.is_some();
        let children = match (kind, length.unwrap_or(0)) {
            (_, length) if is_blob => {
                text = rest.get(..length)?;
                rest = rest.get(length.checked_add(2)?..)?;
                0
            }
            (b'*' | b'~' | b'>', count) => count,
            (b'%', count) => count.saturating_mul(2),
            // Attributes precede the value that they describe.
            (b'|', count) => count.saturating_mul(2).saturating_add(1),
            _ => 0,
        };

        *bytes = rest;
        Some(RawRespToken {
            kind,
            text,
            is_blob,
            children,
        })
    }
}

pub(crate) fn parse_number<T: std::str::FromStr>(digits: &[u8]) -> Option<T> {
    str::from_utf8(digits).ok()?.parse().ok()
}

/// An incremental splitter of RESP2, RESP3 and inline commands, which does not decode them.
#[derive(Debug, Default)]
pub(crate) struct RespFrameSplitter {
    buffer: Vec<u8>,
    /// The part of the next frame that has been scanned.
    scanned: std::ops::Range<usize>,
    /// The tokens that this part announces, and that have yet to be scanned.
    missing_tokens: usize,
}

impl RespFrameSplitter {
    pub(crate) fn push(&mut self, bytes: &[u8]) {
        self.buffer.drain(..self.scanned.start);
        self.scanned = 0..self.scanned.len();
        self.buffer.extend_from_slice(bytes);
    }

    /// Returns the bytes after the last frame.
    pub(crate) fn unread(&self) -> &[u8] {
        &self.buffer[self.scanned.start..]
    }

    /// Discards bytes between two frames.
    pub(crate) fn skip(&mut self, count: usize) {
        self.scanned = self.scanned.start + count..self.scanned.start + count;
    }

    /// Returns the tokens of the next frame, if all of it has arrived.
    pub(crate) fn next_frame(&mut self) -> Option<impl Iterator<Item = RawRespToken<'_>> + Clone> {
        while self.scanned.is_empty() || self.missing_tokens > 0 {
            let mut rest = &self.buffer[self.scanned.end..];
            let children = RawRespToken::split_off(&mut rest)?.children;
            self.missing_tokens = self
                .missing_tokens
                .saturating_sub(1)
                .saturating_add(children);
            self.scanned.end = self.buffer.len() - rest.len();
        }
        let mut frame = &self.buffer[self.scanned.clone()];
        self.scanned.start = self.scanned.end;
        Some(std::iter::from_fn(move || {
            RawRespToken::split_off(&mut frame)
        }))
    }
}

/// An incremental decoder of replies or requests.
#[derive(Debug, Default)]
pub struct RespDecoder {
    buffer: Vec<u8>,
}

impl RespDecoder {
    /// Appends received bytes.
    pub fn push(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// Returns the next frame, if all of it has arrived.
    ///
    /// # Errors
    /// If the bytes are not RESP2. The message quotes them.
    pub fn next_frame(&mut self) -> Result<Option<Resp>, String> {
        // A server that prepares a snapshot sends newlines to keep the link alive.
        while self.buffer.first().is_some_and(|byte| *byte == b'\n') {
            self.buffer.remove(0);
        }
        let mut rest = &self.buffer[..];
        match decode(&mut rest) {
            Ok(frame) => {
                self.buffer.drain(..self.buffer.len() - rest.len());
                Ok(Some(frame))
            }
            Err(DecodeFailure::Incomplete) => Ok(None),
            Err(DecodeFailure::Invalid) => {
                let start = &self.buffer[..self.buffer.len().min(60)];
                let start = String::from_utf8_lossy(start).escape_debug().to_string();
                Err(format!("found \"{start}\", expected RESP"))
            }
        }
    }
}

enum DecodeFailure {
    Incomplete,
    Invalid,
}

/// Splits the first RESP2 value off `bytes`.
fn decode(bytes: &mut &[u8]) -> Result<Resp, DecodeFailure> {
    // Another protocol may never send the end of a line.
    if !matches!(bytes.first(), None | Some(b'+' | b'-' | b':' | b'$' | b'*')) {
        return Err(DecodeFailure::Invalid);
    }
    let token = RawRespToken::split_off(bytes).ok_or(DecodeFailure::Incomplete)?;
    let text = || String::from_utf8_lossy(token.text).into_owned();
    Ok(match token.kind {
        b'+' => Resp::Simple(text()),
        b'-' => Resp::Error(text()),
        b':' => Resp::Int(parse_number(token.text).ok_or(DecodeFailure::Invalid)?),
        b'$' if token.is_blob => Resp::Bulk(token.text.to_vec()),
        b'$' | b'*' if token.text == b"-1" => Resp::Nil,
        b'*' if token.children > 0 || token.text == b"0" => Resp::Array(
            (0..token.children)
                .map(|_| decode(bytes))
                .collect::<Result<_, _>>()?,
        ),
        _ => return Err(DecodeFailure::Invalid),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replies_come_out_whole_however_they_come_in() {
        let bytes = b"\n+OK\r\n$3\r\nabc\r\n-ERR no\r\n*2\r\n:1\r\n$-1\r\n";
        let mut decoder = RespDecoder::default();
        let mut found = Vec::new();
        for byte in bytes {
            decoder.push(&[*byte]);
            while let Some(reply) = decoder.next_frame().expect("RESP") {
                found.push(reply);
            }
        }
        let expected = vec![
            Resp::Simple("OK".to_owned()),
            Resp::Bulk(b"abc".to_vec()),
            Resp::Error("ERR no".to_owned()),
            Resp::Array(vec![Resp::Int(1), Resp::Nil]),
        ];
        assert_eq!(found, expected);
    }

    #[test]
    fn what_is_not_resp_is_quoted() {
        let mut decoder = RespDecoder::default();
        decoder.push(b"HTTP/1.1 400 Bad Request\r\n");
        let error = decoder.next_frame().expect_err("no RESP");
        assert!(error.contains("HTTP/1.1 400"), "{error}");
        for bytes in ["?", ":one\r\n", "$-2\r\n", "*x\r\n", "*1\r\n%0\r\n"] {
            let mut decoder = RespDecoder::default();
            decoder.push(bytes.as_bytes());
            assert!(decoder.next_frame().is_err(), "{bytes:?}");
        }
    }

    #[test]
    fn commands_are_arrays() {
        let words = ["GET".to_owned(), "1".to_owned()];
        assert_eq!(encode(&words), b"*2\r\n$3\r\nGET\r\n$1\r\n1\r\n");
        let long = "x".repeat(105);
        let expected = format!("*2\r\n$0\r\n\r\n$105\r\n{long}\r\n");
        assert_eq!(encode(&["", &long]), expected.as_bytes());
    }
}
