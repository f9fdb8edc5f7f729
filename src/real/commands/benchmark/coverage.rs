//! `rebound compare --diff`: the lines of a patch that the last two builds watch.

use std::path::Path;
use std::sync::Arc;

use rebound_cli::arguments::RealServerArguments;
use rebound_cli::exit::Failure;
use rebound_cli::output::print_warning;
use rebound_host::coverage::{ChangedLines, CoverageError, LineSelection, WatchedLines};
use rebound_real_jobs::benchmark::WatchedPatch;

use crate::patch::{read_diff, source_files};

/// Returns the lines that the last `servers` watch for the patch in `diff`, the last server first.
pub fn watch_patch(
    diff: &Path,
    servers: &RealServerArguments,
) -> Result<(Vec<Arc<WatchedLines>>, WatchedPatch), Failure> {
    let mut changed = read_diff(diff)?;
    let mut paths = servers.paths();
    let Some(patched) = paths.pop() else {
        return Err(Failure::usage(
            "--diff needs the patched build: add --server OLD --server NEW",
        ));
    };

    // Only the baseline has the deleted code. The nearest line that is left may be in another branch.
    let deleted = paths
        .last()
        .and_then(|baseline| watch_deletions(baseline, &changed));
    if deleted.is_some() {
        changed = changed.without_deletions();
    }
    let added = load(&patched, changed).map_err(Failure::usage)?;

    let mut patch = WatchedPatch {
        files: source_files(&added),
        baseline_files: Vec::new(),
        changes_only_code: added.changes_only_code,
    };
    let mut watched = vec![added];
    if let Some(deleted) = deleted {
        patch.baseline_files = source_files(&deleted);
        patch.changes_only_code &= deleted.changes_only_code;
        watched.push(deleted);
    }
    Ok((watched, patch))
}

/// Returns the deleted statements in `baseline`, unless the patch deletes nothing that it can show.
fn watch_deletions(baseline: &str, changed: &ChangedLines) -> Option<Arc<WatchedLines>> {
    match load(baseline, changed.deletions()?) {
        Ok(lines) => Some(lines),
        Err(error) => {
            print_warning(&format!(
                "a deletion counts as the nearest line of the patched build ({error})"
            ));
            None
        }
    }
}

fn load(server: &str, changed: ChangedLines) -> Result<Arc<WatchedLines>, CoverageError> {
    let selection = LineSelection {
        changed: Some(changed),
        ..LineSelection::default()
    };
    WatchedLines::load(Path::new(server), &selection).map(Arc::new)
}
