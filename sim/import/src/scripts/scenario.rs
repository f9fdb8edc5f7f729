//! Fits a drill to pods that run their own scripts: DNS names and start times.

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
        // The containers of one pod are terminated together.
        if terminates(&step) && step["then"] == true && !steps.last().is_some_and(terminates) {
            step["after"] = format!("{ready}s").into();
        }
        steps.push(step);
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
