//! Programs that are not servers or that misbehave: each gets one message and leaves nothing
//! behind.

use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use super::Workspace;

/// Runs a scenario that must fail with one message, and returns that.
fn refusal(workspace: &Workspace, server: &Path) -> String {
    let output = workspace.run("run handover-slow", server);
    let stderr = String::from_utf8(output.stderr).unwrap();
    let messages: Vec<&str> = stderr
        .lines()
        .filter(|line| !line.contains("warning:"))
        .collect();
    assert_eq!(
        (output.status.code(), messages.len()),
        (Some(2), 1),
        "{stderr}"
    );
    assert_eq!(
        (workspace.run_directories(), workspace.servers_running()),
        (0, 0)
    );
    messages[0].to_owned()
}

fn refusal_of(mode: &str, link: &str) -> String {
    let workspace = Workspace::new();
    refusal(&workspace, &workspace.fake_server(mode, link))
}

#[test]
fn a_file_that_is_no_server_is_refused() {
    let workspace = Workspace::new();
    workspace.write("notes.txt", "text");
    for (server, expected) in [
        ("no-such-server", "is not in PATH"),
        ("no-such-server", "apt install valkey-server"),
        ("./missing", "cannot be read"),
        ("/", "is not a file"),
        ("./notes.txt", "could not be started"),
        ("true", "is not a Valkey or Redis server"),
        ("old=true", "add --server PATH"),
    ] {
        let message = refusal(&workspace, server.as_ref());
        assert!(message.contains(expected), "{server}: {message}");
    }
}

#[test]
fn a_server_that_does_not_load_the_library_is_refused() {
    assert!(refusal_of("hidden", "-O0").contains("must be dynamically linked"));
}

#[test]
fn a_server_that_exits_at_start_up_is_quoted() {
    let message = refusal_of("exit", "-rdynamic");
    assert!(
        message.contains("exited with code 3 at start-up") && message.contains("moon phase"),
        "{message}"
    );
}

#[test]
fn a_low_limit_on_open_files_works_or_is_named() {
    let workspace = Workspace::new();
    let server = workspace.fake_server("exit", "-rdynamic");
    for (limit, expected) in [(900, "moon phase"), (64, "`ulimit -n`")] {
        let script = format!("ulimit -n {limit} && exec \"$0\" run handover-slow --server \"$1\"");
        let output = Command::new("sh")
            .args(["-c", &script, crate::support::program::binary()])
            .arg(&server)
            .output();
        let stderr = String::from_utf8(output.unwrap().stderr).unwrap();
        assert!(stderr.contains(expected), "{limit}: {stderr}");
    }
}

#[test]
fn a_server_that_floods_its_log_is_stopped() {
    assert!(refusal_of("flood", "-rdynamic").contains("MiB to its log"));
}

#[test]
#[ignore = "slow: spins for ten seconds"]
fn a_server_that_spins_is_stopped() {
    assert!(refusal_of("spin", "-rdynamic").contains("endless loop"));
}

#[test]
#[ignore = "large: waits out the time limit of two servers that hang"]
fn a_server_that_waits_forever_at_start_up_is_reported() {
    let message = refusal_of("deadlock", "-rdynamic");
    assert!(
        message.contains("did not answer INFO") && message.contains("taking the lock"),
        "{message}"
    );
    // This wait is in the real kernel.
    assert!(refusal_of("flock", "-rdynamic").contains("hangs: all of its threads wait"));
}

#[test]
#[ignore = "needs the C compiler's AddressSanitizer"]
fn a_sanitizer_report_is_quoted_with_named_frames() {
    let flags = "-rdynamic -g -fsanitize=address -fno-omit-frame-pointer";
    for flags in [flags, &format!("{flags} -static-libasan")] {
        let message = refusal_of("use-after-free", flags);
        assert!(
            message.contains("AddressSanitizer: heap-use-after-free on address")
                && message.contains("Stack: read_freed (fake.c:")
                && message.contains("Freed in main (fake.c:"),
            "{message}"
        );
    }
}

#[test]
fn a_search_keeps_the_scenario_of_a_failed_run() {
    let workspace = Workspace::new();
    let server = workspace.fake_server("exit", "-rdynamic");
    let search = "sweep handover-slow --swarm --seeds 7..9 --keep finds";
    for (command, expected) in [
        (search, "rebound run finds/failed-run.json --seed 7"),
        ("run finds/failed-run.json --seed 7", "exited with code 3"),
    ] {
        let output = workspace.run(command, &server);
        let stderr = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(2), "{stderr}");
        assert!(
            stderr.contains("moon phase") && stderr.contains(expected),
            "{stderr}"
        );
    }
}

#[test]
fn a_call_that_is_not_simulated_is_named() {
    assert!(refusal_of("exec", "-rdynamic").contains("system call execve"));
}

#[test]
fn raw_system_calls_reach_nothing_real() {
    let workspace = Workspace::new();
    let server = workspace.fake_server("raw", "-rdynamic");
    let message = refusal(&workspace, &server);
    // 20,454 days after 1970 is 1 January 2026.
    assert!(
        message.contains("days=20454 ") && message.contains("udp=-1 outside=-1"),
        "{message}"
    );
    assert!(!message.contains("random=0 "), "{message}");
    assert_eq!(refusal(&workspace, &server), message);
}

#[test]
fn a_temporary_directory_that_cannot_be_written_is_named() {
    let workspace = Workspace::new();
    let mut command = workspace.command(
        "run handover-slow",
        &workspace.fake_server("exit", "-rdynamic"),
    );
    let output = command
        .env("TMPDIR", workspace.path().join("missing"))
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(2));
    assert!(
        String::from_utf8_lossy(&output.stderr).contains("set TMPDIR"),
        "{output:?}"
    );
}

#[test]
fn the_model_refuses_a_step_that_needs_real_servers() {
    let workspace = Workspace::new();
    let step = r#"{"at": "1s", "do": {"jump_clock": {"node": "a", "back": "3s"}}}"#;
    workspace.write(
        "s.json",
        &format!(r#"{{"name": "s", "nodes": [{{"name": "a"}}], "timeline": [{step}]}}"#),
    );
    let mut command = Command::new(crate::support::program::binary());
    let output = command
        .current_dir(workspace.path())
        .args(["run", "s.json"])
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(2));
    assert!(
        String::from_utf8_lossy(&output.stderr).contains("timeline[0]"),
        "{output:?}"
    );
}

fn wait_until(what: &str, holds: impl Fn() -> bool) {
    for _ in 0..6_000 {
        if holds() {
            return;
        }
        std::thread::sleep(Duration::from_millis(10));
    }
    panic!("waited in vain until {what}");
}

/// Starts a run whose server spins, and sends Rebound a signal.
fn signalled(workspace: &Workspace, signal: Signal) -> Child {
    let mut command = workspace.command(
        "run handover-slow",
        &workspace.fake_server("spin", "-rdynamic"),
    );
    let child = command.stderr(Stdio::piped()).spawn().unwrap();
    // The probe with `--version` runs in the run's directory itself, and a node one below it.
    let has_node = |run: PathBuf| ["old", "new"].iter().any(|node| run.join(node).exists());
    wait_until("a node runs", || {
        workspace
            .path()
            .read_dir()
            .unwrap()
            .flatten()
            .any(|entry| has_node(entry.path()))
            && workspace.servers_running() > 0
    });
    kill_process(Pid::from_child(&child), signal).unwrap();
    child
}

#[test]
fn no_server_outlives_rebound() {
    for signal in [Signal::INT, Signal::TERM, Signal::KILL] {
        let workspace = Workspace::new();
        let output = signalled(&workspace, signal).wait_with_output().unwrap();
        if signal == Signal::INT {
            assert_eq!(output.status.code(), Some(130));
            assert!(String::from_utf8_lossy(&output.stderr).contains("interrupted"));
        } else {
            assert_eq!(output.status.signal(), Some(signal.as_raw()));
        }
        wait_until("the server is gone", || workspace.servers_running() == 0);
        // After `SIGKILL` the next run removes the directory, which `refusal` checks.
        assert_eq!(
            workspace.run_directories(),
            usize::from(signal == Signal::KILL)
        );
        refusal(&workspace, "true".as_ref());
    }
}
