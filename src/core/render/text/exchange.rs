//! The lines that quote an exchange, which all formats share.

use itertools::Itertools;
use rebound_batch::explain::{ExchangeSequel, ServerRecovery, UnservedCommand, WireExchange};
use rebound_engine::Duration;
use rebound_sim::scenario::wire_log::{
    ClosingEnd, ConnectionEvent, DialOutcome, OperatorRequest, RecoveryKind, WireEntry, WireRequest,
};
use rebound_sim::scenario::{QuotedName, escape};
use textwrap::core::display_width;

use super::format::{count, grouped, short_span, wrap_to};
use super::summary::short_time;
use super::width;
use crate::render::document::{self, Document};

/// A shorter wait for a reply is not worth a mention.
const NOTABLE_WAIT: Duration = Duration::millis(100);

/// Returns the lines, without control characters. Only a long quotation exceeds `columns`, because
/// no request or reply is ever split.
pub fn lines(exchange: &WireExchange, columns: usize) -> Vec<String> {
    let of_operator = exchange.operator_requests.iter();
    let of_operator = of_operator.map(|request| (request.at_ns, operator_pieces(request)));
    let of_client = exchange.entries.iter();
    let of_client = of_client.map(|entry| (entry.at_ns, pieces(entry)));
    let events = of_operator
        .merge_by(of_client, |first, second| first.0 <= second.0)
        .collect_vec();
    let time_width = events
        .last()
        .map_or(0, |(at_ns, _)| short_time(*at_ns).len());

    let mut lines = Vec::new();
    for (at_ns, pieces) in events {
        let mut line = format!("{:>time_width$} ", short_time(at_ns));
        for (index, piece) in pieces.iter().enumerate() {
            let piece = escape(piece);
            if index > 0 && display_width(&line) + 1 + display_width(&piece) > columns {
                lines.push(std::mem::replace(&mut line, " ".repeat(time_width + 3)));
            }
            line += &format!(" {piece}");
        }
        lines.push(line);
    }

    let wrapped = wrap_to(&escape(&describe_sequel(&exchange.sequel)), "", columns);
    lines.extend(wrapped.lines().map(str::to_owned));
    lines
}

/// Returns the [`lines`] for 80 columns or a narrower terminal, indented below a finding.
pub fn quotation(exchange: &WireExchange) -> Document {
    document::lines(lines(exchange, width::narrow() - 4).join("\n")).indented(4)
}

fn operator_pieces(request: &OperatorRequest) -> Vec<String> {
    vec![
        format!("operator to {}:", request.server),
        request.request.clone(),
        format!("→ {}", request.reply.as_deref().unwrap_or("no reply")),
    ]
}

/// Returns the parts of an entry between which a line may break.
fn pieces(entry: &WireEntry) -> Vec<String> {
    let server = &entry.server;
    let mut pieces = match &entry.event {
        ConnectionEvent::Dial(outcome) => {
            let outcome = match outcome {
                DialOutcome::Connected => "connected",
                DialOutcome::Refused => "refused",
                DialOutcome::TimedOut | DialOutcome::Pending => "no answer",
            };
            vec![format!("dials {server}: {outcome}")]
        }
        ConnectionEvent::Requests { quoted, unquoted } => request_pieces(server, quoted, *unquoted),
        ConnectionEvent::Push(text) => vec![format!("from {server}:"), text.clone()],
        ConnectionEvent::Close(ClosingEnd::Client) => {
            vec![format!("closes its connection to {server}")]
        }
        ConnectionEvent::Close(ClosingEnd::Server) => {
            vec![format!("loses its connection to {server}")]
        }
    };

    if entry.times > 1 {
        let until = short_time(entry.last_at_ns);
        let times = grouped(entry.times);
        pieces.push(if until == short_time(entry.at_ns) {
            format!("({times} times)")
        } else {
            format!("({times} times, until {until})")
        });
    }
    pieces
}

fn request_pieces(server: &str, requests: &[WireRequest], unquoted: u64) -> Vec<String> {
    // No text has a line break, so one can mark the places for a break.
    let sent = requests.iter().map(|request| &request.request).join(",\n");
    let replies = requests.iter().map(|request| request.reply.as_deref());
    let replies = replies.dedup_by(|reply, next| reply.is_none() && next.is_none());
    let mut replies = replies.map(|reply| reply.unwrap_or("no reply"));
    let text = format!("to {server}: {sent}\n→ {}", replies.join(",\n"));
    let mut pieces = text.lines().map(str::to_owned).collect_vec();

    if let Some(longest) = requests.iter().max_by_key(|request| request.waited_ns)
        && longest.waited_ns >= NOTABLE_WAIT.0
    {
        let word = if longest.reply.is_some() {
            "after"
        } else {
            "for"
        };
        pieces.push(format!("{word} {}", short_span(longest.waited_ns)));
    }
    if unquoted > 0 {
        pieces.push(format!("(with {})", count(unquoted, "more request")));
    }
    pieces
}

/// Names the recovery of a server, and last what the client never did again. It may be empty.
fn describe_sequel(sequel: &ExchangeSequel) -> String {
    let mut sentences = Vec::new();
    sentences.extend(sequel.recovery.as_ref().map(describe_recovery));
    for unserved in &sequel.unserved {
        sentences.push(describe_unserved(unserved, sequel.until_ns));
    }
    sentences.join(" ")
}

fn describe_unserved(unserved: &UnservedCommand, until_ns: u64) -> String {
    let since = short_time(unserved.since_ns);
    let until = short_time(until_ns);
    let command = &unserved.command;
    if unserved.is_abandoned {
        format!("After {since}, no {command} follows until the end at {until}.")
    } else {
        format!("After {since}, no {command} succeeds until the end at {until}.")
    }
}

fn describe_recovery(recovery: &ServerRecovery) -> String {
    let event = match recovery.kind {
        RecoveryKind::Promoted => "is promoted",
        RecoveryKind::Restarted => "restarts",
    };
    let contact = match recovery.contacted_at_ns {
        Some(at) => format!("next reaches it at {}", short_time(at)),
        None => "never reaches it after that".to_owned(),
    };
    let server = QuotedName(&recovery.server);
    format!(
        "{server} {event} at {}, and the client {contact}.",
        short_time(recovery.at_ns)
    )
}
