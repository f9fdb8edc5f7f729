//! Managed services: their recognition, their drills, and the advice that a customer can follow.

use serde_json::{Value, json};

use super::{cluster_nodes, init, lab, refusal, table, warnings};

const LOAD: &str = "--clients 1 --set pace.closed.think=1s --seeds 1";

/// A primary with the `os` of its first argument. It has no `CONFIG`, and hides its replica.
const CLI: &str = r#"case "$*" in
*-h*) echo "Could not connect" >&2 ;;
*INFO) printf 'redis_version:7.2.4\nos:%s\nrole:master\nslave0:ip=replica,port=6379\n' "$1" ;;
*LIST) echo "id=1 addr=app:1 flags=N lib-name=ioredis" ;;
*CONFIG*) echo "ERR unknown command 'CONFIG'" ;;
esac"#;

fn row<'a>(report: &'a Value, drill: &str) -> &'a Value {
    let mut rows = report["drills"].as_array().unwrap().iter();
    rows.find(|row| row["drill"] == drill).expect(drill)
}

/// Returns the whole seconds of an outage that has ended.
#[track_caller]
fn outage(report: &Value, drill: &str) -> u64 {
    let figures = &row(report, drill)["figures"];
    assert_eq!(figures["is_conclusive"], true, "{}", row(report, drill));
    assert_eq!(figures["measured"]["recovered"], true, "{figures}");
    (figures["measured"]["outage_ns"].as_f64().unwrap() / 1e9).round() as u64
}

#[test]
#[ignore = "large: runs every drill and searches for their remedies"]
fn elasticache_is_recognised_and_gets_only_advice_that_a_customer_can_follow() {
    let lab = lab();
    lab.write("cli", CLI);
    init(&lab, "--cli 'sh cli \"Amazon ElastiCache\"' --save state");

    let (_, report) = table(&lab, &format!("state --drill all {LOAD}"));
    assert_eq!(report["platform"]["name"], "elasticache");
    assert!((15..=36).contains(&outage(&report, "crash")));
    assert!(outage(&report, "planned-failover") >= 12, "the TTL counts");
    assert_eq!(row(&report, "planned-readonly")["result"], "failed");
    assert_eq!(row(&report, "rolling-restart")["summary"], "skipped");

    // Plain servers get Sentinels and an append-only file for this loss.
    let (_, single) = table(
        &lab,
        &format!("state --replicas 0 --drill crash --max-lost-writes 0 {LOAD}"),
    );
    assert!(
        single["advice"].to_string().contains("a replica"),
        "{}",
        single["advice"]
    );

    for report in [report, single] {
        let words = format!("{} {}", report["advice"], report["warnings"]);
        for foreign in ["Sentinel", "appendonly", "valkey.conf", "procedure"] {
            assert!(!words.contains(foreign), "{words}");
        }
    }
}

#[test]
fn a_server_without_config_gets_a_question_and_no_verdict() {
    let lab = lab();
    lab.write("cli", CLI);
    let command = format!("--cli '/bin/sh cli Linux' --drill all --no-advice {LOAD}");

    let (code, report) = table(&lab, &command);
    assert_eq!(code, 3);
    assert!(warnings(&report).contains("pass --platform"));

    let (_, report) = table(&lab, &format!("{command} --platform memorystore"));
    for (drill, seconds) in [("planned-failover", 15), ("crash", 30), ("silent-host", 30)] {
        // The library waits for up to 5 s between attempts.
        assert!(
            (seconds..=seconds + 5).contains(&outage(&report, drill)),
            "{drill}"
        );
    }
}

#[test]
fn close_on_replica_write_decides_a_planned_failover() {
    let lab = lab();
    for (value, expected) in [("yes", 0), ("no", 1)] {
        let parameter = json!({"ParameterName": "close-on-replica-write", "ParameterValue": value});
        lab.write("group", &json!({"Parameters": [parameter]}).to_string());

        let options = "--client ioredis --drill planned-failover --max-outage 30s --no-advice";
        let (code, report) = table(&lab, &format!("group {options} {LOAD}"));
        assert_eq!(code, expected, "{}", report["drills"]);
    }
}

#[test]
fn a_service_replaces_the_primary_of_a_cluster_without_a_majority() {
    let lab = lab();
    for shards in 1..=3 {
        lab.write("nodes", &cluster_nodes(shards));
        let options = "--client redis-py --drill crash --max-outage 30s --no-advice";
        let (code, report) = table(
            &lab,
            &format!("nodes --platform elasticache {options} {LOAD}"),
        );

        assert_eq!(code, 0, "{shards} shards: {}", report["drills"]);
        assert!(outage(&report, "crash") >= 15);
        assert!(!warnings(&report).contains("Add shards"));
    }
}

#[test]
fn the_option_must_agree_with_the_inputs() {
    let lab = lab();
    lab.write(
        "session",
        "shop.redis.cache.windows.net:6380> INFO\nrole:master\nconnected_slaves:1\n",
    );
    assert_eq!(init(&lab, "session")["platform"]["name"], "azure");

    assert!(refusal(&lab, "session --platform memorystore").contains("those of Azure"));
    assert!(refusal(&lab, "sentinel --platform azure").contains("has Sentinels"));
    assert!(refusal(&lab, "--platform azure --client redis-py-sentinel").contains("no Sentinels"));
    assert!(refusal(&lab, "--drill planned-readonly").contains("needs --platform"));
}

#[test]
fn a_maintenance_of_elasticache_can_go_on_serving() {
    let lab = lab();
    let (code, report) = table(
        &lab,
        &format!("--platform elasticache --drill planned-online --max-outage 2s {LOAD}"),
    );

    assert_eq!(code, 0, "{report}");
    assert!(outage(&report, "planned-online") <= 1);
    assert!(
        report["platform"]["facts"]
            .to_string()
            .contains("5.0.6 and later")
    );
    assert!(refusal(&lab, "--platform azure --drill planned-online").contains("not among"));
}

#[test]
fn a_service_that_is_not_imitated_gets_no_verdict() {
    let lab = lab();
    lab.write(
        "prompt",
        "example.serverless.use1.cache.amazonaws.com:6379> INFO\nredis_version:7.1\n\
         os:Amazon ElastiCache\nrole:master\ncluster_enabled:1\n",
    );

    for limit in ["1s", "5m"] {
        let (code, report) = table(
            &lab,
            &format!("prompt --drill crash --max-outage {limit} {LOAD}"),
        );
        assert_eq!(code, 3, "{report}");
        assert!(report.to_string().contains("ElastiCache Serverless"));
    }
}
