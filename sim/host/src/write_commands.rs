//! The record of which write commands the `exercise` action has sent.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The write commands of a server, each with whether `exercise` has run it without an error.
///
/// Clones share one record. It is the union over all runs, so it does not depend on their order.
/// Names are in upper case, with a subcommand after a space. Both lists are empty until a run has
/// started an exercise.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct WriteCommandCoverage(Arc<Mutex<BTreeMap<String, bool>>>);

impl WriteCommandCoverage {
    /// Returns the commands that have succeeded at least once, in alphabetical order.
    pub fn sent(&self) -> Vec<String> {
        self.names(true)
    }

    /// Returns the server's other write commands, in alphabetical order.
    pub fn unsent(&self) -> Vec<String> {
        self.names(false)
    }

    fn names(&self, sent: bool) -> Vec<String> {
        let commands = self.lock();
        let matching = commands.iter().filter(|(_, own)| **own == sent);
        matching.map(|(name, _)| name.clone()).collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, bool>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
impl WriteCommandCoverage {
    /// Records that the server has this write command.
    pub(crate) fn add(&self, name: &str) {
        self.lock().entry(name.to_owned()).or_default();
    }

    /// Records that a command has succeeded, if it is a write command.
    pub(crate) fn mark_sent(&self, name: &str) {
        if let Some(sent) = self.lock().get_mut(name) {
            *sent = true;
        }
    }
}
