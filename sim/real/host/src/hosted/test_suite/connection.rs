//! Pairs the requests and replies on one of a suite's connections, and selects the commands to learn.

use std::collections::VecDeque;

use rebound_engine::{Duration, Time};
use rebound_sim::real::test_suite::{LearnedCommand, SuiteReply};
use rebound_sim::scenario::can_send;
use rebound_sim::scenario::wire_evidence::CommandCatalog;

use super::summary::SuiteExchange;
use crate::hosted::checks::exchanges::{digest, text_with_lines};
use crate::hosted::checks::streams::join_start;
use crate::hosted::launch::command_table::ServerCommandTable;
use crate::resp::{RawRespToken, RespFrameSplitter};

/// The largest request that is learned, and the most elements of its reply.
const MAX_LEARNED_SIZE: usize = 10_000;
/// A script that ran for longer probably loops until it is killed.
const MAX_SCRIPT_TIME: Duration = Duration::millis(2);

#[derive(Default)]
struct SuiteRequest {
    number: u64,
    sent_at: Time,
    words: Vec<Vec<u8>>,
    /// The messages that have followed its reply.
    further_replies: u32,
}

impl SuiteRequest {
    fn is(&self, index: usize, name: &str) -> bool {
        self.words
            .get(index)
            .is_some_and(|word| word.eq_ignore_ascii_case(name.as_bytes()))
    }

    /// Returns its words, if a scenario can send them at little cost.
    fn to_sendable_words(&self) -> Option<Vec<String>> {
        let words: Vec<&str> = self
            .words
            .iter()
            .map(|word| str::from_utf8(word).ok())
            .collect::<Option<_>>()?;
        let has_huge_offset = ["SETRANGE", "SETBIT", "BITFIELD"]
            .iter()
            .any(|name| self.is(0, name))
            && words.iter().any(|word| {
                word.parse()
                    .is_ok_and(|number: u64| (1 << 20..1 << 36).contains(&number))
            });
        let is_small = words.iter().map(|word| word.len()).sum::<usize>() < MAX_LEARNED_SIZE;
        (is_small && !has_huge_offset && can_send(&words))
            .then(|| words.into_iter().map(str::to_owned).collect())
    }
}

/// Returns a token as a report shows it.
fn show(token: RawRespToken<'_>) -> Vec<u8> {
    let text = join_start([token.text].into_iter());
    if token.is_blob {
        [b"'", &*text, b"'"].concat()
    } else {
        [&[token.kind], &*text].concat()
    }
}

/// A connection from a process that is no server.
#[derive(Default)]
pub(super) struct SuiteConnection {
    requests: RespFrameSplitter,
    replies: RespFrameSplitter,
    awaited: VecDeque<SuiteRequest>,
    answered: SuiteRequest,
    /// True once a request may get no reply, or several. Each reply then belongs to the latest one.
    is_unpaired: bool,
    database: u32,
}

impl SuiteConnection {
    /// Queues the requests that `bytes` complete. `request_count` numbers those of all connections.
    pub(super) fn on_request(&mut self, bytes: &[u8], now: Time, request_count: &mut u64) {
        self.requests.push(bytes);
        while let Some(mut tokens) = self.requests.next_frame() {
            // A request is an array, or else an inline command.
            let words = match tokens.next().filter(|first| first.kind != b'*') {
                Some(inline) => [&[inline.kind], inline.text]
                    .concat()
                    .split(u8::is_ascii_whitespace)
                    .map(<[u8]>::to_vec)
                    .collect(),
                None => tokens.map(|token| token.text.to_vec()).collect(),
            };

            *request_count += 1;
            let request = SuiteRequest {
                number: *request_count,
                sent_at: now,
                words,
                further_replies: 0,
            };

            // After these commands, the server no longer sends one reply for each request.
            self.is_unpaired |= [
                "SUBSCRIBE",
                "PSUBSCRIBE",
                "SSUBSCRIBE",
                "MONITOR",
                "REPLCONF",
            ]
            .iter()
            .any(|name| request.is(0, name))
                || (request.is(0, "CLIENT") && request.is(1, "REPLY"));
            if self.is_unpaired {
                self.awaited.clear();
            }
            self.awaited.push_back(request);
        }
    }

    pub(super) fn awaits_stream(&self) -> bool {
        self.awaited
            .front()
            .is_some_and(|request| request.is(0, "SYNC"))
    }

    /// Handles bytes from `server`, and returns the exchanges that they complete. `id` names this connection.
    pub(super) fn on_reply(
        &mut self,
        bytes: &[u8],
        now: Time,
        server: u32,
        id: u32,
        table: &ServerCommandTable,
    ) -> Vec<SuiteExchange> {
        let mut exchanges = Vec::new();
        self.replies.push(bytes);
        while let Some(tokens) = self.replies.next_frame() {
            // A frame without a request counts as a further reply to the last one. So does a push
            // (`>`), unless the connection is unpaired.
            let kind = tokens.clone().next().map(|first| first.kind);
            self.answered.further_replies += 1;
            if (self.is_unpaired || kind != Some(b'>'))
                && let Some(request) = self.awaited.pop_front()
            {
                self.answered = request;
            }

            let request = &self.answered;
            let words: Vec<&[u8]> = request.words.iter().map(Vec::as_slice).collect();
            let names: Vec<String> = words
                .iter()
                .take(2)
                .map(|word| {
                    String::from_utf8_lossy(&word[..word.len().min(64)]).to_ascii_uppercase()
                })
                .collect();
            let found = table.find(&names);
            let has = |flag| found.is_some_and(|(_, command)| command.has_flag(flag));

            // A command is learned at its first reply, unless that is large or ends a slow script.
            // An audit replays the learned commands in its own scenarios.
            let is_cheap = tokens.clone().nth(MAX_LEARNED_SIZE).is_none()
                && !(has("@scripting") && now.since(request.sent_at) > MAX_SCRIPT_TIME);
            let learned = if is_cheap && request.further_replies == 0 {
                request.to_sendable_words().map(|texts| LearnedCommand {
                    server,
                    connection: id,
                    database: self.database,
                    delay_ms: 0,
                    words: texts,
                    keys: table
                        .describe(&words)
                        .and_then(|described| described.keys)
                        .unwrap_or_default(),
                })
            } else {
                None
            };
            if let [_, database] = &names[..]
                && request.is(0, "SELECT")
                && kind == Some(b'+')
            {
                self.database = database.parse().unwrap_or(0);
            }

            let digests = tokens.clone().map(|token| digest((token.kind, token.text)));
            let reply_digest = if has("nondeterministic_output_order") {
                // A sum does not depend on the order of the elements.
                digests.fold(0, u64::wrapping_add)
            } else {
                digest(digests.collect::<Vec<_>>())
            };
            // Node IDs and replication IDs are random.
            let stable_words: Vec<_> = words
                .iter()
                .filter(|word| word.len() != 40 || !word.iter().all(u8::is_ascii_hexdigit))
                .collect();

            exchanges.push(SuiteExchange {
                number: request.number,
                sent_at: request.sent_at,
                server,
                request_digest: digest((stable_words, request.further_replies)),
                may_write: has("write") || has("@scripting") || has("@transaction"),
                reply: SuiteReply {
                    name: found
                        .map(|(name, _)| name)
                        .or(names.first())
                        .cloned()
                        .unwrap_or_default(),
                    request: join_start(words.iter()),
                    lines: tokens
                        .clone()
                        .next()
                        .and_then(|first| text_with_lines(first.text)),
                    text: join_start(tokens.map(show)),
                    digest: reply_digest,
                },
                learned,
            });
        }
        exchanges
    }
}
