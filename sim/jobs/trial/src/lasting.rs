//! The traffic of a program long after its recovery, compared with that without the fault.

use std::fmt;

use rebound_engine::{Duration, Time};
use strum::VariantArray;

use crate::observation::TrialRun;
use crate::output::recovered_at;
use crate::rhythm::RequestLog;

/// The last part of the load, in which the traffic is counted.
const WINDOW: Duration = Duration::secs(5);

/// The count by which a window can exceed twice the usual one, because a failover shifts timers.
const NOISE: u64 = 4;

/// A kind of traffic that costs the servers work.
#[derive(Copy, Clone, Debug, PartialEq, Eq, VariantArray)]
pub enum TrafficKind {
    /// New connections. Failed attempts do not count, because a library rightly keeps trying a node.
    Connections,
    /// Requests that were redirected or failed.
    Refusals,
    /// All other requests.
    Requests,
}

impl TrafficKind {
    pub(crate) fn summary(self) -> &'static str {
        match self {
            Self::Connections => "keeps opening connections",
            Self::Refusals => "keeps being redirected or refused",
            Self::Requests => "keeps sending more requests",
        }
    }

    fn plural(self) -> &'static str {
        match self {
            Self::Connections => "new connections",
            Self::Refusals => "redirected or failed requests",
            Self::Requests => "requests",
        }
    }
}

/// The counts of a program's traffic at the end of its load.
#[derive(Copy, Clone, Debug, Default)]
pub struct LateTraffic {
    connections: u64,
    refusals: u64,
    requests: u64,
}

impl LateTraffic {
    fn count(self, kind: TrafficKind) -> u64 {
        match kind {
            TrafficKind::Connections => self.connections,
            TrafficKind::Refusals => self.refusals,
            TrafficKind::Requests => self.requests,
        }
    }

    /// Returns the kinds of traffic that have clearly grown beyond the `usual` counts.
    pub fn changes_from(self, usual: LateTraffic) -> Vec<LastingChange> {
        let change_of = |&kind| LastingChange {
            kind,
            count: self.count(kind),
            usual: usual.count(kind),
        };
        let changes = TrafficKind::VARIANTS.iter().map(change_of);
        changes
            .filter(|change| change.count > 2 * change.usual + NOISE)
            .collect()
    }
}

/// A kind of traffic that stays higher after the recovery than without the fault.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub struct LastingChange {
    pub kind: TrafficKind,
    pub count: u64,
    pub usual: u64,
}

impl fmt::Display for LastingChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "After its recovery, the program made {} {} in its last {WINDOW} of work. Without the \
             fault, it makes {}.",
            self.count,
            self.kind.plural(),
            self.usual
        )
    }
}

impl TrialRun {
    fn late_period_start(&self) -> Time {
        Time(self.plan.limits.load_until.0.saturating_sub(WINDOW.0))
    }

    /// Returns whether the servers and the program had recovered before its [`LateTraffic`] began.
    pub fn has_settled(&self) -> bool {
        let start = self.late_period_start();
        let mut outages = self.outages.iter();
        self.is_complete()
            && recovered_at(self).is_some_and(|at| at <= start)
            && outages.all(|outage| outage.ended && outage.until_ns <= start.0)
    }

    pub fn late_traffic(&self) -> LateTraffic {
        let period = self.late_period_start()..self.plan.limits.load_until;
        let connects = self.events.connects.iter();
        let mut traffic = LateTraffic {
            connections: connects.filter(|time| period.contains(time)).count() as u64,
            ..LateTraffic::default()
        };

        let log = RequestLog::of(&self.plan);
        let requests = log.requests().iter();
        for request in requests.filter(|request| period.contains(&request.sent_at)) {
            if request.is_refused {
                traffic.refusals += 1;
            } else {
                traffic.requests += 1;
            }
        }
        traffic
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_count_that_has_more_than_doubled_is_a_change() {
        let traffic = |connections, requests| LateTraffic {
            connections,
            refusals: 0,
            requests,
        };
        let kinds = |late: LateTraffic| -> Vec<TrafficKind> {
            let changes = late.changes_from(traffic(0, 50));
            changes.iter().map(|change| change.kind).collect()
        };

        assert_eq!(kinds(traffic(4, 104)), []);
        assert_eq!(kinds(traffic(5, 0)), [TrafficKind::Connections]);
        assert_eq!(kinds(traffic(0, 105)), [TrafficKind::Requests]);
    }
}
