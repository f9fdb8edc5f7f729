//! Kubernetes manifests and Compose files.

use serde_json::json;

use super::{assert_only_warning, init, lab, names, warnings};

#[test]
fn a_config_map_gives_its_files_with_their_lines() {
    let report = init(&lab(), "configmap.yaml");
    assert_eq!(report["scenario"]["config"]["min-replicas-to-write"], 1);
    assert_eq!(report["scenario"]["sentinel"]["down_after"], "5000ms");
    let second = json!({"line": 9, "name": "min-replicas-to-write", "treatment": "simulated", "source": "writable-file"});
    assert_eq!(report["inputs"][0]["settings"][1], second);
}

#[test]
fn a_rendered_chart_gives_each_pod_what_its_scripts_configure() {
    let report = init(&lab(), "- --drill rolling-restart < chart.yaml");
    let scenario = &report["scenario"];
    assert_only_warning(&report, "db-1 takes its role from its arguments");
    assert_eq!(names(scenario), ["db-0", "db-1", "db-2", "db-3"]);
    assert_eq!(scenario["version"], "8.1.1");
    assert_eq!(
        scenario["server_config"],
        json!({"requirepass": "password-1", "masterauth": "password-1"})
    );
    assert_eq!(
        scenario["nodes"][2],
        json!({"name": "db-2", "replica_of": "db-0", "restarts_as": {"replica_of": "db-0"}, "machine": "db-2"})
    );
    assert_eq!(
        scenario["nodes"][3]["config"],
        json!({"replica-priority": 0})
    );
    assert_eq!(scenario["sentinel"]["count"], 4);
    assert_eq!(scenario["sentinel"]["quorum"], 3);
    assert_eq!(scenario["timeline"][0]["do"]["terminate"]["grace"], "45s");
}

#[test]
fn an_empty_dir_survives_a_crash_but_not_its_pod() {
    let lab = lab();
    lab.write(
        "chart.yaml",
        &lab.read("chart.yaml")
            .replace("metadata: {name: data}", "{}"),
    );
    let replaced = init(&lab, "chart.yaml --drill all-pods-restart");
    assert_eq!(replaced["scenario"]["config"]["persistence"], "no-volume");
    assert_eq!(replaced["scenario"]["sentinel"]["volume"], false);
    assert!(warnings(&replaced).contains("no persistent volume"));
    let crashed = init(&lab, "chart.yaml --drill crash");
    assert!(crashed["scenario"]["config"]["persistence"].is_null());
}

#[test]
fn each_compose_service_keeps_its_command_line() {
    let scenario = &init(&lab(), "compose.yml")["scenario"];
    let nodes = json!([{"name": "db-0", "config": {"appendonly": true}}, {"name": "db-1", "replica_of": "db-0"}]);
    assert_eq!(scenario["nodes"], nodes);
    assert_eq!(scenario["version"], "8.1");
}

#[test]
fn compose_reads_mounted_files_only_below_its_own_directory() {
    let lab = lab();
    std::fs::create_dir(lab.path("project")).unwrap();
    let compose = |source| {
        let service = json!({"image": "valkey/valkey:${TAG:-9.0}", "command": "/etc/v.conf", "volumes": [format!("{source}:/etc/v.conf:ro")]});
        lab.write(
            "project/compose",
            &json!({"services": {"db": service}}).to_string(),
        );
    };
    lab.write("project/.env", "TAG=8.1\n");
    lab.write("project/inner.conf", "hz 20\n");
    lab.write("outer.conf", "hz 30\n");
    compose("./inner.conf");
    let scenario = &init(&lab, "project/compose")["scenario"];
    assert_eq!(scenario["config"]["hz"], 20);
    assert_eq!(scenario["version"], "8.1");
    compose("../outer.conf");
    assert!(
        warnings(&init(&lab, "project/compose"))
            .contains("../outer.conf, which is not among the inputs")
    );
    assert_eq!(
        init(&lab, "project/compose outer.conf")["scenario"]["config"]["hz"],
        30
    );
}

#[test]
fn the_variables_of_bitnami_images_are_settings() {
    let lab = lab();
    let services = json!({
        "a": {"image": "bitnami/redis:7.2", "environment": ["REDIS_PASSWORD=canary"]},
        "b": {"image": "bitnami/redis:7.2", "environment": {"REDIS_REPLICATION_MODE": "slave", "REDIS_MASTER_HOST": "a"}},
        "c": {"image": "bitnami/redis-sentinel:7.2", "environment": ["REDIS_MASTER_HOST=a"], "deploy": {"replicas": 5}},
    });
    lab.write("compose", &json!({"services": services}).to_string());
    let report = init(&lab, "compose");
    assert_eq!(report["scenario"]["sentinel"]["count"], 5);
    assert_eq!(report["scenario"]["sentinel"]["down_after"], "60000ms");
    assert!(warnings(&report).contains("b has no `masterauth`"));
}

#[test]
fn a_script_is_never_executed_and_cannot_keep_init_busy() {
    let lab = lab();
    let write = |script: &str| {
        let service =
            json!({"image": "redis:7.2", "command": ["sh", "-c", script.replace('$', "$$")]});
        lab.write(
            "compose",
            &json!({"services": {"redis": service}}).to_string(),
        );
    };
    write("if nc -z a 1; then echo hz 20 > written.conf; fi; redis-server written.conf");
    let report = init(&lab, "compose");
    assert_eq!(report["scenario"]["config"]["hz"], 20);
    assert!(warnings(&report).contains("makes decisions at run time"));
    assert!(!lab.path("written.conf").exists());
    write(
        "mkdir /a /b; echo hz 30 > /a/x; cp /a/* /b; [ -d /c ] && echo hz 1 > /b/y; cat /b/* \
        /c/* > f; redis-server f",
    );
    assert_eq!(init(&lab, "compose")["scenario"]["config"]["hz"], 30);
    write("H=$(dig a); if [ -z $H ]; then H=; fi; redis-server --replicaof $H 6379");
    assert!(warnings(&init(&lab, "compose")).contains("makes decisions at run time"));
    write("f() { A=x$A$A; f; f; f; }; f; redis-server");
    assert!(warnings(&init(&lab, "compose")).contains("too long to follow"));
}

#[test]
fn a_service_that_needs_a_profile_gets_a_warning() {
    let lab = lab();
    lab.write(
        "compose",
        "services:\n  a:\n    image: redis\n    profiles: [extra]\n",
    );
    assert!(warnings(&init(&lab, "compose")).contains("a starts only with a profile"));
}

#[test]
fn a_node_that_returns_outside_the_cluster_is_named() {
    let lab = lab();
    for (drill, is_named) in [
        ("silent-host", true),
        ("silent-host --ignore nodes.conf", false),
        ("crash", false),
        ("split-brain", false),
    ] {
        let report = init(&lab, &format!("lost-volume.yaml --drill {drill}"));
        let unknowns = report["scenario"]["unknowns"].to_string();
        assert_eq!(unknowns.contains("db-0 returns"), is_named, "{drill}");
    }
}
