//! Requests from bytes, with Valkey's errors (8.0.1, networking.c `processMultibulkBuffer` and
//! `processInlineBuffer`).

use super::word::{Word, integer};

/// `PROTO_INLINE_MAX_SIZE`
const LONGEST_LINE: usize = 64 << 10;
/// `proto-max-bulk-len`. Valkey's default is 512 MB, but a session keeps every value.
const LONGEST_WORD: i64 = 16 << 20;

/// Reads the requests of a connection, in whatever pieces they come.
#[derive(Debug, Default)]
pub struct Reader {
    buffer: Vec<u8>,
    /// How much of the buffer has been read.
    read: usize,
    /// The words of the request so far, what they take, and how many are missing.
    words: Vec<Word>,
    taken: usize,
    missing: usize,
}

impl Reader {
    /// Adds bytes that have come.
    pub fn feed(&mut self, bytes: &[u8]) {
        self.buffer.extend_from_slice(bytes);
    }

    /// Bytes that it holds for a request that is not complete.
    pub(crate) fn size(&self) -> usize {
        self.buffer.len() + self.taken
    }

    /// The next request, if all of it has come. It has at least one word.
    ///
    /// # Errors
    /// What Valkey says after `Protocol error: `, before it closes the connection.
    pub fn request(&mut self) -> Result<Option<Vec<Word>>, String> {
        while self.missing > 0 || self.words.is_empty() {
            let used = match (self.missing, self.buffer.get(self.read)) {
                (_, None) => None,
                (0, Some(b'*')) => self.count()?,
                (0, Some(_)) => self.inline()?,
                (_, Some(_)) => self.bulk()?,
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
        Ok(Some(std::mem::take(&mut self.words)))
    }

    /// What stands before the byte `end`, once that and `more` bytes have come.
    fn line(&self, (end, more): (u8, usize), what: &str) -> Result<Option<&[u8]>, String> {
        let rest = &self.buffer[self.read..];
        match rest.iter().take(LONGEST_LINE).position(|byte| *byte == end) {
            Some(length) => Ok((length + more < rest.len()).then(|| &rest[..length])),
            None if rest.len() >= LONGEST_LINE => Err(format!("too big {what}")),
            None => Ok(None),
        }
    }

    /// `*3`. This and the next two return how many bytes they have used, if enough have come.
    fn count(&mut self) -> Result<Option<usize>, String> {
        let Some(line) = self.line((b'\r', 1), "mbulk count string")? else {
            return Ok(None);
        };
        let used = line.len() + 2;
        let count = integer(&line[1..]).filter(|count| *count <= i32::MAX.into());
        self.missing = count.ok_or("invalid multibulk length")?.max(0) as usize;
        Ok(Some(used))
    }

    /// `$3`, and the word.
    fn bulk(&mut self) -> Result<Option<usize>, String> {
        let Some(line) = self.line((b'\r', 1), "bulk count string")? else {
            return Ok(None);
        };
        let Some(length) = line.strip_prefix(b"$") else {
            let found = char::from(self.buffer[self.read]);
            return Err(format!("expected '$', got '{found}'"));
        };
        let length = integer(length).filter(|length| (0..=LONGEST_WORD).contains(length));
        let (start, length) = (
            line.len() + 2,
            length.ok_or("invalid bulk length")? as usize,
        );
        let Some(bytes) = self.buffer[self.read + start..].get(..length + 2) else {
            return Ok(None);
        };
        let word = Word::new(&bytes[..length]);
        self.taken += word.size();
        self.words.push(word);
        self.missing -= 1;
        Ok(Some(start + length + 2))
    }

    /// A request as one types it.
    fn inline(&mut self) -> Result<Option<usize>, String> {
        let Some(line) = self.line((b'\n', 0), "inline request")? else {
            return Ok(None);
        };
        let used = line.len() + 1;
        self.words = split(line).ok_or("unbalanced quotes in request")?;
        Ok(Some(used))
    }
}

/// `sdssplitargs` (8.0.1, sds.c). That 9.0 lets a word go on after a closing quote is left out.
fn split(line: &[u8]) -> Option<Vec<Word>> {
    let (mut words, mut rest) = (Vec::new(), line.trim_ascii());
    while !rest.is_empty() {
        let ends = |byte: &u8| byte.is_ascii_whitespace() || b"\"'".contains(byte);
        let (bare, after) = rest.split_at(rest.iter().position(ends).unwrap_or(rest.len()));
        let mut word = bare.to_vec();
        rest = match after {
            [quote @ (b'"' | b'\''), inside @ ..] => unquote(*quote, inside, &mut word)?,
            _ => after,
        }
        .trim_ascii_start();
        words.push(Word::new(word));
    }
    Some(words)
}

/// Appends what stands before the closing quote, and returns what follows it.
fn unquote<'a>(quote: u8, mut rest: &'a [u8], word: &mut Vec<u8>) -> Option<&'a [u8]> {
    loop {
        let (byte, after) = match (quote, rest) {
            (b'"', [b'\\', b'x', high, low, after @ ..])
                if high.is_ascii_hexdigit() && low.is_ascii_hexdigit() =>
            {
                let digits = str::from_utf8(&rest[2..4]).ok()?;
                (u8::from_str_radix(digits, 16).ok()?, after)
            }
            (b'"', [b'\\', letter, after @ ..]) => {
                let place = b"nrtba".iter().position(|known| known == letter);
                (
                    place.map_or(*letter, |place| b"\n\r\t\x08\x07"[place]),
                    after,
                )
            }
            (b'\'', [b'\\', b'\'', after @ ..]) => (b'\'', after),
            (_, [byte, after @ ..]) if *byte == quote => {
                return after
                    .first()
                    .is_none_or(u8::is_ascii_whitespace)
                    .then_some(after);
            }
            (_, [byte, after @ ..]) => (*byte, after),
            (_, []) => return None,
        };
        word.push(byte);
        rest = after;
    }
}
