//! The evidence that a test has met its failover. Without that, a passed assertion proves nothing.

use rebound_engine::{Duration, Time};
use rebound_scenario::scenario::programs::control::{
    ControlledTest, FailoverTarget, RequestedFailover,
};
use rebound_scenario::scenario::programs::requests::{ProgramRequest, RequestRisk};

use super::{ControlledRun, body_end, shard_of};
use crate::catalogue::FailoverKind;

/// An ordinary redirect takes less than this, and so does the start of a repair that need not wait.
const MOMENT: Duration = Duration::millis(20);

const ENDED_EARLY: &str =
    "The test ended before the failover affected it. Send WAIT-RECOVERED first.";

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

impl ControlledRun<'_> {
    /// Returns whether a test did nothing after the downtime but dial the replaced primary. Without a
    /// request, no outage shows that.
    pub(super) fn dials_only_old_primary(
        &self,
        test: &ControlledTest,
        failover: &RequestedFailover,
    ) -> bool {
        let since = failover.downtime.as_ref().map_or(Time::NEVER, |it| it.end);
        let later = since..body_end(test, since).min(failover.repaired_at.unwrap_or(Time::NEVER));
        let mut dials = self.dials.iter().filter(|it| later.contains(&it.0));
        failover.moves_primary
            && dials.clone().next().is_some()
            && dials.all(|it| it.1 == failover.primary)
            && !self.requests.iter().any(|it| later.contains(&it.sent_at))
    }

    pub(super) fn why_untested(&self, number: usize, index: usize) -> Option<String> {
        let (plan, test) = (&*self.run.plan, &self.log.tests[number]);
        let (failover, ended_at) = (&test.failovers[index], test.ended_at.unwrap_or(Time::NEVER));
        let end = body_end(test, failover.began_at);
        let is_in_shard = |it: &ProgramRequest| {
            Some(plan.cluster.as_ref()?.initial_owner(it.slot?)? == shard_of(plan, failover))
        };
        let all = self
            .requests
            .iter()
            .filter(|it| it.sent_at < end && self.test_at(it.sent_at) == number);
        let later = all.clone().filter(|it| it.sent_at >= failover.began_at);
        // A test that names a key may be about the other shards, so any use of that one will do.
        let uses: Vec<bool> = match failover.target {
            FailoverTarget::Default => later.clone().filter_map(is_in_shard).collect(),
            FailoverTarget::Key => all.filter_map(is_in_shard).collect(),
            FailoverTarget::MatchingRequest => Vec::new(),
        };
        let (invalid, own): (Vec<&ProgramRequest>, Vec<&ProgramRequest>) = later
            .filter(|it| is_in_shard(it).unwrap_or(plan.cluster.is_none()))
            .partition(|it| has_unrelated_error(it));
        let down = failover.downtime.clone().unwrap_or_default();
        // Until the downtime, a replica answers as it would without a failover.
        let is_at_replica = |it: &ProgramRequest| {
            it.node.is_some_and(|node| {
                node != failover.primary && plan.shard_of(node) == plan.shard_of(failover.primary)
            })
        };
        let uses_only_replicas =
            end < down.start && !own.is_empty() && own.iter().copied().all(is_at_replica);
        // The old primary has refused a request, or another node has served one. A replica serves
        // reads and subscriptions without any failover.
        let is_rerouted = own.iter().any(|it| {
            let is_routine = matches!(it.risk, RequestRisk::Reads | RequestRisk::Subscribes)
                && it.node.map(|node| plan.shard_of(node)) == Some(plan.shard_of(failover.primary))
                && (down.is_empty() || it.sent_at < down.start);
            (it.node == Some(failover.primary)) == it.is_refused && (it.is_refused || !is_routine)
        });
        // An error such as NOPERM starts an outage of its own.
        let is_held_up = invalid.iter().all(|it| !it.is_refused)
            && self
                .outages_of(number, index)
                .iter()
                .any(|it| it.until_ns <= end.0 && (!it.ended || it.length_ns() > MOMENT.0));
        let dials_in_vain = own.is_empty()
            && self
                .dials
                .iter()
                .any(|(at, node)| *node == failover.primary && *at <= end && down.contains(at));
        // The repair begins once the test has ended and the servers have recovered.
        let outlasts = !failover.is_open_at_teardown
            && failover
                .repaired_at
                .is_some_and(|at| at.since(ended_at) < MOMENT);
        let why = match &failover.recovery {
            None => "The run ended before the servers had recovered.",
            Some(Err(why)) => &format!("The failover did not complete: {why}."),
            _ if !uses.is_empty() && !uses.contains(&true) => {
                "The test used only other shards. Pass one of its keys to FAILOVER, with any prefix."
            }
            _ if own.is_empty() && !invalid.is_empty() => {
                "Each request got an error that needs no failover, such as CROSSSLOT or NOAUTH. Check the command, and that new connections authenticate."
            }
            _ if uses_only_replicas => ENDED_EARLY,
            _ if is_rerouted || failover.name == FailoverKind::LostReply.name() => return None,
            _ if failover.name == FailoverKind::SlotMigration.name()
                && !self.requests.is_empty() =>
            {
                "No request had to leave the slot's old owner. Use the slot while or after it moves."
            }
            _ if outlasts || is_held_up || dials_in_vain => return None,
            _ => ENDED_EARLY,
        };
        Some(why.to_owned())
    }
}
