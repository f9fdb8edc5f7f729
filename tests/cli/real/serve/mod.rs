//! `rebound serve` over real sockets. Tests wait only for conditions that stay true, so none
//! depends on the machine's speed.

mod abuse;
mod serving;

use std::net::TcpListener;

use rustix::process::Signal;
use serde_json::{Value, json};

use self::serving::{Connection, Serving, lab};
use crate::support::program::{Lab, wait_until};
use crate::support::validators::{junit, sarif};

/// Serves two nodes that are each other's replicas to a client that follows four redirects.
fn bounced(arguments: &[&str]) -> (Lab, Value) {
    let order = json!({"command": {"node": "old", "run": ["REPLICAOF new 6379"]}});
    let lab = lab(json!({"timeline": [{"at": "0s", "do": order}]}));
    let serving = Serving::start(&lab, arguments);
    let mut address = serving.address(0).to_owned();
    for hop in 1..=5 {
        let mut connection = Connection::to(&address).expect("a connection");
        assert_eq!(connection.ask("CLIENT SETNAME mine"), "+OK");
        assert_eq!(connection.ask("CLIENT CAPA redirect"), "+OK");
        address = connection.ask(r#"GET "caf\xe9""#).replace("-REDIRECT ", "");
        assert_eq!(address, serving.address(hop % 2));
    }
    let addresses = serving.addresses.clone();
    let (code, report) = serving.stop(Signal::TERM);
    assert_eq!(code, Some(1));
    for (schema, value) in [("addresses", &addresses), ("serve", &report)] {
        jsonschema::validate(&lab.json(&["schema", schema]).1, value).expect(schema);
    }
    (lab, report)
}

#[test]
fn a_real_client_is_checked_like_a_simulated_one() {
    let (lab, report) = bounced(&["--junit", "j.xml", "--sarif", "s.sarif", "--html", "p.html"]);
    let client = &report["clients"][0];
    let figures = ["name", "connections", "redirects", "hops"].map(|field| &client[field]);
    assert_eq!(json!(figures), json!(["mine", 5, 5, 5]));
    assert_eq!(report["run"]["findings_total"]["bounce"], 1);
    junit(&lab.read("j.xml"));
    sarif(&lab.read("s.sarif"));
    for file in ["j.xml", "s.sarif", "p.html"] {
        assert!(lab.read(file).contains("5 redirects in a row"), "{file}");
    }
}

#[test]
#[ignore = "large: records a session, then runs 14 commands on it"]
fn a_recorded_session_replays_only_as_recorded() {
    let (lab, report) = bounced(&["--record", "r.json", "--seed", "7"]);
    std::fs::remove_file(lab.path("s.json")).expect("the scenario");
    let (code, mut again) = lab.json(&["run", "r.json"]);
    // Only `run` explains findings and gives a fix.
    for field in ["outages", "exchanges", "fix"] {
        again.as_object_mut().expect("a report").remove(field);
    }
    for field in ["traffic", "bounced_clients"] {
        assert_eq!(again[field], report[field], "{field}");
    }
    assert_eq!((code, again), (1, report["run"].clone()));
    let replay = report["run"]["findings"][0]["replay"]
        .as_str()
        .expect("a command");
    let story = lab.shell(&format!("{replay} --all --limit 500")).stdout;
    assert!(
        story.contains(r"receives GET caf\xe9 from mine/0"),
        "{story}"
    );
    assert_eq!(lab.run(&["report", "r.json", "--out", "p.html"]).code, 0);
    let text = lab.read("r.json");
    let value: Value = serde_json::from_str(&text).expect("JSON");
    jsonschema::validate(&lab.json(&["schema", "session"]).1, &value).expect("a session");
    lab.write("edited.json", &text.replace("GET", "NOTHING"));
    lab.write("wrong.json", &text.replace(r#""on":0"#, r#""on":9"#));
    lab.write("cut.json", &text[..text.len() - 9]);
    for (line, message) in [
        ("run r.json --seed 1", "a seed other than 7"),
        ("replay r.json --version 9.1", "a version other than 8.0.1"),
        ("run r.json --record c.json", "needs a scenario"),
        ("sweep r.json --seeds 0..2", "needs a scenario"),
        ("serve r.json", "needs a scenario"),
        ("shrink r.json", "needs a scenario"),
        ("cause r.json", "needs a scenario"),
        ("run edited.json", "replies differ from the recorded ones"),
        (
            "run wrong.json",
            "steps[1]: connection 9 has not been opened",
        ),
        ("run cut.json", "cut.json is not a session"),
    ] {
        assert_refused(&lab, line, message);
    }
}

fn assert_refused(lab: &Lab, line: &str, message: &str) {
    let ended = lab.shell(&format!("rebound {line}"));
    assert_eq!(ended.code, 2, "{line}");
    assert!(ended.stderr.contains(message), "{line}: {}", ended.stderr);
}

#[test]
fn a_program_gets_the_server_addresses_and_its_failure_counts() {
    let lab =
        lab(json!({"config": {"requirepass": true, "primaryauth": true}, "password": "secret"}));
    let talk = r#"exec 3<>/dev/tcp/$REBOUND_HOST/$REBOUND_PORT
        for request in "AUTH $REBOUND_PASSWORD" "LOLWUT h f" "INCR n"; do
            echo "$request" >&3; read -r reply <&3; echo "$REBOUND_MODE $REBOUND_SECONDS $reply"
        done"#;
    let served = |script: &str| {
        lab.run(&[
            "serve", "s.json", "--pace", "0.5", "--", "bash", "-c", script,
        ])
    };
    let ended = served(talk);
    assert_eq!(ended.code, 0, "{}", ended.stderr);
    for part in [
        "standalone 1199.760 :1",
        "is served by old",
        "seed 1: clean",
        "unknown      LOLWUT",
    ] {
        assert!(ended.stdout.contains(part), "{part}: {}", ended.stdout);
    }
    assert_eq!(served(&format!("{talk}; exit 9")).code, 1);
    let needs_hashes = talk.replace("LOLWUT", "HGET");
    assert_eq!(served(&format!("{needs_hashes}; exit 9")).code, 3);
    assert_eq!(served("true").code, 4);
}

#[test]
fn it_ends_by_itself_when_the_scenario_is_over() {
    let lab = lab(json!({"phases": {"load_until": "50ms"}}));
    let serving = Serving::start(&lab, &[]);
    let _idle = serving.connect(0);
    assert_eq!(serving.wait().0, Some(4));
}

#[test]
fn a_program_that_hangs_is_killed_at_the_deadline() {
    let lab = lab(json!({"phases": {"load_until": "50ms", "settle_within": "50ms"}}));
    let hangs = "exec 3<>/dev/tcp/$REBOUND_HOST/$REBOUND_PORT; echo GET k >&3; exec sleep 100";
    let ended = lab.run(&["serve", "s.json", "--", "bash", "-c", hangs]);
    assert_ne!(ended.code, 0);
    assert!(ended.stderr.contains("was killed"), "{}", ended.stderr);
}

#[test]
fn the_port_of_a_dead_process_refuses_until_it_is_back() {
    let lab = lab(json!({"timeline": [
        {"at": "0s", "do": {"crash": {"node": "old", "restart_after": "300ms"}}},
        {"at": "100ms", "do": {"crash": {"node": "new"}}},
    ]}));
    let serving = Serving::start(&lab, &[]);
    wait_until("new refuses", || {
        Connection::to(serving.address(1)).is_none()
    });
    wait_until("old is back", || {
        Connection::to(serving.address(0)).is_some_and(|mut it| it.ask("PING") == "+PONG")
    });
}

#[test]
fn mistakes_are_named() {
    let lab = lab(json!({"clients": [{"name": "app"}]}));
    lab.write(
        "open.json",
        r#"{"name": "o", "nodes": [{"name": "a"}], "password": "x"}"#,
    );
    let taken = TcpListener::bind("127.0.0.1:0").expect("a port");
    let taken = taken.local_addr().expect("an address");
    assert_refused(&lab, "serve open.json", "no node requires a password");
    for (options, message) in [
        (
            &*format!("--port {}", taken.port()),
            &*format!("cannot listen at {taken}"),
        ),
        ("--port 65535", "must be 65534 or lower"),
        ("--pace 0", "expected a number from 0.001 to 10"),
        ("--pace NaN", "expected a number from 0.001 to 10"),
        ("--group ap", "no group \"ap\""),
        ("--record s.json", "also an input"),
        ("--record x --junit x", "both name x"),
        ("--record nowhere/x", "cannot write nowhere/x"),
        ("-- no-such-program", "cannot start no-such-program"),
    ] {
        assert_refused(&lab, &format!("serve s.json {options}"), message);
    }
}
