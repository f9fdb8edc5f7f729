//! The whole scenario library on every listed server.

use std::path::Path;

use super::{Workspace, servers};

/// Sweeps each scenario twice, with another directory, environment and number of jobs.
///
/// `REBOUND_PAIRS` sets the number of seeds, 3 by default. Five servers then make over 2,000 pairs.
#[test]
#[ignore = "slow: runs the library on REBOUND_SERVERS"]
fn every_scenario_runs_and_repeats_exactly() {
    let seeds: u64 = std::env::var("REBOUND_PAIRS").map_or(3, |seeds| seeds.parse().unwrap());
    let library = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios");
    let files = library
        .read_dir()
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let mut names: Vec<String> = files
        .filter_map(|path| {
            Some(
                path.file_name()?
                    .to_str()?
                    .strip_suffix(".json")?
                    .to_owned(),
            )
        })
        .collect();
    names.retain(|name| name != "regressions");
    names.sort();
    let [here, there] = [Workspace::new(), Workspace::new()];
    let deep = there.path().join("a/much/longer/path");
    std::fs::create_dir_all(&deep).unwrap();
    for server in servers() {
        let mut refused = Vec::new();
        for name in &names {
            let sweep = format!("sweep {name} --seeds 0..{seeds} --format json --jobs");
            let first = here.run(&format!("{sweep} 1"), &server);
            if first.status.code() == Some(2) {
                refused.push(String::from_utf8_lossy(&first.stderr).into_owned());
                continue;
            }
            assert!(
                matches!(first.status.code(), Some(0 | 1 | 3)),
                "{name} on {server:?}: {first:?}"
            );
            let mut again = there.command(&format!("{sweep} 2"), &server);
            again
                .current_dir(&deep)
                .env("TMPDIR", &deep)
                .env("TZ", "Asia/Tokyo")
                .env("PADDING", "x".repeat(999));
            // The report has a digest of every run's trace hash.
            assert!(
                again.output().unwrap().stdout == first.stdout,
                "{name} differs on {server:?}"
            );
        }
        assert!(
            refused.len() * 11 <= names.len(),
            "{server:?} refuses {refused:#?}"
        );
    }
}
