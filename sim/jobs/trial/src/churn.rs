//! The redirects, connection attempts and dropped jobs of a program, which do harm even in a short outage.

use rebound_diagnosis::report::ExplainedOutage;
use rebound_diagnosis::state::service::REACTION_TIME;
use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::programs::busy_loop::BusyLoop;
use rebound_scenario::scenario::programs::requests::{DroppedJob, ProgramRequest};
use rebound_scenario::scenario::programs::wire_state::ConnectionSetting;

use crate::database_change::DatabaseChange;
use crate::observation::TrialRun;
use crate::rhythm::RequestLog;

/// The connection attempts per second with which a program fails `connection-storm`, unless its
/// scenario has another limit. One dial for each failed call is ordinary, so only a loop without a
/// pause reaches it.
pub const DEFAULT_STORM_LIMIT: u32 = 1000;

/// The attempts per second that any program may make in an outage. A loop that pauses for 5 ms
/// stays below it.
const FREE_DIALS: usize = 200;

/// A library may try this often to connect for one request.
const DIALS_PER_REQUEST: usize = 4;

/// The time after a pop in which an outage can explain an unfinished job.
const JOB_TIME: Duration = Duration::secs(2);

/// The needless or missing traffic of a program in one failover.
#[derive(Clone, Debug, Default)]
pub struct ProgramChurn {
    /// The requests that got a redirect which the client could have followed, and did not.
    pub ignored_redirects: Vec<ProgramRequest>,
    /// The most connection attempts in one second of an outage, if its work does not explain them.
    pub storm: Option<u64>,
    /// Its longest loop without a pause, of those that did not end the run.
    pub busy_loop: Option<BusyLoop>,
    /// The first job that a worker popped around the start of an outage, and did not finish.
    pub dropped_job: Option<DroppedJob>,
    pub database_changes: Vec<DatabaseChange>,
    /// A request that a replica kept redirecting for lack of `READONLY`, with the count.
    pub redirected_reads: Option<(String, u64)>,
}

impl TrialRun {
    /// Returns the churn during `outages`, with the redirects whose time `is_own`. Returns `None` if
    /// the run has no program.
    pub(crate) fn churn(
        &self,
        outages: &[ExplainedOutage],
        is_own: impl Fn(Time) -> bool,
    ) -> Option<ProgramChurn> {
        let mut ignored_redirects = self.plan.visit.as_ref()?.ignored_redirects();
        ignored_redirects.retain(|request| is_own(request.sent_at));
        let mut database_changes = self.database_changes.clone();
        database_changes.retain(|change| is_own(change.since));

        Some(ProgramChurn {
            ignored_redirects,
            storm: self.storm(outages),
            redirected_reads: self.redirected_reads(&is_own),
            busy_loop: self.longest_loop(is_own),
            dropped_job: self.dropped_job(outages),
            database_changes,
        })
    }

    /// Returns whether commands bounced, or a replica kept redirecting reads.
    pub fn has_needless_redirects(&self) -> bool {
        self.report.bounces.total > 0 || self.redirected_reads(|_| true).is_some()
    }

    /// A correct client may need a moment to learn that a node has become a replica.
    fn redirected_reads(&self, is_own: impl Fn(Time) -> bool) -> Option<(String, u64)> {
        for lost in self.plan.visit.as_ref()?.lost_settings() {
            if let ConnectionSetting::Readonly { redirects, last_at } = lost.setting
                && lost.since >= self.began_at()
                && is_own(lost.since)
                && last_at > lost.since + REACTION_TIME
            {
                return Some((lost.request.clone(), redirects));
            }
        }
        None
    }

    /// A worker may also skip a job for a reason of its own, so only one near an outage counts.
    fn dropped_job(&self, outages: &[ExplainedOutage]) -> Option<DroppedJob> {
        let mut jobs = self.plan.visit.as_ref()?.dropped_jobs().into_iter();
        jobs.find(|job| {
            let handled_until = job.popped_at + JOB_TIME;
            let overlaps = |outage: &ExplainedOutage| {
                outage.since_ns <= handled_until.0 && job.popped_at.0 <= outage.until_ns
            };
            outages.iter().any(overlaps)
        })
    }

    fn longest_loop(&self, is_own: impl Fn(Time) -> bool) -> Option<BusyLoop> {
        let longest = self
            .busy_loops()
            .filter(|found| !found.has_ended_run && is_own(found.period.start))
            .max_by_key(|found| (found.exchange.is_some(), found.repeats))?;

        // A program that never pauses is refused as fast as it is served, without repeating anything.
        let usual_rate = peak_per_second(&self.served_times()) as u64;
        (longest.rate() > 2 * usual_rate).then(|| longest.clone())
    }

    fn served_times(&self) -> Vec<Time> {
        RequestLog::of(&self.plan)
            .requests()
            .iter()
            .filter(|request| !request.is_refused)
            .map(|request| request.sent_at)
            .collect()
    }

    /// Finds a storm that the check misses, as when each dial of a loop waits for a handshake.
    fn storm(&self, outages: &[ExplainedOutage]) -> Option<u64> {
        // A user who has set a limit has said what a storm is.
        let check = &self.plan.checks.connection_storm;
        if !check.enabled || check.max_opened != DEFAULT_STORM_LIMIT {
            return None;
        }

        let peak = peak_per_second(&self.dials_where(|at| is_within(outages, at)));
        if peak <= FREE_DIALS {
            return None;
        }

        let usual_dials = self.dials_where(|at| !is_within(&self.outages, at));
        let served = self.served_times();
        let allowed = FREE_DIALS
            + peak_per_second(&usual_dials)
            + DIALS_PER_REQUEST * peak_per_second(&served);
        (peak > allowed).then_some(peak as u64)
    }

    fn dials_where(&self, is_wanted: impl Fn(Time) -> bool) -> Vec<Time> {
        let dials = self.events.dials.iter().copied();
        dials.filter(|at| is_wanted(*at)).collect()
    }
}

fn is_within(outages: &[ExplainedOutage], time: Time) -> bool {
    let mut outages = outages.iter();
    outages.any(|outage| (outage.since_ns..=outage.until_ns).contains(&time.0))
}

/// Returns the most of the sorted `times` that lie within one second.
fn peak_per_second(times: &[Time]) -> usize {
    let counts = times.iter().enumerate().map(|(index, start)| {
        times[index..].partition_point(|at| at.since(*start) < Duration::secs(1))
    });
    counts.max().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_peak_is_that_of_any_second() {
        let times = [0, 900, 1_000, 1_800, 1_899, 3_000];
        let times = times.map(|millis| Time::ZERO + Duration::millis(millis));

        assert_eq!(peak_per_second(&times), 4);
        assert_eq!(peak_per_second(&[]), 0);
    }
}
