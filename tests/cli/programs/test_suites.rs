//! A program without a scenario, whose exit code is the verdict.

use super::{assert_in_order, output, report};
use crate::program::Lab;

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
