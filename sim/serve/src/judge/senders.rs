//! Groups connections by their process and their declared name.

use std::collections::BTreeMap;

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
    let origin =
        |connection: &'a ObservedConnection| (connection.identity.label(), connection.process);
    let mut last_close = BTreeMap::new();
    for connection in &facts.connections {
        let latest: &mut Time = last_close.entry(origin(connection)).or_default();
        *latest = facts.end_of(connection).max(*latest);
    }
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
            let (ends, end) = (
                busy_until.entry((program, label)).or_default(),
                last_close[&origin(connection)],
            );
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
