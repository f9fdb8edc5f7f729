//! The search of a log for the messages of the page of symptoms.

use std::collections::{BTreeSet, HashMap};

use super::page::SymptomEntry;
use super::words::{self, MessagePattern};

/// Words that mark a line as the report of a failure.
const FAILURE_WORDS: [&str; 8] = [
    "error",
    "err",
    "exception",
    "failed",
    "failure",
    "fatal",
    "cannot",
    "unable",
];

/// The kinds of match. Within a line, only those of the last kind that occurs count.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum MatchKind {
    OtherWording,
    ApplicationMessage,
    /// A server's log can quote a reply that applications get too, such as `NOAUTH`.
    ServerMessage,
}

struct EntryPattern {
    entry: usize,
    kind: MatchKind,
    pattern: MessagePattern,
}

/// The patterns of all entries, by their first word.
type PatternIndex = HashMap<String, Vec<EntryPattern>>;

/// The entries that a log leads to.
#[derive(Default)]
pub(super) struct LogMatches {
    pub entries: BTreeSet<usize>,
    /// Whether the log has a listed message, and not only another wording.
    pub has_message: bool,
}

/// Searches each line of `log`. The result has indices into `entries`.
pub(super) fn search(log: &str, entries: &[SymptomEntry]) -> LogMatches {
    let index = index_patterns(entries);
    let mut matches = LogMatches::default();

    for line in log.lines() {
        let found = search_line(line, &index);
        let best = found.iter().map(|pattern| pattern.kind).max();
        matches.has_message |= best > Some(MatchKind::OtherWording);

        let counted = found.iter().filter(|pattern| Some(pattern.kind) == best);
        matches.entries.extend(counted.map(|pattern| pattern.entry));
    }
    matches
}

/// Returns whether a line has a word such as "error".
pub(super) fn reports_failure(words: &[String]) -> bool {
    let is_failure = |word: &String| FAILURE_WORDS.contains(&word.to_ascii_lowercase().as_str());
    words.iter().any(is_failure)
}

fn index_patterns(entries: &[SymptomEntry]) -> PatternIndex {
    let mut index = PatternIndex::new();
    for (entry, symptom) in entries.iter().enumerate() {
        let listed = if symptom.is_of_server {
            MatchKind::ServerMessage
        } else {
            MatchKind::ApplicationMessage
        };
        let messages = symptom.messages.iter().map(|text| (listed, text));
        let wordings = symptom.other_wordings.iter();
        let wordings = wordings.map(|text| (MatchKind::OtherWording, text));

        for (kind, text) in messages.chain(wordings) {
            let pattern = MessagePattern::new(text);
            let patterns = index.entry(pattern.first_word().to_owned()).or_default();
            patterns.push(EntryPattern {
                entry,
                kind,
                pattern,
            });
        }
    }
    index
}

fn search_line<'index>(line: &str, index: &'index PatternIndex) -> Vec<&'index EntryPattern> {
    let words = words::split(line);
    let mut found = Vec::new();

    // A word such as "timeout" also occurs in settings, and in the indented frames of a stack
    // trace. It counts only in the report of a failure, or at the end of a line, where Go puts it.
    let is_frame = line.starts_with([' ', '\t']);
    let mut is_failure = None;

    for (position, word) in words.iter().enumerate() {
        for candidate in index.get(word).into_iter().flatten() {
            let Some(rest) = candidate.pattern.strip_from(&words[position..]) else {
                continue;
            };
            let is_listed = candidate.kind != MatchKind::OtherWording;
            let is_error =
                rest.is_empty() || *is_failure.get_or_insert_with(|| reports_failure(&words));
            if is_listed || (is_error && !is_frame) {
                found.push(candidate);
            }
        }
    }
    found
}
