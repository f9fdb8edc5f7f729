//! The passwords in URLs, such as `redis://app:PASSWORD@db:6379`.

use super::MIN_SECRET_BYTES;
use super::names::{is_switch, names_secret};

/// Libraries add to these, as in `rediss`, `valkey+sentinel` and Lettuce's `redis-sentinel`.
const VALKEY_SCHEME_PARTS: [&str; 3] = ["redis", "valkey", "sentinel"];

/// The characters that end the host of a URL.
const PATH_STARTS: [char; 2] = ['/', '?'];

/// No port has this many digits.
const TOO_MANY_PORT_DIGITS: usize = 6;

/// Returns the passwords of the well-formed URLs in `word`, as they are written there.
pub fn url_passwords(word: &str) -> Vec<&str> {
    let parts: Vec<&str> = word.split("://").collect();

    let mut passwords = Vec::new();
    for (before, url) in parts.iter().zip(&parts[1..]) {
        passwords.extend(password_of_account(ends_with_valkey_scheme(before), url));
        passwords.extend(passwords_of_parameters(url));
    }
    passwords.retain(|password| !password.is_empty());
    passwords
}

/// Like [`url_passwords`], but also returns what may be a password, as in a mistyped URL. Use this
/// where masking too much does no harm.
pub fn possible_url_passwords(word: &str) -> Vec<&str> {
    let guesses = [
        guess_after_slashes(word),
        guess_without_scheme(word),
        guess_without_scheme_and_user(word),
        guess_without_host(word),
    ];

    let mut passwords = url_passwords(word);
    passwords.extend(guesses.into_iter().flatten());
    passwords.retain(|password| !password.is_empty());
    passwords
}

fn ends_with_valkey_scheme(text: &str) -> bool {
    let is_delimiter = |letter: char| !letter.is_ascii_alphanumeric() && !"+-".contains(letter);
    let scheme = text.rsplit(is_delimiter).next().unwrap_or_default();
    let scheme = scheme.to_ascii_lowercase();
    VALKEY_SCHEME_PARTS.iter().any(|part| scheme.contains(part))
}

/// Returns the password of `user:password@host`.
fn password_of_account(is_valkey: bool, url: &str) -> Option<&str> {
    let (mut account, _) = url.rsplit_once('@')?;

    // The colon of a leading `${env:NAME}` does not end a user's name.
    if account.starts_with("${") {
        (_, account) = account.split_once('}')?;
    }

    let Some((user, password)) = account.split_once(':') else {
        return (is_valkey && is_bare_password(account)).then_some(account);
    };
    if user.contains(PATH_STARTS) {
        return None;
    }

    // An `@` after `host:port/` belongs to a path or a query. The path of a Valkey URL is only a
    // number, so there `42/abc` is a password that was not escaped.
    let follows_port = password
        .split_once(PATH_STARTS)
        .is_some_and(|(port, _)| port.parse::<u16>().is_ok());
    let has_query = password
        .split_once('?')
        .is_some_and(|(_, query)| query.contains('='));
    if follows_port && (has_query || !is_valkey) {
        return None;
    }
    Some(password)
}

/// Returns whether an account without a colon may be a password, as it is for `valkey-cli -u`. Other
/// clients take it for a user's name, which is what a short word or `default` is likely to be.
fn is_bare_password(account: &str) -> bool {
    let is_name = account.len() < MIN_SECRET_BYTES || account == "default";
    !is_name && !account.contains(PATH_STARTS)
}

fn passwords_of_parameters(url: &str) -> Vec<&str> {
    let query = url.split_once('?').map_or("", |(_, query)| query);

    let mut passwords = Vec::new();
    for (name, value) in query.split('&').filter_map(|pair| pair.split_once('=')) {
        let value = value.trim_end_matches(['"', '\'']);
        if names_secret(name) && !is_switch(value) {
            passwords.push(value);
        }
    }
    passwords
}

/// Reads `redis:/user:password@host`, with any scheme and any number of slashes.
fn guess_after_slashes(word: &str) -> Option<&str> {
    let (before_host, _) = word.rsplit_once('@')?;
    let starts = [before_host.find(":/"), before_host.find("//")];
    let start = starts.into_iter().flatten().min()?;

    let account = before_host[start + 1..].trim_start_matches('/');
    match account.split_once(':') {
        Some((user, password)) if !user.contains('@') => Some(password),
        Some(_) | None => Some(account),
    }
}

/// Reads `user:password@host`.
fn guess_without_scheme(word: &str) -> Option<&str> {
    let (account, _) = word.rsplit_once('@')?;
    let (user, password) = account.split_once(':')?;
    (is_name(user, "_+.=-") && !password.starts_with('/')).then_some(password)
}

/// Reads `password@host:port`.
fn guess_without_scheme_and_user(word: &str) -> Option<&str> {
    let (before_port, port) = word.split_once(':')?;
    let (password, host) = before_port.rsplit_once('@')?;

    let has_port = port.starts_with(|letter: char| letter.is_ascii_digit());
    let is_address = has_port && !host.is_empty() && is_name(host, "_.-");
    (is_address && !password.contains(char::is_whitespace)).then_some(password)
}

/// Reads `redis://user:password`.
fn guess_without_host(word: &str) -> Option<&str> {
    let (_, account) = word.rsplit_once("://")?;
    let (user, password) = account.split_once(':')?;
    if !is_name(user, "_-") || password.contains('@') || password.contains(char::is_whitespace) {
        return None;
    }

    let after_digits = password.trim_start_matches(|letter: char| letter.is_ascii_digit());
    let may_be_port = if after_digits.is_empty() {
        password.len() < TOO_MANY_PORT_DIGITS
    } else {
        after_digits.starts_with(['/', '?', '#', ','])
    };
    (!may_be_port).then_some(password)
}

/// Returns whether `text` has only letters, digits and these `signs`.
fn is_name(text: &str, signs: &str) -> bool {
    text.chars()
        .all(|letter| letter.is_ascii_alphanumeric() || signs.contains(letter))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_are_found_in_accounts_and_parameters() {
        for (word, expected) in [
            ("redis://app:secret@db:6379", &["secret"][..]),
            ("--url=rediss://:s%40cret@db/0", &["s%40cret"]),
            ("valkey://secret@db", &["secret"]),
            ("redis-sentinel://secret@db:26379/0#prod", &["secret"]),
            ("VALKEYS+SENTINEL://secret@db/prod", &["secret"]),
            ("redis://app:a/b:c@d@db", &["a/b:c@d"]),
            ("redis://app:42/secret@db", &["42/secret"]),
            ("redis://:one@a,redis://:two@b", &["one", "two"]),
            ("redis://db?db=0&password=secret", &["secret"]),
            ("redis://db?auth=one&sentinelPassword=two", &["one", "two"]),
            ("redis://db:6379?password=s@cret", &["s@cret"]),
            ("redis://${env:USER}:secret@db", &["secret"]),
            ("URL=postgres://app:secret@db/shop", &["secret"]),
            ("redis://db:6379/0?auth=true", &[]),
            ("http://registry:8080/@scope/name", &[]),
            ("http://registry/@scope/name", &[]),
            ("redis://app:@db", &[]),
            ("redis://default@db", &[]),
            ("REDIS_MIRROR=postgres://reader@db", &[]),
        ] {
            assert_eq!(url_passwords(word), expected, "{word}");
        }
    }

    #[test]
    fn a_mistyped_url_may_have_a_password() {
        for word in [
            "redis:/app:secret@db",
            "redis//:secret@db",
            "https://secret@db",
            "app:secret@db",
            "secret@db:6379",
            "redis://app:secret",
        ] {
            assert!(url_passwords(word).is_empty(), "{word}");
            assert!(possible_url_passwords(word).contains(&"secret"), "{word}");
        }

        for word in ["redis://db:6379", "redis://db:6379/0", "me@host", "a:b"] {
            assert!(possible_url_passwords(word).is_empty(), "{word}");
        }
    }
}
