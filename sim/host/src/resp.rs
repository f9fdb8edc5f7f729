//! The RESP2 codec: encodes commands and decodes replies.

use crate::reply::Resp;
use redis_protocol::resp2::decode::decode;
use redis_protocol::resp2::types::OwnedFrame;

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
        if self.buffer.is_empty() {
            return Ok(None);
        }
        match decode(&self.buffer) {
            Ok(None) => Ok(None),
            Ok(Some((frame, length))) => {
                self.buffer.drain(..length);
                Ok(Some(frame_to_resp(frame)))
            }
            Err(error) => {
                let start = &self.buffer[..self.buffer.len().min(60)];
                let start = String::from_utf8_lossy(start).escape_debug().to_string();
                Err(format!("found \"{start}\", expected RESP ({error})"))
            }
        }
    }
}

fn frame_to_resp(frame: OwnedFrame) -> Resp {
    match frame {
        OwnedFrame::SimpleString(bytes) => {
            Resp::Simple(String::from_utf8_lossy(&bytes).into_owned())
        }
        OwnedFrame::Error(text) => Resp::Error(text),
        OwnedFrame::Integer(number) => Resp::Int(number),
        OwnedFrame::BulkString(bytes) => Resp::Bulk(bytes),
        OwnedFrame::Array(frames) => Resp::Array(frames.into_iter().map(frame_to_resp).collect()),
        OwnedFrame::Null => Resp::Nil,
    }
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
