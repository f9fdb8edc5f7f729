//! The instants around the milestones at which a request or a fault is aimed.

use rebound_engine::{Duration, Time};

use super::milestones::{Milestone, MilestoneKind, window_after};

/// An event counts as meeting an instant if it falls within this span.
pub(super) const PRECISION: Duration = Duration::millis(1);

/// The lead with which a server still executes a request before a milestone.
const LEAD: Duration = Duration::micros(20);

/// The lead with which it has executed the request, and has not sent the reply yet.
const SHORT_LEAD: Duration = Duration::micros(5);

/// A longer window is aimed at only in its first part.
const MAX_WINDOW: Duration = Duration::secs(10);

/// The places within a window in 256ths, each with its rank.
const FRACTIONS: [(u64, u64); 5] = [(128, 2), (32, 4), (208, 5), (80, 7), (168, 9)];

/// Each further seed moves those places by this much, the golden ratio, so that none recurs soon.
const FRACTION_STEP: u64 = 158;

#[derive(Copy, Clone, Debug)]
pub(super) struct Moment {
    pub at: Time,
    /// The span that it stands for.
    pub width: Duration,
    pub milestone: Milestone,
    rank: u64,
}

/// Returns the moments of a run, the most promising first. `round_trip` is the time in which a client
/// gets a reply.
pub(super) fn moments(milestones: &[Milestone], seed: u64, round_trip: Duration) -> Vec<Moment> {
    let mut moments = Vec::new();
    for (index, milestone) in milestones.iter().enumerate() {
        let mut add = |at, width: Duration, rank: u64| {
            moments.push(Moment {
                at,
                width: width.max(PRECISION),
                milestone: *milestone,
                rank: rank * milestone.kind.rank(),
            });
        };
        let before = |lead: Duration| Time(milestone.at.0.saturating_sub(lead.0));

        add(milestone.at + Duration::micros(1), PRECISION, 1);
        add(before(LEAD), PRECISION, 3);
        add(before(LEAD + round_trip), PRECISION, 5);
        if let MilestoneKind::Fault(_) = milestone.kind {
            add(before(SHORT_LEAD), PRECISION, 3);
        }

        let Some(window) = window_after(milestones, index) else {
            continue;
        };
        let window = window.min(MAX_WINDOW);
        for (fraction, rank) in FRACTIONS {
            let fraction = (fraction + seed * FRACTION_STEP) % 256;
            let offset = Duration(window.0 * fraction / 256);
            if offset > LEAD {
                add(milestone.at + offset, Duration(window.0 / 2), rank);
            }
        }
    }

    moments.sort_by_key(|moment| (moment.rank, moment.milestone.kind));
    moments
}
