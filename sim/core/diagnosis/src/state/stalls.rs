//! The periods in which replication PINGs kept a `FAILOVER` waiting.

use std::ops::Range;

use rebound_engine::{Duration, Time};
use rebound_server::valkey::NodeId;

/// The longest delay that one outdated ACK explains. A replica sends the next one a second later
/// (`replicationCron`, 8.0.1, replication.c), and its cron or the network may be late.
const ACK_INTERVAL: Duration = Duration::secs(2);

/// A series of [outdated ACKs](crate::events::Annotation::OutdatedAck).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailoverStall {
    pub(crate) primary: NodeId,
    pub(crate) replica: NodeId,
    /// It begins with the first ACK that would have ended the wait. The end may lie in the future.
    pub(crate) period: Range<Time>,
}

/// The stalls of a run, in order of their start.
#[derive(Default)]
pub(crate) struct StallHistory(Vec<FailoverStall>);

impl StallHistory {
    pub(super) fn on_outdated_ack(&mut self, now: Time, primary: NodeId, replica: NodeId) {
        let end = now + ACK_INTERVAL;
        match self.current(now, primary) {
            Some(stall) => stall.period.end = end,
            None => self.0.push(FailoverStall {
                primary,
                replica,
                period: now..end,
            }),
        }
    }

    pub(super) fn on_wait_ended(&mut self, now: Time, primary: NodeId) {
        if let Some(stall) = self.current(now, primary) {
            stall.period.end = now;
        }
    }

    fn current(&mut self, now: Time, primary: NodeId) -> Option<&mut FailoverStall> {
        let last = self.0.iter_mut().rfind(|stall| stall.primary == primary);
        last.filter(|stall| now < stall.period.end)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &FailoverStall> {
        self.0.iter()
    }
}
