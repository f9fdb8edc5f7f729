//! The masking of secrets: the values of `--env`, and the passwords in commands and variables.
//!
//! Text is masked where the bytes of a program or a server become text, so every output format
//! inherits it. Masking a finished output would miss compressed and wrapped text, and a value such as
//! `primary` would damage its structure. The secrets belong to the process, as its outputs do.
//!
//! `commands`, `names` and `urls` recognise the passwords that the user has not declared. All commands
//! share these rules.
//!
//! Masked text is only for display. No check may decide anything by it.

mod commands;
mod matcher;
mod names;
mod reach;
mod spellings;
#[cfg(test)]
mod tests;
mod unescape;
mod urls;

use std::borrow::Cow;
use std::sync::{PoisonError, RwLock};

pub use self::commands::{WORD_SEPARATOR, passwords_in};
pub use self::matcher::SecretMatcher;
pub use self::names::{
    SECRET_NAME_ENDINGS, is_password_setting, is_switch, names_password, names_secret,
    words_before_credentials,
};
pub use self::reach::SecretReach;
pub use self::urls::{possible_url_passwords, url_passwords};

/// Shorter values, such as `1` and `debug`, would match unrelated text.
const MIN_SECRET_BYTES: usize = 6;

static SECRETS: RwLock<SecretMatcher> = RwLock::new(SecretMatcher::new());

/// Makes `${name}` replace `value` from now on. Call this before the first run.
pub fn register_secret(name: &str, value: &[u8]) {
    let text = String::from_utf8_lossy(value);
    register(name, value, SecretReach::of(&text));
    // A client sends or prints the password of a URL or a connection string on its own.
    for password in passwords_in(&text) {
        register(name, password.as_bytes(), SecretReach::of(password));
    }
}

/// Like [`register_secret`], for a value that only looks like a secret.
pub fn register_guessed_secret(name: &str, value: &str) {
    register(name, value.as_bytes(), SecretReach::of_guess(value));
}

fn register(name: &str, value: &[u8], reach: SecretReach) {
    SECRETS.write().unwrap_or_else(PoisonError::into_inner).add(
        &format!("${{{name}}}"),
        value,
        reach,
    );
}

/// Replaces each secret by its name, also where it is encoded, escaped or incomplete.
pub fn mask_secret_bytes(bytes: &[u8]) -> Cow<'_, [u8]> {
    SECRETS
        .read()
        .unwrap_or_else(PoisonError::into_inner)
        .mask(bytes)
}

/// Like [`mask_secret_bytes`], for text.
pub fn mask_secrets(text: &str) -> Cow<'_, str> {
    match mask_secret_bytes(text.as_bytes()) {
        Cow::Borrowed(_) => text.into(),
        Cow::Owned(masked) => String::from_utf8_lossy(&masked).into_owned().into(),
    }
}

/// Returns a key, an argument or a reply for display: masked, cut to `most` bytes, and escaped.
pub fn excerpt(bytes: &[u8], most: usize) -> String {
    /// Enough to recognise an escaped secret across the cut, without searching all of a large value.
    const LOOKAHEAD: usize = 256;
    let (start, unread) = bytes.split_at(bytes.len().min(most.saturating_add(LOOKAHEAD)));
    let masked = mask_secret_bytes(start);
    let (shown, cut) = masked.split_at(masked.len().min(most));
    let more = if cut.is_empty() && unread.is_empty() {
        ""
    } else {
        "…"
    };
    format!("{}{more}", shown.escape_ascii())
}
