//! The length of the report of `test` in a terminal, and the facts that it must keep.

use itertools::iproduct;

use super::advice::lab;
use crate::sampling::each_in_ci;

const TEST: &str = "rebound test --version 9.1 --duration 5s --max-time 0 --resume state.json";
const SHORT_FAULTS: &str = "--failover planned,slow-hand-over,crash,silent-host,frozen-primary,\
                            partition,lost-reply,restart,lagging-replica";

/// Returns the exit code, the brief report and the verbose report. Both show the same runs.
fn reports(options: &str, habits: &str) -> (i32, String, String) {
    let lab = lab();
    let program = format!("-- python3 -S patient.py {habits}");
    let brief = lab.shell(&format!("{TEST} {options} {program}"));
    let verbose = lab.shell(&format!("{TEST} {options} --verbose {program}"));
    (brief.code, brief.stdout, verbose.stdout)
}

#[test]
#[ignore = "large: tests a program in nine failovers"]
fn a_pass_has_its_table_and_one_paragraph_on_its_coverage() {
    let (code, brief, verbose) = reports(SHORT_FAULTS, "library=redis-py read=5 connect=5");
    assert_eq!(code, 0, "{brief}");

    let paragraphs: Vec<&str> = brief.split("\n\n").collect();
    let lengths: Vec<usize> = paragraphs.iter().map(|text| text.lines().count()).collect();
    assert_eq!(lengths[..2], [1, 10], "{brief}");
    assert!(lengths.len() == 3 && lengths[2] <= 4, "{brief}");
    assert!(paragraphs[1].contains("loses "), "{brief}");
    assert!(paragraphs[2].starts_with("Tried "), "{brief}");
    assert!(paragraphs[2].contains("The primary failed"), "{brief}");

    assert!(verbose.contains("lagging-replica: lost-write"), "{verbose}");
    assert!(!verbose.contains("Worst loss: lagging"), "{verbose}");
    assert!(!verbose.contains("  remedy "), "{verbose}");
}

#[test]
#[ignore = "large: tests several programs in nine failovers"]
fn a_failure_explains_each_cause_and_names_each_failed_row() {
    let libraries = ["Lettuce", "redis-py", "ioredis", "go-redis", "fred"];
    let habits = ["resend=eof block=1", "retries=2", "keepalive=yes"];

    for (library, habits) in each_in_ci(5, iproduct!(libraries, habits)) {
        let (code, brief, verbose) = reports(SHORT_FAULTS, &format!("library={library} {habits}"));
        assert_eq!(code, 1, "{brief}");

        let causes = brief.matches("\n  why ").count();
        assert_eq!(brief.matches("\n  traffic ").count(), causes, "{brief}");
        for label in ["\n  replay ", "\n  keep "] {
            assert_eq!(brief.matches(label).count(), 1, "{label}: {brief}");
        }
        assert!(verbose.contains("  phase ") && !brief.contains("  phase "));

        // Each failed row is also in the heading of the explained cause, or of another one.
        let (top, causes) = brief.split_once("\nlagging-replica ").unwrap();
        for row in top.lines().filter(|line| line.contains("FAILED")) {
            let name = row.split(' ').next().unwrap();
            let is_named = [",", ":"].map(|end| causes.contains(&format!("{name}{end} ")));
            assert!(is_named.contains(&true), "{name}: {brief}");
        }
    }
}

#[test]
fn a_deliberate_loss_is_the_headline_only_if_it_exceeds_a_limit() {
    let failovers = "--failover silent-host,lagging-replica";
    let (_, brief, _) = reports(failovers, "");
    assert!(brief.contains("FAILED: stuck-client"), "{brief}");
    assert!(!brief.contains("Worst loss"), "{brief}");

    let (_, brief, _) = reports("--failover lagging-replica --max-lost-writes 0", "");
    assert!(brief.contains("Worst loss: lagging-replica"), "{brief}");
}

#[test]
#[ignore = "large: tests a program in all failovers of a cluster"]
fn a_test_of_every_failover_has_a_row_for_each() {
    let lab = lab();
    lab.write("quoted.py", include_str!("quoted.py"));
    let options = "--version 9.1 --mode cluster --duration 5s --extra-runs 0";
    let ended = lab.shell(&format!(
        "rebound test {options} -- python3 -S quoted.py gives-up"
    ));

    let text = ended.stdout;
    let (_, totals) = text.split_once(" failovers: ").expect(&text);
    let failed: usize = totals.split(' ').next().unwrap().parse().expect(&text);
    assert_eq!(text.matches("  FAILED: ").count(), failed, "{text}");
    for part in [
        "\n  traffic ",
        "\n  replay ",
        "\nslot-migration ",
        "\nsilent-host ",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
}
