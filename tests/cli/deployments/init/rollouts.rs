//! Pods are replaced as Kubernetes replaces them, and a row has the worst of its runs.

use serde_json::{Value, json};

use super::{LIGHT_LOAD, init, lab, names, table};

/// Returns the servers of an action in their order, each with whether it begins a sequence.
fn order(scenario: &Value, action: &str) -> Value {
    let steps = scenario["timeline"].as_array().unwrap().iter();
    let nodes =
        steps.filter_map(|it| Some((it["do"][action]["node"].as_str()?, it["at"].is_string())));
    json!(Vec::from_iter(nodes.filter(|it| !it.0.contains('/'))))
}

#[test]
fn the_highest_ordinal_goes_first_even_if_it_is_the_primary() {
    for more in ["after-failover.txt", "--position 2"] {
        let scenario = &init(
            &lab(),
            &format!("after-failover.yaml {more} --drill rolling-restart"),
        )["scenario"];
        assert_eq!(names(scenario), ["db-2", "db-0", "db-1"]);
        assert_eq!(
            order(scenario, "terminate"),
            json!([["db-2", true], ["db-1", false], ["db-0", false]])
        );
        assert!(scenario["unknowns"].is_null());
    }
}

#[test]
fn workloads_and_their_policies_decide_what_happens_together() {
    let lab = lab();
    let both = &init(&lab, "two-sets.yaml --drill rolling-restart")["scenario"];
    assert_eq!(
        order(both, "terminate"),
        json!([["copy-0", true], ["db-0", true]])
    );
    let scenario = |kind, field: &str, drill: &str| {
        let text = lab
            .read("no-readiness.yaml")
            .replacen("StatefulSet", kind, 1);
        lab.write(
            "pods",
            &text.replace(
                "replicas: 2",
                &format!("replicas: 2\n  minReadySeconds: 41\n  {field}"),
            ),
        );
        init(&lab, &format!("pods --drill {drill}"))["scenario"].take()
    };
    let recreated = scenario(
        "Deployment",
        "strategy: {type: Recreate}",
        "rolling-restart",
    );
    assert_eq!(
        order(&recreated, "terminate"),
        json!([["db-0", true], ["db-1", true]])
    );
    for drill in ["rolling-restart", "all-pods-restart"] {
        // Parallel pods start together, but a rollout still waits for each.
        let is_rollout = drill == "rolling-restart";
        for (policy, waits) in [("", true), ("podManagementPolicy: Parallel", is_rollout)] {
            assert_eq!(
                scenario("StatefulSet", policy, drill)["timeline"]
                    .to_string()
                    .contains("41s"),
                waits
            );
        }
    }
    for (kind, field) in [
        ("Deployment", ""),
        ("StatefulSet", "updateStrategy: {type: OnDelete}"),
        (
            "StatefulSet",
            "updateStrategy: {rollingUpdate: {partition: 1}}",
        ),
    ] {
        assert!(
            scenario(kind, field, "rolling-restart")["unknowns"]
                .to_string()
                .contains("trategy")
        );
        assert!(scenario(kind, field, "crash")["unknowns"].is_null());
    }
}

#[test]
#[ignore = "slow: runs sixty rollouts"]
fn a_rare_loss_is_found_and_has_the_frequency_that_single_runs_give() {
    let lab = lab();
    // With a guessed library, the table would have other clients than the written scenario.
    let drill = "after-failover.yaml --drill rolling-restart --clients 1 --client valkey-go";
    let (code, report) = table(&lab, &format!("{drill} --max-lost-writes 0 --no-advice"));
    assert_eq!(code, 1);
    let runs = report["drills"][0]["sample"]["runs"].as_array().unwrap();
    let losing = runs.iter().filter(|run| {
        init(
            &lab,
            &format!("{drill} --position {} -o s.json --force", run["position"]),
        );
        lab.json(&["run", "s.json", "--seed", &run["seed"].to_string()])
            .1["writes"]["lost"]
            != 0
    });
    let expected = format!("lost in {} of {} runs", losing.count(), runs.len());
    assert!(
        report["drills"][0]["notes"].to_string().contains(&expected),
        "{report}"
    );
}

#[test]
fn a_failed_replica_is_no_unknown_and_its_shard_is_the_worst() {
    let (code, report) = table(
        &lab(),
        &format!(
            "failed-node.txt {LIGHT_LOAD} --drill crash --max-outage 1m --seeds 1 --no-advice \
             --set persistence=last-sync"
        ),
    );
    let row = &report["drills"][0];
    assert_eq!((code, &row["figures"]["is_conclusive"]), (1, &json!(true)));
    assert_eq!(
        row["figures"]["measured"]["write_outage"],
        "until-restarted"
    );
    assert_eq!(names(&report["scenario"])[0], "10.0.0.3:6379");
    assert_eq!(row["sample"]["runs"].as_array().unwrap().len(), 2);
}

#[test]
fn an_upgrade_keeps_the_product_unless_the_user_names_another() {
    let lab = lab();
    for (options, expected) in [
        ("redis:8.8", "already run"),
        ("9.2", "already run"),
        ("redis:7.2", "upgraded to redis-8"),
        ("7.2", "upgraded to 9"),
        ("redis:7.2 --to 8.1", "upgraded to 8.1"),
    ] {
        let text = lab
            .shell(&format!(
                "rebound init --no-variations --drill rolling-upgrade --from {options} 2>&1"
            ))
            .stdout;
        assert!(text.contains(expected), "{options}: {text}");
    }
}

#[test]
fn a_workload_of_sentinels_rolls_by_its_own_strategy() {
    let lab = lab();
    let scenario = |kind: &str, field: &str| {
        let head = "\nmetadata: {name: watch}\nspec:";
        let (old, new) = (
            format!("StatefulSet{head}"),
            format!("{kind}{head}\n  {field}"),
        );
        lab.write("pods", &lab.read("after-failover.yaml").replace(&old, &new));
        init(&lab, "pods --from 8.1 --to 9.1")["scenario"].take()
    };
    let rolled = scenario("StatefulSet", "");
    let steps = || rolled["timeline"].as_array().unwrap().iter();
    assert!(steps().any(|it| it["do"]["terminate"]["node"] == "sentinel/2" && it["at"] == "10s"));
    assert!(steps().any(|it| it["do"]["restart"] == json!({"node": "sentinel/0"})));
    let recreated = scenario("Deployment", "strategy: {type: Recreate}");
    assert_eq!(recreated["sentinel"]["volume"], false);
    assert!(
        scenario("Deployment", "")["unknowns"]
            .to_string()
            .contains("strategy")
    );
}

#[test]
fn a_sentinel_in_a_pod_of_its_own_has_that_pods_grace_period() {
    let lab = lab();
    let container = "      containers:\n      - name: sentinel";
    let with_grace = format!("      terminationGracePeriodSeconds: 7\n{container}");
    let pods = lab
        .read("no-readiness.yaml")
        .replace(container, &with_grace);
    lab.write("pods", &pods);

    let scenario = &init(&lab, "pods --drill rolling-restart")["scenario"];
    let grace_of = |node: &str| {
        let steps = scenario["timeline"].as_array().unwrap().iter();
        let mut stops = steps.map(|step| &step["do"]["terminate"]);
        stops.find(|stop| stop["node"] == node).expect(node)["grace"].clone()
    };
    assert_eq!(grace_of("sentinel/1"), "7s");
    assert_eq!(grace_of("db-1"), "30s");
}

#[test]
fn a_probe_that_only_mentions_a_state_is_an_unknown() {
    let lab = lab();
    for probe in [
        "info | grep -e role:master -e master_link_status",
        "info | grep -e role:master -e master_link_status:up || true",
        "info | grep -e role:master -e master_link_status:up; echo done",
        "ping | grep PONG | wc -l",
        "ping && valkey-cli role | grep master",
    ] {
        let manifest = lab.read("after-failover.yaml");
        lab.write("pods", &manifest.replace("ping | grep -q PONG", probe));
        let unknowns = &init(&lab, "pods --drill rolling-restart")["scenario"]["unknowns"];
        assert!(unknowns.to_string().contains("readinessProbe"), "{probe}");
    }
}

#[test]
fn a_probe_whose_test_decides_its_exit_code_is_understood() {
    let lab = lab();
    for probe in [
        "info | grep -E 'role:master|master_link_status:up' && echo ready",
        "ping | grep PONG || { echo waiting; exit 1; }",
        "ping; [ $(valkey-cli ping || true) = PONG ]",
    ] {
        let manifest = lab.read("after-failover.yaml");
        lab.write("pods", &manifest.replace("ping | grep -q PONG", probe));
        let unknowns = &init(&lab, "pods --drill rolling-restart")["scenario"]["unknowns"];
        assert!(!unknowns.to_string().contains("readinessProbe"), "{probe}");
    }
}
