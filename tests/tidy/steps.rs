//! Checks that the step runner of `.ci/run` and the gates hides no failure.

use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use crate::repository::{read, root};

const SCRIPT: &str = r#"
    set -euo pipefail
    . .ci/steps.sh
    cargo() { :; }
    rustc() { :; }
    lanes=("breaks exits skips")
    optional_steps=(extra)
    helper() { false; echo "went on"; }
    step_breaks() { skipped+=("a tool"); helper; echo "went on"; }
    step_exits() { if_available other sh -c 'exit 5'; echo "went on"; }
    step_skips() { if_available browser sh -c 'exit 77'; }
    step_extra() { :; }
    run_steps "$@"
"#;

/// Returns the exit code, and the output with single spaces and without durations.
fn run(steps: &[&str]) -> (Option<i32>, String) {
    run_script(root(), SCRIPT, steps)
}

fn run_script(folder: impl AsRef<Path>, script: &str, steps: &[&str]) -> (Option<i32>, String) {
    let output = Command::new("bash")
        .args(["-c", script, "ci"])
        .args(steps)
        .current_dir(folder)
        // A Git hook sets variables that would point Git at this repository.
        .env_clear()
        .env("PATH", std::env::var_os("PATH").unwrap_or_default())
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
    let end = "breaks FAILED with exit code 1 exits FAILED with exit code 5 skips skipped: browser \
               ci: FAILED after in: breaks exits; NOT CHECKED: a tool, browser";
    assert!(text.ends_with(end), "{text}");
}

#[test]
fn a_pass_names_the_checks_that_were_skipped() {
    let (code, text) = run(&["skips", "extra"]);
    assert_eq!(code, Some(0), "{text}");
    assert!(text.contains("== skips skipped: browser after"), "{text}");
    let end = "skips skipped: browser extra passed \
               ci: PASSED in BUT NOT CHECKED, because they are absent: browser; \
               ONLY: skips extra";
    assert!(text.ends_with(end), "{text}");
    assert_eq!(run(&["unknown"]).0, Some(2));
}

/// Steps that check nothing or fail, in a copy of the runner whose `.ci/servers` runs `$SERVERS`.
const STRICT_SCRIPT: &str = r#"
    set -euo pipefail
    mkdir .ci
    echo "$1" > .ci/steps.sh
    printf '#!/bin/sh\n%s\n' "${SERVERS:-}" > .ci/servers
    chmod +x .ci/servers
    . .ci/steps.sh
    cargo() { :; }
    rustc() { :; }
    lanes=("crash code_3 exempt_code_3 absent exempt_absent servers")
    step_crash() { if_available runners bash -c 'kill -SEGV $$'; }
    step_code_3() { if_available runners bash -ec 'sh -c "exit 3"; echo "went on"'; }
    step_exempt_code_3() { if_available shards exempt_script sh -c 'exit 3'; }
    step_absent() { if_available runners sh -c 'exit 77'; }
    step_exempt_absent() { if_available go exempt_script sh -c 'echo "!! go IS ABSENT"; exit 3'; }
    step_servers() { get_servers --all || return 0; }
    run_steps "$2"
"#;

/// Runs one step of [`STRICT_SCRIPT`], and returns the exit code and the last line.
fn run_strictly(variables: &str, step: &str) -> (i32, String) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let script = format!("{variables}{STRICT_SCRIPT}");
    let (code, text) = run_script(&folder, &script, &[&read(".ci/steps.sh"), step]);

    let (_, last_line) = text.rsplit_once("ci: ").expect(&text);
    (code.expect("an exit code"), last_line.to_owned())
}

/// Code 3 is pytest's internal error, and Rebound's "inconclusive".
#[test]
fn a_crash_or_exit_code_3_is_no_absent_tool() {
    for variables in ["CI=1", ""] {
        for step in ["crash", "code_3", "exempt_code_3"] {
            let expected = format!("FAILED after in: {step}; ONLY: {step}");
            assert_eq!(run_strictly(variables, step), (1, expected));
        }
    }
}

#[test]
fn an_absent_tool_or_server_fails_ci_and_is_named_elsewhere() {
    let missing = r#"echo "!! NO SERVER 9.1.0: it could not be had here" >&2"#;
    for (servers, step, absent) in [
        ("", "absent", "runners"),
        ("", "exempt_absent", "go"),
        ("", "servers", "real servers"),
        (missing, "servers", "server 9.1.0"),
        (&format!("echo 9.0.3; {missing}"), "servers", "server 9.1.0"),
    ] {
        let (code, line) = run_strictly(&format!("CI=1 SERVERS='{servers}'"), step);
        assert_eq!(code, 1, "{line}");
        assert!(
            line.starts_with("FAILED") && line.contains(absent),
            "{line}"
        );

        let (code, line) = run_strictly(&format!("SERVERS='{servers}'"), step);
        assert_eq!(code, 0, "{line}");
        assert!(line.contains(&format!("are absent: {absent}")), "{line}");
    }

    assert_eq!(run_strictly("CI=1 SERVERS='echo 9.1.0'", "servers").0, 0);
    assert_eq!(
        run_strictly("SERVERS='echo 9.0.3; kill $$'", "servers").0,
        1
    );
}

/// A machine without Clippy, on which only `$INSTALLER` works.
const COMPONENT_SCRIPT: &str = r#"
    set -euo pipefail
    . .ci/steps.sh
    target=$scratch
    cargo() { [ "$1" = fetch ] || { [ -e "$target/added" ] && echo "$@"; }; }
    rustc() { echo rustc 1.91.0; }
    rustup() { [ "$INSTALLER" = rustup ] && touch "$target/added"; }
    micromamba() {
        [ "$INSTALLER" = conda ] || return
        mkdir -p "$5/bin"
        printf '#!/bin/sh\necho "$@"\n' > "$5/bin/cargo-clippy"
        chmod +x "$5/bin/cargo-clippy"
    }
    lanes=(lints)
    step_lints() { cargo_component clippy clippy --workspace; }
    run_steps
"#;

#[test]
fn in_ci_an_absent_component_is_installed_or_fails_the_run() {
    for (variables, expected_code, expected_text) in [
        ("CI=1 INSTALLER=rustup", 0, "clippy --workspace"),
        ("CI=1 INSTALLER=conda", 0, "clippy --workspace"),
        ("CI=1 INSTALLER=none", 1, "FAILED after in: lints"),
        ("INSTALLER=rustup", 0, "they are absent: cargo clippy"),
    ] {
        let (code, text) = run_script(root(), &format!("{variables}{COMPONENT_SCRIPT}"), &[]);
        assert_eq!(code, Some(expected_code), "{variables}: {text}");
        assert!(text.contains(expected_text), "{variables}: {text}");
    }
}

/// Runs the text of `.ci/lint` in a new repository, without any linter or installer in `PATH`.
const LINT_SCRIPT: &str = r#"
    set -e
    git init --quiet
    mkdir .ci bin
    echo "$1" > .ci/lint
    echo .ci/lint > .ci/lint-exempt
    echo /bin > .gitignore
    for tool in bash dirname git grep head realpath sed tr; do
        ln -s "$(command -v $tool)" bin
    done
    CI=$2 PATH=$PWD/bin bash .ci/lint
"#;

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs GNU `realpath`")]
fn an_absent_script_linter_is_skipped_only_outside_ci() {
    for (ci, expected) in [("true", 1), ("", 77)] {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let (code, text) = run_script(&folder, LINT_SCRIPT, &[&read(".ci/lint"), ci]);
        assert_eq!(code, Some(expected), "{text}");
        assert!(text.contains("lychee could not be installed"), "{text}");
    }
}

const LANES_SCRIPT: &str = r#"
    set -euo pipefail
    . .ci/steps.sh
    cargo() { :; }
    rustc() { :; }
    target=$scratch
    lanes=("reads" "writes breaks" "dies after")
    mkfifo "$target/pipe"
    step_reads() { timeout 60 cat "$target/pipe"; }
    step_writes() { echo "a message" | timeout 60 tee "$target/pipe" > /dev/null; }
    step_breaks() { false; echo "went on"; }
    step_dies() { read -r _ _ _ lane _ < /proc/self/stat; kill -KILL "$lane"; }
    step_after() { :; }
    run_steps "$@"
"#;

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc and `timeout`")]
fn lanes_run_at_once_and_a_failed_or_killed_one_is_reported() {
    let (code, text) = run_script(root(), LANES_SCRIPT, &["reads", "writes", "breaks"]);
    assert_eq!(code, Some(1), "{text}");
    assert!(
        text.contains("a message") && !text.contains("went on"),
        "{text}"
    );
    let end = "reads passed writes passed breaks FAILED with exit code 1 \
               ci: FAILED after in: breaks; ONLY: reads writes breaks";
    assert!(text.ends_with(end), "{text}");
    let (code, text) = run_script(root(), LANES_SCRIPT, &["reads", "writes", "dies", "after"]);
    assert_ne!(code, Some(0), "{text}");
    assert!(text.ends_with("unfinished: dies after"), "{text}");
}

const GATE_SCRIPT: &str = r#"
    set -euo pipefail
    . .ci/steps.sh
    cargo() { :; }
    rustc() { :; }
    lanes=(passes)
    checks_one_tree=true
    step_passes() { $ACTION; }
    run_steps
"#;

/// Creates a repository whose one commit has the step runner.
fn repository_with_runner() -> TempDir {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let create = r#"set -e; mkdir .ci; echo "$1" > .ci/steps.sh; echo /target > .gitignore
        touch tracked; git init; git add .; git -c user.name=a -c user.email=a@b commit -m a"#;

    let (code, text) = run_script(&folder, create, &[&read(".ci/steps.sh")]);
    assert_eq!(code, Some(0), "{text}");
    folder
}

#[test]
fn a_gate_fails_if_its_files_change_meanwhile() {
    let folder = repository_with_runner();
    for (action, expected, end) in [
        ("touch untracked", 1, "THE FILES CHANGED MEANWHILE"),
        ("true", 0, "with changes"),
        ("rm tracked", 1, "THE FILES CHANGED MEANWHILE"),
    ] {
        let (code, text) = run_script(&folder, &format!("ACTION='{action}'{GATE_SCRIPT}"), &[]);
        assert_eq!(code, Some(expected), "{text}");
        assert!(text.ends_with(end), "{text}");
    }
}

#[test]
fn each_step_of_a_script_is_listed_once() {
    for path in [
        ".ci/run",
        ".ci/distribution",
        ".ci/gates/core",
        ".ci/gates/deployments",
        ".ci/gates/real",
    ] {
        let script = read(path);
        let functions = script.lines().filter_map(|line| line.strip_suffix("() {"));
        let mut defined = Vec::from_iter(functions.filter_map(|name| name.strip_prefix("step_")));

        let lists = ["\nlanes=(", "\noptional_steps=("].iter();
        let lists = lists.filter_map(|start| script.split_once(start)?.1.split(')').next());
        let words = lists.flat_map(str::split_whitespace);
        let mut listed = Vec::from_iter(words.map(|word| word.trim_matches('"')));

        defined.sort_unstable();
        listed.sort_unstable();
        assert!(!listed.is_empty(), "{path}");
        assert_eq!(listed, defined, "{path}");
    }
}

/// A Cargo that prints its arguments, reports `$PASSED` tests, and exits with `$CODE`.
const LARGE_SCRIPT: &str = r#"
    set -euo pipefail
    . .ci/steps.sh
    cargo() { [ "$1" = fetch ] || { echo "$@"; echo "test result: ok. $PASSED passed"; return "$CODE"; }; }
    rustc() { :; }
    lanes=(tests)
    step_tests() {
        printf 'test %s ... ignored, %s: why\n' a::one "$MARK" b::two slow c::three "$MARK" > "$scratch/log"
        run_large_tests "$scratch/log" || exit
    }
    run_steps
"#;

#[test]
fn every_large_test_must_run_and_pass() {
    for (variables, expected_code, expected_text) in [
        (
            "MARK=large PASSED=2 CODE=0",
            0,
            "--exact a::one c::three test",
        ),
        ("MARK=large PASSED=2 CODE=101", 1, "exit code 101"),
        (
            "MARK=large PASSED=1 CODE=0",
            1,
            "only 1 of 2 large tests ran",
        ),
        ("MARK=big PASSED=0 CODE=0", 1, "names no large test"),
    ] {
        let (code, text) = run_script(root(), &format!("{variables}{LARGE_SCRIPT}"), &[]);
        assert_eq!(code, Some(expected_code), "{variables}: {text}");
        assert!(text.contains(expected_text), "{variables}: {text}");
    }
}

/// Runs `.ci/test-selected` with a Cargo that has run `a::one` and has ignored `b::two`.
const SELECTING_SCRIPT: &str = r#"
    cargo() {
        printf 'test %s\n' 'a::one ... ok' 'b::two ... ignored, large: why' 'result: ok. 1 passed'
        return "${CODE:-0}"
    }
    export -f cargo
    .ci/test-selected --test cli -- "$@"
"#;

#[test]
fn each_filter_must_select_a_test_that_runs() {
    for (variables, arguments, expected_code, expected_text) in [
        ("", "--ignored a:: --skip gone", 0, "1 passed"),
        ("export CODE=101", "a::", 101, "1 passed"),
        ("", "a:: two", 1, "no test that matches two has run"),
        ("", "renamed", 1, "no test that matches renamed has run"),
        ("", "--ignored", 1, "no filter"),
    ] {
        let script = format!("{variables}{SELECTING_SCRIPT}");
        let arguments: Vec<&str> = arguments.split(' ').collect();
        let (code, text) = run_script(root(), &script, &arguments);
        assert_eq!(code, Some(expected_code), "{arguments:?}: {text}");
        assert!(text.contains(expected_text), "{arguments:?}: {text}");
    }
}

#[test]
fn no_script_or_workflow_selects_tests_with_cargo_alone() {
    let mut commands = 0;
    for folder in [".ci", ".ci/gates", ".github/workflows"] {
        for entry in std::fs::read_dir(root().join(folder)).expect("a folder") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                continue;
            }

            let text = std::fs::read_to_string(&path).expect("a text file");
            for line in text.replace("\\\n", " ").lines() {
                let Some((_, arguments)) = line.split_once("cargo test -") else {
                    continue;
                };
                commands += 1;
                assert!(!has_filter(arguments), "{}: {line}", path.display());
            }
        }
    }
    assert!(commands > 0);
}

/// Returns whether the arguments of `cargo test` have a word that is neither an option nor its value.
fn has_filter(arguments: &str) -> bool {
    let command = arguments.split('|').next().unwrap_or_default();
    let words: Vec<&str> = command.split_whitespace().collect();
    words.windows(2).any(|pair| {
        let is_value = ["--test", "-test", "--skip"].contains(&pair[0]);
        pair[1].starts_with(char::is_alphabetic) && !is_value
    })
}

#[test]
fn a_topic_without_a_decided_case_fails_a_script() {
    for (topics, decided, expected_code) in [("ab", "bac", 0), ("ab", "a", 1), ("", "a", 1)] {
        let script = format!(
            "cd tests && python3 -B -c 'import decided; \
             exit(not decided.has_decided_each(\"{topics}\", \"{decided}\"))'"
        );
        let (code, text) = run_script(root(), &script, &[]);
        assert_eq!(code, Some(expected_code), "{topics}: {text}");
        assert_eq!(text.contains("FAILED"), expected_code == 1, "{text}");
    }
}
