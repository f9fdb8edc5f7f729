//! A program's own account of a run: the calls that it reports, and the lines that it prints.

use std::collections::BTreeMap;
use std::ops::Range;

use rebound_engine::Time;
use rebound_sim::results::{CallCounts, ReadOrWrite, RepeatedMessage};
use rebound_sim::scenario::escape;
use rebound_sim::text::{mask_secrets, truncate};
use rebound_stored::decode;
use serde::Deserialize;
use serde_json::Value;

/// The number of characters that reports quote from a message.
const MAX_QUOTED_CHARS: usize = 200;

/// One line of the file that `REBOUND_CALLS` names.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
struct CallLine {
    call: Value,
    kind: Option<ReadOrWrite>,
    key: Option<String>,
    ok: Option<bool>,
    error: Option<String>,
}

#[derive(Debug, thiserror::Error)]
enum LineProblem {
    #[error("{}", escape(&mask_secrets(&.0.to_string())).replace(" line 1 column", " column"))]
    Syntax(#[from] serde_json::Error),
    #[error("\"call\" is neither a number nor a string")]
    BadId,
    #[error("it has not exactly one of \"kind\", \"ok\": true and \"error\"")]
    Ambiguous,
    #[error("a call with this ID is still open")]
    AlreadyOpen,
    #[error("no call with this ID is open")]
    NotOpen,
}

/// A line that is neither the start nor the end of a call.
#[derive(Debug, thiserror::Error)]
#[error(
    r#"wrote an invalid line {number} to REBOUND_CALLS, `{text}`: {problem}; expected {{"call": 7, "kind": "write", "key": "k"}} when a call starts, and {{"call": 7, "ok": true}} or {{"call": 7, "error": "…"}} when it ends"#
)]
pub(crate) struct InvalidCallLine {
    number: u64,
    text: String,
    problem: LineProblem,
}

/// A call of an application to its client library.
#[derive(Debug)]
pub(crate) struct ReportedCall {
    pub process: u32,
    pub kind: ReadOrWrite,
    pub key: Option<String>,
    pub started: Time,
    /// [`Time::NEVER`] if it is unfinished.
    pub ended: Time,
    pub error: Option<String>,
}

impl ReportedCall {
    pub(crate) fn has_succeeded(&self) -> bool {
        self.ended != Time::NEVER && self.error.is_none()
    }
}

/// The account of one program, over all its executions in a run.
#[derive(Debug, Default)]
pub(crate) struct CallerLog {
    /// In the order in which they started.
    pub calls: Vec<ReportedCall>,
    /// The indices of the open calls, by ID and process. Forked workers count alike.
    open: BTreeMap<(String, u32), usize>,
    /// The number of line ends so far, and the bytes since the last one that have not been applied.
    lines: u64,
    unread: Vec<u8>,
    last_byte: u8,
    /// The limit on a program's output bounds the size of this list.
    pub printed: Vec<(Time, String)>,
}

/// The printed lines that have one wording.
#[derive(Default)]
struct Occurrences {
    /// True if one of them precedes the period in question.
    is_ordinary: bool,
    /// The others, as indices into [`CallerLog::printed`].
    indices: Vec<usize>,
}

fn quote(text: &str) -> String {
    escape(&truncate(text.trim(), MAX_QUOTED_CHARS))
}

impl CallerLog {
    /// Prepares for a new execution, which has a new file.
    pub(crate) fn restart(&mut self) {
        (self.open, self.lines, self.unread, self.last_byte) = Default::default();
    }

    /// Reads appended bytes. A line ends with LF, CR or both, and a whole object needs no line end.
    pub(crate) fn on_call_line(
        &mut self,
        now: Time,
        process: u32,
        bytes: &[u8],
    ) -> Result<(), InvalidCallLine> {
        for &byte in bytes {
            match (std::mem::replace(&mut self.last_byte, byte), byte) {
                (b'\r', b'\n') => {}
                (_, b'\r' | b'\n') => {
                    self.read_line(now, process)?;
                    self.lines += 1;
                }
                _ => self.unread.push(byte),
            }
        }
        if self.unread.trim_ascii_end().ends_with(b"}")
            && serde_json::from_slice::<Value>(&self.unread).is_ok()
        {
            self.read_line(now, process)?;
        }
        Ok(())
    }

    fn read_line(&mut self, now: Time, process: u32) -> Result<(), InvalidCallLine> {
        let bytes = std::mem::take(&mut self.unread);
        let text = decode(&bytes).unchecked();
        let text = text.trim();
        if text.is_empty() {
            return Ok(());
        }
        self.apply(now, process, text)
            .map_err(|problem| InvalidCallLine {
                number: self.lines + 1,
                text: quote(text),
                problem,
            })
    }

    /// Applies one reported line, which either begins a call or ends it with its result.
    fn apply(&mut self, now: Time, process: u32, text: &str) -> Result<(), LineProblem> {
        let line: CallLine = serde_json::from_str(text)?;
        if !line.call.is_number() && !line.call.is_string() {
            return Err(LineProblem::BadId);
        }

        let id = line.call.to_string();
        match (line.kind, line.ok, line.error) {
            (Some(kind), None, None) => {
                if self.open.insert((id, process), self.calls.len()).is_some() {
                    return Err(LineProblem::AlreadyOpen);
                }
                self.calls.push(ReportedCall {
                    process,
                    kind,
                    key: line.key,
                    started: now,
                    ended: Time::NEVER,
                    error: None,
                });
            }
            (None, Some(true), error @ None) | (None, None | Some(false), error @ Some(_)) => {
                // In a shell script, another process may write the end.
                let of_any_process = (id.clone(), 0)..=(id.clone(), u32::MAX);
                let index = self
                    .open
                    .remove(&(id, process))
                    .or_else(|| Some(self.open.extract_if(of_any_process, |_, _| true).next()?.1));
                let call = &mut self.calls[index.ok_or(LineProblem::NotOpen)?];
                call.ended = now;
                call.error = error.as_deref().map(quote);
            }
            _ => return Err(LineProblem::Ambiguous),
        }
        Ok(())
    }

    /// Returns whether the lines were written in batches, so that their times mean nothing.
    pub(crate) fn is_buffered(&self) -> bool {
        let successes = self.calls.iter().filter(|call| call.has_succeeded());
        let instant = successes.clone().filter(|call| call.started == call.ended);
        // A call can straddle the end of a buffer.
        instant.count() * 10 > successes.count() * 9
    }

    pub(crate) fn counts(&self) -> Option<CallCounts> {
        let count =
            |holds: fn(&&ReportedCall) -> bool| self.calls.iter().filter(holds).count() as u64;
        (!self.calls.is_empty()).then(|| CallCounts {
            started: self.calls.len() as u64,
            failed: count(|call| call.error.is_some()),
            unfinished: count(|call| call.ended == Time::NEVER),
        })
    }

    /// Returns the messages that the program has printed more than once from `since` on.
    fn repeated_messages(&self, since: Time) -> impl Iterator<Item = Occurrences> {
        // Group the lines by their words, leaving out any word with a digit.
        let mut by_wording: BTreeMap<Vec<&str>, Occurrences> = BTreeMap::new();
        for (index, (time, line)) in self.printed.iter().enumerate() {
            let words: Vec<&str> = line
                .split(|letter: char| !letter.is_alphanumeric())
                .filter(|word| !word.is_empty() && !word.contains(char::is_numeric))
                .collect();
            // The frames of a stack trace outnumber its message, and so may Python's heading.
            if words.is_empty() || line.starts_with([' ', '\t']) || line.ends_with(':') {
                continue;
            }

            let occurrences = by_wording.entry(words).or_default();
            if *time < since {
                occurrences.is_ordinary = true;
            } else {
                occurrences.indices.push(index);
            }
        }

        by_wording
            .into_values()
            .filter(|line| line.indices.len() > 1)
    }

    /// Returns whether the program printed a message for the first time in `onset`, and still did
    /// so at `late` or afterwards.
    pub(crate) fn keeps_printing(&self, onset: Range<Time>, late: Time) -> bool {
        self.repeated_messages(onset.start).any(|line| {
            let mut times = line.indices.iter().map(|index| self.printed[*index].0);
            let is_new = !line.is_ordinary && times.next().is_some_and(|at| at < onset.end);
            is_new && times.any(|at| at >= late)
        })
    }

    /// Returns the most frequent line from `since` on. A line that is new since then comes before
    /// one of ordinary progress.
    pub(crate) fn most_repeated_message(&self, since: Time) -> Option<RepeatedMessage> {
        let repeated = self.repeated_messages(since);
        let most =
            repeated.max_by_key(|line| (!line.is_ordinary, line.indices.len(), line.indices[0]))?;
        Some(RepeatedMessage {
            text: quote(&self.printed[most.indices[0]].1),
            count: most.indices.len() as u64,
        })
    }
}
