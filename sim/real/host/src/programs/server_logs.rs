//! The logs of the servers that a program has started. They are collected apart from the journal,
//! which a long test fills with its messages.

use std::collections::BTreeMap;

use rebound_sim::scenario::programs::journal::MachineJournal;

/// The limit on the logs of one machine together.
const MAX_MEBIBYTES: usize = 64;

#[derive(Default)]
pub(super) struct ServerLogs {
    /// The text that each process has logged, in order.
    parts: Vec<(u32, Vec<u8>)>,
    total_bytes: usize,
    /// The bytes beyond the limit, by process.
    omitted: BTreeMap<u32, usize>,
}

impl ServerLogs {
    pub(super) fn append(&mut self, pid: u32, bytes: &[u8]) {
        self.total_bytes += bytes.len();
        if self.total_bytes > MAX_MEBIBYTES << 20 {
            *self.omitted.entry(pid).or_default() += bytes.len();
        } else {
            self.parts.push((pid, bytes.to_vec()));
        }
    }

    /// Returns the log of each server, with the lines of its children, by a name for its file.
    /// Servers that follow each other on one port share a log. The text is not masked.
    pub(super) fn by_file_name(&self, journal: &MachineJournal) -> BTreeMap<String, Vec<u8>> {
        let mut logs: BTreeMap<String, Vec<u8>> = BTreeMap::new();
        for (pid, bytes) in &self.parts {
            let log = logs.entry(file_name(journal, *pid)).or_default();
            log.extend(bytes);
        }

        for (pid, bytes) in &self.omitted {
            let note = format!(
                "rebound: {bytes} later bytes of process {pid} are missing, because the servers \
                 logged more than {MAX_MEBIBYTES} MiB\n"
            );
            let log = logs.entry(file_name(journal, *pid)).or_default();
            log.extend(note.as_bytes());
        }
        logs
    }
}

fn file_name(journal: &MachineJournal, pid: u32) -> String {
    let server = match journal.processes.get(&pid) {
        Some(process) if process.port.is_none() => process.child_of.unwrap_or(pid),
        Some(_) | None => pid,
    };
    format!("{}.log", journal.label(server).replace([':', '/'], "-"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_that_exceeds_the_limit_says_so() {
        let mut logs = ServerLogs::default();
        logs.append(7, b"ready\n");
        logs.append(7, &vec![b'x'; MAX_MEBIBYTES << 20]);

        let files = logs.by_file_name(&MachineJournal::default());
        let texts: Vec<_> = files.values().map(|log| str::from_utf8(log)).collect();
        let expected = "ready\nrebound: 67108864 later bytes of process 7 are missing, because the \
                        servers logged more than 64 MiB\n";
        assert_eq!(texts, [Ok(expected)]);
    }
}
