//! A `rebound serve` process in the background, and connections to it.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use crate::support::program::Lab;

/// Returns a folder with `s.json`: a primary and its replica for ten minutes, with `changes`
/// applied.
pub fn lab(changes: Value) -> Lab {
    let mut scenario = json!({
        "name": "s",
        "version": "8.0.1",
        "nodes": [{"name": "old"}, {"name": "new", "replica_of": "old"}],
        "phases": {"load_until": "10m"},
        "checks": {"no-primary": {"enabled": false}, "connection-storm": {"enabled": false}},
    });
    for (field, value) in changes.as_object().expect("an object") {
        scenario[field] = value.clone();
    }
    let lab = Lab::new();
    lab.write("s.json", &scenario.to_string());
    lab
}

pub struct Serving {
    child: Child,
    stdout: BufReader<ChildStdout>,
    pub addresses: Value,
}

impl Serving {
    pub fn start(lab: &Lab, arguments: &[&str]) -> Serving {
        let mut child = Command::new(crate::support::program::binary())
            .current_dir(lab.path(""))
            .args(["serve", "s.json", "--format", "json"])
            .args(arguments)
            .stdout(Stdio::piped())
            .spawn()
            .expect("the program");
        let mut stdout = BufReader::new(child.stdout.take().expect("a pipe"));
        let addresses = serde_json::from_str(&line(&mut stdout)).expect("the addresses");
        Serving {
            child,
            stdout,
            addresses,
        }
    }

    pub fn address(&self, node: usize) -> &str {
        self.addresses["nodes"][node]["address"]
            .as_str()
            .expect("an address")
    }

    pub fn connect(&self, node: usize) -> Connection {
        Connection::to(self.address(node)).expect("a connection")
    }

    /// Sends `signal`, and returns the exit code and the report.
    pub fn stop(self, signal: Signal) -> (Option<i32>, Value) {
        kill_process(Pid::from_child(&self.child), signal).expect("a process");
        self.wait()
    }

    /// Waits for the process to exit, and returns the exit code and the report.
    pub fn wait(mut self) -> (Option<i32>, Value) {
        let report = serde_json::from_str(&line(&mut self.stdout)).unwrap_or_default();
        (self.child.wait().expect("an end").code(), report)
    }
}

impl Drop for Serving {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns the next line, or an empty string at the end of the stream.
fn line(from: &mut BufReader<impl Read>) -> String {
    let next = from.lines().next();
    next.and_then(Result::ok).unwrap_or_default()
}

pub struct Connection(pub BufReader<TcpStream>);

impl Connection {
    pub fn to(address: &str) -> Option<Connection> {
        let stream = TcpStream::connect(address).ok()?;
        stream
            .set_read_timeout(Some(Duration::from_secs(60)))
            .ok()?;
        Some(Connection(BufReader::new(stream)))
    }

    /// Sends `text`, and returns whether that succeeded.
    pub fn send(&mut self, text: &str) -> bool {
        self.0.get_mut().write_all(text.as_bytes()).is_ok()
    }

    pub fn line(&mut self) -> String {
        line(&mut self.0)
    }

    /// Sends `request`, and returns the first line of the reply.
    pub fn ask(&mut self, request: &str) -> String {
        self.send(&format!("{request}\r\n"));
        self.line()
    }
}
