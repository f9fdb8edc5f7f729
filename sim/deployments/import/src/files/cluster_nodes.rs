//! Reads and validates the output of `CLUSTER NODES`, or a `nodes.conf`.

use rebound_formats::cluster_nodes::ClusterNodesLine;

use crate::notes::ImportNotes;
use crate::source::{InputLine, InputPlace};

/// A valid line of `CLUSTER NODES`.
pub struct ClusterNodesEntry {
    pub place: InputPlace,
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
    pub(crate) fn has_flag(&self, flag: &str) -> bool {
        self.flags.iter().any(|own| own == flag)
    }
}

pub(crate) fn is_node_id(word: &str) -> bool {
    word.len() == 40 && word.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Parses the table. Returns `None` if the text is something else.
pub fn parse(lines: &[InputLine], notes: &mut ImportNotes) -> Option<Vec<ClusterNodesEntry>> {
    let is_entry = |line: &&InputLine| {
        line.has_content() && !line.text.trim_ascii_start().starts_with("vars ")
    };
    let mut lines = lines.iter().filter(is_entry).peekable();
    let (id, _) = lines.peek()?.text.trim_ascii_start().split_once(' ')?;
    let expected = "expected a line of CLUSTER NODES: ID, IP:PORT@BUS-PORT, flags, primary, two \
                    times, epoch, link state and slots from 0 to 16383";
    let entries = lines.filter_map(|line| {
        notes.accept(
            parse_entry(&line.place, line.text.trim_ascii())
                .ok_or_else(|| format!("{}: {expected}", line.place)),
        )
    });
    is_node_id(id).then(|| entries.collect())
}

fn parse_entry(place: &InputPlace, text: &str) -> Option<ClusterNodesEntry> {
    let line = ClusterNodesLine::parse(text).filter(|line| is_node_id(line.id))?;
    let (ip, port) = line.address()?;
    Some(ClusterNodesEntry {
        place: place.clone(),
        id: line.id.to_owned(),
        ip: ip.to_owned(),
        port,
        flags: line.flags().map(str::to_owned).collect(),
        primary: line.primary.map(str::to_owned),
        slots: line.slot_ranges().collect::<Option<_>>()?,
        is_migrating: line.is_migrating(),
    })
}
