//! The addresses of replaced pods, and the names of stopped containers.

use itertools::Itertools;

use super::{LIGHT_LOAD, init, lab, table, warnings};
use crate::support::program::Lab;

/// Returns the nodes that restart at a new address, with spaces between them.
fn moved(lab: &Lab, manifest: &str, options: &str) -> String {
    lab.write("pods", manifest);
    let report = init(lab, &format!("pods --drill {options}"));

    let steps = report["scenario"]["timeline"].as_array().unwrap().iter();
    steps
        .map(|step| &step["do"]["restart"])
        .filter(|restart| restart["address"].is_string())
        .filter_map(|restart| restart["node"].as_str())
        .sorted()
        .join(" ")
}

#[test]
fn a_cluster_pod_moves_unless_something_leads_to_its_replacement() {
    const ALL: &str = "db-0 db-1 db-2 db-3 db-4 db-5";
    const OWN_IP: &str = "env: [{name: IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]";
    const NAMES: &str = "--cluster-preferred-endpoint-type, hostname,";
    let lab = lab();
    let manifest = lab.read("cluster-pods.yaml");

    for (arguments, options, expected) in [
        ("", "all-pods-restart", ALL),
        ("", "rolling-restart", ALL),
        ("", "all-pods-restart --ignore pod-addresses", ""),
        ("--cluster-announce-ip, $(IP),", "all-pods-restart", ALL),
        ("--cluster-announce-ip, 10.96.0.7,", "all-pods-restart", ""),
        (NAMES, "all-pods-restart", ALL),
        (NAMES, "rolling-restart", ""),
    ] {
        let text = manifest.replace("args: [", &format!("{OWN_IP}\n        args: [{arguments} "));
        assert_eq!(
            moved(&lab, &text, options),
            expected,
            "{arguments} {options}"
        );
    }

    let bitnami = manifest.replace("valkey/valkey:", "bitnami/valkey-cluster:");
    assert_eq!(moved(&lab, &bitnami, "all-pods-restart"), "");
}

#[test]
fn a_pod_moves_if_the_sentinels_know_it_by_its_address() {
    let lab = lab();
    let by_name = lab.read("after-failover.yaml");
    assert_eq!(moved(&lab, &by_name, "rolling-restart"), "db-1 db-2");

    let announced = by_name.replace("printf '", "printf 'sentinel announce-hostnames yes\\n");
    assert_eq!(moved(&lab, &announced, "rolling-restart"), "");

    let saved = by_name
        .replace("/tmp/", "/data/")
        .replace("printf", "[ -f /data/s.conf ] || printf")
        + "        volumeMounts: [{name: data, mountPath: /data}]\n  \
           volumeClaimTemplates: [{metadata: {name: data}}]\n";
    assert_eq!(moved(&lab, &saved, "all-pods-restart"), "db-0 db-1 db-2");

    let options = "--drill all-pods-restart --position 0 --seeds 1 --no-advice --max-outage 5m";
    let (code, report) = table(&lab, &format!("pods {LIGHT_LOAD} {options}"));
    assert_eq!(code, 1);
    assert_eq!(
        report["drills"][0]["figures"]["measured"]["write_outage"],
        "never-ends"
    );
}

#[test]
fn the_model_does_not_pass_a_cluster_that_moves_as_a_whole() {
    let lab = lab();
    let options = format!(
        "cluster-pods.yaml {LIGHT_LOAD} --position 0 --seeds 1 --no-advice --max-outage 1m"
    );

    let (code, report) = table(&lab, &format!("{options} --drill all-pods-restart"));
    lab.write("all.json", &report["scenario"].to_string());
    assert_eq!(code, 3);
    assert!(warnings(&report).contains("Reintroduce the nodes"));
    assert_eq!(lab.run(&["run", "all.json"]).code, 3);

    let (code, report) = table(&lab, &format!("{options} --drill rolling-restart"));
    assert_eq!(code, 0, "{}", report["drills"][0]["summary"]);
}

#[test]
fn sentinels_that_resolve_a_containers_name_get_a_warning() {
    let report = init(&lab(), "container-name.yml --drill crash");
    assert!(warnings(&report).contains("store stops resolving"));
}
