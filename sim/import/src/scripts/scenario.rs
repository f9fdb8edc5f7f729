//! Fits a drill to pods that run their own scripts: DNS names, shared machines and start times.

use std::collections::BTreeMap;

use rebound_sim::scenario::{Plan, parse};
use serde_json::{Value, json};

use super::pods::{ManifestPod, name_of, text};

/// The seconds that a drill allows for the scripts of one pod.
const SCRIPT_SECONDS: u64 = 20;
/// The latest end of the load, in seconds, that leaves time to settle within an hour.
const LATEST_END: u64 = 3_450;

pub(super) fn adapt(plan: &Plan, pods: &[ManifestPod<'_>]) -> Result<Plan, String> {
    let mut document = Value::clone(&plan.written);
    document["dns"]["records"] = dns_records(pods).into();
    for pod in pods.iter().filter(|pod| pod.members.len() > 1) {
        for (name, _) in &pod.members {
            if let Some(entry) = entry_of(&mut document, plan, name)
                && entry["machine"].is_null()
            {
                entry["machine"] = pod.name.into();
            }
        }
    }
    let ready = pods
        .iter()
        .map(ManifestPod::ready_after_seconds)
        .max()
        .unwrap_or(0);
    let written = plan.written["timeline"]
        .as_array()
        .map_or(&[][..], Vec::as_slice);
    let terminates = |step: &Value| step["do"]["terminate"].is_object();
    let is_rolling = written
        .iter()
        .any(|step| terminates(step) && step["then"] == true);
    let mut steps = Vec::new();
    for mut step in written.iter().cloned() {
        if terminates(&step) && step["then"] == true {
            step["after"] = format!("{ready}s").into();
        }
        let is_alone = is_rolling && plan.written["nodes"][0]["machine"].is_null();
        steps.extend(with_sidecars(step, if is_alone { pods } else { &[] }));
    }
    document["timeline"] = steps.into();
    let is_sequential = is_rolling
        || (written.iter().any(terminates) && pods.iter().any(ManifestPod::starts_in_order));
    let extra = if is_sequential {
        pods.len() as u64 * (SCRIPT_SECONDS + u64::from(ready))
    } else {
        SCRIPT_SECONDS
    };
    for (phase, end) in [
        ("faults_until", plan.limits.heal_at),
        ("load_until", plan.limits.load_until),
    ] {
        let end = end.nanos() / 1_000_000_000;
        document["phases"][phase] = format!("{}s", (end + extra).min(LATEST_END).max(end)).into();
    }
    parse(&document.to_string(), "the scenario").map_err(|error| {
        format!(
            "the pods give no valid scenario: {}: {}",
            error.path, error.message
        )
    })
}

/// Returns the entry of a node or a Sentinel.
fn entry_of<'d>(document: &'d mut Value, plan: &Plan, name: &str) -> Option<&'d mut Value> {
    let Some(number) = name.strip_prefix("sentinel/") else {
        return document["nodes"]
            .as_array_mut()?
            .iter_mut()
            .find(|node| node["name"] == name);
    };
    let instances = &mut document["sentinel"]["instances"];
    if instances.is_null() {
        *instances = plan.sentinels().map(|_| json!({})).collect();
    }
    instances.get_mut(number.parse::<usize>().ok()?)
}

/// Makes a step that terminates or restarts a node do so for its whole pod.
fn with_sidecars(step: Value, pods: &[ManifestPod<'_>]) -> Vec<Value> {
    let mut steps = vec![step.clone()];
    for pod in pods {
        for (sidecar, _) in &pod.members[1..] {
            for kind in ["terminate", "restart"]
                .into_iter()
                .filter(|kind| step["do"][kind]["node"] == pod.members[0].0)
            {
                let mut action = step["do"].clone();
                action[kind]["node"] = json!(sidecar);
                steps.push(json!({"then": true, "do": action}));
                if kind == "restart" {
                    steps.insert(
                        0,
                        json!({"then": true, "wait_for": {"node": sidecar, "is": "stopped"}}),
                    );
                }
            }
        }
    }
    steps
}

/// Returns a record for each pod and Service. A Service of several pods leads only to the ready ones.
fn dns_records(pods: &[ManifestPod<'_>]) -> Vec<Value> {
    let mut targets: BTreeMap<(String, bool), Vec<&str>> = BTreeMap::new();
    for pod in pods {
        let services = pod.services().map(|service| {
            (
                pod.service_dns_name(name_of(service)),
                text(&service["spec"]["publishNotReadyAddresses"]) != "true",
            )
        });
        for key in services.chain(pod.dns_name().map(|name| (name, false))) {
            targets.entry(key).or_default().push(&pod.members[0].0);
        }
    }
    targets.into_iter().map(|((name, needs_readiness), all)| json!({"name": name, "leads_to": all, "vanish": needs_readiness && all.len() > 1})).collect()
}
