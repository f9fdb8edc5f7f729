//! Which connections are one client's.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::client::ClientId;

use super::resends::Command;
use crate::resp::Word;
use crate::transcript::Transcript;

/// Clients that are told apart. Further ones count as one.
const MOST_CLIENTS: usize = 200;

/// The client of connections that belong to nobody in particular.
const OTHERS: &str = "others";

/// The clients' names, at least one, and the client of each connection.
///
/// Connections with one label are one client. One without a label is named by its port, or belongs to
/// the client whose command it takes over. Connections that carry no command, such as those to
/// Sentinels, belong to the only client there is, or the only one with their library.
pub(super) fn clients(
    transcript: &Transcript,
    commands: &[Command],
) -> (Vec<String>, Vec<ClientId>) {
    let called = called(transcript, commands);
    let mut names: Vec<&str> = Vec::new();
    let mut by_library: BTreeMap<Option<&Word>, BTreeSet<usize>> = BTreeMap::new();
    let attempts = commands.iter().flat_map(|command| &command.attempts);
    let working: BTreeSet<u32> = attempts.map(|attempt| attempt.connection).collect();
    for on in working {
        let place = place_of(&mut names, &called[on as usize]);
        let library = transcript.connection(on).client.library.as_ref();
        by_library.entry(library).or_default().insert(place);
    }
    let only = (names.len() == 1).then_some(0);
    let owners = called
        .iter()
        .zip(&transcript.connections)
        .map(|(name, connection)| {
            let alike = by_library.get(&connection.client.library.as_ref());
            let alike = alike
                .filter(|alike| alike.len() == 1)
                .and_then(BTreeSet::first);
            let place = names.iter().position(|known| known == name);
            let place = place.or(only).or(alike.copied());
            ClientId(place.unwrap_or_else(|| place_of(&mut names, OTHERS)) as u32)
        });
    let owners = owners.collect();
    if names.is_empty() {
        names.push(OTHERS);
    }
    (names.into_iter().map(str::to_owned).collect(), owners)
}

/// The place of a name, which is added if it is new.
fn place_of<'a>(names: &mut Vec<&'a str>, name: &'a str) -> usize {
    match names.iter().position(|known| *known == name) {
        Some(place) => place,
        None if names.len() >= MOST_CLIENTS && name != OTHERS => place_of(names, OTHERS),
        None => {
            names.push(name);
            names.len() - 1
        }
    }
}

/// What each connection is called.
fn called(transcript: &Transcript, commands: &[Command]) -> Vec<String> {
    // Disjoint sets of connections, each led by its first.
    let mut leaders: Vec<usize> = (0..transcript.connections.len()).collect();
    let leader = |leaders: &mut [usize], mut on: usize| {
        while leaders[on] != on {
            leaders[on] = leaders[leaders[on]];
            on = leaders[on];
        }
        on
    };
    for pair in commands
        .iter()
        .flat_map(|command| command.attempts.windows(2))
    {
        let [one, other] = [0, 1].map(|n| leader(&mut leaders, pair[n].connection as usize));
        leaders[one.max(other)] = one.min(other);
    }
    let names = (0..leaders.len()).map(|on| {
        let client = &transcript.connections[leader(&mut leaders, on)].client;
        client
            .label()
            .map_or_else(|| format!("port-{}", client.port), name)
    });
    names.collect()
}

/// A label as a name that is safe in a shell's command line.
pub(crate) fn name(label: &Word) -> String {
    let is_odd = |c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c);
    let name = label.quoted().replace(is_odd, "_");
    // It would be taken for an option, or for a Sentinel.
    if name.starts_with('-') || name == "sentinel" {
        format!("_{name}")
    } else {
        name
    }
}
