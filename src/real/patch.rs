//! The patch of `--diff`, which `audit` and the benchmark watch in a server.

use std::path::Path;

use rebound_batch::files;
use rebound_cli::arguments::stdin;
use rebound_cli::exit::Failure;
use rebound_host::coverage::{ChangedLines, WatchedLines};
use rebound_real_jobs::audit::WatchedSourceFile;
use rebound_stored::decode;

/// Reads a unified diff from a file, or from standard input.
pub fn read_diff(path: &Path) -> Result<ChangedLines, Failure> {
    let refuse = |why: String| Failure::usage(format!("--diff {}: {why}", path.display()));
    let bytes = if path == Path::new(stdin::ARGUMENT) {
        stdin::bytes().map_err(refuse)?
    } else {
        &files::read_bytes(path)?
    };

    // A patch keeps the encoding of each source file.
    let text = decode(bytes)
        .lossy()
        .map_err(|why| refuse(format!("the patch {why}")))?;
    ChangedLines::parse(&text).map_err(|error| refuse(error.to_string()))
}

/// Returns the watched files, in the form from which reports summarize their coverage.
pub fn source_files(watched: &WatchedLines) -> Vec<WatchedSourceFile> {
    let files = watched.files().iter();
    files
        .map(|file| WatchedSourceFile::new(file.path.clone(), file.changed, file.lines.clone()))
        .collect()
}
