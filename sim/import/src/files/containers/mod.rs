//! Finds the servers and Sentinels of Kubernetes manifests and Compose files.
//!
//! `kubernetes` and `compose` give each container its command, variables and files. `shell` follows
//! the command to the server's arguments, and `launch` turns those into directives.

mod bitnami;
mod compose;
mod files;
mod kubernetes;
mod launch;
mod manifest;
mod shell;

use crate::notes::ImportNotes;
use crate::process::ProcessConfig;
use crate::source::InputText;
pub use kubernetes::{DEFAULT_GRACE, embedded_files};
pub use manifest::Manifest;

/// Returns the processes that `manifests` start. They may read `texts`.
pub fn processes(
    manifests: &[Manifest],
    texts: &[InputText],
    notes: &mut ImportNotes,
) -> Vec<ProcessConfig> {
    let mut processes = kubernetes::processes(manifests, texts, notes);
    processes.extend(compose::processes(manifests, texts, notes));
    processes
}
