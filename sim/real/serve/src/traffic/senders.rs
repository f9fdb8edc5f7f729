//! Groups connections by their process and their declared name.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::Time;

use crate::observer::{ObservedConnection, TrafficObserver};
use crate::resp::Arg;

/// The origin of a connection. Connections with the same sender belong to one client.
#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ConnectionSender<'a> {
    program: Option<usize>,
    pub label: Option<&'a Arg>,
    /// Tells apart the processes that use this label at the same time, counting from zero.
    pub instance: usize,
}

/// Returns the sender of each connection that has a label or a known process.
///
/// A process takes over from one whose connections have all closed. A restarted worker, or a shell
/// loop around `valkey-cli`, is therefore one client.
pub(super) fn identify_senders<'a>(
    facts: &'a TrafficObserver,
) -> Vec<Option<ConnectionSender<'a>>> {
    let renamed = successor_labels(facts);
    let origin = |connection: &'a ObservedConnection| {
        let declared = (connection.identity.label(), connection.process);
        (
            renamed.get(&declared).copied().unwrap_or(declared.0),
            connection.process,
        )
    };

    let mut last_close = BTreeMap::new();
    for connection in &facts.connections {
        let latest: &mut Time = last_close.entry(origin(connection)).or_default();
        *latest = facts.end_of(connection).max(*latest);
    }

    // Each process takes the first instance of its label that is free when it first connects.
    let mut busy_until: BTreeMap<_, Vec<Time>> = BTreeMap::new();
    let mut instances = BTreeMap::new();
    let senders = facts.connections.iter().map(|connection| {
        let (label, process) = origin(connection);
        let program = connection.program;
        if process.is_none() {
            return label.map(|_| ConnectionSender {
                program,
                label,
                instance: 0,
            });
        }

        let instance = *instances.entry(origin(connection)).or_insert_with(|| {
            let ends = busy_until.entry((program, label)).or_default();
            let end = last_close[&origin(connection)];
            // A predecessor's close can be noticed together with the new connection.
            let free = ends.iter().position(|end| *end <= connection.opened_at);
            match free {
                Some(instance) => ends[instance] = end,
                None => ends.push(end),
            }
            free.unwrap_or(ends.len() - 1)
        });
        Some(ConnectionSender {
            program,
            label,
            instance,
        })
    });
    senders.collect()
}

/// A label, and the process that uses it.
type LabelInProcess<'a> = (Option<&'a Arg>, Option<u32>);

/// Maps each label to the earlier one whose client it continues.
///
/// A client that names only its first connection, as an RQ worker does, returns without that name.
/// Another puts a counter into each name.
fn successor_labels(facts: &TrafficObserver) -> BTreeMap<LabelInProcess<'_>, Option<&Arg>> {
    let used: BTreeSet<u32> = facts
        .attempts
        .iter()
        .map(|attempt| attempt.connection)
        .collect();
    let used = || {
        used.iter()
            .map(|number| facts.connection(*number))
            .filter(|connection| connection.process.is_some())
    };

    let mut last_closes = BTreeMap::new();
    for connection in used().filter(|connection| connection.identity.name.is_some()) {
        let latest: &mut Time = last_closes
            .entry((connection.identity.label(), connection.process))
            .or_default();
        *latest = facts.end_of(connection).max(*latest);
    }
    // A name that ends before any fault has simply finished its work.
    last_closes.retain(|_, closed| facts.servers.disturbed_at.is_some_and(|at| at <= *closed));

    let mut renamed = BTreeMap::new();
    let mut seen = BTreeSet::new();
    for connection in used() {
        let declared = (connection.identity.label(), connection.process);
        let has_ended = |(_, process): &LabelInProcess<'_>, closed: &mut Time| {
            *process == declared.1 && *closed <= connection.opened_at
        };
        let is_new = seen.insert(declared);
        if (is_new || connection.identity.name.is_none())
            && let Some((earlier, _)) = last_closes.extract_if(.., has_ended).next()
        {
            let label = renamed.get(&earlier).copied().unwrap_or(earlier.0);
            // Several names that return as unnamed connections can no longer be told apart.
            let joined = *renamed.entry(declared).or_insert(label);
            renamed.insert(earlier, joined);
        }
    }
    renamed
}
