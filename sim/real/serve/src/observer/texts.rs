//! The short texts by which stories and findings quote requests, keys and replies.

use std::fmt::Write;

use rebound_engine::{PackedRows, Time};
use rebound_sim::text::words_before_credentials;
use rebound_sim::valkey::ExternalRequestId;

use super::AttemptId;
use crate::resp::Arg;

/// The number of words that a request's text shows.
const SHOWN_WORDS: usize = 4;

/// The texts and the origin of every request. All texts are escaped, so none has a line break.
#[derive(Debug, Default)]
pub(crate) struct RequestTexts {
    /// By request: its connection, its attempt plus one, and the offset of its two lines.
    rows: PackedRows<3>,
    /// A line for each request, and one for its key.
    request_lines: String,
    /// By request: the offset of its reply's line, or `u32::MAX`.
    reply_offsets: Vec<u32>,
    reply_lines: String,
    /// By request: the time at which it was sent, and that of its reply or [`Time::NEVER`].
    times: Vec<(Time, Time)>,
    last_reply_offset: usize,
}

impl RequestTexts {
    pub(crate) fn next_id(&self) -> ExternalRequestId {
        ExternalRequestId(self.reply_offsets.len() as u32)
    }

    pub(super) fn push(
        &mut self,
        now: Time,
        connection: u32,
        attempt: Option<AttemptId>,
        args: &[Arg],
        key: Option<&Arg>,
    ) {
        let lines = &mut self.request_lines;
        let attempt = attempt.map_or(0, |id| id + 1);
        self.rows
            .push([connection.into(), attempt.into(), lines.len() as u64]);
        self.reply_offsets.push(u32::MAX);
        self.times.push((now, Time::NEVER));

        let first_words = args.iter().take(SHOWN_WORDS).map(|arg| &**arg);
        let shown = words_before_credentials(first_words).unwrap_or(SHOWN_WORDS);
        for (index, arg) in args.iter().take(shown).enumerate() {
            let gap = if index > 0 { " " } else { "" };
            write!(lines, "{gap}{arg}").expect("a string accepts any text");
        }
        if args.is_empty() {
            lines.push_str("bytes that are not RESP");
        } else if args.len() > shown {
            lines.push_str(" …");
        }

        lines.extend(["\n", &key.map(Arg::to_string).unwrap_or_default(), "\n"]);
    }

    pub(super) fn set_reply(&mut self, now: Time, request: ExternalRequestId, text: &str) {
        self.times[request.0 as usize].1 = now;
        // Most replies repeat the one before them.
        if self.reply_lines[self.last_reply_offset..].strip_suffix('\n') != Some(text) {
            self.last_reply_offset = self.reply_lines.len();
            self.reply_lines.extend([text, "\n"]);
        }
        self.reply_offsets[request.0 as usize] =
            self.last_reply_offset.try_into().unwrap_or(u32::MAX);
    }

    pub(crate) fn times(&self, request: ExternalRequestId) -> Option<(Time, Time)> {
        self.times.get(request.0 as usize).copied()
    }

    pub(crate) fn connection_of(&self, request: ExternalRequestId) -> u32 {
        self.rows.get(request.0 as usize).expect("it was sent")[0] as u32
    }

    /// Returns the attempt that a request is a part of, unless it is housekeeping.
    pub(crate) fn attempt_of(&self, request: ExternalRequestId) -> Option<AttemptId> {
        (self.rows.get(request.0 as usize)?[1] as u32).checked_sub(1)
    }

    fn request_line(&self, request: ExternalRequestId, index: usize) -> Option<&str> {
        let [.., offset] = self.rows.get(request.0 as usize)?;
        self.request_lines[offset as usize..].lines().nth(index)
    }

    pub(crate) fn request(&self, request: ExternalRequestId) -> Option<&str> {
        self.request_line(request, 0)
    }

    /// Returns a request's first key or channel.
    pub(crate) fn key(&self, request: ExternalRequestId) -> Option<&str> {
        self.request_line(request, 1).filter(|key| !key.is_empty())
    }

    pub(crate) fn reply(&self, request: ExternalRequestId) -> Option<&str> {
        let offset = *self.reply_offsets.get(request.0 as usize)?;
        self.reply_lines.get(offset as usize..)?.lines().next()
    }
}
