//! Parsing of the logs of servers and Sentinels.

/// A log line without its prefix.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct LogLine<'a> {
    pub text: &'a str,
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
                _,
                level @ ("." | "-" | "*" | "#"),
                ref text @ ..,
            ] if process.contains(':') => LogLine {
                text: text.first().unwrap_or(&""),
                is_notice: matches!(level, "*" | "#"),
                from_child: process.ends_with(":C"),
            },
            _ => LogLine {
                text: raw,
                is_notice: false,
                from_child: false,
            },
        }
    }
}
