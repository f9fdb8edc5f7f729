//! The traffic between servers in a recording: the chunks that each proxy saw, and the replication
//! handshakes in them.

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_sim::valkey::NodeId;

use super::node_table::NodeTable;
use super::{ProxyDirection, RecordedEvent, RecordingFileLine, time_from_millis};

/// Placeholder for a byte that the recording omits.
const HIDDEN: char = '\u{fffd}';

/// Upper bound on the length of a handshake argument, and on the omitted bytes of a chunk.
const MAX_ARGUMENT_LENGTH: u64 = 4_096;

/// The requests and replies on one connection before the replication stream starts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct HandshakeLog {
    pub(crate) requests: Vec<String>,
    pub(crate) replies: Vec<String>,
}

impl HandshakeLog {
    /// Returns whether `PSYNC` has its reply, so that the stream follows.
    pub(crate) fn is_over(&self) -> bool {
        let asked = self
            .requests
            .last()
            .is_some_and(|last| last.starts_with("PSYNC"));
        asked && self.replies.len() == self.requests.len()
    }
}

impl std::fmt::Display for HandshakeLog {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.requests.is_empty() {
            return f.write_str("nothing");
        }
        for (index, requests) in self.requests.iter().enumerate() {
            let answer = self.replies.get(index).map_or("no reply", |a| a);
            let comma = if index > 0 { ", " } else { "" };
            write!(f, "{comma}{requests} ({answer})")?;
        }
        Ok(())
    }
}

/// Returns the start time and handshake of each connection through a server's proxy.
pub(crate) fn recorded_handshakes(
    recording: &[RecordingFileLine],
    servers: &NodeTable,
    to: NodeId,
) -> BTreeMap<u32, (Time, HandshakeLog)> {
    let mut links: BTreeMap<u32, (Time, String, String)> = BTreeMap::new();
    for line in servers.proxy_lines(recording, to) {
        if let RecordedEvent::PxAccept { link, .. } = &line.event {
            links.insert(
                *link,
                (time_from_millis(line.t), String::new(), String::new()),
            );
        }
    }

    // Join the chunks of each direction into one text.
    for chunk in proxy_chunks(recording, servers, to) {
        if let Some((_, requests, replies)) = links.get_mut(&chunk.link)
            && chunk.incoming
        {
            let text = match chunk.direction {
                ProxyDirection::C2s => requests,
                ProxyDirection::S2c => replies,
            };
            text.push_str(chunk.data);
            // Pad the omitted bytes, so that RESP lengths stay valid.
            let hidden = chunk
                .bytes
                .saturating_sub(chunk.data.chars().count() as u64);
            text.extend((0..hidden.min(MAX_ARGUMENT_LENGTH)).map(|_| HIDDEN));
        }
    }

    let links = links.into_iter();
    links
        .map(|(link, (at, requests, replies))| {
            (link, (at, parse_handshake(&requests, &replies, servers)))
        })
        .collect()
}

/// Parses both directions of a connection up to `PSYNC` and its reply.
fn parse_handshake(requests: &str, replies: &str, servers: &NodeTable) -> HandshakeLog {
    let mut handshake = HandshakeLog::default();
    let mut answers = replies.split("\r\n").map(str::trim_start);
    for words in scan_commands(requests) {
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let answer = answers.next().filter(|answer| !answer.is_empty());
        // The model sends this as part of `REPLCONF listening-port`, so skip it and its reply.
        if matches!(words[..], ["REPLCONF", "ip-address", _]) {
            continue;
        }

        // Ports, versions, replication IDs and offsets cannot be compared literally.
        let text = match words[..] {
            ["REPLCONF", "listening-port", port] => {
                let node = port.parse().ok().and_then(|port| servers.at_port(port));
                let name = node.map_or("somebody else", |node| servers.name(node));
                format!("REPLCONF listening-port of {name}")
            }
            ["REPLCONF", "version", _] => "REPLCONF version".to_owned(),
            ["PSYNC", "?", ..] => format!("PSYNC without an id{}", failover_suffix(&words)),
            ["PSYNC", ..] => format!("PSYNC with an id{}", failover_suffix(&words)),
            _ => words.join(" "),
        };

        let is_last = text.starts_with("PSYNC");
        handshake.requests.push(text);
        if let Some(answer) = answer {
            handshake.replies.push(first_word(answer));
        }
        if is_last {
            break;
        }
    }
    handshake
}

fn failover_suffix(words: &[&str]) -> &'static str {
    match words.last() {
        Some(&"FAILOVER") => " FAILOVER",
        _ => "",
    }
}

/// Returns the part of a reply that is compared: all of an error, or the first word of a status.
pub(crate) fn first_word(answer: &str) -> String {
    match answer.strip_prefix('+') {
        Some(_) => answer.split(' ').next().unwrap_or(answer).to_owned(),
        None => answer.to_owned(),
    }
}

/// Parses the complete RESP arrays of bulk strings in a capture that may be truncated.
fn scan_commands(data: &str) -> Vec<Vec<String>> {
    let data: Vec<char> = data.chars().collect();
    let mut rest = &data[..];
    let mut all = Vec::new();
    while let Some((count, after)) = scan_header(rest, '*') {
        rest = after;
        let mut words = Vec::new();
        for _ in 0..count {
            let Some((length, after)) = scan_header(rest, '$') else {
                return all;
            };
            // Skip the CRLF by length, because the recording may omit it.
            if after.len() < length + 2 {
                return all;
            }
            words.push(after[..length].iter().collect());
            rest = &after[length + 2..];
        }
        all.push(words);
    }
    all
}

/// Parses a RESP header such as `*3`, and returns its number and the rest of the data.
fn scan_header(data: &[char], sign: char) -> Option<(usize, &[char])> {
    let rest = data.strip_prefix(&[sign])?;
    let digits = rest.iter().take_while(|c| c.is_ascii_digit()).count();
    let number: String = rest[..digits].iter().collect();
    // No handshake has a longer argument.
    let number = number
        .parse()
        .ok()
        .filter(|n| *n <= MAX_ARGUMENT_LENGTH as usize)?;
    Some((number, rest.get(digits + 2..)?))
}

/// A chunk of bytes that passed through a proxy.
pub(crate) struct ProxyChunk<'a> {
    pub(crate) at: Time,
    pub(crate) link: u32,
    pub(crate) direction: ProxyDirection,
    /// True when the bytes arrive at the proxy, false when it forwards them after a delay.
    pub(crate) incoming: bool,
    /// The chunk's length. `data` may hold only its beginning.
    pub(crate) bytes: u64,
    pub(crate) data: &'a str,
}

/// Returns the chunks that the proxy in front of `of` recorded.
#[expect(clippy::wildcard_enum_match_arm, reason = "few variants matter")]
pub(crate) fn proxy_chunks<'a>(
    recording: &'a [RecordingFileLine],
    servers: &'a NodeTable,
    of: NodeId,
) -> impl Iterator<Item = ProxyChunk<'a>> {
    servers.proxy_lines(recording, of).filter_map(|line| {
        let (link, dir, data, bytes, incoming) = match &line.event {
            RecordedEvent::Px { link, dir, data, n } => (link, dir, data, n, true),
            RecordedEvent::PxFwd { link, dir, data, n } => (link, dir, data, n, false),
            _ => return None,
        };
        Some(ProxyChunk {
            at: time_from_millis(line.t),
            link: *link,
            direction: *dir,
            incoming,
            bytes: *bytes,
            data,
        })
    })
}

/// Returns the node that opened each connection through a server's proxy. The source is the
/// `px_accept` line, or the only other server, or else the port in the replica's handshake.
pub(crate) fn connection_openers(
    recording: &[RecordingFileLine],
    servers: &NodeTable,
    of: NodeId,
) -> BTreeMap<u32, NodeId> {
    let mut openers = BTreeMap::new();
    for line in servers.proxy_lines(recording, of) {
        if let RecordedEvent::PxAccept { link, from } = &line.event
            && let Some(from) = servers.connecting_node(from.as_deref(), of)
        {
            openers.insert(*link, from);
        }
    }
    for chunk in proxy_chunks(recording, servers, of) {
        if chunk.direction == ProxyDirection::C2s
            && let Some(from) = announced_node(chunk.data, servers)
        {
            openers.entry(chunk.link).or_insert(from);
        }
    }
    openers
}

/// Returns the node whose port `REPLCONF listening-port` names.
fn announced_node(data: &str, servers: &NodeTable) -> Option<NodeId> {
    let commands = scan_commands(data);
    let port = commands.iter().find_map(|words| match &words[..] {
        [_, what, port] if what == "listening-port" => port.parse().ok(),
        _ => None,
    });
    servers.at_port(port?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_complete_commands_are_parsed() {
        let data = "*1\r\n$4\r\nPING\r\n*3\r\n$8\r\nREPLCONF\r\n$7\r\nversion\r\n$5\r\n8.0.1\r\n*2\r\n$4\r\nPSY";
        let found = scan_commands(data);
        assert_eq!(found[0], ["PING"]);
        assert_eq!(found[1], ["REPLCONF", "version", "8.0.1"]);
        assert_eq!(found.len(), 2);
        let hidden = format!("*1\r\n$4\r\nPING\r{HIDDEN}*1\r\n$4\r\nROLE\r\n");
        assert_eq!(scan_commands(&hidden)[1], ["ROLE"]);
    }
}
