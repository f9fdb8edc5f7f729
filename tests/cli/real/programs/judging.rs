//! Judgement of programs beside modelled clients, across restarts and without a connection.

use serde_json::{Value, json};

use super::{BUILTIN_SLEEP, report};
use crate::support::program::Lab;

/// Runs a Bash script as the group `app`, beside the modelled group `web`. `say REQUEST` opens a
/// connection and waits for the first line of the reply.
fn run_script(timeline: Value, script: &str) -> Value {
    let lab = Lab::empty();
    let scenario = json!({
        "name": "s",
        "nodes": [{"name": "a"}],
        "clients": [{"name": "app"}, {"name": "web", "count": 2}],
        "timeline": timeline,
        "phases": {"faults_until": "1800ms", "load_until": "5s", "settle_within": "2s"},
        "checks": {"stuck-client": {"within": "1s"}},
    });
    lab.write("s.json", &scenario.to_string());
    let say = r#"say() { exec 3<>"/dev/tcp/$REBOUND_HOST/$REBOUND_PORT" && echo "$1" >&3 && read -r <&3; }"#;
    lab.write("app.sh", &format!("{say}\n{script}\ntrue"));
    report(&lab, "run s.json --program 'app=bash app.sh'")
}

/// Returns the causes of the program's `stuck-client` findings, and its outage in tenths of seconds.
fn stalls(run: &Value) -> (Vec<&str>, u64) {
    let findings = run["findings"].as_array().unwrap().iter();
    let own = findings
        .filter(|it| it["check"] == "stuck-client" && it["client"].to_string().contains("app"));
    let group = run["groups"]
        .as_array()
        .unwrap()
        .iter()
        .find(|it| it["group"] == "app");
    let outage = group.unwrap()["writes"]["longest_outage_ns"]
        .as_u64()
        .unwrap();
    (
        own.map(|it| it["cause"].as_str().unwrap()).collect(),
        outage / 100_000_000,
    )
}

#[test]
#[ignore = "slow: takes over five seconds"]
fn a_served_publish_does_not_end_an_outage_of_writes() {
    let require = |at, count| json!({"at": at, "do": {"command": {"node": "a", "run": [format!("CONFIG SET min-replicas-to-write {count}")]}}});
    let run = run_script(
        json!([require("1s", 1), require("1750ms", 0)]),
        "say PING; for n in {1..100}; do for request in \"SET k $n\" \"PUBLISH c $n\"; do
            echo $request >&3; read -r <&3; sleep 0.01
        done; done",
    );
    assert_eq!(stalls(&run).1, 7);
}

#[test]
fn a_publisher_that_abandons_one_write_has_recovered() {
    let pause = json!({"command": {"node": "a", "run": ["CLIENT PAUSE 500 WRITE"]}});
    let script = "say 'PUBLISH c 0'; exec 4<>/dev/tcp/$REBOUND_HOST/$REBOUND_PORT; sleep 1.1
        echo 'SET k 1' >&4; read -r -t 0.2 <&4; exec 4>&-; sleep 0.3
        for n in {1..30}; do echo \"PUBLISH c $n\" >&3; read -r <&3; sleep 0.1; done";
    let run = run_script(
        json!([{"at": "1s", "do": pause}]),
        &format!("{BUILTIN_SLEEP}{script}"),
    );
    let (causes, outage) = stalls(&run);
    assert!(
        causes.is_empty() && (2..10).contains(&outage),
        "{causes:?} {outage}"
    );
}

#[test]
fn a_consumer_is_stalled_only_while_its_program_runs() {
    let kill =
        json!([{"at": "1s", "do": {"command": {"node": "a", "run": ["CLIENT KILL TYPE normal"]}}}]);
    let run = run_script(kill.clone(), "say 'BLPOP q 0'; sleep 3.05");
    assert_eq!(stalls(&run), (vec!["never-resumed"], 30));
    assert_eq!(stalls(&run_script(kill, "say 'BLPOP q 0'")), (vec![], 0));
}

#[test]
fn the_wait_of_a_killed_program_ends_with_it() {
    let timeline = json!([
        {"at": "500ms", "do": {"crash": {"node": "app", "restart_after": "1s"}}},
        {"at": "700ms", "do": {"crash": {"node": "a", "restart_after": "100ms"}}},
    ]);
    assert_eq!(
        stalls(&run_script(timeline, "say 'BLPOP q 3'")),
        (vec![], 0)
    );
}

#[test]
fn an_exit_is_no_timeout() {
    let pause = json!([{"at": "500ms", "do": {"command": {"node": "a", "run": ["CLIENT PAUSE 9000 WRITE"]}}}]);
    let run = run_script(pause, "sleep 1; say PING; echo 'SET k v' >&3; sleep 3.05");
    assert_eq!(stalls(&run), (vec!["no-reply"], 30));
}

#[test]
fn refused_connections_are_an_outage() {
    let writes = r#"for n in {1..16}; do say "SET k $n"; exec 3>&-; sleep 0.25; done"#;
    let script = format!("{BUILTIN_SLEEP}{writes}");
    // A restarted node needs time to listen, so four attempts are refused.
    for (crash, expected) in [
        (json!({"node": "a", "restart_after": "750ms"}), (vec![], 10)),
        (json!({"node": "a"}), (vec!["no-connection"], 27)),
    ] {
        let run = run_script(json!([{"at": "1s", "do": {"crash": crash}}]), &script);
        assert_eq!(stalls(&run), expected);
        assert_eq!(run["clients"]["total"], 3);
    }
}
