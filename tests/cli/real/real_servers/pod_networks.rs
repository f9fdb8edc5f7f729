//! The addresses and names of containers in the drills of `rebound init`.

use std::process::Command;

use super::{Workspace, server};

const ONE_RUN: &str =
    "--client go-redis --clients 1 --set pace.closed.think=1s --seeds 1 --no-advice";

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn a_cluster_stays_down_only_if_its_pods_get_new_addresses() {
    let workspace = Workspace::new();
    workspace.write(
        "pods",
        include_str!("../../deployments/init/inputs/cluster-pods.yaml"),
    );
    let line = format!(
        "drill pods {ONE_RUN} --no-variations --drill all-pods-restart --position 0 --max-outage 30s"
    );

    for (options, stays_down) in [("", true), (" --ignore pod-addresses", false)] {
        let report = workspace.json(&format!("{line}{options}"), &server("9.1.0"));
        let row = &report["drills"][0];
        assert_eq!(
            row["figures"]["measured"]["write_outage"] == "never-ends",
            stays_down
        );
        assert_eq!(row["result"] == "failed", stays_down, "{}", row["summary"]);
        assert_eq!(
            row["causes"]["outage"]["kind"] == "new-addresses",
            stays_down
        );
    }
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn a_slow_lookup_of_a_stopped_container_prevents_the_failover() {
    let workspace = Workspace::new();
    workspace.write(
        "compose",
        include_str!("../../deployments/init/inputs/container-name.yml"),
    );
    let line = format!(
        "drill compose {ONE_RUN} --set down-after-milliseconds=2000 --drill crash --max-outage 30s -v"
    );

    let report = workspace.json(&line, &server("9.1.0"));
    let mut varied = report["varied"].as_array().unwrap().iter();
    let lookup = varied.find(|entry| entry["subject"] == "the time of a failed DNS lookup");

    let change = &lookup.unwrap()["changes"][0];
    assert!(change["assumed"]["write_outage"]["ns"].is_u64(), "{change}");
    assert_eq!(change["varied"]["write_outage"], "until-restarted");
}

#[test]
#[ignore = "slow: needs REBOUND_SERVERS"]
fn only_a_service_with_a_cluster_ip_resolves_without_ready_pods() {
    let manifest = include_str!("../../deployments/init/inputs/cluster-ip.yaml");
    let server = server("9.1.0");

    for (field, resolves) in [("type: ClusterIP", true), ("clusterIP: None", false)] {
        let workspace = Workspace::new();
        workspace.write("manifest", &manifest.replace("type: ClusterIP", field));
        let export = "init manifest --client go-redis --clients 1 --set pace.closed.think=1s --set down-after-milliseconds=2000 --drill quick-restart -o d.json --export-scripts pods";
        let exported = Command::new(crate::support::program::binary())
            .current_dir(workspace.path())
            .args(export.split(' '))
            .output()
            .unwrap();
        assert!(exported.status.success(), "{exported:?}");

        let ended = workspace.run("run d.json --scripts pods", &server);
        let errors = String::from_utf8_lossy(&ended.stderr);
        assert_eq!(errors.contains("no address"), !resolves, "{errors}");
        assert_eq!(ended.status.code() != Some(2), resolves, "{errors}");
    }
}
