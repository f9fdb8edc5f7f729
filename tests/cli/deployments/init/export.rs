//! The folder of `--export-scripts`.

use serde_json::json;

use super::{init, lab, refusal};

/// The SHA-256 hash of `canary`.
const HASH: &str = "e100fbce008c04ec40637af0af91fb2f05aeedc23f856a2d3c0b1580625d755e";

#[test]
fn no_password_reaches_the_folder_and_equal_ones_stay_equal() {
    let lab = lab();
    lab.write(
        "v.conf",
        &format!("user a on #{HASH}\nuser b on >canary2 +@all\ntls-key-file-pass \"canary 3\"\n"),
    );
    lab.write("key", "canary\n");
    let script = [
        "OLD=canary; : $${NEW:-canary}",
        "redis-cli -u redis://u:canary4@a ping",
        "redis-cli -a 'canary 5' ping",
        "exec redis-server /v.conf --requirepass $$PW --masterauth $$(cat /key)",
    ];
    let service = json!({
        "image": "redis",
        "command": ["sh", "-c", script.join("\n")],
        "environment": {"PW": "canary", "API_TOKEN": "canary6", "USE_AUTH": "yes"},
        "volumes": ["./v.conf:/v.conf", "./key:/key"],
    });
    lab.write("compose", &json!({"services": {"a": service}}).to_string());
    init(&lab, "compose --export-scripts out/compose");
    init(&lab, "chart.yaml --export-scripts out/chart");
    let leaks = lab.shell(&format!("grep -rE 'canary|{HASH}' out"));
    assert_eq!((leaks.code, &*leaks.stdout), (1, ""));
    let (pods, key) = (
        lab.read("out/compose/pods.json"),
        lab.read("out/compose/volumes/a.host/key"),
    );
    assert!(
        pods.contains(&format!("\"PW\": \"{key}\"")) && pods.contains("\"yes\""),
        "{pods}"
    );
    let hash = lab.shell(&format!("printf {key} | sha256sum")).stdout;
    assert!(
        lab.read("out/compose/volumes/a.host/v.conf")
            .contains(&hash[..64])
    );
}

#[test]
fn a_password_that_is_also_a_name_leaves_that_name_alone() {
    let lab = lab();
    let service = json!({"image": "redis", "command": "redis-server --requirepass redis", "environment": ["HOST=redis"]});
    lab.write("compose", &json!({"services": {"a": service}}).to_string());
    init(&lab, "compose --export-scripts out");
    let pods: serde_json::Value = serde_json::from_str(&lab.read("out/pods.json")).unwrap();
    let container = &pods["pods"][0]["containers"][0];
    assert_eq!(
        container["command"],
        json!(["redis-server", "--requirepass", "password-1"])
    );
    assert_eq!(container["variables"]["HOST"], "redis");
}

#[test]
fn a_folder_that_could_not_run_is_refused() {
    let lab = lab();
    assert!(
        refusal(&lab, "two-processes.yml --export-scripts out").contains("a container of its own")
    );
    lab.write(
        "compose",
        "services:\n  a: {image: redis, command: --hz $RATE}",
    );
    assert!(refusal(&lab, "compose --export-scripts out").contains("the value of RATE"));
}

#[test]
fn the_name_of_a_sentinel_leads_to_its_own_container() {
    let lab = lab();
    lab.write(
        "compose",
        &lab.read("arithmetic.yml").replace("watch:", "sentinel:"),
    );
    init(&lab, "compose --export-scripts out");
    let pods: serde_json::Value = serde_json::from_str(&lab.read("out/pods.json")).unwrap();
    assert_eq!(pods["pods"][2]["name"], "sentinel-1");
    assert_eq!(
        pods["pods"][2]["containers"][0]["role"]["server"],
        "sentinel/1"
    );
}
