//! The places in which a secret is masked. A short one would also match unrelated text.

use std::ops::Range;

use super::MIN_SECRET_BYTES;
use super::commands::is_name_letter;
use super::names::{is_switch, names_password};

/// A shorter value is likely to be a count or an abbreviation.
const MIN_WORD_BYTES: usize = 4;
/// A longer word or number is unlikely to occur by chance.
const MAX_COMMON_BYTES: usize = 8;
/// Enough of the text before a value to hold the name of its option or variable.
const LOOKBEHIND_BYTES: usize = 80;

/// The occurrences of a value that are taken for the secret.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum SecretReach {
    /// All of them, also encoded or incomplete.
    Anywhere,
    /// Those that are no part of a longer word.
    WholeWord,
    /// Those where a password is expected, as in a URL or after `--password`.
    PasswordPosition,
}

impl SecretReach {
    /// Returns the reach of a value that is known to be a secret.
    pub fn of(value: &str) -> SecretReach {
        if value.len() >= MIN_SECRET_BYTES {
            SecretReach::Anywhere
        } else if value.len() >= MIN_WORD_BYTES && !is_word(value) && !is_switch(value) {
            SecretReach::WholeWord
        } else {
            SecretReach::PasswordPosition
        }
    }

    /// Like [`of`](Self::of), for a value such as `postgres` that may also name a host or a file.
    pub fn of_guess(value: &str) -> SecretReach {
        let is_common = is_word(value) || value.parse::<u64>().is_ok();
        if is_common && value.len() <= MAX_COMMON_BYTES {
            SecretReach::PasswordPosition
        } else {
            SecretReach::of(value)
        }
    }

    /// Returns whether the occurrence at `place` in `text` is one of them.
    pub fn covers(self, text: &[u8], place: Range<usize>) -> bool {
        let before = &text[place.start.saturating_sub(LOOKBEHIND_BYTES)..place.start];
        let after = &text[place.end..];
        let is_short = place.len() < MIN_WORD_BYTES;
        let joins = |byte: &u8| byte.is_ascii_alphanumeric() || (is_short && *byte == b'-');

        let follows_option = ["-a", "--pass", "--password"]
            .iter()
            .any(|option| before.ends_with(option.as_bytes()));
        let starts_word = follows_option || !before.last().is_some_and(joins);
        let is_whole_word = starts_word && !after.first().is_some_and(joins);
        match self {
            SecretReach::Anywhere => true,
            SecretReach::WholeWord => is_whole_word,
            SecretReach::PasswordPosition => {
                is_whole_word && expects_password(&String::from_utf8_lossy(before), after)
            }
        }
    }
}

fn is_word(value: &str) -> bool {
    value
        .chars()
        .all(|letter| letter.is_ascii_lowercase() || "-_".contains(letter))
}

fn expects_password(before: &str, after: &[u8]) -> bool {
    let is_in_url = before.ends_with([':', '/']) && after.starts_with(b"@");
    let is_in_acl_rule = before.ends_with(" >") || before.ends_with("'>");

    let line = before.rsplit('\n').next().unwrap_or_default();
    let words = line.rsplit(|letter| !is_name_letter(letter));
    let mut words = words.filter(|word| !word.is_empty());
    let follows_name = words
        .next()
        .is_some_and(|word| word == "-a" || names_password(word));
    let follows_user = words
        .next()
        .is_some_and(|word| ["AUTH", "auth", "auth-pass", "sshpass"].contains(&word));

    is_in_url || is_in_acl_rule || follows_name || follows_user
}
