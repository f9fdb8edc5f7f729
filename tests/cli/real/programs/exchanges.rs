//! A report quotes the requests, replies and dials at which a client stopped making progress.

use serde_json::{Value, json};

use super::{assert_in_order, output, report};
use crate::support::program::Lab;

const TEST: &str = "test --version 9.1 --mode cluster --duration 5s --extra-runs 0";
const PROGRAM: &str = "python3 -S quoted.py";

fn lab() -> Lab {
    let lab = Lab::empty();
    lab.write("quoted.py", include_str!("quoted.py"));
    let scenario = json!({
        "name": "s",
        "cluster": {},
        "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}],
        "clients": [{"name": "app"}],
        "phases": {"faults_until": "5s", "load_until": "20s"},
        "timeline": [
            {"at": "1100ms", "do": {"crash": {"node": "a"}}},
            {"at": "4s", "do": {"restart": {"node": "a"}}},
        ],
    });
    lab.write("s.json", &scenario.to_string());
    lab
}

fn requests(entry: &Value) -> Vec<&str> {
    let quoted = entry["event"]["requests"]["quoted"].as_array();
    let texts = quoted.into_iter().flatten();
    texts.map(|one| one["request"].as_str().unwrap()).collect()
}

#[test]
fn a_bounce_shows_each_request_in_order_with_the_programs_own_count() {
    let lab = lab();
    let options = "--failover slot-migration --set requirepass=tell-nobody --html t.html";
    let result = report(&lab, &format!("{TEST} {options} -- {PROGRAM} late-asking"));
    let failure = &result["programs"][0]["failovers"][0]["failures"][0];
    let diagnosis = &failure["diagnosis"];
    let entries = diagnosis["exchange"]["entries"].as_array().unwrap();

    let asks = format!("asks={}", entries[0]["times"]);
    assert_eq!(diagnosis["execution"]["output_tail"], json!([asks]));
    assert_eq!(entries[1]["event"], json!({"dial": "connected"}));
    assert_eq!(requests(&entries[2])[..2], ["MULTI", "ASKING"]);

    let page = lab.read("t.html");
    assert_in_order(&page, &["class=\"quotation\"", "MULTI, ASKING, GET"]);
    assert!(!page.contains("tell-nobody"));

    let replay = lab.shell(&format!(
        "REBOUND_PASSWORD=tell-nobody {}",
        failure["replay"].as_str().unwrap()
    ));
    assert_in_order(&replay.stdout, &["The traffic behind", "MULTI, ASKING"]);
}

#[test]
fn a_client_that_gives_up_shows_its_last_dials_and_the_restart_that_it_missed() {
    assert_in_order(
        &output(&lab(), &format!("run s.json -- {PROGRAM} gives-up"), 1),
        &[
            "loses its connection to a",
            "dials a: refused (3 times, until",
            "`a` restarts at 4.",
            "and the client never reaches it after that",
            "follows until the end at",
        ],
    );
}

#[test]
fn a_bounce_of_a_modelled_client_counts_each_of_its_redirects() {
    let run = report(&Lab::light(), "run handover-slow --no-advice");
    let found = &run["exchanges"][0];
    let finding = &run["findings"][found["finding"].as_u64().unwrap() as usize];
    let entries = found["exchange"]["entries"].as_array().unwrap();

    let redirects = entries
        .iter()
        .filter(|entry| entry.to_string().contains("-REDIRECT"));
    let counted: u64 = redirects
        .map(|entry| entry["times"].as_u64().unwrap())
        .sum();
    assert_eq!(counted as usize, finding["chain"].as_array().unwrap().len());
}

/// `server` must be able to leave the host out of a redirect.
pub fn check_real_errors(server: &str) {
    let lab = lab();
    let scenario = json!({
        "name": "s",
        "cluster": {},
        "nodes": [{"name": "a"}, {"name": "b"}, {"name": "c"}],
        "clients": [{"name": "app"}],
        "phases": {"faults_until": "1s", "load_until": "1s"},
        "timeline": [{"at": "100ms", "do": {"command": {"node": "a", "run": ["CLUSTER FORGET a"]}}}],
    });
    lab.write("s.json", &scenario.to_string());
    let program =
        "bash -c 'exec 3<>/dev/tcp/$REBOUND_HOST/$REBOUND_PORT; echo GET a >&3; read <&3'";

    let setting = "--set cluster-preferred-endpoint-type=unknown-endpoint";
    let command = format!("rebound replay s.json {setting} --server {server} --all -- {program}");
    let story = lab.shell(&command).stdout;
    assert!(story.contains("receives -MOVED 15495 :6379"), "{story}");
    assert!(story.contains("FORGET a: -ERR I tried hard"), "{story}");
}
