//! Replies and their encoding in RESP2 and RESP3 (8.0.1, networking.c `addReply…`).

use std::fmt::Display;

use super::Arg;
use rebound_sim::scenario::escape;
use rebound_sim::text::{mask_secrets, words_before_credentials};

/// The protocol version of a connection.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum RespVersion {
    #[default]
    Resp2 = 2,
    Resp3 = 3,
}

/// A reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RespFrame {
    Status(&'static str),
    /// The text without the leading `-`.
    Error(String),
    Integer(i64),
    Bulk(Arg),
    /// Human-readable text, such as that of `INFO`.
    Verbatim(String),
    Null,
    NullArray,
    Array(Vec<RespFrame>),
    Set(Vec<RespFrame>),
    Map(Vec<(&'static str, RespFrame)>),
    Push(Vec<RespFrame>),
    /// Consecutive replies. `SUBSCRIBE` has one for each channel.
    Several(Vec<RespFrame>),
}

impl RespFrame {
    pub(crate) const OK: RespFrame = RespFrame::Status("OK");

    /// Creates a bulk string.
    pub(crate) fn text(text: impl Display) -> RespFrame {
        RespFrame::Bulk(Arg::new(text.to_string()))
    }

    /// Creates an integer, saturating at `i64::MAX`.
    pub(crate) fn number(number: impl TryInto<i64>) -> RespFrame {
        RespFrame::Integer(number.try_into().unwrap_or(i64::MAX))
    }

    pub(crate) fn array(items: impl IntoIterator<Item = RespFrame>) -> RespFrame {
        RespFrame::Array(items.into_iter().collect())
    }

    /// Returns the approximate size in bytes, in memory or on the wire.
    pub(crate) fn size(&self) -> usize {
        let inside = match self {
            RespFrame::Status(_)
            | RespFrame::Integer(_)
            | RespFrame::Null
            | RespFrame::NullArray => 0,
            RespFrame::Error(text) | RespFrame::Verbatim(text) => text.len(),
            RespFrame::Bulk(arg) => arg.len(),
            RespFrame::Array(items)
            | RespFrame::Set(items)
            | RespFrame::Push(items)
            | RespFrame::Several(items) => items.iter().map(RespFrame::size).sum(),
            RespFrame::Map(pairs) => pairs.iter().map(|(_, value)| value.size()).sum(),
        };
        size_of::<RespFrame>() + inside
    }

    /// Appends the encoded frame to `out`.
    pub(crate) fn encode(&self, protocol: RespVersion, out: &mut Vec<u8>) {
        let mut write_aggregate = |sign: char, items: &[RespFrame]| {
            write_line(out, sign, items.len());
            for item in items {
                item.encode(protocol, out);
            }
        };

        match (self, protocol) {
            (RespFrame::Array(items), _)
            | (RespFrame::Set(items) | RespFrame::Push(items), RespVersion::Resp2) => {
                write_aggregate('*', items);
            }
            (RespFrame::Set(items), RespVersion::Resp3) => write_aggregate('~', items),
            (RespFrame::Push(items), RespVersion::Resp3) => write_aggregate('>', items),
            (RespFrame::Status(text), _) => write_line(out, '+', text),
            (RespFrame::Error(text), _) => write_line(out, '-', text.replace(['\r', '\n'], " ")),
            (RespFrame::Integer(number), _) => write_line(out, ':', number),
            (RespFrame::Bulk(arg), _) => write_blob(out, '$', arg),
            (RespFrame::Verbatim(text), RespVersion::Resp2) => {
                write_blob(out, '$', text.as_bytes())
            }
            (RespFrame::Verbatim(text), RespVersion::Resp3) => {
                write_blob(out, '=', format!("txt:{text}").as_bytes());
            }
            (RespFrame::Null, RespVersion::Resp2) => write_line(out, '$', -1),
            (RespFrame::NullArray, RespVersion::Resp2) => write_line(out, '*', -1),
            (RespFrame::Null | RespFrame::NullArray, RespVersion::Resp3) => {
                write_line(out, '_', "")
            }
            (RespFrame::Several(items), _) => {
                for item in items {
                    item.encode(protocol, out);
                }
            }
            (RespFrame::Map(pairs), _) => {
                match protocol {
                    RespVersion::Resp2 => write_line(out, '*', 2 * pairs.len()),
                    RespVersion::Resp3 => write_line(out, '%', pairs.len()),
                }
                for (key, value) in pairs {
                    write_blob(out, '$', key.as_bytes());
                    value.encode(protocol, out);
                }
            }
        }
    }

    /// Returns a short description for a story.
    pub(crate) fn summary(&self) -> String {
        match self {
            RespFrame::Status(text) => format!("+{}", mask_secrets(text)),
            RespFrame::Error(text) => {
                // The checks read the error code.
                let first = text.split(' ').next().unwrap_or_default();
                let is_code = first.bytes().all(|byte| byte.is_ascii_uppercase());
                let (code, message) = text.split_at(if is_code { first.len() } else { 0 });
                let message = without_echoed_credentials(message);
                format!("-{code}{}", escape(&mask_secrets(&message)))
            }
            RespFrame::Integer(number) => format!(":{}", mask_secrets(&number.to_string())),
            RespFrame::Bulk(arg) => format!("\"{arg}\""),
            RespFrame::Verbatim(_) => "a text".to_owned(),
            RespFrame::Null | RespFrame::NullArray => "nil".to_owned(),
            RespFrame::Array(items) | RespFrame::Set(items) => {
                format!("an array of {}", items.len())
            }
            RespFrame::Map(pairs) => format!("a map of {}", pairs.len()),
            RespFrame::Push(_) | RespFrame::Several(_) => "a confirmation".to_owned(),
        }
    }
}

/// Cuts an error's message where it begins to quote the credentials of its request, as the error
/// for an unknown command does.
fn without_echoed_credentials(message: &str) -> String {
    const QUOTES: [char; 2] = ['\'', '`'];

    let words: Vec<&str> = message.split(' ').collect();
    let bare = words
        .iter()
        .map(|word| word.trim_end_matches(',').trim_matches(QUOTES).as_bytes());
    let harmless = words_before_credentials(bare).unwrap_or(words.len());

    match (harmless..words.len()).find(|&index| words[index].starts_with(QUOTES)) {
        Some(first_quoted) => format!("{} …", words[..first_quoted].join(" ")),
        None => message.to_owned(),
    }
}

/// Converts to a bulk string or nil.
impl From<Option<Arg>> for RespFrame {
    fn from(value: Option<Arg>) -> RespFrame {
        value.map_or(RespFrame::Null, RespFrame::Bulk)
    }
}

fn write_line(out: &mut Vec<u8>, sign: char, text: impl Display) {
    out.extend_from_slice(format!("{sign}{text}\r\n").as_bytes());
}

fn write_blob(out: &mut Vec<u8>, sign: char, bytes: &[u8]) {
    write_line(out, sign, bytes.len());
    out.extend_from_slice(bytes);
    out.extend_from_slice(b"\r\n");
}
