//! `rebound sweep`: independence of the number of threads, and checkpoints.

use std::io::Read;
use std::process::{Command, Stdio};
use std::sync::Arc;

use rebound_sim::trace::NoTrace;
use rebound_sim::valkey::Behaviour;
use rebound_sim::world::ScenarioRunner;
use serde_json::Value;

use crate::sampling::few_or_more;
use crate::support::commands::assert_valid;
use crate::support::program::{CANARY, CLEAN, Lab, SLOW, advice_in_ci, wait_until};

fn sweep(lab: &Lab, scenario: &str, seeds: &str, more: &[&str]) -> (i32, Value) {
    let arguments = [&["sweep", scenario, "--seeds", seeds], advice_in_ci(), more].concat();
    lab.json(&arguments)
}

#[test]
fn a_sweep_is_valid_and_its_seeds_are_in_order() {
    let lab = Lab::new();
    let (code, report) = sweep(&lab, CANARY, "3..15", &[]);
    assert_eq!(code, 1);
    assert_valid(&lab, "sweep", &report);
    assert_eq!(
        (&report["seeds"]["from"], &report["seeds"]["to"]),
        (&"3".into(), &"15".into())
    );
    assert_eq!(
        (&report["seeds"]["done"], &report["verdicts"]["flagged"]),
        (&12.into(), &12.into())
    );
    let first: Vec<String> = (3..15).map(|seed| seed.to_string()).collect();
    assert_eq!(report["flagged_seeds"]["first"], Value::from(first));
    let chain = |worst: &Value| worst["max_chain"].as_u64().expect("a number");
    let worst = report["worst_seeds"].as_array().expect("a list");
    assert!(
        worst
            .windows(2)
            .all(|pair| chain(&pair[0]) >= chain(&pair[1]))
    );
    assert_eq!(report["finding_first"]["bounce"], "3");
    assert_eq!(report["finding_seeds"]["bounce"], 12);

    let text = lab.run(&["sweep", CANARY, "--verbose", "--seeds", "3..15"]);
    assert_eq!((text.code, text.stderr.as_str()), (1, ""));
    let out = &text.stdout;
    for part in [
        report["digest"].as_str().expect("a digest"),
        "0 clean, 12 flagged (100%), 0 inconclusive",
        "60 of 60 bounced (100%)",
        "  writes       0 lost, 0 executed twice",
        "  bounce                12  100%        60  3\n",
        "seeds 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14\n",
        "seed (longest chain)",
    ] {
        assert!(out.contains(part), "{part}: {out}");
    }
    assert!(out.lines().all(|line| line.chars().count() <= 100), "{out}");
    let last = out.lines().last().expect("a last line");
    let seed = worst[0]["seed"].as_str().expect("a seed");
    assert_eq!(
        last,
        format!("rebound replay {CANARY} --seed {seed} --version 8.0.0-rc1")
    );
    assert_eq!(lab.shell(last).code, 1);
}

#[test]
fn a_clean_sweep_is_clean() {
    let lab = Lab::light();
    let (code, report) = lab.json(&["sweep", CLEAN, "--seeds", "0..12"]);
    assert_eq!((code, &report["verdicts"]["clean"]), (0, &12.into()));
    assert_valid(&lab, "sweep", &report);
    let text = lab.run(&["sweep", SLOW, "--seeds", "0..6", "--version", "8.0.1"]);
    assert_eq!(text.code, 0);
    assert!(
        text.stdout.contains("6 clean, 0 flagged (0%)"),
        "{}",
        text.stdout
    );
    assert!(!text.stdout.contains("rebound replay"), "{}", text.stdout);
}

#[test]
fn a_sweep_agrees_with_its_runs() {
    let lab = Lab::new();
    let (_, whole) = sweep(&lab, SLOW, "20..23", &[]);
    let mut events = 0;
    let mut hops = 0;
    for seed in ["20", "21", "22"] {
        let (_, run) = lab.json(&["run", SLOW, "--seed", seed, "--no-advice"]);
        events += run["events"].as_u64().expect("a number");
        hops += run["hops"]["total"].as_u64().expect("a number");
    }
    assert_eq!(whole["events"], events);
    assert_eq!(whole["hops"]["total"], hops);
}

/// A reused world gives the same trace as a fresh one, in any order of seeds.
#[test]
fn seeds_give_the_same_traces_in_any_order() {
    let lab = Lab::light();
    for (file, version, seeds) in [
        (CLEAN, "8.0.1", 0..6),
        (CANARY, "8.0.0-rc1", 0..4),
        (SLOW, "8.0.0-rc1", 0..3),
        (SLOW, "8.0.1", 0..4),
    ] {
        let plan = Arc::new(rebound_sim::scenario::load(&lab.path(file)).expect("a scenario"));
        let version = Behaviour::named(version).expect("a behaviour");
        let new = || ScenarioRunner::new(Arc::clone(&plan), version);
        let mut used = new();
        let forward: Vec<_> = seeds
            .clone()
            .map(|seed| used.run(seed, &mut NoTrace))
            .collect();
        let mut backward: Vec<_> = seeds
            .clone()
            .rev()
            .map(|seed| used.run(seed, &mut NoTrace))
            .collect();
        backward.reverse();
        assert_eq!(forward, backward);
        let fresh: Vec<_> = seeds.map(|seed| new().run(seed, &mut NoTrace)).collect();
        assert_eq!(forward, fresh);
        let hashes: std::collections::BTreeSet<_> =
            fresh.iter().map(|run| run.trace_hash.clone()).collect();
        assert_eq!(hashes.len(), fresh.len(), "seeds differ");
    }
}

#[test]
fn threads_verification_and_printing_change_nothing() {
    let lab = Lab::new();
    let (seeds, fewer) = few_or_more(("0..3", "0..2"), ("0..9", "0..8"));
    let one = sweep(&lab, CANARY, seeds, &["--jobs", "1"]);
    for more in [
        &["--jobs", "2"][..],
        &["--jobs", "8"],
        &["--verify", "--quiet"],
    ] {
        assert_eq!(sweep(&lab, CANARY, seeds, more), one, "{more:?}");
    }
    assert_ne!(sweep(&lab, CANARY, fewer, &[]).1["digest"], one.1["digest"]);
    let slow_seeds = few_or_more("0..2", "0..4");
    let slow = sweep(&lab, SLOW, slow_seeds, &["--jobs", "1"]);
    assert_eq!(sweep(&lab, SLOW, slow_seeds, &["--jobs", "8"]), slow);
    let digest = one.1["digest"].as_str().expect("a digest");
    let text = lab.run(&[
        "sweep",
        CANARY,
        "--seeds",
        seeds,
        "--color",
        "always",
        "--no-advice",
    ]);
    assert!(text.stdout.contains(digest), "{}", text.stdout);
}

#[test]
fn a_resumed_sweep_equals_an_uninterrupted_one() {
    let lab = Lab::new();
    let whole = sweep(&lab, CANARY, "0..12", &[]);
    let resume = ["--resume", "state.json"];
    let part = sweep(&lab, CANARY, "4..7", &resume);
    assert_ne!(part.1["digest"], whole.1["digest"]);
    sweep(
        &lab,
        CANARY,
        "2..7",
        &[&resume[..], &["--jobs", "1"]].concat(),
    );
    assert_eq!(sweep(&lab, CANARY, "0..12", &resume), whole);
    // The checkpoint is complete, so nothing runs and the report is the same.
    assert_eq!(sweep(&lab, CANARY, "0..12", &resume), whole);
}

#[test]
fn a_checkpoint_of_another_sweep_is_refused() {
    let lab = Lab::new();
    sweep(&lab, CANARY, "0..4", &["--resume", "state.json"]);
    let state = lab.read("state.json");
    let refused = |scenario: &str, seeds: &str, more: &[&str], part: &str| {
        let fixed = [
            "sweep",
            scenario,
            "--seeds",
            seeds,
            "--resume",
            "state.json",
        ];
        let ended = lab.run(&[&fixed[..], more].concat());
        assert_eq!(ended.code, 2, "{part}: {}", ended.stderr);
        assert!(
            ended
                .stderr
                .starts_with("rebound: cannot resume from state.json")
        );
        assert!(ended.stderr.contains(part), "{part}: {}", ended.stderr);
    };
    refused(CLEAN, "0..4", &[], "for scenario");
    refused(
        CANARY,
        "0..3",
        &[],
        "for seeds 0..4, but this sweep is for seeds 0..3",
    );
    refused(CANARY, "2..90", &[], "for seeds");
    refused(CANARY, "0..4", &["--version", "7.2.7"], "for version");
    // Such a change must not be mistaken for a seed that gives two results.
    let mut other: Value = serde_json::from_str(&state).expect("JSON");
    let hash = &mut other["content"]["tally"]["flagged"][0]["trace_hash"];
    assert!(hash.is_string(), "{state}");
    *hash = Value::from("0".repeat(32));
    lab.write("state.json", &other.to_string());
    refused(CANARY, "0..4", &[], "the checksum does not match");
}

/// Sends a signal to a child and returns what it printed and its exit code.
#[cfg(unix)]
fn stop(mut child: std::process::Child, signal: &str) -> (String, Option<i32>) {
    let kill = Command::new("kill")
        .args([signal, &child.id().to_string()])
        .status();
    assert!(kill.expect("kill").success());
    let mut text = String::new();
    let mut stdout = child.stdout.take().expect("a pipe");
    stdout.read_to_string(&mut text).expect("UTF-8");
    (text, child.wait().expect("an end").code())
}

/// However a sweep is stopped, the seeds in its checkpoint are not run again, and the total equals
/// that of an uninterrupted sweep.
#[cfg(unix)]
#[test]
#[ignore = "large: sweeps until two periodic checkpoints are written, then repeats those seeds"]
fn an_interrupted_sweep_reports_and_can_resume() {
    let lab = Lab::new();
    let start = || {
        let mut command = Command::new(crate::support::program::binary());
        command.current_dir(lab.path("")).args([
            "sweep",
            CLEAN,
            "--seeds",
            "0..1000000000000",
            "--resume",
            "state.json",
            "--format",
            "json",
            "--jobs",
            "1",
        ]);
        command.stdout(Stdio::piped()).stderr(Stdio::null());
        command.spawn().expect("a program to run")
    };
    let state = || -> Value { serde_json::from_str(&lab.read("state.json")).expect("JSON") };
    let finished = |state: &Value| -> String {
        let ranges = state["content"]["finished"].as_array().expect("a list");
        assert_eq!(ranges.len(), 1, "{state}");
        ranges[0].as_str().expect("a range").to_owned()
    };

    let child = start();
    wait_until("seeds are kept", || {
        lab.path("state.json").is_file() && state()["content"]["finished"][0].is_string()
    });
    let (text, code) = stop(child, "-INT");
    assert_eq!(code, Some(3));
    let report: Value = serde_json::from_str(&text).expect("JSON");
    let done = report["seeds"]["done"].as_u64().expect("a number");
    assert!(done > 0);
    assert_eq!(finished(&state()), format!("0..{done}"));
    let (_, whole) = sweep(&lab, CLEAN, &format!("0..{done}"), &[]);
    assert_eq!(whole["digest"], report["digest"]);
    assert_eq!(whole["events"], report["events"]);

    // After SIGKILL the checkpoint is still complete and valid.
    let before = finished(&state());
    let child = start();
    wait_until("more seeds are kept", || finished(&state()) != before);
    stop(child, "-KILL");
    let saved = finished(&state());
    let more: u64 = saved.trim_start_matches("0..").parse().expect("a seed");
    assert!(more > done, "{saved}");
    let (_, resumed) = sweep(&lab, CLEAN, &saved, &["--resume", "state.json"]);
    assert_eq!(resumed["seeds"]["done"], more);
    assert_eq!(resumed, sweep(&lab, CLEAN, &saved, &[]).1);
    // The killed process's temporary file is gone, too.
    let names = std::fs::read_dir(lab.path("")).expect("a folder");
    assert_eq!(names.count(), 2, "the scenarios and the state");
}

#[test]
fn a_time_limit_ends_a_sweep_early() {
    let lab = Lab::new();
    let seeds = "0..1000000000000";
    let ended = lab.run(&["sweep", CLEAN, "--seeds", seeds, "--max-time", "300ms"]);
    assert_eq!(ended.code, 3);
    assert!(ended.stdout.contains("stopped early"), "{}", ended.stdout);
}

/// If the checkpoint becomes unwritable during a sweep, the sweep continues and prints its report,
/// and the earlier checkpoint remains.
#[cfg(target_os = "linux")]
#[test]
fn an_unwritable_checkpoint_does_not_lose_the_report() {
    let lab = Lab::new();
    sweep(&lab, CLEAN, "0..3", &["--resume", "state.json"]);
    let kept = lab.read("state.json");
    // As on a full disk, files can be created but not written.
    let full = "trap '' XFSZ; ulimit -f 0; set -o pipefail; rebound sweep";
    let out_of_room = format!("{full} {CLEAN} --seeds 0..9 --resume state.json | cat");
    // The device that is always full.
    let device = format!("rebound sweep {CLEAN} --seeds 0..9 --resume /dev/full");
    for (line, name) in [(out_of_room, "state.json"), (device, "/dev/full")] {
        let ended = lab.shell(&line);
        assert_eq!(ended.code, 2, "{}", ended.stderr);
        assert!(ended.stdout.contains("9 of 9 done"), "{}", ended.stdout);
        let cannot = format!("cannot write {name}: ");
        assert!(ended.stderr.contains(&cannot), "{}", ended.stderr);
        assert!(
            ended.stderr.contains("the report is complete"),
            "{}",
            ended.stderr
        );
    }
    assert_eq!(lab.read("state.json"), kept);
    let names = std::fs::read_dir(lab.path("")).expect("a folder");
    assert_eq!(names.count(), 2, "nothing is left beside it");
    let data = std::fs::metadata("/dev/full").expect("the device");
    assert!(!data.is_file(), "the device is still one");
}

#[test]
fn text_and_page_name_the_worst_seeds() {
    let lab = Lab::empty();
    let scenario = serde_json::json!({
        "name": "lossy",
        "version": "8.0.0-rc1",
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        "clients": [{"name": "app", "count": 2}],
        "phases": {"faults_until": "2s", "load_until": "3s"},
        "timeline": [
            {"at": "1s", "do": {"command": {"node": "new", "run": ["REPLICAOF NO ONE"]}}},
            {"at": "1500ms", "do": {"command": {"node": "old", "run": ["REPLICAOF new 6379"]}}}
        ]
    });
    lab.write("s.json", &scenario.to_string());
    let text = lab
        .shell("rebound sweep s.json --seeds 0..3 --html s.html --no-advice")
        .stdout;
    let page = lab.read("s.html");
    // `max_by_key` returns the last maximum, and so the lowest seed.
    let runs = ["2", "1", "0"].map(|seed| {
        let (_, run) = lab.json(&["run", "s.json", "--seed", seed, "--no-advice"]);
        (seed, run)
    });
    let outages = [
        "/groups/0/reads/longest_outage_ns",
        "/groups/0/writes/longest_outage_ns",
    ];
    for (label, fields) in [
        ("worst outage", &outages[..]),
        ("worst loss", &["/writes/lost"][..]),
    ] {
        let harm = |run: &Value| {
            fields
                .iter()
                .filter_map(|it| run.pointer(it)?.as_u64())
                .max()
        };
        let (seed, _) = runs.iter().max_by_key(|(_, run)| harm(run)).unwrap();
        for output in [&text, &page] {
            let line = output.lines().find(|line| line.contains(label)).unwrap();
            assert!(line.contains(&format!(", in seed {seed}")), "{line}");
        }
    }

    let lost = |run: &Value| run["writes"]["lost"].as_u64();
    let (worst, _) = runs.iter().max_by_key(|(_, run)| lost(run)).unwrap();
    assert!(
        text.contains(&format!("\nTo see the events of seed {worst}:")),
        "{text}"
    );
    let explained = format!("Seed {worst} is explained below.");
    let parts = [&explained, "<dt>digest", "Longest outage per client"];
    assert!(parts.map(|part| page.find(part).expect(part)).is_sorted());
}
