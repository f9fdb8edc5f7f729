//! The settings with which a server restarts, the table of servers, and the ends of assumed facts.

use serde_json::{Value, json};

use super::{init, table};
use crate::support::deciding_facts::unwrapped;
use crate::support::program::Lab;

const ONE_RUN: &str = "--seeds 1 --clients 1 --no-advice";

const PODS: &str = "\
kind: StatefulSet
apiVersion: apps/v1
metadata: {name: db}
spec:
  serviceName: db
  replicas: 2
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
        - name: valkey
          image: valkey/valkey:9.1
          command:
            - sh
            - -c
            - |
              if [ $HOSTNAME = db-0 ]; then exec valkey-server --save ''; fi
              exec valkey-server --save '' --replicaof db-0.db 6379
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates: [{metadata: {name: data}}]
---
kind: Service
apiVersion: v1
metadata: {name: db}
spec: {clusterIP: None, selector: {app: db}, ports: [{port: 6379}]}
";

fn lab() -> Lab {
    let lab = Lab::empty();
    for (file, host) in [("sentinel", "10.0.0.1"), ("pod-sentinel", "db-0.db")] {
        let lines = [
            "sentinel resolve-hostnames yes",
            &format!("sentinel monitor shop {host} 6379 2"),
            "sentinel down-after-milliseconds shop 5000",
        ];
        lab.write(file, &lines.join("\n"));
    }
    lab.write("pods", PODS);
    lab
}

/// Returns a server's reply to `CONFIG GET`.
fn reply(host: &str, settings: &[(&str, &str)]) -> String {
    let mut text = format!("{host}:6379> CONFIG GET *\n");
    for (number, (name, value)) in (1..).zip(settings) {
        text += &format!("{number}# \"{name}\" => \"{value}\"\n");
    }
    text
}

fn text(lab: &Lab, arguments: &str) -> String {
    let command = format!("PATH=${{PATH%%:*}} rebound drill {ONE_RUN} {arguments}");
    unwrapped(&lab.shell(&command).stdout)
}

fn unsaved_settings(report: &Value) -> Vec<&str> {
    let defects = report["defects"].as_array().unwrap().iter();
    defects
        .filter(|defect| defect["kind"] == "unsaved-setting")
        .filter_map(|defect| defect["text"].as_str())
        .collect()
}

fn loses_old_data(report: &Value) -> bool {
    report["drills"][0]["figures"]["measured"]["loses_old_data"] == true
}

#[test]
fn a_restart_loads_the_file_and_not_the_running_values() {
    let lab = lab();
    for (file, running, drill, is_lost) in [
        ("appendonly no", "yes", "quick-restart", true),
        ("port 6379", "yes", "quick-restart", true),
        ("appendonly yes", "yes", "quick-restart", false),
        // A shutdown saves a snapshot, which only a server without an AOF loads.
        ("appendonly yes", "no", "all-pods-restart", true),
        ("appendonly no", "no", "all-pods-restart", false),
    ] {
        lab.write("file", file);
        lab.write("reply", &reply("10.0.0.1", &[("appendonly", running)]));
        let (code, report) = table(
            &lab,
            &format!("file sentinel reply {ONE_RUN} --drill {drill}"),
        );

        assert_eq!(loses_old_data(&report), is_lost, "{file}, {running}");
        assert_eq!(code, i32::from(is_lost), "{file}, {running}");
        assert_eq!(unsaved_settings(&report).len(), usize::from(is_lost));
        assert_eq!(report["risks"][0]["defect"] == "unsaved-setting", is_lost);
    }
}

#[test]
fn the_present_has_the_running_values() {
    let lab = lab();
    lab.write("file", "appendonly yes\nmin-replicas-to-write 5");
    lab.write(
        "reply",
        &reply("10.0.0.1", &[("min-replicas-to-write", "0")]),
    );

    let (_, report) = table(
        &lab,
        &format!("file sentinel reply {ONE_RUN} --drill quick-restart"),
    );
    assert!(!report["risks"].to_string().contains("without a fault"));
    assert_eq!(
        report["drills"][0]["figures"]["measured"]["recovered"],
        false
    );
    assert!(unsaved_settings(&report)[0].contains("file has `min-replicas-to-write 5`"));

    let planned = &init(&lab, "file sentinel reply --drill planned-failover")["scenario"];
    assert_eq!(planned["config"]["min-replicas-to-write"], 0);
    assert!(!planned["timeline"].to_string().contains("CONFIG SET"));
}

#[test]
fn the_running_save_points_decide_whether_a_shutdown_saves() {
    let lab = lab();
    for (file, running, is_lost) in [("save 60 1", "", true), ("save \"\"", "60 1 300 5", false)] {
        lab.write("file", file);
        lab.write("reply", &reply("10.0.0.1", &[("save", running)]));

        let drill = format!("file sentinel reply {ONE_RUN} --drill all-pods-restart");
        assert_eq!(loses_old_data(&table(&lab, &drill).1), is_lost, "{file}");
    }
}

#[test]
fn a_replica_whose_file_lacks_the_aof_takes_a_turn_as_the_primary() {
    let lab = lab();
    lab.write("primary", "appendonly yes");
    lab.write("replica", "replicaof 10.0.0.1 6379");
    let aof = ("appendonly", "yes");
    let replies = reply("10.0.0.1", &[aof, ("replicaof", "")])
        + &reply("10.0.0.2", &[aof, ("replicaof", "10.0.0.1 6379")]);
    lab.write("replies", &replies);

    let inputs = "primary replica replies sentinel --replicas 1";
    let (_, report) = table(&lab, &format!("{inputs} {ONE_RUN} --drill quick-restart"));
    assert!(loses_old_data(&report));
    assert!(unsaved_settings(&report)[0].starts_with("replica has `appendonly no`"));
    assert_eq!(report["servers"][0]["persistence"], json!({"value": "AOF"}));
    assert_eq!(
        report["servers"][1]["persistence"]["value"],
        "AOF, then snapshots"
    );
}

#[test]
fn a_container_restarts_with_its_arguments() {
    let lab = lab();
    lab.write("reply", &reply("db-0.db", &[("appendonly", "yes")]));

    let (_, report) = table(
        &lab,
        &format!("pods pod-sentinel reply {ONE_RUN} --drill quick-restart"),
    );
    assert!(loses_old_data(&report));
    assert!(unsaved_settings(&report)[0].starts_with("pods has `appendonly no`"));
}

#[test]
fn only_a_difference_for_the_worse_is_a_defect_and_none_shows_a_password() {
    let lab = lab();
    for (line, running, is_defect) in [
        ("maxmemory 1gb", ("maxmemory", "1073741824"), false),
        ("maxmemory 1gb", ("maxmemory", "2147483648"), true),
        ("port 6379", ("maxclients", "4064"), false),
        ("hz 10", ("hz", "20"), false),
        ("appendfsync no", ("appendfsync", "always"), false),
        ("masterauth canary", ("masterauth", "canary"), false),
        ("port 6379", ("masterauth", "canary"), true),
        ("include missing.conf", ("appendonly", "yes"), false),
    ] {
        lab.write("file", line);
        lab.write("reply", &reply("10.0.0.1", &[running]));
        let warnings = init(&lab, "file reply")["warnings"].to_string();
        assert_eq!(
            warnings.contains("A restart of"),
            is_defect,
            "{line}: {warnings}"
        );
    }
}

#[test]
fn replies_alone_give_no_firm_restart_until_the_next_start_is_stated() {
    let lab = lab();
    lab.write("reply", &reply("10.0.0.1", &[("appendonly", "yes")]));
    let drill = "reply sentinel --drill quick-restart";

    let report = text(&lab, drill);
    assert!(
        report.contains("old data loss if servers start empty (valkey.conf or"),
        "{report}"
    );
    assert!(
        report.contains("If servers keep their settings and files, as assumed, it"),
        "{report}"
    );

    for (more, expected) in [
        ("", 3),
        ("--set persistence=last-sync", 0),
        ("--accept quick-restart:old-data-lost", 0),
        ("--no-variations", 0),
    ] {
        let (code, _) = table(&lab, &format!("{drill} {ONE_RUN} {more}"));
        assert_eq!(code, expected, "{more}");
    }

    // A replica has taken over by the time that this primary returns.
    let (code, _) = table(&lab, &format!("reply sentinel {ONE_RUN} --drill crash"));
    assert_eq!(code, 0);
}

#[test]
fn a_row_shows_the_loss_of_a_fast_return_until_the_time_is_stated() {
    let lab = lab();
    lab.write("file", "save \"\"");
    let drill = "file sentinel --drill rolling-restart";
    let row = |more: &str| table(&lab, &format!("{drill} {ONE_RUN} {more}")).1["drills"][0].take();

    let assumed = row("");
    assert_eq!(assumed["figures"]["is_conclusive"], false);
    assert_eq!(assumed["worse_case"]["figures"]["loses_old_data"], true);
    let report = text(&lab, drill);
    assert!(
        report.contains("old data loss if servers return in 1s (--set boot)"),
        "{report}"
    );

    for (seconds, is_lost) in [(3, true), (10, false)] {
        let stated = row(&format!("--set boot={seconds}s"));
        assert_eq!(stated["worse_case"], Value::Null);
        assert_eq!(stated["figures"]["is_conclusive"], true);
        assert_eq!(
            stated["figures"]["measured"]["loses_old_data"] == true,
            is_lost
        );
    }

    lab.write("file", "appendonly yes");
    assert_eq!(row("")["worse_case"], Value::Null);
}

#[test]
fn a_row_shows_the_outage_of_other_roles_and_of_a_shared_host() {
    let lab = lab();
    let info =
        "10.0.0.1:6379> INFO\nrole:master\nconnected_slaves:1\nslave0:ip=10.0.0.2,port=6379\n";
    lab.write("info", info);

    for (inputs, condition, statement) in [
        (
            "info sentinel --drill quick-restart",
            "outage if servers take their roles from arguments",
            "--roles writable-file",
        ),
        (
            "pods pod-sentinel --drill silent-host",
            "outage if servers share a host",
            "--placement separate-hosts",
        ),
    ] {
        let worse_case = |more: &str| {
            let (_, mut report) = table(
                &lab,
                &format!("{inputs} {ONE_RUN} --set appendonly=yes {more}"),
            );
            report["drills"][0]["worse_case"].take()
        };
        assert_eq!(worse_case("")["condition"], condition);
        assert_eq!(worse_case(statement), Value::Null);
    }
}

#[test]
fn each_format_opens_with_the_servers_and_marks_what_is_assumed() {
    let lab = lab();
    let outputs = "--summary s.md --html p.html --junit j.xml";
    let report = text(
        &lab,
        &format!("pods pod-sentinel --drill planned-failover {outputs}"),
    );

    assert!(
        report.contains("all 2 own? none keeps data arguments 10s?"),
        "{report}"
    );
    assert!(
        report.contains("Not given: --placement, --set boot, --client"),
        "{report}"
    );
    assert!(
        lab.read("s.md")
            .contains("| all 2 | own? | none | keeps data |")
    );
    assert!(lab.read("p.html").contains(">all 2</th><td>own?</td>"));
    assert!(unwrapped(&lab.read("j.xml")).contains("all 2 own? none"));

    let stated = "--placement one-host --set boot=3s";
    let report = text(
        &lab,
        &format!("pods pod-sentinel --drill planned-failover {stated}"),
    );
    assert!(
        report.contains("all 2 shared none keeps data arguments 3s"),
        "{report}"
    );
    assert!(!report.contains('?'), "{report}");
}

#[test]
fn the_pool_size_of_go_redis_is_a_stated_assumption() {
    let lab = lab();
    let assumptions = |client: &str| {
        init(&lab, &format!("--mode cluster --client {client}"))["assumptions"].to_string()
    };
    assert!(assumptions("go-redis").contains("10 connections, its default for two processors"));
    assert!(!assumptions("lettuce").contains("processors"));
}
