//! Removes the prompts, notices and indentation of text that was copied from a terminal.

use std::sync::Arc;

use itertools::Itertools;

use super::concatenation::split_lines;
use super::detect::resembles_yaml;
use crate::catalog::is_known;
use crate::source::{InputLine, is_listed, node_name};

/// The beginnings of lines that `valkey-cli`, `ssh`, `kubectl` and `helm` print besides their output.
const NOTICES: [&str; 6] = [
    "AUTH failed: ",
    "Connection to ",
    "Shared connection to ",
    "Warning: ",
    "WARNING: ",
    "Defaulted container ",
];

/// The programs with which a pasted session usually starts.
const PROGRAMS: [&str; 9] = [
    "aws",
    "docker",
    "helm",
    "kubectl",
    "podman",
    "redis-cli",
    "ssh",
    "sudo",
    "valkey-cli",
];

/// Returns the output of each command in a pasted session. An ordinary file is one such output.
pub(crate) fn split_outputs(lines: &[InputLine]) -> Vec<Vec<InputLine>> {
    let margin = margin_of(lines);

    let mut outputs = Vec::new();
    let mut start = 0;
    // The server that the last prompt names.
    let mut server = None;
    for (index, line) in lines.iter().enumerate() {
        // A pipe has each value of `CONFIG GET` on its own line, and a password can be anything.
        let is_value = (1..lines.len() - 1).contains(&index)
            && [index - 1, index + 1]
                .iter()
                .all(|at| is_known(lines[*at].text.trim()));
        let is_outermost = index == 0 || indentation(line) <= margin;
        // A selection often begins after the first prompt.
        let program = line.text.trim().split_once(' ').map(|(first, _)| first);
        let is_command = index == 0 && program.is_some_and(|program| PROGRAMS.contains(&program));

        if is_outermost && (is_command || is_prompt(line.text.trim())) && !is_value {
            outputs.push((server, &lines[start.min(index)..index]));
            server = server_of(line);
            // The output begins after the lines that continue the command.
            let continued = lines[index..]
                .iter()
                .take_while(|line| line.text.ends_with('\\'));
            start = (index + 1 + continued.take(20).count()).min(lines.len());
        }
    }
    outputs.push((server, &lines[start..]));

    // Inside their containers, all servers have the same loopback address.
    let are_distinct = !outputs.iter().flat_map(|(server, _)| server).all_equal();
    let mut replies = Vec::new();
    for (server, output) in outputs {
        let Some(mut lines) = trim(output) else {
            continue;
        };
        if are_distinct {
            for line in &mut lines {
                line.place.server.clone_from(&server);
            }
        }
        if resembles_yaml(&lines) {
            replies.push(lines);
        } else {
            replies.extend(split_lines(&lines).into_iter().filter_map(trim));
        }
    }
    replies
}

/// Returns the name of the server in a prompt of `valkey-cli`.
pub(super) fn server_of(prompt: &InputLine) -> Option<Arc<str>> {
    let (host, port) = prompt.text.trim().split_once('>')?.0.rsplit_once(':')?;
    node_name(host.trim_matches(['[', ']']), port).map(Arc::from)
}

fn indentation(line: &InputLine) -> usize {
    line.text.len() - line.text.trim_ascii_start().len()
}

fn margin_of(lines: &[InputLine]) -> usize {
    lines
        .iter()
        .filter(|line| line.has_content())
        .map(indentation)
        .min()
        .unwrap_or(0)
}

/// Returns whether a line is a remark of a tool, and no part of a reply.
pub fn is_notice(line: &str) -> bool {
    NOTICES.iter().any(|notice| line.starts_with(notice))
}

/// Removes the common indentation, and the lines before and after the output. Returns `None` if
/// there is no output.
pub fn trim(lines: &[InputLine]) -> Option<Vec<InputLine>> {
    let is_output = |line: &InputLine| {
        let text = line.text.trim();
        line.has_content() && !is_listed(text, "OK (empty* ```*") && !is_notice(text)
    };
    let first = lines.iter().position(is_output)?;
    let mut last = lines.iter().rposition(is_output)?;
    // The last value of `CONFIG GET` may look like a comment.
    if is_known(lines[last].text.trim())
        && lines.get(last + 1).is_some_and(|next| !next.has_content())
    {
        last += 1;
    }

    let lines = &lines[first..=last];
    let margin = margin_of(lines);
    let dedent = |line: &InputLine| {
        line.place
            .with_text(&line.text[margin.min(indentation(line))..])
    };
    Some(lines.iter().map(dedent).collect())
}

/// Returns whether a line begins with the prompt of a shell or of `valkey-cli`.
fn is_prompt(text: &str) -> bool {
    const SIGNS: [char; 6] = ['$', '#', '%', '>', '❯', '➜'];
    if text.starts_with("(error)") {
        return false;
    }

    // A virtual environment puts its name in front.
    let after_name = text
        .strip_prefix('(')
        .and_then(|rest| rest.split_once(") "));
    let text = after_name.map_or(text, |(_, rest)| rest);
    let words: Vec<&str> = text.split_whitespace().take(4).collect();
    let Some(end) = words.iter().position(|word| word.ends_with(SIGNS)) else {
        return false;
    };
    let first = words[0];
    // A comment, a template, JSON and a YAML key can also have a word that ends with such a sign.
    if first.starts_with(['#', '{', '<', '"']) || first.ends_with(':') {
        return false;
    }

    if end == 0 {
        // `1#` starts an entry of a RESP3 map, and `INFO` has percentages.
        let is_percentage = first.ends_with('%') && first.contains(':') && !first.contains('@');
        return !is_percentage && first.trim_end_matches('#').parse::<u32>().is_err();
    }
    let is_location = first.contains('@') || first.starts_with(['/', '~']);
    // Containers whose user is not in /etc/passwd have the last of these prompts.
    is_location
        || first == "PS"
        || (first.contains(':') && words[end].ends_with('$'))
        || text.starts_with("I have no name!")
}
