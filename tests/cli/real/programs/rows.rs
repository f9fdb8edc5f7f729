//! The explanations of a test's rows, and the line about the effects that were not judged.

use serde_json::{Value, json};

use super::{output, report};
use crate::all_parts::rows::{FORMATS, all_formats, replay_commands, replayed};
use crate::sampling::each_in_ci;
use crate::support::program::Lab;

const TEST: &str = "test --version 9.1 --duration 5s";
const PROGRAM: &str = "python3 -S patterns.py";

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("patterns.py", include_str!("patterns.py"));
    lab
}

#[test]
#[ignore = "large: explains two failovers in four formats, and replays and reruns each"]
fn rows_with_one_cause_share_an_explanation_and_keep_their_commands() {
    let lab = lab();
    let ended = lab.shell(&format!(
        "rebound {TEST} --max-time 0 --failover planned,slow-hand-over {FORMATS} -- {PROGRAM} plain"
    ));
    let [terminal, junit, markdown, page] = all_formats(&lab, &ended.stdout);
    assert!(terminal.contains("2 failovers: 2 failed"), "{terminal}");
    assert_eq!(terminal.matches(" why ").count(), 1, "{terminal}");
    assert_eq!(markdown.matches("**why:**").count(), 1, "{markdown}");
    assert_eq!(page.matches("The same cause as in").count(), 1);
    assert_eq!(replay_commands(&junit).len(), 2);
    assert!(!terminal.contains("Not judged"), "{terminal}");

    let commands = replay_commands(&markdown);
    assert_eq!(commands[..1], replay_commands(&ended.stdout));
    for (command, name) in itertools::zip_eq(commands, ["planned", "slow-hand-over"]) {
        assert!(command.contains(name), "{command}");
        assert_eq!(replayed(&lab, command)["verdict"], "flagged");
    }
}

#[test]
fn a_row_without_findings_can_be_replayed_after_a_merge() {
    let lab = lab();
    output(
        &lab,
        &format!("{TEST} --failover crash --shard 1/1 --resume state.json -- {PROGRAM} plain 0.1"),
        3,
    );
    std::fs::remove_dir_all(lab.path("rebound-test")).unwrap();

    let merged = lab.shell("rebound merge state.json").stdout;
    assert!(merged.contains("crash: not tested"), "{merged}");
    assert_eq!(
        replayed(&lab, replay_commands(&merged)[0])["scenario"],
        "dns-crash"
    );
}

#[test]
fn only_the_blind_spots_of_a_programs_own_requests_are_named() {
    let lab = lab();
    let cases = [
        ("plain", json!([])),
        ("scripts", json!([])),
        ("pops", json!(["popped-element"])),
        ("watches", json!(["recomputed-transaction"])),
        ("claims", json!(["claimed-job"])),
        ("locks", json!([])),
        ("counts", json!(["identical-requests"])),
        ("configures", json!(["changed-setting"])),
        ("listens", json!(["keyspace-notification"])),
    ];
    for (pattern, expected) in each_in_ci(4, cases) {
        let result = report(
            &lab,
            &format!("test --on-request --version 9.1 -- {PROGRAM} {pattern} 1"),
        );
        let spots = result["blind_spots"].as_array().unwrap().iter();
        let kinds: Value = spots.map(|spot| spot["kind"].clone()).collect();
        assert_eq!(kinds, expected, "{pattern}");
    }
}

#[test]
fn every_format_says_what_was_not_judged() {
    let lab = lab();
    for command in [
        format!("rebound {TEST} --max-time 0 --failover crash {FORMATS} -- {PROGRAM} pops"),
        format!("rebound test --on-request --version 9.1 {FORMATS} -- {PROGRAM} pops 1"),
    ] {
        for text in all_formats(&lab, &lab.shell(&command).stdout) {
            assert!(
                text.contains("after it was popped (as at LPOP jobs). Only an assertion"),
                "{text}"
            );
        }
    }
}
