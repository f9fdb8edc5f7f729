//! Signals that end `rebound test` before its last run.

use std::io::{BufRead, BufReader};
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::Value;

use crate::support::program::{Lab, binary};

/// Computes without end at its first `READONLY`, which `planned` causes and `lost-reply` does not.
const PROGRAM: &str = r#"
import os, socket, time
end, link = time.time() + float(os.environ["REBOUND_SECONDS"]), None
while time.time() < end:
    try:
        link = link or socket.create_connection(("localhost", 6379))
        link.sendall(f"SET key {time.time()}\r\n".encode())
        is_refused = link.recv(100).startswith(b"-READONLY")
        while is_refused:
            pass
    except OSError:
        link = None
    time.sleep(0.5)
"#;

#[test]
#[ignore = "large: starts two tests"]
fn a_signal_ends_the_current_run_and_keeps_the_rows_that_have_overtaken_it() {
    let lab = Lab::empty();
    lab.write("client.py", PROGRAM);
    let arguments = "test --json --version 9.1 --jobs 2 --max-time 0 --failover planned,lost-reply \
                     -- python3 -S client.py";

    for (signal, status) in [
        (Signal::INT, (Some(3), None)),
        (Signal::TERM, (None, Some(15))),
    ] {
        let mut command = Command::new(binary());
        command.current_dir(lab.path("."));
        command.args(arguments.split_whitespace());
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.process_group(0).spawn().expect("it starts");

        let mut messages = BufReader::new(child.stderr.take().expect("a pipe"));
        let mut line = String::new();
        messages.read_line(&mut line).expect("a line");
        assert_eq!(line, "rebound: lost-reply: ok\n");

        // A terminal and `timeout` signal the whole group.
        let signalled_at = Instant::now();
        kill_process_group(Pid::from_child(&child), signal).expect("a signal");
        let ended = child.wait_with_output().expect("it ends");
        assert!(signalled_at.elapsed() < Duration::from_secs(5));
        assert_eq!((ended.status.code(), ended.status.signal()), status);

        let report: Value = serde_json::from_slice(&ended.stdout).expect("JSON");
        let [planned, lost_reply] = [0, 1].map(|row| &report["programs"][0]["failovers"][row]);
        assert_eq!(planned["runs"], 0, "{planned}");
        assert_eq!(lost_reply["result"], "ok", "{lost_reply}");
    }
}
