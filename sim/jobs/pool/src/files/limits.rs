//! Limits on input, so that no file can exhaust memory.
//!
//! Size alone is not enough for JSON: `0,` takes two bytes in a file and 32 in memory, and an object
//! can take 600.

use std::io::{self, Read};

/// The size limit of an input, in bytes.
const MAX_BYTES: usize = 256 << 20;
/// The limit on JSON values. A comparison's checkpoint of the greatest size has fewer.
const MAX_VALUES: usize = 20_000_000;
/// The limit on JSON objects.
const MAX_OBJECTS: usize = 4_000_000;
/// More than the length of any field name that is looked for.
const MAX_FIELD_BYTES: usize = 64;

/// A reader that fails as soon as its input exceeds a limit.
#[derive(Debug)]
pub(crate) struct BoundedReader<R> {
    inner: R,
    bytes: usize,
    /// `None` if the input is not JSON.
    json: Option<JsonTokenCounts>,
}

impl<R: Read> BoundedReader<R> {
    /// Limits the size of `inner`.
    pub(super) fn text(inner: R) -> BoundedReader<R> {
        BoundedReader {
            inner,
            bytes: 0,
            json: None,
        }
    }

    /// Limits the size of `inner`, and the number of its JSON values and objects.
    pub(crate) fn json(inner: R) -> BoundedReader<R> {
        BoundedReader::json_log(inner, None)
    }

    /// Like [`json`](Self::json), but the limits apply to each element of the top-level array
    /// `log_field` separately.
    pub(super) fn json_log(inner: R, log_field: Option<&'static str>) -> BoundedReader<R> {
        let counts = JsonTokenCounts {
            log_field,
            ..JsonTokenCounts::default()
        };
        BoundedReader {
            json: Some(counts),
            ..BoundedReader::text(inner)
        }
    }
}

impl<R: Read> Read for BoundedReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.inner.read(buffer)?;
        self.bytes += length;
        if self.bytes > MAX_BYTES {
            let why = format!("it is larger than {} MiB", MAX_BYTES >> 20);
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, why));
        }
        if let Some(counts) = &mut self.json {
            counts.add(&buffer[..length])?;
            if std::mem::take(&mut counts.has_restarted) {
                self.bytes = 0;
            }
        }
        Ok(length)
    }
}

/// The tokens of a JSON text so far. The text is not validated.
#[derive(Debug, Default)]
struct JsonTokenCounts {
    /// The places where a nested value can begin.
    values: usize,
    objects: usize,
    in_string: bool,
    is_escaped: bool,
    depth: usize,
    /// The top-level field at each of whose elements the counts restart.
    log_field: Option<&'static str>,
    /// The start of the latest top-level string. Inside a field, that is the field's name.
    field: Vec<u8>,
    has_restarted: bool,
}

impl JsonTokenCounts {
    fn is_in_log(&self) -> bool {
        self.log_field.map(str::as_bytes) == Some(&self.field)
    }

    /// Counts the values and objects in the next `bytes` of a JSON text, without parsing it.
    fn add(&mut self, bytes: &[u8]) -> io::Result<()> {
        for byte in bytes {
            match byte {
                _ if self.is_escaped => self.is_escaped = false,
                b'"' => {
                    self.in_string = !self.in_string;
                    if self.in_string && self.depth == 1 {
                        self.field.clear();
                    }
                }
                _ if self.in_string => {
                    self.is_escaped = *byte == b'\\';
                    if self.depth == 1 && self.field.len() < MAX_FIELD_BYTES {
                        self.field.push(*byte);
                    }
                }
                // The limits apply to each element of the top-level array `log_field`, not to the
                // whole.
                b',' if self.depth == 2 && self.is_in_log() => {
                    self.values = 0;
                    self.objects = 0;
                    self.has_restarted = true;
                }
                b',' => self.values += 1,
                b'[' | b'{' => {
                    self.values += 1;
                    self.objects += usize::from(*byte == b'{');
                    self.depth += 1;
                }
                b']' | b'}' => self.depth = self.depth.saturating_sub(1),
                _ => {}
            }
        }

        for (count, limit, what) in [
            (self.values, MAX_VALUES, "values"),
            (self.objects, MAX_OBJECTS, "objects"),
        ] {
            if count > limit {
                let why = format!("it has more than {} million JSON {what}", limit / 1_000_000);
                return Err(io::Error::new(io::ErrorKind::FileTooLarge, why));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_hide_their_punctuation_across_chunks() {
        let mut counts = JsonTokenCounts::default();
        for byte in br#"{"a\",{": [1, "\\", {"[": 2}]}"#.chunks(1) {
            counts.add(byte).unwrap();
        }
        assert_eq!((counts.values, counts.objects), (5, 2));
    }

    #[test]
    fn only_the_elements_of_the_log_are_limited_separately() {
        let counts = |text: &str| {
            let mut reader = BoundedReader::json_log(text.as_bytes(), Some("steps"));
            io::copy(&mut reader, &mut io::sink()).unwrap();
            let counts = reader.json.unwrap();
            (reader.bytes, counts.values, counts.objects)
        };
        assert_eq!(counts(r#"{"a": 1, "steps": [{}, {}, {}]}"#), (0, 1, 1));
        assert_eq!(counts(r#"{"steps": [[0, 0, 0]]}"#), (22, 5, 1));
        assert_eq!(counts(r#"{"steps": [], "a": [0, 0]}"#), (26, 5, 1));
        assert_eq!(counts(r#"{"a": {"steps": [0, 0]}}"#), (24, 4, 2));
    }

    #[test]
    fn an_endless_input_is_refused_at_the_first_limit() {
        for (byte, why) in [
            (b' ', "it is larger than 256 MiB"),
            (b',', "it has more than 20 million JSON values"),
            (b'{', "it has more than 4 million JSON objects"),
        ] {
            let mut reader = BoundedReader {
                inner: io::repeat(byte),
                bytes: MAX_BYTES - 100_000,
                json: Some(JsonTokenCounts {
                    values: MAX_VALUES - 50_000,
                    objects: MAX_OBJECTS - 10_000,
                    ..JsonTokenCounts::default()
                }),
            };
            let error = io::copy(&mut reader, &mut io::sink()).unwrap_err();
            assert_eq!(error.to_string(), why);
        }
    }
}
