//! Differences that no run shows: accounts, memory limits, addresses, and services on the clients' path.

use serde_json::Value;

use super::{init, table, warnings};
use crate::support::program::Lab;

const MONITOR: &str = "sentinel monitor shop 10.0.5.1 6379 2\n";

/// Returns the report of `init` for these files.
fn report(files: &[&str], options: &str) -> Value {
    let lab = Lab::empty();
    let mut arguments = format!("--drill crash {options}");
    for (index, text) in files.iter().enumerate() {
        lab.write(&format!("file-{index}"), text);
        arguments += &format!(" file-{index}");
    }
    init(&lab, &arguments)
}

/// Asserts that `text` has `part`, or is empty if that is.
#[track_caller]
fn assert_has(text: &str, part: &str, case: &str) {
    assert!(
        text.contains(part) && text.is_empty() == part.is_empty(),
        "{case}: expected {part:?}, found {text:?}"
    );
}

/// Returns the warnings about a primary and its replica with these lines.
fn compare(primary: &str, replica: &str) -> String {
    let primary = format!("port 6379\n{primary}\n");
    let replica = format!("replicaof 10.0.5.1 6379\n{replica}\n");
    warnings(&report(&[&primary, &replica], "--replicas 1"))
}

#[test]
fn accounts_are_compared_by_their_rules_and_passwords() {
    let hash = rebound_sim::scenario::sha256("canary");
    let rewritten =
        format!("on sanitize-payload #{hash} ~* resetchannels alldbs +@all -keys -debug");

    for (rules, expected) in [
        ("on >canary allkeys +@all -DEBUG -keys", ""),
        (rewritten.as_str(), ""),
        ("on >canary >canary-2 ~* &* +@all", ""),
        ("on nopass ~* +@all", ""),
        ("on >canary ~* +@read", "has other permissions"),
        ("on >canary ~* +@all -set", "has other permissions"),
        ("on >canary ~cart:* +@all", "has other permissions"),
        ("on >canary ~* db=1 +@all", "has other permissions"),
        ("on >canary-2 ~* +@all", "has another password"),
        ("on >canary resetpass ~* +@all", "has another password"),
        ("off >canary ~* +@all", "app is off"),
        ("on >${PASSWORD} ~* +@all", "do not show whether"),
    ] {
        let primary = "user app on >canary ~* +@all -debug -keys";
        assert_has(
            &compare(primary, &format!("user app {rules}")),
            expected,
            rules,
        );
    }
}

#[test]
fn the_default_user_is_compared_even_if_replication_works() {
    let primary = "requirepass canary-1\nmasterauth canary-2";
    let replica = "requirepass canary-2\nmasterauth canary-1";
    assert_has(
        &compare(primary, replica),
        "default has another password",
        "",
    );

    let shared = "requirepass canary\nmasterauth canary";
    let rewritten = format!("{shared}\nuser default on >canary ~* &* +@all");
    assert_has(&compare(shared, &rewritten), "", "rewritten");
}

#[test]
fn two_spellings_of_one_value_do_not_differ() {
    for (primary, replica) in [
        ("notify-keyspace-events Ex", "notify-keyspace-events AKE"),
        ("notify-keyspace-events x", ""),
        ("lua-time-limit 9000", "busy-reply-threshold 9000"),
        ("proto-max-bulk-len 536870912", ""),
        ("", "client-output-buffer-limit pubsub 33554432 8388608 60"),
        ("appendfsync always", "appendonly yes"),
        ("search-timeout 9", "search-timeout 9"),
    ] {
        assert_has(&compare(primary, replica), "", primary);
    }
}

#[test]
fn an_unlisted_setting_that_differs_is_an_unknown() {
    for name in ["search-timeout", "hash-novel", "novel"] {
        let found = compare("", &format!("{name} 9"));
        assert_has(&found, &format!("--ignore {name}"), name);
    }
}

#[test]
fn maxmemory_is_compared_with_the_limit_of_the_container() {
    let pod = |limit: &str| {
        format!(
            "{{apiVersion: v1, kind: Pod, metadata: {{name: db}}, spec: {{containers: [{{name: db, \
             image: valkey/valkey, args: [--maxmemory, 1gb], \
             resources: {{limits: {{memory: {limit}}}}}}}]}}}}"
        )
    };
    let compose = |primary: &str, replica: &str| {
        format!(
            "services:\n  a: {{image: valkey/valkey, {primary}}}\n  \
             b: {{image: valkey/valkey, command: --replicaof a 6379, {replica}}}"
        )
    };
    let deployed = "deploy: {resources: {limits: {memory: 512M}}}";

    for (manifest, is_killed) in [
        (pod("512Mi"), true),
        (pod("1G"), true),
        (pod("1.5Gi"), false),
        (
            compose("command: --maxmemory 1gb, mem_limit: 1g", "init: true"),
            true,
        ),
        (compose("mem_limit: 2g", deployed), true),
        (compose("mem_limit: 512m", deployed), false),
    ] {
        let found = warnings(&report(&[&manifest], ""));
        assert_eq!(
            found.contains("memory limit"),
            is_killed,
            "{manifest}: {found}"
        );
    }
}

#[test]
fn a_sentinel_that_lists_the_primary_as_a_replica_is_the_first_risk() {
    let lab = Lab::empty();
    lab.write(
        "s.conf",
        &format!("{MONITOR}sentinel known-slave shop 10.0.5.1 6379\n"),
    );

    let (_, drilled) = table(
        &lab,
        "s.conf --drill crash --clients 1 --seeds 1 --no-advice",
    );
    let why = drilled["risks"][0]["why"].as_str().unwrap();
    assert_has(
        why,
        "s.conf:2: `sentinel known-slave` lists the primary",
        "",
    );
}

#[test]
fn each_address_of_a_sentinel_is_checked_by_the_rules_of_its_version() {
    let replica = "sentinel known-replica shop 10.0.5.2 6379";
    let by_name = "port 26379\nsentinel known-replica shop db 6379";
    let twice = format!("{replica}\n{replica}");

    for (lines, options, expected) in [
        (replica, "", ""),
        ("sentinel known-replica shop 10.0.5.1 6380", "", ""),
        (
            "bind 10.0.5.1\nsentinel known-replica shop 127.0.0.1 6379",
            "",
            "lists the primary",
        ),
        (twice.as_str(), "", "does not start"),
        (by_name, "", "resolve-hostnames yes"),
        (by_name, "--from redis:6.0", ""),
        (
            "sentinel resolve-hostnames yes",
            "--from redis:6.0",
            "Before 6.2",
        ),
    ] {
        let report = report(&[&format!("{MONITOR}{lines}\n")], options);
        let problems = report["scenario"]["known_problems"].as_array();
        let first = problems.and_then(|problems| problems[0].as_str());
        assert_has(first.unwrap_or_default(), expected, lines);
    }
}

#[test]
fn a_line_that_the_drill_repairs_or_ignores_is_named() {
    let good = "replicaof 10.0.5.1 6379";
    let peer = format!("{MONITOR}sentinel known-sentinel shop 10.0.5.2 26379");
    let itself = format!("bind 10.0.5.2\n{peer} abc");
    let compose = "services:\n  a: {image: redis}\n  b: {image: redis, command: --replicaof a 6379}\n  \
        c: {image: redis, command: --replicaof c 6379}";

    let cases: [(&[&str], &str); 9] = [
        (&[good, good, MONITOR], ""),
        (
            &[good, "replicaof 10.0.5.9 6379", MONITOR],
            "file-1:1: replicaof: the drill replaces",
        ),
        (&["bind 10.0.5.1 127.0.0.1", good], ""),
        (&["bind 10.0.5.7 127.0.0.1", good], "does not listen at"),
        (&["port 7000", good], "does not listen at"),
        (&[&peer], "has no ID"),
        (&[&itself], "lists itself"),
        (&[compose], "c has its own address"),
        (
            &["cluster-enabled yes\nreplicaof 10.0.5.1 6379"],
            "does not start with `replicaof`",
        ),
    ];
    for (files, expected) in cases {
        assert_has(&warnings(&report(files, "")), expected, &files.join("\n"));
    }
}

#[test]
fn a_service_is_on_the_path_of_the_clients_only_if_the_files_connect_it() {
    let lab = Lab::empty();
    lab.write("web.conf", "upstream shop:8080");
    lab.write("tcp.conf", "upstream db:7000");
    let client = "{image: example/shop, environment: [REDIS_URL=redis://app:x@gate:7000/0]}";
    let dialled = format!("gate: {{image: example/own}}\n  shop: {client}");

    for (services, is_on_path) in [
        ("egress-proxy: {image: example/egress-proxy}", false),
        (
            "gate: {image: envoy, volumes: ['./web.conf:/e.conf']}",
            false,
        ),
        (
            "gate: {image: envoy, volumes: ['./tcp.conf:/e.conf']}",
            true,
        ),
        (
            "gate: {image: envoy, volumes: ['./missing.conf:/e.conf']}",
            true,
        ),
        (
            "gate: {image: traefik, command: '--entrypoints.web.address=:80'}",
            false,
        ),
        (
            "gate: {image: traefik, command: '--entrypoints.kv.address=:6379'}",
            true,
        ),
        ("gate: {image: example/own, ports: ['6379:7000']}", true),
        (
            "gate: {image: example/own, ports: ['80:80'], depends_on: [db]}",
            false,
        ),
        (dialled.as_str(), true),
        ("  labels: [traefik.tcp.routers.kv.entrypoints=kv]", true),
    ] {
        let compose = format!("services:\n  db:\n    image: valkey/valkey\n  {services}");
        lab.write("compose.yaml", &compose);
        let unknowns = &init(&lab, "compose.yaml")["scenario"]["unknowns"];
        assert_eq!(unknowns.is_array(), is_on_path, "{services}: {unknowns}");
    }
}

#[test]
fn the_processors_of_go_redis_are_a_stated_assumption() {
    for (client, is_stated) in [("go-redis", true), ("lettuce", false)] {
        let report = report(&["cluster-enabled yes"], &format!("--client {client}"));
        let assumptions = report["assumptions"].to_string();
        assert_eq!(
            assumptions.contains("--set dial_breaker.failures"),
            is_stated
        );
    }
}
