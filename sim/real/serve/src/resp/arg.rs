//! The arguments of a request, which are arbitrary bytes.

use std::borrow::Cow;
use std::ops::Deref;
use std::sync::Arc;

use derive_more::Display;
use rebound_sim::text::excerpt;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An argument of a request: a command name, a key or a value.
#[derive(
    Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, Display,
)]
#[serde(from = "JsonArg", into = "JsonArg")]
#[display("{}", excerpt(self, 40))]
pub struct Arg(Arc<[u8]>);

/// An argument in JSON: a string if it is UTF-8, otherwise an array of bytes.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected a string or an array of bytes")]
enum JsonArg {
    Text(String),
    Bytes(Vec<u8>),
}

impl From<JsonArg> for Arg {
    fn from(written: JsonArg) -> Arg {
        match written {
            JsonArg::Text(text) => Arg::new(text),
            JsonArg::Bytes(bytes) => Arg::new(bytes),
        }
    }
}

impl From<Arg> for JsonArg {
    fn from(arg: Arg) -> JsonArg {
        let text = String::from_utf8(arg.to_vec());
        text.map_or_else(|error| JsonArg::Bytes(error.into_bytes()), JsonArg::Text)
    }
}

impl Arg {
    /// Creates an argument from a copy of the bytes. Clones share that copy.
    pub fn new(bytes: impl AsRef<[u8]>) -> Arg {
        Arg(bytes.as_ref().into())
    }

    /// Returns the approximate memory use in bytes.
    pub(crate) fn size(&self) -> usize {
        self.len() + 48
    }

    /// Returns true if it equals `keyword`, ignoring ASCII case.
    pub(crate) fn is_keyword(&self, keyword: &str) -> bool {
        self.eq_ignore_ascii_case(keyword.as_bytes())
    }

    /// Returns the first 128 bytes, which is what Valkey's errors quote.
    pub(crate) fn for_error_message(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(&self[..self.len().min(128)])
    }

    /// Returns the first 128 bytes in lower case, for comparison with keywords.
    pub(crate) fn to_keyword(&self) -> String {
        self.for_error_message().to_ascii_lowercase()
    }

    /// Parses the argument as an integer.
    pub(crate) fn to_integer(&self) -> Option<i64> {
        parse_integer(self)
    }
}

/// `string2ll` (8.0.1, util.c): an integer has one spelling, without `+` or leading zeros.
pub(super) fn parse_integer(bytes: &[u8]) -> Option<i64> {
    let number: i64 = str::from_utf8(bytes).ok()?.parse().ok()?;
    (number.to_string().as_bytes() == bytes).then_some(number)
}

impl Deref for Arg {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0
    }
}
