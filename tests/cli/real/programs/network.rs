//! A program as a host on the network: its TCP, its addresses and its peers.
//!
//! The `assert_` functions take further options, with which they also run on real servers.

use serde_json::{Value, json};

use super::{assert_in_order, output, report};
use crate::sampling::one_in;
use crate::support::program::Lab;

/// Sends a command to `HOST/PORT`, and prints the reply on one line.
const SAY: &str = r#"say() { exec 3<>"/dev/tcp/$1" && printf '%s\r\n' "$2" >&3 && echo $(timeout 0.1 cat <&3 | tr -d '\r*'); }"#;

/// Returns a folder with a scenario, `s.json`, that has these fields, and with a script, `job.sh`.
fn lab_of(fields: Value, script: &str) -> Lab {
    let mut scenario = json!({
        "name": "s",
        "version": "9.1",
        "nodes": [{"name": "a"}, {"name": "b", "replica_of": "a"}],
        "clients": [{"name": "app"}, {"name": "web"}],
        "phases": {"faults_until": "14s", "load_until": "14s", "settle_within": "1s"},
    });
    for (name, value) in fields.as_object().unwrap() {
        scenario[name] = value.clone();
    }
    let lab = Lab::empty();
    lab.write("s.json", &scenario.to_string());
    lab.write("job.sh", &format!("{SAY}\n{script}"));
    lab
}

/// Returns the programs' output with single spaces, whatever the verdict.
fn story(lab: &Lab, options: &str) -> String {
    let ended = lab.shell(&format!("rebound replay s.json --kind log {options}"));
    let text = ended.stdout + &ended.stderr;
    Vec::from_iter(text.split_whitespace()).join(" ")
}

pub fn assert_tcp_rules(faults: &[&str], options: &str) {
    let actions = json!({
        "down": {"host_down": {"node": "a"}},
        "cut": {"cut": {"from": "app", "to": "a", "lasts": "3s"}},
        "pause": {"pause": {"node": "a", "lasts": "10s"}},
        "crash": {"crash": {"node": "a", "restart_after": "3s"}},
    });
    for fault in one_in(2, faults) {
        let step = actions
            .get(fault)
            .map(|action| json!({"at": "2s", "do": action}));
        let lab = lab_of(
            json!({"nodes": [{"name": "a"}], "timeline": Vec::from_iter(step)}),
            "",
        );
        lab.write("rules.py", include_str!("tcp_rules.py"));
        let story = story(&lab, &format!("{options} -- python3 -S rules.py {fault}"));
        assert_in_order(&story, &["prints: all rules hold"]);
    }
}

pub fn assert_addresses(options: &str) {
    let script = "echo $REBOUND_NODES
        say ${REBOUND_HOST}/$REBOUND_PORT 'SET k v'
        say b/6379 ROLE
        say 127.0.0.1/6380 ROLE
        for at in localhost/26379 $HOSTNAME/26381 My_Cache/5000; do
            say $at 'SENTINEL GET-MASTER-ADDR-BY-NAME mymaster'
        done
        for at in my_cache/6379 10.1.2.3/7000 localhost/6379; do say $at 'SET k v'; done";
    let map = "--map my_cache:5000=sentinel/1 --map MY_CACHE:6379=b --map 10.1.2.3:7000=a --map localhost:6379=b";
    let primary = "prints: 2 $9 192.0.2.1 $4 6379";
    assert_in_order(
        &story(
            &lab_of(json!({"sentinel": {}}), script),
            &format!("{options} {map} -- bash job.sh"),
        ),
        &[
            "192.0.2.1:6379,192.0.2.2:6379",
            "+OK",
            "slave $9 192.0.2.1 :6379",
            "slave $9 127.0.0.1 :6379",
            primary,
            primary,
            primary,
            "-READONLY",
            "+OK",
            "-READONLY",
        ],
    );
}

#[test]
fn sockets_follow_the_rules_of_linux() {
    assert_tcp_rules(&["none", "down", "cut", "pause", "crash"], "");
}

#[test]
fn own_mapped_and_loopback_addresses_lead_to_the_servers() {
    assert_addresses("");
}

#[test]
fn a_modelled_cluster_names_the_addresses_of_its_nodes() {
    let lab = lab_of(
        json!({"cluster": {}, "nodes": [{"name": "a"}, {"name": "b"}]}),
        "say a/6379 'GET foo'; say a/6379 'CLUSTER SLOTS'; say 127.0.0.1/6379 'GET foo'",
    );
    assert_in_order(
        &story(&lab, "-- bash job.sh"),
        &[
            "MOVED 12182 192.0.2.2:6379",
            "192.0.2.1 :6379",
            "MOVED 12182 127.0.0.1:6380",
        ],
    );
}

#[test]
fn a_name_may_be_localhost() {
    let point = json!({"at": "1s", "do": {"point": {"name": "localhost", "to": "b"}}});
    let lab = lab_of(
        json!({"names": [{"name": "localhost", "leads_to": "a"}], "timeline": [point]}),
        "say localhost/6379 'SET k v'; sleep 1; say localhost/6379 'SET k v'",
    );
    assert_in_order(&story(&lab, "-- bash job.sh"), &["+OK", "-READONLY"]);
}

#[test]
fn a_mapping_is_part_of_replay_commands_and_checkpoints() {
    let lab = lab_of(json!({}), "say redis/6379 'SET k v'; false");
    let run = report(&lab, "run s.json --map redis:6379=a -- bash job.sh");
    let replay = lab.shell(run["findings"][0]["replay"].as_str().unwrap());
    assert_in_order(&replay.stdout, &["prints: +OK"]);
    let sweep = |node| {
        format!(
            "sweep s.json --seeds 0..1 --resume kept.json --map redis:6379={node} -- bash job.sh"
        )
    };
    output(&lab, &sweep("a"), 1);
    assert_in_order(&output(&lab, &sweep("b"), 2), &["--map redis:6379=a"]);
}

#[test]
fn an_unknown_name_and_an_unknown_port_are_reported_with_their_fix() {
    let script = "say redis/6379 PING; say cache/7001 PING; false";
    let text = output(
        &lab_of(json!({}), script),
        "run s.json --map cache:7000=a -- bash job.sh",
        1,
    );
    assert_in_order(
        &text,
        &[
            "--map cache:7001=a",
            "\"redis\" does not resolve",
            "--map redis:6379=a",
        ],
    );
}

#[test]
fn programs_reach_each_other_through_the_network_and_its_faults() {
    let timeline = json!([
        {"at": "1s", "do": {"pause": {"node": "web", "lasts": "1s"}}},
        {"at": "3s", "do": {"host_down": {"node": "web", "lasts": "1s"}}},
    ]);
    let lab = lab_of(json!({"timeline": timeline}), "");
    lab.write("peers.py", include_str!("peers.py"));
    let programs =
        "--program 'web=python3 -S peers.py web' --program 'app=python3 -S peers.py app'";
    assert_in_order(
        &story(&lab, programs),
        &["dials web:80", "prints: all exchanges succeeded"],
    );
}

#[test]
fn a_partition_separates_programs() {
    let cut = json!({"at": "1s", "do": {"cut": {"from": "app", "to": "all", "lasts": "2s"}}});
    let script =
        "for _ in 1 2; do timeout 1 bash -c ': <>/dev/tcp/web/80'; echo status $?.; sleep 1; done";
    let lab = lab_of(json!({"timeline": [cut]}), script);
    let story = story(&lab, "--program web=true --program 'app=bash job.sh'");
    assert_in_order(&story, &["refused", "status 1.", "status 124."]);
}
