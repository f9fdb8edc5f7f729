//! Fits a drill to pods that run their own scripts: DNS names and start times.

use std::collections::BTreeMap;

use itertools::Itertools;
use rebound_sim::scenario::{Plan, parse};
use serde_json::{Value, json};

use super::pods::DrillPod;
use crate::files::containers::PodAlias;
use crate::network::is_host_name;

/// The seconds that a drill allows for the scripts of one pod.
const SCRIPT_SECONDS: u64 = 20;
/// The latest end of the load, in seconds, that leaves time to settle within an hour.
const LATEST_END: u64 = 3_450;

pub(super) fn adapt(plan: &Plan, pods: &[DrillPod<'_>]) -> Result<Plan, String> {
    let mut document = Value::clone(&plan.written);
    document["dns"]["records"] = dns_records(plan, pods).into();
    let ready = pods
        .iter()
        .map(|pod| pod.spec.facts.readiness.delay)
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
        || (written.iter().any(terminates)
            && pods.iter().any(|pod| pod.spec.facts.starts_in_order));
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
fn dns_records(plan: &Plan, pods: &[DrillPod<'_>]) -> Vec<Value> {
    let mut targets: BTreeMap<PodAlias, Vec<&str>> = BTreeMap::new();
    for pod in pods {
        let spec = pod.spec;
        let own = spec
            .dns_name
            .iter()
            .chain((!spec.facts.is_pod).then_some(&spec.host_name))
            .map(|name| PodAlias::direct(name));
        let names = spec.service_names.iter().cloned().chain(own).unique();
        // The names of nodes resolve anyway.
        for key in names.filter(|PodAlias { name, .. }| {
            is_host_name(name) && (spec.facts.is_pod || plan.dns().find(name).is_none())
        }) {
            targets.entry(key).or_default().push(&pod.members[0].0);
        }
    }
    targets
        .into_iter()
        .map(|(alias, all)| {
            let vanish = alias.needs_readiness && all.len() > 1;
            let mut record = json!({"name": alias.name, "leads_to": all, "vanish": vanish});
            if vanish && alias.has_cluster_ip {
                record["always_resolves"] = true.into();
            }
            record
        })
        .collect()
}
