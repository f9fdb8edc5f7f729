//! A drill does what Docker or Kubernetes would do, or names what it does not know.

use serde_json::{Value, json};

use super::{LIGHT_LOAD, assert_only_warning, init, lab, names, warnings};

const SENTINEL: &str = "sentinel resolve-hostnames yes\nsentinel monitor m a 6379 2\n";

/// Returns the reports of `init` and of the drill's run.
fn rehearse(file: &str, drill: &str) -> (Value, Value) {
    let lab = lab();
    let report = init(
        &lab,
        &format!("{file} --drill {drill} {LIGHT_LOAD} --out s.json"),
    );
    (report, lab.json(&["run", "s.json", "--no-advice"]).1)
}

#[test]
fn a_restart_policy_brings_an_empty_primary_back_before_the_failover() {
    assert!(rehearse("restart-always.yml", "crash").1["writes"]["lost"].as_u64() > Some(0));
    assert!(rehearse("sentinel-fast.conf", "quick-restart").1["writes"]["lost"].as_u64() > Some(0));
}

#[test]
fn processes_on_one_machine_fail_together() {
    for file in ["same-host-nodes.txt", "sidecar-two-pods.yaml"] {
        for drill in ["silent-host", "zone-loss"] {
            let (report, run) = rehearse(file, drill);
            let outage = run["groups"][0]["writes"]["longest_outage_ns"].as_u64();
            assert!(outage > Some(20_000_000_000), "{file} {drill}: {outage:?}");
            assert!(warnings(&report).contains("together"));
        }
    }
}

#[test]
fn only_a_drill_that_would_trigger_a_hook_is_inconclusive() {
    assert_eq!(
        rehearse("prestop.yaml", "rolling-restart").1["verdict"],
        "inconclusive"
    );
    assert!(rehearse("prestop.yaml", "silent-host").0["scenario"]["unknowns"].is_null());
}

#[test]
fn an_unknown_field_is_named_first_and_prevents_a_clean_run() {
    let lab = lab();
    let text = "services:\n  a: {image: valkey/valkey}\n  b: {image: valkey/valkey, command: --replicaof a 6379}\n".to_owned();
    for (text, code) in [(format!("include: [more.yml]\n{text}"), 3), (text, 0)] {
        lab.write("compose", &text);
        let report = init(
            &lab,
            &format!("compose --drill split-brain {LIGHT_LOAD} --out s.json --force"),
        );
        assert_eq!(warnings(&report).starts_with("\"compose:1: "), code == 3);
        let ended = lab.run(&["run", "s.json"]);
        assert_eq!(
            (ended.code, ended.stdout.contains("lost.")),
            (code, code == 0),
            "{}",
            ended.stdout
        );
    }
}

#[test]
fn sidecars_ordinals_and_images_are_read_as_their_platform_does() {
    let lab = lab();
    let scenario = |file| init(&lab, file)["scenario"].take();
    assert_eq!(scenario("stdin-script.yml")["sentinel"]["count"], 3);
    assert_eq!(scenario("native-sidecar.yaml")["sentinel"]["count"], 3);
    assert_eq!(names(&scenario("ordinals.yaml")), ["db-1", "db-2", "db-3"]);
    assert_eq!(names(&scenario("official-as-bitnami.yml")), ["a"]);
    assert_eq!(scenario("old-image.yml")["version"], json!("6.2"));
    assert_eq!(
        scenario("namespaces.yaml")["sentinel"]["down_after"],
        "30000ms"
    );
    assert_eq!(
        scenario("bitnami-overrides.yml")["nodes"][1]["config"]["replica-priority"],
        0
    );
    assert_only_warning(
        &init(&lab, "fixed-myid.yaml --drill zone-loss"),
        "db-1 takes its role from its arguments",
    );
}

#[test]
fn a_deployment_that_may_not_work_names_the_reason_in_its_scenario() {
    let lab = lab();
    lab.write("sentinel.conf", SENTINEL);
    for (file, field, reason) in [
        (
            "bitnami-no-password.yml",
            "known_problems",
            "ALLOW_EMPTY_PASSWORD",
        ),
        ("bitnami-tls.yml", "known_problems", "needs TLS"),
        ("read-only.yml", "known_problems", "read-only file"),
        (
            "second-start.yaml --drill rolling-restart",
            "known_problems",
            "never returns",
        ),
        (
            "fixed-myid.yaml --drill all-pods-restart",
            "unknowns",
            "keeps its ID",
        ),
        ("networks.yml", "unknowns", "share no network"),
        ("wrong-service-name.yaml", "unknowns", "serviceName"),
    ] {
        assert!(
            init(&lab, file)["scenario"][field]
                .to_string()
                .contains(reason),
            "{file}"
        );
    }
}

#[test]
fn a_script_can_calculate_hash_and_start_two_processes() {
    let lab = lab();
    let scenario = |arguments| {
        let mut report = init(&lab, arguments);
        assert_eq!(warnings(&report), "", "{arguments}");
        report["scenario"].take()
    };
    assert_eq!(scenario("arithmetic.yml")["sentinel"]["quorum"], 2);
    assert_eq!(
        scenario("hashed-acl.yml")["server_config"]["user"][0],
        "default on >password-1 ~* &* +@all"
    );

    let mut report = init(&lab, "two-processes.yml --drill crash");
    assert!(
        warnings(&report)
            .lines()
            .all(|line| line.contains("TILT") || line.contains("takes its role from"))
    );
    let both = report["scenario"].take();
    assert_eq!(names(&both), ["a", "b-1", "b-2"]);
    assert_eq!(both["sentinel"]["count"], 3);
    assert_eq!(both["timeline"][1]["do"]["crash"]["node"], "sentinel/0");
}

#[test]
fn a_crashed_primary_returns_when_its_policy_says() {
    let lab = lab();
    for (policy, delay) in [
        ("", json!("25s")),
        ("restart: 'no'", Value::Null),
        ("restart: on-failure:3", json!("1s")),
        ("deploy: {restart_policy: {condition: none}}", Value::Null),
        ("deploy: {restart_policy: {delay: 1m5s}}", json!("65s")),
    ] {
        lab.write(
            "compose",
            &lab.read("restart-always.yml")
                .replace("restart: always", policy),
        );
        let step = &init(&lab, "compose --drill crash")["scenario"]["timeline"][0];
        assert_eq!(step["do"]["crash"]["restart_after"], delay, "{policy}");
    }
}

#[test]
fn a_server_below_a_shell_gets_no_time_to_shut_down() {
    let lab = lab();
    for (command, grace) in [("redis-server", "1ms"), ("exec redis-server", "10s")] {
        lab.write(
            "compose",
            &format!("services:\n  a: {{image: redis, command: sh -c '{command}'}}"),
        );
        let step = &init(&lab, "compose --drill rolling-restart")["scenario"]["timeline"][0];
        assert_eq!(step["do"]["terminate"]["grace"], grace);
    }
}

#[test]
fn a_dockerfile_gives_its_files_variables_and_command() {
    let lab = lab();
    lab.write(
        "compose",
        "services:\n  a: {image: redis}\n  sentinel: {build: ., scale: 3}",
    );
    assert!(warnings(&init(&lab, "compose")).contains("depends on a Dockerfile"));
    lab.write("s.conf", SENTINEL);
    let steps = [
        "FROM redis:7.2",
        "ENV QUORUM 1",
        "COPY s.conf /etc/db/",
        "RUN sed -i \\",
        "  s/2$/$QUORUM/ /etc/db/s.conf",
        "CMD redis-sentinel /etc/db/s.conf",
    ];
    lab.write("Dockerfile", &steps.join("\n"));
    let scenario = &init(&lab, "compose")["scenario"];
    assert_eq!(scenario["sentinel"]["count"], 3);
    assert_eq!(scenario["sentinel"]["quorum"], 1);
    assert!(scenario["unknowns"].is_null());
}

#[test]
fn a_cluster_has_the_replicas_and_announcements_of_its_commands() {
    let lab = lab();
    for (option, replicas) in [("", 0), ("--cluster-replicas 1", 3)] {
        let announcement = if replicas > 0 {
            "--cluster-announce-ip $IP"
        } else {
            ""
        };
        let services = json!({
            "db": {"image": "redis", "scale": 6, "command": format!("--cluster-enabled yes {announcement}")},
            "setup": {"image": "redis", "command": format!("redis-cli --cluster create $NODES {option}")},
        });
        lab.write("compose", &json!({"services": services}).to_string());
        let scenario = &init(&lab, "compose")["scenario"];
        assert_eq!(
            scenario["nodes"].to_string().matches("replica_of").count(),
            replicas
        );
        assert_eq!(scenario["cluster"]["announce_ip"] == true, replicas > 0);
        assert!(scenario["unknowns"].is_null());
    }
}

#[test]
fn sentinels_need_their_servers_and_can_make_replicas_of_them() {
    let lab = lab();
    lab.write(
        "s.conf",
        &format!("{SENTINEL}sentinel known-replica m b 6379"),
    );
    let watch = "{image: redis, command: redis-sentinel /c/s.conf, volumes: ['.:/c']}";
    lab.write("sentinels", &format!("services:\n  watch: {watch}"));
    lab.write(
        "servers",
        "services:\n  a: {image: redis}\n  b: {image: redis}",
    );
    assert!(warnings(&init(&lab, "sentinels")).contains("but not their servers"));
    assert_eq!(
        names(&init(&lab, "sentinels servers")["scenario"]),
        ["a", "b"]
    );
}

#[test]
fn a_compose_override_can_remove_settings() {
    let lab = lab();
    lab.write("empty", "services: {a: {command: [], environment: {VALKEY_EXTRA_FLAGS: !reset null}, restart: Always}}");
    for (file, is_invalid) in [("reset.yaml", false), ("empty", true)] {
        let report = init(&lab, &format!("guarded.yaml {file} --drill crash"));
        assert!(
            report["scenario"]["nodes"][0]["config"].is_null(),
            "{report}"
        );
        assert!(report["scenario"]["timeline"][0]["do"]["crash"]["restart_after"].is_string());
        assert_eq!(warnings(&report).contains("Always"), is_invalid);
    }
}

#[test]
fn the_other_workloads_of_a_namespace_make_one_unknown() {
    let lab = lab();
    let workload = |index| {
        format!(
            "---\n{{kind: Pod, metadata: {{name: web-{index}}}, spec: {{containers: [{{name: web, image: envoy, args: [db:6379]}}]}}}}\n"
        )
    };
    lab.write("others", &(0..30).map(workload).collect::<String>());
    assert_eq!(
        init(&lab, "no-readiness.yaml others")["scenario"]["unknowns"]
            .as_array()
            .map(Vec::len),
        Some(1)
    );
    assert!(
        init(&lab, "no-readiness.yaml others --ignore 'web-*'")["scenario"]["unknowns"].is_null()
    );
}
