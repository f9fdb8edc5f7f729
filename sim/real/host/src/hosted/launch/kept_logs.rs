//! The directory of `--logs`, and the choice of the runs whose logs it keeps.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use rebound_sim::real::ServerError;
use rebound_sim::scenario::{Plan, portable_file_name};

/// The parent of one directory for each scenario and seed. Clones share their state.
#[derive(Clone, Debug)]
pub(super) struct KeptLogs {
    parent: PathBuf,
    claimed: Arc<Mutex<BTreeSet<String>>>,
}

impl KeptLogs {
    pub(super) fn new(parent: PathBuf) -> KeptLogs {
        KeptLogs {
            parent,
            claimed: Arc::default(),
        }
    }

    /// Returns the directory for a run's logs, if they are kept. The first run of a seed is the one
    /// that is reported. Later ones verify or explain it, often with other steps or choices.
    pub(super) fn claim(&self, plan: &Plan, seed: u64) -> Option<PathBuf> {
        let name = format!("{}-seed-{seed}", portable_file_name(&plan.name));
        let directory = self.parent.join(&name);
        let mut claimed = self.claimed.lock().unwrap_or_else(PoisonError::into_inner);
        (!plan.execution.discards_server_logs && claimed.insert(name)).then_some(directory)
    }
}

/// Writes the log of the server `name` to a claimed directory.
pub(super) fn save(directory: &Path, name: &str, log: &str) -> Result<(), ServerError> {
    let path = directory.join(format!("{name}.log"));
    let written = fs::create_dir_all(directory).and_then(|()| fs::write(&path, log));
    written.map_err(|error| {
        ServerError::new(format!("--logs: cannot write {}: {error}", path.display()))
    })
}
