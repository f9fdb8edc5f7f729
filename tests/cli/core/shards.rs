//! `--shard` and `rebound merge`: one range of seeds split among processes.

use crate::sampling::few_or_more;
use crate::support::program::{CANARY, CLEAN, Lab, SLOW};

/// Runs all shards of a command and returns their files, sorted by name.
fn shards(lab: &Lab, command: &[&str], of: usize) -> Vec<String> {
    let files: Vec<String> = (1..=of).map(|number| format!("part-{number}")).collect();
    for (number, file) in (1..).zip(&files) {
        let shard = format!("{number}/{of}");
        let more = ["--shard", &shard, "--resume", file, "--quiet"];
        let ended = lab.run(&[command, &more].concat());
        assert!([0, 1].contains(&ended.code), "{}", ended.stderr);
    }
    files
}

/// Asserts that the merged shards equal one run of all seeds byte for byte, in output and
/// checkpoint.
fn merges_to_the_whole(command: &[&str]) {
    let lab = Lab::light();
    let whole = lab.run(&[command, &["--format", "json", "--resume", "whole"]].concat());
    let files = shards(&lab, command, 4);
    // The order of the files does not matter.
    let files: Vec<&str> = files.iter().rev().map(String::as_str).collect();
    let options = ["--format", "json", "--out", "merged"];
    let merged = lab.run(&[&["merge"], &files[..], &options].concat());
    assert_eq!(merged.code, whole.code, "{}", merged.stderr);
    assert!(!whole.stdout.is_empty());
    assert_eq!(merged.stdout, whole.stdout);
    assert_eq!(lab.read("merged"), lab.read("whole"));
    let again = lab.run(&["merge", "merged", "--format", "json"]);
    assert_eq!(again.stdout, whole.stdout);
}

#[test]
fn merged_sweeps_equal_one_sweep() {
    merges_to_the_whole(&["sweep", CLEAN, "--seeds", "0..9"]);
}

#[test]
#[ignore = "large: sweeps 38 flagged seeds twice, and searches for their fix three times"]
fn merged_sweeps_with_findings_and_detail_equal_one_sweep() {
    merges_to_the_whole(&["sweep", SLOW, "--seeds", "3..41", "--detail"]);
}

#[test]
fn a_folder_of_shards_is_merged_without_the_earlier_output() {
    let lab = Lab::light();
    lab.write("parts/log", "not a shard");
    let merge = ["merge", "parts", "--out", "parts/all.json"];
    let ended = lab.run(&merge);
    assert!(ended.stderr.contains("no *.json file"), "{}", ended.stderr);
    for (shard, file) in [("1/2", "parts/b.json"), ("2/2", "parts/a.json")] {
        lab.run(&[
            "sweep", CLEAN, "--seeds", "0..2", "--shard", shard, "--resume", file,
        ]);
    }
    let named = lab.json(&["merge", "parts/b.json", "parts/a.json"]);
    assert_eq!(named.1["seeds"]["done"], 2);
    assert_eq!([lab.json(&merge), lab.json(&merge)], [named.clone(), named]);
}

#[test]
fn merged_comparisons_equal_one_comparison() {
    merges_to_the_whole(&[
        "compare",
        SLOW,
        CANARY,
        "--seeds",
        few_or_more("2..6", "2..15"),
        "--versions",
        "8.0.0-rc1,8.0.1",
    ]);
}

#[test]
fn mismatched_shards_are_named() {
    let lab = Lab::light();
    let files = shards(&lab, &["sweep", CLEAN, "--seeds", "0..9"], 3);
    let [one, two, three] = &files[..] else {
        panic!("three shards")
    };
    let other = |arguments: &[&str], file: &str| {
        let ended = lab.run(&[arguments, &["--resume", file]].concat());
        assert!([0, 1].contains(&ended.code), "{}", ended.stderr);
    };
    other(&["sweep", CANARY, "--seeds", "3..6", "--quiet"], "scenario");
    other(
        &[
            "sweep",
            CLEAN,
            "--seeds",
            "3..6",
            "--version",
            "7.2.7",
            "--quiet",
        ],
        "behaviour",
    );
    other(&["sweep", CLEAN, "--seeds", "3..6", "--detail"], "detail");
    other(&["sweep", CLEAN, "--seeds", "2..4"], "overlap");
    other(
        &[
            "compare",
            CLEAN,
            "--seeds",
            "3..6",
            "--versions",
            "8.0.1,merged",
        ],
        "comparison",
    );
    lab.write("cut", &lab.read(two)[..400]);
    lab.write(
        "changed",
        &lab.read(two).replacen("\"clean\": 3", "\"clean\": 4", 1),
    );
    lab.write("half", "{}");
    for (files, part) in [
        (&[one, three][..], "seeds 3..6 are in none of the files"),
        (&[one, two], "seeds 6..9 are in none"),
        (
            &[one, two, two, three],
            "part-2 and part-2: both have seeds 3..6",
        ),
        (
            &[one, &"overlap".to_owned(), two, three],
            "both have seeds 2..3",
        ),
        (
            &[one, &"scenario".to_owned()],
            "cannot merge scenario: it is for scenario canary",
        ),
        (
            &[one, &"behaviour".to_owned()],
            "part-1 is for version 8.0.1",
        ),
        (&[one, &"detail".to_owned()], "it was started with --detail"),
        (
            &[one, &"comparison".to_owned()],
            "it is for schema rebound.compare-state",
        ),
        (
            &[one, &"cut".to_owned()],
            "cut is not the checkpoint of a sweep: ",
        ),
        (&[one, &"changed".to_owned()], "checksum"),
        (&[&"half".to_owned()], "half is not the result of a sweep"),
        (&[&CLEAN.to_owned()], "is not the result of a sweep"),
        (&[&"nowhere".to_owned()], "cannot read nowhere"),
    ] {
        let files: Vec<&str> = files.iter().map(|file| file.as_str()).collect();
        let ended = lab.run(&[&["merge", "--out", "merged"], &files[..]].concat());
        assert_eq!(ended.code, 2, "{part}: {}", ended.stdout);
        assert!(ended.stderr.contains(part), "{part}: {}", ended.stderr);
        assert!(!lab.path("merged").exists(), "{part}");
    }
}

#[test]
fn a_stopped_shard_must_be_resumed_before_it_is_merged() {
    let lab = Lab::new();
    let whole = [
        "sweep",
        SLOW,
        "--seeds",
        "0..10",
        "--jobs",
        "1",
        "--no-advice",
    ];
    let shard = [&whole[..], &["--shard", "1/2", "--resume", "part"]].concat();
    let ended = lab.run(&[&shard[..], &["--max-time", "1ms"]].concat());
    assert!([1, 4].contains(&ended.code), "{}", ended.stderr);
    let ended = lab.run(&["merge", "part"]);
    assert_eq!(ended.code, 2);
    assert!(ended.stderr.contains("of its 5 seeds"), "{}", ended.stderr);
    assert_eq!(lab.run(&shard).code, 1);
    let ended = lab.run(&["merge", "part"]);
    assert!(ended.stderr.contains("seeds 5..10"), "{}", ended.stderr);
}

#[test]
fn job_array_variables_select_the_shard() {
    let lab = Lab::light();
    let sweep = |set: &[(&str, &str)], of: &str| {
        let arguments = [
            "sweep", CLEAN, "--seeds", "0..9", "--resume", "part", "--shard", of,
        ];
        let mut command = lab.rebound(&arguments);
        command.envs(set.iter().copied());
        let output = command.output().expect("a program to run");
        let _ = std::fs::remove_file(lab.path("part"));
        let text = [output.stdout, output.stderr].concat();
        String::from_utf8(text).expect("text")
    };
    for name in [
        "SLURM_ARRAY_TASK_ID",
        "JOB_COMPLETION_INDEX",
        "AWS_BATCH_JOB_ARRAY_INDEX",
    ] {
        assert!(sweep(&[(name, "0")], "auto/3").contains("seeds 0..3: clean"));
        assert!(sweep(&[(name, "2")], "auto/3").contains("seeds 6..9: clean"));
        let beyond = sweep(&[(name, "3")], "auto/3");
        let part = format!("{name} is \"3\": expected 0 to 2 for 3 shards");
        assert!(beyond.contains(&part), "{beyond}");
    }
    assert!(sweep(&[], "auto/3").contains("this is not part of a job array"));
    let both = [("SLURM_ARRAY_TASK_ID", "1"), ("JOB_COMPLETION_INDEX", "1")];
    assert!(sweep(&both, "auto/3").contains("both SLURM_ARRAY_TASK_ID and JOB_COMPLETION_INDEX"));
    assert!(sweep(&[], "10/10").contains("10 shards of 9 seeds"));
}

#[test]
fn fresh_seeds_are_named_and_can_be_run_again() {
    let lab = Lab::new();
    let seeds = |range: &str| {
        let (code, report) = lab.json(&["sweep", SLOW, "--seeds", range, "--no-advice"]);
        assert_eq!(code, 1);
        (report["seeds"].clone(), report["digest"].clone())
    };
    let (first, digest) = seeds("random:3");
    let (second, _) = seeds("random:3");
    assert_ne!(first, second);
    assert_eq!(first["done"], 3);
    let text = |value: &serde_json::Value| value.as_str().expect("a text").to_owned();
    let range = format!("{}..{}", text(&first["from"]), text(&first["to"]));
    assert_eq!(seeds(&range), (first, digest));
    let refused = |more: &[&str], part: &str| {
        let ended = lab.run(&[&["sweep", SLOW, "--seeds"], more].concat());
        assert_eq!(ended.code, 2, "{}", ended.stdout);
        assert!(ended.stderr.contains(part), "{}", ended.stderr);
    };
    refused(&["random:0"], "expected random:N");
    refused(&["random:x"], "expected random:N");
    let shard = ["random:9", "--shard", "1/3", "--resume", "part"];
    refused(&shard, "each shard would pick different seeds");
    lab.write("part", "{}");
    refused(
        &["random:9", "--resume", "part"],
        "part already has a seed range",
    );
}
