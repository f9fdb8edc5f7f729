//! Parser for the output of `CLUSTER NODES` and for `nodes.conf`.

use rebound_sim::valkey::HASH_SLOTS;

use super::directive::{InputLine, InputLineError, is_skipped};

/// A line of `CLUSTER NODES` (`clusterGenNodeDescription`, 8.0.1, cluster_legacy.c:5552).
pub struct ClusterNodesEntry {
    pub id: String,
    /// Empty if the node has not learnt its own address.
    pub ip: String,
    /// Zero if the node accepts only TLS.
    pub port: u16,
    flags: Vec<String>,
    /// The ID of the node that it replicates.
    pub primary: Option<String>,
    /// The first and last slot of each range.
    pub slots: Vec<(u16, u16)>,
    /// Whether it is importing or exporting a slot.
    pub is_migrating: bool,
}

impl ClusterNodesEntry {
    pub fn has_flag(&self, flag: &str) -> bool {
        self.flags.iter().any(|own| own == flag)
    }
}

fn is_node_id(word: &str) -> bool {
    word.len() == 40 && word.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Parses the table. Returns `None` if the text is something else.
pub fn parse(lines: &[InputLine<'_>]) -> Option<Result<Vec<ClusterNodesEntry>, InputLineError>> {
    let is_entry = |(_, text): &&InputLine<'_>| !is_skipped(text) && !text.starts_with("vars ");
    let mut lines = lines.iter().filter(is_entry).peekable();
    let (id, _) = lines.peek()?.1.trim_start().split_once(' ')?;
    let expected = "expected a line of CLUSTER NODES: ID, IP:PORT@BUS-PORT, flags, primary, two \
                    times, epoch, link state and slots from 0 to 16383";
    let entries =
        lines.map(|(line, text)| entry(text).ok_or_else(|| InputLineError::new(*line, expected)));
    is_node_id(id).then(|| entries.collect())
}

fn entry(text: &str) -> Option<ClusterNodesEntry> {
    let words: Vec<&str> = text.split_ascii_whitespace().collect();
    let [id, address, flags, primary, _, _, _, _, slots @ ..] = &words[..] else {
        return None;
    };
    let (ip, port) = address.split(['@', ',']).next()?.rsplit_once(':')?;
    let (migrations, ranges): (Vec<&str>, Vec<&str>) =
        slots.iter().partition(|word| word.starts_with('['));
    Some(ClusterNodesEntry {
        id: is_node_id(id).then(|| (*id).to_owned())?,
        ip: ip.to_owned(),
        port: port.parse().ok()?,
        flags: flags.split(',').map(str::to_owned).collect(),
        primary: (*primary != "-").then(|| (*primary).to_owned()),
        slots: ranges.into_iter().map(range).collect::<Option<_>>()?,
        is_migrating: !migrations.is_empty(),
    })
}

fn range(word: &str) -> Option<(u16, u16)> {
    let (first, last) = word.split_once('-').unwrap_or((word, word));
    let (first, last) = (first.parse().ok()?, last.parse().ok()?);
    (first <= last && last < HASH_SLOTS).then_some((first, last))
}
