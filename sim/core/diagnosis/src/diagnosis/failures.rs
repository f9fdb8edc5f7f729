//! Charges the time between a client's attempts to its last failure.

use crate::events::FaultKind;
use rebound_client::CommandOutcome;
use rebound_engine::Time;
use rebound_net::HostId;
use rebound_scenario::results::ReadOrWrite;
use rebound_scenario::scenario::Plan;
use rebound_server::valkey::{ErrorKind, Reply};

use super::attempts::{AttemptFailure, FailedAttempt, FailureCount, ReplyWait};
use super::obstacle::Obstacle::{self, Delay, Stale, Unreachable};
use super::obstacle::{ClientActivity, PathProblem, StaleTarget, Staleness, StayReason};
use super::owners::FailureKind;
use super::view::{AvailableServers, ClientView, ContactOutcome};
use crate::state::DeploymentState;

/// Returns the code of an error reply. The trace does not have that of an unknown error.
pub(crate) fn error_code(error: ErrorKind) -> &'static str {
    match error.text().split_once("because of: ") {
        _ if error == ErrorKind::Other => "an error",
        Some((_, reason)) => reason.split(' ').next().unwrap_or(reason),
        None => error.code(),
    }
}

impl AttemptFailure {
    /// Returns whether it is an error reply with this code.
    pub(super) fn is_error(&self, code: &str) -> bool {
        matches!(self, AttemptFailure::Rejected(_, error) if error_code(*error) == code)
    }

    /// Returns the hosts whose state caused it.
    pub(crate) fn hosts(&self, plan: &Plan) -> Vec<HostId> {
        match self {
            AttemptFailure::Refused(host)
            | AttemptFailure::NotAccepted(host)
            | AttemptFailure::Unanswered(host)
            | AttemptFailure::Disconnected(host)
            | AttemptFailure::Rejected(host, _) => vec![*host],
            AttemptFailure::Redirected(leg) => vec![plan.node_host(leg.from)],
            AttemptFailure::Looped(legs) => {
                legs.iter().map(|leg| plan.node_host(leg.from)).collect()
            }
            AttemptFailure::Unsent => Vec::new(),
        }
    }

    /// Returns the error, if it is an error reply.
    pub(crate) fn error(&self) -> Option<ErrorKind> {
        let AttemptFailure::Rejected(_, error) = *self else {
            return None;
        };
        Some(error)
    }

    /// Classifies it, if it is an error reply.
    pub(super) fn kind(&self) -> Option<FailureKind> {
        FailureKind::of(CommandOutcome::Error(self.error()?), None)
    }

    pub(crate) fn is_dial(&self) -> bool {
        matches!(self, Self::Refused(_) | Self::NotAccepted(_))
    }

    pub(crate) fn is_silence(&self) -> bool {
        matches!(self, Self::NotAccepted(_) | Self::Unanswered(_))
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
    pub(super) fn failure_if_attempted_now(
        &self,
        state: &DeploymentState,
        available: &AvailableServers<'_>,
        now: Time,
    ) -> Option<&'a AttemptFailure> {
        let changed_at = available.since.max(state.routing_changed_at);
        let [last, next] = self.failures_around(now);
        let is_current = |attempt: &&FailedAttempt| {
            let hosts = attempt.failure.hosts(&state.plan).into_iter();
            let nodes = hosts.filter_map(|host| state.plan.node_at(host));
            let changes = nodes.map(|node| state.node(node).history.reconfigured_at);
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
        state: &DeploymentState,
        available: &AvailableServers<'_>,
        failure: &AttemptFailure,
    ) -> Obstacle {
        // Failures are counted once the phases are known.
        let total = FailureCount::default();
        if let AttemptFailure::Looped(legs) = failure {
            return Obstacle::Loop(total.all, state.diagnose_loop(legs));
        }
        // A failure without a host is a command that the library never sent.
        let [host] = failure.hosts(&state.plan)[..] else {
            return self.unless_misled(
                state,
                available,
                Delay(ClientActivity::FailingUnsent(total.all)),
            );
        };
        let old = StaleTarget::Host(host);
        let evidence = Some((failure.clone(), total));

        let node = state.plan.node_at(host);
        let follows_lookup = failure.is_dial() && !self.is_lookup_of_other_node(state, node);
        if follows_lookup && let Some(lookup) = self.expired_lookup(state) {
            let reason =
                (self.keeps_relying_on(&lookup)).then_some(StayReason::NotAskedAgain(lookup));

            // A client that never dials the old address again is only slow to retry.
            let [_, next_failure] = self.failures_around(self.now);
            if reason.is_none() && next_failure.is_none() && lookup.asked_again_at.is_some() {
                return Delay(ClientActivity::IdleAfter(failure.clone()));
            }
            return Stale(Staleness::Stays {
                old,
                evidence,
                reason,
            });
        }

        if follows_lookup
            && !self.needs_no_lookup(state)
            && let Some(name) = self.last_lookup
            && let Some(obstacle) = self.lookup_obstacle(state, name)
        {
            return obstacle;
        }
        if let Some(obstacle) = self.obstacle_beside_primary(state, host, failure) {
            return obstacle;
        }

        let able_node = node.filter(|id| available.nodes.contains(id));
        if let Some(id) = node
            && failure.is_dial()
            && state.node(id).moved_to.is_some()
            && !state.node(id).has_fault(FaultKind::Refuse)
        {
            let map = self.map_with_old_address(state, id);
            if able_node.is_some() || (map.is_some() && state.is_running(id)) {
                return Stale(Staleness::OldAddress(host, map));
            }
        }

        match (failure, able_node) {
            (AttemptFailure::Redirected(_), _) => Stale(Staleness::Stays {
                old,
                evidence,
                reason: None,
            }),
            // The client needs the node, if only to be redirected, and cannot get past its limit.
            (AttemptFailure::Rejected(_, ErrorKind::MaxClients), _) => {
                Obstacle::Rejected(failure.clone(), total)
            }
            // In a cluster, a node of any role can report that nobody serves the slot.
            (AttemptFailure::Rejected(..), _)
                if able_node.is_some() || state.plan.cluster.is_some() =>
            {
                Obstacle::Rejected(failure.clone(), total)
            }
            (_, Some(_)) => Unreachable(PathProblem::Failing(failure.clone(), total)),
            (_, None) => {
                // A modelled client's wait for a silent node has the same explanation.
                let is_modelled_wait = failure.is_silence() && self.policy.is_some();
                let evidence = if is_modelled_wait { None } else { evidence };
                self.stale_obstacle(state, available, old, evidence)
            }
        }
    }

    /// Returns whether an obstacle describes failing attempts, at a time when the client made none.
    pub(super) fn contradicts_silence(&self, obstacle: &Obstacle) -> bool {
        let silence = self.attempts.silence.as_ref();
        // The sentence for a single failure says only that it was the last.
        let keeps_trying =
            matches!(obstacle, Stale(Staleness::Stays { .. })) && self.attempts.failed.len() > 1;
        let is_failing = matches!(obstacle, Unreachable(PathProblem::Failing(..)));

        (keeps_trying || is_failing) && silence.is_some_and(|period| period.contains(&self.now))
    }

    /// Explains a failure at a node that the client may rightly use: a replica for reads, or the new
    /// owner of a slot.
    fn obstacle_beside_primary(
        &self,
        state: &DeploymentState,
        host: HostId,
        failure: &AttemptFailure,
    ) -> Option<Obstacle> {
        let id = state.plan.node_at(host)?;
        let node = state.node(id);
        if self.may_have_taken_slot(state, id) {
            return state.obstacle_at(id, self.requests).map(Obstacle::Servers);
        }

        let reads_from_replica =
            node.is.primary.is_some() && self.requests.kind == ReadOrWrite::Read;
        if !reads_from_replica {
            return None;
        }
        if failure.is_error("MASTERDOWN") {
            return Some(Stale(Staleness::UnsyncedReplica(id, failure.clone(), 0)));
        }

        // A client of a former primary has missed the failover, and has not chosen a replica.
        let was_primary = node.history.demoted_at.is_some()
            || state.plan.nodes[usize::from(id.0)].replica_of.is_none();
        if self.policy.is_none() && failure.is_error("LOADING") && !was_primary {
            let obstacle = state.obstacle_at(id, self.requests)?;
            return Some(Stale(Staleness::UnavailableReplica(id, obstacle)));
        }
        if self.policy.is_none() && !state.is_running(id) && !was_primary {
            return Some(Stale(Staleness::LostReplica(id)));
        }

        if !self.policy?.readonly {
            return None;
        }
        let obstacle = state.obstacle_at(id, self.requests)?;
        Some(Stale(Staleness::UnavailableReplica(id, obstacle)))
    }

    /// Explains a consumer that does not wait again, although nothing fails at the nodes.
    pub(super) fn stopped_consumer_obstacle(
        &self,
        state: &DeploymentState,
        available: &AvailableServers<'_>,
    ) -> Obstacle {
        let plan = &state.plan;
        let recent_contacts = |id| {
            let times = self.attempts.sentinel_contacts.get(&plan.sentinel_host(id));
            times.map_or(0, |times| {
                times.len() - times.partition_point(|at| *at < available.since)
            })
        };

        // One failed dial is how a client learns that a Sentinel is down.
        let dead = plan
            .sentinels()
            .find(|id| !state.sentinels[usize::from(id.0)].is_running && recent_contacts(*id) > 1);
        let Some(sentinel) = dead else {
            return Delay(ClientActivity::ConsumerStopped);
        };
        let tries_others = plan
            .sentinels()
            .any(|id| id != sentinel && recent_contacts(id) > 0);
        Delay(ClientActivity::DiallingDeadSentinel {
            sentinel,
            tries_others,
        })
    }

    /// Explains a client that depends on one frozen Sentinel. Its failures at the old primary are
    /// only the result, because no other Sentinel could tell it of the new one.
    pub(super) fn frozen_sentinel_obstacle(
        &self,
        state: &DeploymentState,
        available: &AvailableServers<'_>,
    ) -> Option<Obstacle> {
        if self.has_found(state, available) {
            return None;
        }

        let plan = &state.plan;
        let contacts = |id| {
            let times = self.attempts.sentinel_contacts.get(&plan.sentinel_host(id));
            times.into_iter().flatten().copied()
        };

        plan.sentinels().find_map(|id| {
            let frozen_since = state.sentinels[usize::from(id.0)].frozen_since?;
            let asked_at = contacts(id).rfind(|at| (frozen_since..=self.now).contains(at))?;

            // The contacts cover the whole outage, so this also sees a client that moves on later.
            let others = plan.sentinels().filter(|other| *other != id);
            let since = asked_at.min(available.since);
            let asks_others = others.flat_map(contacts).any(|at| at >= since);
            (!asks_others).then_some(Stale(Staleness::FrozenSentinel(id)))
        })
    }

    /// Explains the time after a failure whose cause is gone.
    pub(super) fn idle_after_failure_obstacle(&self) -> Option<Obstacle> {
        let last = self.failures_around(self.now)[0]?.failure.clone();
        Some(Delay(ClientActivity::IdleAfter(last)))
    }

    /// Explains an external client's long wait for a reply.
    pub(super) fn reply_obstacle(
        &self,
        state: &DeploymentState,
        available: &AvailableServers<'_>,
        wait: &ReplyWait,
    ) -> Option<Obstacle> {
        let from = self.requests.from;
        let to = state.plan.node_at(wait.over.peer)?;
        let old = StaleTarget::Host(wait.over.peer);
        let lacks_timeout = self.lacks_timeout();
        let is_silent = state.is_silent(from, to, wait.since);

        Some(match (available.nodes.contains(&to), is_silent) {
            (false, true) => Stale(Staleness::AwaitingSilent { old, lacks_timeout }),
            (false, false) => self.held_obstacle(state, to),
            (true, true) => Unreachable(PathProblem::Retransmitting { to, lacks_timeout }),
            _ if wait.is_blocking => return None,
            _ if state.is_slow(from, to) => Unreachable(PathProblem::Slow(to)),
            _ if wait.until <= available.since + self.latency => Delay(ClientActivity::Sending(to)),
            _ => self.late_reply_obstacle(state, to),
        })
    }

    /// Explains the time in which an external client only prepares its next attempt.
    pub(super) fn preparation_obstacle(
        &self,
        state: &DeploymentState,
        available: &AvailableServers<'_>,
    ) -> Option<Obstacle> {
        if let Some(name) = self.last_lookup
            && self.is_lookup_unused
            && self.expired_lookup(state).is_none()
            && let Some(obstacle) = self.lookup_obstacle(state, name)
        {
            return Some(obstacle);
        }

        let (peer, step) = self.last_contact?;
        let obstacle = match step {
            ContactOutcome::Pending(over) if over.is_open_at(&state.plan, self.now) => {
                Unreachable(PathProblem::Unanswered(peer))
            }
            ContactOutcome::Answered(at, _) if at < available.since => return None,
            ContactOutcome::Answered(_, Reply::Redirect(_)) => {
                Delay(ClientActivity::RedirectBackoff)
            }
            ContactOutcome::Pending(_) | ContactOutcome::Refused | ContactOutcome::Answered(..) => {
                self.idle_after_failure_obstacle()
                    .unwrap_or(Delay(ClientActivity::Idle))
            }
        };
        Some(self.unless_misled(state, available, obstacle))
    }
}
