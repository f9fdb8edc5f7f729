//! A short text for one write to a connection. Each write is read alone, so that a snapshot or a
//! protocol other than RESP cannot confuse the later ones.

use std::collections::BTreeSet;

use rebound_sim::scenario::programs::journal::JournalMessage;
use rebound_sim::text::{mask_secret_bytes, truncate, words_before_credentials};

use crate::resp::RawRespToken;

const MAX_WORD_CHARS: usize = 40;
const MAX_MESSAGE_CHARS: usize = 160;

/// Summarizes the messages of one machine, without the credentials in them.
#[derive(Default)]
pub(super) struct MessageSummarizer {
    /// The senders that have announced credentials, and their receivers, which have yet to answer.
    /// A command can take several writes, as it does with the `printf` of a shell.
    within_credentials: BTreeSet<(u32, Option<u32>)>,
}

impl MessageSummarizer {
    /// Summarizes a message of `length` bytes that begins with `start`.
    pub(super) fn summarize(
        &mut self,
        sender: u32,
        receiver: Option<u32>,
        start: &[u8],
        length: usize,
    ) -> JournalMessage {
        if let Some(receiver) = receiver {
            self.within_credentials.remove(&(receiver, Some(sender)));
            self.within_credentials.remove(&(receiver, None));
        }
        if self.within_credentials.contains(&(sender, receiver)) {
            return JournalMessage::Text("…".to_owned());
        }

        let Some(write) = ParsedWrite::parse(start) else {
            return JournalMessage::Binary(length);
        };
        // The end of a long write is unknown.
        let is_cut = start.len() < length;
        if !is_cut && write.ends_within_credentials() {
            self.within_credentials.insert((sender, receiver));
        }

        let texts: Vec<String> = write.frames.iter().map(|words| join(words)).collect();
        let mut text = texts.join("; ");
        if write.has_partial_token || is_cut {
            text += " …";
        }
        JournalMessage::Text(truncate(&text, MAX_MESSAGE_CHARS))
    }
}

/// The words of the commands or replies in one write.
struct ParsedWrite {
    frames: Vec<Vec<String>>,
    /// The tokens that the last frame lacks.
    missing_tokens: usize,
    has_partial_token: bool,
}

impl ParsedWrite {
    /// Returns whether the next write may have the credentials that this one announces.
    fn ends_within_credentials(&self) -> bool {
        let words = self.frames.last().map_or(&[][..], Vec::as_slice);
        let Some(shown) = words_before_credentials(words.iter().map(String::as_bytes)) else {
            return false;
        };

        // A lone `AUTH` is one line of a command that is written line by line.
        self.missing_tokens > 0 || (shown == 1 && words.len() == 1)
    }

    /// Returns `None` for binary data.
    fn parse(start: &[u8]) -> Option<ParsedWrite> {
        let mut rest = start;
        let mut frames: Vec<Vec<String>> = Vec::new();
        let mut missing_tokens: usize = 0;

        while let Some(token) = RawRespToken::split_off(&mut rest) {
            let words = words_of(token, missing_tokens == 0)?;
            match frames.last_mut() {
                Some(frame) if missing_tokens > 0 => frame.extend(words),
                Some(_) | None => frames.push(words),
            }
            missing_tokens = missing_tokens
                .saturating_sub(1)
                .saturating_add(token.children);
        }

        // Other protocols need not end a message as RESP does.
        if frames.is_empty() {
            let text = text_of(rest).filter(|text| !text.trim().is_empty())?;
            frames.push(text.split_whitespace().map(str::to_owned).collect());
            rest = &[];
        }

        Some(ParsedWrite {
            frames,
            missing_tokens,
            has_partial_token: !rest.is_empty(),
        })
    }
}

/// Returns the masked text of `bytes`, unless they are binary data.
fn text_of(bytes: &[u8]) -> Option<String> {
    let masked = mask_secret_bytes(bytes);
    let text = str::from_utf8(&masked).ok()?;
    let is_binary = |letter: char| letter.is_control() && !letter.is_whitespace();
    (!text.contains(is_binary)).then(|| text.to_owned())
}

/// Returns all words of a reply, up to any password. Unlike a summary, it shortens none of them.
pub(super) fn full_text(mut reply: &[u8]) -> String {
    let split = |text: &str| text.split_whitespace().map(str::to_owned).collect();
    let mut words: Vec<String> = Vec::new();

    while let Some(token) = RawRespToken::split_off(&mut reply) {
        let own: Option<Vec<String>> = match text_of(token.text) {
            Some(text) if token.is_blob && !text.is_empty() => Some(split(&text)),
            Some(_) | None => words_of(token, true),
        };
        words.extend(own.unwrap_or_default());
    }

    // The end of a long reply is missing.
    words.extend(text_of(reply).as_deref().map(split).unwrap_or_default());
    join(&words)
}

/// Returns the words of a token, unless it shows that the message is binary.
fn words_of(token: RawRespToken<'_>, is_first: bool) -> Option<Vec<String>> {
    if token.is_blob {
        let word = match text_of(token.text) {
            Some(text) if text.is_empty() => "\"\"".to_owned(),
            Some(text) => {
                let words: Vec<&str> = text.split_whitespace().collect();
                truncate(&words.join(" "), MAX_WORD_CHARS)
            }
            None => format!("<{} bytes>", token.text.len()),
        };
        return Some(vec![word]);
    }
    if token.children > 0 {
        return Some(Vec::new());
    }

    let line = text_of(&[&[token.kind], token.text].concat())?;
    Some(match &*line {
        "$-1" | "*-1" | "_" => vec!["nil".to_owned()],
        "*0" | "%0" | "~0" => vec!["[]".to_owned()],
        // An inline command has several words.
        _ if is_first => line.split_whitespace().map(str::to_owned).collect(),
        _ => vec![line],
    })
}

/// Joins the words of one command or reply, up to any password.
fn join(words: &[String]) -> String {
    match words_before_credentials(words.iter().map(String::as_bytes)) {
        Some(shown) if shown < words.len() => format!("{} …", words[..shown].join(" ")),
        Some(_) | None => words.join(" "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn summarize(start: &[u8], length: usize) -> JournalMessage {
        MessageSummarizer::default().summarize(1, Some(2), start, length)
    }

    #[test]
    fn credentials_in_a_later_write_are_hidden_until_the_reply() {
        let command = "*3\r\n$4\r\nAUTH\r\n$3\r\napp\r\n$6\r\nsecret\r\n";
        let by_line: Vec<&str> = command.split_inclusive('\n').collect();
        let by_word = vec!["*3\r\n$4\r\nAUTH\r\n", "$3\r\napp\r\n", "$6\r\nsecret\r\n"];

        for writes in [by_line, by_word] {
            let mut summarizer = MessageSummarizer::default();
            let mut send = |sender, receiver, text: &str| {
                summarizer.summarize(sender, Some(receiver), text.as_bytes(), text.len())
            };
            for write in writes {
                let summary = format!("{:?}", send(1, 2, write));
                assert!(!summary.contains("secret"), "{summary}");
            }

            assert_eq!(send(2, 1, "+OK\r\n"), JournalMessage::Text("+OK".into()));
            assert_eq!(send(1, 2, "PING\r\n"), JournalMessage::Text("PING".into()));
        }
    }

    #[test]
    fn a_write_shows_its_commands_and_replies_but_no_password() {
        for (bytes, expected) in [
            (
                "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n*1\r\n$4\r\nPING\r\n",
                "GET k; PING",
            ),
            ("SET k v\r\n", "SET k v"),
            ("+OK\r\n:0\r\n$-1\r\n", "+OK; :0; nil"),
            ("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$900\r\nxx", "SET k …"),
            ("*2\r\n$4\r\nauth\r\n$6\r\nsecret\r\n", "auth …"),
            (
                "CONFIG SET masterauth secret\r\n",
                "CONFIG SET masterauth …",
            ),
            ("ACL SETUSER app on >secret\r\n", "ACL SETUSER app …"),
            ("ready\n", "ready"),
        ] {
            let summary = summarize(bytes.as_bytes(), bytes.len());
            assert_eq!(summary, JournalMessage::Text(expected.to_owned()));
        }

        for binary in [&b"RCmb\0\0\x08\r\n"[..], b"\n"] {
            assert_eq!(summarize(binary, 99), JournalMessage::Binary(99));
        }
    }
}
