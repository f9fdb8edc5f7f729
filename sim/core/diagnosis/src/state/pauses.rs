//! The periods in which `CLIENT PAUSE` was in force on a node.

use std::ops::Range;

use rebound_engine::{Duration, Time};
use rebound_server::valkey::PauseKind;

/// A shorter pause is mere latency. If it counted as a change, clients would get time to react to it.
const SHORTEST_PAUSE: Duration = Duration::millis(10);

/// The pauses of one node, in order. None overlap, and the last may end in the future.
#[derive(Clone, Default)]
pub(super) struct PauseHistory(Vec<(Range<Time>, PauseKind)>);

impl PauseHistory {
    /// Keeps the later end and the stricter kind (`pauseActions`, 8.0.1, networking.c:4549).
    pub(super) fn begin(&mut self, mut period: Range<Time>, mut kind: PauseKind) {
        if let Some((current, current_kind)) = self.0.pop_if(|(last, _)| last.end > period.start) {
            period.end = period.end.max(current.end);
            if current_kind == PauseKind::Write && kind == PauseKind::All {
                self.push(current.start..period.start, current_kind);
            } else {
                period.start = current.start;
                kind = current_kind;
            }
        }
        self.push(period, kind);
    }

    pub(super) fn end(&mut self, now: Time) {
        if let Some((period, kind)) = self.0.pop_if(|(period, _)| period.end > now) {
            self.push(period.start..now, kind);
        }
    }

    fn push(&mut self, period: Range<Time>, kind: PauseKind) {
        if period.end.since(period.start) >= SHORTEST_PAUSE {
            self.0.push((period, kind));
        }
    }

    pub(super) fn begun_by(&self, time: Time) -> &[(Range<Time>, PauseKind)] {
        &self.0[..self.0.partition_point(|(period, _)| period.start <= time)]
    }

    pub(super) fn postpones(&self, is_write: bool, time: Time) -> bool {
        let latest = self.begun_by(time).last();
        latest.is_some_and(|(period, kind)| {
            time < period.end && (is_write || *kind == PauseKind::All)
        })
    }
}
