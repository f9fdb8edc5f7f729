//! `--transparent` and `--write`. The same command outside the simulation is the independent truth.

use serde_json::Value;

use crate::all_parts::rows::{replay_commands, replayed};
use crate::sampling::each_in_ci;
use crate::support::program::{Ended, Lab};

const TEST: &str = "rebound test --on-request --version 9.1";

/// The start of a script, with functions that send to the control address and read from the servers.
const PRELUDE: &str = r#"#!/bin/bash
ask() { exec 3<>/dev/tcp/${REBOUND_CONTROL/://}; echo "$*" >&3; read <&3; }
get() { exec 4<>/dev/tcp/$REBOUND_HOST/6379; echo GET a >&4; read <&4; }
"#;

const CRASH: &str = "ask FAILOVER crash; ask WAIT-RECOVERED; get";

fn lab_with(script: &str) -> Lab {
    let lab = Lab::empty();
    lab.write("suite.sh", &format!("{PRELUDE}{script}\n"));
    lab
}

fn run(lab: &Lab, options: &str) -> Ended {
    lab.shell(&format!("{TEST} --transparent {options} -- bash suite.sh"))
}

#[test]
fn a_command_without_a_failover_behaves_as_it_does_outside() {
    for ending in ["exit 0", "exit 101", "kill -KILL $$"] {
        let lab = lab_with(&format!(
            r"pwd -P; echo $REDIS_URL; echo warning >&2; printf '\e[32m\x16\xff\t \r\n\nend'; {ending}"
        ));
        let observe = |wrapper: &str| {
            let command = format!("REDIS_URL=redis://db {wrapper} bash suite.sh >out 2>err");
            lab.shell(&format!("{command}; echo $?; od -c out; cat err; ls"))
                .stdout
        };

        assert_eq!(observe(""), observe(&format!("{TEST} --transparent --")));
    }
}

#[test]
fn a_failover_is_judged_and_reported_on_standard_error() {
    let lab = lab_with(&format!("{CRASH}; echo PASS"));
    for (options, code) in [("", 0), ("--max-outage 1ms", 1)] {
        let ended = run(&lab, options);

        assert_eq!(ended.code, code, "{}", ended.stderr);
        assert_eq!(ended.stdout, "PASS\n");
        assert!(ended.stderr.contains("crash"), "{}", ended.stderr);
        assert!(!ended.stderr.contains("PASS"), "{}", ended.stderr);
    }
}

#[test]
fn a_failover_that_never_happened_does_not_pass() {
    let cases = [
        ("ask FAILOVER crsh", 3),
        ("ask FAILOVER crash AFTER INCR", 1),
        ("ask TEST one; ask FAILED wrong", 1),
        ("ask FAILOVER crash; ask WAIT-RECOVERED", 3),
        // These never meant to ask for one.
        ("ask TEST one", 0),
        ("true", 0),
    ];
    for (script, code) in each_in_ci(4, cases) {
        let ended = run(&lab_with(script), "");
        assert_eq!(ended.code, code, "{script}: {}", ended.stderr);
        assert_eq!(ended.stderr.is_empty(), code == 0, "{script}");
    }
}

#[test]
fn only_the_named_paths_are_copied_back() {
    let lab = lab_with(
        "mkdir -p coverage/html; echo new | tee coverage/html/sort.js out.json coverage.txt; exit 1",
    );
    lab.write("coverage/html/sort.js", "old");
    lab.write("coverage/other", "old");

    let ended = run(&lab, "--write coverage/ --write ./out.json --write typo");

    assert_eq!(ended.code, 1, "{}", ended.stderr);
    assert_eq!(lab.read("coverage/html/sort.js"), "new\n");
    assert_eq!(lab.read("coverage/other"), "old");
    assert_eq!(lab.read("out.json"), "new\n");
    assert!(!lab.path("coverage.txt").exists());
    assert_eq!(ended.stderr.lines().count(), 1, "{}", ended.stderr);
    assert!(ended.stderr.ends_with("/typo\n"), "{}", ended.stderr);
}

#[test]
fn a_replaced_link_is_not_followed() {
    let lab = lab_with("rm out/latest; echo new > out/latest");
    lab.write("precious", "old");
    lab.shell("mkdir out; ln -s ../precious out/latest");

    let ended = run(&lab, "--write out");

    assert_eq!(ended.code, 2, "{}", ended.stderr);
    assert_eq!(lab.read("precious"), "old");
}

#[test]
fn secrets_stay_masked_in_output_and_text_files() {
    let lab = lab_with(r"echo $TOKEN | tee text; printf '\0%s' $TOKEN > binary");

    let ended = run(&lab, "--env TOKEN=hunter2-secret --write .");

    assert_eq!(ended.stdout, "${TOKEN}\n");
    assert_eq!(lab.read("text"), "${TOKEN}\n");
    assert_eq!(lab.read("binary"), "\0hunter2-secret");
}

#[test]
fn the_replay_outlives_the_directory_of_go() {
    let lab = lab_with(&format!(
        r#"{CRASH}; cat testdata; [ -z "$1" ] || echo covered > "${{1#*=}}" || exit 2; exit 7"#
    ));
    lab.write("orders/testdata", "from the package\n");

    let ended = lab.shell(&format!(
        "work=$PWD/go-build123/b001; install -D suite.sh $work/orders.test; cd orders
         {TEST} --transparent -- $work/orders.test -test.coverprofile=$work/_cover_.out"
    ));
    assert_eq!(lab.read("go-build123/b001/_cover_.out"), "covered\n");
    std::fs::remove_dir_all(lab.path("go-build123")).unwrap();

    let replay = replayed(&lab, replay_commands(&ended.stderr)[0]).to_string();
    assert!(
        replay.contains("code 7. Its last message was: from the package"),
        "{replay}"
    );
    assert!(ended.stderr.contains("-test.coverprofile=/_tmp/"));
}

#[test]
fn the_replay_has_the_variables_of_a_package_but_no_token() {
    let lab = lab_with(&format!("{CRASH}; echo $CARGO_MANIFEST_DIR"));

    let ended = lab.shell(&format!(
        "CARGO_MANIFEST_DIR=/shop CARGO_REGISTRY_TOKEN=hunter2 \
         {TEST} --transparent --json -- bash suite.sh"
    ));
    assert_eq!(ended.stdout, "/shop\n");
    assert!(!ended.stderr.contains("hunter2"));

    let report: Value = serde_json::from_str(&ended.stderr).unwrap();
    let replay = replayed(&lab, report["replay"].as_str().unwrap());
    assert_eq!(replay["trace_hash"], report["trace_hash"]);
}

#[test]
fn the_last_message_has_text_and_no_colours() {
    let lab = lab_with(&format!(
        r"{CRASH}; printf '\e[1;31mbroken\e[m\n\e[0m\e[0m'; exit 1"
    ));

    let report = run(&lab, "").stderr.replace('\n', " ");

    assert!(report.contains("was: broken "), "{report}");
}

#[test]
fn a_warning_reaches_the_console_of_go() {
    let lab = lab_with("ask FAILOVER frozen-primary; get");

    // Like `go test`, this parent discards the output of a test binary that passes.
    let ended = lab.shell(&format!(
        "install -D suite.sh go-build1/b001/a.test; cp $(command -v bash) go
         ./go -c '{TEST} --mode standalone --transparent -- go-build1/b001/a.test >/dev/null 2>&1; echo ok $?' 2>&1 | cat"
    ));

    let lines: Vec<&str> = ended.stdout.lines().collect();
    assert!(
        lines[0].starts_with("rebound: warning: in the test, frozen-primary"),
        "{lines:?}"
    );
    assert_eq!(lines[1..], ["ok 0"]);
}

#[test]
fn the_time_limit_of_a_runner_is_explained() {
    let lab = lab_with(&format!(
        "{CRASH}; echo 'panic: test timed out after 10m0s'; exit 2"
    ));

    let report = run(&lab, "").stderr.replace('\n', " ");

    assert!(
        report.contains("counts virtual time") && report.contains("-timeout"),
        "{report}"
    );
}
