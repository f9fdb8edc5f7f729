//! The answers of drills, the assumptions that they depend on, and the advice that follows.

use serde_json::{Value, json};

use super::{LIGHT_LOAD, init, lab, table, warnings};
use crate::sampling::{each_in_ci, one_in};
use crate::support::program::Lab;

fn answer(lab: &Lab, arguments: &str) -> (i32, Value) {
    table(lab, &format!("{LIGHT_LOAD} --seeds 1 {arguments}"))
}

#[test]
#[ignore = "slow: runs every drill twice"]
fn an_outage_that_only_the_drill_ends_gets_a_structural_remedy() {
    let lab = lab();
    for (drill, more) in one_in(
        2,
        [
            ("crash", ""),
            ("silent-host", " and the processes on separate hosts"),
        ],
    ) {
        let (code, report) = answer(
            &lab,
            &format!("never-fails-over.yaml --drill {drill} --max-outage 10m --html page.html"),
        );
        let advice = &report["advice"][0];
        assert_eq!(code, 1);
        // After an earlier manual failover, the primary restarts as a replica, and serves only reads.
        assert_eq!(advice["harm"]["write_outage"], "never-ends");
        assert_eq!(advice["harm"]["read_outage"], "until-restarted");
        assert_eq!(
            advice["remedy"]["with"],
            format!("three Sentinels with a quorum of 2{more}")
        );
        assert_eq!(lab.shell("grep 'until repaired' page.html").code, 0);
        assert_eq!(lab.shell("grep -F '.\\n<' page.html").code, 1);
    }
}

/// A primary without persistence restarts before its Sentinels react.
const LOSING_RESTART: &str = "boot-time.yaml --drill crash --max-lost-writes 0";

#[test]
fn limits_set_the_exit_code_unless_something_is_unknown() {
    let lab = lab();
    let exit_code = |more| answer(&lab, &format!("{LOSING_RESTART} --no-advice {more}")).0;

    assert_eq!(exit_code(""), 1);
    assert_eq!(exit_code("--set appendonly=yes"), 0);
    lab.write(
        "script",
        "sentinel notification-script shop /opt/repoint.sh",
    );
    assert_eq!(exit_code("--set appendonly=yes script"), 3);
}

#[test]
#[ignore = "large: checks two remedies in every drill"]
fn a_loss_over_the_limit_gets_a_remedy_that_meets_it() {
    let (code, report) = answer(&lab(), LOSING_RESTART);

    let remedy = &report["advice"][0]["remedy"];
    assert_eq!(
        (code, &remedy["with"], &remedy["harm"]["lost_writes"]),
        (1, &json!("`appendonly yes`"), &json!(0))
    );
}

#[test]
fn only_an_assumption_that_changes_the_answer_is_named() {
    let text = lab()
        .shell(&format!(
            "rebound init boot-time.yaml {LIGHT_LOAD} --drill rolling-restart -o s.json"
        ))
        .stdout;
    assert!(text.contains("depends on the boot time"), "{text}");
    assert!(text.contains("do not depend on the latency"), "{text}");
}

#[test]
fn a_rollout_proceeds_by_readiness() {
    let (lab, manifest) = (lab(), include_str!("inputs/no-readiness.yaml"));
    let probe = |test| {
        format!(
            "- name: valkey\n        readinessProbe: {{exec: {{command: [sh, -c, 'valkey-cli {test}']}}}}"
        )
    };
    for (old, new, loses) in each_in_ci(
        3,
        [
            ("- name: valkey", probe("ping"), true),
            ("- name: valkey", probe("role | grep -v disconnected"), true),
            ("- name: valkey", probe("ping || echo not connected"), true),
            (
                "- name: valkey",
                probe("info | grep -e role:master -e master_link_status:up"),
                false,
            ),
            (
                "replicas: 2",
                "replicas: 2\n  minReadySeconds: 30".to_owned(),
                false,
            ),
        ],
    ) {
        lab.write("pods", &manifest.replace(old, &new));
        init(
            &lab,
            &format!(
                "pods {LIGHT_LOAD} --drill rolling-restart --set persistence=none --set snapshot-save=8s --set snapshot-load=8s -o s.json --force"
            ),
        );
        assert_eq!(
            lab.json(&["run", "s.json", "--no-advice"]).1["writes"]["lost"] != 0,
            loses,
            "{new}"
        );
    }
    let steps =
        &init(&lab, "sentinel-sidecar.yaml --drill rolling-restart")["scenario"]["timeline"];
    assert_eq!(
        steps[1]["wait_for"],
        json!({"node": "db-2", "is": "stopped"})
    );
    assert_eq!(steps[2]["do"]["terminate"]["node"], "sentinel/2");
}

#[test]
fn a_proxy_follows_a_failover_after_its_checks_have_passed() {
    let lab = lab();
    for (drill, options, seconds) in [
        ("crash", "inter 1s", 3..8),
        ("crash", "inter 1s rise 10", 11..16),
        (
            "silent-host",
            "inter 1s on-marked-down shutdown-sessions",
            3..14,
        ),
    ] {
        lab.write(
            "proxy",
            &include_str!("inputs/balancer.cfg").replace("inter 2s", options),
        );
        init(
            &lab,
            &format!(
                "proxy --mode sentinel --set down-after-milliseconds=2000 --client ioredis --clients 1 --drill {drill} -o s.json --force"
            ),
        );
        let (_, run) = lab.json(&["run", "s.json", "--no-advice"]);
        let outage = run["groups"][1]["writes"]["longest_outage_ns"]
            .as_u64()
            .unwrap();
        assert!(
            seconds.contains(&(outage / 1_000_000_000)),
            "{options}: {outage}"
        );
    }
    assert!(warnings(&init(&lab, "proxy password-both.conf")).contains("does not log in"));
}
