//! The regular work of a program, and the ways in which a failover interrupts it.
//!
//! A thread that has died sends no request, so it has no outage. Only a run without the fault shows
//! that its requests are missing.

use rebound_diagnosis::state::service::REACTION_TIME;
use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::programs::requests::{RequestStage, RequestTrigger};
use rebound_server::valkey::NodeId;

/// The times at which a program sent one kind of request.
#[derive(Clone, Debug)]
pub struct RequestRhythm {
    pub pattern: String,
    pub count: usize,
    pub longest_gap: Duration,
    pub last: Time,
}

/// A lack of requests that no outage explains.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum RequestSilence {
    /// The program sent none after this time.
    Stopped(Time),
    /// It went on, but later than usual by this much.
    Paused(Duration),
}

impl RequestRhythm {
    /// Returns the rhythm of each pattern in a recorded run.
    pub fn all<'a>(plan: &Plan, patterns: impl Iterator<Item = &'a String>) -> Vec<RequestRhythm> {
        let requests = Vec::from_iter(plan.visit.iter().flat_map(|it| it.program_requests()));
        Vec::from_iter(patterns.cloned().map(|pattern| {
            let (stage, node) = (RequestStage::BeforeExecution, None);
            let kind = RequestTrigger {
                pattern,
                stage,
                node,
            };
            let own = requests.iter().filter(|it| kind.matches(it, NodeId(0)));
            let mut times = Vec::from_iter(own.map(|it| it.sent_at));
            times.sort_unstable();
            let gaps = times.windows(2).map(|pair| pair[1].since(pair[0]));
            RequestRhythm {
                pattern: kind.pattern,
                count: times.len(),
                longest_gap: gaps.max().unwrap_or_default(),
                last: times.last().copied().unwrap_or_default(),
            }
        }))
    }

    /// Returns the silence that is still ordinary. A failover can shift a timer by a whole period.
    fn tolerance(&self) -> Duration {
        self.longest_gap.times(2) + REACTION_TIME
    }

    /// Compares a run that had `outage` with the `usual` rhythm.
    pub fn silence(&self, usual: &RequestRhythm, outage: Duration) -> Option<RequestSilence> {
        if self.last + usual.tolerance() < usual.last {
            return Some(RequestSilence::Stopped(self.last));
        }
        (self.longest_gap > usual.tolerance() + outage)
            .then(|| RequestSilence::Paused(self.longest_gap - usual.longest_gap))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_silence_beyond_the_period_and_the_outage_counts() {
        let (secs, at) = (Duration::secs, |it| Time::ZERO + Duration::secs(it));
        let rhythm = |gap, last| RequestRhythm {
            pattern: String::new(),
            count: 9,
            longest_gap: secs(gap),
            last: at(last),
        };
        let silence = |gap, last| rhythm(gap, last).silence(&rhythm(1, 24), secs(3));
        assert_eq!(silence(7, 20), None);
        assert_eq!(silence(8, 24), Some(RequestSilence::Paused(secs(7))));
        assert_eq!(silence(1, 19), Some(RequestSilence::Stopped(at(19))));
    }
}
