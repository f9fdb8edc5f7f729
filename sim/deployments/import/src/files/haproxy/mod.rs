//! Reads the backend through which HAProxy sends clients to the primary.

mod route;
mod settings;

use itertools::Itertools;
use rebound_sim::scenario::ProxyHealthCheck;

use crate::directive::is_name;
use crate::notes::{ImportNotes, ProxySignature, UnknownScope, UnreadKind};
use crate::source::{InputLine, InputPlace, is_listed};
pub use route::ProxyFile;
use settings::ProxySettings;

pub(crate) const SECTIONS: &str =
    "global defaults listen frontend backend resolvers peers userlist mailers cache program ring";
/// These set up the process, its logs and its ciphers. `hard-stop-after` applies only to a reload.
const HARMLESS_GLOBALS: &str = "ca-base chroot cpu-map crt-base daemon description gid group \
    hard-stop-after log* master-worker nbthread node pidfile quiet ssl-default-* stats tune.ssl.* uid user";

/// A TCP proxy in front of the servers.
#[derive(Clone)]
pub struct ImportedProxy {
    /// The name of its backend.
    pub name: String,
    pub place: InputPlace,
    /// The host and port of each server. The host is empty for those of a `server-template`.
    pub servers: Vec<(String, String)>,
    /// The host and port of each `server-template`.
    pub templates: Vec<(String, String)>,
    pub check: Option<ProxyHealthCheck>,
    /// Whether the check sends a command without `AUTH`.
    pub lacks_login: bool,
    /// The commands of the check.
    pub requests: Vec<String>,
    /// The lowest `maxconn`.
    max_connections: Option<u64>,
}

/// Returns the words of a line, without quotes, escapes and its comment (`parse_line`, tools.c).
fn words(line: &InputLine) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = String::new();
    let mut quote = None;
    let mut letters = line.text.chars();
    while let Some(letter) = letters.next() {
        match (letter, quote) {
            ('#', None) => break,
            (' ' | '\t', None) => words.push(std::mem::take(&mut word)),
            ('"' | '\'', None) => quote = Some(letter),
            _ if quote == Some(letter) => quote = None,
            ('\\', None | Some('"')) => match letters.next() {
                Some('r') => word.push('\r'),
                Some('n') => word.push('\n'),
                Some(other) => word.push(other),
                None => {}
            },
            _ => word.push(letter),
        }
    }

    words.push(word);
    words.retain(|word| !word.is_empty());
    words
}

fn starts_with(line: &InputLine, keywords: &str) -> bool {
    line.text
        .split_ascii_whitespace()
        .next()
        .is_some_and(|word| is_listed(word, keywords))
}

fn name_of(section: &[InputLine]) -> String {
    words(&section[0]).get(1).cloned().unwrap_or_default()
}

/// Returns the indices of the sections that begin with one of the words in `kinds`.
fn sections_of_kind(sections: &[&[InputLine]], kinds: &str) -> impl Iterator<Item = usize> {
    sections
        .iter()
        .positions(move |section| starts_with(&section[0], kinds))
}

/// Returns whether a line with one of the `keywords` has `text`, which is in lower case.
fn mentions(lines: &[InputLine], keywords: &str, text: &str) -> bool {
    lines.iter().any(|line| {
        starts_with(line, keywords) && words(line).join(" ").to_ascii_lowercase().contains(text)
    })
}

/// Returns the lines of the section at `index`, after those that it inherits from `defaults`.
fn with_defaults<'l>(sections: &[&'l [InputLine]], index: usize) -> Vec<&'l InputLine> {
    let parent_of = |index: &usize| {
        let header = words(&sections[*index][0]);
        let from = header.iter().skip_while(|word| *word != "from").nth(1);
        // The parent is the last `defaults` with the name after `from`. Without `from`, it is the
        // last one of any name, and `defaults` itself has none.
        sections[..*index].iter().rposition(|section| {
            let is_meant = || match from {
                Some(_) => words(&section[0]).get(1) == from,
                None => header[0] != "defaults",
            };
            starts_with(&section[0], "defaults") && is_meant()
        })
    };
    let chain = std::iter::successors(Some(index), parent_of).collect_vec();
    chain
        .iter()
        .rev()
        .flat_map(|index| &sections[*index][1..])
        .collect()
}

/// Applies the `lines` of a section that leads to `backend`, and reports the others.
fn read(lines: Vec<&InputLine>, backend: &str, notes: &mut ImportNotes) -> ProxySettings {
    let mut settings = ProxySettings::default();
    let last_mode = lines.iter().rposition(|line| starts_with(line, "mode"));
    for (index, line) in lines.into_iter().enumerate() {
        let words = words(line);
        let result = match words.iter().map(String::as_str).collect_vec()[..] {
            [] => continue,
            ["mode", _] if Some(index) != last_mode => continue,
            ["default_backend" | "use_backend", name] if name == backend => continue,
            ref words => settings.apply(words),
        };
        if let Err(word) = result {
            // Any other word may be part of a password.
            let name = if is_name(word) { word } else { "haproxy" };
            notes.unread(UnreadKind::Directive, &line.place, name);
        }
    }
    settings
}

impl ImportedProxy {
    /// Reports a `maxconn` that is too low. A client may dial before its old connection is closed.
    pub(crate) fn check_capacity(&self, clients: u64, notes: &mut ImportNotes) {
        if self
            .max_connections
            .is_some_and(|limit| limit < 2 * clients)
        {
            notes.unread(UnreadKind::Directive, &self.place, "maxconn");
        }
    }

    /// Reads the backend at `index`, and the `frontends` that lead to it.
    fn read_route(
        sections: &[&[InputLine]],
        index: usize,
        frontends: &[usize],
        notes: &mut ImportNotes,
    ) -> ImportedProxy {
        let of_kind = |kinds| sections_of_kind(sections, kinds);
        let name = name_of(sections[index]);
        let place = &sections[index][0].place;

        // A condition can hide whole sections, and a backend's own rules replace inherited ones.
        let defaults = of_kind("defaults").flat_map(|index| sections[index]);
        let lines = sections.iter().copied().flatten();
        let conditions = lines.filter(|line| starts_with(line, ".if"));
        for line in conditions.chain(defaults.filter(|line| starts_with(line, "tcp-check"))) {
            notes.unread(UnreadKind::Directive, &line.place, &words(line)[0]);
        }

        let frontends = frontends
            .iter()
            .map(|frontend| read(with_defaults(sections, *frontend), &name, notes))
            .collect_vec();

        let global = of_kind("global").flat_map(|index| &sections[index][1..]);
        let global = global.filter(|line| !starts_with(line, HARMLESS_GLOBALS));
        let global = read(global.collect(), &name, notes);
        let backend = read(with_defaults(sections, index), &name, notes);
        // HAProxy then uses the port to which the client connected, and has none for a check.
        if backend.lacks_port {
            notes.unknown(format!(
                "{place}: a server has no valid port. Write HOST:PORT."
            ));
        }

        if mentions(sections[index], "server* default-server", " resolvers ") {
            notes.assume(
                "The proxy knows each server's address at all times. With `resolvers`, a name that \
                 stops resolving also changes the server's state, which is not simulated.",
            );
        }

        let proxy =
            ImportedProxy::from_settings(sections[index], &global, &frontends, &backend, notes);
        proxy.check_agreement(notes);
        proxy
    }

    /// Combines the settings of the sections through which a client reaches the servers.
    fn from_settings(
        section: &[InputLine],
        global: &ProxySettings,
        frontends: &[ProxySettings],
        backend: &ProxySettings,
        notes: &mut ImportNotes,
    ) -> ImportedProxy {
        let place = &section[0].place;
        let sections = frontends.iter().chain([global, backend]);
        let limits = sections.flat_map(|settings| &settings.connection_limits);

        let requests = if backend.uses_rules {
            backend.requests.clone()
        } else {
            Vec::new()
        };
        let is_login = |request: &String| {
            request
                .split_once(' ')
                .is_some_and(|(command, _)| command.eq_ignore_ascii_case("auth"))
        };
        let starts_without_login = requests.first().is_some_and(|first| !is_login(first));

        ImportedProxy {
            name: name_of(section),
            place: place.clone(),
            servers: backend
                .servers
                .iter()
                .map(|(address, _)| address.clone())
                .collect(),
            templates: backend.templates.clone(),
            check: health_check(backend, frontends, place, notes),
            // `option redis-check` sends `PING` without a login.
            lacks_login: backend.sends_ping || starts_without_login,
            requests,
            max_connections: limits.copied().filter(|limit| *limit > 0).min(),
        }
    }

    /// Notes an unknown if this proxy differs from the first one that was read.
    fn check_agreement(&self, notes: &mut ImportNotes) {
        let signature = ProxySignature {
            servers: self.servers.clone(),
            check: self.check,
            requests: self.requests.clone(),
            max_connections: self.max_connections,
        };
        if *notes.proxy.get_or_insert(signature.clone()) != signature {
            let place = &self.place;
            notes.unknown(format!(
                "{place}: another proxy differs from this one. Rehearse each by itself."
            ));
        }
    }
}

/// Returns the one check that a scenario has for all servers, and reports what it cannot express.
fn health_check(
    backend: &ProxySettings,
    frontends: &[ProxySettings],
    place: &InputPlace,
    notes: &mut ImportNotes,
) -> Option<ProxyHealthCheck> {
    let servers = || backend.servers.iter().map(|(_, server)| *server);
    if !servers()
        .map(|server| (server.is_checked, server.check))
        .all_equal()
    {
        notes.unknown(format!(
            "{place}: the servers differ in their health checks, but the drill has one for all. Give \
             each the same check, inter, rise, fall and on-marked-down."
        ));
    }
    // HAProxy uses only the first healthy backup. If all servers but the first are checked backups,
    // that is the same as preferring the first healthy server, which a scenario can express.
    let has_backup = servers().any(|server| server.is_backup);
    if has_backup
        && !servers()
            .skip(1)
            .all(|server| server.is_backup && server.is_checked)
    {
        notes.unread(UnreadKind::Directive, place, "backup");
    }

    let mut check = servers().find(|server| server.is_checked)?.check;
    check.idle_timeout = backend.tunnel_timeout.or(backend.server_timeout);
    check.timeout = backend.check_timeout;
    check.only_primary = backend.uses_rules && backend.rejects_replicas;
    check.only_first = backend.prefers_first || has_backup;

    report_timeouts(&check, backend, frontends, place, notes);
    Some(check)
}

/// Reports the timeouts with which HAProxy treats a silent server differently from the drill.
fn report_timeouts(
    check: &ProxyHealthCheck,
    backend: &ProxySettings,
    frontends: &[ProxySettings],
    place: &InputPlace,
    notes: &mut ImportNotes,
) {
    // The longest time until a silent server is marked down, in nanoseconds.
    let period = check
        .every
        .0
        .saturating_add(check.timeout.unwrap_or(check.every).0);
    let detection = period.saturating_mul(check.fall.into());

    // `timeout client` only half-closes a waiting connection, which `shutdown-sessions` then skips.
    let closings = [
        check.idle_timeout.map(|timeout| timeout.0),
        check.closes_connections.then_some(detection),
    ];
    let mut client_timeouts = frontends
        .iter()
        .filter_map(|frontend| frontend.client_timeout);
    let expires_first = client_timeouts.any(|timeout| {
        closings
            .iter()
            .flatten()
            .all(|closing| timeout.0 < *closing)
    });
    if backend.tunnel_timeout.is_none() && expires_first {
        let text = format!(
            "{place}: `timeout client` expires first and leaves a connection half-closed, which is \
             not simulated. Give `timeout server` the same value."
        );
        notes.unknown_within(UnknownScope::HostLoss, text);
    }

    // A client that reconnects before a silent server is marked down waits for all attempts to
    // reach it. The drill has no such wait, which matters if it far outlasts the detection.
    // HAProxy retries three times by default.
    let attempts = u64::from(backend.retries.unwrap_or(3)) + 1;
    let waits_long =
        (backend.connect_timeout).is_none_or(|timeout| timeout.0 / 2 > detection / attempts);
    let reconnects_early = check
        .idle_timeout
        .is_some_and(|timeout| timeout.0 < detection);
    if waits_long && reconnects_early && !check.closes_connections {
        let text = format!(
            "{place}: a new connection can wait for a silent server long after it is marked down, \
             which is not simulated. Lower `timeout connect` or retries."
        );
        notes.unknown_within(UnknownScope::HostLoss, text);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proxy_needs_a_bind_and_the_port_of_each_server() {
        for (text, unknowns) in [
            ("listen valkey\nbind :6379\nserver a a:6379", 0),
            (
                "frontend in\nbind :1\ndefault_backend b\nbackend b\nserver a a:6379",
                0,
            ),
            ("listen valkey\nserver a a:6379", 1),
            ("backend valkey\nserver a a:6379", 1),
            ("listen valkey\nbind :6379\nserver a a", 1),
            ("listen valkey\nbind :6379\nserver a a:", 1),
            ("listen valkey\nbind :6379\nserver a a:0", 1),
            ("listen valkey\nbind :6379\nserver a a:63x9", 1),
            ("listen valkey\nbind :6379\nserver a a:${PORT}", 0),
        ] {
            let mut notes = ImportNotes::default();
            ProxyFile::parse(&InputPlace::default().with_lines(text), &mut notes).unwrap();
            assert_eq!(notes.unknowns.len(), unknowns, "{text}");
        }
    }
}
