//! Validation of the `reshard` action.

use rebound_engine::Duration;
use rebound_server::valkey::{NodeId, SlotRange};

use super::cluster::parse_slot_range;
use super::names::ScenarioNameTable;
use super::{FieldError, Result, check};
use crate::scenario::format::{ActionSpec, ReshardSpec, ScenarioFile};
use crate::scenario::{Action, Plan, Resharding};

pub(super) fn resolve_action(
    path: &str,
    written: &ReshardSpec,
    names: &ScenarioNameTable<'_>,
) -> Result<Action> {
    if !names.is_cluster() {
        bail!(
            path,
            "standalone servers have no slots: expected \"cluster\": {{}} in the scenario"
        );
    }

    let source = names.node(format!("{path}.from"), &written.from)?;
    let target = names.node(format!("{path}.to"), &written.to)?;
    if source == target {
        bail!(
            format!("{path}.to"),
            "the slots would stay where they are: expected another node than \"from\""
        );
    }

    let delay = written.delay.unwrap_or(Resharding::DEFAULT_DELAY);
    check::not_longer_than_a_run(format!("{path}.delay"), delay)?;
    let hold = written.hold.unwrap_or_default();
    check::not_longer_than_a_run(format!("{path}.hold"), hold)?;

    Ok(Action::Reshard(Resharding {
        source,
        target,
        slots: resolve_slots(&format!("{path}.slots"), &written.slots)?,
        delay,
        hold,
        resume: written.resume,
    }))
}

fn resolve_slots(path: &str, written: &[String]) -> Result<Vec<SlotRange>> {
    if written.is_empty() {
        bail!(
            path,
            "no slots: expected at least one, such as [\"7000\"] or [\"0-2000\"]"
        );
    }

    let mut ranges: Vec<SlotRange> = Vec::new();
    for (index, text) in written.iter().enumerate() {
        let path = format!("{path}[{index}]");
        let (first, last) = parse_slot_range(&path, text)?;
        if let Some(earlier) = ranges
            .iter()
            .find(|other| other.first <= last && first <= other.last)
        {
            let slot = earlier.first.max(first).0;
            bail!(path, "slot {slot} is listed twice: expected each slot once");
        }
        ranges.push(SlotRange { first, last });
    }
    Ok(ranges)
}

/// Estimates the time by which a scenario's reshardings have ended. Without a `plan`, it assumes the
/// default network.
pub(super) fn estimated_end(scenario: &ScenarioFile, plan: Option<&Plan>) -> Duration {
    /// Somewhat more than the mean round trip to a replica.
    const REPLICA_WAIT: Duration = Duration::micros(400);
    /// The commands that move the 100 keys of a default workload, if they share a slot.
    const KEY_COMMANDS: u64 = 20;

    let nodes = scenario.nodes.iter();
    let replicas = nodes.filter(|node| node.replica_of.is_some()).count() as u64;
    let primaries = scenario.nodes.len() as u64 - replicas;
    let waits = if replicas > 0 { 2 + primaries } else { 0 };

    let mut end = Duration::ZERO;
    for step in &scenario.timeline {
        let Some(ActionSpec::Reshard(written)) = &step.action else {
            continue;
        };
        // An invalid range is reported later.
        let ranges = resolve_slots("", &written.slots).unwrap_or_default();
        let slots: u64 = ranges.iter().map(|range| u64::from(range.count())).sum();
        let delay = written.delay.unwrap_or(Resharding::DEFAULT_DELAY) + Duration::micros(20);
        let (replica_waits, migrate) = match plan {
            Some(plan) => network_waits(plan, written),
            None => (REPLICA_WAIT.times(waits), Duration::ZERO),
        };
        let per_slot =
            delay.times(4 + primaries) + replica_waits + written.hold.unwrap_or_default();
        let length = per_slot.times(slots) + (delay + migrate).times(KEY_COMMANDS);

        let start = step.at.or(step.not_before).unwrap_or(end) + step.after.unwrap_or_default();
        end = end.max(start + length);
    }
    end
}

/// Returns the time for which the `SETSLOT`s of one slot wait for replicas, and that of a `MIGRATE`.
fn network_waits(plan: &Plan, written: &ReshardSpec) -> (Duration, Duration) {
    let nodes = || (0..).map(NodeId).zip(&plan.nodes);
    let named = |name: &str| {
        nodes()
            .find(|(_, node)| node.name == name)
            .map(|(id, _)| id)
    };
    let ends = [named(&written.from), named(&written.to)];

    let mut slowest = vec![Duration::ZERO; plan.nodes.len()];
    for (replica, node) in nodes() {
        if let Some(primary) = node.replica_of {
            let wait = &mut slowest[usize::from(primary.0)];
            *wait = slow_round_trip(plan, replica, primary).max(*wait);
        }
    }

    // Every primary gets one `SETSLOT`, and the source and the target get another.
    let again = ends.iter().flatten().map(|id| &slowest[usize::from(id.0)]);
    let replica_waits = (slowest.iter().chain(again)).fold(Duration::ZERO, |sum, wait| sum + *wait);
    let migrate = match ends {
        [Some(source), Some(target)] => slow_round_trip(plan, source, target),
        _ => Duration::ZERO,
    };
    (replica_waits, migrate)
}

/// Returns the upper quartile of the latency in both directions, and an eighth more.
fn slow_round_trip(plan: &Plan, from: NodeId, to: NodeId) -> Duration {
    const UPPER_QUARTILE: u64 = 3 << 62;
    let [forward, backward] = plan
        .path_profiles(plan.node_host(from), plan.node_host(to))
        .map(|profile| profile.latency.sample(UPPER_QUARTILE).as_nanos());
    Duration::nanos((forward + backward) / 8 * 9)
}
