//! Snapshots of the text and the JSON of each command, and of the explanations of public reports.
//!
//! This command rewrites them:
//!
//! ```text
//! INSTA_UPDATE=always REBOUND_MORE_CASES=1 cargo test --workspace --test cli snapshots:: -- --include-ignored
//! ```

use serde_json::Value;

use crate::sampling::each_in_ci;
use crate::support::explanations::input;
use crate::support::program::Lab;

/// One client, which bounces during a slow hand-over.
const SMALL: &str = r#"{"name": "small", "version": "8.0.0-rc1", "network": {"latency": "10ms"},
    "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
    "clients": [{"name": "app", "library": "warm", "workload": {"mix": {"get": 1}}}],
    "timeline": [{"at": "1s", "do": {"command": {"node": "old", "run": ["FAILOVER TO new 6379"]}}},
        {"when": {"node": "old", "failover_state": "failover-in-progress"},
         "do": {"clog": {"from": "old", "to": "new", "lasts": "150ms"}}}],
    "phases": {"faults_until": "2s", "load_until": "3s"},
    "expect": [{"versions": ["8.0.0-rc1"], "verdict": "flagged"}]}"#;

/// The rows of text and the fields of JSON that depend on the machine or on the version.
const UNSTABLE: [&str; 6] = ["model", "speed", "time", "wall_ms", "elapsed_ms", "took"];

/// Compares `text` with the file `NAME.snap` in this folder.
pub fn assert_snapshot(name: &str, text: &str) {
    let is_stable = |line: &&str| {
        let label = line.strip_prefix("  ").and_then(|row| row.split_once("  "));
        label.is_none_or(|(label, _)| !UNSTABLE.contains(&label))
    };
    let text = Vec::from_iter(text.lines().filter(is_stable)).join("\n");
    insta::with_settings!({snapshot_path => "", prepend_module_to_snapshot => false, omit_expression => true}, {
        insta::assert_snapshot!(name, text);
    });
}

/// Prints each value that fits on a line, after its path. Long lists keep only their first items.
fn outline(path: &str, value: &Value) -> String {
    let text = value.to_string();
    if let Some(fields) = value
        .as_object()
        .filter(|_| path.is_empty() || text.len() > 400)
    {
        let stable = fields
            .iter()
            .filter(|(name, _)| !UNSTABLE.contains(&name.as_str()));
        stable
            .map(|(name, field)| outline(&format!("{path}.{name}"), field))
            .collect()
    } else if let Some(items) = value.as_array().filter(|_| text.len() > 400) {
        let first = items.iter().take(2).enumerate();
        first
            .map(|(index, item)| outline(&format!("{path}[{index}/{}]", items.len()), item))
            .collect()
    } else {
        format!("{path} {text}\n")
    }
}

/// Runs a shell line that ends with a command, in both formats.
fn assert_command(name: &str, line: &str) {
    let [text, json] = ["text", "json"].map(|format| {
        let lab = Lab::empty();
        lab.write("s/small.json", SMALL);
        lab.shell(&format!("{line} --format {format}"))
    });
    assert!(
        text.code == json.code && text.code != 2,
        "{}{}",
        text.stderr,
        json.stderr
    );
    let values = serde_json::Deserializer::from_str(&json.stdout).into_iter();
    let fields: String = values
        .take(8)
        .map(|value| outline("", &value.unwrap()))
        .collect();
    assert_snapshot(
        name,
        &format!(
            "$ {line}\n{}exit code {}\n\n{fields}",
            text.stdout, text.code
        ),
    );
}

macro_rules! commands {
    ($($(#[$attribute:meta])* $name:ident: $line:literal,)*) => {
        $(#[test] $(#[$attribute])* fn $name() { assert_command(stringify!($name), $line); })*
    };
}

commands! {
    run: "rebound run s/small.json",
    sweep: "rebound sweep s/small.json --seeds 0..3 -j 1",
    swarm: "rebound sweep s/small.json --swarm --seeds 0..3 -j 1",
    compare: "rebound compare s/small.json --versions 8.0.0-rc1,8.0.1 --seeds 0..3 -j 1",
    replay: "rebound replay s/small.json --from 1s",
    state: "rebound replay cluster-primary-crash --until 4200ms --state",
    shrink: "rebound shrink s/small.json --out least.json -j 1",
    cause: "rebound cause s/small.json -j 1",
    bisect: "rebound bisect s/small.json -j 1",
    check: "rebound check --scenarios s --seeds-per-scenario 2 -j 1",
    merge: "rebound sweep s/small.json --seeds 0..2 --shard 1/1 --resume part > log; rebound merge part",
    check_history: "rebound run s/small.json --history h.edn > log; rebound check-history h.edn",
    init: "echo 'sentinel monitor db 10.0.0.1 6379 2' | rebound init - --out drill.json",
    #[ignore = "large: three drills and the search for their remedies, in two formats"]
    drills: "rebound drill --mode sentinel --set down-after-milliseconds=5000 --drill planned-failover,crash,quick-restart --seeds 1",
}

/// Compares the part of a run's text that explains it.
pub fn assert_explanation(name: &str, output: &str) {
    let ends = ["\n\nwarning: ", "\n\n  time "].map(|next| output.find(next));
    let end = ends.into_iter().flatten().min();
    assert_snapshot(name, &output[..end.unwrap_or(output.len())]);
}

#[test]
fn explanations() {
    let cases = [
        "ask-moved-loop-after-failover",
        "forget-after-fail",
        "forget-before-election",
        "ignored-server-config",
        "loading-primary",
        "lossy-hand-over",
        "moved-to-own-hostname",
        "never-recovers",
        "owners-disagree",
        "replica-not-in-sync",
        "sentinel-hosts-restart",
        "stale-replica-returns",
        "stale-slot-map",
        "worker-without-timeout",
    ];
    for name in each_in_ci(7, cases) {
        // The command of a fix names the file, whose path depends on the checkout.
        let lab = Lab::empty();
        lab.write("s.json", &std::fs::read_to_string(input(name)).unwrap());
        assert_explanation(name, &lab.run(&["run", "s.json"]).stdout);
    }
}
