//! The `state` target: reads checkpoints of sweeps and comparisons, as `rebound merge` does.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use rebound_batch::stored::combine;
use rebound_batch::{CompareOptions, Seeds, SweepOptions, compare, sweep};
use rebound_sim::scenario::load;
use tempfile::tempdir;

use super::{MB, Target, assert_explained};

pub(super) const TARGET: Target = Target {
    name: "state",
    body,
    is_valid: |_| true,
    files: &[],
    generate: states,
    cases: 100,
    memory: (4 * MB, 200),
};

fn body(text: &str) {
    let folder = tempdir().expect("a folder");
    let state = folder.path().join("state.json");
    std::fs::write(&state, text).expect("a file");
    if let Err(error) = combine(&[state], None, &|scenario| scenario.load().map(Some)) {
        assert_explained(&error.to_string());
    }
}

/// Returns checkpoints of a sweep and a comparison, generated in the current format.
fn states() -> Vec<String> {
    let folder = tempdir().expect("a folder");
    let scenario = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../scenarios/canary.json");
    let plan = Arc::new(load(&scenario).expect("a scenario"));
    let path = |name: &str| folder.path().join(name);
    let swept = SweepOptions {
        detail: true,
        resume: Some(path("sweep")),
        ..SweepOptions::new(Arc::clone(&plan), Seeds(0..2))
    };
    sweep(&swept, &mut ()).expect("a sweep");
    let compared = CompareOptions {
        resume: Some(path("comparison")),
        ..CompareOptions::new(vec![Arc::clone(&plan)], vec![plan.version], Seeds(0..2))
    };
    compare(&compared, &mut ()).expect("a comparison");
    let read = |path: PathBuf| std::fs::read_to_string(path).expect("a state");
    ["sweep", "comparison"]
        .map(|name| read(path(name)))
        .to_vec()
}
