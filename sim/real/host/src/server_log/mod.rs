//! The parser for the logs of servers and Sentinels. The texts are those of Redis 6.2 to Valkey 9.2.
//!
//! It knows no scenario, so its results name nodes by the IDs and addresses in the text. Each user
//! maps those to its own names.

mod cluster;
mod replication;
mod sentinel;

pub use cluster::{ClusterLogEvent, NodeMention};
pub use replication::ReplicationLogEvent;
pub use sentinel::{SentinelLogEvent, SentinelLogSubject};

/// A log line without its prefix.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct LogLine<'a> {
    /// The message.
    pub text: &'a str,
    /// The local time of day, as in `18:00:00.123`, if the line has a prefix.
    pub time: Option<&'a str>,
    /// True if its level is notice or warning. Every change of role or link logs such a line.
    pub is_notice: bool,
    /// True if a forked child wrote it.
    pub from_child: bool,
}

impl LogLine<'_> {
    /// Parses `pid:role day month year time level text`. Other lines are taken as they are.
    pub fn parse(raw: &str) -> LogLine<'_> {
        let fields: Vec<&str> = raw.splitn(7, ' ').collect();
        match fields[..] {
            [
                process,
                _,
                _,
                _,
                time,
                level @ ("." | "-" | "*" | "#"),
                ref text @ ..,
            ] if process.contains(':') => LogLine {
                text: text.first().unwrap_or(&""),
                time: Some(time),
                is_notice: matches!(level, "*" | "#"),
                from_child: process.ends_with(":C"),
            },
            _ => LogLine {
                text: raw,
                time: None,
                is_notice: false,
                from_child: false,
            },
        }
    }
}
/// The event that a message in the log of a node stands for.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum NodeLogEvent<'a> {
    /// An event that any node can log.
    Replication(ReplicationLogEvent<'a>),
    /// An event that only a cluster node logs.
    Cluster(ClusterLogEvent<'a>),
}

impl NodeLogEvent<'_> {
    /// Parses the text of a [`LogLine`]. Returns `None` for a message that Rebound does not know.
    pub fn parse(text: &str) -> Option<NodeLogEvent<'_>> {
        (ReplicationLogEvent::parse(text).map(NodeLogEvent::Replication))
            .or_else(|| ClusterLogEvent::parse(text).map(NodeLogEvent::Cluster))
    }
}

/// Returns the number that directly follows the first `marker`.
fn number_after(text: &str, marker: &str) -> Option<u64> {
    leading_number(text.split_once(marker)?.1)
}

fn leading_number(text: &str) -> Option<u64> {
    text.split(|c: char| !c.is_ascii_digit())
        .next()?
        .parse()
        .ok()
}

/// Returns the value of the first marker in `table` that the text contains.
fn first_match<T: Copy>(text: &str, table: &[(&str, T)]) -> Option<T> {
    (table.iter().find(|(marker, _)| text.contains(marker))).map(|(_, value)| *value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_prefix_gives_the_level_and_the_process() {
        let line = LogLine::parse("1207:C 01 Jan 2026 00:00:07.120 * DB saved on disk");
        assert_eq!(
            (line.text, line.is_notice, line.from_child),
            ("DB saved on disk", true, true)
        );
        assert_eq!(line.time, Some("00:00:07.120"));
        assert!(!LogLine::parse("7:M 01 Jan 2026 00:00:07.120 - Accepted 127.0.0.1:1").is_notice);
        assert_eq!(
            LogLine::parse("------ STACK TRACE ------").text,
            "------ STACK TRACE ------"
        );
    }
}
