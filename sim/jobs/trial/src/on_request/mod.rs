//! The failovers that a program has asked for, all in one run.
//!
//! `period` assigns the run's events to those failovers, and `coverage` finds out whether each met
//! its test. The [judge](crate::judge) then treats their facts like those of any other trial.

mod coverage;
mod ordinary;
mod period;
mod rows;
mod session;

use itertools::Itertools;
use rebound_diagnosis::events::ClientOutage;
use rebound_engine::{CompactSort, Time};
use rebound_scenario::results::{Finding, ReadOrWrite};
use rebound_scenario::scenario::Plan;
use rebound_scenario::scenario::programs::control::{
    ControlLog, ControlledTest, RequestedFailover,
};
use rebound_scenario::scenario::programs::requests::ProgramRequest;
use rebound_server::valkey::NodeId;

use crate::observation::TrialRun;
pub use rows::{RemarkSubject, RequestRemark, RequestResult};

/// A run with a control address. Unlike its report, it has the time of everything that is counted.
pub struct ControlledRun<'a> {
    pub run: &'a TrialRun,
    pub log: &'a ControlLog,
    pub findings: Vec<Finding>,
    pub requests: Vec<ProgramRequest>,
    pub failed_calls: Vec<Time>,
    pub bounces: Vec<(Time, u64)>,
}

impl ControlledRun<'_> {
    /// Returns whether the program gives the requests with this label values of their own, so that
    /// two equal ones are one call.
    fn varies_values_of(&self, label: &str) -> bool {
        const ENOUGH_VALUES: usize = 3;

        let Some(clients) = &self.run.plan.visit else {
            return false;
        };
        let command = label.split(' ').next().unwrap_or_default();
        let log = clients.wire_log(None, None);
        let values = (log.entries.iter())
            .flat_map(|entry| entry.requests())
            .filter(|request| request.command().eq_ignore_ascii_case(command))
            .filter_map(|request| request.request.splitn(3, ' ').nth(2));
        values.unique().count() >= ENOUGH_VALUES
    }

    /// Returns the index of the test at `time`. Its repair belongs to it.
    fn test_at(&self, time: Time) -> usize {
        let earlier = &self.log.tests[..self.log.tests.len() - 1];
        earlier.partition_point(|test| closed_at(test) < Some(time))
    }
}

fn shard_of(plan: &Plan, failover: &RequestedFailover) -> NodeId {
    NodeId(plan.shard_of(failover.primary) as u16)
}

/// Returns the end of a test, including its repair.
fn closed_at(test: &ControlledTest) -> Option<Time> {
    test.repair.clone().and_then(Result::ok).or(test.ended_at)
}

/// Returns the end of a test's body, because no assertion depends on its clean-up. If `since` is in
/// the clean-up, returns the end of the test.
fn body_end(test: &ControlledTest, since: Time) -> Time {
    let end = test.ended_at.unwrap_or(Time::NEVER);
    let teardown_at = test.teardown_at.filter(|at| since <= *at);
    teardown_at.map_or(end, |at| at.min(end))
}

/// Cuts the outages to their tests, and adds the servers' downtime: a test that only waits for the
/// recovery has no failed request, but its outage is not zero.
pub fn outages_of_tests(
    plan: &Plan,
    log: &ControlLog,
    observed: &[ClientOutage],
) -> Vec<ClientOutage> {
    let mut outages = Vec::new();
    let mut previous = None;

    for test in log
        .tests
        .iter()
        .skip_while(|test| test.failovers.is_empty())
    {
        let parts = observed
            .iter()
            .filter_map(|outage| cut_to_test(*outage, test, previous));
        outages.extend(parts);

        let failovers = test.failovers.iter();
        outages.extend(failovers.filter_map(|failover| downtime_of(plan, failover)));

        previous = Some(test);
    }

    outages.compact_sort_by_key(|outage| outage.client);
    outages
}

fn cut_to_test(
    mut outage: ClientOutage,
    test: &ControlledTest,
    previous: Option<&ControlledTest>,
) -> Option<ClientOutage> {
    // A kept connection can first fail in a later test. An older outage has been counted.
    let earlier = previous.filter(|earlier| earlier.ended_at <= Some(outage.since));
    let first_fault = test.failovers.first().map(|failover| failover.began_at);
    let start = earlier.and_then(closed_at).or(first_fault)?;
    outage.since = outage.since.max(start);

    // A clean-up may use another connection, so its success shows no recovery of the test's.
    outage.has_ended &= outage.until <= body_end(test, outage.since);
    outage.until = outage.until.min(test.ended_at.unwrap_or(Time::NEVER));

    (outage.since < outage.until).then_some(outage)
}

fn downtime_of(plan: &Plan, failover: &RequestedFailover) -> Option<ClientOutage> {
    let period = failover.downtime.as_ref()?;
    Some(ClientOutage::new(
        plan.first_client_of_program(0),
        ReadOrWrite::Write,
        Some(shard_of(plan, failover)),
        [period.start, period.end],
        failover.recovery == Some(Ok(())),
    ))
}
