//! Whatever `init` has neither simulated nor listed as harmless is an unknown of the scenario.

use super::{init, lab, warnings};
use crate::sampling::each_in_ci;
use crate::support::program::Lab;

const COMPOSE: &str = "services:\n  a:\n    image: valkey/valkey\n";

fn unknowns(lab: &Lab, arguments: &str) -> String {
    init(lab, arguments)["scenario"]["unknowns"].to_string()
}

/// Asserts that `name` is the only unknown of `text`, and that it has a place.
fn assert_only_unknown(lab: &Lab, text: &str, name: &str) {
    lab.write("input", text);
    let drill = match name {
        "stop_signal" => "rolling-restart",
        "podAffinity" | "agent" => "silent-host",
        _ => "crash",
    };
    assert_eq!(unknowns(lab, "input") == "null", drill != "crash");
    let found = unknowns(lab, &format!("input --drill {drill}"));
    assert!(
        found.contains("input:") && found.contains(&format!("--ignore {name}")),
        "{name}: {found}"
    );
    assert_eq!(
        unknowns(lab, &format!("input --drill {drill} --ignore {name}")),
        "null"
    );
}

#[test]
fn every_level_of_a_compose_file_is_accounted_for() {
    let lab = lab();
    for (addition, name) in each_in_ci(
        4,
        [
            ("novel: 1", "novel"),
            ("    stop_signal: SIGKILL", "stop_signal"),
            ("    deploy: {replicas: 1, novel: {a: 1}}", "novel"),
            ("    volumes: [{target: /data, novel: 1}]", "novel"),
            (
                "networks: {default: {driver_opts: {icc: false}}}",
                "driver_opts",
            ),
            ("    command: --novel 1", "novel"),
            ("    command: --loadmodule m.so", "loadmodule"),
            (
                "    healthcheck: {test: valkey-cli replicaof no one}",
                "healthcheck",
            ),
            ("  b: {image: example/agent}\n  c: {image: postgres}", "b"),
            (
                "  b: {image: redis, command: redis-cli -h a config set hz 1}",
                "b",
            ),
            (
                "  b: {image: example/redis, command: --replicaof a 6379}",
                "example/redis",
            ),
            (
                "  b: {image: bitnami/redis, environment: [REDIS_PASSWORD=canary, REDIS_NOVEL=1]}",
                "REDIS_NOVEL",
            ),
        ],
    ) {
        assert_only_unknown(&lab, &format!("{COMPOSE}{addition}"), name);
    }
}

#[test]
fn every_level_of_a_kubernetes_manifest_is_accounted_for() {
    let lab = lab();
    let chart = lab.read("chart.yaml");
    for (neighbour, addition, name) in each_in_ci(
        4,
        [
            ("  replicas: 4", "novel: 1", "novel"),
            ("      initContainers:", "hostNetwork: true", "hostNetwork"),
            (
                "      initContainers:",
                "affinity: {podAntiAffinity: {a: 1}, podAffinity: {a: 1}}",
                "podAffinity",
            ),
            (
                "          args:",
                "lifecycle: {stopSignal: SIGKILL}",
                "lifecycle",
            ),
            (
                "          args:",
                "livenessProbe: {exec: {command: [valkey-cli, role]}}",
                "livenessProbe",
            ),
            (
                "        - name: metrics",
                "- {name: agent, image: example/agent}",
                "agent",
            ),
            (
                "# Source",
                "kind: Novel\nmetadata: {name: a}\n---",
                "Novel/a",
            ),
            (
                "# Source",
                "kind: NetworkPolicy\nmetadata: {name: deny}\n---",
                "NetworkPolicy/deny",
            ),
        ],
    ) {
        let indent = &neighbour[..neighbour.len() - neighbour.trim_start().len()];
        assert_only_unknown(
            &lab,
            &chart.replace(neighbour, &format!("{indent}{addition}\n{neighbour}")),
            name,
        );
    }
}

#[test]
fn an_override_file_and_the_variables_of_the_shell_are_mentioned() {
    let lab = lab();
    lab.write("compose.yaml", COMPOSE);
    lab.write(
        "compose.override.yaml",
        "services:\n  a: {command: --replica-priority 0}",
    );
    assert!(unknowns(&lab, "compose.yaml").contains("compose.override.yaml"));
    let both = &init(&lab, "compose.yaml compose.override.yaml")["scenario"];
    assert!(both["unknowns"].is_null() && both["config"]["replica-priority"] == 0);
    assert!(
        init(&lab, "shell-variable.yml")["assumptions"]
            .to_string()
            .contains("does not set DOWN_AFTER")
    );
}

#[test]
fn an_unknown_value_is_neither_an_error_nor_a_mismatch() {
    let lab = lab();
    let primary = "    command: --requirepass canary --masterauth canary\n";
    for (options, expected) in [
        (
            "--masterauth canary --hz $RATE",
            "hz: a value is not in the files",
        ),
        ("--masterauth $SECRET", "assumes that they are equal"),
        ("--masterauth $$(vault read)", "`vault`"),
    ] {
        let command =
            format!("exec redis-server --replicaof a 6379 --requirepass canary {options}");
        lab.write(
            "input",
            &format!("{COMPOSE}{primary}  b: {{image: redis, command: sh -c '{command}'}}"),
        );
        assert!(unknowns(&lab, "input").contains(expected), "{options}");
        assert_eq!(
            warnings(&init(&lab, "input")).lines().count(),
            1,
            "{options}"
        );
    }
}

#[test]
fn a_server_whose_settings_are_in_its_image_needs_its_file() {
    let lab = lab();
    lab.write("input", "services:\n  redis: {image: example/own}");
    assert!(unknowns(&lab, "input").contains("come from the image"));
    assert_eq!(unknowns(&lab, "input extra.conf"), "null");
}

#[test]
fn a_guess_is_not_reported_as_a_mistake() {
    let lab = lab();
    let hidden = "{image: example/redis, environment: [ROLE=other]}";
    let primary = "    command: --requirepass canary --masterauth canary";
    lab.write(
        "input",
        &format!("{COMPOSE}{primary}\n  redis-2: {hidden}\n  sentinel: {hidden}"),
    );
    let report = init(&lab, "input");
    assert!(
        warnings(&report)
            .lines()
            .all(|line| line.contains("come from the image")),
        "{report}"
    );
    assert_eq!(report["scenario"]["nodes"][1]["replica_of"], "a");
    assert_eq!(
        report["scenario"]["sentinel"]["server_config"]["sentinel auth-pass"],
        "mymaster password-1"
    );
}

#[test]
fn links_startup_probes_and_env_files_do_not_vanish() {
    let lab = lab();
    assert_eq!(unknowns(&lab, "link-alias.yaml"), "null");
    assert!(unknowns(&lab, "startup-probe.yaml").contains("startupProbe"));
    lab.write("flags", "VALKEY_EXTRA_FLAGS: --hz 20");
    lab.write("input", &format!("{COMPOSE}    env_file: [flags]"));
    assert_eq!(init(&lab, "input")["scenario"]["config"]["hz"], 20);
}

#[test]
fn an_assumption_that_the_inputs_contradict_is_an_unknown() {
    let lab = lab();
    let (pods, replies) = ("after-failover.yaml", "after-failover.txt");
    for (file, old, new, more, expected) in [
        (
            pods,
            "exec valkey-server /data/v.conf",
            "exec valkey-server /data/v.conf --replicaof db-0.db 6379",
            replies,
            "return to the role",
        ),
        (
            pods,
            "ping | grep -q PONG",
            "info | grep master_link_status:up",
            "",
            "role:master",
        ),
        (
            pods,
            "readinessProbe",
            "startupProbe",
            "--set dataset-load=40s",
            "still loading",
        ),
        (
            pods,
            "readinessProbe:",
            "livenessProbe: {tcpSocket: {port: 9}}\n        readinessProbe:",
            "",
            "tcpSocket",
        ),
        (
            replies,
            "role:master",
            "role:slave\nmaster_link_status:down",
            pods,
            "no link",
        ),
        ("failed-node.txt", ",fail", ",fail?", "", "may be down"),
        (
            "observed-pair.txt",
            "appendonly => yes",
            "availability-zone => a",
            "",
            "in one zone",
        ),
    ] {
        lab.write("input", &lab.read(file).replace(old, new));
        let found = unknowns(&lab, &format!("input {more} --drill zone-loss"));
        assert!(found.contains(expected), "{new}: {found}");
    }
}
