//! The built-in scenario library, used from a directory that holds no scenarios.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use crate::ROOT;
use crate::sampling::one_in;
use crate::support::program::{CANARY, Lab};

/// The smallest valid scenario, under a name that no built-in scenario has.
const MINE: &str = r#"{"name": "mine", "nodes": [{"name": "a"}]}"#;

fn printed_command(stdout: &str) -> &str {
    let command = stdout.lines().rfind(|line| line.starts_with("rebound "));
    command.unwrap_or_else(|| panic!("no command in {stdout}"))
}

#[test]
#[ignore = "large: copies the binary, and runs and replays the full-size slow hand-over"]
fn a_copied_binary_runs_the_first_example_in_an_empty_directory() {
    let lab = Lab::empty();
    // A child process copies it. A descriptor opened here for writing could leak into another
    // test's fork and make the exec fail with ETXTBSY.
    let mut copy = Command::new("cp");
    copy.arg(crate::support::program::binary())
        .arg(lab.path("rebound"));
    assert!(copy.status().expect("cp").success());
    let ended = lab.shell("./rebound run handover-slow");
    assert_eq!(ended.code, 1, "{}", ended.stderr);
    assert!(ended.stdout.contains("\nbounce from "), "{}", ended.stdout);
    let replay = printed_command(&ended.stdout);
    assert!(replay.starts_with("rebound replay handover-slow --seed 1"));
    let replayed = lab.shell(&format!("./{replay}"));
    assert_eq!((replayed.code, &*replayed.stderr), (1, ""));
}

#[test]
fn the_list_has_one_line_for_each_scenario_file() {
    let directory = Path::new(ROOT).join("scenarios");
    let files = rebound_batch::check::scenario_files(&directory).expect("the library");
    let stems = files.iter().filter_map(|file| file.file_stem()?.to_str());
    let stems: BTreeSet<&str> = stems.collect();

    let lab = Lab::empty();
    let text = lab.run(&["scenarios"]).stdout;
    for line in text.lines() {
        assert!(line.len() <= 100, "shorten the first sentence: {line}");
    }
    let rows = text.lines().filter_map(|line| line.strip_prefix("  "));
    let mut listed: Vec<&str> = rows.filter_map(|row| row.split(' ').next()).collect();
    listed.sort_unstable();
    assert_eq!(listed, Vec::from_iter(stems));

    let (_, list) = lab.json(&["scenarios"]);
    let entries = list["scenarios"].as_array().expect("a list");
    for (name, topic) in [
        ("clean-failover", "failover"),
        ("handover-slow", "failover-network-fault"),
        ("target-crash-waiting", "failover-server-fault"),
        ("abort-in-progress", "failover-abort"),
        ("replicaof-paused", "replicaof"),
        ("min-replicas", "replication"),
        ("sentinel-classic", "sentinel"),
        ("cluster-failover", "cluster"),
    ] {
        let entry = entries.iter().find(|entry| entry["name"] == name);
        assert_eq!(entry.expect(name)["topic"], topic, "{name}");
    }
    for (name, needs) in [("clean-failover", false), ("bug-wait-in-script", true)] {
        let entry = entries.iter().find(|entry| entry["name"] == name);
        assert_eq!(entry.expect(name)["needs_real_servers"], needs, "{name}");
    }
}

#[test]
fn a_printed_scenario_gives_the_same_run_as_the_built_in_one() {
    let lab = Lab::empty();
    let printed = lab.run(&["scenarios", "clean-failover"]);
    lab.write("copy.json", &printed.stdout);
    assert_eq!(
        lab.json(&["run", "copy.json"]),
        lab.json(&["run", "clean-failover"])
    );
}

#[test]
fn a_file_shadows_a_built_in_scenario_and_a_directory_does_not() {
    for (file, expected) in [
        ("clean-failover", "mine"),
        ("clean-failover.json", "mine"),
        ("scenarios/clean-failover.json", "mine"),
        ("clean-failover/result.json", "clean-failover"),
    ] {
        let lab = Lab::empty();
        lab.write(file, MINE);
        let (_, report) = lab.json(&["run", "clean-failover"]);
        assert_eq!(report["scenario"], expected, "{file}");
    }
}

#[test]
fn a_typo_or_a_missing_file_gets_the_nearest_built_in_name() {
    let lab = Lab::empty();
    for arguments in [
        ["run", "handover-slwo"],
        ["run", "handover-slow.json"],
        ["run", "scenarios/handover-slow.json"],
        ["scenarios", "handover-slwo"],
    ] {
        let ended = lab.run(&arguments);
        assert_eq!(ended.code, 2, "{arguments:?}");
        assert!(ended.stderr.contains(" handover-slow)"), "{}", ended.stderr);
    }
}

#[test]
fn printed_commands_work_for_paths_that_begin_with_a_dash() {
    let lab = Lab::empty();
    lab.write("-a b.json", &Lab::new().read(CANARY));
    for line in one_in(
        2,
        [
            "rebound run --no-advice --record=-schedule.json -- '-a b.json'",
            "rebound run --no-advice --schedule=-schedule.json -- '-a b.json'",
        ],
    ) {
        let ended = lab.shell(line);
        let pasted = lab.shell(printed_command(&ended.stdout));
        assert_eq!((pasted.code, &*pasted.stderr), (1, ""), "{line}");
    }
}
