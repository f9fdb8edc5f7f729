//! Finds the passwords in a command line, even a mistyped one, and masks them in messages.

use std::sync::LazyLock;

use itertools::Itertools;
use percent_encoding::percent_decode_str;
use rebound_sim::scenario::escape;
use rebound_sim::text::{SECRET_NAME_ENDINGS, possible_url_passwords};
use regex_lite::Regex;

use crate::source::is_listed;

/// Words of both passwords and messages. Masking one within another word would give it away.
const COMMON_WORDS: [&str; 5] = ["valkey", "redis", "pass", "password", "server"];
/// Messages truncate what they quote, so the start of a password counts from this length.
const MIN_PREFIX: usize = 10;

/// The first pattern matches the word before a password. The others capture one within a word.
static PATTERNS: LazyLock<[Regex; 4]> = LazyLock::new(|| {
    let name = format!("(?:{})", SECRET_NAME_ENDINGS.join("|"));
    let option = format!(r"(?:[-–—]+(?:a|[\w-]*{name})|auth)");
    // A word of a command, whose quotes may be unbalanced.
    let value = r#"((?:'[^']*'?|"[^"]*"?|\\.|\S)+)"#;
    [
        &format!("^{option}$"),
        &format!(r#"(?:(?:^|[\s'"=])(?:{option}[\s=]+|-a|sshpass -p\s*)|{name}=){value}"#),
        &format!(r"^\S*?{name}=(.+)"),
        r"--pass(?:word)?[:=]?(\S*)",
    ]
    .map(|pattern| Regex::new(&format!("(?is){pattern}")).expect("a valid pattern"))
});

/// The spellings of a command line's passwords.
#[derive(Default)]
pub struct PasswordMask(Vec<String>);

impl PasswordMask {
    /// Finds the passwords in `words`, and in the commands that are quoted among them.
    pub fn of_words(words: &[String]) -> PasswordMask {
        let mut mask = PasswordMask::default();
        let [option, embedded @ ..] = &*PATTERNS;
        for pair in words.windows(2).filter(|pair| option.is_match(&pair[0])) {
            if !is_listed(&pair[0], "--no-* --askpass") {
                mask.add(&pair[1]);
            }
        }

        // A command line can have thousands of plain paths.
        let may_embed =
            |word: &&String| word.starts_with('-') || word.contains([':', '=', '@', ' ']);
        for word in words.iter().filter(may_embed) {
            for found in embedded
                .iter()
                .flat_map(|pattern| pattern.captures_iter(word))
            {
                mask.add(&found[1]);
            }
            for password in possible_url_passwords(word) {
                mask.add(password);
            }
            if let Ok(inner @ [_, _, ..]) = shell_words::split(word).as_deref() {
                mask.0.extend(PasswordMask::of_words(inner).0);
            }
        }
        mask
    }

    pub(super) fn add(&mut self, password: &str) {
        for text in [password, &percent_decode_str(password).decode_utf8_lossy()] {
            // A parser may split a password at any sign but a hyphen, and quote one part.
            let parts = text.split(|char: char| !char.is_alphanumeric() && char != '-');
            let parts = parts.filter(|part| is_distinct(part)).map(str::to_owned);
            let whole = [text.into(), escape(text), text.escape_debug().to_string()];
            self.0.extend(parts.chain(whole));
        }
    }

    /// Replaces each password by `***`, unless it merely occurs within a longer word.
    pub fn apply(&self, text: &str) -> String {
        let mut masked = String::new();
        let mut done = 0;
        for ((start, _), password) in text.char_indices().cartesian_product(&self.0) {
            let (before, rest) = text.split_at(start);
            let pairs = rest.bytes().zip(password.bytes());
            let length = rest.floor_char_boundary(pairs.take_while(|(a, b)| a == b).count());

            let joins =
                |next: char| next.is_alphanumeric() || (next == '-' && !is_distinct(password));
            let follows_option = is_listed(before, "*-a *--pass *--password");
            let is_word = length == password.len().max(1)
                && (follows_option || !before.ends_with(joins))
                && !rest[length..].starts_with(joins);

            if is_word || length >= MIN_PREFIX {
                // A match that overlaps the previous one only extends it.
                if start >= done {
                    masked.extend([&text[done..start], "***"]);
                }
                done = done.max(start + length);
            }
        }
        masked + &text[done..]
    }
}

fn is_distinct(word: &str) -> bool {
    word.len() >= 4 && !COMMON_WORDS.contains(&word)
}
