//! The messages in a program's output, each with its wording and its severity.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::programs::PrintedLine;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::vocabulary::{
    self, COUNTER_WORDS, EMPTY_VALUES, LogLevel, PROBLEM_WORDS, RECOVERY_WORDS, STANDBY_WORDS,
    SURRENDER_WORDS, is_listed,
};

/// The longest pause between two lines of one message.
const LINE_GAP: Duration = Duration::millis(50);

/// The lines with which runtimes join the parts of a stack trace.
const TRACE_HEADINGS: [&str; 4] = [
    "Traceback (",
    "During handling of the above",
    "The above exception was",
    "Caused by:",
];

/// The severity of a message. A later one is more severe.
#[derive(
    Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
#[serde(rename_all = "kebab-case")]
pub enum MessageKind {
    /// It states no problem, like "reconnected".
    Notice,
    /// It counts errors that happened at some earlier time.
    Tally,
    /// It states a problem that is no failure, or that the program handles, like "timeout, retrying".
    Warning,
    /// It states a failure.
    Error,
}

/// The words of a message that have no digit. Times, counts and most identifiers have one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct MessageWording {
    error_words: BTreeSet<String>,
    other_words: BTreeSet<String>,
}

impl MessageWording {
    fn of(text: &str) -> MessageWording {
        let (error_words, other_words) = fixed_words(text)
            .map(str::to_owned)
            .partition(|word| vocabulary::is_error_word(word));
        MessageWording {
            error_words,
            other_words,
        }
    }

    pub(super) fn words(&self) -> impl Iterator<Item = &str> {
        let all = self.error_words.iter().chain(&self.other_words);
        all.map(String::as_str)
    }

    /// Returns whether two messages differ only in a few words, such as a user's name. Another word
    /// for a failure always makes another message.
    pub(super) fn resembles(&self, other: &MessageWording) -> bool {
        const MAX_DIFFERENT_WORDS: usize = 3;

        if self.error_words != other.error_words {
            return false;
        }

        let most = self.other_words.len().max(other.other_words.len());
        let shared = self.other_words.intersection(&other.other_words).count();
        let allowed = (most + self.error_words.len()) / 3;
        most - shared <= allowed.min(MAX_DIFFERENT_WORDS)
    }
}

/// A line of output, together with the exceptions of the stack trace that follows it.
#[derive(Clone, Debug)]
pub(super) struct LoggedMessage {
    pub at: Time,
    pub text: String,
    pub wording: MessageWording,
    pub kind: MessageKind,
    level: Option<LogLevel>,
}

impl LoggedMessage {
    /// Groups lines into messages. It skips a line without words, such as a bare number.
    pub(super) fn all<'a>(lines: impl IntoIterator<Item = &'a PrintedLine>) -> Vec<LoggedMessage> {
        let mut records: Vec<LogRecord<'_>> = Vec::new();
        for line in lines {
            match records.last_mut() {
                Some(record) if record.continues_with(line) => record.push(line),
                Some(_) | None => records.push(LogRecord::new(line)),
            }
        }

        let messages = records.iter().map(LogRecord::message);
        messages
            .filter(|message| message.wording.words().next().is_some())
            .collect()
    }

    /// Returns whether the program itself rates it below an error, and it names a server.
    pub(super) fn warns_of_server(&self) -> bool {
        let is_warning = self.kind == MessageKind::Warning || self.level == Some(LogLevel::Warning);
        is_warning && names_server(&self.text)
    }
}

/// Returns whether a message names an IP address, or a server other than the primary.
pub(super) fn names_server(text: &str) -> bool {
    let names_address = text
        .split(|letter: char| !letter.is_ascii_digit() && letter != '.')
        .any(|number| number.trim_matches('.').parse::<Ipv4Addr>().is_ok());

    names_address || fixed_words(text).any(|word| is_listed(word, STANDBY_WORDS))
}

/// The lines of one message.
struct LogRecord<'a> {
    first: &'a PrintedLine,
    level: Option<LogLevel>,
    last_at: Time,
    has_trace: bool,
    /// The last line of the stack trace that names an exception.
    exception: Option<&'a str>,
}

impl<'a> LogRecord<'a> {
    fn new(first: &'a PrintedLine) -> LogRecord<'a> {
        LogRecord {
            first,
            level: level_of(&first.text),
            last_at: first.at,
            has_trace: false,
            exception: None,
        }
    }

    fn continues_with(&self, line: &PrintedLine) -> bool {
        if self.last_at + LINE_GAP < line.at {
            return false;
        }

        let text = &line.text;
        let reports_problem = self.has_trace || self.level >= Some(LogLevel::Warning);
        if is_trace_heading(text) || starts_with_exception(text) {
            return reports_problem;
        }

        // Some loggers indent a level to align it.
        let is_indented = text.starts_with([' ', '\t', '}']);
        text.is_empty() || (is_indented && (self.has_trace || level_of(text).is_none()))
    }

    fn push(&mut self, line: &'a PrintedLine) {
        self.last_at = line.at;
        self.has_trace |= !line.text.is_empty();
        if starts_with_exception(&line.text) {
            self.exception = Some(&line.text);
        }
    }

    fn message(&self) -> LoggedMessage {
        let first = self.first.text.trim();
        let text = match self.exception {
            Some(exception) if is_trace_heading(first) => exception.to_owned(),
            Some(exception) => format!("{first} | {exception}"),
            None => first.to_owned(),
        };

        LoggedMessage {
            at: self.first.at,
            wording: MessageWording::of(&text),
            kind: kind_of(&text, self.level),
            level: self.level,
            text,
        }
    }
}

fn is_trace_heading(line: &str) -> bool {
    TRACE_HEADINGS
        .iter()
        .any(|heading| line.starts_with(heading))
}

/// Returns whether a line begins like `redis.exceptions.ConnectionError: …`. A bare `Error` may be
/// the level of a new message.
fn starts_with_exception(line: &str) -> bool {
    let name = line.split([' ', ':', '(']).next().unwrap_or_default();
    let is_name = name
        .chars()
        .all(|letter| letter.is_alphanumeric() || "._$".contains(letter));
    is_name && vocabulary::names_exception(name) && LogLevel::named(name).is_none()
}

fn all_words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric())
        .filter(|word| !word.is_empty())
}

/// Returns the words that cannot be a part of a number or an identifier. Hyphens and underscores
/// join the parts of an identifier, of which one may have no digit.
pub(super) fn fixed_words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && letter != '-' && letter != '_')
        .filter(|token| !token.contains(char::is_numeric))
        .flat_map(all_words)
}

/// Finds a level in capitals, at the start of the message, or in a field such as `level=info`.
fn level_of(text: &str) -> Option<LogLevel> {
    let mut previous = "";
    let mut is_first = true;

    for word in all_words(text) {
        let is_field = vocabulary::is_level_field(previous);
        let is_capitals = !word.contains(char::is_lowercase);

        if is_field && let Some(level) = LogLevel::numbered(word) {
            return Some(level);
        }
        if (is_field || is_capitals || is_first)
            && let Some(level) = LogLevel::named(word)
        {
            return Some(level);
        }

        // A later `INFO` is the name of a command that has failed.
        if vocabulary::is_error_word(word) {
            return None;
        }
        previous = word;
        is_first &= word.contains(char::is_numeric);
    }

    None
}

fn kind_of(text: &str, level: Option<LogLevel>) -> MessageKind {
    let words: Vec<&str> = all_words(text).collect();
    let first_error = (0..words.len()).find(|index| states_failure(&words, *index, text));
    let has_failure = first_error.is_some() || vocabulary::has_error_phrase(text);

    if !has_failure && level != Some(LogLevel::Error) {
        let has_problem = (0..words.len()).any(|index| states_problem(&words, index));
        return if has_problem || level == Some(LogLevel::Warning) {
            MessageKind::Warning
        } else {
            MessageKind::Notice
        };
    }

    if first_error.is_some_and(|index| is_counted(&words, index, text)) {
        return MessageKind::Tally;
    }

    let is_handled = words.iter().any(|word| is_listed(word, RECOVERY_WORDS))
        && !words.iter().any(|word| is_listed(word, SURRENDER_WORDS));
    if is_handled || level == Some(LogLevel::Info) {
        MessageKind::Warning
    } else {
        MessageKind::Error
    }
}

/// Returns whether a word states a failure. It does not in "no error", "0 errors" or `err=<nil>`.
fn states_failure(words: &[&str], index: usize, text: &str) -> bool {
    let word = words[index];
    let previous = index.checked_sub(1).map_or("", |index| words[index]);
    let next = words.get(index + 1).copied().unwrap_or_default();

    if ["no", "without"].contains(&previous) || is_listed(next, EMPTY_VALUES) {
        return false;
    }
    if !is_listed(word, COUNTER_WORDS) {
        return vocabulary::is_error_word(word);
    }

    // A counter is a field with a value, or follows its number.
    let after = text.split_once(word).map_or("", |(_, after)| after);
    match after.trim_start_matches('"').strip_prefix(['=', ':']) {
        Some(value) => !vocabulary::is_empty_collection(value.trim_start()),
        None => is_number(previous) && previous != "0",
    }
}

/// Returns whether a word states a lesser problem, as in `ok=false`. It does not in "no errors" or
/// `dropped=0`.
fn states_problem(words: &[&str], index: usize) -> bool {
    let next = words.get(index + 1).copied().unwrap_or_default();
    if vocabulary::is_success_word(words[index]) {
        return next.eq_ignore_ascii_case("false");
    }

    let is_denial = vocabulary::is_error_word(next) || is_listed(next, COUNTER_WORDS);

    is_listed(words[index], PROBLEM_WORDS) && !is_denial && !is_listed(next, EMPTY_VALUES)
}

/// Returns whether the error word at `index` belongs to statistics, such as `errors={…}`, `failed=3`
/// or `last_error=…`. A program repeats those long after the errors themselves have ended.
fn is_counted(words: &[&str], index: usize, text: &str) -> bool {
    let word = words[index];
    let is_remembered = index > 0 && words[index - 1] == "last";
    let is_assigned_number = words.get(index + 1).is_some_and(|value| {
        is_number(value) && word == "failed" && text.contains(&format!("{word}={value}"))
    });

    is_listed(word, COUNTER_WORDS) || is_remembered || is_assigned_number
}

fn is_number(word: &str) -> bool {
    word.parse::<u64>().is_ok()
}
