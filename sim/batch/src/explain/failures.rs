//! Charges the time between a client's attempts to its last failure.

use rebound_engine::Time;
use rebound_net::HostId;
use rebound_sim::results::ReadOrWrite;
use rebound_sim::scenario::Plan;
use rebound_sim::trace::FaultKind;
use rebound_sim::valkey::{ErrorKind, NodeId, Reply};
use rebound_view::{count, grouped};

use super::attempts::{AttemptFailure, FailedAttempt, ReplyWait};
use super::report::Obstacle;
use super::report::OutagePhaseCause::{
    ClientDelay, NoPrimary, StaleClient, Unexplained, Unreachable,
};
use super::state::DeploymentState;
use super::view::{AbleServers, ClientView, ContactOutcome};

/// Formats a number of occurrences.
pub(super) fn times(number: u64) -> String {
    match number {
        1 => "once".to_owned(),
        2 => "twice".to_owned(),
        _ => format!("{} times", grouped(number)),
    }
}

/// Returns the code of an error reply. The trace does not have that of an unknown error.
pub(super) fn error_code(error: ErrorKind) -> &'static str {
    match error.text().split_once("because of: ") {
        _ if error == ErrorKind::Other => "an error",
        Some((_, reason)) => reason.split(' ').next().unwrap_or(reason),
        None => error.code(),
    }
}

impl AttemptFailure {
    /// Returns whether it is an error reply with this code.
    fn is_error(&self, code: &str) -> bool {
        matches!(self, AttemptFailure::Rejected(_, error) if error_code(*error) == code)
    }

    /// Returns the nodes whose state caused it.
    fn nodes(&self, plan: &Plan) -> Vec<NodeId> {
        match self {
            AttemptFailure::Refused(host)
            | AttemptFailure::NotAccepted(host)
            | AttemptFailure::Unanswered(host)
            | AttemptFailure::Disconnected(host)
            | AttemptFailure::Rejected(host, _) => Vec::from_iter(plan.node_at(*host)),
            AttemptFailure::Redirected(leg) => vec![leg.from],
            AttemptFailure::Looped(legs) => legs.iter().map(|leg| leg.from).collect(),
            AttemptFailure::Unsent => Vec::new(),
        }
    }

    /// Returns the host that failed the attempt, and what it did.
    fn describe(&self, state: &DeploymentState<'_>) -> Option<(HostId, String)> {
        Some(match *self {
            AttemptFailure::Refused(host) => (host, "refused the connection".to_owned()),
            AttemptFailure::NotAccepted(host) | AttemptFailure::Unanswered(host) => {
                (host, "did not answer".to_owned())
            }
            AttemptFailure::Disconnected(host) => (host, "disconnected".to_owned()),
            AttemptFailure::Rejected(host, error) => {
                (host, format!("answered {}", error_code(error)))
            }
            AttemptFailure::Redirected(leg) => {
                let to = state.plan.names().host_at(leg.to);
                (
                    state.plan.node_host(leg.from),
                    format!("answered {} {to}", leg.code),
                )
            }
            AttemptFailure::Looped(_) | AttemptFailure::Unsent => return None,
        })
    }
}

impl<'a> ClientView<'a> {
    /// Returns the last failed attempt and the next one.
    pub(super) fn failures_around(&self, now: Time) -> [Option<&'a FailedAttempt>; 2] {
        let failed = &self.attempts.failed;
        let (past, future) = failed.split_at(failed.partition_point(|attempt| attempt.at <= now));
        [past.last(), future.first()]
    }

    /// Returns the failure that an attempt would meet now: the last one, unless the deployment has
    /// changed since and it does not recur.
    pub(super) fn standing_failure(
        &self,
        state: &DeploymentState<'_>,
        able: &AbleServers<'_>,
        now: Time,
    ) -> Option<&'a AttemptFailure> {
        let changed_at = able.since.max(state.routing_changed_at);
        let [last, next] = self.failures_around(now);
        let is_current = |attempt: &&FailedAttempt| {
            let nodes = attempt.failure.nodes(state.plan);
            let changes = nodes.iter().map(|node| state.node(*node).reconfigured_at);
            attempt.decided_at >= changes.fold(changed_at, Time::max)
        };
        let next = next.filter(is_current).filter(|next| {
            next.at <= now + self.latency || last.is_some_and(|last| last.failure == next.failure)
        });
        // `UNBLOCKED` ends a wait that had already begun, so a new attempt would not get it.
        let last = last.filter(|attempt| !attempt.failure.is_error("UNBLOCKED"));
        Some(&last.filter(is_current).or(next)?.failure)
    }

    /// Explains the time during which attempts end in `failure`.
    pub(super) fn failure_obstacle(
        &self,
        state: &DeploymentState<'_>,
        able: &AbleServers<'_>,
        failure: &AttemptFailure,
    ) -> Obstacle {
        let (name, total) = (self.name, self.attempts.counts[failure]);
        if let AttemptFailure::Looped(legs) = failure {
            return state.loop_obstacle(name, legs, total.all);
        }
        let Some((host, deed)) = failure.describe(state) else {
            return self.misleading_sentinel(state, able).unwrap_or_else(|| {
                let commands = count(total.all, "command");
                Obstacle::new(
                    ClientDelay,
                    format!("the library of {name} failed {commands} that it had not sent"),
                )
            });
        };
        let is_dial = matches!(
            failure,
            AttemptFailure::Refused(_) | AttemptFailure::NotAccepted(_)
        );
        if let Some(obstacle) = self
            .last_lookup
            .filter(|_| is_dial)
            .and_then(|name| self.lookup_obstacle(state, name))
        {
            return obstacle;
        }
        if let Some(obstacle) = self.obstacle_beside_primary(state, host, failure) {
            return obstacle;
        }
        let activity = if total.all == 1 {
            "had last used"
        } else if is_dial {
            "kept connecting to"
        } else if total.writes == total.all {
            "kept writing to"
        } else if total.reads == total.all {
            "kept reading from"
        } else {
            "kept using"
        };
        let (peer, node) = (state.plan.names().host(host), state.plan.node_at(host));
        let is_silence = matches!(
            failure,
            AttemptFailure::NotAccepted(_) | AttemptFailure::Unanswered(_)
        );
        let deed = if is_silence || total.all == 1 {
            deed
        } else {
            format!("{deed} {}", times(total.all))
        };
        let is_able = node.is_some_and(|node| able.nodes.contains(&node));
        if is_able
            && is_dial
            && node.is_some_and(|node| {
                state.node(node).moved_to.is_some() && !state.has_fault(node, FaultKind::Refuse)
            })
        {
            let why =
                format!("{name} could not connect to {peer}, which had moved to a new address");
            return Obstacle::new(StaleClient, why);
        }
        let is_rejection = matches!(failure, AttemptFailure::Rejected(..));
        let evidence = format!("{name} {activity} {peer}, which {deed}");
        match node {
            _ if matches!(failure, AttemptFailure::Redirected(_)) => {
                Obstacle::new(StaleClient, evidence)
            }
            // In a cluster, a node of any role can report that nobody serves the slot.
            _ if is_rejection && (is_able || state.plan.cluster.is_some()) => {
                Obstacle::new(NoPrimary, format!("{peer} {deed}"))
            }
            _ if is_able => Obstacle::new(Unreachable, format!("{peer} {deed}")),
            Some(node) => {
                // A modelled client's wait for a silent node has the same explanation.
                let evidence = (!is_silence || self.policy.is_none()).then_some(evidence);
                self.stale_obstacle(state, able, Some(node), &peer, evidence)
            }
            None => Obstacle::new(StaleClient, evidence),
        }
    }

    /// Explains a failure at a node that the client may rightly use: a replica for reads, or the new
    /// owner of a slot.
    fn obstacle_beside_primary(
        &self,
        state: &DeploymentState<'_>,
        host: HostId,
        failure: &AttemptFailure,
    ) -> Option<Obstacle> {
        let id = state.plan.node_at(host)?;
        let (node, name) = (state.node(id), state.name(id));
        if self.may_have_taken_slot(state, id) {
            return state.obstacle_at(id, self.requests);
        }
        node.primary
            .filter(|_| self.requests.kind == ReadOrWrite::Read)?;
        let habit = format!("{} read from the replica {name}", self.name);
        if failure.is_error("MASTERDOWN") {
            let times = times(self.attempts.counts[failure].all);
            let why =
                format!("{habit}, which answered MASTERDOWN {times}, because it was not in sync");
            return Some(Obstacle::new(StaleClient, why).governed_by("replica-serve-stale-data"));
        }
        self.policy.filter(|policy| policy.readonly)?;
        Some(
            Obstacle::new(StaleClient, state.obstacle_at(id, self.requests)?.why)
                .with_condition(&habit),
        )
    }

    /// Explains the time after a failure whose cause is gone.
    pub(super) fn pause_obstacle(
        &self,
        state: &DeploymentState<'_>,
        now: Time,
    ) -> Option<Obstacle> {
        let last = &self.failures_around(now)[0]?.failure;
        let event = match last.describe(state) {
            Some((host, deed)) => format!("{} {deed}", state.plan.names().host(host)),
            None if *last == AttemptFailure::Unsent => "a command failed".to_owned(),
            None => "a redirect loop".to_owned(),
        };
        let why = format!("{} had not tried again since {event}", self.name);
        Some(Obstacle::new(ClientDelay, why))
    }

    /// Explains an external client's long wait for a reply.
    pub(super) fn reply_obstacle(
        &self,
        state: &DeploymentState<'_>,
        able: &AbleServers<'_>,
        wait: &ReplyWait,
    ) -> Option<Obstacle> {
        let (name, from) = (self.name, self.requests.from);
        let node = state.plan.node_at(wait.peer)?;
        let peer = state.name(node);
        let is_silent = state.is_silent(from, node, wait.since);
        let (cause, why) = match (able.nodes.contains(&node), is_silent) {
            (false, true) => (
                StaleClient,
                format!("{name} waited for the unresponsive {peer}"),
            ),
            (false, false) => return Some(self.held_obstacle(state, node)),
            (true, true) => (
                Unreachable,
                format!("{name} waited for TCP to resume with {peer}"),
            ),
            (true, false) if wait.is_blocking => return None,
            (true, false) if state.is_slow(from, node) => {
                (Unreachable, format!("{peer} or the path to it was slow"))
            }
            (true, false) if wait.until <= able.since + self.latency => (
                ClientDelay,
                format!("a command of {name} was on its way to {peer}"),
            ),
            (true, false) => (
                Unexplained,
                format!("{name} waited for {peer}, for an unknown reason"),
            ),
        };
        Some(Obstacle::new(cause, why))
    }

    /// Explains the time in which an external client only prepares its next attempt.
    pub(super) fn preparation_obstacle(
        &self,
        state: &DeploymentState<'_>,
        able: &AbleServers<'_>,
    ) -> Option<Obstacle> {
        let name = self.name;
        if let Some(obstacle) = self
            .last_lookup
            .filter(|_| self.is_lookup_unused)
            .and_then(|name| self.lookup_obstacle(state, name))
        {
            return Some(obstacle);
        }
        let (peer, step) = self.last_contact?;
        let peer = state.plan.names().host(peer);
        let (cause, why) = match step {
            ContactOutcome::Pending => (Unreachable, format!("{name} had no answer from {peer}")),
            ContactOutcome::Refused => (
                Unreachable,
                format!("{name} had last tried {peer}, which refused the connection"),
            ),
            ContactOutcome::Answered(at, _) if at < able.since => return None,
            ContactOutcome::Answered(_, Reply::Redirect(_)) => (
                ClientDelay,
                format!("{name} waited before following a redirect"),
            ),
            ContactOutcome::Answered(_, Reply::Error(error)) => (
                ClientDelay,
                format!(
                    "{peer} had answered a handshake or query of {name} with {}",
                    error_code(error)
                ),
            ),
            ContactOutcome::Answered(..) => (
                ClientDelay,
                format!("{name} sent only handshakes and queries"),
            ),
        };
        Some(
            self.misleading_sentinel(state, able)
                .unwrap_or(Obstacle::new(cause, why)),
        )
    }
}
