//! One word of a request: any bytes.

use std::borrow::Cow;
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A command's name, a key or a value. Copies share their bytes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(from = "Written", into = "Written")]
pub struct Word(Arc<[u8]>);

/// A word in JSON: text if it is UTF-8, otherwise its bytes.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected a text or a list of bytes")]
enum Written {
    Text(String),
    Bytes(Vec<u8>),
}

impl From<Written> for Word {
    fn from(written: Written) -> Word {
        match written {
            Written::Text(text) => Word::new(text),
            Written::Bytes(bytes) => Word::new(bytes),
        }
    }
}

impl From<Word> for Written {
    fn from(word: Word) -> Written {
        let text = String::from_utf8(word.to_vec());
        text.map_or_else(|error| Written::Bytes(error.into_bytes()), Written::Text)
    }
}

impl Word {
    /// A copy of these bytes.
    pub fn new(bytes: impl AsRef<[u8]>) -> Word {
        Word(bytes.as_ref().into())
    }

    /// Bytes that it takes in memory, roughly.
    pub(crate) fn size(&self) -> usize {
        self.len() + 48
    }

    /// Whether it is this keyword, in any case.
    pub(crate) fn is(&self, keyword: &str) -> bool {
        self.eq_ignore_ascii_case(keyword.as_bytes())
    }

    /// Its first 128 bytes, as errors quote it.
    pub(crate) fn quoted(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(&self[..self.len().min(128)])
    }

    /// The same in small letters, to be compared with keywords.
    pub(crate) fn keyword(&self) -> String {
        self.quoted().to_ascii_lowercase()
    }

    /// The integer that it is.
    pub(crate) fn integer(&self) -> Option<i64> {
        integer(self)
    }
}

/// `string2ll` (8.0.1, util.c): an integer has one spelling, without `+` or leading zeros.
pub(super) fn integer(bytes: &[u8]) -> Option<i64> {
    let number: i64 = str::from_utf8(bytes).ok()?.parse().ok()?;
    (number.to_string().as_bytes() == bytes).then_some(number)
}

impl Deref for Word {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0
    }
}

/// Its beginning, in characters that are safe to print.
impl fmt::Display for Word {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (shown, rest) = self.split_at(self.len().min(40));
        let more = if rest.is_empty() { "" } else { "…" };
        write!(f, "{}{more}", shown.escape_ascii())
    }
}
