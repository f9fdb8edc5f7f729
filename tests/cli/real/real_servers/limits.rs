//! Servers and programs under the limits of the real and the simulated machine.

use super::{Workspace, assert_has, server};

const LIMIT: &str = "ulimit -v 4000000;";

/// Returns the standard output and the standard error of Rebound after the shell words `prefix`.
fn outputs(workspace: &Workspace, prefix: &str, arguments: &str) -> [String; 2] {
    let line = format!("{prefix} \"$REBOUND\" {arguments}");
    let output = workspace.shell_with_confine(&line).output().unwrap();
    [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap())
}

fn assert_runs_under_limits(workspace: &Workspace, arguments: &str, expected: &str) {
    let run = |prefix: &str| {
        let [report, warning] = outputs(workspace, prefix, arguments);
        assert!(report.contains(expected), "{prefix}: {report}{warning}");
        (report, warning)
    };
    // The machine of this test may itself limit the stack, or be a container.
    let allows_same_addresses = "[ $(ulimit -H -s) = unlimited ] && setarch -R true";
    if workspace
        .shell_with_confine(allows_same_addresses)
        .status()
        .unwrap()
        .success()
    {
        assert_eq!(run(LIMIT), run(""));
        let both = format!("{LIMIT} ulimit -s 8192;");
        let first = run(&both);
        assert_has(&first.1, &["another trace"]);
        assert_eq!(first, run(&both));
    }
    let [_, refusal] = outputs(workspace, &format!("{LIMIT} ./confine docker"), arguments);
    assert_has(&refusal, &["personality", "`ulimit -v unlimited`"]);
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_server_has_the_same_trace_with_limited_virtual_memory() {
    let run = format!(
        "run clean-failover --set pace.closed.think=100ms --json --server {:?}",
        server("9.1.0")
    );
    assert_runs_under_limits(&Workspace::new(), &run, "trace_hash");
}

#[test]
#[ignore = "needs REBOUND_SERVERS"]
fn a_server_refuses_a_stated_rule() {
    let run = format!(
        "run clean-failover --set 'rule=after: forward' --server {:?}",
        server("9.1.0")
    );
    let [report, refusal] = outputs(&Workspace::new(), "", &run);
    assert_eq!(report, "");
    assert_has(&refusal, &["a proposal that no real server has"]);
}

#[test]
fn a_program_has_the_same_addresses_with_limited_virtual_memory() {
    let workspace = Workspace::new();
    workspace.write("probe.sh", "cat /proc/self/maps; echo done");
    assert_runs_under_limits(&workspace, "replay -- sh probe.sh", "[stack]");
}

#[test]
fn a_program_gets_the_stack_that_its_script_asks_for() {
    let workspace = Workspace::new();
    let source = "int main(void) { volatile char frame[40 << 20]; return frame[0] = 0; }";
    workspace.write("deep.c", source);
    let script =
        "for size in 8192 65536 unlimited; do ulimit -s $size; ./deep; echo $size=$?; done";
    workspace.write("deep.sh", script);
    let [story, _] = outputs(&workspace, "cc deep.c -o deep;", "replay -- sh deep.sh");
    assert_has(&story, &["8192=139", "65536=0", "unlimited=0"]);
}

#[test]
fn sanitizers_find_their_options_with_leak_detection_off() {
    let replay = "replay --plain-env ASAN_OPTIONS=exitcode=9 -- grep -aoh 'SAN_[A-Za-z0-9_=]*' /proc/self/environ";
    let [story, _] = outputs(&Workspace::new(), "", replay);
    assert_has(
        &story,
        &["SAN_OPTIONS=detect_leaks=0", "SAN_OPTIONS=exitcode=9"],
    );
}

#[test]
fn a_server_that_prints_without_end_is_refused() {
    let workspace = Workspace::new();
    workspace.write("endless", "#!/bin/sh\nexec yes\n");
    for command in ["run", "conform"] {
        let arguments = format!("{command} clean-failover --server ./endless");
        let [_, message] = outputs(&workspace, "chmod +x endless;", &arguments);
        assert_has(&message, &["more than", "MiB"]);
    }
}
