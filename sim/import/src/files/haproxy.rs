//! Reads the backend through which HAProxy sends clients to the primary.

use rebound_engine::Duration;
use rebound_sim::scenario::ProxyHealthCheck;

use crate::directive::is_name;
use crate::notes::{ImportNotes, UnreadKind};
use crate::report::InitInputFormat;
use crate::source::{InputLine, InputPlace, is_listed};

const SECTIONS: &str =
    "global defaults listen frontend backend resolvers peers userlist mailers cache program ring";
/// The keywords that do not decide which server gets a connection, or when it is closed.
const HARMLESS_KEYWORDS: &str = "acl bind description errorfile fullconn http-* log* maxconn mode monitor* no option retries stats tcp-check timeout";
const HARMLESS_FLAGS: &str = "ssl check-ssl";
const HARMLESS_OPTIONS: &str = "*-file crt id init-addr maxconn resolve* sni verify weight";

/// A TCP proxy in front of the servers.
#[derive(Clone)]
pub struct ImportedProxy {
    pub place: InputPlace,
    /// The host and port of each server. The host is empty for those of a `server-template`.
    pub servers: Vec<(String, String)>,
    pub check: Option<ProxyHealthCheck>,
    /// Whether the check sends a command without `AUTH`.
    pub lacks_login: bool,
}

/// The words of a line, without its comment.
fn words(line: &InputLine) -> Vec<&str> {
    line.text
        .split_whitespace()
        .take_while(|word| !word.starts_with('#'))
        .map(|word| word.trim_matches(['"', '\'']))
        .collect()
}

fn starts_with(line: &InputLine, keywords: &str) -> bool {
    line.text
        .split_whitespace()
        .next()
        .is_some_and(|word| is_listed(word, keywords))
}

/// Returns whether a line with one of the `keywords` has `text`, which is in lower case.
fn mentions(lines: &[InputLine], keywords: &str, text: &str) -> bool {
    lines.iter().any(|line| {
        starts_with(line, keywords) && words(line).join(" ").to_ascii_lowercase().contains(text)
    })
}

/// Returns how likely a section is to carry the writes, or `None` if it has no servers of ours.
fn rank(section: &[InputLine]) -> Option<u8> {
    let checks = |text| mentions(section, "tcp-check option", text);
    let is_ours = checks("pong")
        || checks("redis-check")
        || ["redis", "valkey", ":6379"]
            .iter()
            .any(|text| mentions(section, "listen backend server*", text));
    let is_other = checks("sentinel")
        || checks("role:slave")
        || mentions(section, "server*", ":26379")
        || mentions(section, "mode", "http");
    (mentions(section, "server*", "") && (checks("role:master") || is_ours && !is_other))
        .then(|| u8::from(checks("role:master")))
}

/// Parses a time, whose default unit is the millisecond.
fn time(text: &str) -> Option<Duration> {
    let days = text
        .strip_suffix('d')
        .and_then(|days| days.parse::<u16>().ok())
        .map(|days| Duration::secs(86_400 * u64::from(days)));
    days.or(Duration::parse(&format!("{text}ms"))
        .or(Duration::parse(text))
        .ok())
}

impl ImportedProxy {
    /// Parses `haproxy.cfg`. Returns `None` if the text is something else, or serves other programs.
    pub fn parse(lines: &[InputLine], notes: &mut ImportNotes) -> Option<ImportedProxy> {
        let sections = Vec::from_iter(lines.chunk_by(|_, next| !starts_with(next, SECTIONS)));
        let backends = (0..sections.len())
            .rev()
            .filter(|index| starts_with(&sections[*index][0], "listen backend"));
        let (_, index) = backends
            .filter_map(|index| Some((rank(sections[index])?, index)))
            .max_by_key(|(rank, _)| *rank)?;
        let backend = sections[index];
        let defaults = sections[..index]
            .iter()
            .rfind(|section| starts_with(&section[0], "defaults"));
        let settings = [
            defaults.map_or(&[][..], |section| &section[1..]),
            &backend[1..],
        ]
        .concat();
        notes.input(&backend[0].place.file, InitInputFormat::Haproxy);
        // HAProxy ignores the rules of `tcp-check` without the option.
        let has_rules = mentions(&settings, "option", "tcp-check");
        let mut proxy = ImportedProxy {
            place: backend[0].place.clone(),
            servers: Vec::new(),
            check: None,
            lacks_login: mentions(&settings, "option", "redis-check")
                || has_rules
                    && mentions(&settings, "tcp-check", "expect")
                    && !mentions(&settings, "tcp-check", "auth"),
        };
        let mut check = ProxyHealthCheck {
            only_primary: has_rules && mentions(&settings, "tcp-check", "role:master"),
            ..ProxyHealthCheck::default()
        };
        for line in settings.iter().filter(|line| line.has_content()) {
            if let Err(word) = proxy.apply(&words(line), &mut check) {
                // Any other word may be part of a password.
                notes.unread(
                    UnreadKind::Directive,
                    &line.place,
                    if is_name(word) { word } else { "haproxy" },
                );
            }
        }
        let name = words(&backend[0]).get(1).copied();
        for line in lines.iter().filter(|line| matches!(words(line)[..], ["use_backend", target, _, ..] if Some(target) == name)) {
            notes.unread(UnreadKind::Directive, &line.place, "use_backend");
        }
        proxy.check = settings
            .iter()
            .any(|line| {
                starts_with(line, "server* default-server") && words(line).contains(&"check")
            })
            .then_some(check);
        Some(proxy)
    }

    /// Applies a line, or returns the keyword that is not understood.
    fn apply<'w>(
        &mut self,
        words: &[&'w str],
        check: &mut ProxyHealthCheck,
    ) -> Result<(), &'w str> {
        match *words {
            ["server", _, address, ref options @ ..] => {
                let (host, port) = address.rsplit_once(':').unwrap_or((address, "6379"));
                self.servers
                    .push((host.trim_matches(['[', ']']).to_owned(), port.to_owned()));
                apply_options(options, check)?;
            }
            ["server-template", _, range, _, ref options @ ..] => {
                let (first, last) = range.split_once('-').unwrap_or(("1", range));
                let (first, last) = first
                    .parse::<u8>()
                    .ok()
                    .zip(last.parse().ok())
                    .ok_or(words[0])?;
                self.servers
                    .extend((first..=last).map(|_| Default::default()));
                apply_options(options, check)?;
            }
            ["default-server", ref options @ ..] => apply_options(options, check)?,
            ["timeout", "check", value] => {
                check.timeout =
                    Some(time(value).ok_or(words[0])?).filter(|limit| *limit > Duration::ZERO)
            }
            ["timeout", "server", value] => {
                check.idle_timeout =
                    Some(time(value).ok_or(words[0])?).filter(|limit| *limit > Duration::ZERO)
            }
            ["balance", method, ..] => check.only_first |= method == "first",
            ["option", option @ ("external-check" | "httpchk"), ..] => return Err(option),
            ["tcp-check", "expect", .., pattern]
                if words.contains(&"!") || !is_listed(pattern, "*OK* *PONG* *role:master*") =>
            {
                return Err(words[0]);
            }
            [keyword, ..] if !is_listed(keyword, HARMLESS_KEYWORDS) => return Err(keyword),
            _ => {}
        }
        Ok(())
    }
}

/// Applies the options of a server to all servers, and returns the first that is not understood.
fn apply_options<'w>(options: &[&'w str], check: &mut ProxyHealthCheck) -> Result<(), &'w str> {
    let (mut words, mut result) = (options.iter().copied(), Ok(()));
    while let Some(option) = words.next() {
        let applied = match option {
            "inter" => words.next().and_then(time).map(|every| check.every = every),
            "rise" => words
                .next()
                .and_then(|count| count.parse().ok())
                .map(|count| check.rise = count),
            "fall" => words
                .next()
                .and_then(|count| count.parse().ok())
                .map(|count| check.fall = count),
            "on-marked-down" => words.next().map(|_| check.closes_connections = true),
            "backup" => {
                check.only_first = true;
                Some(())
            }
            _ if is_listed(option, HARMLESS_OPTIONS) => words.next().map(drop),
            _ => (option == "check" || is_listed(option, HARMLESS_FLAGS)).then_some(()),
        };
        result = result.and(applied.ok_or(option));
    }
    result
}
