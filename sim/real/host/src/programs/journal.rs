//! Turns the observations of a self-contained machine into its journal.

use std::path::Path;

use rebound_engine::{CompactSort, Time};
use rebound_kernel::traced::{MachineObservation, ProcessChange, ThreadDelay};
use rebound_sim::scenario::programs::journal::{
    InjectedDelay, JournalEntry, JournalEvent, JournalProcess, MachineJournal, NamedDelay,
};
use rebound_sim::text::{mask_secret_bytes, mask_secrets};

use super::machine::SERVER_NAMES;
use super::messages::MessageSummarizer;

/// The most entries, which take about 100 MB.
const MAX_ENTRIES: usize = 500_000;

#[derive(Default)]
pub(super) struct JournalWriter {
    journal: MachineJournal,
    messages: MessageSummarizer,
}

impl JournalWriter {
    pub(super) fn on_change(&mut self, pid: u32, change: &ProcessChange) {
        let processes = &mut self.journal.processes;
        match change {
            ProcessChange::Forked { parent } => {
                let own = processes.get(parent).cloned().unwrap_or_default();
                let child = JournalProcess {
                    port: None,
                    child_of: own.is_server.then_some(*parent),
                    ..own
                };
                processes.insert(pid, child);
            }
            ProcessChange::Executed(arguments) => {
                // A server that executes another program was a wrapper of the real one.
                let own = processes.entry(pid).or_default();
                if own.is_server && own.child_of.is_none() {
                    return;
                }

                let name = arguments
                    .first()
                    .and_then(|path| Path::new(path).file_name());
                let name = name.unwrap_or_default().to_string_lossy();
                *own = JournalProcess {
                    is_server: SERVER_NAMES.contains(&&*name),
                    program: mask_secrets(&name).to_string(),
                    port: own.port,
                    child_of: None,
                };
            }
            ProcessChange::Exited { .. } => {}
        }
    }

    pub(super) fn on_observation(&mut self, at: Time, pid: u32, observation: MachineObservation) {
        let journal = &mut self.journal;
        // A test may listen on a port only to see whether it is free.
        if let MachineObservation::Listens(port) = observation
            && let Some(process) = journal.processes.get_mut(&pid)
            && process.is_server
        {
            process.port.get_or_insert(port);
        }
        if journal.entries.len() >= MAX_ENTRIES {
            journal.omitted += 1;
            return;
        }

        let event = match observation {
            MachineObservation::Listens(port) => JournalEvent::Listens(port),
            MachineObservation::Sent {
                thread,
                receiver,
                start,
                length,
            } => JournalEvent::Sent {
                thread,
                receiver,
                message: self.messages.summarize(pid, receiver, &start, length),
            },
            MachineObservation::Logged(bytes) => {
                let masked = mask_secret_bytes(&bytes);
                JournalEvent::Logged(String::from_utf8_lossy(&masked).into_owned())
            }
        };
        journal.entries.push(JournalEntry {
            at,
            process: pid,
            event,
        });
    }

    /// Returns the journal, with the machine's `delays`.
    pub(super) fn finish(self, departures: u64, delays: Vec<ThreadDelay>) -> MachineJournal {
        let mut journal = self.journal;
        let kept = journal.entries.len();
        let index = |observation: u64| (observation as usize).min(kept);

        let convert = |delay: ThreadDelay| InjectedDelay {
            process: delay.process,
            thread: delay.thread,
            is_wake_up: delay.is_wake_up,
            at: delay.at,
            length: delay.length,
            entries: index(delay.observations.start)..index(delay.observations.end),
            unread: delay.unread.map(index).filter(|unread| *unread < kept),
            last_departure: delay.last_departure,
            repeats: (delay.names.into_iter())
                .map(|(place, length)| NamedDelay { place, length })
                .collect(),
        };
        journal.delays = delays.into_iter().map(convert).collect();
        journal
            .delays
            .compact_sort_by_key(|delay| (delay.at, delay.entries.start));
        journal.departures = departures;
        journal
    }
}
