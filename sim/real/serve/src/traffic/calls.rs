//! Judges a program by the calls that it reports, which show what its library told the caller.
//!
//! A request belongs to the calls that were open when it was sent. If some of those name its key, it
//! belongs only to them.

use std::collections::{BTreeMap, BTreeSet};

use rebound_engine::{CompactSort, Duration, Time};
use rebound_sim::check::RawFinding;
use rebound_sim::observed::{Demand, FailureKind, SurfacedError, UnservedRequest};
use rebound_sim::results::{Cause, ReadOrWrite};
use rebound_sim::scenario::Plan;
use rebound_sim::scenario::wire_evidence::{ClientStall, StallReason};
use rebound_sim::trace::ClientOutage;
use rebound_sim::valkey::{HashSlot, NodeId};

use super::commands::{ClientCommands, ObservedCommand};
use super::outages::shard_of;
use super::resends::MAX_RESEND_DELAY;
use super::rhythm::{ShardDemand, UsualIntervals};
use crate::observer::{AttemptId, ReportedCall, RequestAttempt};
use crate::resp::Arg;

/// The most open calls that one request is matched with, the latest first.
const MAX_CANDIDATES: usize = 64;

/// A call with the attempts that may be its own.
struct MatchedCall<'a> {
    call: &'a ReportedCall,
    attempts: Vec<&'a RequestAttempt>,
    /// Its last command or, if it has sent none, that of a call like it.
    example: &'a ObservedCommand,
    shard: Option<NodeId>,
    has_unserved: bool,
}

/// A period in which calls failed or were slow.
#[derive(Copy, Clone)]
struct DisturbedPeriod<'a> {
    first: &'a MatchedCall<'a>,
    since: Time,
    until: Time,
}

/// The calls of one program.
pub(super) struct CallJudge<'a> {
    plan: &'a Plan,
    all: &'a ClientCommands,
    calls: Vec<MatchedCall<'a>>,
    /// The served attempts whose callers never learned of a success.
    pub unacknowledged: BTreeSet<AttemptId>,
}

impl<'a> CallJudge<'a> {
    /// Returns `None` unless the program has sent commands, and reported calls as they happened.
    pub(super) fn new(plan: &'a Plan, all: &'a ClientCommands, program: usize) -> Option<Self> {
        let log = &all.facts.callers[program];
        let first = all.commands.iter().find(|command| {
            all.connection_of(all.facts.attempt(command.first)).program == Some(program)
        })?;
        if log.calls.is_empty() || log.is_buffered() {
            return None;
        }

        let unmatched = |call| MatchedCall {
            call,
            attempts: Vec::new(),
            example: first,
            shard: None,
            has_unserved: false,
        };
        let mut judge = CallJudge {
            plan,
            all,
            calls: log.calls.iter().map(unmatched).collect(),
            unacknowledged: BTreeSet::new(),
        };
        let has_wire_keys = judge.match_attempts(program);
        judge.place_calls(has_wire_keys);
        Some(judge)
    }

    /// Gives each attempt (one sending of a command) to the calls that may have sent it. Returns
    /// whether any request had the key that an open call names.
    fn match_attempts(&mut self, program: usize) -> bool {
        let all = self.all;
        let facts = &all.facts;
        let calls = &facts.callers[program].calls;
        // Texts are compared in the form in which the observer keeps them.
        let keys: Vec<Option<String>> = calls
            .iter()
            .map(|call| Some(Arg::new(call.key.as_ref()?).to_string()))
            .collect();

        let mut open = Vec::new();
        let mut started = 0;
        let mut has_wire_keys = false;
        for (id, attempt) in (0..).zip(&facts.attempts) {
            if all.connection_of(attempt).program != Some(program) {
                continue;
            }
            let Some(command) = all.command_of(id) else {
                continue;
            };

            // Advance to the calls that were open when the attempt began.
            let due = calls.partition_point(|call| call.started <= attempt.begun);
            open.extend(started..due);
            started = due;
            open.retain(|index| attempt.begun < calls[*index].ended);

            // If some of them name the request's key, the others did not send it.
            let key = facts.texts.key(attempt.request);
            let names_key = |index: &usize| key.is_some() && keys[*index].as_deref() == key;
            let is_named = open.iter().any(names_key);
            has_wire_keys |= is_named;
            let callers = open
                .iter()
                .rev()
                .filter(|index| !is_named || names_key(index));

            // A request for a key that no open call names may be that of another thread.
            let may_own = |index: &&usize| is_named || !has_wire_keys || keys[**index].is_none();
            let mut owners = callers.clone().filter(may_own).peekable();
            let has_owner = owners.peek().is_some();
            let has_succeeded = owners.any(|index| calls[*index].has_succeeded());
            // A library may resend a request after its caller has given up.
            let is_abandoned = self.unacknowledged.contains(&command.first);
            if (has_owner || is_abandoned) && !has_succeeded {
                self.unacknowledged.insert(id);
            }

            for index in callers.take(MAX_CANDIDATES) {
                let matched = &mut self.calls[*index];
                // A call is named after the request that failed it, not after a later one.
                let has_failure = matched.attempts.iter().any(|other| other.has_failed());
                if matched.call.has_succeeded()
                    || !matched.has_unserved
                    || attempt.has_failed()
                    || (matched.is_unserved(attempt) && !has_failure)
                {
                    matched.example = command;
                    matched.shard = shard_of(self.plan, attempt);
                }
                matched.has_unserved |= matched.is_unserved(attempt);
                matched.attempts.push(attempt);
            }
        }
        has_wire_keys
    }

    /// Finds the shards that the calls' own keys show, and an example for each call that sent nothing.
    fn place_calls(&mut self, has_wire_keys: bool) {
        let mut latest = BTreeMap::new();
        for matched in &mut self.calls {
            matched.shard = match (&self.plan.cluster, &matched.call.key) {
                (None, _) => Some(NodeId(0)),
                // A framework may add a prefix to each key, and then the slot is another.
                (Some(cluster), Some(key)) if has_wire_keys => {
                    cluster.initial_owner(HashSlot::of(key.as_bytes()))
                }
                // A broadcast can fail at a shard that it never reached.
                (Some(_), None) if matched.has_failed_elsewhere() => None,
                (Some(_), _) => matched.shard,
            };

            let scope = (
                matched.call.process,
                matched.call.kind as usize,
                matched.shard,
            );
            if matched.attempts.is_empty() {
                matched.example = latest.get(&scope).copied().unwrap_or(matched.example);
            }
            latest.insert(scope, matched.example);
        }

        self.calls.compact_sort_by_key(|matched| matched.call.ended);
    }

    /// Returns whether a call of this kind was open at some time in a period.
    pub(super) fn covers(&self, kind: ReadOrWrite, since: Time, until: Time) -> bool {
        let mut calls = self.calls.iter().filter(|matched| !matched.is_wait());
        calls.any(|MatchedCall { call, .. }| {
            call.kind == kind && call.started <= until && since < call.ended
        })
    }

    /// Returns the errors that the program reported, in the order in which their calls ended.
    pub(super) fn errors(&self) -> impl Iterator<Item = SurfacedError> {
        self.calls
            .iter()
            .filter(|matched| matched.call.error.is_some())
            .map(|matched| self.surfaced_error(matched))
    }

    /// Describes a failed call by what the wire shows of its last unserved attempt.
    fn surfaced_error(&self, matched: &MatchedCall<'_>) -> SurfacedError {
        let call = matched.call;
        let command @ (client, _, kind) = self.all.identify(matched.example);
        let unserved = matched
            .attempts
            .iter()
            .copied()
            .rfind(|attempt| matched.is_unserved(attempt));
        let failed = unserved.filter(|attempt| attempt.ended <= call.ended);

        // A pipeline fails as a whole if any of its shards does.
        let has_one_shard = matched
            .attempts
            .iter()
            .all(|attempt| shard_of(self.plan, attempt) == matched.shard);
        let shard = if has_one_shard { matched.shard } else { None };
        let mut demand = Demand::new(client, kind, shard);
        if matched.attempts.is_empty() {
            demand = demand.of_unsent_command();
        }

        let request = UnservedRequest {
            demand: Demand {
                writes: call.kind == ReadOrWrite::Write,
                ..demand
            },
            period: call.started..call.ended,
            kind: failed
                .and_then(|attempt| self.all.facts.failure_of(attempt))
                .unwrap_or(FailureKind::Unanswered),
            node: unserved.and_then(|attempt| self.all.connection_of(attempt).node),
        };
        SurfacedError {
            command,
            request,
            outcome: failed.and_then(|attempt| attempt.outcome.for_command()),
            message: call.error.clone(),
            // If no attempt went unserved, the example command only identifies the client.
            is_stand_in: !matched.has_unserved,
        }
    }

    fn undisturbed_calls(&self) -> impl Iterator<Item = &MatchedCall<'a>> {
        let until = self.all.facts.servers.disturbed_at.unwrap_or(Time::NEVER);
        self.calls
            .iter()
            .filter(move |matched| matched.call.ended < until && matched.call.has_succeeded())
    }

    /// Returns the length of the longest call before the first disturbance, waits excepted.
    fn usual_call_length(&self) -> Duration {
        self.undisturbed_calls()
            .filter(|matched| !matched.is_wait())
            .map(|matched| matched.call.ended.since(matched.call.started))
            .max()
            .unwrap_or(Duration::ZERO)
    }

    /// Returns the pauses between each successful call and the next call.
    fn usual_pauses(&self) -> UsualIntervals {
        let pauses = self
            .calls
            .windows(2)
            .filter(|pair| pair[0].call.has_succeeded())
            .map(|pair| pair[1].call.started.since(pair[0].call.ended));
        UsualIntervals(pauses.collect())
    }

    /// Returns whether the process of `next` called only other shards between a period and that call.
    fn has_worked_elsewhere(&self, period: &DisturbedPeriod<'_>, next: &MatchedCall<'_>) -> bool {
        let pause = period.until..next.call.started;
        let is_long = pause.end.since(pause.start) > MAX_RESEND_DELAY;
        if !is_long || self.plan.cluster.is_none() || next.is_wait() {
            return false;
        }

        let is_like = |other: &MatchedCall<'_>| {
            other.shard == next.shard && other.call.kind == next.call.kind
        };
        let mut calls: Vec<(Time, bool)> = self
            .calls
            .iter()
            .filter(|other| other.call.process == next.call.process)
            .map(|other| (other.call.started, is_like(other)))
            .collect();
        calls.sort_unstable();
        ShardDemand(calls).is_idle(period.since, pause)
    }

    /// Returns the shards that a successful call shows to work, with `None` for an unknown one. A
    /// call without a key, such as a broadcast or a pipeline, can have several.
    fn served_shards(&self, matched: &MatchedCall<'_>) -> BTreeSet<Option<NodeId>> {
        let mut shards = BTreeSet::from([matched.shard, None]);
        if matched.call.key.is_none() {
            let served = matched.attempts.iter().filter(|attempt| {
                attempt.is_served() && ReadOrWrite::of(attempt.kind) == matched.call.kind
            });
            shards.extend(served.map(|attempt| shard_of(self.plan, attempt)));
        }
        shards
    }

    /// Returns the outages, each with its stall if it never ended or nothing on the wire shows it.
    pub(super) fn outages(&self) -> Vec<(ClientOutage, Option<ClientStall>)> {
        let all = self.all;
        // A call includes the program's own work, so its usual length is the measure of a slow one.
        let usual = self.usual_call_length();
        let pauses = self.usual_pauses();

        let mut outages = Vec::new();
        let mut ongoing = BTreeMap::new();
        for matched in &self.calls {
            let call = matched.call;
            let example = all.facts.attempt(matched.example.last);
            let exit = all
                .facts
                .next_exit(all.connection_of(example), call.started);
            let end = call.ended.min(exit.unwrap_or(all.facts.now));
            let is_late_by =
                |margin| !matched.is_wait() && end.since(call.started) > usual + margin;
            let period_since = |since| DisturbedPeriod {
                first: matched,
                since,
                until: end,
            };
            let scope = |shard| (all.owner_of(example), call.kind as usize, shard);

            if call.has_succeeded() {
                // A success ends the failures of its shards, and those whose shard is unknown.
                let shards = self.served_shards(matched).into_iter();
                let failing = shards.filter_map(|shard| ongoing.remove(&scope(shard)));
                let is_slow = is_late_by(all.facts.healthy_latency(example.connection));
                let slow = is_slow.then_some(period_since(call.started));
                let periods = failing.chain(slow);
                let Some(period) = periods.min_by_key(|period| period.since) else {
                    continue;
                };

                // A caller that succeeds at its next regular turn has asked for nothing meanwhile.
                let pause = call.started.since(period.until);
                let was_idle = !is_slow
                    && (pauses.is_period(pause) || self.has_worked_elsewhere(&period, matched));
                let until = if was_idle {
                    period.until
                } else if matched.is_wait() {
                    // A healthy server may hold a wait, so the outage ends when it was sent.
                    example.begun
                } else {
                    end
                };
                let times = [period.since, until.max(period.since)];
                let (mut outage, stall) = self.describe(period.first, times, true);
                if pause > MAX_RESEND_DELAY && !was_idle && !is_slow && !matched.is_wait() {
                    outage.pause = Some((period.until, call.started));
                }
                outages.push((outage, stall));
            } else if call.error.is_some() || is_late_by(MAX_RESEND_DELAY) {
                // A healthy server may hold a wait, so only its end shows a failure.
                let since = if matched.is_wait() { end } else { call.started };
                let period = ongoing
                    .entry(scope(matched.shard))
                    .or_insert(period_since(since));
                period.since = since.min(period.since);
                period.until = end;
            }
        }

        for period in ongoing.into_values() {
            outages.push(self.describe(period.first, [period.since, period.until], false));
        }
        outages
    }

    /// Builds the outage that began with the call `first`, and its stall if it counts as one. A
    /// stall is an outage that the check `stuck-client` judges.
    fn describe(
        &self,
        first: &MatchedCall<'_>,
        [since, until]: [Time; 2],
        has_ended: bool,
    ) -> (ClientOutage, Option<ClientStall>) {
        let command @ (client, ..) = self.all.identify(first.example);
        let length = until.since(since);
        let (reason, description) = match (&first.call.error, has_ended) {
            (None, true) => (
                StallReason::NoConnection,
                format!("A call began at {since}, and took {length}."),
            ),
            (None, false) => (
                StallReason::NeverRecovered,
                format!("A call began at {since}, and had not returned after {length}."),
            ),
            (Some(error), _) => (
                StallReason::NeverRecovered,
                format!(
                    "Calls failed from {since} on, the first with \"{error}\". None like it succeeded again."
                ),
            ),
        };

        let mut stall = ClientStall::new(reason, command, [since, until], description);
        stall.has_ended = has_ended;
        stall.is_unsent |= first.attempts.is_empty();
        stall.is_stand_in = !first.has_unserved && !has_ended;

        // A single failure of the last call says nothing about recovery.
        let failed_again = !has_ended && until > first.call.ended;
        let is_stall = first.call.error.is_none() || failed_again;
        let outage = ClientOutage::new(
            client,
            first.call.kind,
            first.shard,
            [since, until],
            has_ended,
        );
        (outage, is_stall.then_some(stall))
    }

    /// Returns a finding for each write that the program called successful, and no node executed.
    pub(super) fn unexecuted_writes(&self) -> impl Iterator<Item = RawFinding> {
        let is_write = |matched: &&MatchedCall<'_>| {
            matched.call.kind == ReadOrWrite::Write && matched.call.has_succeeded()
        };
        let was_executed = |matched: &MatchedCall<'_>| {
            matched
                .attempts
                .iter()
                .any(|attempt| attempt.was_executed() || attempt.is_served())
        };

        // A program whose writes need no server in a healthy deployment buffers them on purpose.
        let mut healthy = self.undisturbed_calls().filter(is_write).peekable();
        let is_synchronous = healthy.peek().is_some() && healthy.all(was_executed);

        let lost = self
            .calls
            .iter()
            .filter(is_write)
            .filter(move |matched| is_synchronous && !was_executed(matched));
        lost.map(|MatchedCall { call, example, attempts, .. }| {
            let why = format!(
                "The program reported a write as successful at {}, but no node had executed it.",
                call.ended
            );
            RawFinding::of_command(
                Cause::NeverExecuted,
                call.ended,
                self.all.identify(example),
                why,
            ).without_command_if(attempts.is_empty())
        })
    }
}

impl MatchedCall<'_> {
    fn is_unserved(&self, attempt: &RequestAttempt) -> bool {
        attempt.has_failed() || attempt.ended > self.call.ended
    }

    /// Returns whether it is a failed broadcast, although each part that it sent was served.
    fn has_failed_elsewhere(&self) -> bool {
        let mut attempts = self.attempts.iter();
        let is_broadcast = attempts.any(|attempt| attempt.broadcast_slot.is_some());
        is_broadcast && self.call.error.is_some() && !self.has_unserved
    }

    /// Returns whether a healthy server may hold it.
    fn is_wait(&self) -> bool {
        self.attempts
            .last()
            .is_some_and(|attempt| attempt.is_wait())
    }
}
