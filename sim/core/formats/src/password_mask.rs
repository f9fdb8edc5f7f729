//! Finds the passwords in a command line, even a mistyped one, and masks them in messages.

use std::sync::LazyLock;

use percent_encoding::percent_decode_str;
use rebound_sim::scenario::escape;
use rebound_sim::text::{
    SECRET_NAME_ENDINGS, SecretMatcher, SecretReach, is_password_setting, names_password,
    possible_url_passwords,
};
use regex_lite::Regex;

/// Words of both passwords and messages. Masking one within another word would give it away.
const COMMON_WORDS: [&str; 5] = ["valkey", "redis", "pass", "password", "server"];
/// A shorter guess may be a part of an unrelated word.
const MIN_DISTINCT_BYTES: usize = 10;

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

static REFERENCE: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\$\{env:[^}]*\}").expect("a valid pattern"));

/// The spellings of a command line's passwords.
#[derive(Default)]
pub struct PasswordMask(SecretMatcher);

impl PasswordMask {
    /// Finds the passwords in `words`, and in the commands that are quoted among them.
    pub fn of_words(words: &[String]) -> PasswordMask {
        let mut mask = PasswordMask::default();
        // An error must be able to name the variable that a replay command lacks.
        let words = words
            .iter()
            .map(|word| REFERENCE.replace_all(word, "***").into_owned());
        mask.add_words(&words.collect::<Vec<_>>());
        mask
    }

    fn add_words(&mut self, words: &[String]) {
        let [option, embedded @ ..] = &*PATTERNS;
        for pair in words.windows(2) {
            let is_switch = pair[0].starts_with("--no-") || pair[0] == "--askpass";
            let is_option = option.is_match(&pair[0]) && !is_switch;
            // A setting may lack the `=` before its value.
            let is_setting = is_password_setting(&pair[0]) && !pair[1].starts_with('-');
            if is_option || is_setting || (pair[0].starts_with('-') && names_password(&pair[0])) {
                self.add(&pair[1]);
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
                self.add(&found[1]);
            }
            for password in possible_url_passwords(word) {
                self.add(password);
            }
            if let Ok(inner @ [_, _, ..]) = shell_words::split(word).as_deref() {
                self.add_words(inner);
            }
        }
    }

    /// Masks `password` too, in each spelling that a message may give it.
    pub fn add(&mut self, password: &str) {
        for text in [password, &percent_decode_str(password).decode_utf8_lossy()] {
            // A parser may split a password at any sign but a hyphen, and quote one part.
            let parts = text.split(|char: char| !char.is_alphanumeric() && char != '-');
            let parts = parts.filter(|part| part.len() >= 4 && !COMMON_WORDS.contains(part));
            let escaped = [escape(text), text.escape_debug().to_string()];

            for spelling in parts
                .chain([text])
                .chain(escaped.iter().map(String::as_str))
            {
                self.0.add("***", spelling.as_bytes(), reach_of(spelling));
            }
        }
    }

    /// Replaces each password by `***`.
    pub fn apply(&self, text: &str) -> String {
        String::from_utf8_lossy(&self.0.mask(text.as_bytes())).into_owned()
    }
}

fn reach_of(password: &str) -> SecretReach {
    if password.len() >= MIN_DISTINCT_BYTES {
        SecretReach::Anywhere
    } else if COMMON_WORDS.contains(&password) {
        SecretReach::PasswordPosition
    } else {
        SecretReach::WholeWord
    }
}
