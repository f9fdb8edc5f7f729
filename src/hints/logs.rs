//! The hint for a log that was given in place of a scenario or a configuration file.
//!
//! The manual's page of symptoms is the only list of messages. A log is searched for them, and is
//! never parsed or quoted.

use std::fs::File;
use std::io::{Cursor, Read, Seek, SeekFrom};
use std::path::Path;

use rebound_sim::scenario::{decode_text, escape};

use crate::arguments::stdin;
use crate::writer::{FileContent, recognise, recognise_text};

const PAGE: &str = include_str!("../../docs/symptoms.md");
const PAGE_PATH: &str = "docs/symptoms.md";

/// Only this much of the end of a log is searched, so that a huge input is still refused at once.
const MAX_BYTES: u64 = 8 << 20;

/// The number of lines in which a log is expected to show a timestamp.
const OPENING_LINES: usize = 20;

/// The most characters that `…` stands for: a slot and a host name.
const MAX_GAP: usize = 300;

/// A section of the page.
struct SymptomEntry {
    title: &'static str,
    /// The code spans that begin its list items. One `…` in each may stand for any text.
    messages: Vec<&'static str>,
    /// The command that reproduces the symptom.
    command: &'static str,
}

impl SymptomEntry {
    fn all() -> impl Iterator<Item = SymptomEntry> {
        PAGE.split("\n### ").skip(1).filter_map(SymptomEntry::parse)
    }

    fn parse(section: &'static str) -> Option<SymptomEntry> {
        let items = section.lines().filter_map(|line| line.strip_prefix("- `"));
        Some(SymptomEntry {
            title: section.lines().next()?,
            messages: items.filter_map(|item| item.split('`').next()).collect(),
            command: section.lines().find_map(|line| line.strip_prefix("$ "))?,
        })
    }

    fn occurs_in(&self, log: &str) -> bool {
        self.messages.iter().any(|message| {
            let (start, end) = message.split_once('…').unwrap_or((message, ""));
            // `contains` is much faster than `match_indices`, and rules out most messages.
            if !log.contains(start) {
                return false;
            }

            log.match_indices(start).any(|(index, _)| {
                let is_within_word = log[..index].ends_with(|char: char| char.is_ascii_uppercase());
                let rest = log[index + start.len()..].chars();
                let gap: String = rest
                    .take_while(|char| *char != '\n')
                    .take(MAX_GAP)
                    .collect();
                !is_within_word && gap.contains(end)
            })
        })
    }

    fn link(&self) -> String {
        let anchor = self.title.to_lowercase().replace(' ', "-");
        format!("{PAGE_PATH}#{anchor}")
    }
}

/// Returns the hint if `input` looks like a log.
///
/// Call this only after the input was refused: pasted replies can resemble a log.
pub fn for_log(input: &Path) -> Option<String> {
    let is_piped = input == Path::new(stdin::ARGUMENT);
    let (text, size) = if is_piped {
        read_end(Cursor::new(stdin::bytes_if_read()?))?
    } else if input.is_file() {
        read_end(File::open(input).ok()?)?
    } else {
        // Opening a pipe for a second time could block.
        return None;
    };
    if text.contains('\0') {
        return None;
    }

    let (name, content) = if is_piped {
        ("standard input".to_owned(), recognise_text(&text))
    } else {
        (escape(&input.to_string_lossy()), recognise(input))
    };

    // A log of JSON objects can have the keys of a configuration.
    let is_named_log = input.extension() == Some("log".as_ref());
    let may_be_json_log = is_named_log && content == FileContent::Configuration;
    if content != FileContent::Unknown && !may_be_json_log {
        return None;
    }

    // A log with Jepsen's operations is a history, which `check-history` does read.
    if text.contains(" :invoke") || text.contains("\t:invoke") {
        return None;
    }

    let entries: Vec<SymptomEntry> = SymptomEntry::all()
        .filter(|entry| entry.occurs_in(&text))
        .collect();
    let has_timestamps = text.lines().take(OPENING_LINES).any(has_time_of_day);
    let is_log = is_named_log || has_timestamps || !entries.is_empty();
    is_log.then(|| describe(&name, &entries, size))
}

/// Returns the end of the input, and the size of the whole.
fn read_end(mut input: impl Read + Seek) -> Option<(String, u64)> {
    let size = input.seek(SeekFrom::End(0)).ok()?;
    let start = size.saturating_sub(MAX_BYTES);
    input.seek(SeekFrom::Start(start)).ok()?;

    let mut bytes = Vec::new();
    input.take(MAX_BYTES).read_to_end(&mut bytes).ok()?;
    let text = decode_text(&bytes).unwrap_or_else(|_| String::from_utf8_lossy(&bytes).into_owned());
    Some((text, size))
}

/// Returns whether a line that is no comment has a time such as `10:05:06`.
fn has_time_of_day(line: &str) -> bool {
    let start: String = line.chars().take(80).collect();
    let shape = start.replace(|char: char| char.is_ascii_digit(), "0");
    !line.starts_with('#') && shape.contains("00:00:00")
}

fn describe(name: &str, entries: &[SymptomEntry], size: u64) -> String {
    let mut text = format!("{name} looks like a log, which Rebound cannot simulate.\n");
    if size > MAX_BYTES {
        text += &format!("Only its last {} MiB were searched.\n", MAX_BYTES >> 20);
    }
    if entries.is_empty() {
        text += &format!("None of the messages in {PAGE_PATH} was found in it.\n");
    } else {
        text +=
            "These entries of the manual explain its messages, and the commands reproduce them:\n";
    }

    for entry in entries {
        text += &format!("  {}\n    {}\n", entry.link(), entry.command);
    }
    text + "To find a deployment's risks, pass its configuration files to `rebound drill`."
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_section_has_messages_a_command_and_a_plain_anchor() {
        assert_eq!(SymptomEntry::all().count(), PAGE.matches("\n### ").count());

        for entry in SymptomEntry::all() {
            let is_plain = |char: char| char.is_ascii_alphanumeric() || " -".contains(char);
            assert!(entry.title.chars().all(is_plain), "{}", entry.title);
            assert!(!entry.messages.is_empty(), "{}", entry.title);
        }
    }

    #[test]
    fn a_message_begins_a_word_and_stays_on_one_line() {
        let entry = SymptomEntry::parse("Title\n- `MOVED …:`\n$ rebound").unwrap();

        assert!(entry.occurs_in("error: -MOVED 42 db:6379"));
        assert!(!entry.occurs_in("MOVED a file\nerror: none"));
        assert!(!entry.occurs_in("REMOVED 42 db:6379"));
    }
}
