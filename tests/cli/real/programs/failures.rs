//! The evidence of a program's failure: its children, its output and its last message.

use serde_json::json;

use super::{BUILTIN_SLEEP, assert_in_order, lab_with, output, report};
use crate::sampling::{few_or_more, one_in};

#[test]
fn a_run_shows_failed_children_and_the_end_of_the_output() {
    let lab = lab_with(json!([]));
    let rounds = few_or_more(2, 25);
    lab.write(
        "start.sh",
        &format!(
            "for n in $(seq {rounds}); do grep -q $n /dev/null || grep -s $n missing; done
         cat missing 2> worker.log &
         for n in 1 2; do sh -c 'sleep 0.5; echo no tasks >&2; exit 3'; done
         sh -c 'kill -KILL $$'
         sleep 9 & kill $!
         yes | head -1
         seq 100 130"
        ),
    );
    let run = "run s.json --program 'operator=exec sh start.sh'";
    assert_in_order(
        &output(&lab, run, 0),
        &[
            "exit 3'`, exited with code 3 at 0.",
            "and 1 time later. Its last message was: no tasks",
            "was killed by signal 9",
            &format!("{} more of its child processes failed", rounds + 1),
            "lines: | 126 | 127 | 128 | 129 | 130",
        ],
    );
    let execution = &report(&lab, run)["programs"][0]["executions"][0];
    assert_eq!(execution["failed_children_total"], rounds + 4);
    assert_eq!(execution["output_tail"][0], "111");
}

#[test]
#[ignore = "slow: takes over five seconds"]
fn a_program_that_hits_a_limit_keeps_the_end_of_its_output() {
    let lab = lab_with(json!([]));
    for (program, error, end) in one_in(
        2,
        [
            (
                "echo one; printf two; while :; do sleep 9 & done",
                "200 processes",
                "one | two",
            ),
            ("yes again", "100000 lines", "again | again"),
        ],
    ) {
        let text = output(
            &lab,
            &format!("replay s.json --keep-files out -- sh -c '{program}'"),
            2,
        );
        assert_in_order(&text, &[error, "Its output ends:", end]);
        let kept = lab.read("out/s-seed-1/programs/app-1/output.log");
        assert!(kept.starts_with(&end.replace(" | ", "\n")));
    }
}

#[test]
fn shrinking_does_not_slip_to_another_failure_of_the_program() {
    let lab = lab_with(json!([{"at": "1s", "do": {"crash": {"node": "a"}}}]));
    // The simplest time for the crash is zero, at which the first connection fails.
    let script = "connect() { : 2> /dev/null <> /dev/tcp/$REBOUND_HOST/$REBOUND_PORT; }
         sleep 0.6; connect || { echo no server at the start; exit 1; }
         sleep 0.6; connect || { echo the server went away; exit 1; }";
    lab.write("twice.sh", &format!("{BUILTIN_SLEEP}{script}"));
    for check in one_in(2, ["", "--check program-failed"]) {
        output(
            &lab,
            &format!("shrink s.json {check} --jobs 1 -o small.json -- bash twice.sh"),
            0,
        );
        let text = output(&lab, "run small.json -v -- bash twice.sh", 1);
        assert_in_order(&text, &["message was: the server went away"]);
    }
}
