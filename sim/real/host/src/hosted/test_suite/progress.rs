//! The file and the test that each worker of Valkey's suites is running. A crash can end a suite
//! before it prints a result, so these come from the packets between its processes.

use std::collections::BTreeMap;

use rebound_kernel::FileId;
use rebound_sim::real::test_suite::SuitePlace;

/// Returns the status and the data of a packet from `send_data_packet` (8.0.1, `test_helper.tcl`),
/// which is a line with a length, and a Tcl list of status, data and duration.
fn parse_packet(bytes: &[u8]) -> Option<(&str, &str)> {
    bytes.first().filter(|byte| byte.is_ascii_digit())?;
    let (_, list) = bytes.utf8_chunks().next()?.valid().split_once('\n')?;
    let (status, rest) = list.split_once(' ')?;
    let data = rest.rsplit_once(' ').map_or(rest, |(data, _)| data);
    let unbraced = data
        .strip_prefix('{')
        .and_then(|rest| rest.strip_suffix('}'));
    Some((status, unbraced.unwrap_or(data)))
}

#[derive(Default)]
pub(super) struct SuiteProgress {
    /// The file that was last assigned through each worker's socket.
    files: BTreeMap<FileId, String>,
    /// By process: its socket, and its unfinished tests, which can be nested.
    workers: BTreeMap<u32, (FileId, Vec<String>)>,
    /// The file that Sentinel's suite, which has no workers, has last announced.
    announced_file: Option<String>,
}

impl SuiteProgress {
    pub(super) fn on_write(&mut self, sender: u32, socket: FileId, peer: FileId, bytes: &[u8]) {
        match (parse_packet(bytes), self.workers.get_mut(&sender)) {
            (Some(("run", file)), _) => _ = self.files.insert(peer, file.to_owned()),
            (Some(("run_code", _)), _) => _ = self.files.remove(&peer),
            (Some(("testing", name)), Some((_, tests))) => tests.push(name.to_owned()),
            (Some(("ok" | "err", _)), Some((_, tests))) => _ = tests.pop(),
            (Some(("ready" | "done", _)), _) => {
                _ = self.workers.insert(sender, (socket, Vec::new()))
            }
            _ => {}
        }
    }

    pub(super) fn on_line(&mut self, line: &str) {
        if let Some(file) = line.strip_prefix("Testing unit: ") {
            self.announced_file = Some(file.trim_end().to_owned());
        }
    }

    pub(super) fn is_between_tests(&self, worker: u32) -> bool {
        self.workers
            .get(&worker)
            .is_some_and(|(_, tests)| tests.is_empty())
    }

    pub(super) fn place_of(&self, worker: u32) -> SuitePlace {
        let worker = self.workers.get(&worker);
        let assigned = worker.and_then(|(socket, _)| self.files.get(socket));
        SuitePlace {
            file: assigned.or(self.announced_file.as_ref()).cloned(),
            test: worker.and_then(|(_, tests)| tests.last().cloned()),
        }
    }
}
