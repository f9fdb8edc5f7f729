//! The repository's standalone recordings, and their comparison with the model.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use rebound_conform::agreement::ModelAgreement;
use rebound_fidelity::compare_recording;
use rebound_sim::valkey::Behaviour;

use crate::sampling::one_in;

pub struct Recorded {
    /// The short name of the version.
    pub label: String,
    /// Its script, such as `S2-hold`.
    pub script: String,
    path: PathBuf,
}

fn sorted(folder: &Path) -> Vec<PathBuf> {
    let listing = std::fs::read_dir(folder).unwrap_or_else(|e| panic!("{}: {e}", folder.display()));
    let mut paths: Vec<_> = listing
        .map(|entry| entry.expect("an entry").path())
        .collect();
    paths.sort();
    paths
}

fn name(path: &Path) -> String {
    let name = path.file_stem().expect("a name");
    name.to_string_lossy().into_owned()
}

/// Returns all standalone recordings, by version and script.
pub fn all() -> &'static [Recorded] {
    static ALL: OnceLock<Vec<Recorded>> = OnceLock::new();
    ALL.get_or_init(|| {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/recordings");
        let mut all = Vec::new();
        for label in sorted(&folder).into_iter().filter(|path| path.is_dir()) {
            for path in sorted(&label) {
                let label = label.file_name().expect("a name").to_string_lossy();
                let (script, _run) = (name(&path).rsplit_once('-'))
                    .map(|(script, run)| (script.to_owned(), run.to_owned()))
                    .unwrap_or_else(|| panic!("{}: not SCRIPT-RUN", path.display()));
                if script.starts_with("S7") {
                    continue;
                }
                all.push(Recorded {
                    label: label.into_owned(),
                    script,
                    path,
                });
            }
        }
        all
    })
}

/// Returns the recordings of one script on one version.
pub fn of(label: &str, script: &str) -> Vec<&'static Recorded> {
    let wanted = |r: &&Recorded| r.label == label && r.script == script;
    all().iter().filter(wanted).collect()
}

/// Compares a recording with the model.
pub fn compare(recorded: &Recorded, version: &'static Behaviour) -> ModelAgreement {
    compare_recording(&crate::folder::read(&recorded.path), version)
        .unwrap_or_else(|e| panic!("{}: {e}", recorded.path.display()))
}

/// Returns each sampled recording's comparison with the model of its own version, in order.
pub fn agreements() -> &'static [ModelAgreement] {
    static AGREEMENTS: OnceLock<Vec<ModelAgreement>> = OnceLock::new();
    AGREEMENTS.get_or_init(|| {
        let all = Vec::from_iter(one_in(10, all()));
        let next = AtomicUsize::new(0);
        let threads = std::thread::available_parallelism().map_or(1, usize::from);
        let mut done: Vec<(usize, ModelAgreement)> = std::thread::scope(|scope| {
            let workers: Vec<_> = (0..threads)
                .map(|_| {
                    scope.spawn(|| {
                        let mut done = Vec::new();
                        loop {
                            let index = next.fetch_add(1, Ordering::Relaxed);
                            let Some(recorded) = all.get(index) else {
                                return done;
                            };
                            let version = Behaviour::of_server(&recorded.label)
                                .unwrap_or_else(|| panic!("no behaviour for {}", recorded.label));
                            done.push((index, compare(recorded, version)));
                        }
                    })
                })
                .collect();
            let joined = workers
                .into_iter()
                .map(|worker| worker.join().expect("a comparison"));
            joined.flatten().collect()
        });
        done.sort_by_key(|(index, _)| *index);
        done.into_iter().map(|(_, agreement)| agreement).collect()
    })
}
