//! A short text for one write to a connection. Each write is read alone, so that a snapshot or a
//! protocol other than RESP cannot confuse the later ones.

use rebound_sim::scenario::programs::journal::JournalMessage;
use rebound_sim::text::{mask_secret_bytes, truncate};

use crate::resp::RawRespToken;

const MAX_WORD_CHARS: usize = 40;
const MAX_MESSAGE_CHARS: usize = 160;

/// The words after which a command has a password.
const BEFORE_PASSWORD: [&str; 6] = [
    "auth",
    "auth2",
    "auth-pass",
    "masterauth",
    "primaryauth",
    "requirepass",
];

/// Summarizes a message of `length` bytes that begins with `start`.
pub(super) fn summarize(start: &[u8], length: usize) -> JournalMessage {
    let mut rest = start;
    let mut frames: Vec<Vec<String>> = Vec::new();
    let mut missing_tokens: usize = 0;

    while let Some(token) = RawRespToken::split_off(&mut rest) {
        let Some(words) = words_of(token, missing_tokens == 0) else {
            return JournalMessage::Binary(length);
        };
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
        match text_of(rest).filter(|text| !text.trim().is_empty()) {
            Some(text) => frames.push(text.split_whitespace().map(str::to_owned).collect()),
            None => return JournalMessage::Binary(length),
        }
        rest = &[];
    }

    let texts: Vec<String> = frames.iter().map(|words| join(words)).collect();
    let mut text = texts.join("; ");
    if !rest.is_empty() || start.len() < length {
        text += " …";
    }
    JournalMessage::Text(truncate(&text, MAX_MESSAGE_CHARS))
}

/// Returns the masked text of `bytes`, unless they are binary data.
fn text_of(bytes: &[u8]) -> Option<String> {
    let masked = mask_secret_bytes(bytes);
    let text = str::from_utf8(&masked).ok()?;
    let is_binary = |letter: char| letter.is_control() && !letter.is_whitespace();
    (!text.contains(is_binary)).then(|| text.to_owned())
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
    let precedes_password = |word: &String| {
        let mut known = BEFORE_PASSWORD.iter();
        known.any(|name| word.eq_ignore_ascii_case(name))
    };
    let defines_user = words.len() > 3 && words[1].eq_ignore_ascii_case("setuser");
    let last_shown = if defines_user {
        Some(2)
    } else {
        words.iter().position(precedes_password)
    };

    match last_shown {
        Some(last) if last + 1 < words.len() => format!("{} …", words[..=last].join(" ")),
        Some(_) | None => words.join(" "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
