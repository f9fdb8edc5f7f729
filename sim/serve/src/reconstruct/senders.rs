//! Groups connections by their process and their declared name.

use std::collections::BTreeMap;

use crate::resp::Arg;
use crate::transcript::{ClientTrafficTranscript, TranscriptConnection, TranscriptPosition};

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
    transcript: &'a ClientTrafficTranscript,
) -> Vec<Option<ConnectionSender<'a>>> {
    let origin =
        |connection: &'a TranscriptConnection| (connection.identity.label(), connection.process);
    let mut last_close = BTreeMap::new();
    for connection in &transcript.connections {
        let latest: &mut TranscriptPosition = last_close.entry(origin(connection)).or_default();
        *latest = transcript.end_of(connection).max(*latest);
    }
    let mut busy_until: BTreeMap<_, Vec<TranscriptPosition>> = BTreeMap::new();
    let mut instances = BTreeMap::new();
    let senders = transcript.connections.iter().map(|connection| {
        let (label, process) = origin(connection);
        let program = connection.program_index();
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
            let free = ends.iter().position(|end| end.at <= connection.opened_at);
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
