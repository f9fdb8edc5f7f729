//! Complete recordings of clusters and Sentinels: those in `tests/folder`, by version, or
//! those in the directory that `REBOUND_RECORDINGS` names.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering};

use flate2::read::MultiGzDecoder;
use rebound_conform::agreement::ModelAgreement;
use rebound_fidelity::recording::RecordingFileLine;
use rebound_fidelity::{agreement_table, agreement_title, parse};

/// Returns all recordings below the directory, sorted.
pub fn files() -> Vec<PathBuf> {
    let own = || Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/folder");
    let folder = std::env::var_os("REBOUND_RECORDINGS").map_or_else(own, PathBuf::from);
    let mut files = Vec::new();
    found(&folder, &mut files);
    files
}

fn found(folder: &Path, files: &mut Vec<PathBuf>) {
    let entries = std::fs::read_dir(folder).unwrap_or_else(|e| panic!("{folder:?}: {e}"));
    let mut entries: Vec<PathBuf> = entries.map(|e| e.expect("an entry").path()).collect();
    entries.sort();
    for path in entries {
        if path.is_dir() {
            found(&path, files);
        } else if path.to_string_lossy().ends_with(".jsonl.gz") {
            files.push(path);
        }
    }
}

/// Reads a compressed recording.
pub fn read(path: &Path) -> Vec<RecordingFileLine> {
    let mut text = String::new();
    let file = File::open(path).unwrap_or_else(|error| panic!("{path:?}: {error}"));
    let read = MultiGzDecoder::new(file).read_to_string(&mut text);
    read.unwrap_or_else(|error| panic!("{path:?}: {error}"));
    parse(&text).unwrap_or_else(|error| panic!("{path:?}: {error}"))
}

/// Calls `each` with every file, on all processors.
pub fn for_each(files: &[PathBuf], each: impl Fn(&Path) + Sync) {
    let next = AtomicUsize::new(0);
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                while let Some(path) = files.get(next.fetch_add(1, Ordering::Relaxed)) {
                    each(path);
                }
            });
        }
    });
}

/// Asserts that every file agrees with the model. `compare` returns `None` to skip a file, but
/// must not skip all.
pub fn all_agree(files: &[PathBuf], compare: impl Fn(&Path) -> Option<ModelAgreement> + Sync) {
    let (agree, differ) = (AtomicUsize::new(0), AtomicUsize::new(0));
    for_each(files, |path| match compare(path) {
        Some(agreement) if agreement.agrees() => {
            println!("{}: agrees", agreement_title(&agreement));
            agree.fetch_add(1, Ordering::Relaxed);
        }
        Some(agreement) => {
            println!("{}", agreement_table(&agreement));
            differ.fetch_add(1, Ordering::Relaxed);
        }
        None => {}
    });
    assert_eq!(differ.into_inner(), 0, "of {} files", files.len());
    assert!(agree.into_inner() > 0, "no recording was compared");
}
