//! Checks that the step runner of `.ci/run` and `.ci/full` hides no failure.

use std::process::Command;

use crate::repository::root;

const SCRIPT: &str = r#"
    set -euo pipefail
    . .ci/steps.sh
    cargo() { :; }
    rustc() { :; }
    steps=(breaks exits skips)
    optional_steps=(extra)
    helper() { false; echo "went on"; }
    step_breaks() { skipped+=("a tool"); helper; echo "went on"; }
    step_exits() { if_available other sh -c 'exit 5'; echo "went on"; }
    step_skips() { if_available browser sh -c 'exit 3'; }
    step_extra() { :; }
    run_steps "$@"
"#;

/// Returns the exit code, and the output with single spaces and without durations.
fn run(steps: &[&str]) -> (Option<i32>, String) {
    let output = Command::new("bash")
        .args(["-c", SCRIPT, "ci"])
        .args(steps)
        .current_dir(root())
        .output()
        .expect("Bash runs");
    let text = String::from_utf8_lossy(&output.stdout);
    let words: Vec<&str> = text.split_whitespace().collect();
    let is_duration = |index: usize| {
        let is_unit = |word: &&str| matches!(*word, "s" | "s,");
        is_unit(&words[index]) || words.get(index + 1).is_some_and(is_unit)
    };
    let kept = (0..words.len()).filter(|index| !is_duration(*index));
    let kept: Vec<&str> = kept.map(|index| words[index]).collect();
    (output.status.code(), kept.join(" "))
}

#[test]
fn a_step_stops_at_its_first_failure_and_later_steps_run() {
    let (code, text) = run(&[]);
    assert_eq!(code, Some(1), "{text}");
    assert!(!text.contains("went on"), "{text}");
    let end = "breaks FAILED with exit code 1 exits FAILED with exit code 5 skips passed \
               ci: FAILED after in: breaks exits; NOT CHECKED: a tool, browser";
    assert!(text.ends_with(end), "{text}");
}

#[test]
fn a_pass_names_the_checks_that_were_skipped() {
    let (code, text) = run(&["skips", "extra"]);
    assert_eq!(code, Some(0), "{text}");
    let end = "extra passed ci: PASSED in BUT NOT CHECKED, because they are absent: browser";
    assert!(text.ends_with(end), "{text}");
    assert_eq!(run(&["unknown"]).0, Some(2));
}
