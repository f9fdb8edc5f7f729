//! Default samples: budgets of work that find a rare bounce, with any number of threads or shards.

use crate::support::program::Lab;

/// `clean-failover` on 8.0.0-rc1, which bounces in 13 of 1,000 seeds, first in seed 25.
const RARE: &str = "
name: rare
version: 8.0.0-rc1
nodes: [{name: old}, {name: new, replica_of: old}]
clients: [{name: app, count: 20, library: {preset: valkey-go, capa: true}}]
timeline: [{at: 1s, do: {command: {node: old, run: [FAILOVER TO new 6379 TIMEOUT 10000]}}}]
phases: {faults_until: 3s, load_until: 4s}
expect: [{verdict: clean}]
";

/// A scenario so small that it gets the most seeds.
const IDLE: &str = "
name: idle
nodes: [{name: a}]
phases: {faults_until: 10ms, load_until: 10ms}
expect: [{verdict: clean}]
";

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("rare.yaml", RARE);
    lab.write("idle.yaml", IDLE);
    lab
}

/// Runs `line`, checks its exit code, and returns its output on one line.
fn output(lab: &Lab, line: &str, code: i32) -> String {
    let ended = lab.shell(&format!("rebound {line}"));
    assert_eq!(ended.code, code, "{line}: {}{}", ended.stdout, ended.stderr);
    let words: Vec<&str> = ended.stdout.split_whitespace().collect();
    words.join(" ")
}

#[test]
fn a_plain_check_finds_a_rare_bounce() {
    let text = output(&lab(), "check rare.yaml", 1);
    assert!(text.contains("replay rare.yaml --seed 25"), "{text}");
}

#[test]
#[ignore = "large: runs a default sample under two versions"]
fn a_plain_comparison_finds_a_rare_bounce() {
    let text = output(&lab(), "compare rare.yaml --versions 8.0.0-rc1,8.0.1", 0);
    assert!(text.contains("8.0.1: no finding in"), "{text}");
    assert!(text.contains("Gone: bounce"), "{text}");
}

#[test]
#[ignore = "large: bisects with 20 seeds"]
fn a_plain_bisection_finds_a_rare_bounce() {
    let text = output(&lab(), "bisect rare.yaml", 1);
    assert!(text.contains("seeds 20..40: bounce"), "{text}");
    assert!(text.contains("this change fixes 8.0.0-rc1"), "{text}");
}

#[test]
fn a_clean_result_says_how_rare_a_finding_could_be() {
    let lab = lab();
    for command in ["check", "sweep", "bisect", "compare --versions 9.1"] {
        let text = output(&lab, &format!("{command} idle.yaml"), 0);
        assert!(text.contains("fewer than 1 of 333 runs"), "{text}");
    }

    let text = output(&lab, "check idle.yaml --seeds-per-scenario 30", 0);
    assert!(text.contains("fewer than 1 of 10 runs"), "{text}");
}

#[test]
fn the_shards_of_a_default_sample_merge_into_the_whole() {
    let lab = lab();
    for (name, options) in [("sweep", ""), ("compare", "--versions 9.1")] {
        let command = format!("{name} idle.yaml {options}");
        for shard in 1..=2 {
            let part = format!("--shard {shard}/2 --resume {name}{shard}.json -j {shard}");
            output(&lab, &format!("{command} {part}"), 0);
        }

        let merged = output(&lab, &format!("merge {name}1.json {name}2.json --json"), 0);
        assert_eq!(merged, output(&lab, &format!("{command} --json"), 0));
    }
}
