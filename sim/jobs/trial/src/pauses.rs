//! Tells a program's idle time from its delay, by a run without the fault.
//!
//! After a failure, a program that sleeps until its next batch looks like one that backs off. The
//! first has no outage, whatever its connections do. The second has one until its work resumes, even
//! if its library has long been connected again.

use std::collections::BTreeSet;
use std::ops::Range;

use rebound_diagnosis::events::ClientOutage;
use rebound_diagnosis::report::ExplainedOutage;
use rebound_diagnosis::state::service::REACTION_TIME;
use rebound_engine::{Duration, Time};
use rebound_scenario::results::{Cause, Finding, ReadOrWrite};
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::programs::requests::{ProgramRequest, RequestRisk};

use crate::observation::TrialRun;
use crate::rhythm::RequestLog;

/// The most by which a timer of the program fires at another time in two runs.
const TIMER_JITTER: Duration = Duration::millis(250);

/// The behaviour of a program without the fault, at the time of a pause.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
enum UsualDemand {
    /// It makes the same pause.
    Idle,
    /// It keeps sending requests.
    Busy,
    Unknown,
}

impl UsualDemand {
    /// `times` are those of its requests without the fault. The outage began at `failed_at`.
    fn during(pause: &Range<Time>, failed_at: Time, times: &[Time]) -> UsualDemand {
        let length = pause.end.since(pause.start).0;
        let gaps = times.windows(2).map(|pair| pair[0]..pair[1]);
        let mut later = gaps.filter(|gap| gap.end > failed_at);

        // A sleep keeps its length after a failure, and a timer keeps its end.
        let is_same = |gap: Range<Time>| {
            let usual = gap.end.since(gap.start).0;
            let ends_together = gap.end.0.abs_diff(pause.end.0) <= TIMER_JITTER.0;
            usual.abs_diff(length) <= length / 10 || (ends_together && usual > length)
        };
        if later.clone().any(is_same) {
            return UsualDemand::Idle;
        }

        let goes_on = times.last().is_some_and(|last| *last >= pause.end);
        let has_started = times.first().is_some_and(|first| *first <= pause.start);
        let rests =
            later.any(|gap| gap.start < pause.end && gap.end.since(gap.start).0 > length / 2);
        if has_started && goes_on && !rests {
            UsualDemand::Busy
        } else {
            UsualDemand::Unknown
        }
    }
}

impl TrialRun {
    /// Ends each of the `observed` outages that has a pause where the program's work shows.
    /// `control` is a recorded run of the same length without the fault.
    pub fn settle_pauses(&mut self, observed: &[ClientOutage], control: &Plan) {
        let usual = RequestLog::of(control);
        let actual = RequestLog::of(&self.plan);

        for seen in observed {
            let Some((start, end)) = seen.pause else {
                continue;
            };
            let client = self.plan.client_name(seen.client);
            let of_writes = seen.is_of_writes();
            let is_same = |outage: &&mut ExplainedOutage| {
                outage.client == client
                    && outage.of_writes == of_writes
                    && outage.until_ns == seen.until.0
            };
            let Some(outage) = self.outages.iter_mut().find(is_same) else {
                continue;
            };

            let foreign = actual.patterns_of_others(seen.client);
            let times = request_times(&usual, control, seen, &foreign);
            let demand = UsualDemand::during(&(start..end), seen.since, &times);
            if demand == UsualDemand::Idle && seen.until >= end {
                outage.shorten_to(start);
                self.idle_periods.push(start..end);
            }

            // A program that sends other requests may be waiting for a lock, which is no outage.
            let has_ended_early = seen.until + REACTION_TIME < end;
            if demand == UsualDemand::Busy && has_ended_early && actual.is_silent(seen.until..end) {
                outage.extend_to(end);
            }
        }
    }

    /// Returns whether a finding takes idle time for the lack of a connection.
    pub(crate) fn is_about_idle_time(&self, finding: &Finding) -> bool {
        let Some(data) = &finding.data else {
            return false;
        };
        let Some((since, until)) = data.period else {
            return false;
        };

        let mut idle = self.idle_periods.iter();
        data.cause == Cause::NoConnection
            && idle.any(|period| since <= period.start && period.end <= until)
    }
}

fn is_write(request: &ProgramRequest) -> bool {
    !matches!(request.risk, RequestRisk::Reads | RequestRisk::Subscribes)
}

/// Returns the times of the requests of an outage's kind and shard, in order. The `foreign` patterns
/// are the work of other processes.
fn request_times(
    log: &RequestLog,
    plan: &Plan,
    outage: &ClientOutage,
    foreign: &BTreeSet<String>,
) -> Vec<Time> {
    let writes = outage.kind == ReadOrWrite::Write;
    let shard = outage.shard;

    log.requests()
        .iter()
        .filter(|request| is_write(request) == writes)
        .filter(|request| match &plan.cluster {
            Some(cluster) => request.slot.and_then(|slot| cluster.initial_owner(slot)) == shard,
            None => true,
        })
        .filter(|request| foreign.is_empty() || !foreign.contains(&request.pattern()))
        .map(|request| request.sent_at)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::UsualDemand::{Busy, Idle, Unknown};
    use super::*;

    #[test]
    fn a_pause_is_idle_time_only_if_the_program_makes_it_without_the_fault() {
        let at = |seconds: u64| Time::ZERO + Duration::secs(seconds);
        let steady: Vec<u64> = (0..30).collect();

        for (name, seconds, expected) in [
            ("a steady loop", &steady[..], Busy),
            ("a sleep of the same length", &[1, 2, 3, 15, 16], Idle),
            ("a timer with the same end", &[1, 2, 3, 18], Idle),
            ("a slow loop", &[1, 9, 17, 25], Unknown),
            ("a job that has finished", &steady[..10], Unknown),
        ] {
            let times: Vec<Time> = seconds.iter().copied().map(at).collect();
            let found = UsualDemand::during(&(at(6)..at(18)), at(2), &times);
            assert_eq!(found, expected, "{name}");
        }
    }
}
