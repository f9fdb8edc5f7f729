//! Parses the URLs of servers and Sentinels. `valkey-cli` gets only those that it cannot misread,
//! because it would look up the rest of a password as a host name.

use std::sync::LazyLock;

use regex_lite::Regex;

use super::{CollectError, DEFAULT_PORT};

/// The scheme, the parts after it, and one address.
static PATTERNS: LazyLock<[Regex; 3]> = LazyLock::new(|| {
    [
        r"(?i)^\s*(?:(?:redis|valkey)(s)?(?:[+-]sentinel)?|sentinel)://",
        r"^(?:([^@]*)@)?([^@/?#]*)(/[^@?#\s]*)?(?:\?([^@#]*))?(?:#([^@]*))?$",
        r"^(?:[\w.-]+|\[[\w:.%]+\])(?::(\d+))?$",
    ]
    .map(|pattern| Regex::new(pattern).expect("a valid pattern"))
});

/// Returns whether an input of `init` is the URL of a server or of Sentinels.
pub fn is_url(text: &str) -> bool {
    PATTERNS[0].is_match(text)
}

/// Returns a URL for `valkey-cli` for each host of `text`, and the primary that it names to Sentinels.
pub(super) fn parse(text: &str) -> Result<(Vec<String>, Option<String>), CollectError> {
    let [scheme, layout, address] = &*PATTERNS;
    let scheme = scheme.captures(text).ok_or(CollectError::UnknownScheme)?;
    let is_sentinel = scheme[0].to_ascii_lowercase().contains("sentinel");
    let tls = scheme.get(1).map_or("", |_| "s");
    let rest = text[scheme[0].len()..].trim_ascii_end();
    let parts = layout.captures(rest).ok_or(CollectError::MalformedUrl)?;
    let [login, hosts, path, query, fragment] =
        [1, 2, 3, 4, 5].map(|index| parts.get(index).map_or("", |part| part.as_str()));

    let login = match login.strip_prefix(':') {
        // The `@` is part of a password in the query.
        _ if login.contains("password=") => return Err(CollectError::MalformedUrl),
        // `valkey-cli` would take the empty text before the colon for the name of a user.
        Some(password) => format!("{}@", password.replace(':', "%3A")),
        None if login.is_empty() => String::new(),
        None => format!("{login}@"),
    };

    let for_host = |host| {
        let host = if hosts.is_empty() { "127.0.0.1" } else { host };
        let default_port = match address.captures(host)?.get(1) {
            Some(port) => {
                port.as_str().parse::<u16>().ok()?;
                ""
            }
            None if is_sentinel => ":26379",
            None => "",
        };
        // Every release of both programs knows this scheme. No request depends on the database.
        Some(format!("redis{tls}://{login}{host}{default_port}"))
    };
    let urls: Option<_> = hosts.split(',').map(for_host).collect();
    let urls = urls.ok_or(CollectError::MalformedUrl)?;

    if !is_sentinel {
        return Ok((urls, None));
    }
    // The service may be in the query, the fragment or the path, where a number is a database.
    let service = query
        .split('&')
        .filter_map(|pair| pair.strip_prefix("sentinelMasterId="))
        .chain([fragment])
        .chain(path.split('/').filter(|part| part.parse::<u32>().is_err()))
        .find(|name| !name.is_empty());
    Ok((urls, service.map(str::to_owned)))
}

/// Returns the port of the first host in a URL.
pub(super) fn port(text: &str) -> Option<u16> {
    let (urls, _) = parse(text).ok()?;
    let (_, last) = urls.first()?.rsplit_once(':')?;
    Some(last.parse().unwrap_or(DEFAULT_PORT))
}
