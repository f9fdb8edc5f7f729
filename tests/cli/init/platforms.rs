//! A drill does what Docker or Kubernetes would do, or names what it does not know.

use serde_json::{Value, json};

use super::{LIGHT_LOAD, init, lab, names, warnings};

/// Returns the reports of `init` and of the drill's run.
fn rehearse(file: &str, drill: &str) -> (Value, Value) {
    let lab = lab();
    let report = init(
        &lab,
        &format!("{file} --drill {drill} {LIGHT_LOAD} --out s.json"),
    );
    (report, lab.json(&["run", "s.json"]).1)
}

#[test]
fn a_restart_policy_brings_an_empty_primary_back_before_the_failover() {
    assert!(rehearse("restart-always.yml", "primary-crash").1["writes"]["lost"].as_u64() > Some(0));
    assert!(rehearse("sentinel-fast.conf", "quick-restart").1["writes"]["lost"].as_u64() > Some(0));
}

#[test]
fn processes_on_one_machine_fail_together() {
    for file in ["same-host-nodes.txt", "sidecar-two-pods.yaml"] {
        for drill in ["host-loss", "zone-loss"] {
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
    assert!(rehearse("prestop.yaml", "host-loss").0["scenario"]["unknowns"].is_null());
}

#[test]
fn an_unknown_field_is_named_first_and_prevents_a_clean_run() {
    let lab = lab();
    let text = "services:\n  a: {image: valkey/valkey}\n  b: {image: valkey/valkey, command: --replicaof a 6379}\n".to_owned();
    for (text, code) in [(format!("include: [more.yml]\n{text}"), 3), (text, 0)] {
        lab.write("compose", &text);
        let report = init(
            &lab,
            &format!("compose --drill partition {LIGHT_LOAD} --out s.json --force"),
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
    assert_eq!(scenario("old-image.yml")["behaviour"], json!("6.2"));
}

#[test]
fn a_deployment_that_may_not_work_names_the_reason_in_its_scenario() {
    let lab = lab();
    for (file, field, reason) in [
        (
            "bitnami-no-password.yml",
            "known_problems",
            "ALLOW_EMPTY_PASSWORD",
        ),
        ("bitnami-tls.yml", "unknowns", "REDIS_TLS_ENABLED"),
        ("bitnami-overrides.yml", "unknowns", "REDIS_OVERRIDES_FILE"),
        ("second-start.yaml", "unknowns", "start script"),
        ("networks.yml", "unknowns", "share no network"),
        ("namespaces.yaml", "unknowns", "namespace"),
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
fn a_command_whose_effect_is_not_followed_is_unknown() {
    let lab = lab();
    for command in [
        "",
        "rm -f v",
        "(N=2)",
        "f() { local N=2; }; f",
        "unset N",
        "echo -n '# ' > v",
        "echo hz 1 | tee --append v",
        "cp -n v w",
        "set -- a",
        "sed -i 's/z ./z 3/' v",
        "sed -i 's/2/& /' v",
        "perl -i x v",
    ] {
        let script = format!("echo hz 2 > v\n{command}\nexec redis-server");
        lab.write(
            "compose",
            &json!({"services": {"a": {"image": "redis", "command": ["bash", "-c", script]}}})
                .to_string(),
        );
        assert_eq!(
            init(&lab, "compose")["scenario"]["unknowns"].is_null(),
            command.is_empty(),
            "{command}"
        );
    }
}
