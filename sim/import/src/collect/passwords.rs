//! Finds the passwords in a command line, even a mistyped one, and masks them in messages.

use std::sync::LazyLock;

use itertools::Itertools;
use percent_encoding::percent_decode_str;
use rebound_sim::scenario::escape;
use regex_lite::Regex;

/// Each pattern captures a password in a word, or in two words that a NUL separates.
static PATTERNS: LazyLock<[Regex; 7]> = LazyLock::new(|| {
    const OPTION: &str = r"(?:[-–—]+(?:a|[\w-]*(?:pass(?:word|wd)?|auth))|auth)";
    [
        &format!(r"^{OPTION}\x00(.+)"),
        // Within a command, whose quotes may be unbalanced.
        &format!(
            r#"(?:^|[\s'"=])(?:{OPTION}[\s=]+|-a|sshpass -p\s*)((?:'[^']*|"[^"]*|\\.|[^\s\x00])+)"#
        ),
        r"(?:pass(?:word|wd)?|pwd|auth|secret|token)=([^\x00]+)",
        // A URL, and then one without its scheme, without its colon, and without its host.
        r"(?::/+|//)(?:[^:@\x00]*:)?([^\x00]+)@",
        r":([^/\x00][^\x00]*)@",
        r"^([^:\s\x00]+)@[\w.-]+:\d",
        r"://[\w-]*:(\d{6,}|\d*[^\d/?#,@\s\x00][^@\s\x00]*)$",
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
        let pairs = words.windows(2).map(|pair| pair.join("\0"));
        for text in words.iter().cloned().chain(pairs) {
            for found in PATTERNS.iter().flat_map(|it| it.captures_iter(&text)) {
                mask.add(&found[1]);
            }
        }
        for inner in words
            .iter()
            .filter_map(|word| shell_words::split(word).ok())
        {
            if inner.len() > 1 {
                mask.0.extend(PasswordMask::of_words(&inner).0);
            }
        }
        mask
    }

    pub(super) fn add(&mut self, password: &str) {
        let decoded = percent_decode_str(password)
            .decode_utf8_lossy()
            .into_owned();
        for text in [password, &decoded] {
            // A parser may split a password at any sign, and quote one part.
            let parts = text.split(|char: char| !char.is_alphanumeric());
            self.0.extend(
                parts
                    .filter(|part| part.len() >= 4 && !is_vocabulary(part))
                    .map(str::to_owned),
            );
            self.0.extend([
                text.to_owned(),
                escape(text),
                text.escape_debug().to_string(),
            ]);
        }
    }

    /// Replaces each password by `***`, unless it merely occurs within a longer word.
    pub fn apply(&self, text: &str) -> String {
        /// Messages truncate what they quote, so the start of a password counts from this length.
        const MIN_PREFIX: usize = 10;
        let mut is_secret = vec![false; text.len()];
        for ((start, _), password) in text.char_indices().cartesian_product(&self.0) {
            let (before, rest) = text.split_at(start);
            let pairs = rest.bytes().zip(password.bytes());
            let shared = pairs.take_while(|(seen, own)| seen == own).count();
            let joins = |char: char| {
                char.is_alphanumeric()
                    || (char == '-' && (password.len() < 4 || is_vocabulary(password)))
            };
            let is_word = (before.ends_with("-a") || !before.ends_with(joins))
                && rest
                    .strip_prefix(password)
                    .is_some_and(|after| !after.starts_with(joins));
            if is_word || shared >= MIN_PREFIX {
                is_secret[start..start + shared].fill(true);
            }
        }
        let runs = text.char_indices().chunk_by(|(index, _)| is_secret[*index]);
        runs.into_iter()
            .map(|(is_secret, run)| {
                if is_secret {
                    "***".to_owned()
                } else {
                    run.map(|(_, char)| char).collect()
                }
            })
            .collect()
    }
}

/// Returns whether a word is common in both passwords and messages, where a gap would give it away.
fn is_vocabulary(word: &str) -> bool {
    ["valkey", "redis", "pass", "password", "server"].contains(&word)
}
