//! A deployment must survive a failure after a failover too, on the route that its files show.

use serde_json::{Value, json};

use crate::support::program::Lab;

const SERVER: &str = "protected-mode no\nappendonly yes\n";
const SENTINEL: &str =
    "sentinel monitor prod 10.0.0.1 6379 2\nsentinel down-after-milliseconds prod 5000\n";

const PROXY_DEFAULTS: &str = "defaults\n  mode tcp\n  timeout connect 2s\n";
const BACKEND_SERVERS: &str = "  server n1 10.0.0.1:6379 check inter 1s
  server n2 10.0.0.2:6379 check inter 1s
  server n3 10.0.0.3:6379 check inter 1s
";
const ROLE_CHECK: &str = "  option tcp-check
  tcp-check send info\\ replication\\r\\n
  tcp-check expect string role:master
";

/// Returns a folder with `valkey.conf`, `sentinel.conf` and `files`.
fn lab(files: &[(&str, &str)]) -> Lab {
    let lab = Lab::empty();
    lab.write("valkey.conf", SERVER);
    lab.write("sentinel.conf", SENTINEL);
    for (name, text) in files {
        lab.write(name, text);
    }
    lab
}

/// Returns the exit code and the report. No real server is in `PATH`.
fn drill(lab: &Lab, arguments: &str) -> (i32, Value) {
    let ended = lab.shell(&format!(
        "PATH=${{PATH%%:*}} rebound drill --clients 2 --seeds 1 --json {arguments}"
    ));
    let report = serde_json::from_str(&ended.stdout).expect(&ended.stderr);
    (ended.code, report)
}

#[track_caller]
fn only_risk(report: &Value) -> &Value {
    let risks = report["risks"].as_array().unwrap();
    assert_eq!(risks.len(), 1, "{risks:#?}");
    &risks[0]
}

#[track_caller]
fn assert_says(risk: &Value, part: &str) {
    let why = risk["why"].as_str().unwrap();
    assert!(why.contains(part), "{part:?} is missing: {why}");
}

fn proxy_without_role_check() -> Lab {
    let text = format!("{PROXY_DEFAULTS}listen db\n  bind :6379\n{BACKEND_SERVERS}");
    lab(&[("haproxy.cfg", &text)])
}

#[test]
fn replicas_without_an_aof_lose_the_data_after_a_failover() {
    let replica = "protected-mode no\nappendonly no\nreplicaof 10.0.0.1 6379\n";
    let lab = lab(&[("one.conf", replica), ("two.conf", replica)]);
    let (code, report) = drill(
        &lab,
        "valkey.conf one.conf two.conf sentinel.conf --drill quick-restart --max-lost-writes 0 \
         --no-advice",
    );

    assert_eq!(code, 1);
    let risk = only_risk(&report);
    assert_eq!(risk["kind"], "old-data-lost");
    assert_eq!(risk["primary"]["settings"], json!(["appendonly"]));
    assert_says(risk, "replica-1 has `appendonly no`");
}

#[test]
fn a_failback_changes_no_priority() {
    let lab = lab(&[("barred.conf", &format!("{SERVER}replica-priority 0\n"))]);
    let options = "sentinel.conf --drill failback --no-advice";

    let (code, report) = drill(&lab, &format!("barred.conf {options}"));
    assert_ne!(code, 0);
    assert_eq!(only_risk(&report)["defect"], "no-candidate");
    assert_eq!(report["drills"][0]["causes"]["lacks_failover"], true);

    // Before 9.0, the second failover begins with a shutdown of whichever replica was promoted.
    for version in ["8.1", "9.1"] {
        let (code, report) = drill(&lab, &format!("valkey.conf {options} --from {version}"));
        assert_eq!(code, 0, "{}", report["drills"][0]["reason"]);
        assert!(!report["scenario"].to_string().contains("CONFIG SET"));
    }
}

#[test]
fn a_deployment_that_can_fail_over_only_once_has_a_risk() {
    let lab = lab(&[
        ("barred.conf", &format!("{SERVER}replica-priority 0\n")),
        ("one.conf", &format!("{SERVER}replicaof 10.0.0.1 6379\n")),
    ]);
    let (code, report) = drill(
        &lab,
        "barred.conf one.conf sentinel.conf --replicas 1 --drill crash --no-advice",
    );

    assert_eq!(code, 1);
    assert_says(only_risk(&report), "Once replica-1 has replaced");
}

#[test]
fn a_proxy_without_a_role_check_is_one_risk_that_fails_with_any_client() {
    let lab = proxy_without_role_check();
    let inputs = "valkey.conf sentinel.conf haproxy.cfg --drill crash,quick-restart";

    for (client, explained) in [("", 0), ("--client redis-py", 2)] {
        let (code, report) = drill(&lab, &format!("{inputs} {client}"));
        assert_eq!(code, 1, "{client}");

        let risk = only_risk(&report);
        assert_eq!(risk["is_without_fault"], true);
        assert_eq!(risk["explains"].as_array().map_or(0, Vec::len), explained);
        assert_says(risk, "expects role:master");
        assert!(report["advice"].is_null(), "{}", report["advice"]);
    }

    assert_eq!(drill(&lab, &format!("{inputs} --ignore db")).0, 0);
}

#[test]
fn a_harm_without_a_fault_passes_only_a_baseline_that_has_it() {
    let lab = proxy_without_role_check();
    let inputs = "valkey.conf sentinel.conf --drill quick-restart --no-advice";
    for (name, proxy) in [("healthy.json", ""), ("broken.json", "haproxy.cfg")] {
        lab.write(
            name,
            &drill(&lab, &format!("{inputs} {proxy}")).1.to_string(),
        );
    }

    for (baseline, expected) in [("healthy.json", 1), ("broken.json", 0)] {
        let options = format!("haproxy.cfg --since {baseline}");
        assert_eq!(drill(&lab, &format!("{inputs} {options}")).0, expected);
    }
}

#[test]
fn any_cause_that_needs_no_fault_explains_the_outages_of_all_drills() {
    for (line, cause) in [
        ("min-replicas-to-write 3", "min-replicas-to-write"),
        ("maxclients 4", "maxclients"),
    ] {
        let lab = lab(&[("changed.conf", &format!("{SERVER}{line}\n"))]);
        let (code, report) = drill(
            &lab,
            "changed.conf sentinel.conf --drill crash,quick-restart --client valkey-go --no-advice",
        );

        assert_eq!(code, 1);
        let first = &report["risks"][0];
        assert_eq!(first["is_without_fault"], true, "{line}: {first}");
        assert_says(first, cause);
        assert_says(first, "It also explains");
    }
}

#[test]
fn a_backend_that_no_frontend_uses_changes_no_figure() {
    let text = format!(
        "{PROXY_DEFAULTS}frontend web\n  bind :80\n  default_backend web\nbackend web\n  mode http\n  \
         server w1 10.0.1.1:8080\nbackend leftover\n{ROLE_CHECK}{BACKEND_SERVERS}"
    );
    let lab = lab(&[("haproxy.cfg", &text)]);
    let inputs = "valkey.conf sentinel.conf --drill split-brain --no-advice";

    let (_, without) = drill(&lab, inputs);
    let (_, with) = drill(&lab, &format!("{inputs} haproxy.cfg"));
    assert_eq!(
        with["drills"][0]["figures"],
        without["drills"][0]["figures"]
    );
    assert!(with["warnings"].to_string().contains("leads to leftover"));
}

#[test]
fn a_path_that_no_input_shows_gives_no_figure_to_a_title() {
    let (_, report) = drill(
        &lab(&[]),
        "valkey.conf --drill planned-failover --client redis-py --no-advice",
    );

    let risk = only_risk(&report);
    assert_eq!(risk["title"], "A planned failover can stop writes.");
    assert_says(risk, "No input shows how the clients find a new primary");
}

#[test]
fn a_service_for_one_pod_is_pinned_unless_it_is_that_pods_address() {
    let service = |name: &str, ordinal: usize| {
        format!(
            "---\nkind: Service\nmetadata: {{name: {name}}}\n\
             spec: {{selector: {{statefulset.kubernetes.io/pod-name: db-{ordinal}}}}}\n"
        )
    };
    let servers = r#"kind: Service
metadata: {name: db}
spec: {clusterIP: None, selector: {app: db}}
---
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  replicas: 2
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
        - image: valkey/valkey:9.1
          name: server
          command:
            - sh
            - -c
            - |
              [ "$HOSTNAME" = db-0 ] || set -- --replicaof db-0.db 6379
              exec valkey-server --appendonly yes "$@"
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates: [{metadata: {name: data}}]
"#;
    let sentinel = "sentinel resolve-hostnames yes\nsentinel monitor prod db-0.db 6379 2\n";
    let addresses = service("announce-0", 0) + &service("announce-1", 1);
    let pinned = service("db-write", 0);

    for (services, is_pinned) in [
        (pinned.clone(), true),
        (addresses.clone(), false),
        (format!("{addresses}{pinned}"), true),
    ] {
        let manifest = format!("apiVersion: v1\n{servers}{services}");
        let lab = lab(&[("db.yaml", &manifest), ("sentinel.conf", sentinel)]);
        let (_, report) = drill(
            &lab,
            "db.yaml sentinel.conf --drill client-partition --no-advice",
        );

        let defects = report["defects"].to_string();
        assert_eq!(defects.contains("selects only"), is_pinned, "{defects}");
        assert_eq!(defects.contains("db-write"), is_pinned, "{defects}");
    }
}

#[test]
fn another_service_leaves_the_drills_firm_that_it_cannot_change() {
    let drills = ["crash", "silent-host", "rolling-restart"];
    for (service, expected) in [
        ("agent: {image: example/agent}", [true, false, false]),
        (
            "agent: {image: example/agent, environment: [TARGET=db:6379]}",
            [true, true, false],
        ),
        ("redis-operator: {image: example/own}", [true, true, true]),
        ("proxy: {image: traefik}", [false, false, false]),
    ] {
        let compose = format!("services:\n  db: {{image: valkey/valkey}}\n  {service}\n");
        let lab = lab(&[("compose.yaml", &compose)]);

        let has_unknown = drills.map(|name| {
            let report = super::init(&lab, &format!("compose.yaml --drill {name}"));
            report["scenario"]["unknowns"].is_array()
        });
        assert_eq!(has_unknown, expected, "{service}");
    }
}

#[test]
fn a_cluster_of_bitnami_has_its_extra_flags() {
    let compose = "x-node: &node
  image: bitnami/valkey-cluster:8.1.3
  environment:
    ALLOW_EMPTY_PASSWORD: 'yes'
    VALKEY_NODES: n0 n1 n2
    VALKEY_EXTRA_FLAGS: --cluster-node-timeout 60000
services: {n0: *node, n1: *node, n2: *node}
";
    let report = super::init(&lab(&[("c.yaml", compose)]), "c.yaml --drill crash");

    let timeout = &report["scenario"]["config"]["cluster-node-timeout"];
    assert!(timeout.to_string().contains("60"), "{timeout}");
    assert!(!report["warnings"].to_string().contains("EXTRA_FLAGS"));
}

#[test]
fn a_command_that_creates_a_cluster_shows_the_mode_of_hidden_servers() {
    let compose = "x-node: &node {image: valkey/valkey, command: valkey-server /etc/hidden.conf}
services:
  a: *node
  b: *node
  c: *node
  setup: {image: valkey/valkey, command: 'valkey-cli --cluster create a:6379 b:6379 c:6379'}
";
    let report = super::init(&lab(&[("c.yaml", compose)]), "c.yaml --drill crash");
    assert!(report["scenario"]["cluster"].is_object(), "{report}");
}

#[test]
fn servers_of_a_cluster_that_share_only_their_snapshot_get_no_firm_restart() {
    let node = |name| {
        format!(
            "  {name}: {{image: valkey/valkey, volumes: ['./data:/data'], command: \
             '--cluster-enabled yes --cluster-config-file {name}.conf'}}\n"
        )
    };
    let compose = format!("services:\n{}", ["a", "b", "c"].map(node).concat());
    let report = super::init(
        &lab(&[("c.yaml", &compose)]),
        "c.yaml --drill quick-restart",
    );

    let unknowns = report["scenario"]["unknowns"].to_string();
    assert!(unknowns.contains("data/dump.rdb"), "{report}");
}

#[test]
fn every_possible_primary_without_a_named_volume_is_named() {
    let compose = "x-node: &node {image: valkey/valkey, command: --cluster-enabled yes}
services: {a: *node, b: *node, c: *node}
";
    let report = super::init(&lab(&[("c.yaml", compose)]), "c.yaml --drill crash");

    let assumptions = report["assumptions"].to_string();
    assert!(assumptions.contains("another in each of b, c"), "{report}");
}

#[test]
fn a_server_is_found_behind_a_wait_for_the_file_of_an_unknown_program() {
    let compose = "services:
  a:
    image: valkey/valkey
    command: [sh, -c, 'genconf; until [ -f /v.conf ]; do sleep 1; done; valkey-server /v.conf']
";
    let report = super::init(&lab(&[("c.yaml", compose)]), "c.yaml --drill crash");

    let unknowns = report["scenario"]["unknowns"].to_string();
    assert!(unknowns.contains("a reads /v.conf"), "{report}");
}
