//! Joins the setbacks of one client's reads or writes for one shard into outages.
//!
//! Two things make that harder than for a modelled client, whose wishes are known. A library dials
//! dead nodes in the background, so a failed dial counts only if the commands then moved to another
//! connection. And a client may be idle, so an outage also ends when the client has a working
//! connection again and leaves it unused, or at its last failure if it then asked for nothing. Where
//! only a run without the fault can tell idle time from a delay, the outage has the pause.

use rebound_engine::{CompactSort, Duration, Time};
use rebound_sim::client::CommandOutcome;
use rebound_sim::results::ReadOrWrite;
use rebound_sim::scenario::Plan;
use rebound_sim::valkey::NodeId;

use super::{
    ClientDialHistory, ClientRole, Setback, SetbackKind, ShardCommands, served_at, shard_of,
};
use crate::classify::is_subscription;
use crate::observer::{AttemptId, AttemptOutcome, RequestAttempt};
use crate::traffic::commands::ClientCommands;
use crate::traffic::resends::MAX_RESEND_DELAY;
use crate::traffic::rhythm::{ShardDemand, UsualIntervals};
use crate::traffic::unanswered::REPLY_TIME;

/// An outage, or its part so far.
#[derive(Copy, Clone, Debug, Default)]
pub(super) struct UnservedPeriod {
    pub since: Time,
    pub until: Time,
    pub has_ended: bool,
    /// The attempts in it that failed or were slow.
    pub failed_attempts: u64,
    /// The first of those, or else the nearest attempt that was served.
    pub example: AttemptId,
    /// The start of the last of those.
    pub last_attempt_at: Time,
    /// See [`ClientOutage::pause`](rebound_sim::trace::ClientOutage::pause).
    pub pause: Option<(Time, Time)>,
    /// True if nothing shows that the client had a command of this kind to send.
    is_without_demand: bool,
    /// The node that answered the last attempt with an error or a redirect.
    refused_by: Option<NodeId>,
    /// The longest time between two of its setbacks.
    retry_interval: Duration,
    /// True if one of its commands was still waiting for a reply when the client stopped.
    is_still_waiting: bool,
    /// True if the client wrote to a connection that a server had closed. No attempt records that.
    has_used_lost_connection: bool,
}

/// The time between two served commands.
struct ServiceGap<'a> {
    previous: Option<&'a RequestAttempt>,
    next: Option<&'a RequestAttempt>,
    /// One of those two, or else an attempt that failed.
    neighbour: AttemptId,
    since: Time,
    /// [`Time::NEVER`] if there is no next command.
    until: Time,
    /// Twice the longest earlier gap without a setback.
    usual_length: Duration,
    /// True if failed dials to the shard took the place of commands.
    has_blocking_dials: bool,
}

impl ServiceGap<'_> {
    /// Returns true if the client was sending commands regularly until `at`, or kept trying to.
    fn was_active_at(&self, at: Time) -> bool {
        self.has_blocking_dials
            || (self.usual_length > Duration::ZERO && at.since(self.since) <= self.usual_length)
    }
}

#[derive(Copy, Clone)]
pub(super) struct OutagePeriodFinder<'a> {
    pub plan: &'a Plan,
    pub all: &'a ClientCommands,
    pub shard: Option<NodeId>,
    pub kind: ReadOrWrite,
    pub client: usize,
    /// The only role to judge, if not all.
    pub role: Option<ClientRole<'a>>,
    pub commands: &'a ShardCommands,
    pub dials: &'a ClientDialHistory,
}

impl OutagePeriodFinder<'_> {
    /// Returns the outages, by examining each gap between two served commands that has a setback.
    pub(super) fn find(&self) -> Vec<UnservedPeriod> {
        let facts = &self.all.facts;
        let has_role = |id| {
            self.role
                .is_none_or(|role| role.includes(facts.attempt(id)))
        };

        let mut command_setbacks = self.commands.setbacks[self.kind as usize].clone();
        command_setbacks
            .retain(|setback| matches!(setback.kind, SetbackKind::Command(id) if has_role(id)));
        let mut setbacks = [&command_setbacks[..], &self.dials.setbacks].concat();
        setbacks.compact_sort_by_key(|setback| setback.until);
        let first_failure = command_setbacks.first().and_then(Setback::attempt);

        let served = self.commands.served.iter().copied();
        let served = served
            .filter(|id| self.commands.proven_kind(*id, facts.attempt(*id)) == Some(self.kind))
            .filter(|id| has_role(*id));
        let usual = self.usual_pauses(served.clone(), &setbacks);
        let dialling = self.pauses_with_failed_dials();

        let mut periods = Vec::new();
        let mut remaining = &setbacks[..];
        let mut previous_id = None;
        let mut usual_length = Duration::ZERO;
        // The final `None` stands for the gap after the last served command.
        for next_id in served.map(Some).chain([None]) {
            let Some(neighbour) = previous_id.or(next_id).or(first_failure) else {
                break;
            };
            let [previous, next] = [previous_id, next_id].map(|id| Some(facts.attempt(id?)));
            let since = previous.and_then(served_at).unwrap_or(Time::ZERO);
            let until = next.and_then(served_at).unwrap_or(Time::NEVER);
            let [start, end] =
                [since, until].map(|at| dialling.partition_point(|(began, _)| *began < at));
            let long_pauses = dialling[start..end]
                .iter()
                .filter(|(_, is_long)| *is_long)
                .count();
            let gap = ServiceGap {
                previous,
                next,
                neighbour,
                since,
                until,
                // Dials in the background leave the pace of the other shards' commands unchanged.
                has_blocking_dials: long_pauses > 1 && 2 * long_pauses > end - start,
                usual_length,
            };

            let count = remaining.partition_point(|setback| setback.until <= gap.until);
            if count > 0 {
                self.split_gap(&gap, &remaining[..count], &usual, &mut periods);
            } else if previous.is_some() && next.is_some() {
                usual_length = usual_length.max(gap.until.since(gap.since).times(2));
            }
            previous_id = next_id;
            remaining = &remaining[count..];
        }

        periods.retain(|period| {
            let healthy = facts.healthy_latency(facts.attempt(period.example).connection);
            let ended_after_failure = period.has_ended && period.failed_attempts > 0;
            let is_slow = period.until.since(period.since) > healthy && !period.is_without_demand;
            ended_after_failure || self.has_failed_in_test(period) || is_slow
        });
        periods
    }

    /// Returns the start of each pause between a cluster client's commands in which a dial to the
    /// shard failed, and whether it was clearly longer than any pause without such a dial.
    fn pauses_with_failed_dials(&self) -> Vec<(Time, bool)> {
        let facts = &self.all.facts;
        let mut dials: Vec<Time> = self
            .dials
            .setbacks
            .iter()
            .filter_map(|setback| {
                let connection = facts.connection(setback.connection?);
                let has_failed_in_shard =
                    connection.failure.is_some() && self.is_in_shard(connection.node?);
                has_failed_in_shard.then_some(setback.since)
            })
            .collect();
        if self.plan.cluster.is_none() || self.shard.is_none() || dials.is_empty() {
            return Vec::new();
        }
        dials.sort_unstable();

        let attempts = facts.attempts.iter().filter(|attempt| {
            self.all.owner_of(attempt) == self.client && ReadOrWrite::of(attempt.kind) == self.kind
        });
        let mut usual = Duration::ZERO;
        let mut pauses = Vec::new();
        for (last, next) in attempts.clone().zip(attempts.skip(1)) {
            let length = next.begun.since(last.ended);
            match dials.get(dials.partition_point(|at| *at < last.ended)) {
                Some(at) if *at < next.begun => pauses.push((last.ended, length)),
                Some(_) | None => usual = usual.max(length),
            }
        }

        let is_long = |length: Duration| usual > Duration::ZERO && length.times(2) > usual.times(3);
        pauses
            .into_iter()
            .map(|(at, length)| (at, is_long(length)))
            .collect()
    }

    /// Returns the pauses after served commands in which nothing failed.
    fn usual_pauses(
        &self,
        served: impl Iterator<Item = AttemptId>,
        setbacks: &[Setback],
    ) -> UsualIntervals {
        let failures = setbacks
            .iter()
            .filter(|setback| setback.kind != SetbackKind::IdleClose);
        let mut starts: Vec<Time> = failures.map(|setback| setback.since).collect();
        starts.sort_unstable();

        let mut served = served.map(|id| self.all.facts.attempt(id)).peekable();
        let mut pauses = Vec::new();
        while let Some(last) = served.next() {
            let next = match served.peek() {
                Some(next) => next.begun,
                None => self.all.present_until(last),
            };
            let failure = starts.get(starts.partition_point(|at| *at < last.ended));
            pauses.push(failure.map_or(next, |at| next.min(*at)).since(last.ended));
        }
        UsualIntervals(pauses)
    }

    /// Adds the outages that end within a gap or with it.
    fn split_gap(
        &self,
        gap: &ServiceGap<'_>,
        setbacks: &[Setback],
        usual: &UsualIntervals,
        periods: &mut Vec<UnservedPeriod>,
    ) {
        // A client that succeeds at its next regular turn has asked for nothing since it failed.
        let is_failure = |setback: &Setback| setback.kind != SetbackKind::IdleClose;
        let last = setbacks.iter().copied().rfind(is_failure);
        let is_on_schedule = last.zip(gap.next).is_some_and(|(last, next)| {
            usual.is_period(next.begun.since(last.since))
                || usual.is_period(next.begun.since(last.until))
        });
        let mut setbacks = setbacks.to_vec();
        setbacks.retain(|setback| !is_on_schedule || is_failure(setback));
        setbacks.compact_sort_by_key(|setback| setback.since);

        let mut open: Option<UnservedPeriod> = None;
        for setback in &setbacks {
            if !self.held_up_commands(gap, setback, open.is_some()) {
                continue;
            }
            // If the same node refuses a test again, its other connections showed no recovery.
            let refuser = self.extend(gap, None, setback).refused_by;
            let is_refused_again = |period: &UnservedPeriod| {
                self.has_failed_in_test(period) && refuser.is_some() && period.refused_by == refuser
            };
            if let Some(period) = open
                && !is_refused_again(&period)
                && let Some(ended) = self.end_if_idle(gap, period, setback.since, MAX_RESEND_DELAY)
            {
                periods.push(ended);
                open = None;
            }

            // A client that returns from idle time may fail once more, and so learn of the change.
            let is_final = gap.until.since(setback.since) <= MAX_RESEND_DELAY;
            if let Some(period) = open
                && is_final
                && (usual.is_period(setback.since.since(period.until))
                    || self.was_idle(gap, &period, setback.since))
            {
                periods.push(UnservedPeriod {
                    has_ended: true,
                    ..period
                });
                open = None;
            }

            open = Some(self.extend(gap, open, setback));
        }

        if let Some(period) = open
            && !self.belongs_to_other_work(gap, &period)
        {
            let was_idle = |next: &RequestAttempt| self.was_idle(gap, &period, next.begun);
            periods.push(if is_on_schedule || gap.next.is_some_and(was_idle) {
                UnservedPeriod {
                    has_ended: true,
                    ..period
                }
            } else {
                self.close(gap, period)
            });
        }
    }

    /// Returns whether a period after the last command has no request that failed, waited or was
    /// overdue, while the client has other work that explains its dials. A reader that has written
    /// once at its start would otherwise have an outage of writes that nothing can end.
    fn belongs_to_other_work(&self, gap: &ServiceGap<'_>, period: &UnservedPeriod) -> bool {
        let has_demand = period.failed_attempts > 0
            || self.has_failed_in_test(period)
            || gap.was_active_at(period.since)
            || self.is_of_consumer(gap, period);
        if gap.next.is_some() || has_demand {
            return false;
        }

        // The requests that follow at once belong to the same piece of work.
        let attempts = self.all.facts.attempts.iter().rev();
        attempts
            .take_while(|attempt| attempt.begun > gap.since + REPLY_TIME)
            .any(|attempt| self.all.owner_of(attempt) == self.client)
    }

    /// Returns whether a period concerns a consumer, which always has demand.
    fn is_of_consumer(&self, gap: &ServiceGap<'_>, period: &UnservedPeriod) -> bool {
        self.all.facts.attempt(period.example).is_wait()
            || gap.next.is_some_and(RequestAttempt::is_wait)
    }

    /// Returns whether the client had nothing to send to the shard from the end of a period's
    /// setbacks `until` a time.
    fn was_idle(&self, gap: &ServiceGap<'_>, period: &UnservedPeriod, until: Time) -> bool {
        if until.since(period.until) <= MAX_RESEND_DELAY || self.is_of_consumer(gap, period) {
            return false;
        }
        if self.is_test_waiting(gap, period, until) {
            return true;
        }
        if self.plan.cluster.is_none() || self.shard.is_none() {
            return false;
        }

        let is_own = |attempt: &RequestAttempt| {
            ReadOrWrite::of(attempt.kind) == self.kind && shard_of(self.plan, attempt) == self.shard
        };
        let requests = self
            .all
            .commands
            .iter()
            .map(|command| self.all.facts.attempt(command.first))
            .filter(|attempt| self.all.owner_of(attempt) == self.client)
            .map(|attempt| (attempt.begun, is_own(attempt)));
        ShardDemand(requests.collect()).is_idle(period.since, period.until..until)
    }

    /// Returns whether a test on request sent nothing `until` a time because it waited or slept. A
    /// loop that was busy has stopped instead, and a library's backoff grows only step by step.
    fn is_test_waiting(&self, gap: &ServiceGap<'_>, period: &UnservedPeriod, until: Time) -> bool {
        self.plan.is_on_request
            && !gap.was_active_at(period.since)
            && !period.is_still_waiting
            && !self.is_of_consumer(gap, period)
            && until.since(period.until) > MAX_RESEND_DELAY + period.retry_interval.times(3)
    }

    /// Ends the last outage of a gap at the next served command. If no later command was served,
    /// it lasts until the client leaves. It ends earlier if the client was idle on a working
    /// connection.
    fn close(&self, gap: &ServiceGap<'_>, mut period: UnservedPeriod) -> UnservedPeriod {
        if let Some(next) = gap.next {
            let has_paused = next.begun.since(period.until) > MAX_RESEND_DELAY;
            if has_paused && !self.is_of_consumer(gap, &period) {
                period.pause = Some((period.until, next.begun));
            }

            // The client's own connection has lasted, so it may only have rested beside the dials.
            let has_kept_connection = gap
                .previous
                .is_some_and(|previous| previous.connection == next.connection);
            if has_kept_connection && period.failed_attempts == 0 {
                period.pause = Some((gap.since, next.begun));
            }

            let ended = self.end_if_idle(gap, period, next.begun, MAX_RESEND_DELAY);
            return ended.unwrap_or(UnservedPeriod {
                until: gap.until,
                has_ended: true,
                ..period
            });
        }

        let example = self.all.facts.attempt(period.example);
        let departure = &self.all.departures[self.all.owner_of(example)];
        let mut left = departure.at.max(period.until);
        if self.has_given_up(gap, &period) || self.has_failed_in_test(&period) {
            left = left.max(self.all.present_until(example));
        }

        // A client that reconnects before each failed attempt has not recovered by reconnecting.
        let quiet = if period.failed_attempts > 0 || self.has_connected_in_vain(&period) {
            period.retry_interval.times(2)
        } else {
            Duration::ZERO
        };
        match self.end_if_idle(gap, period, left, quiet) {
            // A final check of the data on a new connection is no recovery.
            Some(ended) if !period.is_still_waiting => ended,
            _ => UnservedPeriod {
                until: left,
                ..period
            },
        }
    }

    /// Returns true if a period went on after the client had connected to a node that could serve it.
    /// Such connections belong to other work, such as a subscriber's thread.
    fn has_connected_in_vain(&self, period: &UnservedPeriod) -> bool {
        self.dials.established.iter().any(|&(at, number)| {
            let node = self.all.facts.connection(number).node;
            at > period.since
                && period.until.since(at) > MAX_RESEND_DELAY
                && node.is_some_and(|node| self.can_serve(node, at))
        })
    }

    /// A test on request sends few requests, so its silence after a failed one shows no recovery.
    fn has_failed_in_test(&self, period: &UnservedPeriod) -> bool {
        self.plan.is_on_request && (period.failed_attempts > 0 || period.has_used_lost_connection)
    }

    /// Returns true if a busy client stayed silent after a period, although the load went on.
    fn has_given_up(&self, gap: &ServiceGap<'_>, period: &UnservedPeriod) -> bool {
        let present = self
            .all
            .present_until(self.all.facts.attempt(period.example));
        let silence = present.min(self.plan.limits.load_until).since(period.until);
        gap.was_active_at(period.since) && silence > gap.usual_length + MAX_RESEND_DELAY
    }

    /// Adds a setback to a period, or begins a new period with it.
    fn extend(
        &self,
        gap: &ServiceGap<'_>,
        period: Option<UnservedPeriod>,
        setback: &Setback,
    ) -> UnservedPeriod {
        // Commands that were served during a dial did not wait for it, unless they were another thread's.
        let is_awaited = matches!(setback.kind, SetbackKind::Command(_))
            || gap
                .next
                .is_some_and(|next| Some(next.connection) == setback.connection);
        let since = if is_awaited {
            setback.since
        } else {
            setback.since.max(gap.since)
        };

        let mut period = period.unwrap_or(UnservedPeriod {
            since,
            until: since,
            example: gap.neighbour,
            ..UnservedPeriod::default()
        });

        let lost_at = setback
            .connection
            .and_then(|number| self.all.facts.connection(number).lost_at());
        period.has_used_lost_connection |= lost_at.is_some_and(|at| at < setback.since);
        period.retry_interval = period.retry_interval.max(since.since(period.until));
        period.since = period.since.min(since);
        period.until = period.until.max(setback.until);

        if let SetbackKind::Command(id) = setback.kind {
            let attempt = self.all.facts.attempt(id);
            period.refused_by = if attempt.is_refused() {
                self.all.connection_of(attempt).node
            } else {
                None
            };
            let is_given_up_at_end = attempt.outcome
                == AttemptOutcome::Failed(CommandOutcome::TimedOut)
                && attempt.ended >= self.plan.limits.load_until
                && attempt.ended.since(since) > MAX_RESEND_DELAY;
            period.is_still_waiting |=
                is_given_up_at_end || attempt.outcome == AttemptOutcome::Unanswered;
            if period.failed_attempts == 0 {
                period.example = id;
            }
            period.failed_attempts += 1;
            period.last_attempt_at = attempt.begun;
        }
        period
    }

    fn is_in_shard(&self, node: NodeId) -> bool {
        self.plan.cluster.is_none()
            || self
                .shard
                .is_none_or(|shard| self.plan.root_of(node) == shard)
    }

    fn can_serve(&self, node: NodeId, at: Time) -> bool {
        self.is_in_shard(node)
            && (self.kind == ReadOrWrite::Read || self.all.facts.servers.was_primary(node, at))
    }

    /// Returns false if a setback concerned another shard, or only a library's background work.
    fn held_up_commands(
        &self,
        gap: &ServiceGap<'_>,
        setback: &Setback,
        is_in_outage: bool,
    ) -> bool {
        let facts = &self.all.facts;
        let is_used_by = |attempt: &RequestAttempt| Some(attempt.connection) == setback.connection;
        let node_of = |attempt: &RequestAttempt| self.all.connection_of(attempt).node;
        match setback.kind {
            SetbackKind::Command(_) => return true,
            SetbackKind::IdleClose => {
                // A library that queues commands during its backoff shows only an unusual silence.
                let is_silent = match gap.next {
                    Some(_) => gap.until.since(gap.since) > gap.usual_length,
                    None => self.has_given_up(gap, &self.extend(gap, None, setback)),
                };
                return is_silent
                    && gap.was_active_at(setback.since)
                    && gap.previous.is_some_and(is_used_by);
            }
            SetbackKind::Connecting => {}
        }

        let node = setback
            .connection
            .and_then(|number| facts.connection(number).node);
        let is_at_last_node = node.is_some() && node == gap.previous.and_then(node_of);
        let is_foreign = !is_at_last_node && node.is_some_and(|node| !self.is_in_shard(node));

        // A subscriber needs no connection while its subscription lasts at another node.
        let is_subscribed = gap.previous.is_some_and(|previous| {
            let subscribed_until = facts.end_of(self.all.connection_of(previous));
            is_subscription(previous.kind) && subscribed_until > setback.until + MAX_RESEND_DELAY
        });
        let is_only_subscriber = is_subscribed && gap.next.is_none_or(RequestAttempt::is_wait);
        if is_only_subscriber && node.is_some() && !is_at_last_node && !is_in_outage {
            return false;
        }

        // Dials in the background do not explain why a busy client has stopped using their shard.
        let is_dial_in_vain = setback
            .connection
            .is_some_and(|number| facts.connection(number).failure.is_some());
        let has_stopped = || match gap.next {
            Some(_) => gap.until.since(gap.since) > gap.usual_length + MAX_RESEND_DELAY,
            None => self.has_given_up(gap, &self.extend(gap, None, setback)),
        };
        if is_dial_in_vain
            && node.is_some()
            && !is_foreign
            && (is_in_outage || gap.was_active_at(setback.since))
            && has_stopped()
        {
            return true;
        }

        if let Some(next) = gap.next {
            let has_reconnected = self.all.connection_of(next).opened_at >= setback.since;
            let has_moved = is_at_last_node && node != node_of(next);
            return is_used_by(next) || (!is_foreign && (has_reconnected || has_moved));
        }

        // No command follows, so only earlier signs can show that the client needed the connection.
        // It did not need one that it was dialling while its last command was served.
        if setback.since < gap.since && !is_in_outage {
            return false;
        }
        let has_working_connection = || {
            self.dials.established.iter().rev().any(|&(since, number)| {
                let connection = facts.connection(number);
                (since..=facts.end_of(connection)).contains(&setback.until)
                    && connection.node.is_some_and(|other| {
                        Some(other) != node && self.can_serve(other, setback.until)
                    })
            })
        };
        let is_needed = is_at_last_node || node.is_none();
        let was_using_node = is_at_last_node && gap.was_active_at(setback.since);
        !is_foreign && (is_in_outage || was_using_node || (is_needed && !has_working_connection()))
    }

    /// Ends a period at the first sign that a command would have been served, if the client then
    /// sent none for `quiet` before `next_activity`.
    fn end_if_idle(
        &self,
        gap: &ServiceGap<'_>,
        period: UnservedPeriod,
        next_activity: Time,
        quiet: Duration,
    ) -> Option<UnservedPeriod> {
        let facts = &self.all.facts;
        let works = |(at, number): &(Time, u32)| {
            let node = facts.connection(*number).node;
            node != period.refused_by && node.is_some_and(|node| self.can_serve(node, *at))
        };
        let is_before = |(at, _): &(Time, u32)| *at <= next_activity;

        // One sign is another command: any write, or one that a suitable node served.
        let served = &self.commands.served;
        let first = served.partition_point(|id| served_at(facts.attempt(*id)) < Some(period.until));
        let uses = served[first..].iter().filter_map(|id| {
            let attempt = facts.attempt(*id);
            let kind = self.commands.proven_kind(*id, attempt);
            Some(((served_at(attempt)?, attempt.connection), kind))
        });
        let other_command = uses
            .take_while(|(used, _)| is_before(used))
            .find(|(used, kind)| works(used) || *kind == Some(ReadOrWrite::Write))
            .map(|((at, _), _)| at);

        // The other sign is a new connection to such a node.
        let established = &self.dials.established;
        let later = &established[established.partition_point(|(at, _)| *at < period.until)..];
        let dial = later
            .iter()
            .copied()
            .take_while(is_before)
            .find(works)
            .map(|(at, _)| at);

        let until = other_command.into_iter().chain(dial).min()?;
        let is_unused = other_command.is_some()
            && period.failed_attempts == 0
            && !gap.was_active_at(period.since);
        let is_quiet = next_activity.since(until) >= quiet;
        (is_unused || is_quiet).then_some(UnservedPeriod {
            is_without_demand: is_unused && is_quiet,
            until,
            has_ended: true,
            ..period
        })
    }
}
