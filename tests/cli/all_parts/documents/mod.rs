//! The formats of generated results agree with each other.

pub mod law;
mod one_answer;
mod pages;

use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use serde_json::json;

use self::law::ResultFormats;
use crate::sampling::{few_or_all, few_or_more};
use crate::support::program::Lab;

/// Returns the same values in every run: one by default, and `all` in the full suite.
pub fn samples<S: Strategy>(strategy: S, all: usize) -> Vec<S::Value> {
    let mut runner = TestRunner::deterministic();
    let number = few_or_all(few_or_more(1, 3), all);
    let trees = (0..number).map(|_| strategy.new_tree(&mut runner).unwrap());
    trees.map(|tree| tree.current()).collect()
}

/// Generates a small scenario with a hand-over and a fault.
fn scenarios() -> impl Strategy<Value = String> {
    let versions = select(&["8.0.0-rc1", "8.0.1", "9.1"][..]);
    let libraries = select(&["valkey-java-redirect", "valkey-go-redirect", "redis-py"][..]);
    let faults = select(
        &[
            "clog: {from: old, to: new, lasts: 200ms}",
            "clog: {from: new, to: old, lasts: 700ms}",
            "reset: {from: new, to: old}",
            "crash: {node: new}",
        ][..],
    );
    let parts = (versions, libraries, faults, 1..4, 1..9, 10..60);
    parts.prop_map(|(version, library, fault, clients, latency, think)| {
        format!(
            "name: s
version: '{version}'
nodes: [{{name: old}}, {{name: new, replica_of: old}}]
clients:
  - name: app
    count: {clients}
    library: {library}
    start: old
    workload: {{pace: {{closed: {{workers: 1, think: {think}ms}}}}}}
network: {{latency: {latency}ms}}
timeline:
  - {{at: 1s, do: {{command: {{node: old, run: [FAILOVER TO new 6379]}}}}}}
  - {{when: {{node: old, becomes: replica}}, do: {{{fault}}}}}
phases: {{faults_until: 2s, load_until: 3s, settle_within: 3s}}
expect: [{{verdict: clean}}]"
        )
    })
}

/// Calls `test` with a folder that has a generated `s.yaml`, with that scenario, and with a seed.
fn for_each_scenario(test: impl Fn(&Lab, &str, u64)) {
    for (scenario, seed) in samples((scenarios(), 0..1_000_u64), 20) {
        let lab = Lab::empty();
        lab.write("s.yaml", &scenario);
        test(&lab, &scenario, seed);
    }
}

#[test]
fn the_formats_of_a_run_agree() {
    for_each_scenario(|lab, scenario, seed| {
        let formats = ResultFormats::of(lab, &format!("run s.yaml --seed {seed}"));
        formats.assert_lawful(scenario);
        formats.assert_page_opens_with(1);
    });
}

#[test]
fn the_formats_of_a_sweep_and_of_its_merged_parts_agree() {
    for_each_scenario(|lab, scenario, seed| {
        let end = seed + 3;
        lab.shell(&format!(
            "rebound sweep s.yaml --seeds {seed}..{end} --shard 1/2 --resume 1.json
             rebound sweep s.yaml --seeds {seed}..{end} --shard 2/2 --resume 2.json"
        ));
        for command in [
            &format!("sweep s.yaml --seeds {seed}..{end}"),
            "merge 1.json 2.json",
        ] {
            let mut formats = ResultFormats::of(lab, command);
            let run = |seed: u64| lab.json(&["run", "s.yaml", "--seed", &seed.to_string()]).1;
            formats.explained_run = (seed..end).map(run).collect();
            formats.assert_lawful(scenario);
            formats.assert_page_opens_with(1);
        }
    });
}

#[test]
fn the_formats_of_a_check_agree() {
    for_each_scenario(|lab, scenario, seed| {
        lab.shell(&format!("rebound check s.yaml --keep --seed {seed}"));
        ResultFormats::of(lab, "check . --passed --seeds-per-scenario 2").assert_lawful(scenario);
    });
}

#[test]
fn the_formats_of_a_comparison_agree() {
    for_each_scenario(|lab, scenario, _| {
        for options in [
            "--seeds 2 --versions 8.0.0-rc1,8.0.1",
            "--seeds 2 --vary latency=5ms,9ms",
            "--seeds 5 --suggest",
        ] {
            let formats = ResultFormats::of(lab, &format!("compare s.yaml {options}"));
            formats.assert_lawful(scenario);
            formats.assert_page_opens_with(1);
        }
    });
}

#[test]
fn the_formats_of_a_benchmark_agree() {
    let versions = select(&["8.0.1,9.1", "8.0.0-rc1,9.1", "7.2.7,8.0.1"][..]);
    for (versions, seed) in samples((versions, 0..1_000), 6) {
        let command = format!(
            "compare --versions {versions} --failover standalone/planned --seeds {seed}..{}",
            seed + 3
        );
        let formats = ResultFormats::of(&Lab::empty(), &command);
        formats.assert_lawful(&command);
        formats.assert_page_opens_with(0);
    }
}

#[test]
fn the_formats_of_a_drill_agree() {
    let libraries = select(&["lettuce", "redis-py", "go-redis", "ioredis"][..]);
    let drills = select(&["crash", "planned-failover", "split-brain"][..]);
    for (library, drill, down_after) in samples((libraries, drills, 1..9), 4) {
        let advice = few_or_all("--no-advice", "");
        let command = format!(
            "drill --client {library} --clients 1 --drill {drill} --seeds 1 --no-variations \
             --set down-after-milliseconds={down_after}000 {advice}"
        );
        let formats = ResultFormats::of(&Lab::empty(), &command);
        formats.assert_lawful(&command);
        formats.assert_page_opens_with(0);
    }
}

/// A session depends on the clock, so its text and its JSON come from different ones.
#[test]
fn the_formats_of_a_served_session_agree() {
    for_each_scenario(|lab, scenario, seed| {
        let client = format!(
            "-- bash -c 'exec 3<>/dev/tcp/$REBOUND_HOST/$REBOUND_PORT
             for key in $(seq {}); do echo SET $key 1 >&3; read <&3; done'",
            1 + seed % 20
        );
        let mut formats = ResultFormats::without_json(lab, &format!("serve s.yaml {client}"));
        // The addresses and the live events precede the result.
        formats.text = formats.text.split_once("\ns under").unwrap().1.to_owned();
        assert_eq!(formats.omissions(), [""; 0], "{scenario}");

        let ended = lab.shell(&format!(
            "rebound serve s.yaml --json --html p.html --summary s.md {client}"
        ));
        let session = ResultFormats {
            text: String::new(),
            page: law::without_tags(&lab.read("p.html")),
            summary: Some(lab.read("s.md")),
            json: serde_json::from_str(ended.stdout.lines().last().unwrap()).unwrap(),
            ..formats
        };
        assert_eq!(session.contradictions(), [""; 0], "{scenario}");
    });
}

#[test]
fn a_wrong_figure_in_any_format_breaks_the_law() {
    let sound = ResultFormats {
        text: "s, seed 1: flagged\n120 issued, 118 served. Down for 1.6s.".to_owned(),
        page: "Flagged: 1.6s in seed 1, with 120 issued, 118 served".to_owned(),
        summary: Some("**flagged** | 1 | 1.6s | 120 | 118".to_owned()),
        json: json!({
            "seed": "1", "verdict": "flagged", "outage_ns": 1_597_000_000,
            "commands": {"issued": 120, "served": 118},
        }),
        explained_run: json!(null),
    };
    sound.assert_lawful("");

    let mistakes: [fn(&mut ResultFormats); 7] = [
        |formats| formats.page = formats.page.replace("1.6s", "1.7s"),
        |formats| formats.page = formats.page.replace("Flagged", "Clean"),
        |formats| formats.page += " and 118 issued, 120 served",
        |formats| formats.summary = Some("flagged 1 1.6s 120".to_owned()),
        |formats| formats.json["outage_ns"] = json!(1_660_000_000),
        |formats| formats.json["verdict"] = json!("clean"),
        |formats| formats.json["commands"] = json!({"issued": 118, "served": 120}),
    ];
    for (index, mistake) in mistakes.into_iter().enumerate() {
        let mut wrong = sound.clone();
        mistake(&mut wrong);
        assert!(!wrong.violations().is_empty(), "mistake {index}");
    }
}
