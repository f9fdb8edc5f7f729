//! Runs under a seccomp filter like Docker's, and on systems that lack a prerequisite.

use std::path::Path;

use super::{Workspace, assert_has, scripts, server, servers};
use crate::sampling::one_in;

/// Returns the output of a command, which must be the same with and without the filter.
fn output_in_both(workspace: &Workspace, arguments: &str, server: &Path) -> String {
    let [plain, confined] = ["", "./confine docker"].map(|prefix| {
        let mut command =
            workspace.shell_with_confine(&format!("{prefix} \"$REBOUND\" {arguments}"));
        let output = command.arg(server).output().unwrap();
        assert!(
            matches!(output.status.code(), Some(0 | 1 | 3)),
            "{arguments}: {output:?}"
        );
        String::from_utf8(output.stdout).unwrap()
    });
    assert_eq!(plain, confined, "{arguments} on {server:?}");
    plain
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn servers_and_scripts_have_the_same_trace_in_a_container() {
    let workspace = scripts::example_workspace();
    let scenarios = [
        "handover-slow",
        "cluster-failover",
        "sentinel-classic-crash",
    ];
    let scripted = "restart.json --start-script ./start.sh --pre-stop-script ./pre-stop.sh";
    let cases = scenarios.into_iter().zip(servers().into_iter().cycle());
    for (scenario, server) in one_in(3, cases.chain([(scripted, server("9.1.0"))])) {
        let run = format!("run {scenario} --server \"$0\" --format json");
        assert_has(
            &output_in_both(&workspace, &run, &server),
            &["\"trace_hash\""],
        );
    }
}

#[test]
fn a_program_sees_the_same_addresses_and_errors_in_a_container() {
    let workspace = Workspace::new();
    // Docker refuses call 425, `io_uring_setup`, with another error than Rebound.
    let script =
        "cat /proc/self/maps; perl -e 'syscall 425, 0, 0; print \\$x, \" errno \", $! + 0'";
    workspace.write("probe.sh", script);
    let story = output_in_both(&workspace, "replay -- sh probe.sh", "unused".as_ref());
    assert_has(&story, &["[stack]", "SCALAR(0x", "errno 38"]);
}

#[test]
fn a_missing_prerequisite_is_named_with_its_remedy() {
    let workspace = scripts::example_workspace();
    workspace.fake_server("exit", "-rdynamic");
    let [server, program] = ["--server ./exit", "-- true"];
    let hook = "--server ./exit --pre-stop-script ./pre-stop.sh";
    for (prefix, uses, remedy) in [
        ("./confine no-pidfd", [server, program], "Linux 5.3"),
        (
            "./confine no-seccomp",
            [server, program],
            "CONFIG_SECCOMP_FILTER",
        ),
        (
            "./confine no-memory-map",
            [server, program],
            "CONFIG_CHECKPOINT_RESTORE",
        ),
        ("./confine no-counter-trap", [server, program], "Linux 6.12"),
        ("./confine no-ptrace", [hook, program], "SYS_PTRACE"),
    ] {
        for options in uses {
            let line = format!("{prefix} \"$REBOUND\" run clean-failover {options}");
            let output = workspace.shell_with_confine(&line).output().unwrap();
            let message = String::from_utf8_lossy(&output.stderr);
            assert_eq!(
                (output.status.code(), message.lines().count()),
                (Some(2), 1),
                "{line}: {message}"
            );
            assert_has(&message, &[remedy]);
        }
    }
}
