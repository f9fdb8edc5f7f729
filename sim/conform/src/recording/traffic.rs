//! The traffic between servers in a recording: the chunks that each proxy saw, and the replication
//! handshakes in them.

use std::collections::BTreeMap;

use rebound_engine::Time;
use rebound_sim::valkey::NodeId;

use super::node_table::Members;
use super::{Event, Line, Way, instant};
use crate::replay::calibration::asked;

/// Placeholder for a byte that the recording omits.
const HIDDEN: char = '\u{fffd}';

/// Upper bound on the length of a handshake argument, and on the omitted bytes of a chunk.
const LONG: u64 = 4_096;

/// The requests and replies on one connection before the replication stream starts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Talk {
    pub(crate) said: Vec<String>,
    pub(crate) answered: Vec<String>,
}

impl Talk {
    /// Returns whether `PSYNC` has its reply, so that the stream follows.
    pub(crate) fn is_over(&self) -> bool {
        let asked = self
            .said
            .last()
            .is_some_and(|last| last.starts_with("PSYNC"));
        asked && self.answered.len() == self.said.len()
    }
}

impl std::fmt::Display for Talk {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if self.said.is_empty() {
            return f.write_str("nothing");
        }
        for (place, said) in self.said.iter().enumerate() {
            let answer = self.answered.get(place).map_or("no reply", |a| a);
            let comma = if place > 0 { ", " } else { "" };
            write!(f, "{comma}{said} ({answer})")?;
        }
        Ok(())
    }
}

/// Returns the start time and handshake of each connection through a server's proxy.
pub(crate) fn talks(
    recording: &[Line],
    members: &Members,
    to: NodeId,
) -> BTreeMap<u32, (Time, Talk)> {
    let mut links: BTreeMap<u32, (Time, String, String)> = BTreeMap::new();
    let proxied = |line: &&Line| members.behind(&line.who) == Some(to);
    for line in recording.iter().filter(proxied) {
        if let Event::PxAccept { link, .. } = &line.event {
            links.insert(*link, (instant(line.t), String::new(), String::new()));
        }
    }
    for seen in seen_by_proxy(recording, members, to) {
        if let Some((_, said, answered)) = links.get_mut(&seen.link)
            && seen.came
        {
            let all = match seen.way {
                Way::C2s => said,
                Way::S2c => answered,
            };
            all.push_str(seen.data);
            // Pad the omitted bytes, so that RESP lengths stay valid.
            let hidden = seen.bytes.saturating_sub(seen.data.chars().count() as u64);
            all.extend((0..hidden.min(LONG)).map(|_| HIDDEN));
        }
    }
    let talks = links.into_iter();
    talks
        .map(|(link, (at, said, answered))| (link, (at, talk(&said, &answered, members))))
        .collect()
}

/// Parses both directions of a connection up to `PSYNC` and its reply.
fn talk(said: &str, answered: &str, members: &Members) -> Talk {
    let mut talk = Talk::default();
    let mut answers = answered.split("\r\n").map(str::trim_start);
    for words in commands(said) {
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let answer = answers.next().filter(|answer| !answer.is_empty());
        if matches!(words[..], ["REPLCONF", "ip-address", _]) {
            continue;
        }
        let text = match words[..] {
            ["REPLCONF", "listening-port", port] => {
                let node = port.parse().ok().and_then(|port| members.at_port(port));
                let name = node.map_or("somebody else", |node| members.name(node));
                format!("REPLCONF listening-port of {name}")
            }
            ["REPLCONF", "version", _] => "REPLCONF version".to_owned(),
            ["PSYNC", "?", ..] => format!("PSYNC without an id{}", failover(&words)),
            ["PSYNC", ..] => format!("PSYNC with an id{}", failover(&words)),
            _ => words.join(" "),
        };
        let is_last = text.starts_with("PSYNC");
        talk.said.push(text);
        if let Some(answer) = answer {
            talk.answered.push(first_word(answer));
        }
        if is_last {
            break;
        }
    }
    talk
}

fn failover(words: &[&str]) -> &'static str {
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
fn commands(data: &str) -> Vec<Vec<String>> {
    let data: Vec<char> = data.chars().collect();
    let mut rest = &data[..];
    let mut all = Vec::new();
    while let Some((count, after)) = header(rest, '*') {
        rest = after;
        let mut words = Vec::new();
        for _ in 0..count {
            let Some((length, after)) = header(rest, '$') else {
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
fn header(data: &[char], sign: char) -> Option<(usize, &[char])> {
    let rest = data.strip_prefix(&[sign])?;
    let digits = rest.iter().take_while(|c| c.is_ascii_digit()).count();
    let number: String = rest[..digits].iter().collect();
    // No handshake has a longer argument.
    let number = number.parse().ok().filter(|n| *n <= LONG as usize)?;
    Some((number, rest.get(digits + 2..)?))
}

/// A chunk of bytes that passed through a proxy.
pub(crate) struct Seen<'a> {
    pub(crate) at: Time,
    pub(crate) link: u32,
    pub(crate) way: Way,
    /// True when the bytes arrive at the proxy, false when it forwards them after a delay.
    pub(crate) came: bool,
    /// The chunk's length. `data` may hold only its beginning.
    pub(crate) bytes: u64,
    pub(crate) data: &'a str,
}

/// Returns the chunks that the proxy in front of `of` recorded.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "of many kinds of lines a few say this"
)]
pub(crate) fn seen_by_proxy<'a>(
    recording: &'a [Line],
    members: &'a Members,
    of: NodeId,
) -> impl Iterator<Item = Seen<'a>> {
    let lines = recording.iter();
    let lines = lines.filter(move |line| members.behind(&line.who) == Some(of));
    lines.filter_map(|line| {
        let (link, dir, data, bytes, came) = match &line.event {
            Event::Px { link, dir, data, n } => (link, dir, data, n, true),
            Event::PxFwd { link, dir, data, n } => (link, dir, data, n, false),
            _ => return None,
        };
        Some(Seen {
            at: instant(line.t),
            link: *link,
            way: *dir,
            came,
            bytes: *bytes,
            data,
        })
    })
}

/// Returns the node that opened each connection through a server's proxy. The source is the
/// `px_accept` line, or the only other server, or else the port in the replica's handshake.
pub(crate) fn openers(recording: &[Line], members: &Members, of: NodeId) -> BTreeMap<u32, NodeId> {
    let mut openers = BTreeMap::new();
    for line in recording {
        if members.behind(&line.who) == Some(of)
            && let Event::PxAccept { link, from } = &line.event
            && let Some(from) = members.dialler(from.as_deref(), of)
        {
            openers.insert(*link, from);
        }
    }
    for seen in seen_by_proxy(recording, members, of) {
        if seen.way == Way::C2s
            && let Some(from) = names_itself(seen.data, members)
        {
            openers.entry(seen.link).or_insert(from);
        }
    }
    openers
}

/// Returns the node whose port `REPLCONF listening-port` names.
fn names_itself(data: &str, members: &Members) -> Option<NodeId> {
    let commands = commands(data);
    let port = commands.iter().find_map(|words| match &words[..] {
        [_, what, port] if what == "listening-port" => port.parse().ok(),
        _ => None,
    });
    members.at_port(port?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_read_as_far_as_they_are_whole() {
        let data = "*1\r\n$4\r\nPING\r\n*3\r\n$8\r\nREPLCONF\r\n$7\r\nversion\r\n$5\r\n8.0.1\r\n*2\r\n$4\r\nPSY";
        let found = commands(data);
        assert_eq!(found[0], ["PING"]);
        assert_eq!(found[1], ["REPLCONF", "version", "8.0.1"]);
        assert_eq!(found.len(), 2);
        let hidden = format!("*1\r\n$4\r\nPING\r{HIDDEN}*1\r\n$4\r\nROLE\r\n");
        assert_eq!(commands(&hidden)[1], ["ROLE"]);
    }
}
