//! Finds the backend to which a listener of HAProxy leads the clients' writes.

use std::cmp::Reverse;

use itertools::Itertools;

use super::{
    ImportedProxy, SECTIONS, mentions, name_of, sections_of_kind, starts_with, with_defaults, words,
};
use crate::notes::{ImportNotes, UnreadKind};
use crate::report::InitInputFormat;
use crate::source::InputLine;

/// A configuration of HAProxy that has a backend with our servers.
pub struct ProxyFile {
    /// The way to that backend, unless the file shows none. The drill then has no proxy.
    pub route: Option<ImportedProxy>,
}

/// The purpose of a backend with our servers, the likelier way of the writes last.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum BackendUse {
    AnyRole,
    Primary,
}

/// A backend with our servers.
struct Backend {
    index: usize,
    usage: BackendUse,
    /// The sections that pass connections to it. A `listen` is its own.
    frontends: Vec<usize>,
}

impl ProxyFile {
    /// Parses `haproxy.cfg`. Returns `None` if the text is something else, or serves other programs.
    pub fn parse(lines: &[InputLine], notes: &mut ImportNotes) -> Option<ProxyFile> {
        let sections: Vec<&[InputLine]> = lines
            .chunk_by(|_, next| !starts_with(next, SECTIONS))
            .collect();

        let mut backends = Vec::new();
        for index in sections_of_kind(&sections, "listen backend") {
            if let Some(usage) = usage_of(sections[index]) {
                let frontends = frontends_of(&sections, index);
                backends.push(Backend {
                    index,
                    usage,
                    frontends,
                });
            }
        }
        let file = &sections[backends.first()?.index][0].place.file;
        notes.input(file, InitInputFormat::Haproxy);

        // The drill has one backend. An ignored one that checks the role is the last resort.
        backends.retain(|backend| is_route(&sections, backend, notes));
        backends.sort_by_key(|backend| {
            let name = name_of(sections[backend.index]);
            (notes.is_ignored(&name), Reverse(backend.usage))
        });
        let Some((chosen, others)) = backends.split_first() else {
            return Some(ProxyFile { route: None });
        };

        // The clients may write through any of them.
        for other in others {
            let section = sections[other.index];
            notes.unread(UnreadKind::Backend, &section[0].place, &name_of(section));
        }

        let route = ImportedProxy::read_route(&sections, chosen.index, &chosen.frontends, notes);
        Some(ProxyFile { route: Some(route) })
    }
}

/// Returns the purpose of a section, or `None` if it has no servers of ours.
fn usage_of(section: &[InputLine]) -> Option<BackendUse> {
    let checks = |text| mentions(section, "tcp-check option", text);
    let wants_primary =
        checks("role:master") || checks("string master") || checks("! string role:slave");
    let is_ours = checks("pong")
        || checks("role:")
        || checks("redis-check")
        || ["redis", "valkey", ":6379"]
            .iter()
            .any(|text| mentions(section, "listen backend server*", text));
    let is_other = checks("sentinel")
        || checks("role:slave")
        || mentions(section, "server*", ":26379")
        || mentions(section, "mode", "http");

    if !mentions(section, "server*", "") {
        None
    } else if wants_primary {
        Some(BackendUse::Primary)
    } else {
        (is_ours && !is_other).then_some(BackendUse::AnyRole)
    }
}

fn frontends_of(sections: &[&[InputLine]], backend: usize) -> Vec<usize> {
    let name = name_of(sections[backend]);
    // An expression such as `%[req.ssl_sni]` can yield any name. `read` reports it as an unknown.
    let leads_here = |line: &&InputLine| {
        let is_meant = |target: &String| *target == name || target.contains(['%', '$']);
        starts_with(line, "*_backend") && words(line).get(1).is_some_and(is_meant)
    };

    sections_of_kind(sections, "listen frontend")
        .filter(|index| *index == backend || with_defaults(sections, *index).iter().any(leads_here))
        .collect_vec()
}

/// Returns whether the clients' writes can reach `backend`, and otherwise tells the user why not.
fn is_route(sections: &[&[InputLine]], backend: &Backend, notes: &mut ImportNotes) -> bool {
    let section = sections[backend.index];
    let place = &section[0].place;
    let name = name_of(section);
    if backend.usage == BackendUse::AnyRole && notes.is_ignored(&name) {
        return false;
    }

    let listens = |index: &usize| {
        sections[*index]
            .iter()
            .any(|line| starts_with(line, "bind"))
    };
    if backend.frontends.iter().any(listens) || notes.is_ignored("bind") {
        return true;
    }

    // A file with other listeners is whole, whereas one without any may be only a part.
    let is_whole = sections_of_kind(sections, "listen frontend").any(|index| listens(&index));
    let text = format!(
        "{place}: no frontend with a bind leads to {name}, so the drill's clients do not use it. Add \
         one, or pass --ignore bind if another file has it."
    );
    if is_whole {
        notes.warn(text);
    } else {
        notes.leading_unknown(text);
    }
    false
}
