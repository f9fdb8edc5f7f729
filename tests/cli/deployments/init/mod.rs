//! `rebound init` and `rebound drill`: their input formats, their treatment of settings and
//! passwords, and the drills.

mod addresses;
mod advice;
mod answers;
mod baselines;
mod commands;
mod connectivity;
mod containers;
mod defects;
mod differences;
mod exit_codes;
mod export;
mod extended;
mod formats;
mod guesses;
mod harm;
mod libraries;
mod managed;
mod mistakes;
mod next_start;
mod observed;
mod one_server;
mod platforms;
mod proxies;
mod resolved_values;
mod risks;
mod rollouts;
mod sources;
mod statements;
mod successors;
mod trials;
mod unknowns;

use itertools::Itertools;
use serde_json::{Value, json};

use crate::support::commands::validator;
use crate::support::program::Lab;

const LIGHT_LOAD: &str = "--client go-redis --clients 1 --set pace.closed.think=1s";

const VALKEY: &str = "# production\r\n\
    PORT 6379\r\n\
    \tRepl-Timeout \"30\"\n\
    repl-timeout 45\n\
    slave-priority '7'\n\
    repl-backlog-size 64MB\n\
    save 900 1\n\
    save \"\"\n\
    save 300 10\n\
    save 60 10000\n\
    requirepass \"hunter2 \\x41\"\n\
    masterauth hunter2\n\
    user app on >hunter2 ~* +@all\n\
    tls-key-file-pass hunter2\n\
    rename-command CONFIG hunter2\n\
    ldap.password hunter2\n\
    maxmemory 6gb\n\
    maxmemory-policy noeviction\n\
    io-threads 4\n\
    include /etc/valkey/more.conf\n";

const SENTINEL: &str = "port 26379\n\
    sentinel resolve-hostnames yes\n\
    sentinel monitor prod db-0.headless 6379 2\n\
    SENTINEL down-after-milliseconds prod 2000\n\
    sentinel auth-pass prod hunter2\n\
    sentinel sentinel-pass hunter2\n\
    sentinel monitor cache 10.0.0.1 7000 1\n\
    sentinel down-after-milliseconds cache 9000\n\
    sentinel known-slave cache 10.0.0.2 7000\n\
    sentinel known-sentinel cache 10.0.0.3 26379 abc\n";

/// Returns `CLUSTER NODES` for shards with one replica each.
fn cluster_nodes(shards: u32) -> String {
    let shard = |n: u32| {
        let (first, last) = (16_384 * n / shards, 16_384 * (n + 1) / shards - 1);
        let (replica, net) = (n + 10_000, format!("10.{}.{}", n / 256, n % 256));
        format!(
            "{replica:040x} {net}.2:6379@16379,host-{n} slave {n:040x} 0 0 1 connected\n\
             {n:040x} {net}.1:6379@16379 master - 0 0 1 connected {first}-{last}\n"
        )
    };
    (0..shards).rev().map(shard).collect()
}

fn lab() -> Lab {
    let lab = Lab::empty();
    for entry in std::fs::read_dir(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/cli/deployments/init/inputs"
    ))
    .unwrap()
    .flatten()
    {
        std::fs::copy(entry.path(), lab.path("").join(entry.file_name())).unwrap();
    }
    lab.write("valkey", VALKEY);
    lab.write("sentinel", SENTINEL);
    lab.write("nodes", &cluster_nodes(3));
    lab
}

/// Returns the report. Passwords in the inputs contain `canary`, which it must not.
fn init(lab: &Lab, arguments: &str) -> Value {
    let ended = lab.shell(&format!(
        "rebound init --format json --no-variations {arguments}"
    ));
    assert_eq!(ended.code, 0, "{arguments}: {}", ended.stderr);
    assert!(!ended.stdout.contains("canary"), "{}", ended.stdout);
    serde_json::from_str(&ended.stdout).expect("a report")
}

/// Returns the exit code and the report of a command that runs its drills, without a real server.
fn table(lab: &Lab, arguments: &str) -> (i32, Value) {
    let ended = lab.shell(&format!(
        "PATH=${{PATH%%:*}} rebound drill --format json {arguments}"
    ));
    (
        ended.code,
        serde_json::from_str(&ended.stdout).expect(&ended.stderr),
    )
}

/// Returns the messages with which `init` refuses its arguments.
fn refusal(lab: &Lab, arguments: &str) -> String {
    let ended = lab.shell(&format!("rebound init {arguments}"));
    assert!(
        ended.code == 2 && !ended.stderr.contains("canary"),
        "{arguments}: {}",
        ended.stderr
    );
    ended.stderr
}

fn warnings(report: &Value) -> String {
    report["warnings"]
        .as_array()
        .expect("a list")
        .iter()
        .join("\n")
}

#[track_caller]
fn assert_only_warning(report: &Value, part: &str) {
    let text = warnings(report);
    assert!(text.lines().count() == 1 && text.contains(part), "{text}");
}

fn names(scenario: &Value) -> Vec<&str> {
    let nodes = scenario["nodes"].as_array().expect("nodes").iter();
    nodes.filter_map(|node| node["name"].as_str()).collect()
}

#[test]
fn a_configuration_is_read_by_the_servers_rules_and_every_line_is_reported() {
    let lab = lab();
    let report = init(&lab, "valkey");
    assert!(validator(&lab, "init").is_valid(&report));
    let scenario = &report["scenario"];
    let config = json!({
        "repl-timeout": "45s", "replica-priority": 7, "repl-backlog-size": 64 << 20,
        "save": "300 10 60 10000",
    });
    assert_eq!(scenario["config"], config);
    let for_real_servers = json!({"io-threads": "4",
        "maxmemory": "6gb", "masterauth": "password-1", "requirepass": "password-2",
        "user": ["app on >password-1 ~* +@all"], "rename-command": ["CONFIG renamed-1"],
    });
    assert_eq!(scenario["server_config"], for_real_servers);
    let settings = report["inputs"][0]["settings"].as_array().expect("a list");
    assert_eq!(settings.len(), VALKEY.lines().count() - 1);
    for (name, treatment) in [
        ("slave-priority", "simulated"),
        ("maxmemory", "real-servers"),
        ("maxmemory-policy", "default"),
        ("io-threads", "real-servers"),
        ("include", "unsupported"),
        ("tls-key-file-pass", "irrelevant"),
        ("ldap.password", "unknown"),
    ] {
        let setting = settings.iter().find(|it| it["name"] == name).expect(name);
        assert_eq!(setting["treatment"], treatment, "{name}");
    }
}

#[test]
fn no_password_reaches_the_scenario_a_report_or_an_error() {
    let lab = lab();
    lab.write("quote", "port 1\nrequirepass \"hunter2\n");
    lab.write("words", "requirepass hunter2 hunter2\n");
    lab.write("stray", "port 1\nhunter2\n");
    lab.write("secret", "hunter2\n");
    for (line, code) in [
        ("valkey sentinel --verbose", 0),
        ("valkey sentinel --format json", 0),
        ("quote", 2),
        ("words", 2),
        ("stray", 2),
        ("secret", 2),
    ] {
        let ended = lab.shell(&format!("rebound init {line}"));
        assert_eq!(ended.code, code, "{line}: {}", ended.stderr);
        assert!(
            !(ended.stdout + &ended.stderr).contains("hunter2"),
            "{line}"
        );
    }
}

#[test]
fn sentinel_conf_gives_the_names_and_the_preset() {
    let lab = lab();
    let first = &init(&lab, "sentinel --client Lettuce --from 8.1")["scenario"];
    assert_eq!(
        names(first),
        ["db-0.headless", "db-1.headless", "db-2.headless"]
    );
    assert_eq!(first["clients"][0]["library"], "lettuce-sentinel");
    let sentinel = json!({
        "service": "prod", "count": 3, "quorum": 2, "down_after": "2000ms", "version": "8.1",
        "server_config": {
            "sentinel auth-pass": "prod password-1", "sentinel sentinel-pass": "password-1",
            "sentinel resolve-hostnames": "yes",
        },
    });
    assert_eq!(first["sentinel"], sentinel);
    let second = &init(&lab, "sentinel --service cache")["scenario"];
    assert_eq!(names(second), ["10.0.0.1:7000", "10.0.0.2:7000"]);
    assert_eq!(second["sentinel"]["count"], 2);
    assert_eq!(second["sentinel"]["down_after"], "9000ms");
}

#[test]
fn every_form_of_config_get_gives_the_same_settings() {
    let lab = lab();
    for text in [
        "save\n\nrequirepass\n\nslave-priority\n5\nreplicaof\n\n",
        "127.0.0.1:6379> config get *\n 1) \"save\"\n 2) \"\"\n 3) \"requirepass\"\n 4) \"\"\n \
         5) \"slave-priority\"\n 6) \"5\"\n",
        "1# \"save\" => \"\"\n2# \"requirepass\" => \"\"\n3# \"replica-priority\" => \"5\"\n",
        "save \nrequirepass \nreplica-priority 5\n",
        r#"{"save": "", "requirepass": "", "replica-priority": "5"}"#,
    ] {
        lab.write("get", text);
        let report = init(&lab, "get");
        assert_eq!(report["inputs"][0]["format"], "config-get", "{text}");
        let config = json!({"save": "", "replica-priority": 5});
        assert_eq!(report["scenario"]["config"], config, "{text}");
    }
}

#[test]
fn info_on_standard_input_gives_the_version_the_replicas_and_the_load() {
    let lab = lab();
    let info = "# Server\r\nredis_version:7.2.4\r\nvalkey_version:8.1.1\r\n\
                connected_clients:12\r\nused_memory:2000000000\r\nrole:master\r\n\
                used_memory_peak_perc:99.10%\r\n\
                slave0:ip=fd00::2,port=7000,state=online,offset=1,lag=0\r\n";
    lab.write("info", info);
    let ended = lab.shell("rebound init --no-variations - < info");
    let scenario: Value = serde_json::from_str(&ended.stdout).expect("a scenario");
    assert_eq!(scenario["version"], "8.1.1");
    assert_eq!(names(&scenario), ["valkey-0", "[fd00::2]:7000"]);
    assert_eq!(scenario["clients"][0]["count"], 12);
    assert_eq!(scenario["config"]["dataset-load"], "20000ms");
    assert!(ended.stderr.contains("2000 MB"), "{}", ended.stderr);
}

#[test]
fn a_cluster_keeps_its_slots() {
    let lab = lab();
    let small = &init(&lab, "nodes --client go-redis")["scenario"];
    assert_eq!(small["clients"][0]["library"], "go-redis-cluster");
    assert_eq!(small["nodes"][0]["slots"], json!(["0-5460"]));
    assert_eq!(small["nodes"][1]["replica_of"], "10.0.0.1:6379");
    lab.write("production", &cluster_nodes(50));
    let production = &init(&lab, "production")["scenario"];
    assert_eq!(names(production).len(), 100);
    assert_eq!(production["nodes"][98]["slots"], json!(["16056-16383"]));
}

#[test]
#[ignore = "large: imports a cluster with more nodes than a scenario can have"]
fn a_cluster_keeps_as_many_whole_shards_as_fit() {
    let lab = lab();
    let shards = rebound_sim::scenario::MAX_NODES as u32 / 2;
    lab.write(
        "large",
        &(cluster_nodes(shards + 1) + "vars currentEpoch 9 lastVoteEpoch 0\n"),
    );
    let large = init(&lab, "large");
    assert_eq!(names(&large["scenario"]).len() as u32, 2 * shards);
    let kept = format!("keeps {shards} of {} shards", shards + 1);
    assert!(large["assumptions"].to_string().contains(&kept));
}

/// Asserts that each drill runs to its end: an unfinished step makes a run inconclusive.
fn run_every_drill(inputs: &str) {
    run_every_drill_with(inputs, &[]);
}

/// Does the same as [`run_every_drill`], and passes `options` to `rebound run`.
fn run_every_drill_with(inputs: &str, options: &[&str]) {
    let lab = lab();
    for drill in [
        "planned-failover",
        "crash",
        "silent-host",
        "split-brain",
        "rolling-restart",
        "rolling-upgrade",
        "all-pods-restart",
        "zone-loss",
    ] {
        init(
            &lab,
            &format!("{inputs} {LIGHT_LOAD} --from 8.1 --drill {drill} --out {drill}.json"),
        );
        let file = format!("{drill}.json");
        let (code, run) = lab.json(&[&["run", &file], options].concat());
        assert!(code <= 1, "{drill}: {run}");
        let steps = run["steps"].as_array().expect("steps");
        for step in steps {
            assert_eq!(step["outcome"], "applied", "{drill}: {step}");
        }
    }
}

#[test]
fn every_drill_completes_on_standalone_servers() {
    run_every_drill_with("password-both.conf", &["--no-advice"]);
}

#[test]
#[ignore = "slow: takes over five seconds"]
fn every_drill_completes_with_sentinels() {
    run_every_drill("chart.yaml");
}

#[test]
#[ignore = "large: runs every drill on six nodes"]
fn every_drill_completes_in_a_cluster() {
    run_every_drill_with("nodes", &["--no-advice"]);
}

#[test]
fn init_runs_no_drill() {
    let lab = lab();
    let report = init(&lab, "sentinel --drill quick-restart");
    assert_eq!(report["scenario"]["name"], "quick-restart");
    assert!(report["drills"].is_null(), "{report}");

    for option in [
        "--drill all",
        "--max-outage 1s",
        "--junit j.xml",
        "--seeds 1",
    ] {
        refusal(&lab, &format!("sentinel {option}"));
    }
}

#[test]
fn a_file_is_replaced_only_with_force() {
    let lab = lab();
    lab.write("old.json", "mine");
    let ended = lab.run(&["init", "--out", "old.json"]);
    assert!(ended.code == 2 && ended.stderr.contains("--force"));
    assert_eq!(lab.read("old.json"), "mine");
    init(&lab, "--out old.json --force");
    assert!(lab.read("old.json").contains("\"sentinel\""));
}

#[test]
fn a_mistake_is_named_with_its_place_or_its_fix() {
    let lab = lab();
    lab.write("comment", "hz 10\nrepl-timeout 60 # seconds\n");
    lab.write("value", "appendonly maybe\n");
    lab.write("short", &(cluster_nodes(1) + "abc 10.0.0.1:6379\n"));
    for (line, expected) in [
        ("comment", "comment:2: repl-timeout: expected one value"),
        ("value", "value:1: appendonly: expected yes or no"),
        ("short", "short:3: expected a line of CLUSTER NODES"),
        ("nodes sentinel", "both a cluster and Sentinels"),
        ("sentinel --service prd", "nearest: \"prod\""),
        ("sentinel --client hiredis", "not modelled for a sentinel"),
        ("valkey --drill rolling-upgrade", "pass --from"),
        ("valkey --out valkey --force", "is also an input"),
    ] {
        let message = refusal(&lab, line);
        assert!(message.contains(expected), "{line}: {message}");
    }
}
