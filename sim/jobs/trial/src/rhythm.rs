//! The regular work of a program, and the ways in which a failover interrupts it.
//!
//! A thread that has died sends no request, so it has no outage. Only a run without the fault shows
//! that its requests are missing.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rebound_client::ClientId;
use rebound_diagnosis::state::service::REACTION_TIME;
use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::programs::requests::{
    ProgramRequest, RequestRisk, RequestStage, RequestTrigger,
};
use rebound_server::valkey::NodeId;

/// The most keys whose rhythms are followed.
const MAX_KEYS: usize = 64;

/// The times at which a program sent one kind of request.
#[derive(Clone, Debug)]
pub struct RequestRhythm {
    pub pattern: String,
    pub count: usize,
    pub longest_gap: Duration,
    pub first: Time,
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

/// The requests of a recorded run.
pub struct RequestLog(Vec<ProgramRequest>);

impl RequestLog {
    pub fn of(plan: &Plan) -> RequestLog {
        RequestLog(
            plan.visit
                .iter()
                .flat_map(|recording| recording.program_requests())
                .collect(),
        )
    }

    /// Returns the requests in the order in which they were sent.
    pub fn requests(&self) -> &[ProgramRequest] {
        &self.0
    }

    pub(crate) fn is_silent(&self, period: Range<Time>) -> bool {
        let mut requests = self.0.iter();
        !requests.any(|request| period.contains(&request.sent_at))
    }

    /// Returns the patterns of the requests that only other clients than `client` have sent.
    pub(crate) fn patterns_of_others(&self, client: ClientId) -> BTreeSet<String> {
        let is_own = |request: &&ProgramRequest| request.client == Some(client);
        let others = self.0.iter().filter(|request| !is_own(request));
        let mut patterns: BTreeSet<String> = others.map(ProgramRequest::pattern).collect();

        if !patterns.is_empty() {
            for request in self.0.iter().filter(is_own) {
                patterns.remove(&request.pattern());
            }
        }
        patterns
    }

    pub fn rhythm(&self, pattern: &str) -> RequestRhythm {
        let trigger = RequestTrigger {
            pattern: pattern.to_owned(),
            stage: RequestStage::BeforeExecution,
            node: None,
        };
        let requests = self
            .0
            .iter()
            .filter(|request| trigger.matches(request, NodeId(0)));
        let times = requests.map(|request| request.sent_at).collect();
        RequestRhythm::new(trigger.pattern, times)
    }

    /// Returns whether any request of this kind can change the data.
    pub(crate) fn may_write(&self, pattern: &str) -> bool {
        self.0.iter().any(|request| {
            request.risk < RequestRisk::Reads
                && RequestTrigger::matches_label(pattern, &request.label(&request.key))
        })
    }

    /// Returns whether the last request of this kind was sent after `time`, and did not fail.
    pub(crate) fn is_served_after(&self, pattern: &str, time: Time) -> bool {
        let mut requests = self.0.iter();
        let last = requests
            .rfind(|request| RequestTrigger::matches_label(pattern, &request.label(&request.key)));
        last.is_some_and(|request| request.sent_at > time && !request.is_refused)
    }

    /// Returns the rhythm of each command and key that occurs more than once.
    fn by_key(&self) -> impl Iterator<Item = RequestRhythm> {
        let mut times = BTreeMap::<_, Vec<_>>::new();
        for it in &self.0 {
            times.entry(it.label(&it.key)).or_default().push(it.sent_at);
        }
        times.retain(|_, times| times.len() > 1);
        times
            .into_iter()
            .map(|(label, times)| RequestRhythm::new(label, times))
    }

    /// Returns the work that a program kept doing `until` a time: its kinds of request, and the keys
    /// that it used at a steady pace. Each such key may belong to one worker of a pool.
    pub fn regular_work<'a>(
        &self,
        kinds: impl Iterator<Item = &'a str>,
        until: Time,
    ) -> Vec<RequestRhythm> {
        let mut work: Vec<RequestRhythm> = kinds.map(|pattern| self.rhythm(pattern)).collect();

        // At a steady pace, the longest gap is less than about twice the average one.
        let is_steady = |rhythm: &RequestRhythm| {
            let span = rhythm.last.since(rhythm.first);
            rhythm.count > 4 && rhythm.longest_gap.times(rhythm.count as u64) < span.times(2)
        };
        work.extend(self.by_key().filter(is_steady).take(MAX_KEYS));

        work.retain(|rhythm| rhythm.count > 1 && rhythm.last + rhythm.longest_gap >= until);
        work
    }

    /// Returns whether the command of `stopped` went on with a key that `control` never repeats, as
    /// after a change of leader.
    pub fn has_replaced(&self, stopped: &RequestRhythm, control: &RequestLog) -> bool {
        let known: BTreeSet<String> = control.by_key().map(|rhythm| rhythm.pattern).collect();
        let command = stopped.pattern.split(' ').next();

        self.by_key().any(|rhythm| {
            rhythm.pattern.split(' ').next() == command
                && rhythm.first > stopped.last
                && rhythm.count > 4
                && !known.contains(&rhythm.pattern)
        })
    }

    /// Returns whether the command of `rhythm` takes up another key only after it has ended. Keys that
    /// come and go, as sessions do, belong to no worker, and a fault shifts their times.
    pub fn moves_on_from(&self, rhythm: &RequestRhythm) -> bool {
        let command = rhythm.pattern.split(' ').next();
        self.by_key()
            .any(|other| other.pattern.split(' ').next() == command && other.first > rhythm.last)
    }

    /// Returns the node of the last subscription.
    pub(crate) fn subscribed_at(&self) -> Option<NodeId> {
        let subscriptions = self
            .0
            .iter()
            .filter(|request| request.risk == RequestRisk::Subscribes);
        subscriptions.rev().find_map(|request| request.node)
    }
}

impl RequestRhythm {
    fn new(pattern: String, mut times: Vec<Time>) -> RequestRhythm {
        times.sort_unstable();
        let gaps = times.windows(2).map(|pair| pair[1].since(pair[0]));
        RequestRhythm {
            pattern,
            count: times.len(),
            longest_gap: gaps.max().unwrap_or_default(),
            first: times.first().copied().unwrap_or_default(),
            last: times.last().copied().unwrap_or_default(),
        }
    }

    /// Returns the silence that is still ordinary. A failover can shift a timer by a whole period.
    fn tolerance(&self) -> Duration {
        self.longest_gap.times(2) + REACTION_TIME
    }

    /// Returns whether the request was regular, and had ceased by `time`.
    pub fn has_ceased_by(&self, time: Time) -> bool {
        self.count > 1 && self.last + self.tolerance() < time
    }

    /// Compares a run that had `outage` with the `usual` rhythm.
    pub fn silence(&self, usual: &RequestRhythm, outage: Duration) -> Option<RequestSilence> {
        if self.last + usual.tolerance() < usual.last {
            return Some(RequestSilence::Stopped(self.last));
        }

        let allowed = usual.tolerance() + outage;
        if self.longest_gap > allowed {
            return Some(RequestSilence::Paused(self.longest_gap - usual.longest_gap));
        }

        // A pause before the first request leaves no gap between two of them.
        let delay = self.first.since(usual.first);
        (usual.count > 0 && delay > allowed).then_some(RequestSilence::Paused(delay))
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
            first: Time::ZERO,
            longest_gap: secs(gap),
            last: at(last),
        };
        let silence = |gap, last| rhythm(gap, last).silence(&rhythm(1, 24), secs(3));
        assert_eq!(silence(7, 20), None);
        assert_eq!(silence(8, 24), Some(RequestSilence::Paused(secs(7))));
        assert_eq!(silence(1, 19), Some(RequestSilence::Stopped(at(19))));

        for (first, expected) in [(7, None), (8, Some(RequestSilence::Paused(secs(8))))] {
            let late = RequestRhythm {
                first: at(first),
                ..rhythm(1, 24)
            };
            assert_eq!(late.silence(&rhythm(1, 24), secs(3)), expected);
        }
    }
}
