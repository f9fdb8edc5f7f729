//! The path of a redirected command, which the wire decides. `paths.py` describes the habits.

use serde_json::{Value, json};

use super::resends::cluster;
use super::{assert_in_order, report};
use crate::support::program::Lab;

/// Returns a cluster in which `b` replaces `a` between two turns of the program.
fn lab() -> Lab {
    let mut scenario = cluster();
    scenario["name"] = json!("s");
    scenario["version"] = json!("9.1");
    scenario["clients"] = json!([{"name": "app"}]);
    scenario["phases"] = json!({"faults_until": "2s", "load_until": "5s", "settle_within": "2s"});
    scenario["timeline"] =
        json!([{"at": "1500ms", "do": {"command": {"node": "b", "run": ["CLUSTER FAILOVER"]}}}]);

    let lab = Lab::empty();
    lab.write("s.json", &scenario.to_string());
    lab.write("app.py", include_str!("paths.py"));
    lab
}

fn run(habit: &str) -> Value {
    let command = format!("run s.json --no-advice -- python3 -S app.py {habit}");
    report(&lab(), &command)
}

fn replay(habit: &str) -> String {
    let command =
        format!("rebound replay s.json --all --kind command -- python3 -S app.py {habit}");
    lab().shell(&command).stdout
}

/// Returns the hops, the uncertain ones among them, the bounces and the failed commands.
fn counts(run: &Value) -> [u64; 4] {
    [
        &run["hops"]["total"],
        &run["traffic"][0]["uncertain_hops"],
        &run["bounces"]["total"],
        &run["commands"]["failed"],
    ]
    .map(|count| count.as_u64().unwrap())
}

/// Returns the explanations of the findings that the client owns.
fn client_findings(run: &Value) -> String {
    let findings = run["findings"].as_array().unwrap().iter();
    let owned = findings.filter(|finding| finding["owner"] == "client");
    let explanations: Vec<_> = owned
        .filter_map(|finding| finding["why"].as_str())
        .collect();
    explanations.join("\n")
}

#[test]
fn a_command_that_leaves_its_pipeline_may_ask_the_same_node_once_more() {
    let run = run("restarts");
    assert_eq!(counts(&run), [3, 0, 0, 0]);
    assert_eq!(run["verdict"], "clean", "{run}");

    let parts = [
        "does not follow MOVED 3300, redirect 1 of GET #",
        "from `a` to `b`, but sends the command to `a` again",
        "follows MOVED 3300, redirect 2 of GET #",
    ];
    assert_in_order(&replay("restarts"), &parts);
}

#[test]
fn a_resend_to_the_same_node_is_told_as_one() {
    let parts = [
        "resent the request after 1 redirect, then got another redirect from `a`, and gave up",
        "`a` answered MOVED `b`, but the client sent the command to `a` again.",
    ];
    assert_in_order(&client_findings(&run("returns")), &parts);

    let story = replay("returns");
    assert_in_order(&story, &["to `a` again: BOUNCE (`a` had already"]);
    assert!(!story.contains("back to `b`"), "{story}");
}

#[test]
fn a_resend_to_a_third_node_leads_there() {
    let why = "`a` answered MOVED `b`, but the client sent the command to `c`.";
    assert_in_order(&client_findings(&run("detours")), &[why]);
}

#[test]
fn equal_commands_of_several_callers_each_get_their_own_resend() {
    let run = run("equal");
    let [hops, _, bounces, failed] = counts(&run);
    assert_eq!([hops, bounces, failed], [2, 0, 0]);
    assert_eq!(replay("equal").matches("follows MOVED").count(), 2);
}

#[test]
fn asking_inside_a_transaction_does_not_make_it_another() {
    assert_eq!(counts(&run("transaction")), [1, 0, 0, 0]);
}

#[test]
fn a_resend_that_may_be_the_next_turn_is_uncertain() {
    assert_eq!(counts(&run("drops")), [2, 2, 0, 0]);
    assert_in_order(&replay("drops"), &["sends a new, identical command"]);
}

#[test]
fn a_bounce_that_rests_on_a_guess_blames_no_client() {
    let run = run("hurries");
    let bounce = &run["findings"][0];
    assert_eq!([&bounce["check"], &bounce["owner"]], ["bounce", "unknown"]);
    assert_in_order(bounce["why"].as_str().unwrap(), &["may be new instead"]);
    assert_eq!(client_findings(&run), "");
}

#[test]
fn another_shard_does_not_make_up_for_a_refused_part_of_a_broadcast() {
    let parts = [
        "READONLY",
        "from `a`, and did not send the request to that shard again",
    ];
    assert_in_order(&client_findings(&run("stale")), &parts);

    assert_eq!(counts(&run("fresh")), [1, 0, 0, 0]);
}

#[test]
fn a_stall_does_not_make_the_next_broadcast_look_like_a_resend() {
    let lab = lab();
    let mut scenario: Value = serde_json::from_str(&lab.read("s.json")).unwrap();
    scenario["phases"] = json!({"faults_until": "8s", "load_until": "9s", "settle_within": "2s"});
    scenario["timeline"] = json!([
        {"at": "300ms", "do": {"clog": {"from": "app", "to": "a", "lasts": "5s"}}},
        {"at": "7500ms", "do": {"command": {"node": "b", "run": ["CLUSTER FAILOVER"]}}},
    ]);
    lab.write("s.json", &scenario.to_string());

    let run = report(&lab, "run s.json --no-advice -- python3 -S app.py lags");
    let [.., failed] = counts(&run);
    assert_eq!(failed, 1, "{run}");
}

/// Reports each `DBSIZE` at all primaries as one call, of which two fail before their last part.
const REPORTS_BROADCASTS: &str = r#"
import json, os, socket, time
calls = open(os.environ["REBOUND_CALLS"], "ab", 0)
nodes = [node.split(":") for node in os.environ["REBOUND_NODES"].split(",")[1:3]]
links = [socket.create_connection((host, int(port))) for host, port in nodes]
for number in range(24):
    calls.write(json.dumps({"call": number, "kind": "read"}).encode() + b"\n")
    fails = number in (9, 10)
    for link in links[:1] if fails else links:
        link.sendall(b"DBSIZE\r\n")
        link.recv(99)
    end = {"call": number, "error": "refused"} if fails else {"call": number, "ok": True}
    calls.write(json.dumps(end).encode() + b"\n")
    time.sleep(0.2)
"#;

#[test]
fn a_successful_broadcast_ends_the_failures_of_earlier_ones() {
    let lab = lab();
    lab.write("app.py", REPORTS_BROADCASTS);
    let run = report(&lab, "run s.json --no-advice -- python3 -S app.py");

    assert_eq!(run["calls"]["failed"], 2, "{run}");
    assert!(
        !run["findings"].to_string().contains("stuck-client"),
        "{run}"
    );
}
