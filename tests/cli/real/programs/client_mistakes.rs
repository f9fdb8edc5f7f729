//! A client's mistake fails a test on request. The program's own clock is the independent truth.

use super::on_request::{assert_prints, command, lab};
use super::{assert_in_order, output, report};
use crate::sampling::{each_in_ci, one_in};

const MODEL: &str = "--version 9.1";

/// The seconds for which a freeze or a partition lasts.
const FAULT_LENGTH: u64 = 12;

#[test]
fn a_client_fails_if_and_only_if_it_waits_out_the_fault() {
    let lab = lab();
    let modes = ["dns", "sentinel", "cluster"];
    let cases = itertools::iproduct!(modes, ["frozen-primary", "partition"]);
    for (mode, failover) in each_in_ci(3, one_in(2, cases)) {
        for (timeout, has_waited) in [(0, true), (3, false), (8, false)] {
            let options = format!("{MODEL} --mode {mode}");
            let result = report(
                &lab,
                &command(&options, &format!("reads {failover} {timeout}")),
            );

            let seconds: u64 = result["output"][0].as_str().unwrap().parse().unwrap();
            assert_eq!(seconds >= FAULT_LENGTH, has_waited, "{result}");
            let expected = if has_waited { "flagged" } else { "clean" };
            assert_eq!(result["verdict"], expected, "{result}");
            assert_eq!(result.get("warnings"), None, "{result}");
        }
    }
}

#[test]
fn a_wait_that_no_client_could_avoid_passes() {
    let cases = [
        ("--mode standalone", "reads frozen-primary 0"),
        ("--mode sentinel", "reads client-partition 3"),
        (
            "--platform azure",
            "inline 'data GET a' 'FAILOVER crash' WAIT-RECOVERED",
        ),
    ];
    for (options, arguments) in each_in_ci(3, cases) {
        assert_prints(options, arguments, 0, &[]);
    }
}

#[test]
fn a_stuck_client_does_not_pass() {
    let cases = [
        ("hangs", 1, "stuck-client"),
        ("deaf_subscriber", 1, "missed 2 of 2 messages"),
        ("dials_old_primary", 3, "dialled only the old primary"),
    ];
    for (arguments, code, why) in each_in_ci(3, cases) {
        assert_prints("", arguments, code, &[why]);
    }
}

#[test]
#[ignore = "large: a workflow of six commands, each of which runs a Python client through a failover"]
fn the_replay_the_scenario_and_a_kept_seed_have_the_same_result() {
    let lab = lab();
    let program = "-- sh job.sh";
    let set_timeout = |seconds| {
        lab.write(
            "job.sh",
            &format!("python3 -S asks.py reads frozen-primary {seconds}"),
        )
    };

    set_timeout(0);
    let result = report(&lab, &format!("test --on-request {MODEL} {program}"));
    let file = result["file"].as_str().unwrap();

    let replay = lab.shell(result["replay"].as_str().unwrap());
    assert_eq!(replay.code, 1, "{}", replay.stderr);
    assert_in_order(
        &replay.stdout,
        &["The test's result", "FAILED: stuck-client"],
    );
    output(
        &lab,
        &format!("test {file} --on-request --version 9.1 {program}"),
        1,
    );

    set_timeout(3);
    output(&lab, &format!("check --keep {file} {program}"), 0);
    set_timeout(0);
    let checked = lab.shell(&format!("rebound check {program}"));
    assert_eq!(checked.code, 1, "{}", checked.stdout);
    assert_in_order(&checked.stdout, &["FAILED (stuck-client)"]);

    let again = &checked.stdout[checked.stdout.find("rebound test ").unwrap()..];
    assert_eq!(lab.shell(again.lines().next().unwrap()).code, 1, "{again}");
}
