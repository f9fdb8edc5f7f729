//! Compares recorded and replayed failovers: each server's logged steps and the time between them.
//!
//! The tolerance comes from the spread of the recordings: an unhindered hand-over took 1 to 17 ms,
//! and once 28. A phase may therefore differ by [`PHASE_TOLERANCE`], plus a tenth of its length,
//! plus the recorder's lag. `waiting-for-sync` lasts until the replica's next periodic ACK arrives.
//! If the recording does not show those ACKs, any duration up to [`MAX_ACK_INTERVAL`] matches.

use rebound_conform::agreement::ComparedAspect;
use rebound_engine::{Duration, Time};
use rebound_sim::valkey::NodeId;

use super::{CompareContext, ConformanceCheckBuilder, TimeAlignedReplay};
use crate::agreement::not_compared_reason;
use crate::replay::milestones::{FailoverMilestone, FailoverMilestoneKind};

/// Tolerance for a phase's duration, in addition to a tenth of its length.
const PHASE_TOLERANCE: Duration = Duration::millis(30);

/// Upper bound on the interval between a replica's ACKs. The recordings have 941 to 1073 ms.
const MAX_ACK_INTERVAL: Duration = Duration::millis(1_100);

pub(super) fn compare_run(cx: &CompareContext<'_>, run: &TimeAlignedReplay) -> Vec<ComparedAspect> {
    if cx.milestones.is_empty() {
        let why = "the recording has no log lines with a milestone";
        return vec![not_compared_reason("servers: milestones and phases", why)];
    }
    let mut all: Vec<ComparedAspect> = Vec::new();
    for (node, member) in cx.plan.servers.nodes() {
        let mut builder =
            ConformanceCheckBuilder::new(format!("{}: milestones in its log", member.name));
        compare_order(cx, run, node, &mut builder);
        all.push(builder.finish());
    }
    let mut builder = ConformanceCheckBuilder::new("phases: how long they last");
    compare_durations(cx, run, &mut builder);
    if builder.compared > 0 {
        all.push(builder.finish());
    }
    all
}

fn of_node(milestones: &[FailoverMilestone], node: NodeId) -> Vec<FailoverMilestone> {
    let of = milestones.iter().filter(|m| m.node == node);
    of.copied().collect()
}

fn compare_order(
    cx: &CompareContext<'_>,
    run: &TimeAlignedReplay,
    node: NodeId,
    builder: &mut ConformanceCheckBuilder,
) {
    let recorded = of_node(&cx.milestones, node);
    let model = of_node(&run.playback.milestones, node);
    for index in 0..recorded.len().max(model.len()) {
        let at = recorded.get(index).or(recorded.last()).map(|m| m.at);
        let text = |milestone: Option<&FailoverMilestone>| {
            milestone.map_or("nothing more".to_owned(), |m| m.what.to_string())
        };
        builder.compare_texts(
            at.unwrap_or_default(),
            "",
            &text(recorded.get(index)),
            &text(model.get(index)),
        );
    }
}

struct TimedFailoverPhase {
    name: &'static str,
    from: Time,
    length: Duration,
}

/// Returns the phases of a server's failovers, in order.
fn phases(milestones: &[FailoverMilestone], node: NodeId) -> Vec<TimedFailoverPhase> {
    let mut phases = Vec::new();
    let mut phase_start: Option<FailoverMilestone> = None;
    for milestone in of_node(milestones, node) {
        if let Some(start) = phase_start {
            let name = if start.what == FailoverMilestoneKind::Requested {
                "waiting for sync"
            } else {
                "failover in progress"
            };
            let from = start.at;
            let length = milestone.at.since(from);
            phases.push(TimedFailoverPhase { name, from, length });

            // Both nodes are replicas from the start of the phase until the target is promoted.
            let promoted = milestones.iter().find(|other| {
                other.node != node
                    && other.what == FailoverMilestoneKind::Promoted
                    && (from..=milestone.at).contains(&other.at)
            });
            if let Some(promoted) = promoted {
                phases.push(TimedFailoverPhase {
                    name: "both replicas",
                    from,
                    length: promoted.at.since(from),
                });
            }
        }

        phase_start = match milestone.what {
            FailoverMilestoneKind::Requested | FailoverMilestoneKind::InProgress => Some(milestone),
            FailoverMilestoneKind::Over(_)
            | FailoverMilestoneKind::Promoted
            | FailoverMilestoneKind::Demoted => None,
        };
    }
    phases
}

fn compare_durations(
    cx: &CompareContext<'_>,
    run: &TimeAlignedReplay,
    builder: &mut ConformanceCheckBuilder,
) {
    for (node, _) in cx.plan.servers.nodes() {
        let recorded = phases(&cx.milestones, node);
        let model = phases(&run.playback.milestones, node);
        for (real, modelled) in recorded.iter().zip(&model) {
            if real.name != modelled.name {
                // `compare_order` reports this difference.
                break;
            }

            builder.compared += 1;
            let is_length_known = real.name != "waiting for sync" || shows_periodic_acks(cx);
            let least = real.length.min(modelled.length);
            let most = real.length.max(modelled.length);
            let bound = if is_length_known {
                least + Duration(least.0 / 10) + PHASE_TOLERANCE + cx.lag()
            } else {
                MAX_ACK_INTERVAL + PHASE_TOLERANCE + cx.lag()
            };

            if most > bound {
                let text =
                    |length: Duration| format!("{}: {:.1} ms", real.name, length.0 as f64 / 1e6);
                builder.add_mismatch(real.from, text(real.length), text(modelled.length));
            }
        }
    }
}

/// Returns whether the recording shows the periodic ACKs of all replicas.
fn shows_periodic_acks(cx: &CompareContext<'_>) -> bool {
    let replicas = cx.plan.calibration.clocks.iter().skip(1);
    replicas.into_iter().all(|clock| clock.tick.is_some())
}
