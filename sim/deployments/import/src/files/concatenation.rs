//! Separates replies that follow each other without a prompt, as after `cat info.txt config.txt`.

use std::collections::BTreeSet;

use super::cluster_nodes::is_node_id;
use super::{ClientList, InfoOutput};
use crate::catalog::is_known;
use crate::directive::ConfigDirective;
use crate::source::{InputLine, is_listed};

#[derive(Copy, Clone, PartialEq, Eq)]
enum LineKind {
    Info,
    Client,
    Node,
    Error,
    Other,
}

/// Returns whether `valkey-cli` has printed this line in place of a reply.
pub(crate) fn is_error_reply(line: &str) -> bool {
    line.starts_with("Could not connect to ")
        || line.split_once(' ').is_some_and(|(code, _)| {
            is_listed(
                code,
                "(error) ERR NOAUTH NOPERM WRONGPASS DENIED LOADING BUSY MASTERDOWN",
            )
        })
}

/// Splits `lines` where their syntax changes, and where a field of `INFO` repeats.
pub(crate) fn split_lines(lines: &[InputLine]) -> Vec<&[InputLine]> {
    let kinds = classify_lines(lines);

    let mut parts = Vec::new();
    let mut start = 0;
    // The `INFO` fields or node IDs in the current part. A repeated one begins another reply.
    let mut names = BTreeSet::new();
    for (index, line) in lines.iter().enumerate() {
        let name = match kinds[index] {
            LineKind::Info => InfoOutput::field(line)
                .map(|(name, _)| name)
                .filter(|name| *name != "module"),
            LineKind::Node => line.text.get(..40),
            LineKind::Client | LineKind::Error | LineKind::Other => None,
        };
        if kinds[index] != kinds[start] || name.is_some_and(|name| names.contains(name)) {
            parts.push(&lines[start..index]);
            start = index;
            names.clear();
        }
        if let Some(name) = name {
            names.insert(name);
        }
    }
    parts.push(&lines[start..]);
    parts
}

/// Returns the kind of reply that each line belongs to. A line that shows none continues the reply
/// of the previous line.
fn classify_lines(lines: &[InputLine]) -> Vec<LineKind> {
    let mut kinds = Vec::new();
    let may_be_info = |line: &InputLine| !line.has_content() || InfoOutput::field(line).is_some();
    for run in lines.chunk_by(|line, next| may_be_info(line) == may_be_info(next)) {
        // A value of another reply, such as `db:6379`, can look like one field.
        let has_several_fields =
            || run.len() > 3 && run.iter().filter_map(InfoOutput::field).count() > 1;
        let is_info =
            may_be_info(&run[0]) && (has_several_fields() || InfoOutput::parse(run).is_some());

        for line in run {
            let previous = kinds.last().copied().unwrap_or(LineKind::Other);
            // In a pipe, `CONFIG GET` prints a value, which can be any text, below its name.
            let is_value = lines[..kinds.len()]
                .last()
                .is_some_and(|name| is_known(name.text.trim()));
            let first_word = line.text.split_once(' ').map_or("", |(word, _)| word);
            // `vars` begins the last line of `nodes.conf`. A reply of names and values begins with
            // a setting, with a Sentinel's field `name`, with an index, or with a bracket of JSON.
            kinds.push(match line.text.as_str() {
                _ if is_value || !line.has_content() || first_word == "vars" => previous,
                _ if is_info => LineKind::Info,
                text if ClientList::is_entry(text) => LineKind::Client,
                text if is_error_reply(text) => LineKind::Error,
                _ if is_node_id(first_word) => LineKind::Node,
                text if text == "name"
                    || is_listed(text.trim(), "1)* 1#* {* [*")
                    || is_known(text.split(' ').next().unwrap_or_default())
                    || is_listed(first_word, "name sentinel") =>
                {
                    LineKind::Other
                }
                // A damaged line stays with its reply, whose parser reports it.
                _ => previous,
            });
        }
    }
    kinds
}

/// Splits names and values into replies to `CONFIG GET`, and instances of a Sentinel's replies.
pub(crate) fn split_pairs(pairs: Vec<ConfigDirective>) -> Vec<Vec<ConfigDirective>> {
    let mut parts: Vec<Vec<ConfigDirective>> = Vec::new();
    let mut names = BTreeSet::new();
    for pair in pairs {
        let leaves_instance = names.contains("name")
            && is_known(&pair.name)
            && !is_listed(&pair.name, "port *-priority replica-announced");
        let begins_instance = pair.name == "name";
        let is_repeated = !pair.is_acl_line() && names.contains(&pair.name);
        if parts.is_empty() || begins_instance || leaves_instance || is_repeated {
            parts.push(Vec::new());
            names.clear();
        }
        names.insert(pair.name.clone());
        parts.last_mut().expect("a part has begun").push(pair);
    }
    parts
}
