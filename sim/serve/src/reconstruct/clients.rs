//! Infers which recorded connections belong to the same real client.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::client::ClientId;
use rebound_sim::text::mask_secret_bytes;

use super::resends::CommandWithRetries;
use super::senders::ConnectionSender;
use crate::resp::Arg;
use crate::transcript::ClientTrafficTranscript;

/// The limit on distinct clients. Any further ones count as one.
const MAX_CLIENTS: usize = 200;

/// The client of all connections that cannot be attributed.
const OTHERS: &str = "others";

/// Returns the clients' names (at least one) and the client of each connection.
///
/// Connections with the same sender belong to one client. One without a sender belongs to the client
/// whose command it resends, or else is named after its port. A connection without commands, such as
/// one to a Sentinel, belongs to the first client of its process, or to the only client, or to the
/// only client with its library.
pub(super) fn assign_clients(
    transcript: &ClientTrafficTranscript,
    senders: &[Option<ConnectionSender>],
    commands: &[CommandWithRetries],
) -> (Vec<String>, Vec<ClientId>) {
    let conn_names = connection_names(transcript, senders, commands);
    let mut names: Vec<&str> = Vec::new();
    let mut by_library: BTreeMap<Option<&Arg>, BTreeSet<usize>> = BTreeMap::new();
    let attempts = commands.iter().flat_map(|command| &command.attempts);
    let working: BTreeSet<u32> = attempts.map(|attempt| attempt.connection).collect();
    let mut by_process = BTreeMap::new();
    for conn in working {
        let place = intern_name(&mut names, &conn_names[conn as usize]);
        let library = transcript.connection(conn).identity.library.as_ref();
        by_library.entry(library).or_default().insert(place);
        if let Some(process) = transcript.connection(conn).process {
            by_process.entry(process).or_insert(place);
        }
    }
    let only = (names.len() == 1).then_some(0);
    let owners = conn_names
        .iter()
        .zip(&transcript.connections)
        .map(|(name, connection)| {
            let alike = by_library.get(&connection.identity.library.as_ref());
            let alike = alike
                .filter(|alike| alike.len() == 1)
                .and_then(BTreeSet::first);
            let place = names.iter().position(|known| known == name);
            let sibling = connection.process.and_then(|it| by_process.get(&it));
            let place = place.or(sibling.copied()).or(only).or(alike.copied());
            ClientId(place.unwrap_or_else(|| intern_name(&mut names, OTHERS)) as u32)
        });
    let owners = owners.collect();
    if names.is_empty() {
        names.push(OTHERS);
    }
    (names.into_iter().map(str::to_owned).collect(), owners)
}

/// Returns the index of a name, adding it if it is new.
fn intern_name<'a>(names: &mut Vec<&'a str>, name: &'a str) -> usize {
    match names.iter().position(|known| *known == name) {
        Some(place) => place,
        None if names.len() >= MAX_CLIENTS && name != OTHERS => intern_name(names, OTHERS),
        None => {
            names.push(name);
            names.len() - 1
        }
    }
}

/// Returns a client name for each connection.
fn connection_names(
    transcript: &ClientTrafficTranscript,
    senders: &[Option<ConnectionSender>],
    commands: &[CommandWithRetries],
) -> Vec<String> {
    // Union-find over connections, with the first of each set as its root.
    let mut parents: Vec<usize> = (0..transcript.connections.len()).collect();
    let root = |parents: &mut [usize], mut conn: usize| {
        while parents[conn] != conn {
            parents[conn] = parents[parents[conn]];
            conn = parents[conn];
        }
        conn
    };
    for pair in commands.iter().flat_map(|it| it.attempts.windows(2)) {
        let [one, other] = [0, 1].map(|n| root(&mut parents, pair[n].connection as usize));
        parents[one.max(other)] = one.min(other);
    }
    let names = (0..parents.len()).map(|conn| {
        let first = root(&mut parents, conn);
        let Some(sender) = senders[first] else {
            return format!("port-{}", transcript.connections[first].client.port);
        };
        let base = sender.label.map_or("program".to_owned(), name);
        match sender.instance {
            0 => base,
            instance => format!("{base}.{}", instance + 1),
        }
    });
    names.collect()
}

/// Converts a label to a name that is safe on a shell's command line.
pub(crate) fn name(label: &Arg) -> String {
    let is_odd = |c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c);
    let name = Arg::new(mask_secret_bytes(label))
        .for_error_message()
        .replace(is_odd, "_");
    // On a command line, these would select an option or a Sentinel.
    if name.starts_with('-') || name == "sentinel" {
        format!("_{name}")
    } else {
        name
    }
}
