//! The evidence that a test has met its failover. Without that, a passed assertion proves nothing.

use std::ops::Range;

use rebound_diagnosis::report::ExplainedOutage;
use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::programs::control::FailoverTarget;
use rebound_scenario::scenario::programs::requests::{ProgramRequest, RequestRisk};
use rebound_server::valkey::NodeId;

use super::period::FailoverPeriod;
use super::{body_end, shard_of};
use crate::catalogue::{FailoverKind, FailoverStart};
use crate::facts::TrialMiss;

/// An ordinary redirect takes less than this, and so does the start of a repair that need not wait.
const MOMENT: Duration = Duration::millis(20);

/// Returns whether a request got an error that shows nothing about a failover. The possible mistakes
/// are countless, so this lists the codes that a failover can cause, and any other is no evidence.
fn has_unrelated_error(request: &ProgramRequest) -> bool {
    const FAILOVER_CODES: [&str; 12] = [
        "ASK",
        "CLUSTERDOWN",
        "LOADING",
        "MASTERDOWN",
        "MOVED",
        "NOGROUP",
        "NOREPLICAS",
        "NOSCRIPT",
        "READONLY",
        "REDIRECT",
        "TRYAGAIN",
        "UNBLOCKED",
    ];
    request.error.as_ref().is_some_and(|error| {
        // `EXEC` or a script may have wrapped the code.
        let mut words = error.split([' ', '-']);
        !words.any(|word| FAILOVER_CODES.contains(&word))
    })
}

/// Returns whether a request shows that the application uses the servers. One that has fallen back
/// to a cache in memory survives any failover, and its suite may still empty the servers first.
fn uses_data(request: &ProgramRequest) -> bool {
    !matches!(&*request.command, "FLUSHALL" | "FLUSHDB")
}

impl FailoverPeriod<'_> {
    /// Returns the reason why the failover did not meet its test, given its outages.
    pub(super) fn miss(&self, outages: &[ExplainedOutage]) -> Option<TrialMiss> {
        let failover = self.failover;
        match &failover.recovery {
            None => return Some(TrialMiss::StillRecovering),
            Some(Err(why)) => return Some(TrialMiss::Incomplete(why.clone())),
            Some(Ok(())) => {}
        }
        if !self.requests_since(Time::ZERO).any(uses_data) {
            return Some(TrialMiss::NoDataRequest);
        }
        if self.uses_only_other_shards() {
            return Some(TrialMiss::OtherShards);
        }

        let has_one_shard = self.session.run.plan.cluster.is_none();
        let (invalid, valid): (Vec<_>, Vec<_>) = self
            .requests_since(failover.began_at)
            .filter(|request| self.is_key_in_shard(request).unwrap_or(has_one_shard))
            .partition(|request| has_unrelated_error(request));
        if valid.is_empty() && !invalid.is_empty() {
            return Some(TrialMiss::UnrelatedErrors);
        }

        let properties = FailoverKind::properties_of(failover.name);
        if properties.is_some_and(|row| row.start == FailoverStart::AtReplicaRequest) {
            return self.miss_of_replica_loss();
        }

        // Until the downtime, a replica answers as it would without a failover. A test's body is
        // the part before its clean-up, on which no assertion depends.
        let uses_only_replicas =
            !valid.is_empty() && valid.iter().all(|request| self.is_at_replica(request));
        if uses_only_replicas && self.body_end() < self.downtime().start {
            return Some(TrialMiss::TestEndedFirst);
        }

        // A request is rerouted if the old primary refused it, or if another node served it other
        // than as a replica routinely would. That, or a dropped reply, shows the failover was met.
        let is_rerouted = valid.iter().any(|request| self.is_rerouted(request));
        let has_dropped_reply = properties.is_some_and(|row| row.drops_reply);
        if is_rerouted || has_dropped_reply {
            return None;
        }
        if properties.is_some_and(|row| row.moves_slot) && !self.session.requests.is_empty() {
            return Some(TrialMiss::SlotNotFollowed);
        }

        // An error such as NOPERM starts an outage of its own.
        let is_held_up = invalid.iter().all(|request| !request.is_refused)
            && outages.iter().any(|outage| self.holds_up_body(outage));
        let dials_in_vain = valid.is_empty() && self.dials_during_downtime();

        let is_unanswered = valid
            .iter()
            .any(|request| request.is_unanswered && request.sent_at + MOMENT < self.body_end());

        let is_affected = is_held_up || is_unanswered || dials_in_vain || self.outlasts_recovery();
        (!is_affected).then_some(TrialMiss::TestEndedFirst)
    }

    /// The primary serves throughout, so only a client of the shard's replicas meets this failover.
    fn miss_of_replica_loss(&self) -> Option<TrialMiss> {
        let began_at = self.failover.began_at;

        // A dial that the lost host does not answer leads to no request.
        let period = began_at..self.body_end();
        let mut dials = self.session.run.events.node_dials.iter();
        if dials.any(|(time, node)| period.contains(time) && self.is_replica(*node)) {
            return None;
        }

        let is_read = |request: &ProgramRequest| self.is_at_replica(request) && !request.is_refused;
        if !self.requests_since(Time::ZERO).any(is_read) {
            return Some(TrialMiss::NoReplicaRead);
        }

        // A subscription meets the loss without a further request.
        let mut earlier = self
            .requests_since(Time::ZERO)
            .filter(|request| is_read(request));
        let is_subscribed = earlier.any(|request| request.risk == RequestRisk::Subscribes);
        let mut later = self.requests_since(began_at);
        let goes_on = later.any(|request| request.risk == RequestRisk::Reads);
        (!is_subscribed && !goes_on).then_some(TrialMiss::NoReplicaRead)
    }

    /// Returns whether a test did nothing after the downtime but dial the replaced primary. Without a
    /// request, no outage shows that.
    pub(super) fn dials_only_old_primary(&self) -> bool {
        let failover = self.failover;
        let Some(downtime) = &failover.downtime else {
            return false;
        };

        let repaired_at = failover.repaired_at.unwrap_or(Time::NEVER);
        let later = downtime.end..body_end(self.test, downtime.end).min(repaired_at);
        let mut requests = self.session.requests.iter();
        if !failover.moves_primary || requests.any(|request| later.contains(&request.sent_at)) {
            return false;
        }

        let dials = self.session.run.events.node_dials.iter();
        let mut dials = dials.filter(|(time, _)| later.contains(time)).peekable();
        dials.peek().is_some() && dials.all(|(_, node)| *node == failover.primary)
    }

    fn body_end(&self) -> Time {
        body_end(self.test, self.failover.began_at)
    }

    fn downtime(&self) -> Range<Time> {
        self.failover.downtime.clone().unwrap_or_default()
    }

    /// Returns the requests of the test's body from `start` on.
    fn requests_since(&self, start: Time) -> impl Iterator<Item = &ProgramRequest> {
        let period = start..self.body_end();
        self.session.requests.iter().filter(move |request| {
            period.contains(&request.sent_at) && self.is_in_test(request.sent_at)
        })
    }

    /// Returns `None` for a request without a slot, and outside a cluster.
    fn is_key_in_shard(&self, request: &ProgramRequest) -> Option<bool> {
        let plan = &self.session.run.plan;
        let owner = plan.cluster.as_ref()?.initial_owner(request.slot?)?;
        Some(owner == shard_of(plan, self.failover))
    }

    fn uses_only_other_shards(&self) -> bool {
        let start = match self.failover.target {
            FailoverTarget::Default => self.failover.began_at,
            // A test that names a key may be about the other shards, so any use of that one will do.
            FailoverTarget::Key => Time::ZERO,
            FailoverTarget::MatchingRequest => return false,
        };

        let uses: Vec<bool> = self
            .requests_since(start)
            .filter_map(|request| self.is_key_in_shard(request))
            .collect();
        !uses.is_empty() && !uses.contains(&true)
    }

    /// Returns whether a request went to a node that was a replica of the affected primary.
    fn is_at_replica(&self, request: &ProgramRequest) -> bool {
        request.node.is_some_and(|node| self.is_replica(node))
    }

    fn is_replica(&self, node: NodeId) -> bool {
        let plan = &self.session.run.plan;
        let primary = self.failover.primary;
        node != primary && plan.shard_of(node) == plan.shard_of(primary)
    }

    /// Returns whether the old primary has refused a request, or another node has served it.
    fn is_rerouted(&self, request: &ProgramRequest) -> bool {
        if request.node == Some(self.failover.primary) {
            return request.is_refused;
        }

        // A replica serves reads and subscriptions without any failover.
        let downtime = self.downtime();
        let is_routine = matches!(request.risk, RequestRisk::Reads | RequestRisk::Subscribes)
            && self.is_at_replica(request)
            && (downtime.is_empty() || request.sent_at < downtime.start);
        !request.is_refused && !is_routine
    }

    fn holds_up_body(&self, outage: &ExplainedOutage) -> bool {
        let is_notable = !outage.ended || outage.length_ns() > MOMENT.0;
        is_notable && outage.until_ns <= self.body_end().0
    }

    fn dials_during_downtime(&self) -> bool {
        let downtime = self.downtime();
        self.session
            .run
            .events
            .node_dials
            .iter()
            .any(|(time, node)| {
                *node == self.failover.primary
                    && *time <= self.body_end()
                    && downtime.contains(time)
            })
    }

    /// The repair begins once the test has ended and the servers have recovered, so a repair that
    /// did not wait shows that the test was the later one.
    fn outlasts_recovery(&self) -> bool {
        let ended_at = self.test.ended_at.unwrap_or(Time::NEVER);
        let is_prompt = |repaired_at: Time| repaired_at.since(ended_at) < MOMENT;
        !self.failover.is_open_at_teardown && self.failover.repaired_at.is_some_and(is_prompt)
    }
}
