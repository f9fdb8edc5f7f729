//! Infers which connections belong to the same real client.

use std::collections::{BTreeMap, BTreeSet};

use rebound_sim::scenario::external_clients::ExternalClientIdentity;
use rebound_sim::text::mask_secret_bytes;

use super::resends::Resend;
use super::senders::ConnectionSender;
use crate::observer::{AttemptId, TrafficObserver};
use crate::resp::Arg;

/// The limit on distinct clients of one program. Any further ones count as one.
const MAX_CLIENTS: usize = 200;

/// The client of all connections that cannot be attributed.
const OTHERS: &str = "others";

/// The real clients of a run. They are numbered from zero, in the order of their programs.
#[derive(Debug, Default)]
pub(crate) struct InferredClients {
    /// The clients of each program, at least one. A session of `serve` is one program.
    pub by_program: Vec<Vec<ExternalClientIdentity>>,
    /// The client of each connection.
    pub owners: Vec<usize>,
}

impl InferredClients {
    /// Connections with the same sender belong to one client. One without a sender belongs to the
    /// client whose command it resends, or else is named after its port. A connection without
    /// commands, such as one to a Sentinel, belongs to the first client of its process, or to the
    /// only client, or to the only client with its library.
    pub(super) fn of(
        facts: &TrafficObserver,
        programs: usize,
        senders: &[Option<ConnectionSender>],
        resends: &BTreeMap<AttemptId, Resend>,
    ) -> InferredClients {
        let connection_names = connection_names(facts, senders, resends);
        let mut has_commands = vec![false; connection_names.len()];
        for attempt in &facts.attempts {
            has_commands[attempt.connection as usize] = true;
        }

        let mut clients = InferredClients {
            by_program: Vec::new(),
            owners: vec![0; connection_names.len()],
        };
        for program in 0..programs.max(1) {
            let numbered = facts.connections.iter().enumerate();
            let connections =
                numbered.filter(|(_, connection)| connection.program.unwrap_or(0) == program);

            // The connections with commands define the program's clients.
            let mut names = Vec::new();
            let mut by_process = BTreeMap::new();
            let mut by_library: BTreeMap<_, BTreeSet<usize>> = BTreeMap::new();
            for (number, connection) in connections
                .clone()
                .filter(|(number, _)| has_commands[*number])
            {
                let index = intern_name(&mut names, &connection_names[number]);
                by_library
                    .entry(&connection.identity.library)
                    .or_default()
                    .insert(index);
                if let Some(process) = connection.process {
                    by_process.entry(process).or_insert(index);
                }
            }
            if names.is_empty() {
                names.push(OTHERS);
            }

            // Give every connection to one of those clients.
            let first_client = clients.count();
            let only_client = (names.len() == 1).then_some(0);
            let mut readers = BTreeSet::new();
            for (number, connection) in connections {
                let named = names
                    .iter()
                    .position(|name| *name == connection_names[number]);
                let same_process = connection
                    .process
                    .and_then(|process| by_process.get(&process));
                let same_library = by_library
                    .get(&connection.identity.library)
                    .filter(|indices| indices.len() == 1);
                let index = named
                    .or(same_process.copied())
                    .or(only_client)
                    .or(same_library.and_then(BTreeSet::first).copied());
                let index = index.unwrap_or_else(|| intern_name(&mut names, OTHERS));
                clients.owners[number] = first_client + index;
                if connection.is_readonly {
                    readers.insert(index);
                }
            }

            let identities =
                names
                    .into_iter()
                    .enumerate()
                    .map(|(index, name)| ExternalClientIdentity {
                        name: name.to_owned(),
                        readonly: readers.contains(&index),
                    });
            clients.by_program.push(identities.collect());
        }

        clients
    }

    pub(crate) fn count(&self) -> usize {
        self.by_program.iter().map(Vec::len).sum()
    }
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
    facts: &TrafficObserver,
    senders: &[Option<ConnectionSender>],
    resends: &BTreeMap<AttemptId, Resend>,
) -> Vec<String> {
    // Union-find over connections, with the first of each set as its root.
    let mut parents: Vec<usize> = (0..facts.connections.len()).collect();
    let root = |parents: &mut [usize], mut conn: usize| {
        while parents[conn] != conn {
            parents[conn] = parents[parents[conn]];
            conn = parents[conn];
        }
        conn
    };

    // A resend shows that its two connections belong to one client.
    for (later, resend) in resends {
        let [earlier_root, later_root] = [resend.earlier, *later]
            .map(|id| root(&mut parents, facts.attempt(id).connection as usize));
        parents[earlier_root.max(later_root)] = earlier_root.min(later_root);
    }

    let names = (0..parents.len()).map(|conn| {
        let first = root(&mut parents, conn);
        let Some(sender) = senders[first] else {
            return format!("port-{}", facts.connections[first].port);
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
