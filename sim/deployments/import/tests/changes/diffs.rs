//! `patch` applies each diff, and the drill then has the change.

use itertools::Itertools;
use rebound_engine::Duration;

use crate::{OwnerProject, input};

const AOF: &str = "append-only";
const MIN_REPLICAS: &str = "require-replicas";
const PROBE: &str = "readiness-probe";

fn service(image: &str, fields: &str) -> String {
    let fields = fields.replace('\n', "\n    ");
    format!("services:\n  db:\n    image: {image}\n    {fields}\n")
}

fn steps(project: &OwnerProject, change: &str) -> String {
    project.runbooks(&[change])[0].steps.iter().join("\n")
}

#[test]
fn every_server_gets_its_settings_in_the_syntax_of_its_file() {
    let official = [
        "restart: always",
        "command: valkey-server --appendonly no # for now",
        "command: \"valkey-server --port 6379\"",
        "command: [valkey-server, --appendonly, \"no\"]",
        "command:\n  - valkey-server\n  - --requirepass\n  - canary",
        "command: valkey-server --requirepass canary",
        "command: >\n  valkey-server\n  --requirepass canary",
        "command: sh -c 'exec valkey-server --port 6379'",
        "command:\n- sh\n- -c\n- |\n  exec valkey-server \\\n    --requirepass canary",
        "environment:\n  STRIPE: canary\ncommand: valkey-server",
        "command: valkey-server /etc/v.conf\nvolumes: [\"./v.conf:/etc/v.conf:ro\"]",
    ];
    let mut texts = official
        .map(|fields| service("valkey/valkey:9.1", fields))
        .to_vec();
    texts.extend([
        service(
            "bitnami/redis:7.2",
            "environment:\n- REDIS_PASSWORD=canary\n- REDIS_AOF_ENABLED=no",
        ),
        "port 6379\nappendonly no\nuser app on >canary +@all".to_owned(),
        "port 6379\nrequirepass canary".to_owned(),
        input("arguments.yaml"),
        input("after-failover.yaml").replace("appendonly yes", "hz 10"),
        input("redis-image.yaml").replace("appendonly, \"yes\"", "appendonly, \"no\""),
    ]);

    for text in texts {
        println!("{text}");
        let project = OwnerProject::new(&text).with_file("v.conf", "hz 10\nmasterauth canary\n");
        for node in &project.patched(&[AOF, MIN_REPLICAS]).nodes {
            assert!(node.config.appendonly);
            assert_eq!(node.config.min_replicas_to_write, 1);
            assert_eq!(node.config.min_replicas_max_lag, Duration::secs(3));
        }
    }
}

#[test]
fn every_sentinel_gets_its_settings_for_the_monitored_primary() {
    let bitnami = "environment:\n  REDIS_MASTER_PASSWORD: canary\n  REDIS_SENTINEL_QUORUM: 3";
    for text in [
        "sentinel monitor a 10.0.0.1 6379 1\nsentinel auth-pass a canary\n\
         sentinel monitor b 10.0.0.2 6379 1\nsentinel down-after-milliseconds b 9000\n"
            .to_owned(),
        input("arguments.yaml")
            .replace("6379 2", "6379 3")
            .replace("failover-timeout shop 60000", "parallel-syncs shop 1"),
        input("after-failover.yaml")
            .replace("6379 2", "6379 3")
            .replace("m 2000", "m 9000"),
        service("bitnami/redis-sentinel:7.2", bitnami),
    ] {
        let plan = OwnerProject::new(&text).patched(&[
            "down-after-2s",
            "failover-timeout",
            "sentinel-majority",
        ]);

        assert!(plan.sentinel.is_some());
        for id in plan.sentinels() {
            let config = plan.sentinel_plan(id).unwrap().config;
            assert_eq!(config.down_after, Duration::secs(2));
            assert_eq!(config.failover_timeout, Duration::secs(10));
            assert_eq!(config.quorum, 2);
        }
    }
}

#[test]
fn a_line_that_no_diff_can_show_is_named() {
    let with_password = "command: [valkey-server, --requirepass, canary]";
    for (text, expected) in [
        (
            service("valkey/valkey:9.1", with_password),
            "Add `--appendonly yes` to the server's `command` in db",
        ),
        ("hz 10\r\nappendonly no\r\n".to_owned(), "the input:2."),
    ] {
        let project = OwnerProject::new(&text);
        assert_eq!(project.runbooks(&[AOF])[0].diff, None);
        assert!(steps(&project, AOF).contains(expected), "{text}");
    }
}

#[test]
fn a_proxy_gets_its_options_for_all_servers() {
    let on_each_line = input("role-check.cfg").replace("inter 1s", "inter 1s rise 30 # slow");
    for text in [
        input("slow-rise.cfg").replace("data-secret", "canary"),
        on_each_line,
    ] {
        let changes = ["prompt-proxy-rise", "close-proxy-sessions"];
        let plan = OwnerProject::new(&text).patched(&changes);

        let (_, check) = plan.proxies[0];
        assert_eq!(check.rise, 2);
        assert!(check.closes_connections);
        assert_eq!(check.every, Duration::secs(1));
    }
}

#[test]
fn a_probe_uses_the_client_of_its_image() {
    let flow = "readinessProbe: {exec: {command: [redis-cli, ping]}, periodSeconds: 1}";
    let block = "readinessProbe:\n exec:\n  command:\n  - sh\n  - -c\n  - redis-cli -a \"$PASSWORD\" ping\n periodSeconds: 1";
    for (probe, cli) in [
        (flow, "redis-cli"),
        ("", "redis-cli"),
        (block, "redis-cli -a \"$PASSWORD\""),
    ] {
        let project = OwnerProject::new(
            &input("redis-image.yaml").replace(flow, &probe.replace('\n', "\n        ")),
        );

        assert!(steps(&project, PROBE).contains(&format!("`{cli} INFO replication")));
        assert!(
            !project.import().1.written["timeline"]
                .to_string()
                .contains("in-sync")
        );
        assert!(
            project.patched(&[PROBE]).written["timeline"]
                .to_string()
                .contains("in-sync")
        );
    }
}

#[test]
fn servers_without_a_file_fail_back_first_and_restart_only_with_a_current_aof() {
    let text = steps(&OwnerProject::new(&input("arguments.yaml")), AOF);
    println!("{text}");

    assert!(!text.contains("CONFIG REWRITE"));
    assert!(text.find("SENTINEL FAILOVER").unwrap() < text.find("Stop it").unwrap());
    for step in text.lines() {
        if let Some((before, _)) = step
            .split_once("Stop it")
            .or(step.split_once("Apply the diff"))
        {
            assert!(before.contains("aof_enabled:1"), "{step}");
        }
    }
}

#[test]
fn a_primary_without_a_volume_is_replaced_only_as_a_replica() {
    let with_volumes = input("arguments.yaml");
    let without = with_volumes.replace("one:/data", "one:/other");
    assert!(steps(&OwnerProject::new(&with_volumes), AOF).contains("`SAVE`"));
    assert!(!steps(&OwnerProject::new(&without), AOF).contains("`SAVE`"));

    let alone = service("valkey/valkey:9.1", "restart: always");
    assert!(!steps(&OwnerProject::new(&alone), AOF).contains("Stop it"));
}
