//! Healthy deployments, each broken in one way at a time. The first lines of the report must name the
//! defect or an unknown.

use crate::support::program::Lab;

const DRILL: &str = "rebound drill --clients 1 --seeds 1 --no-advice --drill";

/// A primary and two replicas behind one headless Service.
const KUBERNETES: &str = r#"apiVersion: v1
kind: Service
metadata: {name: kv}
spec: {clusterIP: None, selector: {app: kv}, ports: [{port: 6379}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: kv}
spec:
  serviceName: kv
  replicas: 3
  template:
    metadata: {labels: {app: kv}}
    spec:
      containers:
        - name: server
          image: valkey/valkey:9.1
          command: [sh, -c]
          args:
            - |
              set -- --appendonly yes --requirepass secret --masterauth secret
              [ "$HOSTNAME" = kv-0 ] || set -- "$@" --replicaof kv-0.kv 6379
              exec valkey-server "$@"
          volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates: [{metadata: {name: data}}]
"#;

const PATCH: &str = "---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: kv}
spec: {template: {spec: {containers: [{name: server, args: [--appendonly, 'no']}]}}}
";

const PINNED_SERVICE: &str = "---
apiVersion: v1
kind: Service
metadata: {name: writer}
spec: {selector: {statefulset.kubernetes.io/pod-name: kv-0}, ports: [{port: 6379}]}
";

const COMPOSE: &str = "services:
  one:
    image: valkey/valkey:9.1
    restart: always
    command: valkey-server --appendonly yes --requirepass secret --masterauth secret
    volumes: [one:/data]
  two:
    image: valkey/valkey:9.1
    restart: always
    command: valkey-server --appendonly yes --requirepass secret --masterauth secret --replicaof one 6379
    volumes: [two:/data]
volumes: {one: {}, two: {}}
";

const OVERRIDE: &str = "services:
  one:
    command: valkey-server --appendonly no --requirepass secret --masterauth secret
";

const PRIMARY: &str = "port 7000\nappendonly yes\nrequirepass secret\nmasterauth secret\n";

const CLUSTER_NODES: &str = "\
    aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa 10.0.0.1:7000@17000 master - 0 0 1 connected 0-99
    bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb 10.0.0.2:7000@17000 master - 0 0 2 connected 100-199
    cccccccccccccccccccccccccccccccccccccccc 10.0.0.3:7000@17000 master - 0 0 3 connected 200-16383
    1111111111111111111111111111111111111111 10.0.0.4:7000@17000 slave aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa 0 0 1 connected
    2222222222222222222222222222222222222222 10.0.0.5:7000@17000 slave bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb 0 0 2 connected
    3333333333333333333333333333333333333333 10.0.0.6:7000@17000 slave cccccccccccccccccccccccccccccccccccccccc 0 0 3 connected
";

/// Returns the exit code, and the report with single spaces. No real server is in `PATH`.
fn drill(files: &[(&str, &str)], options: &str) -> (i32, String) {
    let lab = Lab::empty();
    let mut command = format!("PATH=${{PATH%%:*}} {DRILL} {options}");
    for (name, text) in files {
        lab.write(name, text);
        command += &format!(" {name}");
    }

    let ended = lab.shell(&command);
    let words: Vec<&str> = ended.stdout.split_whitespace().collect();
    assert!(!words.is_empty(), "{}", ended.stderr);
    (ended.code, words.join(" "))
}

/// Returns the report up to the end of its first risk.
fn first_lines(files: &[(&str, &str)]) -> String {
    let (_, text) = drill(files, "client-partition");
    let ends = [" 2. ", " drill outage ", " --verbose adds "];
    let end = ends.iter().filter_map(|end| text.find(end)).min();
    text[..end.unwrap_or(text.len())].to_owned()
}

#[track_caller]
fn assert_healthy(files: &[(&str, &str)]) {
    let text = first_lines(files);
    assert!(
        text.contains("found no risk.") && !text.contains("unknown"),
        "{text}"
    );
}

#[track_caller]
fn assert_named(files: &[(&str, &str)], part: &str) {
    let text = first_lines(files);
    assert!(text.contains(part), "{part:?} is missing: {text}");
}

#[test]
fn each_break_of_a_kubernetes_manifest_is_named_first() {
    assert_healthy(&[("k.yaml", KUBERNETES)]);

    let without = |part: &str| KUBERNETES.replace(part, "");
    for (broken, part) in [
        (
            without("volumeMounts: [{name: data, mountPath: /data}]"),
            "Mount the claim data",
        ),
        (
            without("--replicaof kv-0.kv 6379"),
            "No instance of kv gets replicaof",
        ),
        (without("--masterauth secret"), "has no `masterauth`"),
        (
            KUBERNETES.replace(
                "metadata: {name: kv}\nspec: {cl",
                "metadata: {name: db}\nspec: {cl",
            ),
            "kv-0.kv resolves through no Service",
        ),
        (
            without("selector: {app: kv}, "),
            "Service kv selects no pod",
        ),
        (
            format!("{KUBERNETES}{PINNED_SERVICE}"),
            "Service writer selects only kv-0",
        ),
        (format!("{KUBERNETES}{PATCH}"), "kubectl kustomize"),
        (format!("{PATCH}---\n{KUBERNETES}"), "kubectl kustomize"),
        (
            format!("{KUBERNETES}---\n- {{op: remove, path: /spec}}\n"),
            "no Kubernetes object",
        ),
    ] {
        assert_named(&[("k.yaml", &broken)], part);
    }
}

#[test]
fn each_break_of_a_compose_file_is_named_first() {
    assert_healthy(&[("compose.yaml", COMPOSE)]);

    let without = |part: &str| COMPOSE.replacen(part, "", 1);
    for (broken, part) in [
        (
            without("volumes: [one:/data]"),
            "one keeps /data in no named volume",
        ),
        (
            COMPOSE.replace("one:/data", "one:/conf"),
            "one keeps /data in no named volume",
        ),
        (
            COMPOSE.replace("two:/data", "one:/data"),
            "Several servers write",
        ),
        (without("--replicaof one 6379"), "do not replicate one: two"),
        (without("--masterauth secret"), "has no `masterauth`"),
        (
            format!("{COMPOSE}---\n{OVERRIDE}"),
            "in the service one: command",
        ),
    ] {
        assert_named(&[("compose.yaml", &broken)], part);
    }
}

#[test]
fn an_override_of_compose_applies_in_any_order_and_as_a_second_document() {
    let base = ("compose.yaml", COMPOSE);
    let changed = ("compose.override.yaml", OVERRIDE);
    let joined = format!("{COMPOSE}---\n{OVERRIDE}");

    let loses_data =
        |files: &[(&str, &str)]| drill(files, "quick-restart").1.contains("erases all data");
    assert!(!loses_data(&[base]));
    assert!(loses_data(&[base, changed]));
    assert!(loses_data(&[changed, base]));
    assert!(loses_data(&[("compose.yaml", &joined)]));
}

#[test]
fn each_break_of_plain_files_is_named_first() {
    let replica = format!("{PRIMARY}replicaof 10.0.0.1 7000\n");
    assert_healthy(&[("one.conf", PRIMARY), ("two.conf", &replica)]);

    let no_login = PRIMARY.replace("masterauth secret\n", "");
    assert_named(
        &[("one.conf", &no_login), ("two.conf", &replica)],
        "has no `masterauth`",
    );

    let no_role = PRIMARY.replace("appendonly yes", "appendonly no");
    assert_named(
        &[("one.conf", PRIMARY), ("two.conf", &no_role)],
        "two.conf overrides an earlier file",
    );
}

#[test]
fn each_break_of_a_table_of_nodes_is_named_first() {
    assert_healthy(&[("nodes", CLUSTER_NODES)]);

    let lines = CLUSTER_NODES
        .lines()
        .filter(|line| !line.contains("10.0.0.5"));
    let no_replica = lines.collect::<Vec<_>>().join("\n");
    assert_named(&[("nodes", &no_replica)], "10.0.0.2:7000 has no replica");

    let failed = no_replica.replace(
        "10.0.0.2:7000@17000 master",
        "10.0.0.2:7000@17000 master,fail",
    );
    assert_named(
        &[("nodes", &failed)],
        "slots 100-199 belong to 10.0.0.2:7000",
    );
}

#[test]
fn a_pinned_service_does_not_follow_a_planned_failover() {
    let options = "planned-failover --client redis-py-recipe";
    let (code, text) = drill(
        &[("k.yaml", &format!("{KUBERNETES}{PINNED_SERVICE}"))],
        options,
    );
    assert_eq!(code, 1, "{text}");
    assert!(!text.contains("primary-service"), "{text}");

    assert_eq!(drill(&[("k.yaml", KUBERNETES)], options).0, 0);
}

#[test]
fn an_unknown_keeps_its_exit_code_and_the_measured_figures() {
    let unknown = format!("{COMPOSE}mystery: yes\n");
    let (code, text) = drill(&[("compose.yaml", &unknown)], "client-partition");

    assert_eq!(code, 3, "{text}");
    assert!(text.contains("none ok as simulated"), "{text}");
}

#[test]
fn only_the_named_failure_of_a_drill_is_accepted() {
    let files = [(
        "sentinel.conf",
        "sentinel monitor main 10.0.0.1 6379 2\nsentinel down-after-milliseconds main 5000\n",
    )];

    let (code, text) = drill(&files, "split-brain");
    assert_eq!(code, 1, "{text}");

    let (code, text) = drill(&files, "split-brain --accept split-brain:lost-write");
    assert_eq!(code, 0, "{text}");
    assert!(text.contains("risk 1; accepted"), "{text}");

    for (options, expected) in [
        ("quick-restart --accept quick-restart:lost-write", 1),
        ("quick-restart --accept quick-restart", 0),
        (
            "split-brain --max-lost-writes 0 --accept split-brain:lost-write",
            1,
        ),
        (
            "quick-restart --max-lost-writes 0 --accept quick-restart:max-lost-writes",
            1,
        ),
        (
            "quick-restart --max-lost-writes 0 --accept quick-restart:old-data-lost",
            1,
        ),
        (
            "quick-restart --max-lost-writes 0 --accept quick-restart:old-data-lost \
             --accept quick-restart:max-lost-writes",
            0,
        ),
        (
            "split-brain --max-lost-writes 0 --accept split-brain:max-lost-writes",
            0,
        ),
    ] {
        assert_eq!(drill(&files, options).0, expected, "{options}");
    }
}

#[test]
fn a_risk_says_when_its_cause_was_assumed() {
    let sentinel = ("sentinel.conf", "sentinel monitor main 10.0.0.1 6379 2\n");
    let basis = "This rests on an assumption: The servers have no AOF";

    let (_, guessed) = drill(&[sentinel], "quick-restart");
    assert!(guessed.contains(basis), "{guessed}");

    let server = ("valkey.conf", "appendonly no\nsave 3600 1\n");
    let (_, read) = drill(&[sentinel, server], "quick-restart");
    assert!(read.contains("since the last snapshot"), "{read}");
    assert!(!read.contains("rests on"), "{read}");
}

#[test]
fn a_successor_that_followed_another_node_did_not_miss_only_the_last_writes() {
    let server = |name: &str, role: &str| {
        format!(
            "  {name}:\n    image: valkey/valkey:9.1\n    restart: always\n    \
             command: valkey-server --appendonly yes {role}\n    volumes: ['{name}:/data']\n"
        )
    };
    let compose = format!(
        "services:\n{}{}{}volumes: {{a: {{}}, b: {{}}, c: {{}}}}\n",
        server("a", ""),
        server("b", "--replicaof a 6379"),
        server("c", "--replicaof a 6379"),
    );
    let sentinel = "sentinel monitor main a 6379 2\nsentinel resolve-hostnames yes\n\
        sentinel down-after-milliseconds main 5000\n";

    let (_, text) = drill(
        &[("compose.yaml", &compose), ("sentinel.conf", sentinel)],
        "rolling-restart --placement separate-hosts --client ioredis-sentinel",
    );
    assert!(text.contains("was a replica of a instead"), "{text}");
    assert!(!text.contains("its last writes"), "{text}");
}

#[test]
fn a_node_that_would_be_writable_as_a_replica_is_seen_to_have_been_the_primary() {
    let server = "appendonly yes\nreplica-read-only no\n";
    let sentinel = "sentinel monitor main 10.0.0.1 6379 2\n";

    let files = [("valkey.conf", server), ("sentinel.conf", sentinel)];
    let (_, text) = drill(&files, "split-brain");
    assert!(text.contains("The old primary still accepts"), "{text}");
}

#[test]
fn a_closed_row_of_the_page_leaves_the_cause_to_its_risk() {
    let lab = Lab::empty();
    lab.write("sentinel.conf", "sentinel monitor main 10.0.0.1 6379 2\n");
    lab.shell(&format!(
        "{DRILL} split-brain sentinel.conf --html page.html"
    ));

    let page = lab.read("page.html");
    assert!(page.contains("The old primary still accepts writes"));
    assert!(page.contains("its offset went from"));
    assert!(!page.contains("<span class=\"reason\">"));
}

#[test]
fn a_pod_without_any_volume_loses_its_data_whatever_its_image_configures() {
    let manifest = "apiVersion: apps/v1
kind: StatefulSet
metadata: {name: kv}
spec: {template: {spec: {containers: [{name: redis, image: example/own-redis:v2}]}}}
";
    assert_named(&[("k.yaml", manifest)], "kv has no persistent volume");

    let labels = "v2, volumeMounts: [{name: info, mountPath: /info}]}], \
                  volumes: [{name: info, downwardAPI: {}}]";
    let with_labels = manifest.replace("v2}]", labels);
    assert_named(&[("k.yaml", &with_labels)], "kv has no persistent volume");
}

#[test]
fn servers_at_one_address_are_not_said_to_be_on_separate_hosts() {
    let primary = format!("{PRIMARY}bind 10.0.0.1\n");
    let replica = primary.replace("7000", "7001") + "replicaof 10.0.0.1 7000\n";
    let sentinel = "sentinel monitor main 10.0.0.1 7000 2\nsentinel auth-pass main secret\n\
        sentinel known-replica main 10.0.0.1 7001\n";
    let (_, text) = drill(
        &[
            ("one.conf", &primary),
            ("two.conf", &replica),
            ("sentinel.conf", sentinel),
        ],
        "silent-host",
    );

    assert!(text.contains("one host"), "{text}");
    assert!(!text.contains("separate hosts"), "{text}");
}

#[test]
fn a_defect_names_its_files_and_its_assumptions_and_has_its_change_saved() {
    let lab = Lab::empty();
    lab.write("primary.conf", "appendonly yes\nrequirepass secret\n");
    lab.write(
        "replica.conf",
        "appendonly yes\nrequirepass secret\nmasterauth secret\nreplicaof 10.0.0.1 6379\n",
    );
    let report = |inputs: &str| {
        let options = "--replicas 1 --clients 1 --seeds 1 --drill quick-restart --json";
        let ended = lab.shell(&format!("rebound drill {inputs} {options}"));
        serde_json::from_str::<serde_json::Value>(&ended.stdout).expect(&ended.stderr)
    };
    let cause_of_defect = |inputs: &str| {
        let report = report(inputs);
        assert_eq!(report["risks"][0]["defect"], "access", "{report}");
        report["risks"][0]["why"].as_str().unwrap().to_owned()
    };

    let read = cause_of_defect("primary.conf replica.conf");
    assert!(read.ends_with("See primary.conf."), "{read}");
    let changes = lab.shell("cat rebound-drill/changes-*.md").stdout;
    assert!(changes.contains("has no `masterauth`"), "{changes}");

    let assumed = cause_of_defect("primary.conf");
    assert!(assumed.contains("rests on an assumption"), "{assumed}");
}

#[test]
fn a_client_is_not_blamed_for_a_pinned_service() {
    let manifest = format!("{KUBERNETES}{PINNED_SERVICE}");
    let (_, text) = drill(
        &[("k.yaml", &manifest)],
        "planned-failover --client redis-py",
    );

    assert!(text.contains("found 1 risk"), "{text}");
    assert!(text.contains("selects only kv-0"), "{text}");
    assert!(!text.contains("the client was not"), "{text}");
}
