//! The length of a run whose scenario omits `phases.load_until`.

use rebound_engine::{Duration, Time};

use super::LONGEST_RUN;
use crate::scenario::check_config::LONG_OUTAGE;
use crate::scenario::check_id::CheckId;
use crate::scenario::format::RunPhasesSection;
use crate::scenario::plan::{Plan, StepTiming};

/// The time for an election, and by which a run outlasts the limit of a check.
const MARGIN: Duration = Duration::secs(2);

/// Returns phases in which the deployment can detect its last fault, and every check can then reach
/// its limit. They are at least as long as those of `plan`, which only hold its steps.
pub(super) fn phases_around_recovery(plan: &Plan) -> Option<RunPhasesSection> {
    let stated = &plan.document.phases;
    if stated.load_until.is_some() {
        return None;
    }

    let limits = &plan.limits;
    let has_actions = plan.actions().next().is_some();
    let detection = if has_actions {
        plan.detection_time()
    } else {
        None
    };
    let failover = detection.map_or(Duration::ZERO, |time| time + MARGIN);

    let mut settle_within = limits.deadline.since(limits.load_until);
    if stated.settle_within.is_none() {
        let longest = LONGEST_RUN.0 - limits.load_until.nanos();
        let needed = plan.checks.stuck_client.within + MARGIN;
        settle_within = settle_within.max(needed).min(Duration(longest));
    }
    let latest = Duration(LONGEST_RUN.0 - settle_within.0);

    let last_step = end_of_steps(plan, failover).max(limits.heal_at);
    let last_step = last_step.since(Time::ZERO).min(latest);
    let needed = last_step + failover + longest_check(plan) + MARGIN;
    let load_until = needed.min(latest).max(limits.load_until.since(Time::ZERO));

    Some(RunPhasesSection {
        faults_until: stated.faults_until.or(Some(last_step)),
        load_until: Some(load_until),
        settle_within: Some(settle_within),
    })
}

/// Returns the time at which the timeline should be over. Its triggers and waits together may take
/// one `failover`.
fn end_of_steps(plan: &Plan, failover: Duration) -> Time {
    let mut end = Time::ZERO;
    let mut wait = Duration::ZERO;
    for (step, at) in plan.timeline.iter().zip(plan.estimated_step_times()) {
        end = end.max(at + step.action.duration().unwrap_or_default());
        if let StepTiming::Then(Some(_)) | StepTiming::When { .. } = step.occasion {
            wait = failover;
        }
    }
    end + wait
}

/// Returns the longest time for which a state must last before one of the checks flags it.
fn longest_check(plan: &Plan) -> Duration {
    let checks = &plan.checks;
    let no_primary = checks.no_primary.allowed_for;
    let mut limits = vec![
        (CheckId::TwoPrimaries, checks.two_primaries.allowed_for),
        (CheckId::NoPrimary, no_primary),
        (CheckId::LongOutage, no_primary.max(LONG_OUTAGE)),
        (CheckId::StuckClient, checks.stuck_client.within),
        (CheckId::LostMessage, checks.lost_message.within),
        (CheckId::StillBlocked, checks.still_blocked.within),
        (CheckId::BrokenDurability, checks.broken_durability.within),
    ];

    for config in plan.nodes.iter().map(|node| &node.config) {
        if plan.nodes.len() > 1 {
            let resync =
                config.repl_diskless_sync_delay + config.snapshot_save + config.snapshot_load;
            let allowed = checks.orphaned_replica.allowed_for;
            limits.push((CheckId::OrphanedReplica, allowed + resync));
        }
        if plan.cluster.is_some() {
            let allowed = checks.inconsistent_slots.allowed_for + config.cluster_node_timeout;
            limits.push((CheckId::InconsistentSlots, allowed));
        }
    }

    limits.retain(|(check, _)| checks.is_enabled(*check));
    let times = limits.into_iter().map(|(_, limit)| limit);
    times.max().unwrap_or_default()
}
