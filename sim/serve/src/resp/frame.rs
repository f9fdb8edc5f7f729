//! Replies and their encoding in RESP2 and RESP3 (8.0.1, networking.c `addReply…`).

use std::fmt::Display;

use super::Arg;
use rebound_sim::scenario::escape;

/// The protocol version of a connection.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Protocol {
    #[default]
    Resp2 = 2,
    Resp3 = 3,
}

/// A reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Frame {
    Status(&'static str),
    /// The text without the leading `-`.
    Error(String),
    Integer(i64),
    Bulk(Arg),
    /// Human-readable text, such as that of `INFO`.
    Verbatim(String),
    Null,
    NullArray,
    Array(Vec<Frame>),
    Set(Vec<Frame>),
    Map(Vec<(&'static str, Frame)>),
    Push(Vec<Frame>),
    /// Consecutive replies. `SUBSCRIBE` has one for each channel.
    Several(Vec<Frame>),
}

impl Frame {
    pub(crate) const OK: Frame = Frame::Status("OK");

    /// Creates a bulk string.
    pub(crate) fn text(text: impl Display) -> Frame {
        Frame::Bulk(Arg::new(text.to_string()))
    }

    /// Creates an integer, saturating at `i64::MAX`.
    pub(crate) fn number(number: impl TryInto<i64>) -> Frame {
        Frame::Integer(number.try_into().unwrap_or(i64::MAX))
    }

    pub(crate) fn array(items: impl IntoIterator<Item = Frame>) -> Frame {
        Frame::Array(items.into_iter().collect())
    }

    /// Returns the approximate size in bytes, in memory or on the wire.
    pub(crate) fn size(&self) -> usize {
        let inside = match self {
            Frame::Status(_) | Frame::Integer(_) | Frame::Null | Frame::NullArray => 0,
            Frame::Error(text) | Frame::Verbatim(text) => text.len(),
            Frame::Bulk(arg) => arg.len(),
            Frame::Array(items)
            | Frame::Set(items)
            | Frame::Push(items)
            | Frame::Several(items) => items.iter().map(Frame::size).sum(),
            Frame::Map(pairs) => pairs.iter().map(|(_, value)| value.size()).sum(),
        };
        size_of::<Frame>() + inside
    }

    /// Appends the encoded frame to `out`.
    pub(crate) fn encode(&self, protocol: Protocol, out: &mut Vec<u8>) {
        let mut many = |sign: char, items: &[Frame]| {
            line(out, sign, items.len());
            items.iter().for_each(|item| item.encode(protocol, out));
        };
        match (self, protocol) {
            (Frame::Array(items), _)
            | (Frame::Set(items) | Frame::Push(items), Protocol::Resp2) => {
                many('*', items);
            }
            (Frame::Set(items), Protocol::Resp3) => many('~', items),
            (Frame::Push(items), Protocol::Resp3) => many('>', items),
            (Frame::Status(text), _) => line(out, '+', text),
            (Frame::Error(text), _) => line(out, '-', text.replace(['\r', '\n'], " ")),
            (Frame::Integer(number), _) => line(out, ':', number),
            (Frame::Bulk(arg), _) => blob(out, '$', arg),
            (Frame::Verbatim(text), Protocol::Resp2) => blob(out, '$', text.as_bytes()),
            (Frame::Verbatim(text), Protocol::Resp3) => {
                blob(out, '=', format!("txt:{text}").as_bytes());
            }
            (Frame::Null, Protocol::Resp2) => line(out, '$', -1),
            (Frame::NullArray, Protocol::Resp2) => line(out, '*', -1),
            (Frame::Null | Frame::NullArray, Protocol::Resp3) => line(out, '_', ""),
            (Frame::Several(items), _) => items.iter().for_each(|item| item.encode(protocol, out)),
            (Frame::Map(pairs), _) => {
                match protocol {
                    Protocol::Resp2 => line(out, '*', 2 * pairs.len()),
                    Protocol::Resp3 => line(out, '%', pairs.len()),
                }
                for (key, value) in pairs {
                    blob(out, '$', key.as_bytes());
                    value.encode(protocol, out);
                }
            }
        }
    }

    /// Returns a short description for a story.
    pub(crate) fn summary(&self) -> String {
        match self {
            Frame::Status(text) => format!("+{text}"),
            Frame::Error(text) => format!("-{}", escape(text)),
            Frame::Integer(number) => format!(":{number}"),
            Frame::Bulk(arg) => format!("\"{arg}\""),
            Frame::Verbatim(_) => "a text".to_owned(),
            Frame::Null | Frame::NullArray => "nil".to_owned(),
            Frame::Array(items) | Frame::Set(items) => format!("an array of {}", items.len()),
            Frame::Map(pairs) => format!("a map of {}", pairs.len()),
            Frame::Push(_) | Frame::Several(_) => "a confirmation".to_owned(),
        }
    }
}

/// Converts to a bulk string or nil.
impl From<Option<Arg>> for Frame {
    fn from(value: Option<Arg>) -> Frame {
        value.map_or(Frame::Null, Frame::Bulk)
    }
}

fn line(out: &mut Vec<u8>, sign: char, text: impl Display) {
    out.extend_from_slice(format!("{sign}{text}\r\n").as_bytes());
}

fn blob(out: &mut Vec<u8>, sign: char, bytes: &[u8]) {
    line(out, sign, bytes.len());
    out.extend_from_slice(bytes);
    out.extend_from_slice(b"\r\n");
}
