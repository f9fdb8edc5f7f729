//! The passwords in the URLs of a program's command, such as `redis://app:PASSWORD@db:6379`.

use itertools::Itertools;
use rebound_sim::text::MIN_SECRET_BYTES;

const VALKEY_SCHEMES: [&str; 4] = ["redis", "rediss", "valkey", "valkeys"];

/// The characters that end the host of a URL.
const PATH_STARTS: [char; 2] = ['/', '?'];

/// The parameters in which client libraries accept a password, in any case.
const PASSWORD_PARAMETERS: [&str; 3] = ["password", "sentinelpassword", "sentinel_password"];

/// Returns the passwords of the URLs in `command`, as they are written there.
pub(super) fn find(command: &str) -> Vec<String> {
    // The command of `sh -c` is one word, so words are split again at their spaces.
    let words = shell_words::split(command).unwrap_or_else(|_| vec![command.to_owned()]);
    let parts = words.iter().flat_map(|word| word.split_whitespace());

    let mut passwords = Vec::new();
    for (scheme, url) in parts.flat_map(|part| part.split("://").tuple_windows()) {
        passwords.extend(password_of_account(scheme, url));
        passwords.extend(passwords_of_parameters(url));
    }

    // A reference to a variable, such as `$PASSWORD` or `${env:PASSWORD}`, reveals nothing.
    passwords.retain(|password| !password.is_empty() && !is_reference(password));
    passwords.into_iter().map(str::to_owned).collect()
}

/// Returns the password of `user:password@host`, which follows `scheme`.
fn password_of_account<'a>(scheme: &str, url: &'a str) -> Option<&'a str> {
    let (mut account, _) = url.rsplit_once('@')?;

    // The colon of a leading `${env:NAME}` does not end a user's name.
    if account.starts_with("${") {
        (_, account) = account.split_once('}')?;
    }

    let Some((user, password)) = account.split_once(':') else {
        return is_bare_password(scheme, account).then_some(account);
    };

    // An `@` after `host/` or `host:port/` belongs to a path or a query.
    let follows_port = password
        .split_once(PATH_STARTS)
        .is_some_and(|(port, _)| port.parse::<u16>().is_ok());
    if user.contains(PATH_STARTS) || follows_port {
        return None;
    }
    Some(password)
}

/// Returns whether an account without a colon may be a password, as it is for `valkey-cli -u`. Other
/// clients take it for a user's name, which is what a short word or `default` is likely to be.
fn is_bare_password(scheme: &str, account: &str) -> bool {
    let is_valkey = VALKEY_SCHEMES.iter().any(|known| scheme.ends_with(known));
    let is_name = account.len() < MIN_SECRET_BYTES || account == "default";
    is_valkey && !is_name && !account.contains(PATH_STARTS)
}

fn passwords_of_parameters(url: &str) -> impl Iterator<Item = &str> {
    let query = url.split_once('?').map_or("", |(_, query)| query);
    query.split('&').filter_map(|parameter| {
        let (name, value) = parameter.split_once('=')?;
        let is_password = PASSWORD_PARAMETERS.contains(&&*name.to_ascii_lowercase());
        is_password.then(|| value.trim_end_matches(['"', '\'']))
    })
}

fn is_reference(password: &str) -> bool {
    let Some(name) = password.strip_prefix('$') else {
        return false;
    };

    let is_expansion = name.starts_with(['{', '(']);
    let is_variable = name
        .chars()
        .all(|letter| letter.is_ascii_uppercase() || letter == '_');
    is_expansion || is_variable
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_are_found_in_accounts_and_parameters() {
        for (command, expected) in [
            ("app redis://app:secret@db:6379", &["secret"][..]),
            ("app --url=rediss://:s%40cret@db/0", &["s%40cret"]),
            ("app valkey://secret@db", &["secret"]),
            ("app 'redis://app:a/b:c@d@db'", &["a/b:c@d"]),
            ("app redis://:one@a,redis://:two@b", &["one", "two"]),
            ("sh -c 'app \"redis://:secret@db\" me@host'", &["secret"]),
            ("app 'redis://db?db=0&password=secret'", &["secret"]),
            ("app 'redis://db:6379?password=s@cret'", &["s@cret"]),
            ("URL=postgres://app:secret@db/shop app", &["secret"]),
            ("app redis://db:6379/0 me@host", &[]),
            ("app http://registry:8080/@scope/name", &[]),
            ("app http://registry/@scope/name", &[]),
            ("app redis://app:@db", &[]),
            ("app 'redis://${env:PASSWORD}@db'", &[]),
            ("app 'redis://${env:USER}:secret@db'", &["secret"]),
            ("app redis://default@db postgres://reader@db", &[]),
            ("app redis://app:$PASSWORD@db", &[]),
            ("app 'redis://app:${env:PASSWORD}@db'", &[]),
        ] {
            assert_eq!(find(command), expected, "{command}");
        }
    }
}
