//! Counts the requests and the replies of one connection to a real server.
//!
//! Pairing cannot show a surplus reply, because it takes that for the answer to the next request.
//! The count shows it as soon as the server has caught up. It reads the bytes themselves, so that it
//! is the same for Rebound's own connections, for modelled clients and for programs.
//!
//! The count errs only in the server's favour. A frame that may be a push is no reply, and each
//! request allows one reply, even if `CLIENT REPLY` has turned that off.

use crate::resp::{RawRespToken, RespFrameSplitter};

/// The most bytes of a command's name or of a reply that are kept for a finding.
const KEPT_BYTES: usize = 120;

/// The commands after which a server sends frames of its own accord.
const STREAM_COMMANDS: [&str; 7] = [
    "monitor",
    "subscribe",
    "psubscribe",
    "ssubscribe",
    "unsubscribe",
    "punsubscribe",
    "sunsubscribe",
];

/// The first elements of Pub/Sub messages. A confirmation has its command's name instead.
const MESSAGE_KINDS: [&str; 3] = ["message", "pmessage", "smessage"];

/// The first reply that has outnumbered the requests of its connection.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SurplusReply {
    /// The name of the last request, if there was one.
    pub(crate) last_request: Option<String>,
    /// The reply before it, which may be the one that nothing had asked for.
    pub(crate) previous: Option<String>,
    pub(crate) text: String,
    /// True for an error with which a server may announce that it closes the connection.
    pub(crate) may_precede_close: bool,
}

#[derive(Debug, Default)]
pub(crate) struct ReplyCounter {
    requests: RespFrameSplitter,
    replies: RespFrameSplitter,
    /// The number of replies that the requests still allow.
    allowed_replies: u64,
    last_request: Vec<u8>,
    last_reply: Vec<u8>,
    has_transaction: bool,
    has_stream: bool,
    /// True once the count has shown a surplus, or can no longer prove one.
    has_stopped: bool,
    surplus: Option<SurplusReply>,
}

fn is_any(word: &[u8], names: &[&str]) -> bool {
    names
        .iter()
        .any(|name| word.eq_ignore_ascii_case(name.as_bytes()))
}

/// Returns the starts of the first two words of a request, unless it is an unusual inline command.
fn first_words<'a>(mut tokens: impl Iterator<Item = RawRespToken<'a>>) -> Option<[Vec<u8>; 2]> {
    let start = |word: Option<&[u8]>| {
        let word = word.unwrap_or_default();
        word[..word.len().min(KEPT_BYTES)].to_vec()
    };

    let header = tokens.next()?;
    if header.kind == b'*' {
        let mut words = tokens.map(|token| token.text);
        return Some([start(words.next()), start(words.next())]);
    }
    if !header.kind.is_ascii_alphabetic() || header.text.contains(&b'\n') {
        return None;
    }

    let line = [&[header.kind], header.text].concat();
    let words = line.split(u8::is_ascii_whitespace);
    let mut words = words.filter(|word| !word.is_empty());
    Some([start(words.next()), start(words.next())])
}

/// Returns whether a command replaces requests and replies by another protocol: replication
/// (`syncCommand`), a slot migration (`clusterCommandSyncSlots`, 9.0) or the Lua debugger.
fn changes_protocol(name: &[u8], subcommand: &[u8]) -> bool {
    is_any(name, &["sync", "psync"])
        || (is_any(name, &["cluster"]) && is_any(subcommand, &["syncslots"]))
        || (is_any(name, &["script"]) && is_any(subcommand, &["debug"]))
}

/// Returns whether a frame has the form of a push, a Pub/Sub message or a line of `MONITOR`.
fn may_be_pushed(header: RawRespToken<'_>, first: Option<RawRespToken<'_>>) -> bool {
    match header.kind {
        b'>' => true,
        b'*' => first.is_some_and(|first| {
            is_any(first.text, &MESSAGE_KINDS) || is_any(first.text, &STREAM_COMMANDS)
        }),
        // The line begins with the time (`replicationFeedMonitors`, 8.0.1, replication.c).
        b'+' => header.text.first().is_some_and(u8::is_ascii_digit),
        _ => false,
    }
}

/// Returns whether an error may be a server's last word, as that for `maxclients` is
/// (`acceptCommonHandler`, 8.0.1, networking.c). A redirect always answers a command.
fn may_precede_close(header: RawRespToken<'_>) -> bool {
    let code = header.text.split(|byte| *byte == b' ').next();
    header.kind == b'-' && !code.is_some_and(|code| is_any(code, &["MOVED", "ASK", "REDIRECT"]))
}

/// Keeps the start of a frame's first line. A string's contents are the user's data, and are left out.
fn keep_reply(kept: &mut Vec<u8>, header: RawRespToken<'_>) {
    kept.clear();
    if header.is_blob {
        kept.extend(b"a string");
    } else if header.children > 0 {
        kept.extend(b"an array");
    } else {
        kept.push(header.kind);
        kept.extend(header.text.iter().take(KEPT_BYTES));
    }
}

fn to_text(kept: &[u8]) -> Option<String> {
    (!kept.is_empty()).then(|| String::from_utf8_lossy(kept).into_owned())
}

impl ReplyCounter {
    /// Takes bytes that have reached the server.
    pub(crate) fn add_input(&mut self, bytes: &[u8]) {
        if self.has_stopped {
            return;
        }

        self.requests.push(bytes);
        while let Some(tokens) = self.requests.next_frame() {
            let Some([name, subcommand]) = first_words(tokens) else {
                self.has_stopped = true;
                return;
            };

            self.allowed_replies += 1;
            self.has_transaction |= is_any(&name, &["multi"]);
            self.has_stream |= is_any(&name, &STREAM_COMMANDS);
            self.has_stopped |= changes_protocol(&name, &subcommand);
            self.last_request = name;
        }

        // An inline command may end with a bare line feed, which the splitter does not count.
        let unread = self.requests.unread();
        self.has_stopped |= unread.first() != Some(&b'*') && unread.contains(&b'\n');
        // A RESP2 push inside the reply to `EXEC` displaces one of its results.
        self.has_stopped |= self.has_transaction && self.has_stream;
    }

    /// Takes bytes that the server has written.
    pub(crate) fn add_output(&mut self, bytes: &[u8]) {
        if self.has_stopped {
            return;
        }

        self.replies.push(bytes);
        while let Some(mut tokens) = self.replies.next_frame() {
            let Some(header) = tokens.next() else {
                continue;
            };
            if may_be_pushed(header, tokens.clone().next()) {
                continue;
            }

            // Redis 6.2 pushes invalidations inside the reply to `EXEC`, and each displaces a result.
            if self.has_transaction {
                self.allowed_replies += tokens.filter(|token| token.kind == b'>').count() as u64;
            }

            if self.allowed_replies == 0 {
                let previous = to_text(&self.last_reply);
                keep_reply(&mut self.last_reply, header);
                self.surplus = Some(SurplusReply {
                    last_request: to_text(&self.last_request),
                    previous,
                    text: to_text(&self.last_reply).unwrap_or_default(),
                    may_precede_close: may_precede_close(header),
                });
                self.has_stopped = true;
                return;
            }
            self.allowed_replies -= 1;
            keep_reply(&mut self.last_reply, header);
        }
    }

    /// Returns the surplus reply, once.
    pub(crate) fn take_surplus(&mut self) -> Option<SurplusReply> {
        self.surplus.take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::resp::encode;

    /// Sends the requests, and returns the surplus in `output`, which arrives byte by byte.
    fn surplus(requests: &[&str], output: &str) -> Option<SurplusReply> {
        let mut counter = ReplyCounter::default();
        for request in requests {
            let words: Vec<&str> = request.split(' ').collect();
            for byte in encode(&words) {
                counter.add_input(&[byte]);
            }
        }
        for byte in output.replace('|', "\r\n").bytes() {
            counter.add_output(&[byte]);
        }
        counter.take_surplus()
    }

    #[test]
    fn a_second_reply_shows_when_the_server_has_caught_up() {
        let found = surplus(&["BLPOP jobs 0", "PING"], "-MOVED 1 b|-MOVED 1 b|+PONG|");
        let expected = SurplusReply {
            last_request: Some("PING".to_owned()),
            previous: Some("-MOVED 1 b".to_owned()),
            text: "+PONG".to_owned(),
            may_precede_close: false,
        };
        assert_eq!(found, Some(expected));
    }

    #[test]
    fn only_an_error_other_than_a_redirect_may_precede_a_close() {
        for (output, expected) in [
            ("-ERR max number of clients reached|", true),
            ("-MOVED 1 b:6379|", false),
            ("$3|ERR|", false),
        ] {
            let found = surplus(&[], output).unwrap();
            assert_eq!(found.may_precede_close, expected, "{output}");
        }
    }

    #[test]
    fn pushes_are_no_replies_and_do_not_end_the_count() {
        let confirmations = "*3|$9|subscribe|$1|a|:1|*3|$9|subscribe|$1|b|:2|";
        let messages = "*3|$7|message|$1|a|$1|x|".repeat(3);
        let subscriber = format!("{confirmations}{messages}*2|$4|pong|$0||");

        for (requests, output) in [
            (&["SUBSCRIBE a b", "PING"][..], &*subscriber),
            (&["MONITOR"], "+OK|+17.1 [0 x] \"GET\"|+17.2 [0 x] \"GET\"|"),
            (&["GET a"], ">2|$10|invalidate|*1|$1|a|_|>2|+x|_|"),
            (&["CLIENT REPLY SKIP", "GET a", "PING"], "+PONG|"),
            (&["CLIENT REPLY OFF", "GET a"], "-NOAUTH|-NOAUTH|"),
            (&["MULTI", "EXEC"], "+OK|*1|>2|+invalidate|_|:1|"),
        ] {
            assert_eq!(surplus(requests, output), None, "{requests:?}");
            let with_more = format!("{output}:1|:1|:1|");
            assert!(surplus(requests, &with_more).is_some(), "{requests:?}");
        }
    }

    #[test]
    fn a_connection_that_cannot_be_counted_has_no_surplus() {
        for requests in [
            &["PSYNC ? -1"][..],
            &["SCRIPT DEBUG YES"],
            &["MULTI", "SUBSCRIBE a b"],
        ] {
            assert_eq!(surplus(requests, ":1|:1|:1|"), None, "{requests:?}");
        }

        for (inline, has_surplus) in [
            ("PING\r\n", true),
            ("PING\nPING\n", false),
            ("PING\nPING\r\n", false),
            ("sync\r\n", false),
        ] {
            let mut counter = ReplyCounter::default();
            counter.add_input(inline.as_bytes());
            counter.add_output(b"+PONG\r\n+PONG\r\n");
            assert_eq!(counter.take_surplus().is_some(), has_surplus, "{inline}");
        }
    }
}
