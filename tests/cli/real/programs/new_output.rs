//! The program's own output as evidence, and the length of the report that quotes it.

use serde_json::Value;

use super::{output, report};
use crate::all_parts::rows::{FORMATS, all_formats};
use crate::sampling::each_in_ci;
use crate::support::program::Lab;

const TEST: &str = "test --version 9.1 --duration 5s --max-time 0";
const PROGRAM: &str = "python3 -S logs.py";

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("follower.py", include_str!("follower.py"));
    lab.write("logs.py", include_str!("logs.py"));
    lab
}

fn rows(lab: &Lab, options: &str, style: &str) -> Vec<Value> {
    let result = report(lab, &format!("{TEST} {options} -- {PROGRAM} {style}"));
    let rows = result["programs"][0]["failovers"].as_array();
    rows.unwrap().clone()
}

/// Returns the program's own count of its errors.
fn wrong_scans(row: &Value) -> u64 {
    let tail = row["execution"]["output_tail"].as_array().unwrap();
    let last = tail.last().unwrap().as_str().unwrap();
    last.strip_prefix("wrong scans ").unwrap().parse().unwrap()
}

#[test]
fn errors_that_outlast_the_failover_are_doubtful_and_have_the_programs_own_count() {
    let lab = lab();
    let row = &rows(&lab, "--mode sentinel --failover crash", "sticky")[0];

    assert_eq!(row["result"], "inconclusive", "{row}");
    assert_eq!(row["doubts"][0]["check"], "new-errors");
    let message = &row["new_output"][0];
    assert_eq!(message["harm"], "continues");
    assert_eq!(message["count"], wrong_scans(row));
    assert!(wrong_scans(row) > 20, "{row}");
}

#[test]
fn one_error_is_harm_only_in_a_failover_that_needed_none() {
    let lab = lab();
    let rows = rows(&lab, "--mode cluster --failover planned,crash", "hasty");

    for row in &rows {
        assert_eq!(wrong_scans(row), 1, "{row}");
        assert_eq!(row["new_output"][0]["count"], 1, "{row}");
    }
    assert_eq!(rows[0]["result"], "inconclusive");
    assert_eq!(rows[0]["new_output"][0]["harm"], "needless");
    assert_eq!(rows[1]["new_output"][0]["harm"], Value::Null);
}

#[test]
#[ignore = "large: takes the errors through five tests, from the reports to their acceptance"]
fn every_format_quotes_the_errors_and_only_a_limit_fails_them() {
    let lab = lab();
    let test = format!("{TEST} --mode standalone --failover planned");
    let program = format!("-- {PROGRAM} sticky");

    let ended = lab.shell(&format!("rebound {test} {FORMATS} {program}"));
    assert_eq!(ended.code, 3, "{}", ended.stderr);
    for text in all_formats(&lab, &ended.stdout) {
        assert!(text.contains(" of 10 items ("), "{text}");
        assert!(text.contains(", last at "), "{text}");
    }

    let failed = output(&lab, &format!("{test} --max-errors 0 {program}"), 1);
    assert!(failed.contains("FAILED: --max-errors"), "{failed}");

    // The kept seed has the limit, so it fails until the program is fixed.
    let keep = failed.split_once(" keep rebound ").unwrap().1;
    let file = keep.split(' ').nth(2).unwrap();
    let again = format!("test {file} --failover drill --version 9.1 --duration 5s --");
    output(&lab, &format!("{again} {PROGRAM} sticky"), 1);
    output(&lab, &format!("{again} {PROGRAM} plain"), 0);

    let options = "--max-errors 0 --accept planned:max-errors";
    let accepted = lab.shell(&format!("rebound {test} {options} {program}"));
    assert_eq!(accepted.code, 0, "{}", accepted.stdout);
    assert!(!accepted.stdout.contains("items"), "{}", accepted.stdout);
}

#[test]
fn a_correct_program_that_logs_freely_shows_no_harm() {
    let lab = lab();
    // The sample has the two styles whose lines must not be quoted as they are.
    let styles = [
        "colours", "plain", "json", "names", "trace", "stats", "rare",
    ];
    for style in each_in_ci(6, styles) {
        let options = "--mode sentinel --failover planned,crash --max-errors 0";
        let rows = rows(&lab, options, style);

        for row in &rows {
            assert_eq!(row["result"], "ok", "{style}: {row}");
        }

        // The errors of the crash are quoted all the same.
        let quoted = rows[1]["new_output"].to_string();
        assert!(rows[1]["new_output"][0]["kind"].is_string(), "{style}");
        assert!(
            !quoted.contains("\\u001b") && !quoted.contains("bad card"),
            "{quoted}"
        );
    }
}
