//! The places from which nodes take their roles and settings, and the diffs that change those.

use itertools::Itertools;
use serde_json::{Value, json};

use super::{init, lab, names, table, warnings};
use crate::support::program::Lab;

const LOAD: &str = "--client redis-py --clients 1 --seeds 1 --set pace.closed.think=200ms";

fn outage_seconds(lab: &Lab, arguments: &str) -> u64 {
    let (_, report) = table(
        lab,
        &format!("{arguments} --drill quick-restart --max-outage 1m --no-advice {LOAD}"),
    );
    let figures = &report["drills"][0]["figures"];
    assert_eq!(figures["measured"]["recovered"], true, "{report}");
    figures["measured"]["outage_ns"].as_u64().unwrap() / 1_000_000_000
}

#[test]
fn a_role_is_fixed_unless_it_is_in_a_file_that_the_server_keeps() {
    let lab = lab();
    let saved = lab.read("after-failover.yaml");
    lab.write(
        "regenerated",
        &saved.replace("[ ! -f /data/v.conf ]", "true"),
    );

    for (input, source, role) in [
        ("after-failover.yaml", "writable-file", Value::Null),
        (
            "regenerated",
            "read-only-file",
            json!({"replica_of": "db-0"}),
        ),
        ("arguments.yaml", "argument", json!({"replica_of": "one"})),
    ] {
        let report = init(
            &lab,
            &format!("{input} --drill rolling-restart --position 1"),
        );
        let mut settings = report["inputs"][0]["settings"].as_array().unwrap().iter();
        let line = settings
            .find(|setting| setting["name"] == "replicaof")
            .unwrap();

        assert_eq!(line["source"], source);
        assert_eq!(report["scenario"]["nodes"][0]["restarts_as"], role);
        assert_eq!(warnings(&report).contains("Fail back"), !role.is_null());
        assert_eq!(report["scenario"]["unknowns"], Value::Null);
    }
}

#[test]
fn only_releases_before_redis_6_0_9_save_a_role_in_a_file_that_is_a_mount_point() {
    let lab = Lab::empty();
    lab.write("one.conf", "appendonly yes\n");
    lab.write("two.conf", "appendonly yes\nreplicaof one 6379\n");
    lab.write("s.conf", "sentinel monitor mymaster one 6379 1\n");

    for (tag, is_saved) in [
        ("5", true),
        ("6.0.8-alpine", true),
        ("6.0.9", false),
        ("6.0", false),
        ("alpine", false),
    ] {
        let services = [("one", "server"), ("two", "server"), ("s", "sentinel")].map(|(name, program)| {
            format!(
                "  {name}:\n    image: redis:{tag}\n    command: redis-{program} /etc/r.conf\n    \
                 volumes: [\"./{name}.conf:/etc/r.conf\"]\n"
            )
        });
        lab.write("compose.yaml", &format!("services:\n{}", services.concat()));

        let warnings = warnings(&init(&lab, "compose.yaml --drill all-pods-restart"));
        for doubt in ["Fail back", "does not keep its sentinel.conf"] {
            assert_eq!(warnings.contains(doubt), !is_saved, "{tag}: {warnings}");
        }
    }
}

#[test]
fn the_creator_of_a_bitnami_cluster_is_a_node_only_if_it_may_list_itself() {
    let lab = Lab::empty();

    for (listed, nodes) in [
        ("a b c", 3),
        ("a,b,c", 3),
        ("a b c creator", 4),
        ("a b c 10.0.0.1:7004", 4),
    ] {
        let services = ["a", "b", "c", "creator"].map(|name| {
            let creates = if name == "creator" { "yes" } else { "no" };
            format!(
                "  {name}:\n    image: bitnami/redis-cluster:7.2\n    environment: [\
                 ALLOW_EMPTY_PASSWORD=yes, 'REDIS_NODES={listed}', REDIS_CLUSTER_CREATOR={creates}]\n"
            )
        });
        lab.write("compose.yaml", &format!("services:\n{}", services.concat()));

        let report = init(&lab, "compose.yaml --drill rolling-restart");
        assert_eq!(names(&report["scenario"]).len(), nodes, "{listed}");
    }
}

/// Plain servers take 29 to 30 s.
#[test]
fn a_promoted_server_returns_as_the_replica_that_its_arguments_make_it() {
    let lab = lab();
    assert!(outage_seconds(&lab, "arguments.yaml --position 0") < 3);
    assert!((25..=36).contains(&outage_seconds(&lab, "arguments.yaml")));
}

#[test]
fn replies_show_a_server_without_a_file_after_a_failover() {
    let lab = lab();
    let replies = lab.read("observed-pair.txt").replace("8000", "5000") + "10# config-epoch => 1\n";
    let with_field = |field: &str| {
        lab.write(
            "state",
            &replies.replace("role:master", &format!("{field}role:master")),
        )
    };

    with_field("config_file:\n");
    assert!((25..=36).contains(&outage_seconds(&lab, "state")));
    with_field("config_file:/etc/valkey.conf\n");
    assert!(outage_seconds(&lab, "state") < 3);
    with_field("");
    assert!((25..=36).contains(&outage_seconds(&lab, "state --roles argument")));

    lab.write("cli", r#"case "$*" in *INFO*) printf 'valkey_version:9.1.0\r\nconfig_file:\r\nrole:master\r\n';; esac"#);
    init(&lab, "--cli 'sh cli' --save saved");
    assert!(lab.read("saved").contains("\nconfig_file:\n"));
}

#[test]
fn a_wrong_restart_role_is_named() {
    let lab = lab();
    for (primary, expected) in [("b", "would replicate itself"), ("c", "no node \"c\"")] {
        let replica =
            json!({"name": "b", "replica_of": "a", "restarts_as": {"replica_of": primary}});
        lab.write(
            "s.json",
            &json!({"name": "s", "nodes": [{"name": "a"}, replica]}).to_string(),
        );

        let message = lab.run(&["run", "s.json"]).stderr;
        assert!(
            message.contains("nodes[1].restarts_as") && message.contains(expected),
            "{message}"
        );
    }
}

/// Applies the printed diffs in order. After each, the drill must have the figures of its remedy.
fn check_promises(lab: &Lab, arguments: &str) {
    let arguments = format!("{LOAD} {arguments}");
    let (_, report) = table(lab, &arguments);
    let all = report["advice"].as_array().unwrap();
    let changes_of = |advice: &Value| {
        advice["remedy"]["changes"]
            .as_array()
            .cloned()
            .unwrap_or_default()
    };
    let number = |change: &Value| change["number"].as_u64();

    let mut promises = 0;
    for change in all
        .iter()
        .flat_map(changes_of)
        .unique_by(number)
        .sorted_by_key(number)
    {
        // The later figures also need this change, which only the owner can make.
        let Some(diff) = change["runbook"]["diff"].as_str() else {
            break;
        };
        lab.write("change.diff", diff);
        assert_eq!(
            lab.shell("patch -p0 --fuzz=0 < change.diff").code,
            0,
            "{diff}"
        );

        let (_, after) = table(lab, &format!("{arguments} --no-advice"));
        for advice in all {
            if changes_of(advice).iter().filter_map(number).max() == number(&change) {
                for figure in ["outage_ns", "lost_writes", "recovered"] {
                    let promised = &advice["remedy"]["harm"][figure];
                    assert!(!promised.is_null(), "{advice}");
                    assert_eq!(
                        &after["drills"][0]["figures"]["measured"][figure], promised,
                        "{figure}: {diff}"
                    );
                }
                promises += 1;
            }
        }
    }
    assert!(promises > 0, "{arguments}: {}", report["advice"]);
}

#[test]
#[ignore = "large: checks the remedies in every drill, then applies each diff and reruns"]
fn the_diff_of_a_compose_file_gives_the_promised_figures() {
    check_promises(
        &lab(),
        "arguments.yaml --drill quick-restart --max-lost-writes 0",
    );
}

#[test]
#[ignore = "slow: searches for the remedies of four deployments"]
fn the_diffs_of_files_manifests_and_proxies_give_the_promised_figures() {
    for arguments in [
        "sentinel-slow.conf --drill crash --max-outage 10s",
        "after-failover.yaml --drill split-brain --max-lost-writes 0",
        "slow-rise.cfg --mode sentinel --set down-after-milliseconds=5000 --set appendonly=yes \
         --drill crash --max-outage 20s",
        "redis-image.yaml --set snapshot-save=45s --set snapshot-load=30s --set boot=30s \
         --drill rolling-restart --max-outage 20s",
    ] {
        check_promises(&lab(), arguments);
    }
}

#[test]
fn an_exported_script_keeps_a_pattern_that_only_names_a_password() {
    let lab = lab();
    let line = "sed -i '/sentinel sentinel-pass /d' /data/sentinel.conf";
    lab.write(
        "compose",
        &lab.read("arguments.yaml")
            .replace("exec ", &format!("{line}\n      exec ")),
    );

    init(&lab, "compose --export-scripts out");
    assert_eq!(lab.shell(&format!("grep -rqF \"{line}\" out")).code, 0);
}

#[test]
fn a_hasty_sentinel_and_a_cluster_with_one_voter_get_their_warnings() {
    let lab = lab();
    lab.write(
        "hasty",
        "sentinel monitor p 10.0.0.1 6379 2\nsentinel down-after-milliseconds p 500",
    );
    assert!(warnings(&init(&lab, "hasty")).contains("can replace a healthy primary"));

    let (_, report) = table(
        &lab,
        &format!("slotless-nodes.txt --drill crash --max-outage 20s {LOAD}"),
    );
    assert!(
        report["warnings"][0]
            .to_string()
            .contains("All slots are on 10.0.0.1:7000")
    );
    assert!(!warnings(&report).contains("has no replica"));
    assert!(!report["advice"].to_string().contains("a replica for each"));
}
