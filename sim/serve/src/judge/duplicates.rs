//! Finds the writes that took effect without their client's knowledge: commands that were executed
//! twice, and pops whose element never reached the client.
//!
//! Only executions that the final data contains count. If a failover has undone the first one, the
//! resend was needed, and a popped element is back in its list.

use std::collections::BTreeMap;

use rebound_engine::CompactSort;
use rebound_sim::check::{NodeAtEnd, RawFinding};
use rebound_sim::observed::{Attribution, UnjudgedRun};
use rebound_sim::results::{Cause, Owner};
use rebound_sim::scenario::Plan;
use rebound_sim::trace::{Event, Record};
use rebound_sim::valkey::{NodeId, ServerEvent, WriteId};

use super::commands::{ClientCommands, ObservedCommand};
use super::unanswered::REPLY_TIME;
use crate::classify::RepeatEffect;
use crate::observer::{AttemptId, AttemptOutcome, RequestAttempt};

/// The commands of a run, with the data that they have left.
pub(super) struct SurvivingWrites<'a> {
    plan: &'a Plan,
    all: &'a ClientCommands,
    /// The primaries, and all nodes of a shard that has none.
    holders: Vec<NodeAtEnd<'a>>,
}

fn contains(node: &NodeAtEnd<'_>, attempt: &RequestAttempt) -> bool {
    !attempt.writes.is_empty() && node.data.has(WriteId(attempt.writes.start))
}

impl<'a> SurvivingWrites<'a> {
    pub(super) fn new(plan: &'a Plan, all: &'a ClientCommands, run: &'a UnjudgedRun) -> Self {
        let nodes = || {
            (0..)
                .map(|node| plan.root_of(NodeId(node)))
                .take(plan.nodes.len())
                .zip(run.nodes())
        };
        let serves = |node: &NodeAtEnd<'_>| node.is_primary && node.is_alive;
        let served = Vec::from_iter(
            nodes()
                .filter(|(_, node)| serves(node))
                .map(|(shard, _)| shard),
        );
        let holders = nodes().filter(|(shard, node)| serves(node) || !served.contains(shard));
        SurvivingWrites {
            plan,
            all,
            holders: holders.map(|(_, node)| node).collect(),
        }
    }

    fn server_name(&self, attempt: &RequestAttempt) -> &str {
        self.plan
            .names()
            .host_at(self.all.connection_of(attempt).server())
    }

    fn text_of(&self, attempt: &RequestAttempt) -> &str {
        self.all
            .facts
            .texts
            .request(attempt.request)
            .unwrap_or_default()
    }

    /// Adds a finding for each repeated command, and returns a record for each certain one.
    pub(super) fn find_duplicates(
        &self,
        findings: &mut Vec<(RawFinding, Attribution)>,
    ) -> Vec<(AttemptId, Record)> {
        let (facts, mut records) = (&self.all.facts, Vec::new());
        for command in self.all.resent_commands() {
            // A second pop takes the next element, which is what its client asked for.
            if facts.attempt(command.last).repeat_effect.consumes() {
                continue;
            }
            let attempts = self.all.attempts_of(command);
            let in_data = |node| {
                Vec::from_iter(
                    attempts
                        .iter()
                        .copied()
                        .filter(|id| contains(node, facts.attempt(*id))),
                )
            };
            let mut executed = self
                .holders
                .iter()
                .map(in_data)
                .max_by_key(Vec::len)
                .unwrap_or_default();
            let [first, .., last] = executed[..] else {
                continue;
            };
            let mut between = attempts.iter().filter(|id| (first + 1..=last).contains(id));
            let is_certain = between.all(|id| self.all.resends[id].is_certain);
            // TCP can deliver the original after its resend.
            executed.compact_sort_by_key(|id| facts.attempt(*id).executed);
            let found = self.describe_duplicate(command, &executed, is_certain);
            let changed = found
                .as_ref()
                .is_some_and(|found| found.cause == Cause::EffectAgain);
            let owner = match facts.attempt(last).repeat_effect {
                _ if !is_certain => Owner::Unknown,
                _ if !changed => Owner::Scenario,
                // A correct client may resend a command that only stores a value.
                RepeatEffect::Overwrites => Owner::Scenario,
                RepeatEffect::Claims | RepeatEffect::Removes | RepeatEffect::Accumulates => {
                    Owner::Client
                }
            };
            findings.extend(found.map(|found| (found, Attribution::To(owner))));
            // Reports count these records as writes, so a third execution adds none.
            if is_certain {
                let id = executed[1];
                let attempt = facts.attempt(id);
                let peer = self.plan.client_host(self.all.identify(command).0);
                let event = ServerEvent::Repeated {
                    peer,
                    write: WriteId(attempt.writes.start),
                    changed,
                };
                let node = self
                    .all
                    .connection_of(attempt)
                    .node
                    .expect("a node executed it");
                records.push((
                    id,
                    Record {
                        at: attempt.executed,
                        event: Event::Node(node, event),
                    },
                ));
            }
        }
        records
    }

    /// Maps each write of a resend that a failover has undone to a surviving write of an earlier
    /// attempt. Such a command took effect once, so it is not lost.
    pub(super) fn surviving_originals(&self) -> BTreeMap<WriteId, WriteId> {
        let (facts, mut originals) = (&self.all.facts, BTreeMap::new());
        let survives =
            |attempt: &&RequestAttempt| self.holders.iter().any(|node| contains(node, attempt));
        for command in self.all.resent_commands() {
            let last = facts.attempt(command.last);
            if survives(&last) || last.repeat_effect.consumes() {
                continue;
            }
            let earlier = |id: &AttemptId| {
                let resend = self.all.resends.get(id)?;
                resend.is_certain.then_some(resend.earlier)
            };
            let attempts = std::iter::successors(earlier(&command.last), earlier);
            if let Some(original) = attempts.map(|id| facts.attempt(id)).find(survives) {
                let kept = WriteId(original.writes.start);
                originals.extend(last.writes.clone().map(|write| (WriteId(write), kept)));
            }
        }
        originals
    }

    fn describe_duplicate(
        &self,
        command: &ObservedCommand,
        executed: &[AttemptId],
        is_certain: bool,
    ) -> Option<RawFinding> {
        let facts = &self.all.facts;
        let [first, last] = [executed[0], executed[executed.len() - 1]].map(|id| facts.attempt(id));
        let overwrites = last.repeat_effect == RepeatEffect::Overwrites;
        let (cause, effect) = match (is_certain, overwrites) {
            // It does not matter how often a client stores a value that it keeps storing.
            (false, true) => return None,
            (false, false) => (
                Cause::IdenticalRequests,
                "The client also repeats this request without a failure, so the second may be a duplicate or a new command. Make each request unique, or write REBOUND_CALLS, to find out.",
            ),
            (true, false)
                if executed[1..]
                    .iter()
                    .all(|id| self.is_recognized(executed[0], *id)) =>
            {
                (
                    Cause::NoEffect,
                    "The script returned its first result again, and skipped most of its writes. The remaining ones were not judged.",
                )
            }
            (true, false) => (Cause::EffectAgain, "Each execution changed the dataset."),
            (true, true) if self.is_written_between(executed) => (
                Cause::EffectAgain,
                "Another command wrote to its key in between.",
            ),
            (true, true) => (
                Cause::NoEffect,
                "The repetition stored the same value again.",
            ),
        };
        let times = match executed.len() {
            2 => String::new(),
            count => format!(" It was executed {count} times in all."),
        };
        let why = format!(
            "The client sent {} again after a failure or a delay. {} executed it at {}, and {} again at {}.{times} {effect}",
            self.text_of(last),
            self.server_name(first),
            first.executed,
            self.server_name(last),
            last.executed
        );
        let found = RawFinding::of_command(cause, last.executed, self.all.identify(command), why);
        Some(RawFinding {
            node: self.all.connection_of(last).node,
            ..found
        })
    }

    /// Returns whether a script has recognized the `repeat` of its `first` execution. It may still
    /// count or log that, as BullMQ does for a known job ID.
    ///
    /// The reply must identify the work: the same for both, and for no other request. That alone
    /// could be an echo of an argument, so the repeat must also do under half of the usual changes.
    fn is_recognized(&self, first: AttemptId, repeat: AttemptId) -> bool {
        let (facts, results) = (&self.all.facts, &self.all.facts.script_results);
        let Some((original, repeated)) = results.get(&first).zip(results.get(&repeat)) else {
            return false;
        };
        let ordinary = results.iter().filter(|(id, _)| {
            facts.attempt(**id).family == facts.attempt(first).family
                && !self.all.resends.contains_key(id)
        });
        let usual = ordinary.clone().filter_map(|(_, it)| it.changes).min();
        let mut others = ordinary.filter(|(id, _)| **id != first).peekable();
        original.reply_hash == repeated.reply_hash
            && others.peek().is_some()
            && others.all(|(_, other)| other.reply_hash != original.reply_hash)
            && repeated.changes.is_some_and(|it| Some(2 * it) < usual)
    }

    /// Returns true if another command wrote to the same key between these executions.
    fn is_written_between(&self, executed: &[AttemptId]) -> bool {
        let facts = &self.all.facts;
        let [first, last] = [executed[0], executed[executed.len() - 1]].map(|id| facts.attempt(id));
        facts.attempts.iter().any(|other| {
            (first.writes.end..last.writes.start).contains(&other.writes.start)
                && other.fingerprint != last.fingerprint
                && facts.texts.key(other.request) == facts.texts.key(last.request)
        })
    }

    /// Returns a finding for each pop that removed an element which its client never read.
    pub(super) fn find_lost_pops(&self) -> impl Iterator<Item = RawFinding> {
        let facts = &self.all.facts;
        (0..).zip(&facts.attempts).filter_map(move |(id, pop)| {
            if pop.repeat_effect != RepeatEffect::Removes || self.all.is_acknowledged(id) || !self.holders.iter().any(|node| contains(node, pop)) {
                return None;
            }
            let connection = self.all.connection_of(pop);
            let closed = facts.end_of(connection);
            // A client may trim a list without reading, and every worker ends with the scenario.
            let is_stopping = closed.since(pop.ended) <= REPLY_TIME && closed >= self.plan.limits.load_until;
            let is_troubled = !pop.is_served() || facts.delays.contains_key(&id);
            if !is_troubled && (is_stopping || !pop.kind.is_blocking_pop()) {
                return None;
            }
            let fate = if pop.is_read { "its caller got an error" } else if pop.outcome == AttemptOutcome::Served {
                "the client never read the reply"
            } else {
                "the reply never reached the client"
            };
            let why = format!(
                "{} removed an element for {}, and {fate}. The connection ended at {closed}, and the element is gone.",
                self.server_name(pop),
                self.text_of(pop)
            );
            let found = RawFinding::of_command(Cause::LostPop, closed, self.all.identify(self.all.command_of(id)?), why);
            Some(RawFinding { node: connection.node, ..found })
        })
    }
}
