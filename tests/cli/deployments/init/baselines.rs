//! `drill --since`, and the sentences that say what decides the exit code.

use itertools::Itertools;
use serde_json::Value;

use crate::support::program::Lab;

const DRILL: &str = "rebound drill valkey.conf sentinel.conf --clients 1 --seeds 1 -j 1";
const KNOWN: &str = "--no-advice --since old.json";
const FENCED: &str = "port 6379\nappendonly yes\nmin-replicas-to-write 1\nmin-replicas-max-lag 2\n";

fn lab(server: &str) -> Lab {
    let lab = Lab::empty();
    lab.write("valkey.conf", server);
    detect_after(&lab, 3);
    lab
}

fn detect_after(lab: &Lab, seconds: u32) {
    let text = format!(
        "sentinel monitor main 10.0.0.1 6379 2\nsentinel down-after-milliseconds main {seconds}000\n"
    );
    lab.write("sentinel.conf", &text);
}

/// Returns all output with single spaces.
#[track_caller]
fn drill(lab: &Lab, options: &str, code: i32) -> String {
    let ended = lab.shell(&format!("{DRILL} {options}"));
    let text = ended.stdout + &ended.stderr;
    assert_eq!(ended.code, code, "{options}: {text}");
    text.split_whitespace().join(" ")
}

fn record(lab: &Lab, options: &str) -> Value {
    lab.shell(&format!("{DRILL} {options} --no-advice --json > old.json"));
    serde_json::from_str(&lab.read("old.json")).unwrap()
}

#[test]
fn a_known_loss_passes_until_it_grows_even_if_it_is_accepted() {
    let lab = lab(&FENCED.replace("lag 2", "lag 7"));
    detect_after(&lab, 20);
    let row = &record(&lab, "--drill split-brain")["drills"][0];
    let lost = &row["figures"]["measured"]["lost_writes"];
    assert_eq!(&row["harm"]["lost_writes"], lost);
    assert_eq!(row["harm"]["worst"], "lost-data");

    let gate = format!("--drill split-brain {KNOWN}");
    let text = drill(&lab, &gate, 0);
    assert!(text.contains("ongoing: lost-write"), "{text}");
    assert!(!text.contains("the command."), "{text}");

    lab.write("valkey.conf", "port 6379\nappendonly yes\n");
    for accept in ["", "--accept split-brain"] {
        let text = drill(&lab, &format!("{gate} {accept} --junit out.xml"), 1);
        assert!(text.contains("regressed: lost-write"), "{text}");
        assert!(text.contains(&format!("rose from {lost} to")), "{text}");
        assert!(text.contains("the command."), "{text}");
        assert!(lab.read("out.xml").contains("<failure"));
    }
    drill(
        &lab,
        "--drill split-brain --no-advice --since old.json --exit-zero-on-findings",
        1,
    );
}

#[test]
fn an_outage_that_fails_no_drill_passes_but_may_not_grow() {
    let lab = lab(FENCED);
    record(&lab, "--drill crash");
    detect_after(&lab, 20);

    let text = drill(&lab, "--drill crash --no-advice", 0);
    let (opening, _) = text.split_once(" 1. A crash").expect(&text);
    assert!(!opening.contains("fail"), "{text}");

    let text = drill(&lab, &format!("--drill crash {KNOWN}"), 1);
    assert!(
        text.contains("crash has regressed in 6 of 6 seeds"),
        "{text}"
    );

    record(&lab, "--drill crash");
    detect_after(&lab, 3);
    let text = drill(&lab, &format!("--drill crash {KNOWN}"), 0);
    assert!(text.contains("crash has less of one harm"), "{text}");
}

#[test]
fn the_harm_of_another_model_version_is_compared_too() {
    let lab = lab(FENCED);
    let mut baseline = record(&lab, "--drill crash");
    baseline["model"] = "1".into();
    lab.write("old.json", &baseline.to_string());
    detect_after(&lab, 20);

    let text = drill(&lab, &format!("--drill crash {KNOWN}"), 1);
    assert!(text.contains("The model has changed too"), "{text}");
}

#[test]
fn more_clients_are_no_regression() {
    let lab = lab(FENCED);
    record(&lab, "--drill split-brain");

    let more = DRILL.replace("--clients 1", "--clients 6");
    let ended = lab.shell(&format!("{more} --drill split-brain {KNOWN}"));
    assert_eq!(ended.code, 0, "{}", ended.stdout);
}

#[test]
fn a_new_defect_of_the_files_is_a_regression_without_a_failed_drill() {
    let lab = lab("port 6379\nappendonly yes\n");
    record(&lab, "--drill client-partition");
    lab.write(
        "valkey.conf",
        "port 6379\nappendonly yes\nreplica-priority 0\n",
    );
    drill(&lab, "--drill client-partition --no-advice", 0);

    let gate = format!("--drill client-partition {KNOWN}");
    let text = drill(&lab, &format!("{gate} --junit out.xml"), 1);
    assert!(text.contains("The files have regressed."), "{text}");
    assert!(lab.read("out.xml").contains("<failure"));

    record(&lab, "--drill client-partition");
    drill(&lab, &gate, 0);
}

#[test]
fn the_commands_of_a_baseline_are_offered_only_without_a_fix_and_work() {
    // The only change against this loss is a trade-off.
    let lab = lab("port 6379\nappendonly yes\n");
    detect_after(&lab, 5);
    let report = lab.shell(&format!("{DRILL} --client redis-py --drill split-brain"));
    let lines = report.stdout.lines();
    let commands = lines.filter(|line| line.starts_with("  rebound drill"));
    let codes = commands
        .map(|command| lab.shell(command).code)
        .collect_vec();
    assert_eq!(codes, [1, 0], "{}", report.stdout);

    // Nobody has looked for a fix, or there is one, or all data is lost.
    lab.write("valkey.conf", "port 6379\nappendonly no\n");
    for options in [
        "--drill split-brain --no-advice",
        "--drill quick-restart",
        "--drill quick-restart --max-lost-writes 0 --no-advice",
    ] {
        let text = drill(&lab, options, 1);
        assert!(
            !text.contains("--since") && !text.contains("--accept"),
            "{text}"
        );
    }
}

#[test]
fn a_file_that_is_no_baseline_is_refused() {
    let lab = lab(FENCED);
    let mut released = record(&lab, "--drill crash");
    released.as_object_mut().unwrap().remove("defects");

    for (content, expected) in [
        (released.to_string(), "has no record of harm"),
        (String::new(), "is empty"),
        (r#"{"nodes": []}"#.to_owned(), "is another kind of file"),
        (
            r#"{"schema": "rebound.init/1", "drills": 3}"#.to_owned(),
            "is damaged",
        ),
    ] {
        lab.write("old.json", &content);
        let text = drill(&lab, KNOWN, 2);
        assert!(
            text.contains("old.json") && text.contains(expected),
            "{text}"
        );
    }
}
