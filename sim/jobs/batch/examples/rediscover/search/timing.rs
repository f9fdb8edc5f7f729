//! The searches without feedback, with which the benchmark compares that of `sweep --swarm`.

use rebound_generate::Draw;
use rebound_generate::swarm::{
    FaultInjection, FaultInjectionGenerator, FaultStartCondition, SENTINEL_DECISIONS, short_delay,
};
use rebound_sim::scenario::{Plan, Trigger, TriggerMessage};
use rebound_sim::valkey::{FailoverState, NodeId};

/// The placement of injections without feedback from earlier runs.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum FaultTimingStrategy {
    /// At a uniformly random time and node.
    Anywhere,
    /// On failover triggers and near the operator's steps. Each run enables about half of the
    /// features, and so gets more of each (Groce et al., "Swarm testing", ISSTA 2012).
    Moments,
}

impl FaultTimingStrategy {
    /// Returns a full budget of injections from the `generator` of `plan`.
    pub fn injections(
        self,
        plan: &Plan,
        generator: &FaultInjectionGenerator,
        draw: &mut Draw,
    ) -> Vec<FaultInjection> {
        if self == FaultTimingStrategy::Anywhere {
            return generator.blind(draw);
        }

        let mut features = generator.features.clone();
        features.retain(|_| draw.once_in(2));
        generator.blind_with(&features, draw, |_, step, node, draw| {
            if draw.once_in(4) {
                near(step, draw)
            } else {
                on_failover(plan, node, step, draw)
            }
        })
    }
}

/// Returns a time shortly before or after `step`.
fn near(step: u64, draw: &mut Draw) -> FaultStartCondition {
    let distance = short_delay(draw);
    FaultStartCondition::at(if draw.once_in(4) {
        step.saturating_sub(distance)
    } else {
        step + distance
    })
}

/// Returns a start on or shortly after a random failover trigger of `node`, which is `expected` at
/// that time.
fn on_failover(plan: &Plan, node: NodeId, expected: u64, draw: &mut Draw) -> FaultStartCondition {
    let mut triggers = vec![Trigger::Promoted(node), Trigger::Demoted(node)];
    if plan.cluster.is_none() {
        triggers.extend([
            Trigger::FailoverState(node, FailoverState::WaitForSync),
            Trigger::FailoverState(node, FailoverState::InProgress),
            Trigger::FailoverState(node, FailoverState::NoFailover),
            Trigger::Sends(node, TriggerMessage::HandshakePing),
            Trigger::Sends(node, TriggerMessage::PsyncFailover),
            Trigger::Receives(node, TriggerMessage::PsyncFailover),
            Trigger::Sends(node, TriggerMessage::PsyncFailoverReply),
        ]);
    }
    if plan.sentinel.is_some() {
        triggers.extend(SENTINEL_DECISIONS.map(|what| Trigger::Says(None, what)));
    }

    let trigger = *draw.entry(&triggers);
    let after = if draw.once_in(4) {
        short_delay(draw)
    } else {
        0
    };
    FaultStartCondition::on_trigger(plan, trigger, expected, after)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use rebound_sim::scenario::validate_document;

    use super::*;

    #[test]
    fn injections_at_moments_keep_the_scenario_valid() {
        for seed in 0..200 {
            let plan = validate_document(&rebound_generate::scenario(seed), "s.json").unwrap();
            let plan = Arc::new(plan);
            let generator = FaultInjectionGenerator::for_real_servers(&plan, 4);

            let draw = &mut Draw::of(seed, "test");
            let injections = FaultTimingStrategy::Moments.injections(&plan, &generator, draw);
            validate_document(&generator.scenario(&injections), "s.json").unwrap();
        }
    }
}
