//! An incremental request parser with Valkey's errors (8.0.1, networking.c `processMultibulkBuffer`
//! and `processInlineBuffer`).

use rebound_sim::scenario::unquote;
use rebound_sim::valkey::{Base, Behaviour};

use super::arg::{Arg, parse_integer};

/// `PROTO_INLINE_MAX_SIZE`
const MAX_LINE_BYTES: usize = 64 << 10;
/// `proto-max-bulk-len`. Valkey's default is 512 MB, but a session keeps every value.
const MAX_BULK_BYTES: i64 = 16 << 20;

/// A parser for the requests of one connection, whose bytes may arrive in any chunks.
#[derive(Debug, Default)]
pub struct RequestReader {
    buffer: Vec<u8>,
    /// The number of bytes of `buffer` that have been consumed.
    read: usize,
    /// The arguments of the current request. `taken` is their size, and `missing` the number still
    /// to come.
    args: Vec<Arg>,
    taken: usize,
    missing: usize,
    /// False if any two bytes count as the end of a bulk string, and any byte may follow a `\r`.
    checks_crlf: bool,
    /// True if a real server enforces its own `proto-max-bulk-len`.
    accepts_any_length: bool,
}

impl RequestReader {
    /// Creates the parser of a server with this behaviour. The default one is that of 8.0.
    pub fn new(version: &Behaviour) -> RequestReader {
        RequestReader {
            checks_crlf: version.base >= Base::V9_1,
            ..RequestReader::default()
        }
    }

    /// Checks the line end that begins `offset` bytes into the unread input (9.1.2, networking.c:3722,
    /// 3806 and 3866, `parseMultibulk`).
    fn check_crlf(&self, offset: usize) -> Result<(), String> {
        if self.checks_crlf && !self.buffer[self.read + offset..].starts_with(b"\r\n") {
            return Err("invalid CRLF in request".to_owned());
        }
        Ok(())
    }

    /// Appends received bytes.
    pub fn feed(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// Lifts the limit on an argument's length, for requests that are only observed.
    pub(crate) fn accept_any_length(&mut self) {
        self.accepts_any_length = true;
    }

    /// Returns the number of bytes that follow the last request.
    pub(crate) fn unread(&self) -> usize {
        self.buffer.len() - self.read
    }

    /// Returns the bytes held for an incomplete request.
    pub(crate) fn size(&self) -> usize {
        self.buffer.len() + self.taken
    }

    /// Returns the next complete request, which has at least one argument.
    ///
    /// # Errors
    /// The text that Valkey sends after `Protocol error: ` before it closes the connection.
    pub fn request(&mut self) -> Result<Option<Vec<Arg>>, String> {
        while self.missing > 0 || self.args.is_empty() {
            let used = match (self.missing, self.buffer.get(self.read)) {
                (_, None) => None,
                (0, Some(b'*')) => self.count()?,
                (0, Some(_)) => self.read_inline()?,
                (_, Some(_)) => self.read_bulk()?,
            };
            let Some(used) = used else {
                if self.read > 0 {
                    self.buffer = self.buffer.split_off(std::mem::take(&mut self.read));
                }
                return Ok(None);
            };
            self.read += used;
        }
        self.taken = 0;
        Ok(Some(std::mem::take(&mut self.args)))
    }

    /// Returns the bytes before `end`, once `end` and `more` further bytes have arrived.
    fn read_line(&self, (end, more): (u8, usize), what: &str) -> Result<Option<&[u8]>, String> {
        let rest = &self.buffer[self.read..];
        let mut searched = rest.iter().take(MAX_LINE_BYTES);
        match searched.position(|byte| *byte == end) {
            Some(length) => Ok((length + more < rest.len()).then(|| &rest[..length])),
            None if rest.len() >= MAX_LINE_BYTES => Err(format!("too big {what}")),
            None => Ok(None),
        }
    }

    /// Parses an array header such as `*3`. Like `read_bulk` and `read_inline`, returns the bytes
    /// consumed, or `None` if the input is incomplete.
    fn count(&mut self) -> Result<Option<usize>, String> {
        let Some(line) = self.read_line((b'\r', 1), "mbulk count string")? else {
            return Ok(None);
        };
        self.check_crlf(line.len())?;
        let used = line.len() + 2;
        let count = parse_integer(&line[1..]).filter(|count| *count <= i32::MAX.into());
        self.missing = count.ok_or("invalid multibulk length")?.max(0) as usize;
        Ok(Some(used))
    }

    /// Parses a bulk string.
    fn read_bulk(&mut self) -> Result<Option<usize>, String> {
        let Some(line) = self.read_line((b'\r', 1), "bulk count string")? else {
            return Ok(None);
        };
        let Some(length) = line.strip_prefix(b"$") else {
            let found = char::from(self.buffer[self.read]);
            return Err(format!("expected '$', got '{found}'"));
        };
        self.check_crlf(line.len())?;
        let longest = if self.accepts_any_length {
            i32::MAX.into()
        } else {
            MAX_BULK_BYTES
        };
        let length = parse_integer(length).filter(|length| (0..=longest).contains(length));
        let length = length.ok_or("invalid bulk length")? as usize;
        let start = line.len() + 2;
        let Some(bytes) = self.buffer[self.read + start..].get(..length + 2) else {
            return Ok(None);
        };
        self.check_crlf(start + length)?;
        let arg = Arg::new(&bytes[..length]);
        self.taken += arg.size();
        self.args.push(arg);
        self.missing -= 1;
        Ok(Some(start + length + 2))
    }

    /// Parses an inline command.
    fn read_inline(&mut self) -> Result<Option<usize>, String> {
        let Some(line) = self.read_line((b'\n', 0), "inline request")? else {
            return Ok(None);
        };
        let used = line.len() + 1;
        self.args = split(line).ok_or("unbalanced quotes in request")?;
        Ok(Some(used))
    }
}

/// `sdssplitargs` (8.0.1, sds.c). 9.0 lets an argument continue after a closing quote, which is not
/// implemented.
fn split(line: &[u8]) -> Option<Vec<Arg>> {
    let mut args = Vec::new();
    let mut rest = line.trim_ascii();
    while !rest.is_empty() {
        let ends = |byte: &u8| byte.is_ascii_whitespace() || b"\"'".contains(byte);
        let (bare, after) = rest.split_at(rest.iter().position(ends).unwrap_or(rest.len()));
        let mut arg = bare.to_vec();
        rest = match after {
            [quote @ (b'"' | b'\''), inside @ ..] => unquote(*quote, inside, &mut arg)?,
            _ => after,
        };
        if !rest.first().is_none_or(u8::is_ascii_whitespace) {
            return None;
        }
        rest = rest.trim_ascii_start();
        args.push(Arg::new(arg));
    }
    Some(args)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_ends_are_checked_from_9_1() {
        for request in ["*1\r?$1\r\nx\r\n", "*1\r\n$1\r?x\r\n", "*1\r\n$1\r\nx?\n"] {
            let parse = |version| {
                let mut reader = RequestReader::new(Behaviour::named(version).unwrap());
                reader.feed(request.as_bytes());
                reader.request()
            };
            assert_eq!(parse("9.0"), Ok(Some(vec![Arg::new("x")])));
            assert_eq!(parse("9.1"), Err("invalid CRLF in request".to_owned()));
        }
    }
}
