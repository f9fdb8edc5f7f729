//! Fits a drill to pods that run their own scripts: DNS names and start times.

use std::collections::BTreeMap;

use itertools::Itertools;
use rebound_engine::Duration;
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::draft::{DnsRecordDraft, RunPhase, ScenarioDraft};
use rebound_sim::scenario::steps::{self, ActionSpec, NameList, StepSpec};

use super::pods::DrillPod;
use crate::files::containers::PodAlias;
use crate::network::is_host_name;

/// The seconds that a drill allows for the scripts of one pod.
const SCRIPT_SECONDS: u64 = 20;
/// The latest end of the load, in seconds, that leaves time to settle within an hour.
const LATEST_END: u64 = 3_450;

/// Returns the drill with the DNS names of its pods, and with time for their scripts.
pub(super) fn adapt(plan: &Plan, pods: &[DrillPod<'_>]) -> Result<Plan, String> {
    let mut scenario = ScenarioDraft::of(plan);
    scenario.set_dns_records(&dns_records(plan, pods));

    let delays = pods.iter().map(|pod| pod.spec.facts.readiness.delay);
    let readiness_seconds = u64::from(delays.max().unwrap_or(0));
    let mut timeline = steps::read(plan);
    delay_terminations(&mut timeline, Duration::secs(readiness_seconds));
    scenario.set_timeline(&timeline);

    // The scripts of pods that start one after another add up.
    let is_rolling = timeline.iter().any(|step| terminates(step) && step.then);
    let restarts_in_order =
        timeline.iter().any(terminates) && pods.iter().any(|pod| pod.spec.facts.starts_in_order);
    let extra_seconds = if is_rolling || restarts_in_order {
        pods.len() as u64 * (SCRIPT_SECONDS + readiness_seconds)
    } else {
        SCRIPT_SECONDS
    };
    for (phase, end) in [
        (RunPhase::FaultsUntil, plan.limits.heal_at),
        (RunPhase::LoadUntil, plan.limits.load_until),
    ] {
        let end = end.nanos() / 1_000_000_000;
        let later_end = (end + extra_seconds).min(LATEST_END).max(end);
        scenario.set_phase(phase, Duration::secs(later_end));
    }

    scenario.validate("the scenario").map_err(|error| {
        format!(
            "the pods give no valid scenario: {}: {}",
            error.path, error.message
        )
    })
}

fn terminates(step: &StepSpec) -> bool {
    matches!(step.action, Some(ActionSpec::Terminate { .. }))
}

/// Makes a rollout wait for `delay` before it terminates its next pod.
fn delay_terminations(timeline: &mut [StepSpec], delay: Duration) {
    // The containers of one pod are terminated together.
    let mut follows_termination = false;
    for step in timeline {
        if terminates(step) && step.then && !follows_termination {
            step.after = Some(delay);
        }
        follows_termination = terminates(step);
    }
}

/// Returns a record for each pod and Service. A Service of several pods leads only to the ready ones.
fn dns_records(plan: &Plan, pods: &[DrillPod<'_>]) -> Vec<DnsRecordDraft> {
    let mut targets: BTreeMap<PodAlias, Vec<String>> = BTreeMap::new();
    for pod in pods {
        let spec = pod.spec;
        let mut aliases = spec.service_names.clone();
        if let Some(name) = &spec.dns_name {
            aliases.push(PodAlias::direct(name));
        }
        if !spec.facts.is_pod {
            aliases.push(PodAlias::direct(&spec.host_name));
        }

        for alias in aliases.into_iter().unique() {
            // The names of nodes resolve anyway.
            let needs_record = spec.facts.is_pod || plan.dns.find(&alias.name).is_none();
            if is_host_name(&alias.name) && needs_record {
                targets
                    .entry(alias)
                    .or_default()
                    .push(pod.members[0].0.clone());
            }
        }
    }

    let to_record = |(alias, members): (PodAlias, Vec<String>)| {
        let vanishes = alias.needs_readiness && members.len() > 1;
        DnsRecordDraft {
            name: alias.name,
            leads_to: Some(NameList::Several(members)),
            ttl: None,
            vanish: Some(vanishes),
            // A ClusterIP has its address even while no pod is ready.
            always_resolves: (vanishes && alias.has_cluster_ip).then_some(true),
        }
    };
    targets.into_iter().map(to_record).collect()
}
