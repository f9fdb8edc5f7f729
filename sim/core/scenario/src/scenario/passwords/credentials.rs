//! The credentials within a scenario's commands and other texts.

use std::ops::Range;

use rebound_server::text::{
    SECRET_NAME_ENDINGS, is_switch, names_secret, passwords_in, url_passwords,
    words_before_credentials,
};

use super::placeholders::{is_placeholder, variable_in};

/// A word of only letters is taken for a password from this length.
const MIN_UNUSUAL_LETTERS: usize = 12;

/// A number is taken for a password from this length, which a count or a version rarely has.
const MIN_UNUSUAL_DIGITS: usize = 4;

/// A text has one of these or of the [`SECRET_NAME_ENDINGS`] if it has a credential.
const OTHER_SIGNS: [&str; 5] = ["://", "@", "-a", "key", "setuser"];

/// The options after which even a common word is a password.
const PASSWORD_OPTIONS: [&str; 3] = ["-a", "--pass", "--password"];

/// Returns the index of each word of a command that is a password.
pub(super) fn positions_in_command(words: &[&str]) -> Vec<usize> {
    let after = |name: &str, distance: usize| {
        let index = words
            .iter()
            .rposition(|word| word.eq_ignore_ascii_case(name));
        index.map(|index| index + distance)
    };
    let after_secret_names = |start: usize| {
        let is_value = |index: &usize| names_secret(words[index - 1]) && !is_switch(words[*index]);
        (start..words.len()).filter(is_value).collect()
    };

    let lowercase: Vec<String> = words
        .iter()
        .take(2)
        .map(|word| word.to_lowercase())
        .collect();
    let start: Vec<&str> = lowercase.iter().map(String::as_str).collect();
    let mut positions: Vec<usize> = match start[..] {
        ["auth", _] if words.len() == 2 => vec![1],
        ["auth", _] => (2..words.len()).collect(),
        ["hello", _] => after("auth", 2).into_iter().collect(),
        ["migrate", _] => after("auth2", 2).or(after("auth", 1)).into_iter().collect(),
        ["config" | "sentinel", "set" | "config"] => after_secret_names(3),
        ["acl", "setuser"] => {
            let is_password = |index: &usize| words[*index].starts_with(['>', '<', '#', '!']);
            (3..words.len()).filter(is_password).collect()
        }
        _ => Vec::new(),
    };
    positions.retain(|index| words.get(*index).is_some_and(|word| !stands_in(word)));
    positions
}

/// Returns whether `text` could have a credential. Most texts of a large scenario end here.
pub(super) fn may_have_credential(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    let mut signs = SECRET_NAME_ENDINGS.iter().chain(&OTHER_SIGNS);
    signs.any(|sign| text.contains(sign))
}

/// Returns the passwords of the URLs in `text`.
pub(super) fn in_urls(text: &str) -> Vec<&str> {
    let passwords = text.split_whitespace().flat_map(url_passwords);
    passwords.filter(|password| !stands_in(password)).collect()
}

/// Returns the passwords in a text that may be a sentence, a pattern or a shell's command. A common
/// word after a name such as `AUTH` is not treated as a password.
pub(super) fn in_text(text: &str) -> Vec<&str> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let is_of_sentence = |password: &str| {
        let mut pairs = words.windows(2);
        let follows_plain_word = pairs.any(|pair| {
            // A quote ends a password, and also the first part of a word such as "isn't".
            let start = letters_of(pair[1]).split('\'').next();
            !PASSWORD_OPTIONS.contains(&pair[0]) && start == Some(letters_of(password))
        });
        follows_plain_word && is_common_word(password)
    };

    let mut passwords = passwords_in(text);
    passwords.retain(|password| !stands_in(password) && !is_of_sentence(password));
    passwords
}

/// Returns the words that may be the password of a login that `text` quotes, as in `AUTH X failed`.
/// Either of the two words after the name can be a user's name instead.
pub(super) fn after_login(text: &str) -> Vec<&str> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let mut operands = Vec::new();
    for (index, word) in words.iter().enumerate() {
        if words_before_credentials([letters_of(word).as_bytes()]).is_some() {
            operands.extend(
                words[index + 1..]
                    .iter()
                    .take(2)
                    .map(|word| letters_of(word)),
            );
        }
    }
    operands.retain(|word| !stands_in(word));
    operands
}

/// Returns whether `word` could be a word of a sentence, or has no letter or digit.
pub(super) fn is_common_word(word: &str) -> bool {
    let letters = letters_of(word);
    let is_of_word = |char: char| char.is_alphabetic() || "-_'’".contains(char);
    let is_word = letters.chars().count() < MIN_UNUSUAL_LETTERS && letters.chars().all(is_of_word);
    let is_small_number = letters.len() < MIN_UNUSUAL_DIGITS && letters.parse::<f64>().is_ok();
    is_word || is_small_number
}

/// Returns the place in `text` of `part`, which is a slice of it.
pub(super) fn range_of(part: &str, text: &str) -> Range<usize> {
    let start = part.as_ptr().addr() - text.as_ptr().addr();
    start..start + part.len()
}

/// Removes the punctuation around a word.
fn letters_of(word: &str) -> &str {
    word.trim_matches(|char: char| !char.is_alphanumeric())
}

/// Returns whether `word` already stands in for a password.
pub(super) fn stands_in(word: &str) -> bool {
    let name = word.trim_start_matches(['>', '<']);
    is_placeholder(letters_of(name))
        || variable_in(name).is_some()
        || name.starts_with("password:")
        || letters_of(word).is_empty()
}
