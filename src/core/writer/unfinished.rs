//! The place for the results of a command that a signal or a time limit has stopped.
//!
//! An earlier result may be finished, and so better. It stays, and the new one goes beside it, as
//! `NAME.stopped.json`.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::recognition::{FileContent, content_at_risk};

static IS_UNFINISHED: AtomicBool = AtomicBool::new(false);
static KEPT_FILES: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

fn kept_files() -> MutexGuard<'static, BTreeSet<PathBuf>> {
    KEPT_FILES.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Keeps all further results of this command from replacing a file.
pub fn mark_unfinished() {
    IS_UNFINISHED.store(true, Ordering::SeqCst);
}

/// Returns the file that gets the result `contents`, which are meant for `path`.
pub(super) fn choose_path(path: &Path, contents: &[u8]) -> PathBuf {
    if IS_UNFINISHED.load(Ordering::SeqCst)
        && content_at_risk(path) != FileContent::Nothing
        && !fs::read(path).is_ok_and(|earlier| earlier == contents)
    {
        kept_files().insert(path.to_owned());
    }
    written_path(path)
}

/// Returns the file that has received the result for `path`.
pub fn written_path(path: &Path) -> PathBuf {
    if !kept_files().contains(path) {
        return path.to_owned();
    }

    let mut name = path.file_stem().unwrap_or_default().to_owned();
    name.push(".stopped");
    if let Some(extension) = path.extension() {
        name.push(".");
        name.push(extension);
    }
    path.with_file_name(name)
}

/// Returns a message for each file that was kept.
pub fn describe_kept_files() -> Vec<String> {
    let paths = kept_files().clone();
    let describe = |path: &PathBuf| {
        format!(
            "the command was stopped, so {} stays as it is; the result so far is in {}",
            path.display(),
            written_path(path).display()
        )
    };
    paths.iter().map(describe).collect()
}
