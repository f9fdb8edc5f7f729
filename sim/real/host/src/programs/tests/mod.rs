//! Tests of programs on a machine without a network. They need Python and Bash.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;
use std::sync::LazyLock;

use rebound_engine::{Duration, Time};

use super::*;

/// The path of Python's interpreter. A version manager's wrapper costs more than most of these tests.
static PYTHON: LazyLock<String> = LazyLock::new(|| {
    let script = "import sys; print(sys.executable, end='')";
    let output = Command::new("python3").args(["-c", script]).output();
    String::from_utf8(output.unwrap().stdout).unwrap()
});

fn start_in(directory: &Path, seed: u64, words: &[&str]) -> Result<ProgramMachine, ProgramError> {
    let mut command = ProgramCommand::resolve(words.iter().map(Into::into).collect(), Vec::new())?;
    command.directory = directory.canonicalize().unwrap();
    ProgramMachine::start(
        &command,
        ProgramMachineOptions::new(seed, Ipv4Addr::new(192, 0, 2, 9)),
    )
}

/// Runs a machine until nothing is left to do, and returns its lines and its exit with their times.
fn timed_lines(machine: &mut ProgramMachine) -> Result<Vec<(Time, String)>, ProgramError> {
    let (mut now, mut lines) = (Time::ZERO, Vec::new());
    while now != Time::NEVER {
        for output in machine.run(now)? {
            if let ProgramOutput::Line(line) = output {
                lines.push((now, line));
            } else if let ProgramOutput::Exited(exit) = output {
                lines.push((now, exit.to_string()));
            }
        }
        now = now.max(machine.next_turn());
    }
    Ok(lines)
}

fn lines(machine: &mut ProgramMachine) -> Vec<String> {
    timed_lines(machine)
        .unwrap()
        .into_iter()
        .map(|(_, line)| line)
        .collect()
}

fn start(words: &[&str]) -> ProgramMachine {
    start_in("/".as_ref(), 1, words).unwrap()
}

/// Returns the error of a shell script, after checking that no process outlives its machine.
fn error_of(script: &str) -> String {
    let error = timed_lines(&mut start(&["bash", "-c", script])).unwrap_err();
    assert_eq!(
        fs::read_to_string("/proc/thread-self/children").unwrap(),
        ""
    );
    error.to_string()
}

#[test]
fn a_program_gets_the_answers_of_linux_and_changes_no_real_file() {
    compare_with_linux(include_str!("probe.py"));
}

#[test]
fn local_sockets_files_and_processes_behave_as_on_linux() {
    compare_with_linux(include_str!("machine.py"));
}

#[test]
fn processes_see_the_credentials_signal_sets_and_roots_of_others_as_on_linux() {
    compare_with_linux(include_str!("processes.py"));
}

fn compare_with_linux(probe: &str) {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    fs::create_dir(directory.join("folder")).unwrap();
    let files = [
        ("probe.py", probe),
        ("original", "text"),
        ("folder/inner", "inner"),
    ];
    for (name, text) in files {
        fs::write(directory.join(name), text).unwrap();
    }
    let mut machine = start_in(directory, 1, &[&PYTHON, "probe.py"]).unwrap();
    let simulated = lines(&mut machine);
    assert_eq!(machine.unsupported_calls(), [""; 0]);
    assert_eq!(fs::read_dir(directory).unwrap().count(), files.len());
    for (name, text) in files {
        assert_eq!(fs::read_to_string(directory.join(name)).unwrap(), text);
    }
    drop(machine);

    let on_linux = Command::new(&*PYTHON)
        .arg("probe.py")
        .current_dir(directory)
        .output();
    let expected = String::from_utf8(on_linux.unwrap().stdout).unwrap() + "exited with code 0";
    assert_eq!(simulated, expected.lines().collect::<Vec<_>>());
}

#[test]
fn socket_options_and_states_are_those_of_linux() {
    let arguments = [&PYTHON, "-c", include_str!("sockets.py")];
    let on_linux = Command::new(arguments[0]).args(&arguments[1..]).output();
    let expected = String::from_utf8(on_linux.unwrap().stdout).unwrap() + "exited with code 0";
    assert_eq!(
        lines(&mut start(&arguments)),
        Vec::from_iter(expected.lines())
    );
}

#[test]
fn the_seed_decides_entropy_and_thread_order_and_the_directory_does_not() {
    const SCRIPT: &str = "
import os, threading, time
order, barrier = [], threading.Barrier(8)
def work(number):
    barrier.wait()
    order.append(number)
threads = [threading.Thread(target=work, args=[n]) for n in range(8)]
for thread in threads: thread.start()
for thread in threads: thread.join()
print(order)
print(os.urandom(8), open('/dev/urandom', 'rb').read(8), hash('text'))
print(time.time_ns(), os.getpid(), os.getcwd(), os.stat('.'))";
    let run = |seed, prefix| {
        let directory = tempfile::Builder::new().prefix(prefix).tempdir().unwrap();
        timed_lines(&mut start_in(directory.path(), seed, &[&PYTHON, "-S", "-c", SCRIPT]).unwrap())
            .unwrap()
    };
    let first = run(1, "short");
    assert_eq!(first, run(1, "a much longer name"));
    assert_ne!(first[1].1, run(2, "short")[1].1);
    assert!((2..10).any(|seed| run(seed, "short")[0].1 != first[0].1));
}

#[test]
fn sleeping_and_polling_the_clock_take_virtual_time() {
    const SCRIPT: &str = "
import time
time.sleep(3600)
end = time.time() + 0.5
while time.time() < end: pass";
    let (at, exit) = timed_lines(&mut start(&[&PYTHON, "-c", SCRIPT]))
        .unwrap()
        .remove(0);
    assert_eq!(exit, "exited with code 0");
    assert!(
        (Duration::millis(3_600_499)..Duration::millis(3_600_510)).contains(&at.since(Time::ZERO))
    );
}

#[test]
fn the_environment_has_only_search_paths_and_given_variables() {
    assert!(std::env::var_os("CARGO_MANIFEST_DIR").is_some());
    let command =
        ProgramCommand::resolve(vec!["env".into()], vec![("TOKEN".into(), "made-up".into())])
            .unwrap();
    let options = ProgramMachineOptions::new(1, Ipv4Addr::LOCALHOST);
    let variables = lines(&mut ProgramMachine::start(&command, options).unwrap());
    let has = |start| variables.iter().any(|line| line.starts_with(start));
    assert!(
        has("TOKEN=${TOKEN}") && has("PATH=") && !has("CARGO"),
        "{variables:?}"
    );
    assert!(!format!("{command:?}").contains("made-up"));
}

#[test]
fn the_time_stamp_counter_is_virtual_and_its_trap_keeps_the_fault_handler() {
    const SOURCE: &str = r#"
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#ifdef __aarch64__
#define read_counter() ({ long ticks; asm volatile("mrs %0, cntvct_el0" : "=r"(ticks)); ticks; })
#else
#define read_counter() __builtin_ia32_rdtsc()
#endif
int main(void) {
    sigset_t all, before;
    signal(SIGSEGV, exit);
    sigfillset(&all);
    sigprocmask(SIG_SETMASK, &all, &before);
    unsigned long long start = read_counter();
    sleep(100);
    printf("%llu", (read_counter() - start) / 1000000);
    sigprocmask(SIG_SETMASK, &before, 0);
    return *(volatile int *)8;
}"#;
    // The compiler runs in the simulation too.
    let script = r#"cd "$TMPDIR" && cc -x c - <<< "$0" && exec ./a.out"#;
    assert_eq!(
        lines(&mut start(&["bash", "-c", script, SOURCE])),
        ["100000", "exited with code 11"]
    );
}

#[test]
fn a_loop_that_changes_only_memory_is_not_taken_for_a_spin() {
    const SOURCE: &str = r#"
        #include <pthread.h>
        #include <stdio.h>
        #include <unistd.h>
        long count;
        void *idle(void *unused) { pause(); return unused; }
        int main(void) {
            pthread_t thread;
            pthread_create(&thread, 0, idle, 0);
            sleep(1);
            /* The registers and the flags are the same in every round but the last. */
        #ifdef __aarch64__
            asm volatile(".arch_extension lse; 1: stadd %1, %0; ldrb w9, %2; tbz w9, 3, 1b"
                         : "+Q"(count) : "r"(1L), "Q"(((char *)&count)[3]) : "x9");
        #else
            asm volatile("1: incq %0; testq $0x8000000, %0; jz 1b" : "+m"(count));
        #endif
            printf("%lx", count);
        }"#;
    let script = r#"cd "$TMPDIR" && cc -pthread -x c - <<< "$0" && exec ./a.out"#;
    assert_eq!(
        lines(&mut start(&["bash", "-c", script, SOURCE])),
        ["8000000", "exited with code 0"]
    );
}

#[test]
fn sigterm_interrupts_a_program_that_waits_forever() {
    let mut machine = start(&[&PYTHON, "-c", "import signal; signal.pause()"]);
    assert_eq!(lines(&mut machine), [""; 0]);
    machine.terminate();
    assert_eq!(lines(&mut machine), ["was killed by signal 15"]);
}

#[test]
fn sigterm_reaches_a_program_behind_a_shell() {
    let mut machine = start(&[
        "bash",
        "-c",
        "(trap 'exit 7' TERM; sleep infinity & wait); true",
    ]);
    assert_eq!(lines(&mut machine), [""; 0]);
    machine.terminate();
    assert_eq!(lines(&mut machine), ["exited with code 7"]);
}

#[test]
fn the_machine_has_two_network_interfaces() {
    let script = "import socket; print(socket.if_nameindex(), socket.if_nametoindex('eth0'))";
    assert_eq!(
        lines(&mut start(&[&PYTHON, "-c", script]))[0],
        "[(1, 'lo'), (2, 'eth0')] 2"
    );
}

#[test]
fn unsupported_calls_and_ignored_options_are_listed() {
    const SCRIPT: &str = "
import os, socket
socket.socket().setsockopt(socket.SOL_TCP, socket.TCP_USER_TIMEOUT, 1000)
socket.socket().setsockopt(socket.SOL_TCP, socket.TCP_CORK, 1)
os.chroot('/')";
    let mut machine = start(&[&PYTHON, "-c", SCRIPT]);
    assert!(
        lines(&mut machine)
            .concat()
            .contains("Function not implemented")
    );
    assert_eq!(machine.unsupported_calls(), ["chroot"]);
    let approximations = machine.approximations().join(" ");
    assert!(approximations.contains("TCP_CORK") && !approximations.contains("TCP_USER_TIMEOUT"));
}

#[test]
fn a_file_that_cannot_be_executed_is_explained() {
    use std::os::unix::fs::PermissionsExt;
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("program");
    for (text, mode, expected) in [
        ("#!/bin/sh\n", 0o644, "chmod +x"),
        ("#!/bin/sh\r\n", 0o755, "CRLF"),
        ("print(1)\n", 0o755, "begins with #!"),
    ] {
        fs::write(&path, text).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
        let error = start_in(directory.path(), 1, &[path.to_str().unwrap()])
            .err()
            .unwrap();
        assert!(error.to_string().contains(expected), "{error}");
    }
}

#[test]
#[ignore = "large: must exceed the limits on output and on processes"]
fn floods_of_output_and_of_processes_are_stopped() {
    assert!(error_of("yes").contains("printed more than 100000 lines"));
    assert!(error_of("cat /dev/zero").contains("printed more than 8 MiB"));
    let daemons = "for _ in {1..300}; do (setsid sleep 9 &); done";
    assert!(error_of(daemons).contains("more than 200 processes"));
}

#[test]
#[ignore = "slow: spins for 70 seconds"]
fn endless_computation_is_stopped_with_and_without_system_calls() {
    assert!(error_of("python3 -c 'while True: pass'").contains("for 10 seconds"));
    assert!(
        error_of("python3 -c 'while True: print(sum(range(10**6)))'").contains("for 60 seconds")
    );
}
