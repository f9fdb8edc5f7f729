//! The answer to a log that was given in place of a scenario or a configuration file.
//!
//! The manual's page of symptoms is the only list of messages. A log is searched for them, and is
//! never parsed or quoted.

mod page;
mod search;
mod words;

use std::fs::File;
use std::io::{Cursor, Read, Seek, SeekFrom};
use std::path::Path;

use rebound_sim::scenario::escape;
use rebound_stored::decode;

use crate::arguments::stdin;
use crate::writer::{FileContent, recognise, recognise_text};
use page::{PAGE_PATH, SymptomEntry};

/// Only this much of the end of a log is searched, so that a huge input is still refused at once.
const MAX_BYTES: u64 = 8 << 20;

/// The number of lines in which a log is expected to show a timestamp.
const OPENING_LINES: usize = 20;

/// A longer first line is a whole document, such as a damaged report, and not a pasted error.
const MAX_ERROR_BYTES: usize = 500;

/// Returns the answer if `input` looks like a log.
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

    let (name, content) = if is_piped {
        ("standard input".to_owned(), recognise_text(&text))
    } else {
        (escape(&input.to_string_lossy()), recognise(input))
    };

    // A log of JSON objects can have the keys of a configuration.
    let is_named_log = is_named_like_log(input);
    let may_be_json_log = is_named_log && content == FileContent::Configuration;
    if content != FileContent::Unknown && !may_be_json_log {
        return None;
    }

    // A log with Jepsen's operations is a history, which `check-history` does read.
    if text.contains(" :invoke") || text.contains("\t:invoke") {
        return None;
    }

    let entries = SymptomEntry::all();
    let matches = search::search(&text, &entries);
    let found: Vec<&SymptomEntry> = matches
        .entries
        .iter()
        .map(|&index| &entries[index])
        .collect();

    let has_timestamps = text.lines().take(OPENING_LINES).any(has_time_of_day);
    let first_line = text.lines().next().unwrap_or_default();
    let is_pasted_error = !found.is_empty()
        && first_line.len() <= MAX_ERROR_BYTES
        && search::reports_failure(&words::split(first_line));
    let is_log = is_named_log || has_timestamps || matches.has_message || is_pasted_error;
    is_log.then(|| describe(&name, &found, size))
}

/// Returns whether the file has a name such as `app.log`, `app.log.1` or `logs.json`.
fn is_named_like_log(input: &Path) -> bool {
    let name = input.file_name().unwrap_or_default().to_string_lossy();
    let is_manifest = name.ends_with(".yaml") || name.ends_with(".yml");
    !is_manifest && name.split('.').any(|part| part == "log" || part == "logs")
}

/// Returns the end of the input, and the size of the whole, unless it is binary.
fn read_end(mut input: impl Read + Seek) -> Option<(String, u64)> {
    let size = input.seek(SeekFrom::End(0)).ok()?;
    let start = size.saturating_sub(MAX_BYTES);
    input.seek(SeekFrom::Start(start)).ok()?;

    let mut bytes = Vec::new();
    input.take(MAX_BYTES).read_to_end(&mut bytes).ok()?;
    let text = decode(&bytes).lossy().ok()?;
    Some((text.into_owned(), size))
}

/// Returns whether a line that is no comment has a time such as `10:05:06`.
fn has_time_of_day(line: &str) -> bool {
    let start: String = line.chars().take(80).collect();
    let shape = start.replace(|char: char| char.is_ascii_digit(), "0");
    !line.starts_with('#') && shape.contains("00:00:00")
}

fn describe(name: &str, entries: &[&SymptomEntry], size: u64) -> String {
    let mut text = if entries.is_empty() {
        format!("{name} looks like a log, but has none of the messages in {PAGE_PATH}.\n")
    } else {
        format!("{name} looks like a log. These entries of the manual match its messages.\n")
    };
    if size > MAX_BYTES {
        text += &format!("Only its last {} MiB were searched.\n", MAX_BYTES >> 20);
    }

    for entry in entries {
        text += &format!("\n{}\n", entry.describe());
    }
    text + "\nTo find a deployment's risks, pass its configuration files to `rebound drill`."
}
