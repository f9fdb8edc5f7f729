//! Misbehaving clients and signals at any time: other clients are still served, and nothing is left
//! behind.

use std::net::Shutdown;

use rustix::process::Signal;
use serde_json::json;

use super::serving::{Connection, Serving, lab};
use crate::support::program::wait_until;

const FULL: &str = "-ERR max number of clients reached";

/// Returns a request that sets `big` to a megabyte.
fn set_big() -> String {
    format!(
        "*3\r\n$3\r\nSET\r\n$3\r\nbig\r\n$1000000\r\n{}",
        "x".repeat(1_000_000)
    )
}

#[test]
fn partial_requests_half_closes_and_garbage_affect_no_other_client() {
    let lab = lab(json!({}));
    let serving = Serving::start(&lab, &[]);
    let [mut silent, mut half, mut garbled, mut good] = [0; 4].map(|node| serving.connect(node));
    silent.send("*2147483647\r\n$16000000\r\nSE");
    half.send("INCR n\r\n");
    half.0
        .get_ref()
        .shutdown(Shutdown::Write)
        .expect("a connection");
    assert_eq!([half.line(), half.line()], [":1", ""]);
    assert_eq!(
        garbled.ask("*1\r\n?"),
        "-ERR Protocol error: expected '$', got '?'"
    );
    assert_eq!(garbled.ask("PING"), "");
    assert_eq!(good.ask("INCR n"), ":2");
    assert_eq!(serving.stop(Signal::INT).0, Some(0));
}

#[test]
fn a_client_that_never_reads_is_dropped() {
    let lab = lab(json!({}));
    let serving = Serving::start(&lab, &[]);
    let [mut deaf, mut good] = [0; 2].map(|node| serving.connect(node));
    assert_eq!(good.ask(&set_big()), "+OK");
    let dropped = (0..1_000).any(|_| {
        assert_eq!(good.ask("PING"), "+PONG");
        !deaf.send("GET big\r\n")
    });
    assert!(dropped);
}

#[test]
#[ignore = "large: opens 10,000 connections"]
fn ten_thousand_connections_are_rejected_above_the_limit() {
    let lab = lab(json!({}));
    let serving = Serving::start(&lab, &["--max-connections", "50"]);
    let mut held: Vec<Connection> = (0..50).map(|_| serving.connect(0)).collect();
    for _ in 0..10_000 {
        assert_eq!(serving.connect(0).line(), FULL);
    }
    assert!(held.iter_mut().all(|it| it.ask("SET k v") == "+OK"));
    let (code, report) = serving.stop(Signal::INT);
    assert_eq!((code, &report["turned_away"]), (Some(0), &json!(10_000)));
}

#[test]
fn a_session_that_fills_its_memory_ends_inconclusive() {
    let lab = lab(json!({"budget": {"max_memory": 30_000_000}}));
    let serving = Serving::start(&lab, &[]);
    let mut greedy = serving.connect(0);
    assert!((0..20).any(|_| greedy.ask(&set_big()) != "+OK"));
    let (code, report) = serving.wait();
    assert_eq!(code, Some(3));
    assert!(
        report["run"]["findings"]
            .to_string()
            .contains("budget.max_memory")
    );
}

#[test]
fn a_signal_leaves_a_complete_file_or_none() {
    for requests in [0, 1, 30] {
        for signal in [Signal::INT, Signal::HUP, Signal::KILL] {
            let lab = lab(json!({}));
            let serving = Serving::start(&lab, &["--record", "r.json"]);
            let mut connection = serving.connect(0);
            for _ in 0..requests {
                connection.ask("INCR n\r\nINCR n");
            }
            let (code, _) = serving.stop(signal);
            let new_files = std::fs::read_dir(lab.path("")).expect("a folder").count() - 2;
            if signal == Signal::KILL {
                assert_eq!((code, new_files), (None, 0));
            } else {
                assert_eq!(
                    (code, new_files),
                    (Some(if requests == 0 { 4 } else { 0 }), 1)
                );
                assert_eq!(lab.run(&["run", "r.json"]).code, 0);
            }
        }
    }
}

#[cfg(target_os = "linux")]
#[test]
fn serve_and_its_child_exit_when_the_parent_dies() {
    for last_words in ["exit", "kill -KILL $!"] {
        let lab = lab(json!({}));
        lab.shell(&format!(
            "rebound serve s.json -- sh -c 'echo $$ $PPID > pids; exec sleep 100' &> /dev/null &
             for _ in $(seq 6000); do [ -s pids ] || sleep 0.01; done; {last_words}"
        ));
        for pid in lab.read("pids").split_whitespace() {
            // An exited process has no executable, even before it is reaped.
            wait_until("it ends", || {
                std::fs::read_link(format!("/proc/{pid}/exe")).is_err()
            });
        }
    }
}
