//! A program without a scenario, whose exit code is the verdict.

use serde_json::Value;

use super::{assert_in_order, output, report};
use crate::support::program::Lab;

/// It assumes that its child finishes within 2 ms, which holds only on an idle machine.
const FLAKY_TEST: &str = "
(sleep 0.001; echo up > server.log) &
sleep 0.003
echo '[ok]: FAIL is only part of this name'
[ -s server.log ] && exit
printf '%s\n' '[err]: the server starts' 'Expected a log' 'Cleaning up'
wait
exit 1";

#[test]
#[ignore = "slow: takes over five seconds"]
fn a_flaky_test_fails_by_seed_and_its_printed_command_fails_again() {
    let lab = Lab::empty();
    lab.write("test.sh", FLAKY_TEST);
    let verdicts = &report(&lab, "sweep --seeds 0..40 -- sh test.sh")["verdicts"];
    assert!(
        verdicts["clean"] != 0 && verdicts["flagged"] != 0,
        "{verdicts}"
    );
    let text = output(&lab, "sweep --seeds 0..40 -- sh test.sh", 1);
    assert_in_order(
        &text,
        &[
            "The program, seeds 0..40: flagged",
            "Its first failure was: [err]: the server starts | Expected a log",
        ],
    );
    let (_, arguments) = text.rsplit_once("rebound replay ").unwrap();
    output(&lab, &format!("run {arguments} --keep-files kept"), 1);
    assert_eq!(
        lab.shell("cat kept/*/programs/program-1/work/server.log")
            .stdout,
        "up\n"
    );
}

/// Returns a lab with [`FLAKY_TEST`], and a seed in which it fails.
fn failing_seed() -> (Lab, u64) {
    let lab = Lab::empty();
    lab.write("test.sh", FLAKY_TEST);
    let fails = |seed: &u64| {
        let command = format!("rebound run --seed {seed} -- sh test.sh");
        lab.shell(&command).code == 1
    };
    let seed = (0..40).find(fails).expect("a seed fails");
    (lab, seed)
}

#[test]
#[ignore = "large: searches seeds and delays"]
fn the_delays_that_shrink_keeps_are_those_that_the_failure_needs() {
    let (lab, seed) = failing_seed();
    let delays = &report(&lab, &format!("cause --seed {seed} -- sh test.sh"))["delays"];
    assert_eq!(delays["conclusion"], "isolated", "{delays}");
    assert_eq!(delays["passes_without"], true);
    assert_eq!(lab.shell(delays["command"].as_str().unwrap()).code, 0);

    let shrink = format!("shrink --seed {seed} --out only.json -- sh test.sh");
    output(&lab, &shrink, 0);
    output(&lab, "run only.json -- sh test.sh", 1);

    let mut scenario: Value = serde_json::from_str(&lab.shell("cat only.json").stdout).unwrap();
    scenario["choices"]["program delays 1"] = 0.into();
    lab.write("none.json", &scenario.to_string());
    output(&lab, "run none.json -- sh test.sh", 0);
}

#[test]
#[ignore = "large: searches seeds and delays"]
fn the_delays_of_a_saved_file_are_tested_again() {
    let (lab, seed) = failing_seed();
    let shrink = format!("shrink --seed {seed} --out only.json -- sh test.sh");
    output(&lab, &shrink, 0);

    let saved = &report(&lab, "cause only.json -- sh test.sh")["delays"];
    let needed = saved["needed"].as_array().unwrap().len();
    assert!(needed > 0, "{saved}");

    let mut scenario: Value = serde_json::from_str(&lab.read("only.json")).unwrap();
    let added = needed + 1;
    scenario["choices"]["program delays 1"] = added.into();
    scenario["choices"][format!("program delay-place {added}")] = 1.into();
    scenario["choices"][format!("program delay {added}")] = "1ms".into();
    lab.write("more.json", &scenario.to_string());

    output(&lab, "shrink more.json --out less.json -- sh test.sh", 0);
    let less: Value = serde_json::from_str(&lab.read("less.json")).unwrap();
    assert_eq!(less["choices"]["program delays 1"], needed, "{less}");
}

#[test]
fn a_hold_that_cannot_apply_is_an_error() {
    let lab = Lab::empty();
    for (command, expected) in [
        ("run --set hold-request=5ms -- true", "such as 57:38ms"),
        ("run --set hold-request=0:5ms -- true", "such as 57:38ms"),
        ("run --set hold-request=2:5ms -- true", "has no request 2"),
        (
            "run clean-failover --set hold-request=2:5ms",
            "without a scenario",
        ),
        ("cause --set hold-request=2:5ms -- false", "leave it out"),
    ] {
        let ended = lab.shell(&format!("rebound {command}"));
        assert_eq!(ended.code, 2, "{command}");
        let message: Vec<&str> = ended.stderr.split_whitespace().collect();
        assert!(message.join(" ").contains(expected), "{}", ended.stderr);
    }
}

#[test]
fn cause_says_if_no_delay_is_needed_or_if_its_time_has_ended() {
    let lab = Lab::empty();
    let text = output(&lab, "cause -- false", 0);
    assert!(text.starts_with("No delay is needed"), "{text}");
    let (_, arguments) = text.rsplit_once("rebound ").unwrap();
    output(&lab, arguments, 1);
    assert!(output(&lab, "cause --max-time 1ms -- false", 3).contains("ran out of time"));
}

#[test]
#[ignore = "large: runs 40 seeds"]
fn only_a_slow_machine_stalls_a_test_for_seconds() {
    let lab = Lab::empty();
    lab.write(
        "test.sh",
        "for _ in {1..300}; do echo; done; [ $SECONDS -lt 3 ]",
    );
    let sweep = |options: &str| format!("sweep --seeds 0..20 {options} -- bash test.sh");

    output(&lab, &sweep(""), 0);
    output(&lab, &sweep("--set slow-machine=yes"), 1);
}

#[test]
fn a_test_reaches_no_server_but_its_own_and_a_hang_is_no_pass() {
    let lab = Lab::empty();
    assert!(output(&lab, "run -- bash -c ': <> /dev/tcp/127.0.0.1/6379'", 1).contains("refused"));
    output(&lab, "run -- sleep infinity", 3);
    assert!(output(&lab, "run", 2).contains("SCENARIO"));
}

#[test]
fn equal_runs_have_equal_call_logs() {
    let lab = Lab::empty();
    for seed in [1, 1, 2] {
        let command =
            format!("REBOUND_SYSCALL_LOG=calls rebound run --seed {seed} -- sh -c 'sleep 1 | cat'");
        assert_eq!(lab.shell(&command).code, 0);
    }
    let [first, again, other] =
        [1, 2, 3].map(|run| lab.shell(&format!("cat calls/program-{run}.log")).stdout);
    assert!(first.contains("nanosleep") && first == again && first != other);
}

#[test]
fn the_memory_limit_names_its_variable() {
    let command = "REBOUND_PROGRAM_MEMORY=30 rebound run -- python3 -S -c 'import os; kept = b\"x\" * 2**26; os._exit(0)'";
    let ended = Lab::empty().shell(command);
    assert_eq!(ended.code, 2);
    assert_in_order(&ended.stderr, &["30 MiB", "REBOUND_PROGRAM_MEMORY"]);
}

#[test]
fn no_view_shows_the_placeholder_node_or_the_limit_of_the_processor() {
    let lab = Lab::empty();
    for view in [
        "run",
        "replay",
        "replay --state",
        "replay --diagram",
        "replay --format svg",
    ] {
        let text = output(&lab, &format!("{view} -- echo hello"), 0);
        assert!(
            !text.contains("unused") && !text.contains("RDRAND"),
            "{text}"
        );
    }
}
