//! The reasons why a planned failover took long: a stall while it waited, a lost packet afterwards,
//! or a pause that outlasted it.

use rebound_engine::Time;

use super::obstacle::{Obstacle, Staleness};
use super::servers::{ServerObstacle, WritePause};
use crate::state::recording::OutageRecorder;

/// Returns the times at which a delay begins or ends.
pub(super) fn instants(recorder: &OutageRecorder<'_>) -> Vec<Time> {
    let stalls = recorder.service.stalls.iter().map(|stall| &stall.period);
    let losses = recorder.hand_overs.iter().flat_map(|it| &it.losses);
    let periods = stalls.chain(losses.map(|lost| &lost.delay));
    let pauses = recorder.service.leftover_pauses.iter();
    periods
        .chain(pauses.map(|(_, period)| period))
        .flat_map(|period| [period.start, period.end])
        .collect()
}

/// Replaces a stage of a `FAILOVER` with the delay that holds it up at `now`, if there is one.
pub(super) fn refine(recorder: &OutageRecorder<'_>, obstacle: &mut ServerObstacle, now: Time) {
    if let ServerObstacle::Paused(node, WritePause::Failover(_)) = *obstacle {
        let mut stalls = recorder.service.stalls.iter();
        if let Some(stall) = stalls.find(|it| it.primary == node && it.period.contains(&now)) {
            *obstacle = ServerObstacle::Paused(node, WritePause::StalledFailover(stall.replica));
        }
    } else if let ServerObstacle::HandOver(node, _) = *obstacle {
        let hand_overs = recorder.hand_overs.iter().filter(|it| it.node == node);
        let mut losses = hand_overs.flat_map(|hand_over| &hand_over.losses);
        if let Some(lost) = losses.find(|lost| lost.delay.contains(&now)) {
            *obstacle = ServerObstacle::HandOverRetransmission(node, Box::new(lost.clone()));
        }
    }
}

/// Replaces a wait for a running node's reply with the leftover pause that explains it at `now`.
pub(super) fn refine_wait(recorder: &OutageRecorder<'_>, obstacle: &mut Obstacle, now: Time) {
    let (Obstacle::Stale(Staleness::Held(node, _))
    | Obstacle::Unknown(node)
    | Obstacle::Servers(ServerObstacle::Paused(node, WritePause::ClientPause))) = *obstacle
    else {
        return;
    };

    let mut pauses = recorder.service.leftover_pauses.iter();
    if pauses.any(|(id, period)| id == node && period.contains(&now)) {
        *obstacle = Obstacle::Servers(ServerObstacle::Paused(node, WritePause::Leftover));
    }
}
