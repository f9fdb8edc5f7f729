//! The whole scenario library on real servers.

use std::path::Path;

use serde_json::{Value, json};

use super::{Workspace, servers};

/// The events after which a run is stopped. A few scenarios have millions.
const MAX_EVENTS: u64 = 20_000;

/// Returns the names and the contents of the library's scenarios.
fn library() -> Vec<(String, Value)> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios");
    let names = folder.read_dir().unwrap().map(|entry| entry.unwrap());
    let mut names: Vec<String> = names
        .map(|entry| entry.file_name().into_string().unwrap())
        .filter(|name| name.ends_with(".json") && name != "regressions.json")
        .collect();
    names.sort();
    let read = |name: String| {
        let text = std::fs::read_to_string(folder.join(&name)).unwrap();
        (name, serde_json::from_str(&text).unwrap())
    };
    names.into_iter().map(read).collect()
}

/// Sweeps each scenario twice. The second sweep runs under a filter like Docker's, with another
/// directory, environment and number of jobs.
///
/// The scenarios take the servers in turn, and run one seed for at most [`MAX_EVENTS`].
/// `REBOUND_PAIRS=N` instead runs N whole seeds of each on every server, which takes hours.
#[test]
#[ignore = "slow: runs the library on REBOUND_SERVERS"]
fn every_scenario_runs_and_repeats_exactly() {
    let pairs = std::env::var("REBOUND_PAIRS").ok();
    let seeds: u64 = pairs.as_ref().map_or(1, |seeds| seeds.parse().unwrap());
    let (library, servers) = (library(), servers());
    let [here, there] = [Workspace::new(), Workspace::new()];
    let deep = there.path().join("a/much/longer/path");
    std::fs::create_dir_all(&deep).unwrap();
    let (mut tried, mut refused) = (0, Vec::new());
    for (index, (name, mut scenario)) in library.into_iter().enumerate() {
        let mut its_servers = &servers[..];
        if pairs.is_none() {
            scenario["budget"]["max_events"] = json!(MAX_EVENTS);
            its_servers = std::slice::from_ref(&servers[index % servers.len()]);
        }
        for folder in [here.path(), &deep] {
            std::fs::write(folder.join(&name), scenario.to_string()).unwrap();
        }
        for server in its_servers {
            tried += 1;
            let sweep = format!("sweep {name} --seeds 0..{seeds} --format json --jobs");
            let first = here.run(&format!("{sweep} 1"), server);
            if first.status.code() == Some(2) {
                refused.push(String::from_utf8_lossy(&first.stderr).into_owned());
                continue;
            }
            assert!(
                matches!(first.status.code(), Some(0 | 1 | 3)),
                "{name} on {server:?}: {first:?}"
            );
            let mut again = there.shell_with_confine(&format!(
                r#"./confine docker env -C "$TMPDIR" "$REBOUND" {sweep} 2 --server "$0""#
            ));
            again
                .arg(server)
                .env("TMPDIR", &deep)
                .env("TZ", "Asia/Tokyo")
                .env("PADDING", "x".repeat(999));
            // The report has a digest of every run's trace hash.
            assert!(
                again.output().unwrap().stdout == first.stdout,
                "{name} differs on {server:?}"
            );
        }
    }
    assert!(refused.len() * 11 <= tried, "refused: {refused:#?}");
}
