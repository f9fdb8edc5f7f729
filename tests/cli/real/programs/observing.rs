//! Reports about programs, against what the programs themselves experienced.

use std::path::Path;
use std::process::Command;

use serde_json::json;

use super::{BUILTIN_SLEEP, ONE_READ, assert_in_order, lab_with, output, report};
use crate::sampling::{each_in_ci, few_or_all};

/// A Bash function that sends a request on a new connection, and waits for the reply's first line.
const SAY: &str = r#"say() { { echo "$1" >&3 && read -r -t 0.2 <&3; } 3<>"/dev/tcp/$REBOUND_HOST/$REBOUND_PORT"; }"#;

/// Runs a script of `tests/ground_truth`, which must succeed, and returns its output.
pub fn ground_truth(script: &str, cases: &str, server: Option<&Path>) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/ground_truth");
    let mut command = Command::new("python3");
    command.arg("-B").arg(folder.join(script));
    command.args([crate::support::program::binary(), "--cases", cases]);
    if let Some(server) = server {
        command.arg("--server").arg(server);
    }
    let ended = command.output().unwrap();
    let text = String::from_utf8_lossy(&ended.stdout) + String::from_utf8_lossy(&ended.stderr);
    assert!(ended.status.success(), "{text}");
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Runs the cases that together have every kind of finding, or a sample of them.
pub fn assert_reports_match_logs(server: Option<&Path>) {
    let (cases, total) = few_or_all(
        ("0,9,71", "3 of 3"),
        ("0,2,6,9,10,11,14,15,18,71,221", "11 of 11"),
    );
    let text = ground_truth("compare.py", cases, server);
    assert_in_order(&text, &[total]);
}

#[test]
#[ignore = "large: runs a Python client in 16 generated scenarios"]
fn a_client_is_blamed_for_its_bugs_and_for_nothing_else() {
    // In cases 162 and 360, a whole shard dies just after a `PUBLISH`, which any node could serve.
    let text = ground_truth("owners.py", "0..14,162,360", None);
    assert_in_order(
        &text,
        &[
            "runs triggered blamed",
            "correct 9 0 0",
            "no-asking 1 1 1",
            "no-timeout 1 1 1",
        ],
    );
}

#[test]
fn reports_match_the_log_of_a_client() {
    assert_reports_match_logs(None);
}

#[test]
fn a_client_program_without_commands_exits_with_4() {
    let lab = lab_with(json!([]));
    lab.write("ping.sh", &ONE_READ.replace("GET k", "PING"));
    let cases = [
        "run s.json -- bash ping.sh",
        "run s.json --program app=true",
        "sweep s.json --seeds 0..2 -- true",
    ];
    for command in each_in_ci(2, cases) {
        assert_in_order(
            &output(&lab, command, 4),
            &["did not read, write or subscribe"],
        );
    }
    output(&lab, "run s.json -- false", 1);
    output(&lab, "run s.json --program operator=true", 0);
}

#[test]
fn refused_connections_are_counted_and_never_called_free_of_errors() {
    let lab = lab_with(json!([{"at": "500ms", "do": {"refuse": {"node": "a", "lasts": "500ms"}}}]));
    let work = r#"for n in {1..15}; do say "SET k $n" 2>/dev/null || ((++failed)); sleep 0.1; done; echo "$failed failed""#;
    lab.write("app.sh", &format!("{BUILTIN_SLEEP}{SAY}\n{work}"));
    let run = output(&lab, "run s.json -- bash app.sh", 0);
    assert_in_order(&run, &["5 refused connections", "| 5 failed"]);
    let sweep = output(&lab, "sweep s.json --seeds 0..1 -- bash app.sh", 0);
    assert!(!(run + &sweep).contains("without an error"));
}

#[test]
fn a_duplicate_is_certain_only_if_the_request_is_unique() {
    let clog = json!({"from": "app", "to": "a", "direction": "backward", "lasts": "150ms"});
    let lab = lab_with(json!([{"at": "500ms", "do": {"clog": clog}}]));
    let lose_reply = "sleep 0.4; echo INCR n >&3; sleep 0.1; exec 3>&-; sleep 0.1";
    lab.write(
        "app.sh",
        &format!("{BUILTIN_SLEEP}{SAY}\n{ONE_READ}; say \"$1\"; {lose_reply}; say 'INCR n'"),
    );
    let unique = output(&lab, "run s.json -v -- bash app.sh 'INCR other'", 1);
    assert_in_order(
        &unique,
        &["duplicate-write", "key is \"n\"", "1 executed twice"],
    );
    let repeated = output(&lab, "run s.json -v -- bash app.sh 'INCR n'", 3);
    assert_in_order(
        &repeated,
        &["a duplicate or a new command", "0 to 1 executed twice"],
    );
}

#[test]
fn a_connection_for_each_request_and_an_idle_pop_are_healthy() {
    let lab = lab_with(json!([]));
    let work = r#"echo BRPOP jobs 0 >&3; for n in {1..70}; do say "SET k $n"; done"#;
    lab.write("app.sh", &format!("{SAY}\n{ONE_READ}; {work}"));
    let run = report(&lab, "run s.json -- bash app.sh");
    assert_eq!(
        json!([
            run["verdict"],
            run["commands"]["unfinished"],
            run["outages"]
        ]),
        json!(["clean", 0, null])
    );
}

#[test]
fn a_write_whose_reply_was_never_read_is_not_acknowledged() {
    let lab = super::lossy_failover();
    lab.write(
        "app.sh",
        &format!("{ONE_READ}; sleep 0.6; echo SET k v >&3; $1 <&3; sleep 1"),
    );
    for (then, lost) in [("read", 1), ("true", 0)] {
        let run = report(&lab, &format!("run s.json -- bash app.sh {then}"));
        assert_eq!(run["writes"]["lost"], lost, "{run}");
    }
}
