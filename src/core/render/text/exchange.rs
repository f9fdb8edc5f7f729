//! The lines that quote an exchange, which all formats share.

use itertools::Itertools;
use rebound_batch::explain::{ExchangeSequel, ServerRecovery, WireExchange};
use rebound_engine::Duration;
use rebound_sim::scenario::wire_log::{
    ClosingEnd, ConnectionEvent, DialOutcome, RecoveryKind, WireEntry, WireRequest,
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
    let last = exchange.entries.last();
    let time_width = last.map_or(0, |entry| short_time(entry.at_ns).len());

    let mut lines = Vec::new();
    for entry in &exchange.entries {
        let mut line = format!("{:>time_width$} ", short_time(entry.at_ns));
        for (index, piece) in pieces(entry).iter().enumerate() {
            let piece = escape(piece);
            if index > 0 && display_width(&line) + 1 + display_width(&piece) > columns {
                lines.push(std::mem::replace(&mut line, " ".repeat(time_width + 3)));
            }
            line += &format!(" {piece}");
        }
        lines.push(line);
    }

    let mut text = describe_sequel(&exchange.sequel);
    if exchange.omitted > 0 {
        text += &format!(" Not shown: {}.", count(exchange.omitted, "other event"));
    }
    let wrapped = wrap_to(&escape(&text), "", columns);
    lines.extend(wrapped.lines().map(str::to_owned));
    lines
}

/// Returns the [`lines`] for 80 columns or a narrower terminal, indented below a finding.
pub fn quotation(exchange: &WireExchange) -> Document {
    document::lines(lines(exchange, width::narrow() - 4).join("\n")).indented(4)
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
        pieces.push(format!("({} times, until {until})", grouped(entry.times)));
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

fn describe_sequel(sequel: &ExchangeSequel) -> String {
    let since = short_time(sequel.since_ns);
    let until = short_time(sequel.until_ns);
    let requests = count(sequel.requests, "request");
    let servers = sequel
        .servers
        .iter()
        .map(|name| QuotedName(name).to_string());
    let servers = rebound_view::join_names(&servers.collect_vec());

    let traffic = match (sequel.requests, sequel.served) {
        (0, _) => "no request for a key follows".to_owned(),
        (_, 0) => format!("0 of {requests} for keys succeed"),
        (_, served) => format!(
            "{} of {requests} for keys succeed, at {servers}",
            grouped(served)
        ),
    };
    let recovery = sequel.recovery.as_ref().map(describe_recovery);
    format!(
        "From {since} to {until}, {traffic}.{}",
        recovery.unwrap_or_default()
    )
}

/// Returns a sentence with a leading space.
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
        " {server} {event} at {}, and the client {contact}.",
        short_time(recovery.at_ns)
    )
}
