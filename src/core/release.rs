//! The name of the release that this binary was built from.

use std::sync::{LazyLock, OnceLock};

use rebound_sim::results::MODEL;

static COMMIT: OnceLock<&'static str> = OnceLock::new();

/// The text of `--version`. A release is a commit, so the package's version alone says little.
pub static RELEASE: LazyLock<String> = LazyLock::new(|| {
    let commit = COMMIT
        .get()
        .map_or(String::new(), |commit| format!(", commit {commit}"));
    format!("{} (model {MODEL}{commit})", env!("CARGO_PKG_VERSION"))
});

/// Records the commit of the build. A later call has no effect.
pub fn record_commit(commit: &'static str) {
    COMMIT.get_or_init(|| commit);
}
