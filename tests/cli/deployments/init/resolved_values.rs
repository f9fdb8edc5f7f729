//! Without a server, each address, port, identity, path and selector is resolved, or is an unknown.

use serde_json::Value;

use super::{lab, table, warnings};
use crate::support::program::Lab;

const LIGHT: &str = "--clients 1 --seeds 1 --no-advice";

/// Returns the names of the files of three hosts, each with a server and a Sentinel with these lines.
fn three_hosts(lab: &Lab, server: &str, sentinel: &str) -> String {
    let mut names = Vec::new();
    for host in ["1", "2", "3"] {
        let role = if host == "1" {
            ""
        } else {
            "replicaof 10.0.0.1 6379"
        };
        for (kind, text) in [
            ("server", format!("appendonly yes\n{role}\n{server}")),
            (
                "sentinel",
                format!("sentinel monitor shop 10.0.0.1 6379 2\n{sentinel}"),
            ),
        ] {
            let name = format!("{kind}-{host}.conf");
            lab.write(
                &name,
                &format!("bind 10.0.0.HOST\n{text}\n").replace("HOST", host),
            );
            names.push(name);
        }
    }
    names.join(" ")
}

/// Runs drills on the sound cluster, in which `old` has become `new`.
fn changed_cluster(old: &str, new: &str, drills: &str) -> (i32, Value) {
    let lab = lab();
    let sound = lab.read("sound-cluster.yaml");
    assert!(sound.contains(old), "{old}");
    lab.write("changed.yaml", &sound.replace(old, new));
    table(
        &lab,
        &format!("changed.yaml {LIGHT} --client jedis --drill {drills}"),
    )
}

#[test]
fn a_value_of_a_plain_file_that_leads_nowhere_does_not_pass() {
    let same_id = format!("sentinel myid {}", "a".repeat(40));
    let own_id = format!("sentinel myid {}HOST", "a".repeat(39));
    for (server, sentinel, options, code, expected) in [
        ("replica-announce-ip 10.0.0.HOST", &*own_id, "", 0, ""),
        (
            "",
            &same_id,
            "",
            1,
            "sentinel-3.conf have the same `sentinel myid`",
        ),
        ("replica-announce-port 6380", "", "", 3, "listens on 6379"),
        ("replica-announce-port 6380", "", "--ignore nat", 0, ""),
        ("bind 10.0.0.HOST 0.0.0.0", "", "", 1, "overlap"),
        (
            "",
            "sentinel announce-port 6379",
            "",
            1,
            "bind or announce 10.0.0.1:6379",
        ),
        (
            "",
            "sentinel announce-ip 10.0.1.HOST",
            "",
            3,
            "does not listen",
        ),
        (
            "",
            "sentinel monitor other 10.0.0.2 6379 2",
            "",
            1,
            "Delete the lines of other",
        ),
        (
            "",
            "sentinel monitor other 10.0.0.2 6379 2",
            "--service other",
            1,
            "lines of other",
        ),
        ("", "sentinel monitor other 10.0.0.2 7000 2", "", 0, ""),
        (
            "",
            "bind 127.0.0.1 10.0.0.HOST",
            "--from 6.2",
            1,
            "first address of `bind`",
        ),
        ("", "bind 127.0.0.1 10.0.0.HOST", "--from 9.1", 0, ""),
    ] {
        let lab = Lab::empty();
        let files = three_hosts(&lab, server, sentinel);
        let (found, report) = table(
            &lab,
            &format!("{files} {options} {LIGHT} --no-variations --drill quick-restart"),
        );

        let text = warnings(&report);
        assert!(text.contains(expected), "{server} {sentinel}: {text}");
        assert_eq!(found, code, "{server} {sentinel} {options}: {text}");
    }
}

#[test]
fn a_container_must_have_the_port_that_it_announces_and_the_address_that_it_binds() {
    for (arguments, ports, expected) in [
        (
            "--cluster-announce-port 7000",
            "7000:6379",
            "so no peer reaches it",
        ),
        (
            "--cluster-announce-ip db.example --cluster-announce-port 7000",
            "7001:6379",
            "--ignore nat",
        ),
        (
            "--cluster-announce-ip db.example --cluster-announce-port 7000",
            "7000:6379",
            "",
        ),
        ("--bind 10.0.0.5", "6379", ""),
        (
            "--bind 10.0.0.5 10.0.0.6",
            "6379",
            "which its container lacks",
        ),
    ] {
        let lab = Lab::empty();
        lab.write(
            "compose.yml",
            &format!(
                "services:\n  db:\n    image: valkey/valkey:9.1\n    ports: ['{ports}']\n    \
                 networks: {{default: {{ipv4_address: 10.0.0.5}}}}\n    \
                 command: valkey-server --cluster-enabled yes {arguments}\n"
            ),
        );

        let text = warnings(&super::init(&lab, "compose.yml"));
        let is_reported = text.contains("listens on") || text.contains("`bind`");
        assert_eq!(is_reported, !expected.is_empty(), "{arguments}: {text}");
        assert!(text.contains(expected), "{arguments}: {text}");
    }
}

#[test]
fn data_outside_the_claim_is_lost_although_nodes_conf_is_kept() {
    let outside = "[--dir, /tmp, --cluster-config-file, /data/nodes.conf, --cluster-enabled";
    let (code, report) = changed_cluster("[--cluster-enabled", outside, "quick-restart");

    let risk = &report["risks"][0];
    assert_eq!((code, &risk["defect"]), (1, &"no-volume".into()), "{risk}");
    assert_eq!(risk["drills"][0], "quick-restart", "{risk}");
    assert!(
        risk["why"].to_string().contains("Mount one at /tmp"),
        "{risk}"
    );
}

#[test]
fn a_script_that_touches_the_data_is_an_unknown() {
    for (script, code) in [
        ("rm -rf /data/appendonlydir", 3),
        ("rm -rf /data/*", 3),
        ("rm -f /data/nodes.conf", 3),
        ("echo > /data/appendonlydir/appendonly.aof", 3),
        ("rm -f /data/dump.rdb; chown -R 999 /data", 0),
    ] {
        let container = format!(
            "      initContainers:\n        - {{name: prepare, image: busybox, command: [sh, -c, '{script}'], \
             volumeMounts: [{{name: data, mountPath: /data}}]}}\n      containers:"
        );
        let (found, report) = changed_cluster("      containers:", &container, "quick-restart");
        assert_eq!(found, code, "{script}: {}", warnings(&report));
    }
}

#[test]
fn an_anti_affinity_counts_only_if_it_selects_the_servers() {
    let own = "{matchLabels: {app: db}}";
    for (old, new, is_assumed) in [
        (own, own, false),
        (
            own,
            "{matchExpressions: [{key: tier, operator: In, values: [cache, web]}]}",
            false,
        ),
        (
            own,
            "{matchExpressions: [{key: app, operator: NotIn, values: [db]}]}",
            true,
        ),
        (own, "{matchLabels: {app: web}}", true),
        ("io/hostname", "io/host", true),
    ] {
        let lab = lab();
        lab.write(
            "changed.yaml",
            &lab.read("sound-cluster.yaml").replace(old, new),
        );
        let host = &super::init(&lab, "changed.yaml")["servers"][0]["host"];
        assert_eq!(!host["missing_input"].is_null(), is_assumed, "{new}");
    }
}

#[test]
fn pods_on_separate_hosts_share_no_host_directory_but_can_move() {
    let (code, report) = changed_cluster(
        "  volumeClaimTemplates: [{metadata: {name: data}}]",
        "      volumes: [{name: data, hostPath: {path: /srv/db}}]",
        "silent-host",
    );

    assert_eq!(report["defects"], Value::Array(Vec::new()));
    assert!(warnings(&report).contains("a pod that moves to another host"));
    assert_eq!(code, 3);
}

#[test]
fn a_redirect_needs_the_host_name_that_it_prefers() {
    let arguments = "[--cluster-preferred-endpoint-type, hostname, --cluster-enabled";
    let (code, report) = changed_cluster("[--cluster-enabled", arguments, "crash");

    assert!(
        report["risks"][0]["why"]
            .to_string()
            .contains("the host `?`")
    );
    assert_eq!(code, 1);
}

#[test]
fn a_defect_that_prevents_a_failover_fails_any_drill_and_names_each_file_to_change() {
    let lab = Lab::empty();
    let files = three_hosts(&lab, "requirepass canary\nmasterauth canary", "");
    let command = format!("{files} {LIGHT} --no-variations --drill quick-restart");

    let (code, report) = table(&lab, &command);
    let why = report["risks"][0]["why"].to_string();
    assert!(
        why.contains("See sentinel-1.conf, sentinel-2.conf, sentinel-3.conf."),
        "{why}"
    );
    assert_eq!(code, 1);

    let files = three_hosts(&lab, "replica-priority 0", "");
    let command = format!("{files} {LIGHT} --no-variations --drill quick-restart");
    assert_eq!(table(&lab, &command).0, 1);
    assert_eq!(
        table(&lab, &format!("{command} --accept no-candidate")).0,
        0
    );
}

#[test]
fn a_row_that_fails_with_a_common_library_has_no_firm_answer() {
    let lab = Lab::empty();
    let files = three_hosts(&lab, "", "sentinel down-after-milliseconds shop 4000");
    let command = format!("{files} {LIGHT} --placement separate-hosts --drill silent-host");

    let (code, report) = table(&lab, &command);
    assert_eq!(
        report["drills"][0]["library_dependence"]["library"],
        "ioredis"
    );
    assert_eq!(code, 3);
    assert_eq!(table(&lab, &format!("{command} --client jedis")).0, 0);
}

#[test]
fn the_users_of_servers_that_were_only_asked_are_not_taken_for_equal() {
    let lab = Lab::empty();
    lab.write("settings", "appendonly\nyes\nsave\n\nreplicaof\n\n");
    for (user, is_unknown) in [("default", false), ("shop", true)] {
        lab.write(
            "clients",
            &format!("id=5 addr=10.0.0.9:4000 age=90 cmd=set user={user}\n"),
        );
        let report = super::init(&lab, "settings clients");
        assert_eq!(warnings(&report).contains("ACL LIST"), is_unknown, "{user}");
    }
}

#[test]
fn only_a_server_with_a_file_loads_one() {
    let lab = Lab::empty();
    lab.write(
        "info",
        "# Server\nvalkey_version:9.1.0\nused_memory:3000000000\nrole:master\n",
    );
    let outage = |settings: &str| {
        lab.write("server.conf", settings);
        let options = "--replicas 0 --no-variations --drill quick-restart";
        let (_, report) = table(&lab, &format!("server.conf info {LIGHT} {options}"));
        let figures = &report["drills"][0]["figures"]["measured"];
        figures["outage_ns"].as_u64().expect("an outage") / 1_000_000_000
    };

    assert!(outage("save \"\"\n") < 5);
    assert!(outage("save \"\"\nappendonly yes\n") >= 30);
}

#[test]
fn a_container_without_a_restart_policy_is_offered_one() {
    let lab = Lab::empty();
    let service = "services:\n  queue:\n    image: valkey/valkey:9.1\n    \
                   command: valkey-server --appendonly yes\n    volumes: ['./data:/data']\n";
    let command = "compose.yml --clients 1 --seeds 1 --no-variations --drill crash,quick-restart";

    lab.write("compose.yml", service);
    let (code, report) = table(&lab, command);
    let fix = report["risks"][0]["fix"].as_str().unwrap_or_default();
    assert!(fix.starts_with("Fix: `restart: unless-stopped`"), "{fix}");
    assert_eq!((code, &report["drills"][1]["result"]), (1, &Value::Null));

    lab.write(
        "compose.yml",
        &format!("{service}    restart: unless-stopped\n"),
    );
    assert_eq!(table(&lab, command).0, 0);
}

#[test]
#[ignore = "large: waits out Sentinel's retries with many seeds"]
fn a_lost_majority_is_followed_through_its_retries_and_fails_only_by_a_limit() {
    let lab = Lab::empty();
    let timeouts =
        "sentinel down-after-milliseconds shop 5000\nsentinel failover-timeout shop 10000";
    let files = three_hosts(&lab, "min-replicas-to-write 1", timeouts);
    let command =
        format!("{files} --client redis-py --no-advice --no-variations --drill lost-majority");

    let (code, report) = table(&lab, &format!("{command} --seeds 20"));
    assert_eq!(
        report["drills"][0]["figures"]["measured"]["recovered"],
        true
    );
    assert_eq!(code, 0);
    assert_eq!(
        table(&lab, &format!("{command} --seeds 1 --max-outage 60s")).0,
        1
    );
}

#[test]
fn servers_that_bind_one_address_or_differ_only_in_their_ports_share_a_host() {
    for (bind, is_shared) in [
        ("bind 10.0.0.NODE", false),
        ("bind 10.0.0.9", true),
        ("", true),
    ] {
        let lab = Lab::empty();
        for node in 1..=6 {
            let text = format!("cluster-enabled yes\nport 700NODE\n{bind}\n");
            lab.write(
                &format!("{node}.conf"),
                &text.replace("NODE", &node.to_string()),
            );
        }

        let host = &super::init(&lab, "*.conf")["servers"][0]["host"]["value"];
        assert_eq!(host != "own", is_shared, "{bind}: {host}");
    }
}

#[test]
fn a_second_file_without_replicaof_is_not_merged_in_silence() {
    let lab = Lab::empty();
    lab.write("first.conf", "port 6379\n");
    lab.write("second.conf", "port 6380\n");

    let text = warnings(&super::init(&lab, "first.conf second.conf"));
    assert!(
        text.contains("second.conf overrides an earlier file: port"),
        "{text}"
    );
}
