//! The settings, parameters and commands that hold a password.

/// The endings of the names of secrets, whether they are settings, options, variables or parameters.
pub const SECRET_NAME_ENDINGS: [&str; 7] = [
    "auth", "pass", "passwd", "password", "pwd", "secret", "token",
];

/// The settings of servers and Sentinels whose value is a password.
const PASSWORD_SETTINGS: [&str; 8] = [
    "auth-pass",
    "masterauth",
    "primaryauth",
    "requirepass",
    "sentinel-pass",
    "tls-alt-key-file-pass",
    "tls-client-key-file-pass",
    "tls-key-file-pass",
];

/// The other words after which a server hides the arguments of a command from its own `SLOWLOG`:
/// the options of `HELLO` and `MIGRATE`, and the account with which a replica logs in.
const LOGIN_WORDS: [&str; 4] = ["auth", "auth2", "masteruser", "primaryuser"];

/// The values with which a name such as `auth` is only a switch.
const SWITCH_VALUES: [&str; 10] = [
    "", "0", "1", "false", "no", "none", "off", "on", "true", "yes",
];

/// The endings of the names of keys that are secrets, unlike the keys of a database.
const KEY_ENDINGS: [&str; 6] = [
    "_key",
    "access-key",
    "api-key",
    "apikey",
    "private-key",
    "secret-key",
];

/// Returns whether the value of a name such as `auth` only turns something on or off.
pub fn is_switch(value: &str) -> bool {
    is_one_of(value.as_bytes(), &SWITCH_VALUES)
}

/// Like [`names_secret`], for the options and the variables of any program.
pub fn names_password(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let is_key = KEY_ENDINGS.iter().any(|ending| name.ends_with(ending));
    let is_directory = matches!(&*name, "pwd" | "oldpwd");
    let is_flag = name.starts_with("--no-") || name.contains("empty");
    let is_other_word = name.ends_with("askpass") || name.ends_with("bypass");
    (names_secret(&name) || is_key) && !is_directory && !is_flag && !is_other_word
}

/// Returns whether a name, such as `sentinelPassword` or `ldap.bind_passwd`, says that its value is
/// a secret. Use this only where a name is expected, since a key can end like one.
pub fn names_secret(name: impl AsRef<[u8]>) -> bool {
    let name = name.as_ref().to_ascii_lowercase();
    SECRET_NAME_ENDINGS
        .iter()
        .any(|ending| name.ends_with(ending.as_bytes()))
}

/// Returns whether a word is the name of a setting whose value is a password, wherever it stands.
pub fn is_password_setting(word: impl AsRef<[u8]>) -> bool {
    is_one_of(word.as_ref(), &PASSWORD_SETTINGS)
}

/// Returns how many words of a command or a reply precede its credentials, if it announces any.
/// The result is the number of all its words if the credentials have yet to follow.
///
/// The words of a reply, of a renamed `CONFIG` and of a script's arguments count too, so the
/// servers' own names are recognised in any position.
pub fn words_before_credentials<'w>(words: impl IntoIterator<Item = &'w [u8]>) -> Option<usize> {
    let mut words = words.into_iter().enumerate();
    let mut has_settings = false;

    while let Some((index, word)) = words.next() {
        // A module chooses the names of its settings.
        let is_secret_setting = is_password_setting(word) || (has_settings && names_secret(word));
        if is_secret_setting || is_one_of(word, &LOGIN_WORDS) {
            return Some(index + 1);
        }
        if word.eq_ignore_ascii_case(b"setuser") {
            let user = words.next();
            return Some(user.map_or(index, |(index, _)| index) + 1);
        }
        has_settings |= index == 0 && word.eq_ignore_ascii_case(b"config");
    }
    None
}

fn is_one_of(word: &[u8], names: &[&str]) -> bool {
    names
        .iter()
        .any(|name| word.eq_ignore_ascii_case(name.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rule_for_names_covers_the_settings_of_servers() {
        assert!(PASSWORD_SETTINGS.iter().all(names_secret));
        assert!(!names_secret("tls-auth-clients"));
    }

    #[test]
    fn credentials_follow_their_name() {
        for (command, expected) in [
            ("AUTH app secret", Some(1)),
            ("auth", Some(1)),
            ("HELLO 3 AUTH app secret", Some(3)),
            ("MIGRATE db 6379 key 0 1000 AUTH2 app secret", Some(7)),
            ("CONFIG SET hz 10 tls-key-file-pass secret", Some(5)),
            ("CONFIG SET ldap.bind_passwd secret", Some(3)),
            ("SENTINEL CONFIG SET sentinel-pass secret", Some(4)),
            ("SENTINEL SET shop auth-pass secret", Some(4)),
            ("ACL SETUSER app on >secret", Some(3)),
            ("SETUSER", Some(1)),
            ("requirepass secret", Some(1)),
            ("CONFIG SET hz 10", None),
            ("SET lock-token 17", None),
            ("HSET config password 17", None),
        ] {
            let words = command.split(' ').map(str::as_bytes);
            assert_eq!(words_before_credentials(words), expected, "{command}");
        }
    }
}
