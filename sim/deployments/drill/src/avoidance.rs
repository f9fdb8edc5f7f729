//! The harms that no setting prevents, and that a sound deployment therefore has too.
//!
//! Replication is asynchronous, so a crash can lose the last writes. A primary that is cut off or
//! replaced accepts writes until it notices that, and its settings can only shorten this time. The
//! rules here read the runs and the settings, so the exit code does not depend on the search for fixes.

use rebound_advice::table::SAFE_DETECTION;
use rebound_engine::Duration;
use rebound_sim::scenario::Plan;
use rebound_trial::catalogue::FailoverKind;
use rebound_trial::facts::UnavoidableHarm;
use rebound_trial::figures::OutageLength;
use rebound_trial::measure::MeasuredTrial;

use crate::cause::{RiskCause, has_promotion, of_loss};

/// The time for which a primary can accept writes beyond its setting. It counts from the last
/// heartbeat of a peer, and checks that once a second.
const SLACK: Duration = Duration::secs(3);

/// Returns the harms that are unavoidable in each of the `trials` that has them.
pub(crate) fn find(drill: FailoverKind, trials: &[&MeasuredTrial]) -> UnavoidableHarm {
    let all_are = |has_harm: fn(&MeasuredTrial) -> bool,
                   is_unavoidable: &dyn Fn(&MeasuredTrial) -> bool| {
        let mut harmed = trials.iter().filter(|trial| has_harm(trial)).peekable();
        harmed.peek().is_some() && harmed.all(|trial| is_unavoidable(trial))
    };

    UnavoidableHarm {
        loss: all_are(|trial| trial.figures.loses_writes(), &|trial| {
            is_loss_bounded(drill, trial)
        }),
        outage: all_are(
            |trial| trial.figures.outage().needs_repair(),
            &is_price_of_fence,
        ),
    }
}

/// Returns the longest time for which a primary accepts writes that it cannot replicate, by its
/// settings. Returns `None` if some primary would never stop.
fn fenced_loss(plan: &Plan) -> Option<Duration> {
    let mut longest = Duration::ZERO;
    for node in &plan.nodes {
        let config = &node.config;
        let has_lag_limit =
            config.min_replicas_to_write > 0 && config.min_replicas_max_lag > Duration::ZERO;
        let by_replicas = has_lag_limit.then_some(config.min_replicas_max_lag);
        let by_majority = plan.cluster.as_ref().and(plan.detection_time());
        longest = longest.max(by_replicas.into_iter().chain(by_majority).min()?);
    }
    Some(longest)
}

/// The settings decide this, and not the measured loss, which varies with the seed.
fn is_promptly_fenced(plan: &Plan) -> bool {
    fenced_loss(plan).is_some_and(|time| time <= SAFE_DETECTION)
}

fn is_loss_bounded(drill: FailoverKind, trial: &MeasuredTrial) -> bool {
    let bound = match of_loss(drill, trial) {
        Some(RiskCause::Unreplicated) => Some(SLACK),
        Some(RiskCause::TwoPrimaries) if is_promptly_fenced(&trial.runs[0].plan) => {
            Some(SAFE_DETECTION + SLACK)
        }
        // A hand-over takes moments, however late the old primary would notice a partition.
        Some(RiskCause::TwoPrimaries) if drill.properties().is_hand_over => {
            fenced_loss(&trial.runs[0].plan).and(Some(SAFE_DETECTION + SLACK))
        }
        Some(_) | None => None,
    };

    let span = Duration(trial.figures.lost_span_ns.unwrap_or(0));
    !trial.figures.loses_old_data && bound.is_some_and(|bound| span <= bound)
}

/// A primary that is cut off refuses the writes that it would lose. A library that stays with it is
/// then not served until the network heals. A proxy could close its connections, and so has no excuse.
fn is_price_of_fence(trial: &MeasuredTrial) -> bool {
    let plan = &trial.runs[0].plan;
    let asks_sentinels = plan
        .groups
        .iter()
        .all(|group| group.policy.sentinel.is_some());

    trial.figures.outage() == OutageLength::UntilHealed
        && has_promotion(trial)
        && fenced_loss(plan).is_some()
        && (plan.cluster.is_some() || asks_sentinels)
}
