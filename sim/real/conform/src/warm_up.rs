//! The time that the model's servers need to connect. Real servers are connected when a scenario
//! starts, so a comparison postpones the scenario by that time.

use std::iter::successors;
use std::sync::Arc;

use rebound_engine::{ChoiceValue, Distribution, Duration, Time};
use rebound_sim::scenario::{Plan, StepTiming};
use rebound_sim::valkey::NodeId;

/// Warm-up time for each level of chained replication. A sub-replica is refused while its own
/// primary is not connected, and retries a second later. The warm-up is kept short because idle
/// links may be about to time out.
const WARM_UP_PER_LEVEL: Duration = Duration::secs(1);
/// Upper bound on the sequential messages of a replication handshake, including TCP's.
const HANDSHAKE_MESSAGES: u64 = 20;

/// Returns a time by which all replicas of the model have connected.
pub fn warm_up_end(plan: &Plan) -> Time {
    let above = |node: &NodeId| plan.nodes[usize::from(node.0)].replica_of;
    let nodes = (0..plan.nodes.len() as u16).map(NodeId);
    let longest = nodes.map(|node| successors(Some(node), above).count() as u64);
    let latencies = plan.network.profiles.iter().map(|p| match p.latency {
        Distribution::Constant(latency) => latency,
        Distribution::Uniform { high, .. } => high,
        // The default distribution is shorter than this.
        Distribution::Table(_) => Duration::millis(1),
    });
    let handshake = latencies.max().unwrap_or_default().0 * HANDSHAKE_MESSAGES;
    let chained = longest.max().unwrap_or(0).saturating_sub(2);
    Time(WARM_UP_PER_LEVEL.0 * chained + handshake)
}

/// Returns `plan` with every scheduled time moved later by `by`.
pub fn postpone(plan: &Plan, by: Duration) -> Plan {
    let mut later = plan.clone();
    let limits = &mut later.limits;
    for time in [
        &mut limits.heal_at,
        &mut limits.load_until,
        &mut limits.deadline,
    ] {
        *time += by;
    }

    for item in &mut later.timeline {
        match &mut item.occasion {
            StepTiming::Then(_) => {}
            StepTiming::At(time)
            | StepTiming::When {
                not_before: time, ..
            } => *time += by,
        }
    }
    for fault in &mut later.faults.specs {
        fault.between = (fault.between.0 + by, fault.between.1 + by);
    }
    for group in &mut later.groups {
        group.arrive = (group.arrive.0 + by, group.arrive.1 + by);
    }

    // Saved choices hold the clients' arrivals as absolute times, so those move too.
    if let Some(choices) = &mut later.choices {
        let choices = Arc::make_mut(choices).choices.iter_mut();
        for (_, answer) in choices.filter(|(name, _)| name.what == "arrival") {
            if let ChoiceValue::Time(time) = answer {
                *time += by;
            }
        }
    }
    later
}
