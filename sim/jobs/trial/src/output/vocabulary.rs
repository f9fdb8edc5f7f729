//! The words by which a message of a program shows its severity, and what its numbers mean.

/// The level that a logger has given a message.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum LogLevel {
    /// `INFO`, and every level below it.
    Info,
    Warning,
    Error,
}

/// The words that state a failure, in lower case.
const ERROR_WORDS: &str = "err fail fails failed failing failure fatal panic refused rejected \
    denied aborted unable cannot couldn timeout timed deadline unreachable unavailable broken \
    missing mismatch exhausted";

/// The codes with which Valkey refuses a request. A redirect is no failure in itself.
const ERROR_CODES: &str = "READONLY CLUSTERDOWN MASTERDOWN TRYAGAIN LOADING UNBLOCKED NOREPLICAS \
    NOSCRIPT NOAUTH WRONGPASS EXECABORT EOF ECONNREFUSED ECONNRESET ETIMEDOUT EPIPE EHOSTUNREACH \
    ENOTFOUND";

/// The phrases that state a failure, although none of their words does.
const ERROR_PHRASES: [&str; 6] = [
    "can't",
    "could not",
    "giving up",
    "gave up",
    "reset by peer",
    "no route to host",
];

/// The words that state a problem, but no failure.
pub(super) const PROBLEM_WORDS: &str = "not no skip skipping skipped drop dropping dropped lost stale stuck \
    down disconnected degraded fallback invalid unknown unexpected wrong";

/// The words for the servers beside the primary.
pub(super) const STANDBY_WORDS: &str =
    "replica replicas slave slaves sentinel sentinels node nodes";

/// The words with which a program counts its errors.
pub(super) const COUNTER_WORDS: &str = "errors errs failures exceptions timeouts";

/// The words with which a program says that it handles a failure, or has done so.
pub(super) const RECOVERY_WORDS: &str = "retry retrying attempt reconnect reconnecting resubscribing backoff \
    backing reconnected recovered restored resumed succeeded";

/// The words with which it says that its retries are over.
pub(super) const SURRENDER_WORDS: &str = "giving gave exhausted exceeded final permanently";

/// The values of a field such as `err=<nil>` that deny an error.
pub(super) const EMPTY_VALUES: &str = "0 nil null none false undefined";

/// The words with which an assertion names a harm, beside those of a failure or a problem.
const HARM_WORDS: &str = "never twice duplicate duplicates duplicated repeated missed loss stranded \
    extra bad";

/// The words before a number that says when or where, and not how many.
pub(super) const TIME_AND_PLACE_WORDS: &str = "at after in elapsed took line ts status";

pub(super) const TIME_UNITS: &str = "s ms sec secs seconds minutes";

pub(super) fn is_listed(word: &str, list: &str) -> bool {
    list.split(' ')
        .any(|listed| word.eq_ignore_ascii_case(listed))
}

/// Returns whether a word is the name of an exception, or a plain `error`.
pub(super) fn names_exception(word: &str) -> bool {
    let word = word.to_ascii_lowercase();
    word.ends_with("error") || word.ends_with("exception")
}

pub(super) fn is_error_word(word: &str) -> bool {
    names_exception(word)
        || is_listed(word, ERROR_WORDS)
        || ERROR_CODES.split(' ').any(|code| word == code)
}

pub(super) fn has_error_phrase(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    ERROR_PHRASES.iter().any(|phrase| text.contains(phrase))
}

/// Returns whether a word, or a part of a name such as `lost_jobs`, names a harm.
pub(super) fn is_harm_word(word: &str) -> bool {
    word.split(['_', '-']).any(|part| {
        is_listed(part, HARM_WORDS)
            || is_listed(part, ERROR_WORDS)
            || is_listed(part, PROBLEM_WORDS)
            || is_listed(part, COUNTER_WORDS)
    })
}

pub(super) fn is_plural(word: &str) -> bool {
    let is_singular = is_listed(word, "is was has does") || word.ends_with("ss");
    word.ends_with('s') && !is_singular && !word.contains('.')
}

/// Returns whether a number after this word is a count. After a singular noun, it is an ID.
pub(super) fn labels_count(word: &str) -> bool {
    is_harm_word(word) || is_plural(word) || word.ends_with("ed") || word.ends_with("count")
}

pub(super) fn is_comparison(word: &str) -> bool {
    is_listed(word, "== != !== expected want wanted only")
}

pub(super) fn is_success_word(word: &str) -> bool {
    is_listed(word, "ok success healthy ready connected valid")
}

/// Returns whether `text` begins with an empty list or map, as the common languages print one.
pub(super) fn is_empty_collection(text: &str) -> bool {
    let collections = ["{}", "[]", "map[]", "Counter()"];
    collections.iter().any(|empty| text.starts_with(empty))
}

/// Returns whether a word is the name of the field that holds a level.
pub(super) fn is_level_field(word: &str) -> bool {
    is_listed(word, "level levelname lvl severity")
}

impl LogLevel {
    pub(super) fn named(word: &str) -> Option<LogLevel> {
        if is_listed(word, "trace debug dbg fine info inf notice") {
            Some(LogLevel::Info)
        } else if is_listed(word, "warn warning wrn") {
            Some(LogLevel::Warning)
        } else if is_listed(word, "error err severe critical crit fatal") {
            Some(LogLevel::Error)
        } else {
            None
        }
    }

    /// Reads the numbers of pino and Bunyan.
    pub(super) fn numbered(word: &str) -> Option<LogLevel> {
        match word {
            "10" | "20" | "30" => Some(LogLevel::Info),
            "40" => Some(LogLevel::Warning),
            "50" | "60" => Some(LogLevel::Error),
            _ => None,
        }
    }
}
